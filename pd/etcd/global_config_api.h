// Global configuration: the shared keys below a path, as older clients of the public protocol read
// and watch them. Every member answers reads, linearizably; the leader alone changes.
//
// Thread-safe.
#ifndef FLOTILLA_PD_ETCD_GLOBAL_CONFIG_API_H_
#define FLOTILLA_PD_ETCD_GLOBAL_CONFIG_API_H_

#include "absl/status/statusor.h"
#include "common/rpc/done.h"
#include "pd/etcd/shared_keys.h"
#include "pd/meta/key_history.h"
#include "tikv/global_config.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::pd {

class GlobalConfigApi {
 public:
  // `keys` must outlive the API.
  explicit GlobalConfigApi(SharedKeys* keys) : keys_(keys) {}

  // Refusals are the RPC's status: clients do not look at the response.
  void StoreGlobalConfig(const pdpb::StoreGlobalConfigRequest& request,
                         pdpb::StoreGlobalConfigResponse* response, rpc::Done done);
  void LoadGlobalConfig(const pdpb::LoadGlobalConfigRequest& request,
                        pdpb::LoadGlobalConfigResponse* response, rpc::Done done);

  // --- For WatchStream --------------------------------------------------------------------------
  absl::StatusOr<KeyWatch> BeginWatch(const pdpb::WatchGlobalConfigRequest& request) const;
  void FillChanges(const KeyWatch& watch, const KeyHistory::Page& page,
                   pdpb::WatchGlobalConfigResponse* response) const;
  // The watch ends: its next changes were dropped from the history, which begins at `first` now.
  void FillCompacted(int64_t first, pdpb::WatchGlobalConfigResponse* response) const;

 private:
  void Load(const pdpb::LoadGlobalConfigRequest& request,
            pdpb::LoadGlobalConfigResponse* response) const;

  SharedKeys* const keys_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_ETCD_GLOBAL_CONFIG_API_H_
