// The client library while PD or a store is silent.
#include <gtest/gtest.h>

#include <optional>

#include "common/base/log.h"
#include "flotilla/client/internal/undetermined.h"
#include "tests/sim/cluster.h"
#include "tests/sim/node/txn_process.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class ClientDeadlinesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    CHECK_OK(base::SetLogLevel("error"));
    ASSERT_TRUE(cluster_.Start().ok());
    cluster_.world().RunFor(seconds(20));
  }

  // Sets `took_ms_`.
  absl::Status Time(const auto& start) {
    std::optional<absl::Status> result;
    const env::Instant began = cluster_.world().now();
    start([&](absl::Status status) { result = std::move(status); });
    CHECK(cluster_.world().RunUntil([&] { return result.has_value(); }, seconds(60)));
    took_ms_ = env::Millis(cluster_.world().now() - began);
    return *result;
  }
  absl::Status Put(const std::string& value, milliseconds timeout = {}) {
    return Time([&](auto done) { raw().PutAsync("k", value, {.timeout = timeout}, done); });
  }
  std::string Get() {
    std::string found;
    CHECK_OK(Time([&](auto done) {
      raw().GetAsync("k", {}, [&found, done](const auto& value) {
        if (value.ok()) found = value->value_or("nothing");
        done(value.status());
      });
    }));
    return found;
  }
  client::RawClient& raw() { return cluster_.clients().front()->raw(); }
  StoreNode& Leader() {
    return *cluster_.StoreOf(StoreId(cluster_.Led().front()->self.store_id()));
  }
  void FreezePd() {
    for (auto& member : cluster_.pd()) member->scheduler().Pause();
  }

  Cluster cluster_{Plan::Draw(1, Profile::kLasting)};
  int64_t took_ms_ = 0;
};

TEST_F(ClientDeadlinesTest, AWriteWithoutARouteEndsInTimeAndIsNeverSent) {
  FreezePd();
  EXPECT_TRUE(absl::IsDeadlineExceeded(Put("late", seconds(1))));
  EXPECT_LE(took_ms_, 1010);
  ASSERT_TRUE(cluster_.HealAll().ok());
  cluster_.world().RunFor(seconds(10));
  EXPECT_EQ(Get(), "nothing");
}

TEST_F(ClientDeadlinesTest, TransactionsAndSnapshotsWaitForPdOnlyUntilTheirDeadline) {
  client::ClientOptions options;
  options.pd_addresses = {cluster_.pd().front()->host()};
  options.timeout = seconds(1);
  TxnProcess process(&cluster_.world(), &cluster_.fabric(), "app", options, env::Random(1),
                     [](TxnProcess&) {});
  cluster_.world().RunFor(seconds(1));
  FreezePd();
  const auto begin = [&](auto done) {
    process.txn().BeginAsync({}, [done](auto txn) { done(txn.status()); });
  };
  EXPECT_FALSE(Time(begin).ok());
  EXPECT_LE(took_ms_, 1060);
  const auto open = [&](auto done) {
    process.txn().OpenSnapshotAsync({.timestamp = 5},
                                    [done](auto snapshot) { done(snapshot.status()); });
  };
  EXPECT_TRUE(Time(open).ok());
  EXPECT_LE(took_ms_, 1010);
}

TEST_F(ClientDeadlinesTest, AReadLeavesAFrozenStoreAlsoWithoutPd) {
  ASSERT_TRUE(Put("value").ok());
  FreezePd();
  Leader().scheduler().Pause();
  EXPECT_EQ(Get(), "value");
  EXPECT_LE(took_ms_, 3000);
}

TEST_F(ClientDeadlinesTest, OnlyWritesThatWereSentBeforeTheSilenceAreUndetermined) {
  ASSERT_TRUE(Put("first").ok());
  for (auto& node : cluster_.stores()) node->scheduler().Pause();
  // Each of the three replicas is tried once.
  for (int i = 0; i < 3; ++i) Put("unknown", seconds(2)).IgnoreError();
  const absl::Status held_back = Put("never", seconds(2));
  EXPECT_FALSE(held_back.ok() || client::internal::IsUndetermined(held_back)) << held_back;
  ASSERT_TRUE(cluster_.HealAll().ok());
  EXPECT_TRUE(Put("last").ok());
}

TEST_F(ClientDeadlinesTest, TimestampsFollowTheSuccessorOfAFrozenLeader) {
  const auto ask = [&](auto done) {
    cluster_.clients().front()->pd().GetTimestamps(1, [done](auto got) { done(got.status()); });
  };
  ASSERT_TRUE(Time(ask).ok());
  cluster_.PdLeader()->scheduler().Pause();
  EXPECT_TRUE(Time(ask).ok());
  EXPECT_LE(took_ms_, 2500);
}

}  // namespace
}  // namespace flotilla::sim
