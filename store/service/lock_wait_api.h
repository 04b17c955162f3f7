// GetLockWaitInfo of the public protocol, from which TiDB fills information_schema.data_lock_waits.
// Its messages are in proto/tikv/tikv_extra.proto.
//
// Thread-safe. The handler never blocks.
#ifndef FLOTILLA_STORE_SERVICE_LOCK_WAIT_API_H_
#define FLOTILLA_STORE_SERVICE_LOCK_WAIT_API_H_

#include <cstdint>
#include <utility>

#include "common/rpc/method_binder.h"
#include "store/scheduler/txn_scheduler.h"
#include "tikv/tikv_extra.pb.h"

namespace flotilla::store {

class LockWaitApi {
 public:
  // `scheduler` must outlive it.
  explicit LockWaitApi(const TxnScheduler* scheduler) : scheduler_(scheduler) {}

  void Bind(rpc::MethodBinder& binder) {
    binder.Bind({"tikvpb.Tikv/GetLockWaitInfo", auth::kClients}, &LockWaitApi::GetLockWaitInfo,
                this);
  }

  // The response cannot say that it is partial, so it has all waiters of the store. Each of them is
  // a request in flight, which bounds their number.
  void GetLockWaitInfo(const tikvextra::Request& /*request*/, tikvextra::LockWaitInfo* response,
                       rpc::Done done) {
    txnpb::ListWaitersResponse list;
    scheduler_->ListWaiters({}, SIZE_MAX, list);
    response->mutable_entries()->Swap(list.mutable_waiters());
    std::move(done)(absl::OkStatus());
  }

 private:
  const TxnScheduler* const scheduler_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_LOCK_WAIT_API_H_
