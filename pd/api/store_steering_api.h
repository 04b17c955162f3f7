// The admin API for stores: weights, labels, cordons and removal.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_STORE_STEERING_API_H_
#define FLOTILLA_PD_API_STORE_STEERING_API_H_

#include <atomic>
#include <memory>

#include "flotilla/steering.pb.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

class StoreSteeringApi {
 public:
  // Both must outlive the API.
  StoreSteeringApi(const RequestGuard* guard, MetaStore* store) : guard_(guard), store_(store) {}

  void GetStores(const steering::v1::GetStoresRequest& request,
                 steering::v1::GetStoresResponse* response, rpc::Done done);
  void UpdateStore(const steering::v1::UpdateStoreRequest& request,
                   steering::v1::UpdateStoreResponse* response, rpc::Done done);
  // The replica checker drains the store from then on; it becomes a tombstone as a lost one does.
  void RemoveStore(const steering::v1::RemoveStoreRequest& request,
                   steering::v1::RemoveStoreResponse* response, rpc::Done done);

 private:
  const RequestGuard* const guard_;
  MetaStore* const store_;
  // Each removal counts on the stores that the one before left.
  // Shared with what is under way, which may end after the API.
  const std::shared_ptr<std::atomic<bool>> is_removing_ =
      std::make_shared<std::atomic<bool>>(false);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_STORE_STEERING_API_H_
