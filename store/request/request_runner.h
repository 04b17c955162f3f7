// What all requests of the key-value protocol have in common: they are admitted, read under a
// permit or propose a command, and are answered. Their handlers (kv_api.h) say what they mean.
//
// Thread-safe, and never blocks. `done` is called exactly once: on the caller's thread, a raft
// worker's, an apply worker's or the executor's. Requests and responses live until then.
#ifndef FLOTILLA_STORE_REQUEST_REQUEST_RUNNER_H_
#define FLOTILLA_STORE_REQUEST_REQUEST_RUNNER_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/env/clock.h"
#include "common/errors/region_error.h"
#include "common/multiraft/proposal.h"
#include "common/rpc/done.h"
#include "store/format/command.h"
#include "store/request/api_reply.h"
#include "store/request/growth.h"
#include "store/request/kv_dependencies.h"
#include "store/request/request_checks.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {

class RequestRunner {
 public:
  RequestRunner(const KvDependencies& store, const KvLimits& limits)
      : store_(store), max_entry_bytes_(limits.max_entry_bytes) {}

  // False, and `done` called, when the request is another cluster's.
  bool IsOfCluster(const kvrpcpb::Context& context, rpc::Done& done) const;
  // Rejects a request for another cluster, API version or column family, and one in which its
  // handler found a `fault`.
  template <typename Request, typename Response>
  bool Begin(const Request& request, Response* response, rpc::Done& done,
             const absl::Status& fault = absl::OkStatus()) const;

  // A linearizable read: `read(permit)` fills in the response and returns a status. `heavy` ones
  // run on an executor, and others are repeated there if their keys are not in memory.
  template <typename Request, typename Response, typename ReadFunction>
  void Read(const Request& request, Response* response, const absl::Status& fault, bool heavy,
            rpc::Done done, ReadFunction read) const;
  // The same for a range: `open(snapshot)` returns the job that fills in the response.
  template <typename Request, typename Response, typename Open>
  void ReadRange(const Request& request, Response* response, const absl::Status& fault, bool heavy,
                 rpc::Done done, Open open) const;

  // A write of about `expected_bytes`: `build(region, command)` adds the operations and returns a
  // status; the result is proposed.
  template <typename Request, typename Response, typename BuildFunction>
  void Write(const Request& request, Response* response, size_t expected_bytes, rpc::Admitted call,
             BuildFunction build) const;

  // Proposes a command to the region of `view`; `finish(applied)` fills in the response.
  template <typename Response, typename Finish>
  void Propose(const kvrpcpb::Context& context, const RegionView& view,
               multiraft::Proposal proposal, Response* response, rpc::Admitted call,
               Finish finish) const;

  // The permit for a write of so many bytes; its request need not be parsed if it gets none.
  absl::StatusOr<std::unique_ptr<rpc::Permit>> AdmitWrite(size_t bytes,
                                                          env::Duration allowed) const;

 private:
  template <typename Response, typename Finish>
  void ProposeAsItIs(const kvrpcpb::Context& context, const RegionView& view,
                     multiraft::Proposal proposal, Response* response, rpc::Admitted call,
                     Finish finish) const;
  // Proposes when it is the write's turn.
  void Send(RegionId region_id, multiraft::Proposal proposal, rpc::Permit* permit) const;

  const KvDependencies store_;
  const uint64_t max_entry_bytes_;
};

template <typename Request, typename Response>
bool RequestRunner::Begin(const Request& request, Response* response, rpc::Done& done,
                          const absl::Status& fault) const {
  if (!IsOfCluster(request.context(), done)) return false;
  absl::Status status = store_.codec->CheckContext(request.context());
  if constexpr (requires { request.cf(); }) {
    if (status.ok()) status = CheckColumnFamily(request.cf());
  }
  if (status.ok()) status = fault;
  if (status.ok()) [[likely]]
    return true;
  Reply(status, response, std::move(done));
  return false;
}

template <typename Request, typename Response, typename ReadFunction>
void RequestRunner::Read(const Request& request, Response* response, const absl::Status& fault,
                         bool heavy, rpc::Done done, ReadFunction read) const {
  if (!Begin(request, response, done, fault)) return;
  store_.reader->Read(
      request.context(), ReadAccessOf(request),
      [this, deadline = store_.reader->DeadlineOf(request.context()), response, heavy, read,
       done = std::move(done)](absl::StatusOr<ReadPermit> permit) mutable {
        if (!permit.ok()) return Reply(permit.status(), response, std::move(done));
        const auto fill = [response, read](const ReadPermit& held) {
          absl::Status status = read(held);
          if (!status.ok()) *response = Response();
          return status;
        };
        if (!heavy) {
          const auto status = TryReadKeys(store_.in_flight, [&] { return fill(*permit); });
          if (status.has_value()) [[likely]]
            return Reply(*status, response, std::move(done));
        }
        store_.ExecutorForKeys(heavy)->Run(
            deadline,
            ReadKeys(store_.in_flight, [fill, held = *std::move(permit)] { return fill(held); }),
            [response, done = std::move(done)](const absl::Status& status) mutable {
              Reply(status, response, std::move(done));
            });
      });
}

template <typename Request, typename Response, typename Open>
void RequestRunner::ReadRange(const Request& request, Response* response, const absl::Status& fault,
                              bool heavy, rpc::Done done, Open open) const {
  if (!Begin(request, response, done, fault)) return;
  store_.reader->Read(
      request.context(), ReadAccessOf(request),
      [this, deadline = store_.reader->DeadlineOf(request.context()), response, heavy, open,
       done = std::move(done)](absl::StatusOr<ReadPermit> permit) mutable {
        if (!permit.ok()) return Reply(permit.status(), response, std::move(done));
        auto reopen = [response, open](RegionSnapshot& snapshot) {
          response->Clear();
          return open(snapshot);
        };
        auto reply = [response, done = std::move(done)](const absl::Status& status) mutable {
          Reply(status, response, std::move(done));
        };
        store::ReadRange(store_.engine, store_.executor,
                         {*std::move(permit), deadline, heavy, reopen, std::move(reply)});
      });
}

template <typename Request, typename Response, typename BuildFunction>
void RequestRunner::Write(const Request& request, Response* response, size_t expected_bytes,
                          rpc::Admitted call, BuildFunction build) const {
  rpc::Done& done = call.done;
  if (!Begin(request, response, done)) return;
  const auto view = store_.reader->Admit(request.context(), Access::kWrite);
  if (!view.ok()) [[unlikely]]
    return Reply(view.status(), response, std::move(done));
  WriteCommand command((*view)->region.version(), expected_bytes);
  if (const absl::Status status = build((*view)->region, command); !status.ok()) [[unlikely]]
    return Reply(status, response, std::move(done));
  multiraft::Proposal proposal;
  proposal.command = std::move(command).Take();
  proposal.adds_data = AddsData(request);
  Propose(request.context(), **view, std::move(proposal), response, std::move(call),
          [](const multiraft::Applied&) {});
}

template <typename Response, typename Finish>
void RequestRunner::Propose(const kvrpcpb::Context& context, const RegionView& view,
                            multiraft::Proposal proposal, Response* response, rpc::Admitted call,
                            Finish finish) const {
  proposal.deadline = store_.reader->DeadlineOf(context);
  if (store_.tables == nullptr || proposal.own_entry ||
      !store_.tables->Wants(proposal.command, IsBulk(context))) [[likely]]
    return ProposeAsItIs(context, view, std::move(proposal), response, std::move(call), finish);
  // Other writes must not wait for their turn behind work in the background.
  call.permit.reset();
  std::string write = std::exchange(proposal.command, {});
  const env::Instant deadline = proposal.deadline;
  auto propose = [this, &context, view, proposal = std::move(proposal), response,
                  call = std::move(call), finish](absl::StatusOr<std::string> command) mutable {
    if (!command.ok()) return Reply(command.status(), response, std::move(call.done));
    proposal.command = *std::move(command);
    proposal.own_entry = true;
    ProposeAsItIs(context, view, std::move(proposal), response, std::move(call), finish);
  };
  store_.tables->Convert(std::move(write), deadline, std::move(propose));
}

template <typename Response, typename Finish>
void RequestRunner::ProposeAsItIs(const kvrpcpb::Context& context, const RegionView& view,
                                  multiraft::Proposal proposal, Response* response,
                                  rpc::Admitted call, Finish finish) const {
  const RegionId region_id = view.region.id();
  const size_t bytes = proposal.command.size();
  if (bytes > max_entry_bytes_) [[unlikely]]
    return Reply(errors::RaftEntryTooLarge(region_id, bytes, max_entry_bytes_), response,
                 std::move(call.done));
  // A unary call is admitted before it is parsed, without its context: whether it may wait is
  // decided again.
  if (call.permit != nullptr && !call.permit->is_due() && context.max_execution_duration_ms() != 0)
    call.permit.reset();
  if (call.permit == nullptr) [[unlikely]] {
    auto permit = AdmitWrite(bytes, LocalReader::TimeOf(context));
    if (!permit.ok()) return Reply(permit.status(), response, std::move(call.done));
    call.permit = *std::move(permit);
  }
  rpc::Permit* const permit = call.permit.get();
  proposal.epoch_version = view.region.version();
  proposal.callback = [response, finish,
                       call = std::move(call)](absl::StatusOr<multiraft::Applied> applied) mutable {
    if (applied.ok()) finish(*applied);
    if (applied.ok() && call.permit != nullptr) call.permit->OnExecuted();
    // First: a client that has its response may send the next write at once.
    call.permit.reset();
    Reply(applied.status(), response, std::move(call.done));
  };
  if (store_.history != nullptr && store_.history->Takes(context, view, proposal, permit)) return;
  Send(region_id, std::move(proposal), permit);
}

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_REQUEST_RUNNER_H_
