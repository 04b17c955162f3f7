#include "store/transactions.h"

#include <functional>
#include <utility>

#include "store/request/method.h"

namespace flotilla::store {
namespace {

constexpr uint32_t kMaxListedWaiters = 10'000;

}  // namespace

Transactions::Transactions(const KvDependencies& store, const KvLimits& limits, const Parts& parts)
    : store_(store),
      runner_(store, limits),
      readers_(store.clock, &safe_points_),
      guard_(parts.pd, store.clock),
      scheduler_(store, limits, &guard_, parts.background.metrics),
      caller_(store.cluster_id, parts.pd, parts.loop, parts.pool),
      reporter_(store.store_id, &scheduler_, &caller_, store.clock),
      resolver_(&caller_, store.codec),
      erasure_check_(store, {parts.pd, &caller_, &resolver_, parts.index, &safe_points_}),
      destroyer_(store.codec, parts.pd, parts.loop, &caller_),
      resolved_({.store_id = store.store_id,
                 .cluster_id = store.cluster_id,
                 .index = parts.index,
                 .engine = store.engine,
                 .codec = store.codec,
                 .clock = store.clock,
                 .safe_points = &safe_points_,
                 .cluster_version = parts.cluster_version,
                 .guard = &guard_,
                 .caller = &caller_,
                 .resolver = &resolver_,
                 .metrics = parts.background.metrics,
                 .readers = &readers_,
                 .awaited = std::bind_front(&Transactions::AwaitedTransactions, this)}),
      reader_(store, limits,
              {.guard = &guard_,
               .scheduler = &scheduler_,
               .safe_points = &safe_points_,
               .safe_ts = std::bind_front(&ResolvedTimestamps::SafeTs, &resolved_),
               .prepare_at_leader = std::bind_front(&Transactions::PrepareAtLeader, this),
               .readers = &readers_}),
      api_(store, limits,
           {.reader = &reader_,
            .scheduler = &scheduler_,
            .safe_points = &safe_points_,
            .metrics = parts.background.metrics,
            .safe_ts_in = std::bind_front(&ResolvedTimestamps::SafeTsIn, &resolved_),
            .check_erasure = std::bind_front(&ErasureCheck::Check, &erasure_check_),
            .recent_jump_ms = std::bind_front(&ReadGuard::RecentJumpMillis, &guard_)}),
      coprocessor_(store, limits, &api_, parts.background.metrics, parts.plans),
      gc_({.index = parts.index,
           .engine = parts.engine,
           .codec = store.codec,
           .background = parts.background,
           .safe_points = &safe_points_,
           .max_entry_bytes = limits.max_entry_bytes,
           .run_latched = std::bind_front(&TxnScheduler::RunInternal, &scheduler_),
           .replicator = parts.replicator},
          &safe_points_, &readers_, std::bind_front(&ResolvedTimestamps::SafeTs, &resolved_)),
      history_(store, {&scheduler_, limits.max_entry_bytes, parts.cluster_version, parts.room}),
      feeds_(store, {&api_, parts.index, &safe_points_, parts.background.metrics,
                     std::bind_front(&ResolvedTimestamps::SafeTs, &resolved_)}) {}

void Transactions::AddStages(env::Scheduler& stages) {
  scheduler_.SetWaker(stages.Add(&scheduler_));
  env::Waker* const reporter = stages.Add(&reporter_);
  reporter_.SetWaker(reporter);
  scheduler_.SetDetector(reporter);
  resolved_.SetWaker(stages.Add(&resolved_));
  gc_.collector().SetWaker(stages.Add(&gc_.collector()));
  feeds_.SetWaker(stages.Add(&feeds_));
}

void Transactions::Stop() {
  caller_.Stop();
  scheduler_.Stop();
  feeds_.Stop();
}

void Transactions::Bind(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.txn.v1.TxnPeers/Detect", auth::kStores}, &Transactions::Detect, this);
  binder.Bind({"flotilla.txn.v1.TxnPeers/PrepareRead", auth::kStores}, &Transactions::PrepareRead,
              this);
  binder.Bind({"flotilla.txn.v1.TxnPeers/CheckLeaders", auth::kStores},
              &ResolvedTimestamps::OnCheck, &resolved_);
  binder.Bind({"flotilla.txn.v1.TxnPeers/FindLocks", auth::kStores}, &ErasureCheck::FindLocks,
              &erasure_check_);
}

void Transactions::AddMethods(Methods& methods) {
  api_.AddMethods(methods);
  coprocessor_.AddMethods(methods);
  feeds_.AddMethods(methods);
  methods.Add(&Transactions::ListWaiters, this,
              {"flotilla.txn.v1.Locks/ListWaiters", kApplications, WorkClass::kQuery,
               ItsRange<auth::kRead>});
}

// It needs no lease: with two detectors, a deadlock is only found later.
void Transactions::Detect(const txnpb::DetectRequest& request, txnpb::DetectResponse* response,
                          rpc::Done done) {
  if (!runner_.IsOfCluster(request.context(), done)) return;
  // The detector serves all keys, also while those of its region are being restored.
  const absl::StatusOr<RegionViewPtr> view = store_.reader->Admit(request.context(), Access::kAny);
  absl::Status status = view.status();
  if (status.ok()) status = (*view)->region.CheckKey("");
  if (status.ok() && !(*view)->IsLedHere())
    status = errors::NotLeader((*view)->region.id(), nullptr);
  if (status.ok()) graph_.Update(request, store_.clock->Now(), response);
  Reply(status, response, std::move(done));
}

void Transactions::PrepareRead(const txnpb::PrepareReadRequest& request,
                               txnpb::PrepareReadResponse* response, rpc::Done done) {
  if (!runner_.IsOfCluster(request.context(), done)) return;
  absl::StatusOr<RegionViewPtr> view = store_.reader->Admit(request.context(), Access::kAny);
  if (!view.ok()) return Reply(view.status(), response, std::move(done));
  TxnRead read;
  read.context = &request.context();
  read.view = *std::move(view);
  read.version = request.version();
  read.reads_versions = false;
  for (const kvrpcpb::KeyRange& range : request.ranges()) {
    read.ranges.push_back({range.start_key(), range.end_key()});
  }
  read.serve = [](const TxnRead&, const txn::ReadLimits&) { return absl::OkStatus(); };
  read.done = [response, done = std::move(done)](const absl::Status& status) mutable {
    Reply(status, response, std::move(done));
  };
  reader_.Read(std::move(read));
}

void Transactions::PrepareAtLeader(const TxnRead& read, rpc::Done done) {
  const Region& region = read.view->region;
  const metapb::Peer* const leader = region.FindPeer(PeerId(read.view->peer->leader));
  if (leader == nullptr) return std::move(done)(errors::NotLeader(region.id(), nullptr));
  txnpb::PrepareReadRequest request;
  request.set_version(read.version);
  const auto add = [&request](const std::string& start, const std::string& end) {
    kvrpcpb::KeyRange& range = *request.add_ranges();
    range.set_start_key(start);
    range.set_end_key(end);
  };
  for (const std::string& key : read.keys) add(key, key + '\0');
  for (const KeyRange& range : read.ranges) add(range.start, range.end);
  constexpr env::Duration kLongest = std::chrono::seconds(2);
  using Response = txnpb::PrepareReadResponse;
  caller_.CallLeader<Response>(
      {region.meta(), *leader}, "flotilla.txn.v1.TxnPeers/PrepareRead", std::move(request),
      std::min(kLongest, LocalReader::TimeOf(*read.context)),
      [region_id = region.id(),
       done = std::move(done)](const absl::StatusOr<Response>& answer) mutable {
        if (answer.ok()) return std::move(done)(absl::OkStatus());
        // The leader's region errors are about another store than the client asked.
        std::move(done)(
            errors::ReadIndexNotReady(region_id, std::string(answer.status().message())));
      });
}

std::set<txn::Timestamp> Transactions::AwaitedTransactions() const {
  txnpb::ListWaitersResponse list;
  scheduler_.ListWaiters({}, kMaxListedWaiters, list);
  std::set<txn::Timestamp> holders;
  for (const deadlock::WaitForEntry& edge : list.waiters()) holders.insert(edge.wait_for_txn());
  return holders;
}

void Transactions::ListWaiters(const txnpb::ListWaitersRequest& request,
                               txnpb::ListWaitersResponse* response, Responder done) {
  scheduler_.ListWaiters(
      store_.codec->EncodeRange(request.range().start_key(), request.range().end_key()),
      request.limit() == 0 ? kMaxListedWaiters : std::min(request.limit(), kMaxListedWaiters),
      *response);
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::store
