#include "store/heartbeat/rights_follower.h"

#include <utility>

namespace flotilla::store {

void RightsFollower::Ask(pdclient::PdClient& pd, pdclient::StatusCallback done) const {
  auth::v1::FollowRequest request;
  request.set_store_id(store_id_.value());
  request.set_version(directory_->version());
  request.set_wants_keys(directory_->TakeWantsKeys());
  request.set_key_format(static_cast<auth::v1::KeyFormat>(api_version_));
  pd.CallMethod<auth::v1::FollowRequest, auth::v1::FollowResponse>(
      "flotilla.auth.v1.Auth/Follow", std::move(request),
      [directory = directory_,
       done = std::move(done)](absl::StatusOr<auth::v1::FollowResponse> response) mutable {
        if (response.ok() && response->has_state())
          directory->Set(std::move(*response->mutable_state()));
        std::move(done)(response.status());
      });
}

void RightsFollower::Poll() {
  Ask(*pd_, OnAnswer([this, known = directory_->version()](const absl::Status&) {
    // Commands wait until all stores have reported a change, so that is done at once.
    if (directory_->version() != known) PollWithin(env::Duration::zero());
  }));
}

}  // namespace flotilla::store
