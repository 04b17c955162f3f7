// Clients contend for one lock while servers and links fail.
#include <gtest/gtest.h>

#include "client/sdk/lease_contender.h"
#include "tests/sim/timed_client.h"

namespace flotilla::sim {
namespace {

using client::Lease;
using std::chrono::seconds;

constexpr seconds kLease(10);

struct Contender {
  bool holds() const { return lease != nullptr && lease->Left() > env::Duration::zero(); }

  ClientNode* node;
  bool is_waiting = false;
  std::shared_ptr<Lease> lease = nullptr;
};

// It checks at each step that there is one holder at most, and at each grant that tokens grow.
class Contest {
 public:
  explicit Contest(uint64_t seed) : cluster_(PlanOf(seed)) {
    CHECK_OK(base::SetLogLevel("error"));
    CHECK_OK(cluster_.Start());
    cluster_.world().RunFor(seconds(10));
    for (const auto& node : cluster_.clients()) contenders_.push_back({node.get()});
  }

  void RunFor(env::Duration time) {
    for (Contender& one : contenders_) Contend(one);
    const auto has_two = [this] {
      return std::ranges::count_if(contenders_, &Contender::holds) > 1;
    };
    EXPECT_FALSE(cluster_.world().RunUntil(has_two, time));
  }
  Contender* holder() {
    const auto found = std::ranges::find_if(contenders_, &Contender::holds);
    return found == contenders_.end() ? nullptr : &*found;
  }
  Cluster& cluster() { return cluster_; }
  uint64_t token() const { return token_; }

 private:
  static Plan PlanOf(uint64_t seed) {
    Plan plan = Plan::WithDefaults(seed);
    plan.clients = 3;
    return plan;
  }
  void Contend(Contender& one) {
    if (one.holds() || std::exchange(one.is_waiting, true)) return;
    client::AcquireLease(static_cast<client::Core*>(one.node->raw().core()),
                         {"lock", kLease, seconds(60)},
                         [this, &one](absl::StatusOr<std::shared_ptr<Lease>> lease) {
                           one.is_waiting = false;
                           if (!lease.ok()) return;
                           EXPECT_GT((*lease)->token(), std::exchange(token_, (*lease)->token()));
                           one.lease = *std::move(lease);
                         });
  }

  // The cluster's end calls them back.
  std::vector<Contender> contenders_;
  uint64_t token_ = 0;
  Cluster cluster_;
};

TEST(LeaseTest, TheHolderKeepsTheLockThroughAFrozenStoreAndLosesItWhenCutOff) {
  Contest contest(1);
  Cluster& cluster = contest.cluster();
  contest.RunFor(seconds(3));
  const Contender* const first = contest.holder();
  ASSERT_NE(first, nullptr);
  const uint64_t token = contest.token();
  cluster.StoreOf(StoreId(cluster.Led().back()->self.store_id()))->scheduler().Pause();
  contest.RunFor(3 * kLease);
  EXPECT_EQ(contest.holder(), first);
  EXPECT_EQ(contest.token(), token);
  cluster.Isolate(first->node->host());
  contest.RunFor(kLease + seconds(2));
  EXPECT_NE(contest.holder(), nullptr);
  EXPECT_GT(contest.token(), token);
  EXPECT_TRUE(cluster.HealAll().ok());
}

// Each of its two clients takes the lock when it is told to.
class LeaseStepsTest : public TimedClientTest {
 protected:
  using Outcome = std::optional<absl::StatusOr<std::shared_ptr<Lease>>>;

  void Begin(size_t client, seconds length, std::chrono::milliseconds wait, Outcome& outcome) {
    client::AcquireLease(static_cast<client::Core*>(cluster_.clients()[client]->raw().core()),
                         {"lock", length, wait, "client" + std::to_string(client)},
                         [&outcome](auto lease) { outcome = std::move(lease); });
  }
  // Sets `took_ms_`.
  void Await(const Outcome& outcome) {
    const env::Instant began = cluster_.world().now();
    CHECK(cluster_.world().RunUntil([&] { return outcome.has_value(); }, seconds(100)));
    took_ms_ = env::Millis(cluster_.world().now() - began);
  }
  absl::StatusOr<std::shared_ptr<Lease>> Take(size_t client, seconds length,
                                              std::chrono::milliseconds wait = {}) {
    Outcome outcome;
    Begin(client, length, wait, outcome);
    Await(outcome);
    return *outcome;
  }
  void RunFor(env::Duration time) { cluster_.world().RunFor(time); }
};

TEST_F(LeaseStepsTest, AFailureKeepsItsWaitAndLeavesNothingBehind) {
  ASSERT_EQ(Put("v"), absl::OkStatus());
  FreezePd();
  EXPECT_FALSE(Take(0, seconds(600), seconds(1)).ok());
  EXPECT_LT(took_ms_, 2000);
  ASSERT_EQ(cluster_.HealAll(), absl::OkStatus());
  RunFor(seconds(4));
  EXPECT_EQ(Take(1, kLease).status(), absl::OkStatus());
  for (auto& node : cluster_.stores()) node->scheduler().Pause();
  EXPECT_FALSE(Take(0, kLease, std::chrono::milliseconds(500)).ok());
  EXPECT_LT(took_ms_, 1000);
}

TEST_F(LeaseStepsTest, AWaiterKeepsItsWaitIfTheStoresFreezeMeanwhile) {
  const auto held = Take(0, seconds(600));
  Outcome refused;
  Begin(1, kLease, seconds(2), refused);
  RunFor(seconds(1));
  for (auto& node : cluster_.stores()) node->scheduler().Pause();
  Await(refused);
  EXPECT_TRUE(absl::IsAborted(refused->status())) << refused->status();
  EXPECT_LT(took_ms_, 2000);
}

TEST_F(LeaseStepsTest, ARefusalNamesTheHolder) {
  const auto held = Take(0, kLease);
  EXPECT_EQ(Take(1, kLease).status(),
            absl::AbortedError("the lock is held by another client, client0"));
}

TEST_F(LeaseStepsTest, AWaiterGetsTheLockWithinRoundTripsOfItsRelease) {
  std::shared_ptr<Lease> held = Take(0, kLease).value();
  for (size_t turn = 1; turn <= 8; ++turn) {
    Outcome next;
    Begin(turn % 2, kLease, seconds(60), next);
    RunFor(std::chrono::milliseconds(4000 + 311 * turn));
    ASSERT_FALSE(next.has_value());
    held->Release([](const absl::Status&) {});
    Await(next);
    EXPECT_LT(took_ms_, 20) << turn;
    held = next->value();
  }
}

TEST_F(LeaseStepsTest, AReleaseWakesOneOfManyWaiters) {
  const std::shared_ptr<Lease> held = Take(0, seconds(600)).value();
  std::vector<Outcome> waiters(20);
  for (Outcome& one : waiters) Begin(1, seconds(600), seconds(2), one);
  RunFor(std::chrono::milliseconds(500));
  const auto reads = [this] {
    uint64_t keys = 0;
    for (const store::RegionViewPtr& view : cluster_.Led()) keys += view->peer->traffic.keys_read;
    return keys;
  };
  const uint64_t before = reads();
  held->Release([](const absl::Status&) {});
  RunFor(std::chrono::milliseconds(500));
  EXPECT_LT(reads() - before, 10u);
  RunFor(seconds(3));
  EXPECT_EQ(std::ranges::count_if(waiters, [](const Outcome& one) { return one.value().ok(); }), 1);
}

TEST_F(LeaseStepsTest, ALeaseOutlastsSlowRenewals) {
  const std::shared_ptr<Lease> held = Take(0, seconds(3)).value();
  // A renewal takes longer than a fifth of the lease.
  for (auto& node : cluster_.stores())
    node->scheduler().SlowStage("log-writer", std::chrono::milliseconds(800));
  RunFor(seconds(20));
  EXPECT_GT(held->Left(), env::Duration::zero());
}

TEST_F(LeaseStepsTest, TheHolderLearnsOfALossBeforeAnotherGetsTheLock) {
  const std::shared_ptr<Lease> held = Take(0, kLease).value();
  std::vector<bool> ends;
  for (int i = 0; i < 2; ++i) held->OnEnd([&ends](bool is_lost) { ends.push_back(is_lost); });
  RunFor(2 * kLease);
  EXPECT_EQ(ends, std::vector{false});
  cluster_.Isolate(cluster_.clients()[0]->host());
  const std::shared_ptr<Lease> next = Take(1, kLease, seconds(60)).value();
  EXPECT_LT(took_ms_, 10'100);
  EXPECT_EQ(ends, (std::vector{false, true}));
  next->OnEnd([&ends](bool is_lost) { ends.push_back(is_lost); });
  next->Release([](const absl::Status&) {});
  RunFor(2 * kLease);
  EXPECT_EQ(ends, (std::vector{false, true, false}));
}

TEST(LeaseTest, ThereIsOneHolderAtATimeWithEverGreaterTokens) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    Contest contest(seed);
    Cluster& cluster = contest.cluster();
    env::Random random(seed);
    const auto any = [&random](const auto& nodes) {
      return nodes[random.Uniform(nodes.size())]->host();
    };
    for (int step = 0; step < 25; ++step) {
      Contender* const holder = contest.holder();
      const uint64_t event = random.Uniform(7);
      if (event == 0 && holder != nullptr) holder->lease->Release([](const absl::Status&) {});
      if (event == 1 && holder != nullptr) cluster.Isolate(holder->node->host());
      if (event == 2) cluster.Isolate(any(cluster.stores()));
      // Requests arrive, but their answers do not.
      if (event == 3) cluster.Cut(any(cluster.stores()), any(cluster.clients()));
      if (event == 4) cluster.Isolate(any(cluster.pd()));
      if (event >= 5) cluster.HealLinks();
      contest.RunFor(std::chrono::milliseconds(random.Uniform(6000)));
    }
    ASSERT_TRUE(cluster.HealAll().ok());
    for (int i = 0; i < 6; ++i) contest.RunFor(seconds(5));
    EXPECT_NE(contest.holder(), nullptr);
  }
}

}  // namespace
}  // namespace flotilla::sim
