// Audit log of administrative changes: writing and reading it.
//
// A change that is a replicated command carries its entry (Command::audit), so that both apply
// atomically. Any other change is recorded once it has been made or begun. While a member of PD is
// too old to keep the log, entries go to the leader's log file alone.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_AUDIT_H_
#define FLOTILLA_PD_API_AUDIT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "flotilla/audit.pb.h"
#include "flotilla/steering.pb.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// The most entries of one answer.
inline constexpr uint32_t kMaxAuditEntriesPerPage = 1000;

class AuditNote {
 public:
  // `caller`: of the request; the server writes the caller's identity there.
  AuditNote(const pdpb::RequestHeader& caller, std::string_view action, std::string_view subject);

  // Omits unchanged values. Long texts are truncated.
  AuditNote& Add(std::string_view name, std::string_view before, std::string_view after);
  audit::v1::Entry Take() { return std::move(entry_); }

 private:
  audit::v1::Entry entry_;
};

// "admin at 10.0.0.5:4711: change store 4: weight was 1, is 2".
std::string AuditText(const audit::v1::Entry& entry);

// As `flotilla placement rule` words it: "3 voters on disk=ssd, spread over zone".
std::string AuditTextOf(const steering::v1::PlacementRule& rule);

// Proposes the command. Its entry for the audit log, if it holds a change, also goes to the log
// file.
void ProposeAudited(MetaStore* store, Term term, meta::v1::Command command,
                    MetaStore::Callback callback);

// Records a completed or started change that is not a replicated command. No-op if it is empty.
// Then calls `then`, whether or not the entry could be replicated.
void RecordAudit(
    MetaStore* store, const LeaderState& state, audit::v1::Entry entry,
    absl::AnyInvocable<void() &&> then = [] {});

// Appends refusals, destructive calls and audited writes. `done` learns whether they are
// replicated.
void RecordActivity(MetaStore* store, const LeaderState& state, meta::v1::RecordActivity activity,
                    rpc::Done done);

class AuditApi {
 public:
  // Both must outlive the API.
  AuditApi(const RequestGuard* guard, MetaStore* store) : guard_(guard), store_(store) {}

  void GetEntries(const audit::v1::GetEntriesRequest& request,
                  audit::v1::GetEntriesResponse* response, rpc::Done done);
  void Append(const audit::v1::AppendRequest& request, audit::v1::AppendResponse* response,
              rpc::Done done);

 private:
  const RequestGuard* const guard_;
  MetaStore* const store_;
};

// A handler's command: proposed in the leader's term, its refusal returned in the response.

// Runs `on_result(const meta::v1::Result&)`, which fills the response, once the command is durable
// and applied, and then answers OK; on failure answers by FinishWithError. The command is moved,
// which the check does not see in a template.
template <typename OnResult>  // NOLINTNEXTLINE(performance-unnecessary-value-param)
void ProposeThen(MetaStore* store, std::shared_ptr<LeaderState> state, meta::v1::Command command,
                 pdpb::ResponseHeader* header, rpc::Done done, OnResult on_result) {
  const Term term = state->term;
  ProposeAudited(
      store, term, std::move(command),
      [state = std::move(state), header, done = std::move(done),
       on_result = std::move(on_result)](absl::StatusOr<meta::v1::Result> result) mutable {
        if (!result.ok()) return FinishWithError(result.status(), header, std::move(done));
        on_result(*result);
        std::move(done)(absl::OkStatus());
      });
}

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_AUDIT_H_
