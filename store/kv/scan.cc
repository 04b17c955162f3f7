#include "store/kv/scan.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "common/base/checksum.h"
#include "common/base/status_macros.h"
#include "common/engine/read_attempt.h"
#include "common/errors/errors.h"
#include "store/txn/scan.h"

namespace flotilla::store {
namespace {

// A scan whose answer is the pairs that it reads.
class PairScan : public MeteredScan {
 public:
  PairScan(const RegionSnapshot& snapshot, const ScanSetting& setting, const KvPairs* pairs,
           const std::vector<KeyRange>& ranges)
      : MeteredScan(snapshot, setting, ranges), pairs_(pairs) {}

  uint64_t held_bytes() const final {
    // About what a KvPair and its strings take on the heap.
    constexpr uint64_t kPairBytes = 128;
    return payload_bytes() + kPairBytes * static_cast<uint64_t>(pairs_->size());
  }

 protected:
  virtual uint64_t payload_bytes() const = 0;

 private:
  Extent extent() const final {
    if (pairs_->empty()) return {.bytes = payload_bytes()};
    const auto [lowest, highest] = std::minmax(pairs_->begin()->key(), pairs_->rbegin()->key());
    return {static_cast<uint64_t>(pairs_->size()), payload_bytes(), lowest, highest};
  }

  const KvPairs* const pairs_;
};

class RawScanJob final : public PairScan {
 public:
  RawScanJob(RegionSnapshot& snapshot, const ScanSetting& setting, RawScanOptions options,
             KvPairs* pairs, Ttls* ttls)
      : PairScan(snapshot, setting, pairs, options.ranges),
        snapshot_(snapshot),
        options_(std::move(options)),
        pairs_(pairs),
        ttls_(ttls) {}

 private:
  uint64_t payload_bytes() const override { return bytes_; }
  absl::Status AddRows(engine::Budget& budget) override {
    for (; range_ < options_.ranges.size(); ++range_, found_ = 0, cursor_.reset()) {
      if (!cursor_.has_value()) {
        cursor_ = snapshot_.RawRows(options_.ranges[range_], options_.now_ms,
                                    {.reverse = options_.reverse, .fill_cache = true});
      }
      for (; found_ < options_.limit; ++found_) {
        ASSIGN_OR_RETURN(const RawCursor::Row* const row, cursor_->Next(budget));
        if (row == nullptr) break;
        RETURN_IF_ERROR(AddPair(*row));
      }
      // A batch of many empty ranges has to pause as well.
      budget.Spend(1, 0);
    }
    return absl::OkStatus();
  }

  absl::Status AddPair(const RawCursor::Row& row) {
    bytes_ += row.engine_key.size() + (options_.key_only ? 0 : row.value.size());
    if (bytes_ > setting().max_bytes) {
      return errors::kScanTooLarge.Status("the first ", pairs_->size() + 1,
                                          " pairs take more than the limit of ",
                                          setting().max_bytes, " bytes; ask for fewer");
    }
    kvrpcpb::KvPair* const pair = pairs_->Add();
    if (!options_.key_only) pair->mutable_value()->assign(row.value);
    if (ttls_ != nullptr) ttls_->Add(row.ttl_seconds);
    return setting().codec->Decode(row.engine_key, *pair->mutable_key());
  }

  const RegionSnapshot& snapshot_;
  const RawScanOptions options_;
  KvPairs* const pairs_;
  Ttls* const ttls_;
  size_t range_ = 0;
  std::optional<RawCursor> cursor_;
  uint32_t found_ = 0;  // In that range.
  uint64_t bytes_ = 0;
};

class TxnScanJob final : public PairScan {
 public:
  TxnScanJob(RegionSnapshot& snapshot, const ScanSetting& setting,
             const kvrpcpb::ScanRequest& request, std::vector<KeyRange> ranges,
             kvrpcpb::ScanResponse* response)
      : PairScan(snapshot, setting, &response->pairs(), ranges),
        request_(request),
        response_(response),
        cursor_(snapshot.TxnRows(
            std::move(ranges),
            txn::RulesOf(request.context(), request.version(), request.key_only()),
            {.reverse = request.reverse(), .fill_cache = true, .expected_rows = request.limit()})) {
  }

 private:
  uint64_t payload_bytes() const override { return progress_.bytes; }
  absl::Status AddRows(engine::Budget& budget) override {
    return txn::Scan(cursor_, budget, request_, {setting().max_bytes}, progress_, response_);
  }

  const kvrpcpb::ScanRequest& request_;
  kvrpcpb::ScanResponse* const response_;
  txn::Cursor cursor_;
  txn::ScanProgress progress_;
};

class RawChecksumJob final : public RangeJob {
 public:
  RawChecksumJob(const RegionSnapshot& snapshot, const KeyCodec* codec,
                 std::vector<KeyRange> ranges, int64_t now_ms, size_t key_prefix_bytes,
                 std::function<void(dataset::v1::ChecksumResponse)> done)
      : snapshot_(snapshot),
        codec_(codec),
        ranges_(std::move(ranges)),
        now_ms_(now_ms),
        key_prefix_bytes_(key_prefix_bytes),
        done_(std::move(done)) {}

  absl::Status Step(engine::Budget& budget) override {
    const auto add = [this](const RawCursor::Row& row) -> absl::Status {
      RETURN_IF_ERROR(codec_->Decode(row.engine_key, key_));
      AddToSums(key_, row.value, key_prefix_bytes_, sums_);
      return absl::OkStatus();
    };
    for (; !ranges_.empty(); ranges_.pop_back(), cursor_.reset()) {
      if (!cursor_.has_value()) cursor_ = snapshot_.RawRows(ranges_.back(), now_ms_);
      RETURN_IF_ERROR(engine::ForEach(*cursor_, budget, add));
      budget.Spend(1, 0);
    }
    done_(std::move(sums_));
    return absl::OkStatus();
  }

 private:
  const RegionSnapshot& snapshot_;
  const KeyCodec* const codec_;
  std::vector<KeyRange> ranges_;
  const int64_t now_ms_;
  const size_t key_prefix_bytes_;
  const std::function<void(dataset::v1::ChecksumResponse)> done_;
  std::optional<RawCursor> cursor_;
  std::string key_;
  dataset::v1::ChecksumResponse sums_;
};

}  // namespace

MeteredScan::MeteredScan(const RegionSnapshot& snapshot, const ScanSetting& setting,
                         const std::vector<KeyRange>& ranges)
    : setting_(setting), traffic_(snapshot.view().peer->traffic) {
  if (!ranges.empty() && traffic_.samples.IsDue()) [[unlikely]]
    sampled_start_ = std::max(ranges.front().start, snapshot.range().start);
}

absl::Status MeteredScan::Step(engine::Budget& budget) {
  // A short scan takes little more time than the clock does, so one of some is timed for all.
  constexpr uint64_t kScansPerTimed = 8;
  const uint64_t timed_for = std::exchange(is_first_step_, false) ? kScansPerTimed : 1;
  const bool is_timed = setting_.thread_cpu != nullptr && traffic_.scans.load() % timed_for == 0;
  const env::Duration begin = is_timed ? setting_.thread_cpu() : env::Duration::zero();
  absl::Status status = AddRows(budget);
  if (is_timed) {
    const auto took = static_cast<uint64_t>((setting_.thread_cpu() - begin).count());
    traffic_.scan_cpu_ns.fetch_add(timed_for * took, std::memory_order_relaxed);
  }
  if (!engine::IsPaused(status) && !engine::ReadAttempt::HasFailed()) Count();
  return status;
}

void MeteredScan::Count() {
  const Extent read = extent();
  traffic_.scans.fetch_add(1, std::memory_order_relaxed);
  traffic_.keys_scanned.fetch_add(read.rows, std::memory_order_relaxed);
  traffic_.mark.SetTraffic();
  traffic_.bytes_read.fetch_add(read.bytes, std::memory_order_relaxed);
  if (!sampled_start_.has_value()) return;
  LoadSample sample{.key = *sampled_start_, .last_key = *sampled_start_, .bytes = read.bytes};
  if (read.rows != 0) {
    sample.key = setting_.codec->Encode(read.lowest_key);
    sample.last_key = setting_.codec->Encode(read.highest_key);
  }
  traffic_.samples.Add(std::move(sample));
}

std::unique_ptr<RangeJob> NewRawScan(RegionSnapshot& snapshot, const ScanSetting& setting,
                                     RawScanOptions options, KvPairs* pairs, Ttls* ttls) {
  return std::make_unique<RawScanJob>(snapshot, setting, std::move(options), pairs, ttls);
}

std::unique_ptr<RangeJob> NewTxnScan(RegionSnapshot& snapshot, const ScanSetting& setting,
                                     const kvrpcpb::ScanRequest& request,
                                     std::vector<KeyRange> ranges,
                                     kvrpcpb::ScanResponse* response) {
  return std::make_unique<TxnScanJob>(snapshot, setting, request, std::move(ranges), response);
}

void AddToSums(std::string_view key, std::string_view value, size_t key_prefix_bytes,
               dataset::v1::ChecksumResponse& sums) {
  const std::string_view user_key = key.substr(std::min(key_prefix_bytes, key.size()));
  sums.set_crc64_xor(sums.crc64_xor() ^ Crc64(Crc64(0, key), value));
  sums.set_hash_sum(sums.hash_sum() + PairHash(user_key, value));
  sums.set_keys(sums.keys() + 1);
  sums.set_bytes(sums.bytes() + key.size() + value.size());
}

std::unique_ptr<RangeJob> NewRawChecksum(RegionSnapshot& snapshot, const KeyCodec* codec,
                                         std::vector<KeyRange> ranges, int64_t now_ms,
                                         size_t key_prefix_bytes,
                                         std::function<void(dataset::v1::ChecksumResponse)> done) {
  return std::make_unique<RawChecksumJob>(snapshot, codec, std::move(ranges), now_ms,
                                          key_prefix_bytes, std::move(done));
}

}  // namespace flotilla::store
