// Clusters of hosts in the simulator: groups that nobody uses rest, and wake in time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "common/multiraft/host.h"
#include "tests/support/sim_cluster.h"

namespace flotilla::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Kind = KvCommand::Kind;

// An election without rest: the timeout, which is up to twice 10 ticks of 100 ms, twice because two
// may have met, and the votes.
constexpr env::Duration kLongestElection = milliseconds(4200);

class HostHibernationTest : public ::testing::Test {
 protected:
  explicit HostHibernationTest(int regions = 3) : regions_(regions) {}

  void Start(uint64_t seed, uint32_t max_hibernation_ticks = 100'000) {
    SimClusterOptions options{.seed = seed, .regions = regions_, .max_workers = max_workers_};
    options.host.hibernate_after_ticks = 5;
    options.host.max_hibernation_ticks = max_hibernation_ticks;
    cluster_ = std::make_unique<SimCluster>(options);
    for (int region = 1; region <= regions_; ++region) {
      ASSERT_TRUE(cluster_->Put(region, KeyOf(region), ValueOf(region, 1)));
    }
    ASSERT_TRUE(AwaitHibernation());
  }

  static std::string KeyOf(int region) { return fmt::format("r{}", region); }
  // The history tells writes by their values.
  static std::string ValueOf(int region, int version) {
    return fmt::format("v{}.{}", region, version);
  }

  void TransferTo(int store, int region) {
    const RegionId id(region);
    cluster_->store(cluster_->LeaderOf(region))
        .host()
        .TransferLeadership(id, PeerOf(id, StoreId(store)), [](absl::Status) {});
    ASSERT_TRUE(cluster_->world().RunUntil([&] { return cluster_->store(store).IsReadyLeader(id); },
                                           seconds(5)));
  }

  bool IsHibernated(int store) {
    return cluster_->store(store).metrics().ToText().find(
               fmt::format("flotilla_raft_groups_resting {}\n", regions_)) != std::string::npos;
  }
  bool AwaitHibernation() {
    return cluster_->world().RunUntil(
        [this] { return IsHibernated(1) && IsHibernated(2) && IsHibernated(3); }, seconds(20));
  }
  // How long until the region is written again, from now on.
  env::Duration TimeToWrite(int region) {
    const env::Instant start = cluster_->world().now();
    EXPECT_TRUE(cluster_->Put(region, KeyOf(region), ValueOf(region, 2)));
    return cluster_->world().now() - start;
  }
  std::optional<std::string> ValueOn(int store) {
    return cluster_->store(store).Storage(RegionId(1)).Get(KeyOf(1));
  }
  bool HasLease(int store, int region) {
    return cluster_->store(store).Lease(RegionId(region))->ValidAt(cluster_->process(store).Now());
  }

  int max_workers_ = 0;
  const int regions_;
  std::unique_ptr<SimCluster> cluster_;
};

TEST_F(HostHibernationTest, HibernatedGroupsExchangeNothingAndStoresOnePulseAnInterval) {
  Start(1);
  int messages = 0;
  int pulses = 0;
  int probes = 0;
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    ++(net::IsProbe(envelope) ? probes : net::IsPulse(envelope) ? pulses : messages);
    return true;
  });
  cluster_->world().RunFor(seconds(30));
  EXPECT_EQ(messages, 0);
  // 100 heartbeat intervals, three stores that tell two others at most; groups do not count.
  EXPECT_GT(pulses, 300);
  EXPECT_LE(pulses, 606);
  // In every second interval, a probe also takes the connection of the entries.
  EXPECT_LE(probes, 909);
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
  int messages = 0;
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    if (!net::IsPulse(envelope)) ++messages;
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
  EXPECT_EQ(messages, (20 + 1) * 4) << "two appends and two responses each, and for the commit";
}

TEST_F(HostHibernationTest, ManyWritesWakeAGroup) {
  Start(11);
  for (int version = 2; version <= 50; ++version) {
    ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, version)));
    if (version % 10 == 0) cluster_->world().RunFor(milliseconds(100));
  }
  EXPECT_FALSE(IsHibernated(1) || IsHibernated(2) || IsHibernated(3));
}

// The messages to a follower are the entry and, later, the commit index.
TEST_F(HostHibernationTest, LostMessagesOfAHibernatedWriteAreMadeUpFor) {
  for (const int lost : {1, 2}) {
    Start(12);
    const int follower = cluster_->LeaderOf(1) % 3 + 1;
    int sent = 0;
    cluster_->network().SetFilter([&](const net::Envelope& envelope) {
      return net::IsPulse(envelope) || envelope.to_store != StoreId(follower) || ++sent != lost;
    });
    ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, 2)));
    cluster_->world().RunFor(seconds(lost == 1 ? 1 : 3));
    EXPECT_EQ(ValueOn(follower), ValueOf(1, 2)) << lost;
    cluster_->network().SetFilter(nullptr);
    EXPECT_TRUE(AwaitHibernation());
  }
}

// Without heartbeats, that follower would start an election.
TEST_F(HostHibernationTest, AFollowerThatWakesForAWriteWakesItsLeader) {
  Start(13);
  cluster_->world().RunFor(seconds(2));
  const int leader = cluster_->LeaderOf(1);
  const StoreId follower(leader % 3 + 1);
  std::optional<net::Envelope> append;
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    if (!envelope.stays_hibernated || envelope.to_store != follower) return true;
    append = envelope;
    return false;
  });
  ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, 2)));
  // The follower's own notice is lost, so its response has to wake the leader.
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    return envelope.from_store != follower ||
           std::holds_alternative<raft::AppendResponse>(envelope.message.body);
  });
  ASSERT_TRUE(append.has_value() && IsHibernated(leader));
  ASSERT_FALSE(HasLease(leader, 1));
  append->stays_hibernated = false;
  cluster_->store(static_cast<int>(follower.value())).host().Step(*std::move(append));
  cluster_->world().RunFor(milliseconds(50));
  cluster_->network().SetFilter(nullptr);
  EXPECT_TRUE(HasLease(leader, 1));
}

TEST_F(HostHibernationTest, PulsesRenewNoLease) {
  Start(3);
  cluster_->world().RunFor(seconds(2));
  const int leader = cluster_->LeaderOf(1);
  EXPECT_FALSE(HasLease(leader, 1));
  EXPECT_TRUE(cluster_->Read(leader, 1).ok());
  cluster_->world().RunFor(milliseconds(100));
  EXPECT_TRUE(HasLease(leader, 1)) << "it is awake";
}

TEST_F(HostHibernationTest, AGroupThatIsReadUnderTheLeaseStaysAwake) {
  Start(4);
  const int leader = cluster_->LeaderOf(1);
  ASSERT_TRUE(cluster_->Read(leader, 1).ok());
  for (int i = 0; i < 50; ++i) {
    cluster_->world().RunFor(milliseconds(200));
    ASSERT_TRUE(HasLease(leader, 1)) << i;
    cluster_->store(leader).Lease(RegionId(1))->NoteUse();
  }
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

// The store pulses again at once, for other groups, and leads this one no more.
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

TEST_F(HostHibernationTest, AGroupStaysAwakeWhileAMemberIsAwayAndThenHibernates) {
  Start(6);
  const int leader = cluster_->LeaderOf(1);
  const int away = leader % 3 + 1;
  cluster_->Crash(away);
  cluster_->world().RunFor(seconds(5));
  EXPECT_TRUE(HasLease(leader, 1));
  ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, 2)));
  cluster_->Restart(away);
  EXPECT_TRUE(AwaitHibernation());
  EXPECT_EQ(cluster_->store(away).Storage(RegionId(1)).Get(KeyOf(1)), ValueOf(1, 2));
}

// What should have woken it was lost: it looks by itself, in time.
TEST_F(HostHibernationTest, AHibernatedMemberThatWasForgottenWakesByItself) {
  Start(7, /*max_hibernation_ticks=*/400);
  const int leader = cluster_->LeaderOf(1);
  const StoreId deaf(leader % 3 + 1);
  const PeerId peer = PeerOf(RegionId(1), deaf);
  // Its leader's store goes on to pulse.
  TransferTo(leader, 2);
  ASSERT_TRUE(AwaitHibernation());
  // It hears pulses and not a word for its peer.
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
  int messages = 0;
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    if (!net::IsPulse(envelope)) ++messages;
    return true;
  });
  cluster_->world().RunFor(seconds(60));
  cluster_->network().SetFilter(nullptr);
  // Each leader does so after 10 to 20 s: two questions and two answers.
  EXPECT_GE(messages, regions_ * 2 * 4);
  EXPECT_LE(messages, regions_ * 6 * 4);
}

TEST_F(HostHibernationTest, AMemberThatLacksEntriesIgnoresAnOldOffer) {
  Start(8);
  const int leader = cluster_->LeaderOf(1);
  const StoreId behind(leader % 3 + 1);
  net::Envelope offer;
  bool deaf = false;
  cluster_->network().SetFilter([&](const net::Envelope& envelope) {
    const bool is_heartbeat = std::holds_alternative<raft::Heartbeat>(envelope.message.body);
    if (envelope.to_store != behind || envelope.region_id != RegionId(1)) return true;
    if (is_heartbeat && envelope.hibernation.at != Index()) offer = envelope;
    return !deaf || is_heartbeat;
  });
  deaf = true;
  // Heartbeats get through, entries do not: the leader must go on until they are there.
  ASSERT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, 2)));
  cluster_->world().RunFor(seconds(10));
  EXPECT_EQ(offer.hibernation.at, Index()) << "nothing is offered while a member lacks something";
  EXPECT_TRUE(HasLease(leader, 1));
  deaf = false;
  EXPECT_TRUE(AwaitHibernation());
  EXPECT_NE(offer.hibernation.at, Index());
  EXPECT_EQ(cluster_->store(static_cast<int>(behind.value())).Storage(RegionId(1)).Get(KeyOf(1)),
            ValueOf(1, 2));
  cluster_->network().SetFilter(nullptr);
}

class MixedWorkersTest : public HostHibernationTest {
 protected:
  MixedWorkersTest() : HostHibernationTest(12) { max_workers_ = 5; }
};

TEST_F(MixedWorkersTest, StoresWithDifferentNumbersOfWorkersHibernateAndRestart) {
  Start(7);
  for (int round = 0; round < 6; ++round) {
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
