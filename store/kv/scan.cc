#include "store/kv/scan.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/checksum.h"
#include "common/base/status_macros.h"
#include "store/format/value_format.h"

namespace flotilla::store {
namespace {

constexpr uint64_t kScansPerTimed = 8;

}  // namespace

RangeReader::RangeReader(const engine::KvEngine* engine, const KeyCodec* codec, ScanMeter meter)
    : engine_(engine), codec_(codec), meter_(meter), snapshot_(engine->NewSnapshot()) {}

absl::Status RangeReader::Scan(const KeyRange& range, const ScanOptions& options, KvPairs* pairs,
                               Ttls* ttls) const {
  if (range.IsEmpty() || options.limit == 0) return absl::OkStatus();
  const int first = pairs->size();
  uint64_t bytes = 0;
  if (meter_.traffic == nullptr) return ReadPairs(range, options, pairs, ttls, bytes);
  // A short scan takes little more time than the clock does: one of some is timed for all.
  const uint64_t timed_for = options.max_steps == 0 ? 1 : kScansPerTimed;
  const bool is_timed =
      meter_.thread_cpu != nullptr && meter_.traffic->scans.load() % timed_for == 0;
  const env::Duration begin = is_timed ? meter_.thread_cpu() : env::Duration::zero();
  absl::Status status = ReadPairs(range, options, pairs, ttls, bytes);
  // It is done again, elsewhere.
  if (absl::IsAborted(status)) return status;
  if (is_timed) {
    const auto took = static_cast<uint64_t>((meter_.thread_cpu() - begin).count());
    meter_.traffic->scan_cpu_ns.fetch_add(timed_for * took, std::memory_order_relaxed);
  }
  Count(range, *pairs, first, bytes);
  return status;
}

void RangeReader::Count(const KeyRange& range, const KvPairs& pairs, int first,
                        uint64_t bytes) const {
  PeerTraffic& traffic = *meter_.traffic;
  traffic.scans.fetch_add(1, std::memory_order_relaxed);
  traffic.keys_scanned.fetch_add(pairs.size() - first, std::memory_order_relaxed);
  traffic.bytes_read.fetch_add(bytes, std::memory_order_relaxed);
  if (!traffic.samples.IsDue()) [[likely]]
    return;
  LoadSample sample{.key = range.start, .last_key = range.start, .bytes = bytes};
  if (pairs.size() > first) {
    sample.key = codec_->Encode(pairs[first].key());
    sample.last_key = codec_->Encode(pairs[pairs.size() - 1].key());
    if (sample.last_key < sample.key) std::swap(sample.key, sample.last_key);
  }
  traffic.samples.Add(std::move(sample));
}

absl::Status RangeReader::ReadPairs(const KeyRange& range, const ScanOptions& options,
                                    KvPairs* pairs, Ttls* ttls, uint64_t& bytes) const {
  const engine::ReadOptions read{.snapshot = snapshot_.get(), .bounds = range};
  const auto iterator = engine_->NewIterator(engine::ColumnFamily::kDefault, read);
  uint32_t found = 0;
  uint64_t steps = 0;
  options.reverse ? iterator->SeekToLast() : iterator->SeekToFirst();
  for (; iterator->Valid() && found < options.limit;
       options.reverse ? iterator->Prev() : iterator->Next()) {
    if (++steps > options.max_steps && options.max_steps != 0) {
      return absl::AbortedError("the scan skips many expired values");
    }
    ASSIGN_OR_RETURN(const StoredValue stored, ParseStoredValue(iterator->value()));
    if (stored.ExpiredAt(options.now_ms)) continue;
    bytes += iterator->key().size() + (options.key_only ? 0 : stored.value.size());
    if (bytes > options.max_bytes) {
      return absl::ResourceExhaustedError(absl::StrCat("ScanTooLarge: the first ", found + 1,
                                                       " pairs take more than the limit of ",
                                                       options.max_bytes, " bytes; ask for fewer"));
    }
    kvrpcpb::KvPair* pair = pairs->Add();
    RETURN_IF_ERROR(codec_->Decode(iterator->key(), *pair->mutable_key()));
    if (!options.key_only) pair->set_value(std::string(stored.value));
    if (ttls != nullptr) ttls->Add(stored.TtlSeconds(options.now_ms));
    ++found;
  }
  return iterator->status();
}

absl::Status RangeReader::Checksum(const KeyRange& range, int64_t now_ms,
                                   ChecksumTotals& totals) const {
  if (range.IsEmpty()) return absl::OkStatus();
  const engine::ReadOptions read{.snapshot = snapshot_.get(), .bounds = range, .fill_cache = false};
  const auto iterator = engine_->NewIterator(engine::ColumnFamily::kDefault, read);
  std::string key;
  for (iterator->SeekToFirst(); iterator->Valid(); iterator->Next()) {
    ASSIGN_OR_RETURN(const StoredValue stored, ParseStoredValue(iterator->value()));
    if (stored.ExpiredAt(now_ms)) continue;
    RETURN_IF_ERROR(codec_->Decode(iterator->key(), key));
    totals.checksum ^= Crc64(Crc64(0, key), stored.value);
    const size_t prefix_bytes = std::min(totals.key_prefix_bytes, key.size());
    totals.hash_sum += PairHash(std::string_view(key).substr(prefix_bytes), stored.value);
    totals.total_kvs += 1;
    totals.total_bytes += key.size() + stored.value.size();
  }
  return iterator->status();
}

}  // namespace flotilla::store
