#include "common/multiraft/proposal_gatherer.h"

#include <algorithm>
#include <utility>

namespace flotilla::multiraft {

ProposalGatherer::~ProposalGatherer() {
  for (ProposeRequest& request : waiting_) {
    std::move(request.proposal.callback)(absl::UnavailableError("the host is stopping"));
  }
}

void ProposalGatherer::MaybeRelease(env::Instant now, env::Duration commit_time,
                                    absl::FunctionRef<void(std::span<ProposeRequest>)> propose) {
  if (waiting_.empty() || (now < not_before_ && waiting_.size() < kEnough)) return;
  const auto is_other_group = [first = waiting_.front().region_id](const ProposeRequest& request) {
    return request.region_id != first;
  };
  const bool is_loaded =
      waiting_.size() >= many_ && std::any_of(waiting_.begin(), waiting_.end(), is_other_group);
  not_before_ = is_loaded ? now + std::min(2 * commit_time, max_wait_) : now;
  propose(waiting_);
  waiting_.clear();
}

}  // namespace flotilla::multiraft
