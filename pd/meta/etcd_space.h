// The etcd keys as clients see them, and their limits.
//
// Stored revisions count from 0. Clients count from 1, as etcd does before the first key is
// written.
//
// Pure: depends only on the stored state. Commands apply the limits, so all members of a cluster
// version must have the same ones.
#ifndef FLOTILLA_PD_META_ETCD_SPACE_H_
#define FLOTILLA_PD_META_ETCD_SPACE_H_

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "etcd/mvccpb.pb.h"
#include "flotilla/pd_meta.pb.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

inline constexpr size_t kMaxEtcdKeyBytes = 1024;
inline constexpr size_t kMaxEtcdValueBytes = 64 << 10;
// Of all groups together, below replayed::kEtcdCommands.
inline constexpr size_t kMaxEtcdKeys = 1000;

inline constexpr int64_t kMaxEtcdLeases = 10'000;
// A shorter TTL is raised to the minimum, as in etcd.
inline constexpr int64_t kMinEtcdLeaseSeconds = 2;
inline constexpr int64_t kMaxEtcdLeaseSeconds = 9'000'000'000;

// The history drops its oldest changes first, but never the last one.
inline constexpr size_t kMaxEtcdHistoryEvents = 20'000;
inline constexpr size_t kMaxEtcdHistoryBytes = 8 << 20;

// Each group of keys has a quota of its own, so that a client that fills up its group does not lock
// out others.
struct KeyQuota {
  // Empty: all keys that belong to no other group.
  std::string_view prefix;
  size_t keys;
};

// TiDB's servers and schema, global configuration, resource groups, PD's own, the rest.
inline constexpr KeyQuota kKeyQuotas[] = {{"/tidb/", 10'000},
                                          {"/global/config", 250},
                                          {"resource_group/", 250},
                                          {"/flotilla/", 20},
                                          {"", 2000}};
// Limits the total size of the keys and values in one group.
inline constexpr size_t kMaxKeyGroupBytes = 4 << 20;

// The key under which older clients keep the transaction safe point, as a decimal number.
inline constexpr std::string_view kEtcdSafePointKey = "/tidb/store/gcworker/saved_safe_point";
// Under it, older TiDB servers keep the start timestamp of their oldest transaction, in decimal.
inline constexpr std::string_view kEtcdMinStartPrefix = "/tidb/server/minstartts/";
// Under it, each TiDB server registers with a lease when it starts.
inline constexpr std::string_view kEtcdTidbServerPrefix = "/tidb/server/info/";

inline int64_t SeenRevision(int64_t stored) { return stored + 1; }
inline int64_t StoredRevision(int64_t seen) { return seen - 1; }
void ShowRevisions(mvccpb::KeyValue& pair);

// Errors that etcd's clients recognize by their code and exact text.
absl::Status EtcdLeaseNotFound();
absl::Status EtcdCompacted();
absl::Status EtcdFutureRevision();

// `range_end` as in etcd: empty for the one key, a zero byte for all from `key` on.
KeyRange EtcdKeyRange(std::string_view key, std::string_view range_end);
// In the order of keys, as they are stored.
std::vector<mvccpb::KeyValue> StoredEtcdPairs(const MetaReader& reader, const KeyRange& range);
// In the order of keys, as clients see them.
std::vector<mvccpb::KeyValue> SeenEtcdPairs(const MetaReader& reader, const KeyRange& range);
// Adds a pair that is always there to the sorted `pairs`, unless it is among them or outside of the
// range.
void AddFixedPair(std::string_view key, std::string_view value, const KeyRange& range,
                  std::vector<mvccpb::KeyValue>& pairs);

// Counts the keys if no totals are stored.
meta::v1::EtcdTotals EtcdTotalsOf(const MetaReader& reader);
// Adds the events to the groups' totals. ResourceExhausted: a group would be over its quota, and
// have more than before.
absl::Status ChargeKeyQuotas(const meta::v1::EtcdEvents& events, meta::v1::EtcdTotals& totals);

// Returns the events of the changes, without making them. InvalidArgument: a key or value is too
// large, or a key comes twice.
absl::StatusOr<meta::v1::EtcdEvents> PlanEtcdChanges(const MetaReader& reader,
                                                     const meta::v1::ChangeEtcd& changes);
// These two add an event of the revision of `events`. Pairs are as stored; `before` may be null.
// InvalidArgument: the key or value is too large.
absl::Status AddPutEvent(mvccpb::KeyValue pair, const mvccpb::KeyValue* before,
                         meta::v1::EtcdEvents& events);
void AddDeleteEvent(mvccpb::KeyValue before, meta::v1::EtcdEvents& events);

size_t CountTidbServers(const MetaReader& reader);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_ETCD_SPACE_H_
