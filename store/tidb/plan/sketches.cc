#include "store/tidb/plan/sketches.h"

#include <murmurhash.h>

#include <algorithm>
#include <array>
#include <utility>

namespace flotilla::store::tidb {
namespace {

std::array<uint64_t, 2> Murmur(std::string_view value) {
  std::array<uint64_t, 2> hash = {};
  lmmh_x64_128(value.data(), static_cast<unsigned>(value.size()), 0, hash.data());
  return hash;
}

}  // namespace

void DistinctSketch::Add(std::string_view value) {
  const uint64_t hash = Murmur(value)[0];
  if ((hash & mask_) != 0) return;
  hashes_.insert(hash);
  if (hashes_.size() <= capacity_) return;
  mask_ = mask_ << 1 | 1;
  absl::erase_if(hashes_, [this](uint64_t kept) { return (kept & mask_) != 0; });
}

void DistinctSketch::Write(tipb::FMSketch* message) const {
  message->set_mask(mask_);
  message->mutable_hashset()->Add(hashes_.begin(), hashes_.end());
  std::ranges::sort(*message->mutable_hashset());
}

void CountSketch::Add(std::string_view value, int64_t count) {
  if (empty()) return;
  const auto [first, step] = Murmur(value);
  for (size_t row = 0; row * width_ < counters_.size(); ++row) {
    counters_[row * width_ + (first + step * row) % width_] += static_cast<uint32_t>(count);
  }
}

void CountSketch::Write(tipb::CMSketch* message) const {
  for (size_t first = 0; first < counters_.size(); first += width_) {
    const uint32_t* const row = &counters_[first];
    message->add_rows()->mutable_counters()->Add(row, row + width_);
  }
}

bool HistogramBuilder::IsLastFull() const {
  // The count of a bucket includes those before it.
  const int last = histogram_.buckets_size() - 1;
  const int64_t before = last == 0 ? 0 : histogram_.buckets(last - 1).count();
  return histogram_.buckets(last).count() - before >= bucket_rows_;
}

void HistogramBuilder::JoinPairs() {
  auto& buckets = *histogram_.mutable_buckets();
  const int joined = (buckets.size() + 1) / 2;
  for (int i = 0; i < joined; ++i) {
    tipb::Bucket bucket = buckets[std::min(2 * i + 1, buckets.size() - 1)];
    if (2 * i + 1 < buckets.size()) {
      bucket.set_lower_bound(buckets[2 * i].lower_bound());
      bucket.set_ndv(bucket.ndv() + buckets[2 * i].ndv());
    }
    buckets[i] = std::move(bucket);
  }
  buckets.DeleteSubrange(joined, buckets.size() - joined);
  bucket_rows_ *= 2;
}

void HistogramBuilder::Add(std::string_view value) {
  auto& buckets = *histogram_.mutable_buckets();
  const int64_t count = buckets.empty() ? 1 : buckets.rbegin()->count() + 1;
  if (buckets.empty() || buckets.rbegin()->upper_bound() != value) {
    if (!buckets.empty() && static_cast<size_t>(buckets.size()) >= max_buckets_ && IsLastFull()) {
      JoinPairs();
    }
    if (buckets.empty() || IsLastFull()) buckets.Add()->mutable_lower_bound()->assign(value);
    tipb::Bucket& bucket = *buckets.rbegin();
    bucket.mutable_upper_bound()->assign(value);
    bucket.set_repeats(0);
    bucket.set_ndv(counts_distinct_ ? bucket.ndv() + 1 : 0);
    histogram_.set_ndv(histogram_.ndv() + 1);
  }
  buckets.rbegin()->set_count(count);
  buckets.rbegin()->set_repeats(buckets.rbegin()->repeats() + 1);
}

}  // namespace flotilla::store::tidb
