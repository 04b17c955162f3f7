// The client library while PD or a store is silent.
#include <gtest/gtest.h>

#include "flotilla/client/internal/undetermined.h"
#include "tests/sim/cluster.h"
#include "tests/sim/node/txn_process.h"
#include "tests/sim/timed_client.h"

namespace flotilla::sim {
namespace {

using std::chrono::seconds;

using ClientDeadlinesTest = TimedClientTest;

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

using ResignationTest = TimedClientTest;

TEST_F(ResignationTest, ALeaderWhoseEntriesAreLostAgainResignsAsSoonAsBefore) {
  StoreNode& victim = Leader();
  const store::RegionViewPtr view = cluster_.Led().front();
  const auto leads = [&] { return view->peer->leader.load() == view->self.id(); };
  for (int round = 0; round < 3; ++round) {
    cluster_.network().SetFilter([id = victim.id()](const net::Envelope& envelope) {
      const raft::MessageBody& body = envelope.message.body;
      return envelope.from_store != id || !(std::holds_alternative<raft::AppendRequest>(body) ||
                                            std::holds_alternative<raft::AppendResponse>(body));
    });
    raw().PutAsync("k", "stuck", {}, [](const absl::Status&) {});
    ASSERT_TRUE(cluster_.world().RunUntil([&] { return !leads(); }, seconds(3))) << round;
    cluster_.network().SetFilter(nullptr);
    cluster_.world().RunFor(seconds(5));
    Leader().core().host().TransferLeadership(view->region.id(), PeerId(view->self.id()), nullptr);
    ASSERT_TRUE(cluster_.world().RunUntil(leads, seconds(1))) << round;
  }
}

// The leader of PD does not need that link.
TEST_F(ResignationTest, ACutBetweenTwoFollowersOfPdIsAFailure) {
  std::vector<std::string> followers;
  for (const auto& node : cluster_.pd()) {
    if (node.get() != cluster_.PdLeader()) followers.push_back(node->host());
  }
  cluster_.Cut(followers.at(0), followers.at(1));
  cluster_.world().RunFor(seconds(5));
  const liveness::v1::HealthReport report = cluster_.PdLeader()->Leading()->cluster.Health();
  ASSERT_EQ(report.findings_size(), 1);
  EXPECT_EQ(report.findings(0).cause(), "link_cut");
  EXPECT_TRUE(report.findings(0).is_failure());
}

TEST_F(ResignationTest, TheLeaseEndsBeforeTheSuccessorLeads) {
  ASSERT_TRUE(Put("value").ok());
  StoreNode& old = Leader();
  const store::RegionViewPtr view = cluster_.Led().front();
  // The old leader never learns of the election.
  cluster_.network().SetFilter(
      [id = old.id(), term = Term(view->peer->term.load())](const net::Envelope& envelope) {
        return envelope.to_store != id || envelope.message.term <= term;
      });
  old.scheduler().HoldStage("log-writer", true);
  raw().PutAsync("k", "stuck", {}, [](const absl::Status&) {});
  const auto has_successor = [&] {
    return std::ranges::any_of(cluster_.stores(), [&](const auto& node) {
      const store::RegionViewPtr replica = node->core().index().All().front();
      return node.get() != &old && replica->peer->leader.load() == replica->self.id();
    });
  };
  ASSERT_TRUE(cluster_.world().RunUntil(has_successor, seconds(3)));
  EXPECT_FALSE(view->peer->lease.ValidAt(old.scheduler().Now()));
}

}  // namespace
}  // namespace flotilla::sim
