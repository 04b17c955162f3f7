#include "common/multiraft/store_liveness.h"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <vector>

namespace flotilla::multiraft {
namespace {

// The first store leads, and the second one follows.
class StoreLivenessTest : public ::testing::Test {
 protected:
  struct Store {
    explicit Store(uint64_t number) : id(number) { Restart(); }
    void Restart() {
      liveness.emplace(&config, &metrics, env::Random(100 * id.value() + ++starts));
      liveness->Tick(true);
    }
    std::optional<SessionState> Session() {
      const std::vector<SessionState> sessions = liveness->TakeSessions(0);
      return sessions.empty() ? std::nullopt : std::optional(sessions.front());
    }

    const StoreId id;
    uint64_t starts = 0;
    HostConfig config;
    metrics::Registry registry;
    HostMetrics metrics{registry};
    std::optional<StoreLiveness> liveness;
  };

  StoreLivenessTest() { Exchange(2); }

  void Ticks(int count) {
    for (int i = 0; i < count; ++i) {
      now_ += leader_.config.tick_interval;
      leader_.liveness->Tick(true);
      follower_.liveness->Tick(true);
    }
  }
  liveness::v1::SupportResponse Ask(Store& from, Store& to) {
    return to.liveness->OnRequest(from.id, from.liveness->Request(to.id, now_).value(), now_)
        .value();
  }
  void Receive(const liveness::v1::SupportResponse& response) {
    leader_.liveness->OnResponse(follower_.id, response, now_);
  }
  void Exchange(int times) {
    for (int i = 0; i < times; ++i) {
      Ticks(3);
      Receive(Ask(leader_, follower_));
      follower_.liveness->OnResponse(leader_.id, Ask(follower_, leader_), now_);
    }
  }

  env::Instant now_;
  Store leader_{1};
  Store follower_{2};
};

TEST_F(StoreLivenessTest, SupportCountsFromTheRequestAndForTheShorterLease) {
  follower_.config.election_timeout_ticks = 8;
  Ticks(3);
  const env::Instant asked = now_;
  const auto response = Ask(leader_, follower_);
  now_ += std::chrono::seconds(5);
  Receive(response);
  EXPECT_EQ(leader_.Session().value().supported_until, asked + follower_.config.LeaseLength());
}

TEST_F(StoreLivenessTest, ARestartedPartnerExtendsNothingOfTheOldSession) {
  const SessionState old = leader_.Session().value();
  follower_.Restart();
  for (int i = 0; i < 4; ++i) {
    Exchange(1);
    const std::optional<SessionState> session = leader_.Session();
    if (session.has_value() && session->epoch == old.epoch) {
      EXPECT_EQ(session->supported_until, old.supported_until);
    }
  }
  EXPECT_EQ(leader_.Session().value().supported_until, now_ + leader_.config.LeaseLength());
}

TEST_F(StoreLivenessTest, ASessionEndsAfterAnElectionTimeoutOfRepeatedRequests) {
  Ticks(1);
  const env::Instant asked = now_;
  const auto request = leader_.liveness->Request(follower_.id, now_).value();
  const SessionState session = follower_.Session().value();
  for (int tick = 0; tick < 10; ++tick) {
    EXPECT_TRUE(follower_.Session().has_value()) << tick;
    follower_.liveness->OnRequest(leader_.id, request, now_);
    Ticks(1);
  }
  EXPECT_FALSE(follower_.Session().has_value());
  Exchange(1);
  EXPECT_EQ(follower_.liveness->Depart(*session.promise, {RegionId(7), 1}),
            asked + follower_.config.PromiseLength());
}

TEST_F(StoreLivenessTest, ADepartureArrivesOnceAndNoLaterThanAnyPromiseAfterIt) {
  const SessionState session = follower_.Session().value();
  EXPECT_EQ(follower_.liveness->Depart(*session.promise, {RegionId(7), 4}),
            now_ + follower_.config.PromiseLength());
  Ticks(3);
  const auto late = Ask(leader_, follower_);
  Exchange(1);
  const std::vector<Departure> departures = leader_.Session().value().departures;
  ASSERT_EQ(departures.size(), 1u);
  EXPECT_EQ(departures[0].region_id, RegionId(7));
  EXPECT_EQ(departures[0].round, 4u);
  Receive(late);
  Exchange(1);
  EXPECT_TRUE(leader_.Session().value().departures.empty());
  EXPECT_TRUE(session.promise->departed.empty());
}

TEST_F(StoreLivenessTest, TooManyDeparturesEndTheSession) {
  const SessionState session = follower_.Session().value();
  for (size_t i = 0; i <= StoreLiveness::kMaxDepartures; ++i)
    follower_.liveness->Depart(*session.promise, {RegionId(7), 1});
  Ticks(1);
  EXPECT_FALSE(follower_.Session().has_value());
}

TEST_F(StoreLivenessTest, AStoreThatDoesNotTakePartNeitherRequestsNorGivesSupport) {
  follower_.liveness->Tick(false);
  EXPECT_FALSE(follower_.liveness->Request(leader_.id, now_).has_value());
  const auto request = leader_.liveness->Request(follower_.id, now_).value();
  EXPECT_FALSE(follower_.liveness->OnRequest(leader_.id, request, now_).has_value());
}

}  // namespace
}  // namespace flotilla::multiraft
