// The raw or the transactional keys of one keyspace in a cluster, as backups and restores see them:
// without mode and keyspace id, but with their arc.
//
// It is a handle, for the coroutines of one runtime. All calls retry through splits and failures of
// stores. Ranges are in order, not empty, and do not overlap.
#ifndef FLOTILLA_CLIENT_BACKUP_CLUSTER_KEYS_H_
#define FLOTILLA_CLIENT_BACKUP_CLUSTER_KEYS_H_

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/backup/runtime.h"
#include "client/sdk/key_sets.h"
#include "client/sdk/range/piece_op.h"
#include "client/sdk/range/stream_plan.h"
#include "common/backup/rows.h"

namespace flotilla::backup {

// In a cluster with keyspaces, no plain key begins with 'r' or 'x'.
std::vector<KeyRange> PlainRangesBesideKeyspaces();

// What one of the stores has said of itself (FenceResponse).
struct ImportLimits {
  uint64_t entry_bytes = UINT64_MAX;
  uint64_t table_bytes = 0;
};

class ClusterKeys {
 public:
  template <typename Response>
  using OnPiece = std::function<StatusTask(client::Piece<Response>&)>;

  ClusterKeys(Runtime* runtime, std::shared_ptr<client::KeySetClient> client,
              bool is_for_regions = false)
      : runtime_(runtime),
        client_(std::move(client)),
        source_(client_->source()),
        is_for_regions_(is_for_regions) {}

  client::KeySetClient& client() const { return *client_; }
  const client::KeyCodec& codec() const { return source_.core->codec(); }
  // The ranges that hold the user keys of `range`.
  std::vector<KeyRange> RangesOf(const KeyRange& range) const;

  // Reads from followers, and passes `concurrency` pieces at a time to `on_piece`. Each lies in one
  // of the ranges. Transactional keys, and raw keys if `has_history`, are read at `timestamp`.
  StatusTask Export(const std::vector<KeyRange>& ranges, uint64_t timestamp, bool has_history,
                    size_t concurrency, const OnPiece<v1::ExportResponse>& on_piece) const;
  // Returns when all regions record the changes of these raw keys.
  StatusTask AwaitHistory() const;
  // The request keys at which regions must begin so that none has both keys of the ranges and
  // others. A ring has only its own borders, because PD cuts it into its arcs.
  std::vector<std::string> BordersOf(const std::vector<KeyRange>& ranges) const;
  // Splits regions at these request keys, and returns the new ones.
  TaskOr<std::vector<metapb::Region>> Split(std::vector<std::string> request_keys) const;

  // The following pass fences. Only transactional keys are read at `timestamp`.
  TaskOr<bool> HasRows(const std::vector<KeyRange>& ranges, uint64_t timestamp) const;
  // The sums of the rows that do not expire until `expired_at_ms`.
  TaskOr<v1::Sums> Sum(const KeyRange& range, uint64_t timestamp, uint64_t expired_at_ms) const;
  // Reads or changes the fence of each region in the ranges.
  StatusTask ChangeFences(const std::vector<KeyRange>& ranges,
                          const std::optional<v1::Fence>& wanted, v1::Fence::Phase seen,
                          const OnPiece<v1::FenceResponse>& on_piece = nullptr) const;
  // `frame` is empty, or the compressed form of `rows`. If a large request gets no answer in time,
  // `limits` is changed so that all later ones are small.
  StatusTask Import(std::span<const Row> rows, std::string_view frame, const v1::Fence& fence,
                    ImportLimits& limits) const;

 private:
  template <auto kMethod, typename Request, typename Response>
  StatusTask Walk(const std::vector<KeyRange>& ranges, const Request& request,
                  const client::StreamOptions& options, const OnPiece<Response>& on_piece) const;
  v1::ExportRequest NewExport(uint64_t version, uint64_t max_bytes) const;
  v1::ExportRequest NewSum(uint64_t timestamp, uint64_t max_bytes) const;
  bool is_transactional() const { return source_.transactions != nullptr; }
  KeyRange ToRequestRange(const KeyRange& range) const;
  KeyRange FromRequestRange(const KeyRange& range) const;

  Runtime* runtime_;
  std::shared_ptr<client::KeySetClient> client_;
  client::RangeSource source_;
  bool is_for_regions_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CLUSTER_KEYS_H_
