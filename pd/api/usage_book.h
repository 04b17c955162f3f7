// What the stores have reported of their keyspaces lately: it adds the figures up, and divides
// rates among the stores. Only the leader has it, in memory.
//
// Not thread-safe.
#ifndef FLOTILLA_PD_API_USAGE_BOOK_H_
#define FLOTILLA_PD_API_USAGE_BOOK_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "common/env/clock.h"
#include "flotilla/usage.pb.h"

namespace flotilla::pd {

// Adds the counts of `more`.
void AddUse(usage::v1::Use& sum, const usage::v1::Use& more);
usage::v1::Rates RatesOf(const usage::v1::Use& use, double seconds);

// Counters by name, for metrics. It tells only so many names apart, the first that it meets. One
// that stays unused makes room for another.
class UsageTotals {
 public:
  static constexpr size_t kMaxNames = 100;
  static constexpr env::Duration kForgetAfter = std::chrono::hours(1);

  struct Total {
    usage::v1::Use use;
    env::Instant used_at;
  };

  void Add(const std::string& name, const usage::v1::Use& use, env::Instant now);
  const std::map<std::string, Total>& all() const { return totals_; }

 private:
  std::map<std::string, Total> totals_;
};

class UsageBook {
 public:
  // Stores report once a second. Without a report for so long, others lead their regions.
  static constexpr env::Duration kFresh = std::chrono::milliseconds(2500);
  static constexpr env::Duration kWindow = std::chrono::seconds(10);

  // By keyspace and user.
  using Uses = std::map<std::pair<uint32_t, std::string>, usage::v1::Use>;

  void Add(const usage::v1::ReportRequest& report, env::Instant now);

  // Those that have reported within kWindow of the last report.
  size_t stores() const { return stores_.size(); }
  bool HasReported(uint64_t store_id, env::Instant now) const;
  usage::v1::Size SizeOf(uint32_t keyspace, env::Instant now);
  // The store's part of a keyspace's `rate`.
  double ShareOf(uint64_t store_id, uint32_t keyspace, double rate, env::Instant now);
  // Of the last kWindow, and the seconds that they cover.
  std::pair<Uses, double> RecentUses(env::Instant now) const;

 private:
  struct Interval {
    env::Instant end;
    double seconds;
    google::protobuf::RepeatedPtrField<usage::v1::Use> uses;
  };
  struct Store {
    env::Instant reported_at;
    google::protobuf::RepeatedPtrField<usage::v1::Size> sizes;
    std::map<uint32_t, usage::v1::Demand> demands;
    std::deque<Interval> intervals;
  };
  struct Sum {
    // The sizes and demands that it consists of.
    int parts = 0;
    uint64_t bytes = 0;
    uint64_t keys = 0;
    uint64_t unmeasured_bytes = 0;
    double requests_per_second = 0;
    int waiters = 0;
  };

  // Adds the store's report to the sums if `sign` is 1, and takes it out if it is -1.
  void Count(const Store& store, int sign);
  void Expire(env::Instant now);
  Sum SumOf(uint32_t keyspace, env::Instant now);

  absl::btree_map<uint64_t, Store> stores_;
  // The stores by the time of their last report. The sums cover the fresh ones.
  std::set<std::pair<env::Instant, uint64_t>> fresh_;
  std::set<std::pair<env::Instant, uint64_t>> stale_;
  absl::flat_hash_map<uint32_t, Sum> sums_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_USAGE_BOOK_H_
