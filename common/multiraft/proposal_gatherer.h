// Makes a raft worker's rounds grow under load. A round of proposals costs the same system calls
// and syncs on every store, however few it holds. With one busy group, clients fall into step with
// its commits and rounds grow by themselves; with many groups and leaders they do not.
//
// So after a round with many proposals for several groups, the next proposals wait for a moment:
// about as long as it takes the clients of that round to get their responses and write again. A
// writer that is alone never waits, nor does a single group or a light load.
//
// Thread: its raft worker.
#ifndef FLOTILLA_COMMON_MULTIRAFT_PROPOSAL_GATHERER_H_
#define FLOTILLA_COMMON_MULTIRAFT_PROPOSAL_GATHERER_H_

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/env/clock.h"
#include "common/multiraft/peer_message.h"

namespace flotilla::multiraft {

class ProposalGatherer {
 public:
  // A round with this many proposals is large enough.
  static constexpr size_t kEnough = 256;

  // A round of `many` proposals shows load. No proposal waits longer than `max_wait`.
  ProposalGatherer(size_t many, env::Duration max_wait) : many_(many), max_wait_(max_wait) {}
  // Proposals that still wait fail, because the host is stopping.
  ~ProposalGatherer();
  ProposalGatherer(const ProposalGatherer&) = delete;
  ProposalGatherer& operator=(const ProposalGatherer&) = delete;

  void Add(ProposeRequest&& request) { waiting_.push_back(std::move(request)); }
  // Passes all that wait to `propose` in order, if their time has come. `commit_time`: how long a
  // recent entry took to be committed.
  void MaybeRelease(env::Instant now, env::Duration commit_time,
                    absl::FunctionRef<void(std::span<ProposeRequest>)> propose);
  // When MaybeRelease must be called again.
  std::optional<env::Instant> deadline() const {
    return waiting_.empty() ? std::nullopt : std::optional(not_before_);
  }

 private:
  const size_t many_;
  const env::Duration max_wait_;
  std::vector<ProposeRequest> waiting_;
  env::Instant not_before_ = env::Instant::min();
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_PROPOSAL_GATHERER_H_
