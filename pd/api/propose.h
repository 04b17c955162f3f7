// A handler's command: proposed in the leader's term, its refusal returned in the response.
#ifndef FLOTILLA_PD_API_PROPOSE_H_
#define FLOTILLA_PD_API_PROPOSE_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "pd/api/audit.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// FailedPrecondition while commands of that level (member.h) may not be proposed; `what` needs
// them.
inline absl::Status CheckMayPropose(const MetaStore& store, uint32_t command_level,
                                    absl::string_view what) {
  if (store.MayPropose(command_level)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the cluster's version does not allow ", what,
                   " yet: upgrade all PD members and stores first (`flotilla status`)"));
}

// Runs `on_result(const meta::v1::Result&)`, which fills the response, once the command is durable
// and applied, and then answers OK; on failure answers by FinishWithError.
// The command is moved on, which the check does not see in a template.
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

#endif  // FLOTILLA_PD_API_PROPOSE_H_
