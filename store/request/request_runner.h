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
#include "absl/strings/str_cat.h"
#include "common/env/clock.h"
#include "common/errors/region_error.h"
#include "common/multiraft/proposal.h"
#include "common/rpc/done.h"
#include "store/format/command.h"
#include "store/request/api_reply.h"
#include "store/request/call.h"
#include "store/request/kv_dependencies.h"
#include "store/request/request_checks.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {

class RequestRunner {
 public:
  RequestRunner(const KvDependencies& store, const KvLimits& limits)
      : store_(store), max_entry_bytes_(limits.max_entry_bytes) {}

  // False, and `done` called, when the request is another cluster's.
  bool IsOfCluster(const kvrpcpb::Context& context, auto& done) const {
    const uint64_t id = context.cluster_id();
    if (id == 0 || id == store_.cluster_id.value()) [[likely]]
      return true;
    std::move(done)(absl::InvalidArgumentError(
        absl::StrCat("cluster id mismatch: the request is for cluster ", id,
                     ", this store is in cluster ", store_.cluster_id.value())));
    return false;
  }
  // Rejects a request for another cluster, API version or column family, and one in which its
  // handler found a `fault`.
  template <typename Request, typename Response>
  bool Begin(const Request& request, Response* response, Responder& done,
             const absl::Status& fault = absl::OkStatus()) const;

  // A linearizable read: `read(permit)` fills in the response and returns a status. `heavy` ones
  // run on an executor, and others are repeated there if their keys are not in memory.
  template <typename Request, typename Response, typename ReadFunction>
  void Read(const Request& request, Response* response, const absl::Status& fault, bool heavy,
            Responder done, ReadFunction read) const;
  // The same for a range: `open(snapshot)` returns the job that fills in the response.
  template <typename Request, typename Response, typename Open>
  void ReadRange(const Request& request, Response* response, const absl::Status& fault, bool heavy,
                 Responder done, Open open) const;

  // A write of about `expected_bytes`: `build(region, command)` adds the operations and returns a
  // status; the result is proposed.
  template <typename Request, typename Response, typename BuildFunction>
  void Write(const Request& request, Response* response, size_t expected_bytes, Responder done,
             BuildFunction build) const;

  // Proposes a command to the region of `view`; `finish(applied)` fills in the response.
  template <typename Response, typename Finish>
  void Propose(const kvrpcpb::Context& context, const RegionView& view,
               multiraft::Proposal proposal, Response* response, Responder done,
               Finish finish) const;

 private:
  template <typename Response, typename Finish>
  void ProposeAsItIs(const kvrpcpb::Context& context, const RegionView& view,
                     multiraft::Proposal proposal, Response* response, Responder done,
                     Finish finish) const;

  const KvDependencies store_;
  const uint64_t max_entry_bytes_;
};

template <typename Request, typename Response>
bool RequestRunner::Begin(const Request& request, Response* response, Responder& done,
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
                         bool heavy, Responder done, ReadFunction read) const {
  if (!Begin(request, response, done, fault)) return;
  Ticket* const ticket = done.ticket();
  const ReadOrder order(store_.reader->DeadlineOf(request.context()), ticket);
  store_.reader->Read(
      request.context(), ReadAccessOf(request),
      [this, order, response, heavy, read,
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
            order,
            ReadKeys(store_.in_flight, heavy,
                     [fill, held = *std::move(permit)] { return fill(held); }),
            [response, done = std::move(done)](const absl::Status& status) mutable {
              Reply(status, response, std::move(done));
            });
      },
      ticket);
}

template <typename Request, typename Response, typename Open>
void RequestRunner::ReadRange(const Request& request, Response* response, const absl::Status& fault,
                              bool heavy, Responder done, Open open) const {
  if (!Begin(request, response, done, fault)) return;
  Ticket* const ticket = done.ticket();
  const ReadOrder order(store_.reader->DeadlineOf(request.context()), ticket);
  store_.reader->Read(
      request.context(), ReadAccessOf(request),
      [this, order, response, heavy, open,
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
                         {*std::move(permit), order, heavy, reopen, std::move(reply)});
      },
      ticket);
}

template <typename Request, typename Response, typename BuildFunction>
void RequestRunner::Write(const Request& request, Response* response, size_t expected_bytes,
                          Responder done, BuildFunction build) const {
  if (!Begin(request, response, done)) return;
  const auto view = store_.reader->Admit(request.context(), Access::kWrite);
  if (!view.ok()) [[unlikely]]
    return Reply(view.status(), response, std::move(done));
  WriteCommand command((*view)->region.version(), expected_bytes);
  if (const absl::Status status = build((*view)->region, command); !status.ok()) [[unlikely]]
    return Reply(status, response, std::move(done));
  multiraft::Proposal proposal;
  proposal.command = std::move(command).Take();
  Propose(request.context(), **view, std::move(proposal), response, std::move(done),
          [](const multiraft::Applied&) {});
}

template <typename Response, typename Finish>
void RequestRunner::Propose(const kvrpcpb::Context& context, const RegionView& view,
                            multiraft::Proposal proposal, Response* response, Responder done,
                            Finish finish) const {
  proposal.deadline = store_.reader->DeadlineOf(context);
  proposal.adds_data = done.demand().adds_data;
  if (proposal.own_entry || !store_.tables->Wants(proposal.command, done.demand().is_bulk) ||
      view.region.history().Records(/*has_bit=*/false)) [[likely]]
    return ProposeAsItIs(context, view, std::move(proposal), response, std::move(done), finish);
  std::string write = std::exchange(proposal.command, {});
  const env::Instant deadline = proposal.deadline;
  auto propose = [this, &context, view, proposal = std::move(proposal), response,
                  done = std::move(done), finish](absl::StatusOr<std::string> command) mutable {
    if (!command.ok()) return Reply(command.status(), response, std::move(done));
    proposal.command = *std::move(command);
    proposal.own_entry = true;
    ProposeAsItIs(context, view, std::move(proposal), response, std::move(done), finish);
  };
  store_.tables->Convert(std::move(write), deadline, std::move(propose));
}

template <typename Response, typename Finish>
void RequestRunner::ProposeAsItIs(const kvrpcpb::Context& context, const RegionView& view,
                                  multiraft::Proposal proposal, Response* response, Responder done,
                                  Finish finish) const {
  const RegionId region_id = view.region.id();
  const size_t bytes = proposal.command.size();
  if (bytes > max_entry_bytes_) [[unlikely]]
    return Reply(errors::RaftEntryTooLarge(region_id, bytes, max_entry_bytes_), response,
                 std::move(done));
  Call& call = done.call();
  proposal.epoch_version = view.region.version();
  // Unlike a lambda, this fits into the callback without an allocation if `finish` has no state.
  struct Answer {
    void operator()(const absl::StatusOr<multiraft::Applied>& applied) {
      if (applied.ok()) finish(*applied);
      Reply(applied.status(), response, std::move(done));
    }
    Response* response;
    Responder done;
    [[no_unique_address]] Finish finish;
  };
  proposal.callback = Answer{response, std::move(done), finish};
  if (store_.history->Takes(context, view, proposal, call)) return;
  store_.writes->Propose(region_id, std::move(proposal), &call.ticket);
}

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_REQUEST_RUNNER_H_
