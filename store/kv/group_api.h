// Atomic operations on the raw keys of one group (proto/flotilla/group.proto). Errors are given as
// in KvApi.
//
// An operation is atomic because its keys lie in one region: a write is one command, a read uses
// one engine snapshot. The check that they are of one group only makes sure that the same request
// still works after any split. It is left out while PD cannot be asked for the keyspace.
//
// Thread-safe. Handlers never block.
#ifndef FLOTILLA_STORE_KV_GROUP_API_H_
#define FLOTILLA_STORE_KV_GROUP_API_H_

#include <string>
#include <string_view>
#include <vector>

#include "common/rpc/done.h"
#include "flotilla/group.pb.h"
#include "store/request/request_runner.h"
#include "store/split/key_groups.h"

namespace flotilla::store {

class GroupApi {
 public:
  // `groups` must outlive the calls.
  GroupApi(const KvDependencies& store, const KvLimits& limits, KeyGroups* groups)
      : store_(store), limits_(limits), runner_(store, limits), groups_(groups) {}

  void AddMethods(Methods& methods);

  void Write(const group::v1::WriteRequest& request, group::v1::WriteResponse* response,
             Responder done);
  void Get(const group::v1::GetRequest& request, group::v1::GetResponse* response, Responder done);

 private:
  // The engine keys of `keys`, if they are valid, of one group and in the region.
  absl::StatusOr<std::vector<std::string>> CheckKeys(const kvrpcpb::Context& context,
                                                     const std::vector<std::string_view>& keys,
                                                     const Region& region) const;
  absl::Status CheckOneGroup(const std::vector<std::string_view>& keys) const;
  absl::StatusOr<multiraft::Proposal> ProposalOf(const group::v1::WriteRequest& request,
                                                 const Region& region) const;
  absl::Status Read(const ReadPermit& permit, const group::v1::GetRequest& request,
                    group::v1::GetResponse* response) const;

  const KvDependencies store_;
  const KvLimits limits_;
  const RequestRunner runner_;
  KeyGroups* const groups_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_GROUP_API_H_
