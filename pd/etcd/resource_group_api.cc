#include "pd/etcd/resource_group_api.h"

#include <algorithm>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/strings/str_cat.h"
#include "common/rpc/caller_check.h"
#include "pd/meta/meta_keys.h"

namespace flotilla::pd {
namespace {

// The burst capacity of an unbounded bucket, in seconds of its fill rate.
constexpr double kUnboundedSeconds = 60;

double Capacity(uint64_t fill_rate, int64_t burst_limit) {
  return burst_limit > 0 ? static_cast<double>(burst_limit)
                         : static_cast<double>(fill_rate) * kUnboundedSeconds;
}

namespace wire = pdextra;

constexpr size_t kMaxNameBytes = 32;
constexpr uint32_t kMaxPriority = 16;
// This limit applies to one message. A client asks once for each group that it uses.
constexpr int kMaxTokenRequests = 4096;
constexpr uint64_t kMaxPeriodMs = 60'000;
constexpr char kDone[] = "Success!";

template <typename Message>
uint32_t KeyspaceOf(const Message& message) {
  return message.has_keyspace_id() ? message.keyspace_id().value() : ResourceGroupApi::kNoKeyspace;
}

std::string PathOf(uint32_t keyspace) {
  if (keyspace == ResourceGroupApi::kNoKeyspace) return std::string(kGroupSettingsPath);
  return absl::StrCat("resource_group/keyspace/settings/", keyspace, "/");
}

absl::Status NoGroupStatus(const std::string& name) {
  return absl::UnknownError(absl::StrCat("[PD:resourcemanager:ErrGroupNotExists]the ", name,
                                         " resource group does not exist"));
}

absl::Status InvalidGroupStatus(absl::string_view why) {
  return absl::UnknownError(
      absl::StrCat("[PD:resourcemanager:ErrInvalidGroup]invalid group settings: ", why));
}

absl::Status CheckGroup(const wire::ResourceGroup& group) {
  if (group.name().empty() || group.name().size() > kMaxNameBytes) {
    return InvalidGroupStatus(absl::StrCat("the name has ", group.name().size(),
                                           " bytes, should have 1 to ", kMaxNameBytes));
  }
  if (group.priority() > kMaxPriority) {
    return InvalidGroupStatus(
        absl::StrCat("the priority is ", group.priority(), ", should be 0 to ", kMaxPriority));
  }
  if (group.mode() != wire::RUMode || !group.r_u_settings().r_u().has_settings()) {
    return InvalidGroupStatus("groups are limited by request units only: RUMode with r_u_settings");
  }
  const wire::TokenLimitSettings& settings = group.r_u_settings().r_u().settings();
  if (settings.fill_rate() == 0 && settings.burst_limit() >= 0) {
    return InvalidGroupStatus("the fill rate is 0: no client of the group could do anything");
  }
  return absl::OkStatus();
}

template <typename Response>
SharedKeys::OnChanged Confirm(Response* response, rpc::Done done) {
  return [response, done = std::move(done)](const auto& events) mutable {
    if (events.ok()) response->set_body(kDone);
    std::move(done)(events.status());
  };
}

// Null: there is none.
const wire::ResourceGroup* FindIn(const std::vector<wire::ResourceGroup>& groups,
                                  const std::string& name) {
  const auto at = std::find_if(groups.begin(), groups.end(),
                               [&name](const auto& group) { return group.name() == name; });
  return at == groups.end() ? nullptr : &*at;
}

}  // namespace

GroupTokens::Bucket& GroupTokens::BucketOf(const std::string& key,
                                           const pdextra::TokenLimitSettings& settings) {
  const env::Instant now = clock_->Now();
  // Clearing a full table gets rid of the buckets of deleted groups.
  if (buckets_.size() >= kMaxBuckets && !buckets_.contains(key)) buckets_.clear();
  Bucket& bucket = buckets_[key];
  const bool is_new = bucket.fill_rate != settings.fill_rate() ||
                      bucket.burst_limit != settings.burst_limit() ||
                      bucket.filled_at == env::Instant();
  const double capacity = Capacity(settings.fill_rate(), settings.burst_limit());
  if (is_new) {
    bucket.fill_rate = settings.fill_rate();
    bucket.burst_limit = settings.burst_limit();
    bucket.tokens = std::min(capacity, static_cast<double>(settings.fill_rate()));
  } else {
    bucket.tokens += env::Seconds(now - bucket.filled_at) * static_cast<double>(bucket.fill_rate);
    bucket.tokens = std::min(bucket.tokens, capacity);
  }
  bucket.filled_at = now;
  return bucket;
}

pdextra::GrantedRUTokenBucket GroupTokens::Grant(const std::string& key,
                                                 const pdextra::TokenLimitSettings& settings,
                                                 const TokenDemand& demand) {
  pdextra::GrantedRUTokenBucket granted;
  granted.mutable_granted_tokens()->mutable_settings()->set_burst_limit(settings.burst_limit());
  // Also catches NaN.
  const double wanted = demand.tokens > 0 ? demand.tokens : 0;
  if (settings.burst_limit() < 0) {
    granted.mutable_granted_tokens()->set_tokens(wanted);
    return granted;
  }
  MutexLock lock(mutex_);
  Bucket& bucket = BucketOf(key, settings);
  absl::erase_if(bucket.clients, [&bucket](const auto& client) {
    return bucket.filled_at - client.second >= kClientLifetime;
  });
  if (bucket.clients.size() < kMaxClients) bucket.clients[demand.client] = bucket.filled_at;
  double tokens = std::clamp(bucket.tokens, 0.0, wanted);
  if (tokens < wanted) {
    const double to_come = static_cast<double>(bucket.fill_rate) * env::Seconds(demand.period);
    const double share = to_come / static_cast<double>(bucket.clients.size());
    const double left = std::max(0.0, to_come + bucket.tokens - tokens);
    tokens = std::min(wanted, tokens + std::min(share, left));
    granted.set_trickle_time_ms(env::Millis(demand.period));
  }
  bucket.tokens -= tokens;
  granted.mutable_granted_tokens()->set_tokens(tokens);
  return granted;
}

std::vector<wire::ResourceGroup> ResourceGroupApi::Groups(uint32_t keyspace) const {
  const KeyRange range = PrefixRange(PathOf(keyspace));
  std::vector<Group> groups;
  for (const mvccpb::KeyValue& pair : keys_->Find(range.start, range.end)) {
    Group group;
    // Such keys can also be written without this API, with any value.
    if (group.ParseFromString(pair.value()) && !group.name().empty()) {
      groups.push_back(std::move(group));
    }
  }
  const auto at = std::lower_bound(
      groups.begin(), groups.end(), kDefaultGroup,
      [](const Group& group, std::string_view name) { return group.name() < name; });
  if (at == groups.end() || at->name() != kDefaultGroup) groups.insert(at, DefaultGroup());
  if (keyspace != kNoKeyspace) {
    for (Group& group : groups) group.mutable_keyspace_id()->set_value(keyspace);
  }
  return groups;
}

std::optional<wire::ResourceGroup> ResourceGroupApi::Find(uint32_t keyspace,
                                                          const std::string& name) const {
  const std::vector<Group> groups = Groups(keyspace);
  const Group* const group = FindIn(groups, name);
  return group == nullptr ? std::nullopt : std::optional<Group>(*group);
}

void ResourceGroupApi::ListResourceGroups(const wire::ListResourceGroupsRequest& request,
                                          wire::ListResourceGroupsResponse* response,
                                          rpc::Done done) {
  if (leadership_->Current() == nullptr) return std::move(done)(NotLeaderStatus());
  for (Group& group : Groups(KeyspaceOf(request))) *response->add_groups() = std::move(group);
  std::move(done)(absl::OkStatus());
}

void ResourceGroupApi::GetResourceGroup(const wire::GetResourceGroupRequest& request,
                                        wire::GetResourceGroupResponse* response, rpc::Done done) {
  if (leadership_->Current() == nullptr) return std::move(done)(NotLeaderStatus());
  std::optional<Group> group = Find(KeyspaceOf(request), request.resource_group_name());
  if (!group.has_value()) return std::move(done)(NoGroupStatus(request.resource_group_name()));
  *response->mutable_group() = *std::move(group);
  std::move(done)(absl::OkStatus());
}

void ResourceGroupApi::Save(const google::protobuf::Message& request, const Group& group,
                            wire::PutResourceGroupResponse* response, rpc::Done done) {
  if (absl::Status status = CheckGroup(group); !status.ok()) return std::move(done)(status);
  SharedKeys::Changes changes;
  changes.add_changes()->set_key(absl::StrCat(PathOf(KeyspaceOf(group)), group.name()));
  changes.mutable_changes(0)->set_value(group.SerializeAsString());
  keys_->Change(rpc::CallerNoteOf(request), std::move(changes), Confirm(response, std::move(done)));
}

void ResourceGroupApi::AddResourceGroup(const wire::PutResourceGroupRequest& request,
                                        wire::PutResourceGroupResponse* response, rpc::Done done) {
  Save(request, request.group(), response, std::move(done));
}

void ResourceGroupApi::ModifyResourceGroup(const wire::PutResourceGroupRequest& request,
                                           wire::PutResourceGroupResponse* response,
                                           rpc::Done done) {
  if (leadership_->Current() == nullptr) return std::move(done)(NotLeaderStatus());
  const std::optional<Group> before = Find(KeyspaceOf(request.group()), request.group().name());
  if (!before.has_value()) return std::move(done)(NoGroupStatus(request.group().name()));
  Group group = request.group();
  // The tokens in a change are added to those that the bucket has.
  auto* const bucket = group.mutable_r_u_settings()->mutable_r_u();
  bucket->set_tokens(before->r_u_settings().r_u().tokens() + bucket->tokens());
  Save(request, group, response, std::move(done));
}

void ResourceGroupApi::DeleteResourceGroup(const wire::DeleteResourceGroupRequest& request,
                                           wire::DeleteResourceGroupResponse* response,
                                           rpc::Done done) {
  if (request.resource_group_name() == kDefaultGroup) {
    return std::move(done)(absl::UnknownError(
        "[PD:resourcemanager:ErrDeleteReservedGroup]cannot delete reserved group"));
  }
  SharedKeys::Changes changes;
  changes.add_changes()->set_key(
      absl::StrCat(PathOf(KeyspaceOf(request)), request.resource_group_name()));
  changes.mutable_changes(0)->set_deletes(true);
  keys_->Change(rpc::CallerNoteOf(request), std::move(changes), Confirm(response, std::move(done)));
}

void ResourceGroupApi::AcquireTokenBuckets(const wire::TokenBucketsRequest& request,
                                           wire::TokenBucketsResponse* response, rpc::Done done) {
  if (leadership_->Current() == nullptr) return std::move(done)(NotLeaderStatus());
  if (request.requests_size() > kMaxTokenRequests) {
    return std::move(done)(absl::InvalidArgumentError(
        absl::StrCat("tokens of ", request.requests_size(), " resource groups are asked for, ",
                     kMaxTokenRequests, " at most are allowed")));
  }
  absl::btree_map<uint32_t, std::vector<Group>> groups;
  for (const wire::TokenBucketRequest& one : request.requests()) {
    const uint32_t keyspace = KeyspaceOf(one);
    const auto known = groups.find(keyspace);
    const std::vector<Group>& all = known != groups.end()
                                        ? known->second
                                        : groups.emplace(keyspace, Groups(keyspace)).first->second;
    const Group* const group = FindIn(all, one.resource_group_name());
    // Background tasks report their consumption and get no tokens.
    if (group == nullptr || one.is_background()) continue;
    wire::TokenBucketResponse* const granted = response->add_responses();
    granted->set_resource_group_name(group->name());
    granted->mutable_keyspace_id()->set_value(keyspace);
    for (const wire::RequestUnitItem& item : one.ru_items().request_r_u()) {
      *granted->add_granted_r_u_tokens() = tokens_.Grant(
          absl::StrCat(PathOf(keyspace), group->name()), group->r_u_settings().r_u().settings(),
          {.client = request.client_unique_id(),
           .tokens = item.value(),
           .period = std::chrono::milliseconds(
               std::min(request.target_request_period_ms(), kMaxPeriodMs))});
    }
  }
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
