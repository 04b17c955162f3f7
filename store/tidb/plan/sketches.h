// The summaries that ANALYZE builds. TiDB merges those of all regions, so hashes and bucket rules
// must be its own.
#ifndef FLOTILLA_STORE_TIDB_PLAN_SKETCHES_H_
#define FLOTILLA_STORE_TIDB_PLAN_SKETCHES_H_

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "tidb/analyze.pb.h"

namespace flotilla::store::tidb {

// Estimates the number of distinct values (Flajolet and Martin).
class DistinctSketch {
 public:
  explicit DistinctSketch(size_t capacity) : capacity_(capacity) {}

  void Add(std::string_view value);
  void Write(tipb::FMSketch* message) const;
  size_t bytes() const { return hashes_.capacity() * sizeof(uint64_t); }

 private:
  size_t capacity_;
  // Only the hashes with none of these bits are kept.
  uint64_t mask_ = 0;
  absl::flat_hash_set<uint64_t> hashes_;
};

// Estimates how often each value occurs (count-min).
class CountSketch {
 public:
  CountSketch(size_t depth, size_t width) : width_(width), counters_(depth * width) {}

  bool empty() const { return counters_.empty(); }
  // `count` may be negative.
  void Add(std::string_view value, int64_t count = 1);
  void Write(tipb::CMSketch* message) const;
  size_t bytes() const { return counters_.size() * sizeof(uint32_t); }

 private:
  size_t width_;
  std::vector<uint32_t> counters_;
};

// Buckets of about equal counts, from values in ascending order. When all are full, neighbours are
// joined in pairs. Equal values always share a bucket.
class HistogramBuilder {
 public:
  HistogramBuilder(size_t max_buckets, bool counts_distinct)
      : max_buckets_(max_buckets), counts_distinct_(counts_distinct) {}

  void Add(std::string_view value);
  const tipb::Histogram& histogram() const { return histogram_; }

 private:
  bool IsLastFull() const;
  void JoinPairs();

  size_t max_buckets_;
  bool counts_distinct_;
  int64_t bucket_rows_ = 1;
  tipb::Histogram histogram_;
};

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_PLAN_SKETCHES_H_
