// Which way a client's calls take: around a cut link, and to its own zone.
#include "common/rpc/detours.h"

#include <gmock/gmock.h>

#include "flotilla/client/internal/undetermined.h"
#include "tests/sim/timed_client.h"

namespace flotilla::sim {
namespace {

using std::chrono::seconds;
using ::testing::StartsWith;

class DetoursTest : public TimedClientTest {
 protected:
  pdclient::PdClient& pd() { return cluster_.clients().front()->pd(); }
  std::string ProxyOf(const std::string& server) { return pd().detours()->ProxyOf(server); }
  void CutOffLeader() {
    ASSERT_TRUE(Put("value").ok());
    cluster_.fabric().CutFromClients(Leader().host());
    EXPECT_EQ(Get(), "value");
  }
};

TEST_F(DetoursTest, AStoreIsReachedThroughAnotherUntilItsLinkHeals) {
  CutOffLeader();
  EXPECT_LE(took_ms_, 2500);
  EXPECT_THAT(ProxyOf(Leader().host()), StartsWith("store"));
  // The first check of the direct way must have timed out, or its late answer ends the detour.
  cluster_.world().RunFor(seconds(10));
  cluster_.HealLinks();
  // No write is lost while the way changes.
  for (const env::Instant end = cluster_.world().now() + seconds(7); cluster_.world().now() < end;)
    ASSERT_TRUE(Put("later").ok());
  EXPECT_EQ(ProxyOf(Leader().host()), "");
}

TEST_F(DetoursTest, AnAnswerOnTheOldConnectionPreventsADetour) {
  ASSERT_TRUE(Put("value").ok());
  const std::string leader = Leader().host();
  cluster_.fabric().CutFromClients(leader);
  pd().detours()->OnSilent(leader);
  cluster_.world().RunFor(std::chrono::milliseconds(150));
  pd().detours()->OnReached(leader);
  cluster_.world().RunFor(seconds(3));
  EXPECT_EQ(ProxyOf(leader), "");
  // That answer does not count for the next silence.
  EXPECT_EQ(Get(), "value");
  EXPECT_NE(ProxyOf(leader), "");
}

TEST_F(DetoursTest, AWriteWhoseAnswerIsLostBehindTheProxyIsUndetermined) {
  CutOffLeader();
  const std::string leader = Leader().host();
  const std::string proxy = ProxyOf(leader);
  cluster_.fabric().Cut(leader, proxy);
  const absl::Status status = Time([&](auto done) {
    raw().PutAsync("k", "written", {}, done);
    cluster_.world().RunFor(std::chrono::milliseconds(300));
    cluster_.fabric().Reset(leader, proxy);
  });
  EXPECT_TRUE(client::internal::IsUndetermined(status)) << status;
  EXPECT_EQ(Get(), "written");
}

TEST_F(DetoursTest, AFollowerOfPdIsTheProxyOnlyWhileNoStoreCanBe) {
  for (auto& node : cluster_.stores()) cluster_.fabric().CutFromClients(node->host());
  EXPECT_TRUE(Put("value").ok());
  EXPECT_THAT(ProxyOf(Leader().host()), StartsWith("pd"));
  EXPECT_NE(ProxyOf(Leader().host()), cluster_.PdLeader()->host());
  cluster_.HealLinks();
  cluster_.fabric().CutFromClients(Leader().host());
  cluster_.world().RunFor(seconds(15));
  EXPECT_THAT(ProxyOf(Leader().host()), StartsWith("store"));
}

TEST_F(DetoursTest, TimestampsGoThroughAnotherMember) {
  const auto ask = [&](auto done) {
    pd().GetTimestamps(1, [done](auto got) { done(got.status()); });
  };
  ASSERT_TRUE(Time(ask).ok());
  cluster_.fabric().CutFromClients(cluster_.PdLeader()->host());
  EXPECT_TRUE(Time(ask).ok());
  EXPECT_LE(took_ms_, 2000);
}

TEST_F(DetoursTest, ATunnelServesShortTimeoutsAndSurvivesAnInterruption) {
  const std::string entrance = cluster_.pd()[cluster_.PdLeader() == cluster_.pd()[0].get()]->host();
  for (auto& node : cluster_.stores()) cluster_.fabric().CutFromClients(node->host());
  for (auto& node : cluster_.pd()) {
    if (node->host() != entrance) cluster_.fabric().CutFromClients(node->host());
  }
  ASSERT_TRUE(
      Time([&](auto done) { pd().AllocIds(1, [done](auto id) { done(id.status()); }); }).ok());
  EXPECT_TRUE(Put("value", std::chrono::milliseconds(600)).ok());
  cluster_.fabric().Cut("client1", entrance);
  cluster_.world().RunFor(seconds(10));
  EXPECT_EQ(ProxyOf(Leader().host()), entrance);
}

class ZonesTest : public TimedClientTest {
 protected:
  static Plan WithPreferredMember(Plan plan) {
    plan.pd.replica.host.leader_priority = 1;
    return plan;
  }
  ZonesTest() : TimedClientTest(WithPreferredMember(PlanIn("store3"))) {}
};

TEST_F(ZonesTest, TheNearReplicaAnswersWithTheLatestValueOrIsLeftOut) {
  const std::string near = cluster_.stores()[2]->host();
  ASSERT_NE(Leader().host(), near);
  std::string answerer;
  int sent_nearby = 0;
  cluster_.fabric().SetStreamTap([&](const Endpoint& from, const Endpoint& to, const auto&) {
    if (to.host == "client1") answerer = from.host;
    sent_nearby += from.host == "client1" && to.host == near;
  });
  for (const char* value : {"first", "second"}) {
    ASSERT_TRUE(Put(value).ok());
    EXPECT_EQ(Get(), value);
    EXPECT_EQ(answerer, near);
  }
  cluster_.Cut(Leader().host(), near);
  ASSERT_TRUE(Put("third").ok());
  EXPECT_EQ(Get(), "third");
  EXPECT_LE(took_ms_, 1100);
  sent_nearby = 0;
  EXPECT_EQ(Get(), "third");
  EXPECT_LE(took_ms_, 100);
  EXPECT_EQ(sent_nearby, 0);
  cluster_.fabric().SetStreamTap(nullptr);
}

TEST_F(ZonesTest, ANearReadTakesOneRoundTripToTheLeader) {
  testing::NetworkFaults faults;
  faults.further_delay = [](const net::Envelope&) { return std::chrono::milliseconds(50); };
  cluster_.network().SetFaults(faults);
  // The first read finds a leader that has just woken, and has no lease yet.
  for (const char* value : {"first", "second"}) {
    ASSERT_TRUE(Put(value).ok());
    EXPECT_EQ(Get(), value);
  }
  EXPECT_NEAR(took_ms_, 120, 20);
}

TEST_F(ZonesTest, PdsLeaderReturnsToThePreferredMemberAfterAProbation) {
  PdNode* const preferred = cluster_.pd().front().get();
  EXPECT_EQ(cluster_.PdLeader(), preferred);
  cluster_.Isolate(preferred->host());
  cluster_.world().RunFor(seconds(5));
  cluster_.HealLinks();
  cluster_.world().RunFor(seconds(10));
  EXPECT_NE(cluster_.PdLeader(), preferred);
  cluster_.world().RunFor(seconds(30));
  EXPECT_EQ(cluster_.PdLeader(), preferred);
}

}  // namespace
}  // namespace flotilla::sim
