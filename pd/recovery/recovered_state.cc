#include "pd/recovery/recovered_state.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/history_keyspace.h"
#include "common/base/release.h"
#include "common/base/status_macros.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/member/last_state.h"
#include "pd/meta/member_commands.h"
#include "pd/meta/member_plan.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"
#include "pd/recovery/metadata_copy.h"

namespace flotilla::pd {
namespace {

using Pairs = std::map<std::string, std::string>;

// Parsing cannot fail, because `value` was written by this program or has passed its checksum.
template <typename Message>
Message Parse(const std::string& value) {
  Message message;
  CHECK(message.ParseFromString(value)) << "stored metadata cannot be read";
  return message;
}

// `change` gets each message under the prefix, to be changed.
template <typename Message, typename Change>
void ChangeEach(Pairs& pairs, std::string_view prefix, Change change) {
  for (auto it = pairs.lower_bound(std::string(prefix));
       it != pairs.end() && it->first.starts_with(prefix); ++it) {
    auto message = Parse<Message>(it->second);
    change(message);
    it->second = message.SerializeAsString();
  }
}

void TakeCopy(const pdrecovery::v1::Copy& copy, Pairs& pairs) {
  // What did not fit into the copy stays as the disk has it.
  const std::set<std::string> omitted(copy.omitted().begin(), copy.omitted().end());
  std::erase_if(pairs, [&](const auto& pair) {
    return !IsReported(pair.first) && !omitted.contains(KindOf(pair.first));
  });
  for (const auto& pair : copy.pairs()) pairs[pair.key()] = pair.value();
}

void AddKeyspaces(const pdrecovery::v1::Order& order, Pairs& pairs) {
  const auto add = [&](keyspacepb::KeyspaceMeta keyspace) {
    if (pairs.contains(KeyspaceKey(keyspace.id()))) return;
    keyspace.set_state(keyspacepb::ENABLED);
    if (HasHistoryBit(keyspace.id())) (*keyspace.mutable_config())[kHistoryEntry] = "true";
    keyspace.set_created_at(order.recovered_at_ms() / 1000);
    keyspace.set_state_changed_at(order.recovered_at_ms() / 1000);
    pairs[KeyspaceKey(keyspace.id())] = keyspace.SerializeAsString();
    std::string id;
    PutBigEndian32(id, keyspace.id());
    pairs[KeyspaceNameKey(keyspace.name())] = std::move(id);
  };
  for (const keyspacepb::KeyspaceMeta& keyspace : order.keyspaces()) add(keyspace);
  keyspacepb::KeyspaceMeta first;
  first.set_name(std::string(kDefaultKeyspaceName));
  add(std::move(first));
}

// Stores may know later deletions than this state, and look at versions only.
void RenewDeletions(const pdrecovery::v1::Order& order, Pairs& pairs) {
  const std::string key(kDeletedKeyspacesKey);
  keyspace::v1::DeletedKeyspaces deleted;
  if (pairs.contains(key)) deleted = Parse<keyspace::v1::DeletedKeyspaces>(pairs[key]);
  deleted.set_version(
      std::max<uint64_t>(deleted.version() + 1, static_cast<uint64_t>(order.recovered_at_ms())));
  pairs[key] = deleted.SerializeAsString();
}

void AddStores(const pdrecovery::v1::Order& order, Pairs& pairs) {
  for (const metapb::Store& store : order.stores()) {
    if (pairs.contains(StoreKey(store.id()))) continue;
    metapb::Store added = store;
    added.set_state(metapb::Up);
    added.set_node_state(metapb::Serving);
    pairs[StoreKey(store.id())] = added.SerializeAsString();
  }
  // They may be behind (pd/meta/store_memory.h).
  ChangeEach<registry::v1::StoreMemory>(pairs, kStoreMemoryPrefix,
                                        [](auto& memory) { memory.clear_nonce(); });
}

void ReplaceMembers(const std::vector<PeerId>& former, const membership::v1::Member& self,
                    Pairs& pairs) {
  std::vector<membership::v1::Member> removed;
  ChangeEach<membership::v1::Member>(pairs, kMemberPrefix,
                                     [&](const auto& member) { removed.push_back(member); });
  for (const PeerId id : former) {
    membership::v1::Member nameless;
    nameless.set_id(id.value());
    removed.push_back(std::move(nameless));
  }
  for (const membership::v1::Member& member : removed) {
    pairs.erase(MemberKey(member.id()));
    pairs.emplace(RemovedMemberKey(member.id()), member.SerializeAsString());
  }
  pairs[MemberKey(self.id())] = self.SerializeAsString();
}

// The history is dropped, because the revision jumps: watchers have to read the keys again.
void RebuildEtcdIndex(Pairs& pairs) {
  std::erase_if(pairs, [](const auto& pair) { return pair.first.starts_with(kEtcdIndexPrefix); });
  std::vector<mvccpb::KeyValue> leased;
  ChangeEach<mvccpb::KeyValue>(pairs, kEtcdPrefix, [&leased](const auto& pair) {
    if (pair.lease() != 0) leased.push_back(pair);
  });
  for (const mvccpb::KeyValue& pair : leased) {
    // If the copy had no room for the keys, they are older than the leases.
    if (pairs.contains(EtcdLeaseKey(pair.lease()))) {
      pairs[EtcdLeasedKey(pair.lease(), pair.key())] = "";
    } else {
      pairs.erase(EtcdKey(pair.key()));
    }
  }
}

// The entry is part of the state, so that no recovered PD serves without it.
void AuditRecovery(const pdrecovery::v1::Order& order, const std::string& member, Pairs& pairs) {
  std::string& stored = pairs[std::string(kAuditHeadKey)];
  auto head = Parse<meta::v1::AuditHead>(stored);
  head.set_last_id(head.last_id() + 1);
  stored = head.SerializeAsString();
  audit::v1::Entry entry = order.audit();
  entry.set_id(head.last_id());
  entry.set_at_ms(order.recovered_at_ms());
  entry.set_action("recover");
  entry.set_subject("PD on member " + member);
  audit::v1::Change& source = *entry.add_changes();
  source.set_name("source");
  source.set_after(order.uses_disk() ? "the member's disk" : "the reports of the stores");
  if (order.has_copy()) source.set_after("the stores' copy");
  pairs[AuditKey(entry.id())] = entry.SerializeAsString();
}

void SetCluster(const pdrecovery::v1::Order& order, Pairs& pairs) {
  const std::string key(kClusterKey);
  meta::v1::ClusterMeta cluster;
  if (pairs.contains(key)) cluster = Parse<meta::v1::ClusterMeta>(pairs[key]);
  cluster.set_cluster_id(order.cluster_id());
  if (cluster.created_at_ms() == 0) cluster.set_created_at_ms(order.recovered_at_ms());
  cluster.set_bootstrapped(true);
  // The leader takes a version below the floor for a full stop, and raises it to its own release.
  // That would shut out running stores of the floor's release.
  const auto is_older = [](const metapb::Store& store) {
    return Release::Parse(store.git_hash()) < kNewestClusterVersion;
  };
  if (!IsSupported(cluster.cluster_version()) && std::ranges::any_of(order.stores(), is_older))
    cluster.set_cluster_version(kOldestClusterVersion.ToString());
  cluster.set_recovered_at_ms(order.recovered_at_ms());
  pdrecovery::v1::Limits limits = LimitsOf(cluster);
  Raise(limits, order.limits());
  cluster.set_next_id(limits.next_id());
  cluster.set_tso_limit_ms(limits.timestamp_ms());
  cluster.set_next_keyspace_id(limits.next_keyspace_id());
  cluster.set_etcd_revision(limits.etcd_revision());
  pairs[key] = cluster.SerializeAsString();
}

}  // namespace

meta::v1::Snapshot MakeRecoveredState(const pdrecovery::v1::Order& order,
                                      const meta::v1::Snapshot& disk,
                                      const std::vector<PeerId>& former,
                                      const membership::v1::Member& self) {
  Pairs pairs;
  for (const auto& pair : disk.pairs()) pairs[pair.key()] = pair.value();
  if (order.has_copy()) TakeCopy(order.copy(), pairs);
  AddKeyspaces(order, pairs);
  RenewDeletions(order, pairs);
  AddStores(order, pairs);
  ReplaceMembers(former, self, pairs);
  RebuildEtcdIndex(pairs);
  SetCluster(order, pairs);
  if (order.has_audit()) AuditRecovery(order, self.name(), pairs);
  meta::v1::Snapshot state;
  for (auto& [key, value] : pairs) {
    auto* pair = state.add_pairs();
    pair->set_key(key);
    pair->set_value(std::move(value));
  }
  return state;
}

absl::StatusOr<meta::v1::Snapshot> RecoverFromDisk(const pdrecovery::v1::Order& order,
                                                   engine::KvEngine& metadata,
                                                   const raftlog::LogEngine& log,
                                                   const membership::v1::Member& self) {
  RETURN_IF_ERROR(ApplyWholeLog(metadata, log));
  const MetaReader reader(&metadata);
  ASSIGN_OR_RETURN(const auto applied, reader.Applied());
  ASSIGN_OR_RETURN(const meta::v1::Snapshot disk, reader.Dump());
  std::vector<PeerId> former;
  if (applied.has_value()) former = PeersOf(ConfStateOf(*applied));
  return MakeRecoveredState(order, disk, former, self);
}

}  // namespace flotilla::pd
