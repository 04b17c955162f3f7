// Operations on ranges go on while they make progress, however long they take, unless the call says
// how long they may.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using std::chrono::seconds;
using testing::ClientHarness;

constexpr int kRegions = 6;

ClientOptions OneAfterTheOther() {
  ClientOptions options;
  options.batch_parallel = 1;
  return options;
}

class RangeTimeoutTest : public ::testing::Test {
 protected:
  RangeTimeoutTest() {
    for (int i = 0; i < kRegions; ++i) {
      const std::string key = "k" + std::to_string(i);
      if (i > 0) cluster().Split(key);
      EXPECT_TRUE(harness_.Put(key, "v").ok());
    }
  }
  testing::FakeCluster& cluster() { return harness_.cluster(); }

  // Each of the next requests is served after 5 to 12 s in which the store was busy.
  void KeepStoresBusy(int requests) {
    errorpb::Error busy;
    busy.mutable_server_is_busy()->set_reason("busy");
    for (int i = 0; i < requests; ++i) {
      for (int refusals = 0; refusals < 7; ++refusals) cluster().AddScript(0, busy);
      cluster().AddScript(0, testing::Script());
    }
  }

  ClientHarness harness_{KeyCodec::V2(KeyspaceId(7)), OneAfterTheOther()};
};

TEST_F(RangeTimeoutTest, AJobThatMakesProgressGoesOn) {
  KeepStoresBusy(kRegions);
  const auto rows = harness_.Scan({});
  ASSERT_TRUE(rows.ok()) << rows.status();
  EXPECT_EQ(rows->size(), static_cast<size_t>(kRegions));
  KeepStoresBusy(kRegions);
  const auto checksum = harness_.ComputeChecksum({});
  ASSERT_TRUE(checksum.ok()) << checksum.status();
  EXPECT_EQ(checksum->keys, static_cast<uint64_t>(kRegions));
  KeepStoresBusy(kRegions);
  EXPECT_TRUE(harness_.DeleteRange({}).ok());
  EXPECT_GT(harness_.elapsed(), 3 * harness_.core().options().timeout);
}

TEST_F(RangeTimeoutTest, TheTimeoutOfACallIsThatOfTheWholeJob) {
  KeepStoresBusy(kRegions);
  const env::Instant start = harness_.clock().Now();
  const auto rows = harness_.Scan({}, {.timeout = seconds(20)});
  EXPECT_TRUE(absl::IsDeadlineExceeded(rows.status())) << rows.status();
  EXPECT_LE(harness_.clock().Now() - start, seconds(20));
}

TEST_F(RangeTimeoutTest, AClusterThatDoesNotAnswerIsReportedInTime) {
  for (const uint64_t store : {1, 2, 3}) cluster().StopStore(store);
  for (const bool scans : {true, false}) {
    const env::Instant start = harness_.clock().Now();
    EXPECT_FALSE(scans ? harness_.Scan({}).ok() : harness_.ComputeChecksum({}).ok());
    EXPECT_LE(harness_.clock().Now() - start, harness_.core().options().timeout);
  }
}

}  // namespace
}  // namespace flotilla::client
