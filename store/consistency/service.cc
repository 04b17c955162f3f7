#include "store/consistency/service.h"

#include <utility>

#include "store/region/message_context.h"

namespace flotilla::store {

ConsistencyService::ConsistencyService(const ConsistencyOptions& options, const Dependencies& deps,
                                       env::Random random, Send send)
    : store_id_(deps.checker.store_id),
      send_(std::move(send)),
      checker_(options, deps.checker, random,
               [pd = deps.pd](const Comparison& comparison, ConsistencyChecker::Published done) {
                 pd->ReportCheck(ToProto(comparison), std::move(done));
               }),
      hasher_(deps.engine, deps.checker.clock, deps.checker.metrics, options.bytes_per_second,
              [this](const HashTask& task, const HashReport& report) { Answer(task, report); }),
      api_(deps.cluster_id, &checker_, deps.checker.clock) {}

void ConsistencyService::AddStages(env::Scheduler& scheduler) {
  hasher_.SetWaker(scheduler.Add(&hasher_));
  checker_.SetWaker(scheduler.Add(&checker_));
}

void ConsistencyService::Bind(rpc::MethodBinder& binder) {
  binder.Bind("flotilla.repair.v1.Consistency/CheckRegion", &CheckApi::CheckRegion, &api_);
}

void ConsistencyService::Answer(const HashTask& task, const HashReport& report) {
  if (task.command.reply_to == store_id_) {
    checker_.OnOwnReport(task, report);
    return;
  }
  const metapb::Peer* asker = task.region.FindPeerOn(task.command.reply_to);
  if (asker == nullptr) return;
  send_(
      MakeWord(task.self, PeerId(asker->id()), task.command.reply_to, task.region.epoch(), report));
}

}  // namespace flotilla::store
