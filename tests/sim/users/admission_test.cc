// Two keyspaces share a store whose syncs take 2 to 30 ms. At no moment may a
// write wait while there is room for it.
#include <algorithm>
#include <deque>

#include "tests/sim/users/users_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;

constexpr env::Duration kTick = std::chrono::microseconds(100);

// Without it, virtual time jumps to the cluster's next timer, beyond the end of a sync.
class Ticker final : public env::Stage {
 public:
  explicit Ticker(testing::SimWorld* world) : scheduler_(world) {
    scheduler_.Add(this);
    scheduler_.Start();
  }
  std::string_view name() const override { return "ticker"; }
  bool RunOnce() override {
    next_ = scheduler_.Now() + kTick;
    return false;
  }
  std::optional<env::Instant> next_deadline() const override { return next_; }

 private:
  testing::SimScheduler scheduler_;
  env::Instant next_;
};

class AdmissionTest : public UsersClusterTest {
 protected:
  // It keeps so many requests in flight.
  struct Team {
    char keyspace;
    int concurrency;
    bool reads = false;
    int in_flight = 0;
    int served = 0;
    env::Duration longest = {};
  };

  // About 25 writes fit.
  void Adjust(Plan& plan) override {
    UsersClusterTest::Adjust(plan);
    plan.store.core.writes = {.min_bytes = 16 << 10, .max_bytes = 16 << 10};
  }
  void SetUp() override {
    UsersClusterTest::SetUp();
    store_ = &Leader(Key("a"));
    MoveLeader(Key("a", 2), *store_);
    txn_ = Begin(Key("a"));
    Read(Key("a"));
  }

  Team& Add(Team team) { return teams_.emplace_back(team); }
  void RunSyncs(int count) {
    Ticker ticker(&cluster_->world());
    const store::WriteQueue& queue = *store_->core().entrance().parts().writes;
    const auto waits_in_vain = [&] {
      // A new write would set the queue in motion, and so hide the fault.
      if (queue.WaitsInVain()) return true;
      for (Team& team : teams_) {
        const int missing = team.concurrency - team.in_flight;
        for (int i = 0; i < missing; ++i) SendFor(team);
      }
      most_waiting_ = std::max(most_waiting_, queue.waiting_writes());
      return queue.WaitsInVain();
    };
    for (int i = 0; i < 2 * count; ++i) {
      const bool syncs = i % 2 == 0;
      for (const auto& store : cluster_->stores())
        store->scheduler().HoldStage("log-writer", syncs);
      for (uint64_t left = 10 * (syncs ? random_.Between(2, 30) : 1); left > 0; --left) {
        ASSERT_FALSE(waits_in_vain());
        RunFor(kTick);
      }
    }
  }
  void TearDown() override {
    for (Team& team : teams_) EXPECT_TRUE(RunUntil([&] { return team.in_flight == 0; }));
    UsersClusterTest::TearDown();
  }

  size_t most_waiting_ = 0;

 private:
  void SendFor(Team& team) {
    const std::string key = Key(absl::StrCat("a", ++sent_), team.keyspace);
    txn_.primary = key;
    team.reads ? Enter(team, "tikvpb.Tikv/KvGet", Get(key, txn_.start_ts))
               : Enter(team, "tikvpb.Tikv/KvPrewrite", txn_.Prewrite({key}, "v"));
  }
  template <typename Request>
  void Enter(Team& team, const char* method, Request request) {
    Address(*store_, FirstKeyOf(request), *request.mutable_context());
    auto call = std::make_shared<Exchange<Request>>();
    call->request = std::move(request);
    ++team.in_flight;
    auto done = [this, &team, call, came = now()](const absl::Status&) {
      EXPECT_TRUE(IsOk(call->response));
      --team.in_flight;
      ++team.served;
      team.longest = std::max(team.longest, now() - came);
    };
    store_->server().FindUnary(method)->Handle(call->request, &call->response,
                                               std::chrono::seconds(20), {done});
  }

  StoreNode* store_ = nullptr;
  Txn txn_;
  env::Random random_{1};
  std::deque<Team> teams_;
  int sent_ = 100'000;
};

TEST_F(AdmissionTest, BelowCapacityANeighbourMakesNothingWait) {
  const Team& writer = Add({1, 15});
  Add({2, 1});
  RunSyncs(50);
  EXPECT_GT(writer.served, 500);
  EXPECT_EQ(most_waiting_, 0U);
}

TEST_F(AdmissionTest, AFloodDelaysNoReadAndALightWriterByNoFurtherSync) {
  const Team& flood = Add({1, 400});
  const Team& reader = Add({1, 1, /*reads=*/true});
  const Team& light = Add({2, 1});
  RunSyncs(50);
  EXPECT_GT(flood.longest, milliseconds(100));
  EXPECT_EQ(reader.longest, env::Duration::zero());
  EXPECT_LT(light.longest, milliseconds(33));
}

TEST_F(AdmissionTest, TwoFloodsGetEqualPartsHoweverLargeTheyAre) {
  const Team& small = Add({1, 50});
  const Team& large = Add({2, 400});
  RunSyncs(50);
  EXPECT_NEAR(1.0 * small.served / (small.served + large.served), 0.5, 0.03);
}

}  // namespace
}  // namespace flotilla::sim
