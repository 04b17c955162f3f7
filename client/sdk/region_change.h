// One change of a region: asked of PD, and followed until the region is as it was wanted.
//
// When its leader changes, PD drops its operators and restarts their ids. A new term indicates
// this; the region itself then shows whether the change was made, and if it was not, the change is
// requested again.
//
// Not thread-safe. Every call waits for PD's answers.
#ifndef FLOTILLA_CLIENT_SDK_REGION_CHANGE_H_
#define FLOTILLA_CLIENT_SDK_REGION_CHANGE_H_

#include <optional>
#include <utility>

#include "client/sdk/admin.h"

namespace flotilla::client {

// A new PD leader refuses operators until it has received heartbeats of the regions and stores.
// Such refusals are retried for a while.
class NewLeaderExcuse {
 public:
  // Whether a retry may still succeed. `refusal`: PD's latest response.
  bool Covers(const absl::Status& refusal, env::Instant now);

 private:
  std::optional<env::Instant> since_;
};

class RegionChange {
 public:
  // `request`: its region_id and what. `clock` and `admin` must outlive it.
  RegionChange(const env::Clock* clock, Admin* admin, steering::v1::StartOperatorRequest request,
               const pdpb::Region& before)
      : clock_(clock),
        admin_(admin),
        request_(std::move(request)),
        first_leader_(before.leader().store_id()) {}

  // Asks PD to begin.
  absl::Status Begin();
  // As PD has last reported it. Without steps, the region was already in the requested state.
  const steering::v1::Operator& op() const { return operator_; }

  // After Begin: whether the change is made. Unknown, with PD's reason: it gave up.
  absl::StatusOr<bool> Look();

  // The region once it was changed, before anything else changes it again. nullopt: there was
  // nothing to do.
  const std::optional<pdpb::Region>& result() const { return result_; }

 private:
  absl::StatusOr<steering::v1::GetOperatorsResponse> AskForOperator() const;
  // For when PD does not know the operator any more.
  absl::StatusOr<bool> LookAtRegion();
  bool IsGranted(const pdpb::Region& now) const;

  const env::Clock* const clock_;
  Admin* const admin_;
  const steering::v1::StartOperatorRequest request_;
  const uint64_t first_leader_;
  steering::v1::Operator operator_;
  std::optional<pdpb::Region> result_;
  uint64_t leadership_term_ = 0;
  NewLeaderExcuse excuse_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_REGION_CHANGE_H_
