// PD loses the disks of most members, or of all, and goes on from what is left: no id or timestamp
// is given out twice, and nothing that is left anywhere is forgotten.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "pd/leader/leadership.h"
#include "pd/recovery/recovered_state.h"
#include "pd/recovery/recovery_api.h"
#include "tests/pd/sim/pd_cluster.h"

namespace flotilla::pd {
namespace {

using membership::v1::JoinResponse;
using pdrecovery::v1::Order;
using pdrecovery::v1::RefreshCopyRequest;
using pdrecovery::v1::RefreshCopyResponse;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr int kStores = 3;

class Recoverable {
 public:
  explicit Recoverable(uint64_t seed) : cluster_(seed, 3), random_(seed) {
    for (uint64_t id = 1; id <= kStores; ++id) {
      RefreshCopyRequest& store = stores_.emplace_back();
      store.mutable_store()->set_git_hash(kNewestClusterVersion.ToString());
      store.mutable_store()->set_id(id);
      store.mutable_store()->set_address("store-" + std::to_string(id));
      store.set_leader_silent_ms(-1);
    }
  }

  PdCluster& cluster() { return cluster_; }
  uint64_t cluster_id() const { return stores_[0].copy().cluster_id(); }

  absl::StatusOr<meta::v1::Result> Run(meta::v1::Command command) {
    const auto leader = cluster_.WaitForLeader();
    if (!leader.has_value()) return absl::UnavailableError("no leader");
    const auto state = cluster_.process(*leader).replica->leadership().Current();
    if (state == nullptr) return absl::UnavailableError("no leader");
    std::optional<absl::StatusOr<meta::v1::Result>> answer;
    cluster_.process(*leader).replica->store().Propose(
        state->term, std::move(command), [&](auto result) { answer = std::move(result); });
    cluster_.world().RunUntil([&] { return answer.has_value(); }, seconds(20));
    return answer.has_value() ? *answer : absl::DeadlineExceededError("no answer");
  }

  void Bootstrap() {
    ASSERT_TRUE(cluster_.WaitForLeader().has_value());
    meta::v1::Command command;
    *command.mutable_bootstrap()->mutable_store() = stores_[0].store();
    command.mutable_bootstrap()->mutable_region()->set_id(2);
    ASSERT_TRUE(Run(command).ok());
    for (auto& store : stores_) {
      store.mutable_copy()->set_cluster_id(cluster_.ClusterId(*cluster_.WaitForLeader()));
    }
  }

  // What clients were told.
  void Use() {
    const auto leader = cluster_.WaitForLeader();
    ASSERT_TRUE(leader.has_value());
    switch (random_.Uniform(4)) {
      case 0:
        if (const auto id = cluster_.AllocIds(*leader, 700); id.ok())
          last_id_ = std::max(last_id_, *id + 699);
        break;
      case 1:
        if (const auto time = cluster_.Tso(*leader); time.ok())
          last_time_ = std::max(last_time_, *time);
        break;
      case 2: {
        const std::string name = "keyspace-" + std::to_string(++keyspaces_made_);
        meta::v1::Command command;
        command.mutable_create_keyspace()->set_name(name);
        const auto made = Run(command);
        if (made.ok()) last_keyspace_ = std::max(last_keyspace_, made->keyspace().id());
        if (made.ok()) keyspaces_.insert(name);
        break;
      }
      default:
        RefreshCopy(stores_[random_.Uniform(kStores)], *leader);
    }
  }

  RefreshCopyResponse Ask(RecoveryApi& api, const RefreshCopyRequest& request) {
    const auto answer = cluster_.Call(api, &RecoveryApi::RefreshCopy, request, seconds(5));
    return answer.ok() ? *answer : RefreshCopyResponse();
  }
  std::unique_ptr<RecoveryApi> ApiOf(size_t i) {
    RecoveryApi::Parts parts;
    parts.clock = &cluster_.process(i).clock;
    parts.members = &cluster_.process(i).replica->members();
    parts.leadership = &cluster_.process(i).replica->leadership();
    parts.store = &cluster_.process(i).replica->store();
    parts.log = &cluster_.log_engine(i);
    parts.joins = cluster_.joins(i);
    parts.carry_out = [this](const Order& order) {
      order_ = order;
      return absl::OkStatus();
    };
    parts.on_superseded = [this](int64_t) { ++superseded_; };
    return std::make_unique<RecoveryApi>(std::move(parts), env::Random(random_.Next()));
  }
  // As a store does.
  void RefreshCopy(RefreshCopyRequest& store, size_t leader) {
    const RefreshCopyResponse answer = Ask(*ApiOf(leader), store);
    if (!answer.is_leader()) return;
    pdrecovery::v1::Copy copy = answer.copy();
    if (copy.checksum() == store.copy().checksum()) *copy.mutable_pairs() = store.copy().pairs();
    *store.mutable_copy() = std::move(copy);
    // All that was acknowledged before is in it.
    copied_.insert(keyspaces_.begin(), keyspaces_.end());
  }

  // Member `i`, the last one with or without a disk, goes on.
  void Recover(size_t i) {
    const auto api = ApiOf(i);
    for (const RefreshCopyRequest& store : stores_) Ask(*api, store);
    const auto applied = cluster_.Call(*api, &RecoveryApi::Apply, {}, seconds(5));
    ASSERT_TRUE(applied.ok()) << applied.status();
    cluster_.Crash(i);
    membership::v1::Member self = ToProto(cluster_.member(i));
    self.set_id(order_.member_id());
    absl::StatusOr<meta::v1::Snapshot> state = MakeRecoveredState(order_, {}, {}, self);
    if (order_.uses_disk()) {
      state = RecoverFromDisk(order_, cluster_.kv_engine(i), cluster_.log_engine(i), self);
    }
    ASSERT_TRUE(state.ok()) << state.status();
    cluster_.ReplaceDisk(i, PeerId(order_.member_id()), *state);
    cluster_.Start(i);
    ASSERT_TRUE(cluster_.WaitForLeader().has_value());
  }

  // Nothing is given out twice, and the keyspaces in `expected` are there.
  void Check(size_t i, const std::set<std::string>& expected) {
    EXPECT_EQ(cluster_.ClusterId(i), cluster_id());
    const auto id = cluster_.AllocIds(i, 1);
    ASSERT_TRUE(id.ok()) << id.status();
    EXPECT_GT(*id, last_id_);
    const auto time = cluster_.Tso(i);
    ASSERT_TRUE(time.ok()) << time.status();
    EXPECT_GT(*time, last_time_);
    const MetaReader reader = cluster_.process(i).replica->store().reader();
    for (const std::string& name : expected) {
      EXPECT_TRUE(reader.KeyspaceByName(name)->has_value()) << name;
    }
    meta::v1::Command command;
    command.mutable_create_keyspace()->set_name("new");
    const auto made = Run(command);
    ASSERT_TRUE(made.ok()) << made.status();
    EXPECT_GT(made->keyspace().id(), last_keyspace_);
  }

  const std::set<std::string>& keyspaces() const { return keyspaces_; }
  const std::set<std::string>& copied() const { return copied_; }
  const Order& order() const { return order_; }
  int superseded() const { return superseded_; }
  env::Random& random() { return random_; }
  RefreshCopyRequest& store(size_t i) { return stores_[i]; }

 private:
  PdCluster cluster_;
  env::Random random_;
  std::vector<RefreshCopyRequest> stores_;
  Order order_;
  uint64_t last_id_ = 0;
  Timestamp last_time_;
  uint32_t last_keyspace_ = 0;
  int keyspaces_made_ = 0;
  int superseded_ = 0;
  std::set<std::string> keyspaces_;
  std::set<std::string> copied_;
};

// The last member has what was acknowledged with it, be it applied or not.
TEST(PdRecoveryTest, FromTheDiskOfOneMember) {
  for (uint64_t seed = 1; seed <= 25; ++seed) {
    SCOPED_TRACE(seed);
    Recoverable pd(seed);
    pd.Bootstrap();
    // Majorities of two, always with the last one.
    const size_t last = pd.random().Uniform(3);
    pd.cluster().Crash((last + 1) % 3);
    for (size_t i = 0; i < 3; ++i)
      pd.cluster().SetSkew(i, 1000 * static_cast<int64_t>(pd.random().Uniform(40)));
    for (int i = 0; i < 40; ++i) pd.Use();
    if (::testing::Test::HasFatalFailure()) return;
    pd.cluster().Crash((last + 2) % 3);
    // Raft may not have told it yet what is committed.
    if (pd.random().Uniform(2) == 0) {
      pd.cluster().Crash(last);
      pd.cluster().Start(last);
    }
    pd.cluster().world().RunFor(seconds(20));
    pd.Recover(last);
    if (::testing::Test::HasFatalFailure()) return;
    pd.Check(last, pd.keyspaces());
  }
}

TEST(PdRecoveryTest, OnlyAMemberWithTheFormerStateDropsItsData) {
  Recoverable pd(1);
  pd.Bootstrap();
  PdCluster& cluster = pd.cluster();
  for (int i = 0; i < 40; ++i) pd.Use();
  cluster.Crash(1);
  cluster.Crash(2);
  cluster.world().RunFor(seconds(20));
  ASSERT_NO_FATAL_FAILURE(pd.Recover(0));
  const auto drops_its_data = [&](size_t member) {
    pdrecovery::v1::ApplyRequest request;
    request.set_rejoin(true);
    request.set_earlier_recovery_ms(0);
    EXPECT_EQ(cluster.Call(*pd.ApiOf(member), &RecoveryApi::Apply, request, seconds(5)).status(),
              absl::OkStatus());
    return pd.order().rejoin();
  };
  const size_t emptied = cluster.AddMember(1);
  EXPECT_FALSE(drops_its_data(emptied));
  ASSERT_TRUE(cluster.Enrol(emptied));
  EXPECT_FALSE(drops_its_data(emptied));
  ASSERT_TRUE(cluster.world().RunUntil([&] { return cluster.process(emptied).replica->HasState(); },
                                       seconds(10)));
  EXPECT_FALSE(drops_its_data(emptied));
  cluster.Start(2);
  EXPECT_TRUE(drops_its_data(2));
}

TEST(PdRecoveryTest, FromTheStoresAlone) {
  for (uint64_t seed = 1; seed <= 25; ++seed) {
    SCOPED_TRACE(seed);
    Recoverable pd(seed);
    pd.Bootstrap();
    for (int i = 0; i < 40; ++i) pd.Use();
    pd.RefreshCopy(pd.store(1), *pd.cluster().WaitForLeader());
    for (int i = 0; i < 3; ++i) pd.Use();
    if (::testing::Test::HasFatalFailure()) return;
    for (size_t i = 0; i < 3; ++i) pd.cluster().Crash(i);
    const size_t fresh = pd.cluster().AddMember();
    pd.cluster().world().RunFor(seconds(20));
    pd.Recover(fresh);
    if (::testing::Test::HasFatalFailure()) return;
    pd.Check(fresh, pd.copied());
  }
}

// One that was away for long has less than the stores.
TEST(PdRecoveryTest, ACopyThatIsLaterThanTheDiskWins) {
  Recoverable pd(7);
  pd.Bootstrap();
  pd.cluster().world().RunFor(seconds(2));
  const size_t behind = (*pd.cluster().Leader() + 1) % 3;
  pd.cluster().Crash(behind);
  for (int i = 0; i < 60; ++i) pd.Use();
  ASSERT_FALSE(pd.copied().empty());
  for (size_t i = 0; i < 3; ++i) {
    if (i != behind) pd.cluster().Crash(i);
  }
  pd.cluster().Start(behind);
  pd.cluster().world().RunFor(seconds(20));
  pd.Recover(behind);
  pd.Check(behind, pd.copied());
}

// The store's way to this member breaks, not the one to the others.
TEST(PdRecoveryTest, TheAgeOfAReportIsNoSilenceOfTheLeader) {
  Recoverable pd(5);
  pd.Bootstrap();
  pd.cluster().Crash(1);
  pd.cluster().Crash(2);
  pd.cluster().world().RunFor(seconds(20));
  const auto api = pd.ApiOf(0);
  pd.store(0).set_leader_silent_ms(2000);
  pd.Ask(*api, pd.store(0));
  for (const auto wait : {seconds(0), seconds(100)}) {
    pd.cluster().world().RunFor(wait);
    const auto answer = pd.cluster().Call(*api, &RecoveryApi::Plan, {}, seconds(5));
    ASSERT_TRUE(answer.ok()) << answer.status();
    EXPECT_NE(answer->refusal(), "") << wait.count();
  }
}

// A plan that ignored the log could prefer an older copy to this member's disk.
TEST(PdRecoveryTest, NoPlanIsMadeIfTheLogCannotBeRead) {
  Recoverable pd(5);
  pd.Bootstrap();
  pd.cluster().Crash(1);
  pd.cluster().Crash(2);
  pd.cluster().world().RunFor(seconds(20));
  auto& log = pd.cluster().log_engine(0);
  log.Corrupt(kMetaGroup, log.Load(kMetaGroup)->last.index);
  const auto answer = pd.cluster().Call(*pd.ApiOf(0), &RecoveryApi::Plan, {}, seconds(5));
  EXPECT_TRUE(absl::IsDataLoss(answer.status())) << answer.status();
}

// Their disks were only away: together they are a majority of the PD that there was.
TEST(PdRecoveryTest, MembersThatComeBackAreRefused) {
  Recoverable pd(3);
  pd.Bootstrap();
  for (int i = 0; i < 20; ++i) pd.Use();
  pd.cluster().Crash(1);
  pd.cluster().Crash(2);
  pd.cluster().world().RunFor(seconds(20));
  pd.Recover(0);
  pd.RefreshCopy(pd.store(0), 0);
  pd.cluster().Start(1);
  pd.cluster().Start(2);
  for (const size_t old : {1, 2}) {
    const auto standing = pd.cluster().AskToJoin(0, old);
    ASSERT_TRUE(standing.ok()) << standing.status();
    EXPECT_EQ(*standing, JoinResponse::REMOVED);
  }
  // Where the recovered member does not reach them, the first store that asks tells them.
  pd.cluster().network().Isolate(pd.cluster().store_id(0));
  pd.cluster().world().RunFor(seconds(10));
  EXPECT_TRUE(pd.cluster().process(1).replica->leadership().Current() != nullptr ||
              pd.cluster().process(2).replica->leadership().Current() != nullptr);
  for (const size_t old : {1, 2}) {
    EXPECT_FALSE(pd.Ask(*pd.ApiOf(old), pd.store(0)).is_leader());
  }
  EXPECT_EQ(pd.superseded(), 2);
  // And it is not disturbed by them.
  pd.cluster().Crash(1);
  pd.cluster().Crash(2);
  pd.Check(0, pd.keyspaces());
}

}  // namespace
}  // namespace flotilla::pd
