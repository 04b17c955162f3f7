// Reads a piece of a region, raw or transactional, for queries and backups. What they do with a
// piece cannot pause, so these jobs have a lane of their own, which runs in the background.
//
// A request has the fields context, ranges, key_prefix_bytes and version, and its response locks
// and resume_key, as in proto/flotilla/query.proto.
//
// Thread-safe. Read never blocks.
#ifndef FLOTILLA_STORE_KV_PIECE_READER_H_
#define FLOTILLA_STORE_KV_PIECE_READER_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "store/kv/txn_api.h"
#include "store/request/read_executor.h"
#include "store/request/request_runner.h"

namespace flotilla::store {

// What becomes of the rows of one piece. One thread of the lane uses it at a time.
class PieceSink {
 public:
  virtual ~PieceSink() = default;
  // `key` is without the request's prefix. False: the piece is full.
  virtual bool Add(std::string_view key, const RawCursor::Row& row) = 0;
  // Fills in the response. It is not called if the piece has locks.
  virtual absl::Status Finish() = 0;
  virtual uint64_t held_bytes() const = 0;
};

class PieceReader {
 public:
  using MakeSink = std::function<std::unique_ptr<PieceSink>()>;

  // All must outlive it.
  PieceReader(const KvDependencies& store, ReadExecutor* executor);

  // Before the first read. `txn` must outlive the reads.
  void Connect(TxnApi* txn) { txn_ = txn; }

  template <typename Request, typename Response>
  void Read(const Request& request, Response* response, Responder done, MakeSink make_sink);

 private:
  class Job;
  using Ranges = google::protobuf::RepeatedPtrField<kvrpcpb::KeyRange>;
  struct Call {
    const kvrpcpb::Context* context;
    uint64_t version;
    size_t key_prefix_bytes;
    google::protobuf::RepeatedPtrField<kvrpcpb::LockInfo>* locks;
    std::string* resume_key;
    MakeSink make_sink;
    bool is_raw;
    // If it is set, the piece passes the tables that TiDB has dropped, and reports that.
    std::function<void()> on_dropped_table = nullptr;
    // If it is set, the piece fails after a later erasure, except for a client's raw DeleteRange.
    uint64_t begun_at = 0;
    // It reports a raw DeleteRange after `version` that has left no values.
    std::function<void()> on_deleted_range = nullptr;
  };

  absl::StatusOr<std::vector<KeyRange>> RawRangesOf(const Call& call, const Ranges& ranges) const;
  absl::Status Prepare(const Call& call, const Ranges& ranges, TxnRead& read);
  absl::StatusOr<std::unique_ptr<RangeJob>> Open(const Call& call, RegionSnapshot& snapshot,
                                                 const std::vector<KeyRange>& ranges) const;

  const KvDependencies store_;
  TxnApi* txn_ = nullptr;
  const RequestRunner runner_;
};

template <typename Request, typename Response>
void PieceReader::Read(const Request& request, Response* response, Responder done,
                       MakeSink make_sink) {
  Call call{&request.context(),
            request.version(),
            request.key_prefix_bytes(),
            response->mutable_locks(),
            response->mutable_resume_key(),
            std::move(make_sink),
            request.version() == 0 ||
                (!request.ranges().empty() && request.context().api_version() == kvrpcpb::V2 &&
                 request.ranges(0).start_key().starts_with('r'))};
  if constexpr (requires { response->lacks_dropped_table(); }) {
    call.on_dropped_table = [response] { response->set_lacks_dropped_table(true); };
    call.on_deleted_range = [response] { response->set_lacks_deleted_range(true); };
    call.begun_at = call.is_raw ? request.begun_at() : call.version;
  }
  if (call.version != 0) {
    return txn_->Read(
        request, response, std::move(done),
        [&](TxnRead& read) { return Prepare(call, request.ranges(), read); },
        [this, call](const TxnRead& read, RegionSnapshot& snapshot) {
          return Open(call, snapshot, read.ranges);
        });
  }
  const absl::StatusOr<std::vector<KeyRange>> ranges = RawRangesOf(call, request.ranges());
  runner_.ReadRange(
      request, response, ranges.status(), /*heavy=*/true, std::move(done),
      [this, call, ranges](RegionSnapshot& snapshot) { return Open(call, snapshot, *ranges); });
}

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_KV_PIECE_READER_H_
