// Resource groups of the public protocol. They are shared keys, where clients also read and watch
// them; each keyspace has its own, and one named default that is always there.
//
// PD hands out a group's tokens (GroupTokens), to which clients keep by themselves. Priorities,
// runaway queries and background tasks are for clients too: stores do not look at them.
//
// The leader alone answers. Refusals are the RPC's status, with the reference PD's codes in their
// texts, which clients look for.
//
// Thread-safe.
#ifndef FLOTILLA_PD_ETCD_RESOURCE_GROUP_API_H_
#define FLOTILLA_PD_ETCD_RESOURCE_GROUP_API_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/rpc/done.h"
#include "pd/etcd/shared_keys.h"
#include "tikv/resource_manager.pb.h"

namespace flotilla::pd {

// One client's question.
struct TokenDemand {
  uint64_t client = 0;
  double tokens = 0;
  // How long the tokens should last.
  env::Duration period{};
};

// The tokens of resource groups: how many request units the clients of a group may use.
//
// A bucket fills at the group's rate. Available tokens are granted at once; beyond them each client
// gets its share of the refill during its requested period, to be used evenly over that time. So
// all clients of a group together stay at its rate, whatever they ask for.
//
// The token buckets of one leadership: a new leader begins with full buckets. Thread-safe.
class GroupTokens {
 public:
  // A client that requests nothing for this long loses its share.
  static constexpr env::Duration kClientLifetime = std::chrono::seconds(30);
  // Buckets, and clients of each. More of them share what the others leave.
  static constexpr size_t kMaxBuckets = 1000;
  static constexpr size_t kMaxClients = 10'000;

  explicit GroupTokens(const env::Clock* clock) : clock_(clock) {}

  // `key`: the group's. A change of the group's settings resets its bucket.
  pdextra::GrantedRUTokenBucket Grant(const std::string& key,
                                      const pdextra::TokenLimitSettings& settings,
                                      const TokenDemand& demand);

 private:
  struct Bucket {
    uint64_t fill_rate = 0;
    int64_t burst_limit = 0;
    // Negative: tokens were granted in advance.
    double tokens = 0;
    env::Instant filled_at;
    absl::btree_map<uint64_t, env::Instant> clients;
  };

  Bucket& BucketOf(const std::string& key, const pdextra::TokenLimitSettings& settings)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  Mutex mutex_;
  absl::btree_map<std::string, Bucket> buckets_ ABSL_GUARDED_BY(mutex_);
};

class ResourceGroupApi {
 public:
  // In place of an id, for the groups that belong to no keyspace.
  static constexpr uint32_t kNoKeyspace = 0xFFFFFFFF;

  // All must outlive the API.
  ResourceGroupApi(const Leadership* leadership, SharedKeys* keys, const env::Clock* clock)
      : leadership_(leadership), keys_(keys), tokens_(clock) {}

  void ListResourceGroups(const pdextra::ListResourceGroupsRequest& request,
                          pdextra::ListResourceGroupsResponse* response, rpc::Done done);
  void GetResourceGroup(const pdextra::GetResourceGroupRequest& request,
                        pdextra::GetResourceGroupResponse* response, rpc::Done done);
  // Replaces a group of that name.
  void AddResourceGroup(const pdextra::PutResourceGroupRequest& request,
                        pdextra::PutResourceGroupResponse* response, rpc::Done done);
  void ModifyResourceGroup(const pdextra::PutResourceGroupRequest& request,
                           pdextra::PutResourceGroupResponse* response, rpc::Done done);
  void DeleteResourceGroup(const pdextra::DeleteResourceGroupRequest& request,
                           pdextra::DeleteResourceGroupResponse* response, rpc::Done done);
  void AcquireTokenBuckets(const pdextra::TokenBucketsRequest& request,
                           pdextra::TokenBucketsResponse* response, rpc::Done done);

  // Returns the keyspace's groups in the order of their names, including the default group.
  std::vector<pdextra::ResourceGroup> Groups(uint32_t keyspace) const;
  std::optional<pdextra::ResourceGroup> Find(uint32_t keyspace, const std::string& name) const;

 private:
  using Group = pdextra::ResourceGroup;

  void Save(const google::protobuf::Message& request, const Group& group,
            pdextra::PutResourceGroupResponse* response, rpc::Done done);

  const Leadership* const leadership_;
  SharedKeys* const keys_;
  GroupTokens tokens_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_ETCD_RESOURCE_GROUP_API_H_
