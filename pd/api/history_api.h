// The service History (proto/flotilla/history.proto). Raw keys need history if their keyspace's
// config says so, or while a GC barrier of a backup, log or mirror asks for it.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_HISTORY_API_H_
#define FLOTILLA_PD_API_HISTORY_API_H_

#include "common/rpc/done.h"
#include "flotilla/history.pb.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// FailedPrecondition while the cluster may have servers that cannot do it.
absl::Status CheckCanSwitchHistory(const LeaderState& state);

class HistoryApi {
 public:
  // All must outlive the API.
  HistoryApi(const RequestGuard* guard, MetaStore* store, const env::Clock* clock)
      : guard_(guard), store_(store), clock_(clock) {}

  void Switch(const history::v1::SwitchRequest& request, history::v1::SwitchResponse* response,
              rpc::Done done);
  void Hold(const history::v1::HoldRequest& request, history::v1::HoldResponse* response,
            rpc::Admitted call);
  void GetWish(const history::v1::GetWishRequest& request, history::v1::GetWishResponse* response,
               rpc::Done done);

 private:
  const RequestGuard* const guard_;
  MetaStore* const store_;
  const env::Clock* const clock_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_HISTORY_API_H_
