// MetaStorage of the public protocol: the shared keys, with watches. As the reference PD does, the
// leader alone answers; refusals are in the response's header.
//
// Thread-safe.
#ifndef FLOTILLA_PD_ETCD_META_STORAGE_API_H_
#define FLOTILLA_PD_ETCD_META_STORAGE_API_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "common/rpc/done.h"
#include "pd/etcd/shared_keys.h"
#include "pd/meta/key_history.h"
#include "tikv/meta_storagepb.pb.h"

namespace flotilla::pd {

// The costs by which clients charge their resource groups, as JSON: the clients' own defaults.
extern const std::string_view kControllerConfig;

class MetaStorageApi {
 public:
  // Both must outlive the API.
  MetaStorageApi(const Leadership* leadership, SharedKeys* keys)
      : leadership_(leadership), keys_(keys) {}

  void Get(const meta_storagepb::GetRequest& request, meta_storagepb::GetResponse* response,
           rpc::Done done);
  void Put(const meta_storagepb::PutRequest& request, meta_storagepb::PutResponse* response,
           rpc::Done done);
  void Delete(const meta_storagepb::DeleteRequest& request,
              meta_storagepb::DeleteResponse* response, rpc::Done done);

  // --- For WatchStream --------------------------------------------------------------------------
  absl::StatusOr<KeyWatch> BeginWatch(const meta_storagepb::WatchRequest& request) const;
  void FillChanges(const KeyWatch& watch, const KeyHistory::Page& page,
                   meta_storagepb::WatchResponse* response) const;
  // The watch ends: its next changes were dropped from the history, which begins at `first` now.
  void FillCompacted(int64_t first, meta_storagepb::WatchResponse* response) const;

 private:
  void Read(const meta_storagepb::GetRequest& request, meta_storagepb::GetResponse* response,
            rpc::Done done) const;
  // Unavailable: this member does not lead. FailedPrecondition: the request is for another cluster.
  absl::Status Check(const meta_storagepb::RequestHeader& request) const;
  void FillHeader(meta_storagepb::ResponseHeader* header) const;
  void Change(const google::protobuf::Message& request, SharedKeys::Changes changes,
              meta_storagepb::ResponseHeader* header, rpc::Done done,
              absl::AnyInvocable<void(meta::v1::EtcdEvents&)> on_changed);

  const Leadership* const leadership_;
  SharedKeys* const keys_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_ETCD_META_STORAGE_API_H_
