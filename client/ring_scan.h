// A scan of a keyspace that is partitioned by hash: on each arc of the ring the keys are in order,
// and the scan merges them.
//
// It goes in rounds. A round asks all arcs at once whose rows ran out, or soon will: keys are
// spread evenly, so that most run out together. From each it asks for what its share of the rows
// that are still wanted may be, and no more than lets the rows of all arcs that wait to be merged
// fit into a few mebibytes. Between rounds the scan belongs to one thread: that of the round's last
// answer.
#ifndef FLOTILLA_CLIENT_RING_SCAN_H_
#define FLOTILLA_CLIENT_RING_SCAN_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "client/core.h"
#include "client/data_set.h"
#include "common/base/key_range.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

// Owns itself: it is made by new and gone after the callback. `Row`: KeyValue or TimedPair.
template <typename Row>
class RingScan {
 public:
  using Rows = std::vector<Row>;

  // `range`: of user keys, not empty.
  RingScan(OperationScope scope, RetryBudget budget, const KeyRange& range, ScanOptions options,
           RawClient::Callback<Rows> callback);

  // Ends in the callback, maybe before it returns.
  void Start() { Run(); }

 private:
  // What was read of one arc. During a round only the answer to its own request touches it.
  struct Stream {
    size_t waiting() const { return rows.size() - next; }
    bool is_dry() const { return waiting() == 0 && !is_read; }

    KeyRange rest;  // Of user keys: what was not read yet.
    Rows rows;      // Those before `next` were merged.
    size_t next = 0;
    bool is_read = false;  // To its end.
    absl::Status status;
  };

  // Rounds and merges, until an answer is awaited or the scan has ended.
  void Run();
  // The streams of the next round; none: the scan is complete.
  std::vector<uint32_t> StreamsToFill(uint64_t rows) const;
  // Rows that a stream is asked for.
  uint64_t RowsOfRound() const;
  void Fill(uint32_t arc, uint64_t rows);
  void OnRows(Stream& stream, const ScanOptions& asked, absl::StatusOr<Rows> rows) const;
  // Merges what came; false: the scan has failed and is gone.
  bool EndRound();
  // Moves rows into the result, in order, until it is full or a stream runs dry.
  void Merge();
  bool IsFull() const {
    return (options_.limit > 0 && result_.size() >= options_.limit) ||
           (options_.max_bytes > 0 && bytes_merged_ >= options_.max_bytes);
  }
  void Finish(absl::Status status);

  const OperationScope scope_;
  const RetryBudget budget_;
  const ScanOptions options_;
  RawClient::Callback<Rows> callback_;
  std::vector<Stream> streams_;  // By arc.
  // Of the round, and one for the thread that begins it.
  std::atomic<size_t> awaited_{0};
  uint64_t bytes_merged_ = 0;
  Rows result_;
};

extern template class RingScan<KeyValue>;
extern template class RingScan<TimedPair>;

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_RING_SCAN_H_
