// A scan of a keyspace that is partitioned by hash: on each arc of the ring the keys are in order,
// and the scan merges them.
//
// It goes in rounds. A round asks all arcs at once whose rows ran out, or soon will: keys are
// spread evenly, so that most run out together. From each it asks for what its share of the rows
// that are still wanted may be, and no more than lets the rows of all arcs that wait to be merged
// fit into a few mebibytes. Between rounds the scan belongs to one thread: that of the round's last
// answer.
#ifndef FLOTILLA_CLIENT_SDK_RING_SCAN_H_
#define FLOTILLA_CLIENT_SDK_RING_SCAN_H_

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/sdk/core.h"
#include "client/sdk/data_set.h"
#include "client/sdk/scan_op.h"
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
           RawClient::Callback<Rows> callback)
      : scope_(scope),
        budget_(budget),
        options_(options),
        callback_(std::move(callback)),
        streams_(scope.core()->codec().arcs()) {
    for (Stream& stream : streams_) stream.rest = range;
  }

  // Ends in the callback, maybe before it returns.
  void Start() { Run(); }

 private:
  // More than that at a time would only wait in the stores.
  static constexpr size_t kMaxRequests = 256;
  // In the first round the size of the rows is not known, so a large limit raises the rows read
  // from all arcs together only up to this number.
  static constexpr uint64_t kMaxFirstRows = 4096;
  static constexpr uint64_t kMaxWaitingBytes = 32 << 20;

  static uint64_t BytesOf(const Row& row) { return row.key.size() + row.value.size(); }

  // What was read of one arc. During a round only the answer to its own request touches it.
  struct Stream {
    size_t waiting() const { return rows.size() - next; }
    bool is_dry() const { return waiting() == 0 && !is_read; }

    KeyRange rest;  // The user keys that were not read yet.
    Rows rows;      // Those before `next` were merged.
    size_t next = 0;
    bool is_read = false;  // To its end.
    absl::Status status;
  };

  // Rounds and merges, until an answer is awaited or the scan has ended.
  void Run() {
    // A loop, because responses may arrive before a request returns.
    while (true) {
      const uint64_t rows = RowsOfRound();
      const std::vector<uint32_t> arcs = StreamsToFill(rows);
      if (arcs.empty()) return Finish(absl::OkStatus());
      awaited_.store(arcs.size() + 1);
      for (const uint32_t arc : arcs) Fill(arc, rows);
      if (awaited_.fetch_sub(1) > 1) return;  // The last response continues the scan.
      if (!EndRound()) return;
    }
  }

  // The streams of the next round; none: the scan is complete.
  std::vector<uint32_t> StreamsToFill(uint64_t rows) const {
    std::vector<uint32_t> dry;
    std::vector<uint32_t> low;
    if (IsFull()) return dry;
    for (uint32_t arc = 0; arc < streams_.size(); ++arc) {
      const Stream& stream = streams_[arc];
      if (stream.is_dry()) {
        dry.push_back(arc);
      } else if (!stream.is_read && stream.waiting() * 2 < rows) {
        low.push_back(arc);
      }
    }
    // Without an exhausted one the rest is merged already.
    if (!dry.empty()) dry.insert(dry.end(), low.begin(), low.end());
    if (dry.size() > kMaxRequests) dry.resize(kMaxRequests);
    return dry;
  }

  // Rows that a stream is asked for.
  uint64_t RowsOfRound() const {
    const uint64_t arcs = streams_.size();
    const uint64_t page_rows = scope_.core()->options().scan_page_rows;
    uint64_t rows = std::max(page_rows, std::min(2 * options_.limit, kMaxFirstRows)) / arcs;
    if (!result_.empty()) {
      rows = kMaxWaitingBytes / (arcs * (bytes_merged_ / result_.size() + 1));
    }
    rows = std::min(rows, page_rows);
    if (options_.limit > 0) {
      // Twice the deviation more than an arc's share, so that few have to be asked again.
      const double share =
          static_cast<double>(options_.limit - std::min(options_.limit, result_.size())) /
          static_cast<double>(arcs);
      const double likely = std::ceil(share + 2 * std::sqrt(share)) + 1;
      rows = std::min({rows, options_.limit, static_cast<uint64_t>(likely)});
    }
    return std::max<uint64_t>(rows, 1);
  }

  void Fill(uint32_t arc, uint64_t rows) {
    ScanOptions options = options_;
    options.limit = rows;
    // Twice an arc's share. A row that is larger comes by itself.
    if (options.max_bytes > 0) options.max_bytes = 2 * options.max_bytes / streams_.size() + 1;
    auto* op = new ScanOp<Row>(scope_.core(), std::nullopt, budget_,
                               scope_.core()->codec().ToRequestRange(streams_[arc].rest, arc),
                               options, [this, arc, options](absl::StatusOr<Rows> answer) {
                                 OnRows(streams_[arc], options, std::move(answer));
                                 if (awaited_.fetch_sub(1) == 1 && EndRound()) Run();
                               });
    op->Start();
  }

  void OnRows(Stream& stream, const ScanOptions& asked, absl::StatusOr<Rows> rows) const {
    if (!rows.ok()) {
      stream.status = rows.status();
      return;
    }
    if (!rows->empty()) {
      if (options_.reverse) {
        stream.rest.end = rows->back().key;
      } else {
        stream.rest.start = rows->back().key + '\0';
      }
    }
    uint64_t bytes = 0;
    for (const Row& row : *rows) bytes += BytesOf(row);
    const bool is_full =
        rows->size() >= asked.limit || (asked.max_bytes > 0 && bytes >= asked.max_bytes);
    stream.is_read = !is_full || stream.rest.IsEmpty();
    stream.rows.erase(stream.rows.begin(), stream.rows.begin() + static_cast<int64_t>(stream.next));
    stream.next = 0;
    stream.rows.insert(stream.rows.end(), std::make_move_iterator(rows->begin()),
                       std::make_move_iterator(rows->end()));
  }

  // Merges what came; false: the scan has failed and is gone.
  bool EndRound() {
    for (const Stream& stream : streams_) {
      if (stream.status.ok()) continue;
      Finish(stream.status);
      return false;
    }
    Merge();
    return true;
  }

  // Moves rows into the result, in order, until it is full or a stream runs dry.
  void Merge() {
    std::vector<Stream*> heads;
    for (Stream& stream : streams_) {
      // This arc may still return a smaller key.
      if (stream.is_dry()) return;
      if (stream.waiting() > 0) heads.push_back(&stream);
    }
    // The top of the heap is what comes next.
    const auto is_later = [this](const Stream* a, const Stream* b) {
      const int order = a->rows[a->next].key.compare(b->rows[b->next].key);
      return options_.reverse ? order < 0 : order > 0;
    };
    std::make_heap(heads.begin(), heads.end(), is_later);
    while (!heads.empty() && !IsFull()) {
      std::pop_heap(heads.begin(), heads.end(), is_later);
      Stream& stream = *heads.back();
      Row& row = stream.rows[stream.next++];
      bytes_merged_ += BytesOf(row);
      result_.push_back(std::move(row));
      if (stream.waiting() > 0) {
        std::push_heap(heads.begin(), heads.end(), is_later);
      } else if (stream.is_read) {
        heads.pop_back();
      } else {
        return;
      }
    }
  }

  bool IsFull() const {
    return (options_.limit > 0 && result_.size() >= options_.limit) ||
           (options_.max_bytes > 0 && bytes_merged_ >= options_.max_bytes);
  }
  void Finish(absl::Status status) {
    const OperationScope scope = scope_;
    {
      RawClient::Callback<Rows> callback = std::move(callback_);
      Rows result = std::move(result_);
      delete this;
      scope.Record(status);
      std::move(callback)(ValueUnless(status, std::move(result)));
    }
    scope.End();
  }

  const OperationScope scope_;
  const RetryBudget budget_;
  const ScanOptions options_;
  RawClient::Callback<Rows> callback_;
  std::vector<Stream> streams_;  // By arc.
  // Counts the round's outstanding scans, plus one for the thread that starts it.
  std::atomic<size_t> awaited_{0};
  uint64_t bytes_merged_ = 0;
  Rows result_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RING_SCAN_H_
