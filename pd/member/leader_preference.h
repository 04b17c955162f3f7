// Decides when PD's leader hands over to a member with a higher leader-priority. That member must
// have been well for a time that doubles with each hand-over, so a flapping one soon stays a
// follower.
//
// Not thread-safe.
#ifndef FLOTILLA_PD_MEMBER_LEADER_PREFERENCE_H_
#define FLOTILLA_PD_MEMBER_LEADER_PREFERENCE_H_

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "pd/cluster/health.h"

namespace flotilla::pd {

class LeaderPreference {
 public:
  // The leader calls it regularly with the priorities of the healthy voters, by their ids.
  std::optional<uint64_t> Choose(uint32_t own, const std::map<uint64_t, uint32_t>& healthy,
                                 env::Instant now) {
    // A pause means that another member has led meanwhile.
    if (now - std::exchange(asked_at_, now) > std::chrono::seconds(3)) well_since_.clear();
    if (now - chosen_at_ > HealthJudge::kForgottenAfter) probation_ = HealthJudge::kFirstProbation;
    std::erase_if(well_since_, [&](const auto& one) { return !healthy.contains(one.first); });
    std::optional<uint64_t> best;
    for (const auto& [id, priority] : healthy) {
      const env::Instant since = well_since_.try_emplace(id, now).first->second;
      if (now - since >= probation_ && priority > (best ? healthy.at(*best) : own)) best = id;
    }
    if (!best.has_value()) return std::nullopt;
    well_since_.clear();
    chosen_at_ = now;
    probation_ = std::min(2 * probation_, HealthJudge::kLongestProbation);
    return best;
  }

 private:
  std::map<uint64_t, env::Instant> well_since_;
  env::Instant asked_at_;
  env::Instant chosen_at_;
  env::Duration probation_ = HealthJudge::kFirstProbation;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_MEMBER_LEADER_PREFERENCE_H_
