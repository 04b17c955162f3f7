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
#include <string>
#include <utility>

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
  usage::v1::Size SizeOf(uint32_t keyspace, env::Instant now) const;
  // The store's part of a keyspace's `rate`.
  double ShareOf(uint64_t store_id, uint32_t keyspace, double rate, env::Instant now) const;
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
    std::map<uint32_t, usage::v1::Size> sizes;
    std::map<uint32_t, usage::v1::Demand> demands;
    std::deque<Interval> intervals;
  };

  std::map<uint64_t, Store> stores_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_USAGE_BOOK_H_
