// Clusters of hosts in the simulator: steady groups hibernate, and wake in time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "common/multiraft/host.h"
#include "tests/common/multiraft/hibernated_hosts.h"
#include "tests/support/sim_cluster.h"

namespace flotilla::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Kind = KvCommand::Kind;

TEST_F(HostHibernationTest, HibernatedGroupsExchangeNothingAndStoresAFewProbes) {
  Start(1);
  cluster_->world().RunFor(seconds(1));
  int messages = 0;
  int probes = 0;
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    ++(net::IsProbe(envelope) ? probes : messages);
    return true;
  });
  cluster_->world().RunFor(seconds(30));
  EXPECT_EQ(messages, 0);
  // Each of three stores probes two others in each of 100 intervals, and gets a response. In every
  // second interval, a probe also takes the connection of the entries.
  EXPECT_NEAR(probes, 1500, 15);
  EXPECT_TRUE(IsHibernated(1) && IsHibernated(2) && IsHibernated(3));
  for (int region = 1; region <= regions_; ++region) EXPECT_NE(cluster_->LeaderOf(region), 0);
  cluster_->network().SetFilter(nullptr);
}

TEST_F(HostHibernationTest, TheFirstWriteAndTheFirstReadDoNotWait) {
  Start(2);
  EXPECT_LT(TimeToWrite(1), milliseconds(20));
  const int leader = cluster_->LeaderOf(2);
  const env::Instant start = cluster_->world().now();
  EXPECT_TRUE(cluster_->Read(leader, 2).ok());
  EXPECT_TRUE(cluster_->Read(cluster_->LeaderOf(3) % 3 + 1, 3).ok()) << "of a follower";
  EXPECT_LT(cluster_->world().now() - start, milliseconds(20));
  EXPECT_TRUE(AwaitHibernation()) << "they come to rest again";
  EXPECT_THAT(cluster_->history().violations(), IsEmpty());
}

TEST_F(HostHibernationTest, RareWritesCostNoHeartbeatsAndReachAllMembers) {
  Start(10);
  // The leader tells the commit index once, although its offer has carried it.
  cluster_->world().RunFor(seconds(1));
  int messages = 0;
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    if (!net::IsProbe(envelope)) ++messages;
    return true;
  });
  for (int version = 2; version <= 21; ++version) {
    ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, version)));
    cluster_->world().RunFor(milliseconds(500));
    ASSERT_TRUE(IsHibernated(1) && IsHibernated(2) && IsHibernated(3)) << version;
  }
  cluster_->world().RunFor(seconds(1));
  for (int store = 1; store <= 3; ++store) EXPECT_EQ(ValueOn(store), ValueOf(1, 21));
  cluster_->world().RunFor(seconds(10));
  cluster_->network().SetFilter(nullptr);
  EXPECT_EQ(messages, 20 * 6) << "each follower gets the entry and its commit, and responds once";
}

TEST_F(HostHibernationTest, AGroupHibernatesInTheMidstOfManyWrites) {
  Start(11);
  WakeFollower(cluster_->LeaderOf(1) % 3 + 1);
  int heartbeats = 0;
  for (int version = 2; version <= 1000; ++version) {
    ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, version)));
    cluster_->world().RunFor(milliseconds(5));
    if (version != 500) continue;
    Lose([&](const net::Envelope& envelope) {
      heartbeats += std::holds_alternative<raft::Heartbeat>(envelope.message.body);
      return false;
    });
  }
  EXPECT_EQ(heartbeats, 0);
  cluster_->network().SetFilter(nullptr);
  cluster_->world().RunFor(milliseconds(1500));
  for (int store = 1; store <= 3; ++store) EXPECT_EQ(ValueOn(store), ValueOf(1, 1000));
}

// The messages to a follower are the entry and, later, the commit index.
TEST_F(HostHibernationTest, LostMessagesOfAHibernatedWriteAreMadeUpFor) {
  for (const int lost : {1, 2}) {
    Start(12);
    cluster_->world().RunFor(seconds(1));
    const int follower = cluster_->LeaderOf(1) % 3 + 1;
    int sent = 0;
    cluster_->network().SetFilter([&](const net::Envelope& envelope) {
      return net::IsProbe(envelope) || envelope.to_store != StoreId(follower) || ++sent != lost;
    });
    ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, 2)));
    cluster_->world().RunFor(seconds(lost == 1 ? 1 : 3));
    EXPECT_EQ(ValueOn(follower), ValueOf(1, 2)) << lost;
    cluster_->network().SetFilter(nullptr);
    EXPECT_TRUE(AwaitHibernation());
  }
}

TEST_F(HostHibernationTest, TheLeaseLastsWithoutHeartbeatsAndReadsWakeNoMember) {
  Start(4);
  const int leader = cluster_->LeaderOf(1);
  for (int i = 0; i < 200; ++i) {
    cluster_->world().RunFor(milliseconds(70));
    ASSERT_TRUE(HasLease(leader, 1)) << i;
    ASSERT_TRUE(cluster_->Read(i % 3 + 1, 1).ok());
    ASSERT_TRUE(AreAllHibernated()) << i;
  }
}

TEST_F(HostHibernationTest, AFollowerThatWakesIsNotLeftToStartAnElection) {
  Start(13);
  const int leader = cluster_->LeaderOf(1);
  bool has_campaigned = false;
  Lose([&](const net::Envelope& envelope) {
    has_campaigned |= std::holds_alternative<raft::VoteRequest>(envelope.message.body);
    return false;
  });
  WakeFollower(leader % 3 + 1);
  cluster_->world().RunFor(seconds(5));
  cluster_->network().SetFilter(nullptr);
  EXPECT_FALSE(has_campaigned);
  EXPECT_TRUE(AreAllHibernated());
}

TEST_F(HostHibernationTest, TheLeaseEndsBeforeTheOthersElectALeader) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Start(seed);
    cluster_->world().RunFor(milliseconds(1000 + 37 * seed));
    const int leader = cluster_->LeaderOf(1);
    cluster_->network().Isolate(StoreId(leader));
    EXPECT_FALSE(HasLeaseBesideSuccessor(leader)) << seed;
  }
}

// Until then it takes writes that it cannot commit, and its clients do not look for another leader.
TEST_F(HostHibernationTest, ALeaderThatIsCutOffStepsDownAsSoonAsWithoutHibernation) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Start(seed);
    cluster_->world().RunFor(milliseconds(1000 + 37 * seed));
    const int leader = cluster_->LeaderOf(1);
    const auto has_stepped_down = [&] {
      return !cluster_->store(leader).IsReadyLeader(RegionId(1));
    };
    cluster_->network().Isolate(StoreId(leader));
    EXPECT_FALSE(cluster_->world().RunUntil(has_stepped_down, milliseconds(1500))) << seed;
    EXPECT_TRUE(cluster_->world().RunUntil(has_stepped_down, milliseconds(600))) << seed;
  }
}

// The sessions last all the while.
TEST_F(HostHibernationTest, FollowersThatHaveWokenSupportNoLeaseAndKeepTheirLastPromise) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Start(seed);
    cluster_->world().RunFor(milliseconds(2000 + 37 * seed));
    const int leader = cluster_->LeaderOf(1);
    Lose([store = StoreId(leader)](const net::Envelope& envelope) {
      return !net::IsProbe(envelope) &&
             (envelope.from_store == store || envelope.to_store == store);
    });
    for (const int follower : {leader % 3 + 1, (leader + 1) % 3 + 1}) WakeFollower(follower);
    EXPECT_FALSE(HasLeaseBesideSuccessor(leader)) << seed;
  }
}

TEST_F(HostHibernationTest, AnAgreementThatItsDepartureHasOvertakenDoesNotCount) {
  Start(14);
  const int leader = cluster_->LeaderOf(1);
  std::vector<net::Envelope> agreements;
  Lose([&](const net::Envelope& envelope) {
    if (envelope.to_store != StoreId(leader) || envelope.session_epoch == 0) return false;
    agreements.push_back(envelope);
    return true;
  });
  WakeFollower(leader % 3 + 1);
  ASSERT_TRUE(cluster_->world().RunUntil([&] { return agreements.size() == 2; }, seconds(5)));
  bool has_withdrawn = false;
  bool offers_again = false;
  Lose([&, store = StoreId(leader)](const net::Envelope& envelope) {
    if (envelope.from_store == store &&
        std::holds_alternative<raft::Heartbeat>(envelope.message.body)) {
      has_withdrawn |= envelope.session_epoch == 0;
      offers_again = has_withdrawn && envelope.session_epoch != 0;
    }
    return !net::IsProbe(envelope) && (envelope.from_store == store || envelope.to_store == store);
  });
  for (const int follower : {leader % 3 + 1, (leader + 1) % 3 + 1}) WakeFollower(follower);
  ASSERT_TRUE(cluster_->world().RunUntil([&] { return offers_again; }, seconds(2)));
  for (const net::Envelope& agreement : agreements) cluster_->store(leader).host().Step(agreement);
  EXPECT_FALSE(HasLeaseBesideSuccessor(leader));
}

// Its TimeoutNow may still arrive.
TEST_F(HostHibernationTest, AfterAFailedTransferTheSessionsGiveNoLease) {
  Start(15);
  const int leader = cluster_->LeaderOf(1);
  Lose([](const net::Envelope& envelope) {
    return std::holds_alternative<raft::TimeoutNow>(envelope.message.body);
  });
  cluster_->store(leader).host().TransferLeadership(
      RegionId(1), PeerOf(RegionId(1), StoreId(leader % 3 + 1)), [](absl::Status) {});
  cluster_->world().RunFor(seconds(5));
  ASSERT_TRUE(AreAllHibernated());
  EXPECT_FALSE(HasLease(leader, 1));
}

TEST_F(HostHibernationTest, ARemovedVoterSupportsNoLease) {
  Start(16);
  const int leader = cluster_->LeaderOf(1);
  const StoreId removed(leader % 3 + 1);
  Lose([removed](const net::Envelope& envelope) {
    return envelope.to_store == removed && envelope.region_id == RegionId(1);
  });
  raft::ConfChange removal;
  removal.steps = {{raft::ConfChangeStep::Type::kRemove, PeerOf(RegionId(1), removed)}};
  ASSERT_TRUE(cluster_->ProposeConfChange(leader, 1, removal).ok());
  cluster_->network().Isolate(StoreId((leader + 1) % 3 + 1));
  cluster_->world().RunFor(milliseconds(850));
  EXPECT_FALSE(HasLease(leader, 1));
}

TEST_F(HostHibernationTest, AnotherLeaderComesAsSoonAsWithoutHibernation) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    SCOPED_TRACE(seed);
    Start(seed);
    const int victim = cluster_->LeaderOf(1);
    cluster_->world().RunFor(milliseconds(100 * seed));
    cluster_->Crash(victim);
    EXPECT_LT(TimeToWrite(1), kLongestElection);
    EXPECT_THAT(cluster_->history().violations(), IsEmpty());
  }
}

// Its network is well, but it would send no heartbeats.
TEST_F(HostHibernationTest, AWorkerThatStandsStillLosesItsRegions) {
  Start(5);
  const int victim = cluster_->LeaderOf(1);
  cluster_->process(victim).HoldStage("raft-0", true);
  EXPECT_TRUE(cluster_->world().RunUntil(
      [&] {
        for (int store = 1; store <= 3; ++store) {
          if (store != victim && cluster_->store(store).IsReadyLeader(RegionId(1))) return true;
        }
        return false;
      },
      kLongestElection));
  cluster_->process(victim).HoldStage("raft-0", false);
  EXPECT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, 2)));
  EXPECT_TRUE(AwaitHibernation());
}

// The store probes again at once, and leads this one no more.
TEST_F(HostHibernationTest, ARestartedLeaderIsNotTakenForTheOneBefore) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    Start(seed);
    const int victim = cluster_->LeaderOf(1);
    cluster_->Crash(victim);
    cluster_->Restart(victim);
    EXPECT_TRUE(
        cluster_->world().RunUntil([&] { return cluster_->LeaderOf(1) != 0; }, kLongestElection));
    EXPECT_TRUE(AwaitHibernation());
    EXPECT_TRUE(cluster_->WaitForEqualApplied(1));
  }
}

TEST_F(HostHibernationTest, AGroupHibernatesWithoutAnAbsentMemberAndWakesWhenItReturns) {
  Start(6);
  const int leader = cluster_->LeaderOf(1);
  const int away = leader % 3 + 1;
  cluster_->Crash(away);
  cluster_->world().RunFor(seconds(8));
  int heartbeats = 0;
  Lose([&](const net::Envelope& envelope) {
    heartbeats += std::holds_alternative<raft::Heartbeat>(envelope.message.body);
    return false;
  });
  for (int version = 2; version <= 10; ++version) {
    EXPECT_TRUE(HasLease(leader, 1));
    ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, version)));
    cluster_->world().RunFor(seconds(1));
  }
  EXPECT_EQ(heartbeats, 0);
  cluster_->network().SetFilter(nullptr);
  cluster_->Restart(away);
  // It does not have to campaign first, which a learner never would.
  EXPECT_TRUE(cluster_->world().RunUntil([&] { return ValueOn(away) == ValueOf(1, 10); },
                                         milliseconds(950)));
  EXPECT_TRUE(AwaitHibernation());
}

TEST_F(HostHibernationTest, ANewLearnerThatWasCutOffGetsItsSnapshotWhenItReturns) {
  SimClusterOptions options{.seed = 6, .stores = 4};
  options.host.hibernate_after_ticks = 5;
  options.host.max_hibernation_ticks = 100'000;
  SimCluster cluster(options);
  ASSERT_TRUE(cluster.Put(1, "k", "v"));
  cluster.network().Isolate(StoreId(4));
  raft::ConfChange change;
  change.steps = {{raft::ConfChangeStep::Type::kAddLearner, PeerOf(RegionId(1), StoreId(4))}};
  ASSERT_TRUE(cluster.ProposeConfChange(cluster.WaitForLeader(1), 1, change).ok());
  cluster.world().RunFor(seconds(20));
  cluster.network().Heal();
  EXPECT_TRUE(cluster.world().RunUntil(
      [&] { return cluster.store(4).Storage(RegionId(1)).Get("k") == "v"; }, seconds(5)));
}

TEST_F(HostHibernationTest, AnAbsentVoterSupportsNoLease) {
  Start(6);
  const int leader = cluster_->LeaderOf(1);
  cluster_->Crash(leader % 3 + 1);
  cluster_->world().RunFor(seconds(8));
  ASSERT_TRUE(IsHibernated(leader) && HasLease(leader, 1));
  cluster_->network().Isolate(StoreId(leader));
  cluster_->world().RunFor(milliseconds(820));
  EXPECT_FALSE(HasLease(leader, 1));
}

// What should have woken it was lost: it looks by itself, in time.
TEST_F(HostHibernationTest, AHibernatedMemberThatWasForgottenWakesByItself) {
  Start(7, /*max_hibernation_ticks=*/400);
  const int leader = cluster_->LeaderOf(1);
  const StoreId deaf(leader % 3 + 1);
  const PeerId peer = PeerOf(RegionId(1), deaf);
  // The session with its leader's store lasts.
  TransferTo(leader, 2);
  ASSERT_TRUE(AwaitHibernation());
  // It gets probes, and no message for its peer.
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    return envelope.to_store != deaf || envelope.region_id != RegionId(1);
  });
  raft::ConfChange removal;
  removal.steps = {{raft::ConfChangeStep::Type::kRemove, peer}};
  ASSERT_TRUE(cluster_->ProposeConfChange(leader, 1, removal).ok());
  cluster_->world().RunFor(seconds(1));
  bool speaks = false;
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    speaks |= envelope.from_store == deaf && envelope.region_id == RegionId(1);
    return true;
  });
  cluster_->world().RunFor(seconds(15));
  EXPECT_FALSE(speaks) << "it should still rest";
  EXPECT_TRUE(cluster_->world().RunUntil([&] { return speaks; }, seconds(30)));
  cluster_->network().SetFilter(nullptr);
}

// In one round of heartbeats, after which all go on resting.
TEST_F(HostHibernationTest, NowAndThenALeaderLooksAfterTheOthers) {
  Start(9, /*max_hibernation_ticks=*/400);
  cluster_->world().RunFor(seconds(1));
  int messages = 0;
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    if (!net::IsProbe(envelope)) ++messages;
    return true;
  });
  cluster_->world().RunFor(seconds(60));
  cluster_->network().SetFilter(nullptr);
  // Each leader does so after 10 to 20 s: two questions and two answers.
  EXPECT_GE(messages, regions_ * 2 * 4);
  EXPECT_LE(messages, regions_ * 6 * 4);
}

TEST_F(HostHibernationTest, AGroupStaysAwakeWhileAMemberLacksEntries) {
  Start(8);
  const int leader = cluster_->LeaderOf(1);
  const int behind = leader % 3 + 1;
  Lose([behind](const net::Envelope& envelope) {
    return envelope.to_store == StoreId(behind) &&
           std::holds_alternative<raft::AppendRequest>(envelope.message.body);
  });
  ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, 2)));
  cluster_->world().RunFor(seconds(1));
  EXPECT_FALSE(cluster_->world().RunUntil([&] { return IsHibernated(leader); }, seconds(10)));
  cluster_->network().SetFilter(nullptr);
  EXPECT_TRUE(AwaitHibernation());
  EXPECT_EQ(ValueOn(behind), ValueOf(1, 2));
}

class MixedWorkersTest : public HostHibernationTest {
 protected:
  MixedWorkersTest() : HostHibernationTest(12) { max_workers_ = 5; }
};

TEST_F(MixedWorkersTest, StoresWithDifferentNumbersOfWorkersHibernateAndRestart) {
  Start(7);
  for (int round = 0; round < 6; ++round) {
    cluster_->world().RunFor(seconds(1));
    const auto sent = [&] { return cluster_->Inspect(1, 1 + round)->messages_sent; };
    const multiraft::MessageCounts before = sent();
    cluster_->world().RunFor(seconds(5));
    EXPECT_EQ(sent(), before);
    for (const int store : {1, 2, 3}) EXPECT_TRUE(IsHibernated(store)) << store;
    const int victim = 1 + round % 3;
    cluster_->Crash(victim);
    for (int region = 1; region <= 12; ++region) {
      ASSERT_TRUE(cluster_->Put(region, KeyOf(region), ValueOf(region, 2 + round), seconds(6)));
    }
    cluster_->Restart(victim);
    ASSERT_TRUE(AwaitHibernation());
  }
  EXPECT_THAT(cluster_->history().violations(), IsEmpty());
}

}  // namespace
}  // namespace flotilla::testing
