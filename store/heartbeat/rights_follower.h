// Keeps the store's directory of users and grants as PD has it. While PD does not answer, the
// directory stays as it is.
//
// Thread: the event loop's.
#ifndef FLOTILLA_STORE_HEARTBEAT_RIGHTS_FOLLOWER_H_
#define FLOTILLA_STORE_HEARTBEAT_RIGHTS_FOLLOWER_H_

#include <chrono>
#include <memory>

#include "common/auth/directory.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/event_loop.h"
#include "store/format/key_codec.h"

namespace flotilla::store {

class RightsFollower : public std::enable_shared_from_this<RightsFollower> {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(500);

  // `directory` must outlive the calls to PD.
  RightsFollower(StoreId store_id, ApiVersion api_version, auth::Directory* directory)
      : store_id_(store_id), api_version_(api_version), directory_(directory) {}

  // Asks once, from any thread. A store must have an answer before it serves: with an empty
  // directory, revoked and restricted certificates would have their old rights.
  void Ask(pdclient::PdClient& pd, pdclient::StatusCallback done) const;
  // Asks again and again, until this object is destroyed. Both must outlive it.
  void Follow(pdclient::PdClient* pd, rpc::EventLoop* loop);

 private:
  const StoreId store_id_;
  const ApiVersion api_version_;
  auth::Directory* const directory_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_RIGHTS_FOLLOWER_H_
