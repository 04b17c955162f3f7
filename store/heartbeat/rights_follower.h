// Keeps the store's directory of users and grants as PD has it. While PD does not answer, the
// directory stays as it is.
//
// Thread: its own.
#ifndef FLOTILLA_STORE_HEARTBEAT_RIGHTS_FOLLOWER_H_
#define FLOTILLA_STORE_HEARTBEAT_RIGHTS_FOLLOWER_H_

#include <chrono>

#include "common/auth/directory.h"
#include "common/pdclient/pd_client.h"
#include "store/format/key_codec.h"
#include "store/heartbeat/pd_poller.h"

namespace flotilla::store {

class RightsFollower final : public PdPoller {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(500);

  // `directory` must outlive the calls to PD.
  RightsFollower(StoreId store_id, ApiVersion api_version, auth::Directory* directory,
                 pdclient::PdClient* pd, const env::Clock* clock)
      : PdPoller("rights", clock, kInterval),
        store_id_(store_id),
        api_version_(api_version),
        directory_(directory),
        pd_(pd) {}

  // Asks once, from any thread. A store must have an answer before it serves: with an empty
  // directory, revoked and restricted certificates would have their old rights.
  void Ask(pdclient::PdClient& pd, pdclient::StatusCallback done) const;

 private:
  void Poll() override;

  const StoreId store_id_;
  const ApiVersion api_version_;
  auth::Directory* const directory_;
  pdclient::PdClient* const pd_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_RIGHTS_FOLLOWER_H_
