// The raw or the transactional keys of one keyspace in a cluster, as backups and restores see them:
// without mode and keyspace id, but with their arc.
//
// Thread-safe. All calls block, and retry through splits and failures of stores.
#ifndef FLOTILLA_CLIENT_BACKUP_CLUSTER_KEYS_H_
#define FLOTILLA_CLIENT_BACKUP_CLUSTER_KEYS_H_

#include <atomic>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/backup/cluster.h"
#include "client/query/map_stream.h"
#include "common/backup/rows.h"

namespace flotilla::backup {

// In a cluster with keyspaces, no plain key begins with 'r' or 'x'.
std::vector<KeyRange> PlainRangesBesideKeyspaces();

class ClusterKeys {
 public:
  struct Piece {
    v1::ExportResponse response;
    // Where it ends, and where the part of the range in its region does. Empty: with all keys.
    std::string end;
    std::string region_end;
  };

  // An empty `keyspace` means plain keys. Transactional keys are read at `timestamp`; 0: now.
  static absl::StatusOr<std::unique_ptr<ClusterKeys>> Open(const Cluster& cluster,
                                                           const std::string& keyspace,
                                                           bool is_transactional,
                                                           uint64_t timestamp);

  const client::KeyCodec& codec() const { return source_.core->codec(); }
  client::RegionAdmin& regions() { return *regions_; }
  // The ranges that hold the user keys of `range`.
  std::vector<KeyRange> RangesOf(const KeyRange& range) const;

  // The first piece of `range`, from a follower if one answers.
  absl::StatusOr<Piece> Export(const KeyRange& range);

  // The following are for restores, and pass fences.
  // The sums of the rows that do not expire until `expired_at_ms`.
  absl::StatusOr<v1::Sums> Sum(KeyRange range, uint64_t timestamp, uint64_t expired_at_ms,
                               bool stops_at_first_row);
  // Reads or changes the fence of each region in `range`, and returns the fences with their ranges.
  absl::StatusOr<std::vector<std::pair<KeyRange, v1::Fence>>> ChangeFences(
      KeyRange range, const std::optional<v1::Fence>& wanted, v1::Fence::Phase seen);
  absl::Status Import(std::span<const Row> rows, const v1::Fence& fence);

 private:
  ClusterKeys() = default;

  // `fit(range, request)` adapts the request to the part of `range` in the region, whose end
  // `region_end` receives.
  template <auto kMethod, typename Request, typename Fit>
  auto Call(const KeyRange& range, Request request, bool is_restore, std::string& region_end,
            Fit fit);
  absl::StatusOr<Piece> ReadPiece(const KeyRange& range, v1::ExportRequest request,
                                  bool is_restore);
  bool has_versions() const;
  KeyRange ToRequestRange(const KeyRange& range) const;
  std::string FromRequestKey(const std::string& key) const;

  std::unique_ptr<client::Session> session_;
  std::optional<client::Snapshot> snapshot_;
  query::Source source_;
  client::RegionAdmin* regions_ = nullptr;
  // The store that has last failed to return a piece.
  std::atomic<uint64_t> avoided_store_{0};
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CLUSTER_KEYS_H_
