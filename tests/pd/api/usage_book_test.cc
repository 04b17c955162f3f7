#include "pd/api/usage_book.h"

#include <gtest/gtest.h>

#include <array>

#include "common/base/usage.h"

namespace flotilla::pd {
namespace {

using std::chrono::seconds;

// Clients wait for their answers, so the store with the smallest part for its keys sets the pace.
TEST(UsageBookTest, TheStoresTogetherUseARateHoweverTheKeysAreSpread) {
  constexpr double kRate = 1000;
  for (const std::array<double, 3> parts :
       {std::array{0.34, 0.33, 0.33}, {0.5, 0.3, 0.2}, {0.9, 0.05, 0.05}, {1.0, 0.0, 0.0}}) {
    UsageBook book;
    std::array<double, 3> shares = {kRate / 3, kRate / 3, kRate / 3};
    for (int second = 0; second < 20; ++second) {
      const env::Instant now{seconds(second)};
      double served = 10 * kRate;
      for (size_t i = 0; i < 3; ++i) {
        if (parts[i] > 0) served = std::min(served, shares[i] / parts[i]);
      }
      for (size_t i = 0; i < 3; ++i) {
        usage::v1::ReportRequest report;
        report.set_store_id(i);
        usage::v1::Demand& demand = *report.add_demands();
        demand.set_requests_per_second(served * parts[i]);
        demand.set_has_waited(parts[i] > 0 && served * parts[i] >= shares[i] * 0.999);
        book.Add(report, now);
        shares[i] = book.ShareOf(i, 0, kRate, now);
      }
      if (second >= 5) {
        EXPECT_NEAR(served, kRate, 0.08 * kRate) << parts[0] << " after " << second;
      }
    }
  }
}

TEST(UsageBookTest, ASilentStoresRegionsAreNotCountedTwice) {
  UsageBook book;
  usage::v1::ReportRequest report;
  report.add_sizes()->set_bytes(100);
  book.Add(report, env::Instant{seconds(0)});
  report.set_store_id(2);
  book.Add(report, env::Instant{seconds(1)});
  EXPECT_EQ(book.SizeOf(0, env::Instant{seconds(1)}).bytes(), 200U);
  EXPECT_EQ(book.SizeOf(0, env::Instant{seconds(3)}).bytes(), 100U);
  EXPECT_FALSE(book.HasReported(0, env::Instant{seconds(3)}));
}

TEST(UsageBookTest, ThePercentileIsWithinItsBucket) {
  usage::v1::Use use;
  use.set_requests(1000);
  use.mutable_latencies()->Resize(kLatencyBuckets, 0);
  use.set_latencies(static_cast<int>(LatencyBucketOf(100)), 980);
  use.set_latencies(static_cast<int>(LatencyBucketOf(50'000)), 20);
  EXPECT_NEAR(RatesOf(use, 10).p99_seconds(), 0.049, 0.001);
  EXPECT_EQ(RatesOf(use, 10).requests(), 100);
}

TEST(UsageBookTest, MetricsHaveABoundedNumberOfNames) {
  UsageTotals totals;
  usage::v1::Use use;
  use.set_requests(1);
  for (int i = 0; i < 1000; ++i) totals.Add(std::to_string(i), use, {});
  EXPECT_EQ(totals.all().size(), UsageTotals::kMaxNames + 1);
  EXPECT_EQ(totals.all().at(kOtherNames).use.requests(), 900U);
  totals.Add("new", use, env::Instant{2 * UsageTotals::kForgetAfter});
  EXPECT_TRUE(totals.all().contains("new"));
}

}  // namespace
}  // namespace flotilla::pd
