#include "pd/meta/etcd_space.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/key_text.h"
#include "common/base/status_macros.h"
#include "pd/gc/gc_rules.h"
#include "pd/meta/meta_keys.h"

namespace flotilla::pd {
namespace {

// `sign` is 1 for a pair that is added, and -1 for one that is removed.
void CountPair(const mvccpb::KeyValue& pair, int64_t sign, meta::v1::EtcdTotals& totals) {
  int group = 0;
  while (!pair.key().starts_with(kKeyQuotas[group].prefix)) ++group;
  meta::v1::EtcdTotals::Use& use = *totals.mutable_groups(group);
  use.set_keys(use.keys() + sign);
  use.set_bytes(use.bytes() + sign * static_cast<int64_t>(pair.key().size() + pair.value().size()));
}

bool GrowsBeyond(int64_t before, int64_t after, size_t limit) {
  return after > before && after > static_cast<int64_t>(limit);
}

}  // namespace

void ShowRevisions(mvccpb::KeyValue& pair) {
  // A deleted key has none.
  if (pair.create_revision() != 0) pair.set_create_revision(SeenRevision(pair.create_revision()));
  pair.set_mod_revision(SeenRevision(pair.mod_revision()));
}

absl::Status EtcdLeaseNotFound() {
  return absl::NotFoundError("etcdserver: requested lease not found");
}

absl::Status EtcdCompacted() {
  return absl::OutOfRangeError("etcdserver: mvcc: required revision has been compacted");
}

absl::Status EtcdFutureRevision() {
  return absl::OutOfRangeError("etcdserver: mvcc: required revision is a future revision");
}

KeyRange EtcdKeyRange(std::string_view key, std::string_view range_end) {
  return {std::string(key), EtcdRangeEnd(key, range_end)};
}

std::vector<mvccpb::KeyValue> StoredEtcdPairs(const MetaReader& reader, const KeyRange& range) {
  if (range.end != range.start + '\0') return MustRead(reader.EtcdRange(range.start, range.end));
  // An iterator would step over the former values of a key that changes often.
  std::optional<mvccpb::KeyValue> pair = MustRead(reader.Etcd(range.start));
  std::vector<mvccpb::KeyValue> pairs;
  if (pair.has_value()) pairs.push_back(*std::move(pair));
  return pairs;
}

std::vector<mvccpb::KeyValue> SeenEtcdPairs(const MetaReader& reader, const KeyRange& range) {
  std::vector<mvccpb::KeyValue> pairs = StoredEtcdPairs(reader, range);
  for (mvccpb::KeyValue& pair : pairs) ShowRevisions(pair);
  if (!range.Contains(kEtcdSafePointKey)) return pairs;
  // The safe point's key always holds the current safe point, however it was advanced. Clients of
  // all keyspaces refuse their reads by it, so it is the lowest one.
  const std::string safe_point = absl::StrCat(TxnPointOf(MustRead(reader.Gc())).Lowest());
  for (mvccpb::KeyValue& pair : pairs) {
    if (pair.key() == kEtcdSafePointKey) pair.set_value(safe_point);
  }
  if (safe_point != "0") AddFixedPair(kEtcdSafePointKey, safe_point, range, pairs);
  return pairs;
}

void AddFixedPair(std::string_view key, std::string_view value, const KeyRange& range,
                  std::vector<mvccpb::KeyValue>& pairs) {
  if (!range.Contains(key)) return;
  const auto at = std::lower_bound(
      pairs.begin(), pairs.end(), key,
      [](const mvccpb::KeyValue& pair, std::string_view wanted) { return pair.key() < wanted; });
  if (at != pairs.end() && at->key() == key) return;
  mvccpb::KeyValue& pair = *pairs.emplace(at);
  pair.set_key(std::string(key));
  pair.set_value(std::string(value));
  pair.set_create_revision(1);
  pair.set_mod_revision(1);
  pair.set_version(1);
}

meta::v1::EtcdTotals EtcdTotalsOf(const MetaReader& reader) {
  std::optional<meta::v1::EtcdTotals> stored = MustRead(reader.EtcdTotals());
  if (stored.has_value()) return *std::move(stored);
  meta::v1::EtcdTotals totals;
  for (size_t i = 0; i < std::size(kKeyQuotas); ++i) totals.add_groups();
  for (const mvccpb::KeyValue& pair : MustRead(reader.EtcdRange("", ""))) {
    CountPair(pair, 1, totals);
  }
  const meta::v1::ClusterMeta cluster = MustRead(reader.Cluster());
  totals.set_forgotten(cluster.etcd_revision());
  // A recovery may have set a key back to a value older than the one that its watchers have seen.
  if (cluster.recovered_at_ms() != 0) {
    totals.set_compact_revision(SeenRevision(cluster.etcd_revision()));
  }
  totals.set_leases(static_cast<int64_t>(MustRead(reader.EtcdLeases()).size()));
  return totals;
}

absl::Status ChargeKeyQuotas(const meta::v1::EtcdEvents& events, meta::v1::EtcdTotals& totals) {
  const auto before = totals.groups();
  for (const meta::v1::EtcdEvents::Event& event : events.events()) {
    if (event.has_before()) CountPair(event.before(), -1, totals);
    if (!event.deletes()) CountPair(event.pair(), 1, totals);
  }
  for (int i = 0; i < before.size(); ++i) {
    const KeyQuota& quota = kKeyQuotas[i];
    if (GrowsBeyond(before[i].keys(), totals.groups(i).keys(), quota.keys) ||
        GrowsBeyond(before[i].bytes(), totals.groups(i).bytes(), kMaxKeyGroupBytes)) {
      return absl::ResourceExhaustedError(
          absl::StrCat("PD keeps at most ", quota.keys, " keys and ", kMaxKeyGroupBytes >> 20,
                       " MiB ", quota.prefix.empty() ? "outside of the known prefixes" : "below ",
                       ToAbsl(quota.prefix), ": delete some first"));
    }
  }
  return absl::OkStatus();
}

absl::Status AddPutEvent(mvccpb::KeyValue pair, const mvccpb::KeyValue* before,
                         meta::v1::EtcdEvents& events) {
  if (pair.key().empty() || pair.key().size() > kMaxEtcdKeyBytes ||
      pair.value().size() > kMaxEtcdValueBytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "etcd key of ", pair.key().size(), " and value of ", pair.value().size(),
        " bytes, should be 1 to ", kMaxEtcdKeyBytes, " and at most ", kMaxEtcdValueBytes));
  }
  pair.set_create_revision(before != nullptr ? before->create_revision() : events.revision());
  pair.set_mod_revision(events.revision());
  pair.set_version(before != nullptr ? before->version() + 1 : 1);
  meta::v1::EtcdEvents::Event& event = *events.add_events();
  *event.mutable_pair() = std::move(pair);
  if (before != nullptr) *event.mutable_before() = *before;
  return absl::OkStatus();
}

void AddDeleteEvent(mvccpb::KeyValue before, meta::v1::EtcdEvents& events) {
  meta::v1::EtcdEvents::Event& event = *events.add_events();
  event.set_deletes(true);
  event.mutable_pair()->set_key(before.key());
  event.mutable_pair()->set_mod_revision(events.revision());
  *event.mutable_before() = std::move(before);
}

absl::StatusOr<meta::v1::EtcdEvents> PlanEtcdChanges(const MetaReader& reader,
                                                     const meta::v1::ChangeEtcd& changes) {
  meta::v1::EtcdEvents events;
  events.set_revision(MustRead(reader.Cluster()).etcd_revision() + 1);
  for (const meta::v1::ChangeEtcd::Change& change : changes.changes()) {
    if (change.deletes()) {
      const KeyRange range = EtcdKeyRange(change.key(), change.range_end());
      for (mvccpb::KeyValue& pair : StoredEtcdPairs(reader, range)) {
        AddDeleteEvent(std::move(pair), events);
      }
      continue;
    }
    mvccpb::KeyValue pair;
    pair.set_key(change.key());
    pair.set_value(change.value());
    const std::optional<mvccpb::KeyValue> before = MustRead(reader.Etcd(change.key()));
    RETURN_IF_ERROR(AddPutEvent(std::move(pair), before.has_value() ? &*before : nullptr, events));
  }
  absl::btree_set<std::string> keys;
  for (const meta::v1::EtcdEvents::Event& event : events.events()) {
    if (!keys.insert(event.pair().key()).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("etcd key ", QuotedKey(event.pair().key()), " appears twice"));
    }
  }
  return events;
}

size_t CountTidbServers(const MetaReader& reader) {
  return StoredEtcdPairs(reader, PrefixRange(kEtcdTidbServerPrefix)).size();
}

}  // namespace flotilla::pd
