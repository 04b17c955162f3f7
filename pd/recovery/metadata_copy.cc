#include "pd/recovery/metadata_copy.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "common/base/checksum.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "pd/meta/meta_keys.h"

namespace flotilla::pd {
namespace {

using pdrecovery::v1::Copy;
using pdrecovery::v1::Position;

// In order. A recovery rebuilds the index of the etcd keys.
constexpr std::string_view kReported[] = {kActivityPrefix, kEtcdIndexPrefix, kFindingPrefix,
                                          kRegionPrefix, kStoreMemoryPrefix};

// "store" of "m/store/1".
absl::StatusOr<std::map<std::string, meta::v1::Snapshot>> ReadByKind(const MetaReader& reader) {
  std::map<std::string, meta::v1::Snapshot> kinds;
  KeyRange range = PrefixRange(kStatePrefix);
  const std::string end = range.end;
  for (size_t i = 0; i <= std::size(kReported); ++i) {
    range.end = i < std::size(kReported) ? std::string(kReported[i]) : end;
    ASSIGN_OR_RETURN(meta::v1::Snapshot some, reader.Dump(range));
    for (auto& pair : *some.mutable_pairs()) {
      *kinds[KindOf(pair.key())].add_pairs() = std::move(pair);
    }
    if (i < std::size(kReported)) range.start = PrefixRange(kReported[i]).end;
  }
  return kinds;
}

// Limits change all the time, and are sent separately from the pairs.
std::string WithoutLimits(meta::v1::ClusterMeta cluster) {
  cluster.clear_next_id();
  cluster.clear_tso_limit_ms();
  cluster.clear_agreed_ms();
  cluster.clear_next_keyspace_id();
  cluster.clear_etcd_revision();
  return cluster.SerializeAsString();
}

}  // namespace

std::string KindOf(std::string_view key) {
  key.remove_prefix(kStatePrefix.size());
  return std::string(key.substr(0, key.find('/')));
}

bool IsReported(std::string_view key) {
  return std::any_of(std::begin(kReported), std::end(kReported),
                     [key](std::string_view prefix) { return key.starts_with(prefix); });
}

bool IsLater(const Position& a, const Position& b) {
  return std::tuple(a.recovered_at_ms(), a.term(), a.index()) >
         std::tuple(b.recovered_at_ms(), b.term(), b.index());
}

uint64_t ChecksumOf(const Copy& copy) {
  Copy pairs;
  *pairs.mutable_pairs() = copy.pairs();
  *pairs.mutable_omitted() = copy.omitted();
  return std::max<uint64_t>(1, Xxh3(pairs.SerializeAsString()));
}

void Raise(pdrecovery::v1::Limits& limits, const pdrecovery::v1::Limits& others) {
  limits.set_next_id(std::max(limits.next_id(), others.next_id()));
  limits.set_timestamp_ms(std::max(limits.timestamp_ms(), others.timestamp_ms()));
  limits.set_next_keyspace_id(std::max(limits.next_keyspace_id(), others.next_keyspace_id()));
  limits.set_etcd_revision(std::max(limits.etcd_revision(), others.etcd_revision()));
}

pdrecovery::v1::Limits LimitsOf(const meta::v1::ClusterMeta& cluster) {
  pdrecovery::v1::Limits limits;
  limits.set_next_id(cluster.next_id());
  limits.set_timestamp_ms(cluster.tso_limit_ms());
  limits.set_next_keyspace_id(cluster.next_keyspace_id());
  limits.set_etcd_revision(cluster.etcd_revision());
  return limits;
}

absl::StatusOr<Copy> MakeCopy(const MetaReader& reader, size_t max_bytes) {
  ASSIGN_OR_RETURN(const auto applied, reader.Applied());
  ASSIGN_OR_RETURN(const meta::v1::ClusterMeta cluster, reader.Cluster());
  Copy copy;
  copy.set_cluster_id(cluster.cluster_id());
  *copy.mutable_limits() = LimitsOf(cluster);
  copy.mutable_position()->set_recovered_at_ms(cluster.recovered_at_ms());
  if (applied.has_value()) {
    copy.mutable_position()->set_term(applied->term());
    copy.mutable_position()->set_index(applied->index());
  }
  ASSIGN_OR_RETURN(auto kinds, ReadByKind(reader));
  std::vector<std::pair<size_t, std::string>> by_size;
  by_size.reserve(kinds.size());
  for (const auto& [kind, pairs] : kinds) by_size.emplace_back(pairs.ByteSizeLong(), kind);
  std::sort(by_size.begin(), by_size.end());
  size_t bytes = 0;
  for (const auto& [size, kind] : by_size) {
    bytes += size;
    if (bytes > max_bytes) {
      copy.add_omitted(kind);
      continue;
    }
    for (auto& pair : *kinds[kind].mutable_pairs()) {
      if (pair.key() == kClusterKey) pair.set_value(WithoutLimits(cluster));
      *copy.add_pairs() = std::move(pair);
    }
  }
  copy.set_checksum(ChecksumOf(copy));
  return copy;
}

absl::Status CopySource::Refresh(const MetaReader& reader, Term term) {
  // In this order: what is applied in between counts as a change the next time.
  ASSIGN_OR_RETURN(const auto applied, reader.Applied());
  ASSIGN_OR_RETURN(const uint64_t last_change, reader.LastChange());
  if (copy_ != nullptr && term_ == term && last_change_ == last_change) {
    if (!applied.has_value()) return absl::OkStatus();
    position_.set_term(applied->term());
    position_.set_index(applied->index());
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(Copy made, MakeCopy(reader));
  if (made.omitted_size() > 0 && (copy_ == nullptr || copy_->omitted_size() == 0)) {
    LOG_WARN(
        "PD leader: the metadata are too large for the stores' copy, which omits {} kinds of "
        "records",
        made.omitted_size());
  }
  position_ = made.position();
  copy_ = std::make_shared<const Copy>(std::move(made));
  last_change_ = last_change;
  term_ = term;
  return absl::OkStatus();
}

absl::StatusOr<Copy> CopySource::ChangesSince(uint64_t checksum, const MetaReader& reader,
                                              LeaderState& state) {
  Copy changes;
  std::shared_ptr<const Copy> copy;
  {
    MutexLock lock(mutex_);
    const env::Instant now = clock_->Now();
    if (copy_ == nullptr || term_ != state.term || now - refreshed_at_ >= kInterval) {
      RETURN_IF_ERROR(Refresh(reader, state.term));
      refreshed_at_ = now;
    }
    copy = copy_;
    *changes.mutable_position() = position_;
  }
  changes.set_cluster_id(copy->cluster_id());
  changes.set_checksum(copy->checksum());
  if (copy->checksum() != checksum) {
    *changes.mutable_pairs() = copy->pairs();
    *changes.mutable_omitted() = copy->omitted();
  }
  // After the copy: limits only grow.
  ASSIGN_OR_RETURN(const meta::v1::ClusterMeta cluster, reader.Cluster());
  *changes.mutable_limits() = LimitsOf(cluster);
  changes.mutable_limits()->set_timestamp_ms(
      std::max(changes.limits().timestamp_ms(), state.tso->PhysicalNow()));
  return changes;
}

}  // namespace flotilla::pd
