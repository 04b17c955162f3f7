// Clusters of hosts in the simulator: parked peers replicate on the fast path.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "common/errors/region_error.h"
#include "tests/common/multiraft/hibernated_hosts.h"

namespace flotilla::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Outcome = std::optional<absl::StatusOr<multiraft::Applied>>;

class HostFastPathTest : public HostHibernationTest {
 protected:
  HostFastPathTest() : HostHibernationTest(1) {}
  void SetUp() override {
    Start(1);
    cluster_->world().RunFor(seconds(2));
    leader_ = cluster_->LeaderOf(1);
  }
  // The callbacks of pending proposals use the outcomes.
  void TearDown() override { cluster_.reset(); }

  double Metric(int store, const std::string& name) {
    const std::string text = cluster_->store(store).metrics().ToText();
    return std::stod(text.substr(text.find("\n" + name + " ") + name.size() + 2));
  }
  double FastEntries(int store) { return Metric(store, "flotilla_raft_fast_path_entries_total"); }

  Outcome& BeginPut(int version, multiraft::Proposal proposal = {}) {
    Outcome& outcome = outcomes_.emplace_back();
    const std::string value = ValueOf(1, version);
    cluster_->history().BeginWrite(KeyOf(1), value);
    proposal.command = EncodeKvCommand({KvCommand::Kind::kPut, KeyOf(1), value});
    proposal.callback = [&outcome](auto result) { outcome = std::move(result); };
    cluster_->store(leader_).host().Propose(RegionId(1), std::move(proposal));
    return outcome;
  }
  absl::StatusOr<multiraft::Applied> Await(const Outcome& outcome) {
    cluster_->world().RunUntil([&] { return outcome.has_value(); }, seconds(10));
    return outcome.value_or(absl::UnknownError("no outcome"));
  }
  void LoseAppends() {
    Lose([](const net::Envelope& envelope) {
      return std::holds_alternative<raft::AppendRequest>(envelope.message.body);
    });
  }
  bool IsEverywhere(int version, env::Duration within = milliseconds(150)) {
    const auto has = [&](int store) { return ValueOn(store) == ValueOf(1, version); };
    return cluster_->world().RunUntil([&] { return has(1) && has(2) && has(3); }, within);
  }

  int leader_ = 0;
  std::deque<Outcome> outcomes_;
};

TEST_F(HostFastPathTest, WritesReachNoNode) {
  for (int store = 1; store <= 3; ++store) {
    const double entries = FastEntries(store);
    const double readies = Metric(store, "flotilla_raft_readies_total");
    for (int i = 1; i <= 10; ++i) {
      ASSERT_EQ(Await(BeginPut(100 * store + i)).status(), absl::OkStatus());
      ASSERT_TRUE(IsEverywhere(100 * store + i));
    }
    EXPECT_EQ(FastEntries(store), entries + 10);
    EXPECT_EQ(Metric(store, "flotilla_raft_readies_total"), readies);
  }
}

// An inspection resumes its peer.
TEST_F(HostFastPathTest, APeerCanBeResumedAtAnyMomentOfItsWrites) {
  int version = 1;
  for (int store = 1; store <= 3; ++store) {
    const double before = FastEntries(store);
    bool was_late = false;
    for (int moment = 0; !was_late; ++moment) {
      // A notice of commits leaves with a tick, so all attempts begin at the same time before one.
      cluster_->world().RunFor(seconds(1) -
                               cluster_->world().now().time_since_epoch() % seconds(1));
      const Outcome& first = BeginPut(++version);
      for (int step = 0; step < moment; ++step) {
        cluster_->world().Step();
        if (step == moment / 2) BeginPut(++version);
      }
      was_late = IsEverywhere(version, seconds(0));
      ASSERT_EQ(cluster_->Inspect(store, 1).status(), absl::OkStatus());
      ASSERT_EQ(Await(first).status(), absl::OkStatus()) << store << " at " << moment;
      ASSERT_EQ(Await(outcomes_.back()).status(), absl::OkStatus()) << store << " at " << moment;
      ASSERT_TRUE(IsEverywhere(version)) << store << " at " << moment;
      ASSERT_TRUE(AreAllHibernated()) << store << " at " << moment;
    }
    EXPECT_GT(FastEntries(store), before);
  }
}

TEST_F(HostFastPathTest, TheProposalsOfARoundShareAnEntryUnlessOneNeedsItsOwn) {
  const Outcome& first = BeginPut(2);
  const Index shared = Await(BeginPut(3)).value().at.index;
  EXPECT_EQ(Await(first).value().at.index, shared);
  ASSERT_TRUE(IsEverywhere(3));
  for (const int own : {0, 1}) {
    const Outcome& before = BeginPut(4 + 2 * own, {.own_entry = own == 0});
    const Outcome& after = BeginPut(5 + 2 * own, {.own_entry = own == 1});
    EXPECT_EQ(Await(before).value().at.index + 1, Await(after).value().at.index);
    ASSERT_TRUE(IsEverywhere(5 + 2 * own));
  }
}

TEST_F(HostFastPathTest, ProposalsOfOtherTermsAndLateOnesAreRefused) {
  EXPECT_EQ(Await(BeginPut(2, {.term = Term(1)})).status(), errors::StaleCommand());
  const env::Instant now = cluster_->process(leader_).Now();
  EXPECT_TRUE(absl::IsDeadlineExceeded(Await(BeginPut(3, {.deadline = now})).status()));
  EXPECT_EQ(ValueOn(leader_), ValueOf(1, 1));
}

TEST_F(HostFastPathTest, AWaitingWriteIsUndeterminedAtItsDeadlineAndWhenTheHostStops) {
  LoseAppends();
  const Outcome& expires =
      BeginPut(2, {.deadline = cluster_->process(leader_).Now() + milliseconds(50)});
  EXPECT_TRUE(errors::IsUndetermined(Await(expires).status()));
  cluster_->network().SetFilter(nullptr);
  cluster_->world().RunFor(seconds(5));
  ASSERT_TRUE(AwaitHibernation());

  LoseAppends();
  const Outcome& stopped = BeginPut(3);
  cluster_->world().RunFor(milliseconds(10));
  cluster_->Crash(leader_);
  EXPECT_TRUE(errors::IsUndetermined(stopped.value().status()));
}

TEST_F(HostFastPathTest, ItsEntriesCountForTheSizeOfTheLogUntilTheyAreTruncated) {
  const double before = Metric(leader_, "flotilla_raft_log_bytes");
  constexpr int kWrites = 128;
  for (int version = 2; version < 2 + kWrites; ++version) {
    ASSERT_EQ(Await(BeginPut(version)).status(), absl::OkStatus());
    ASSERT_TRUE(IsEverywhere(version));
  }
  for (int store = 1; store <= 3; ++store) {
    EXPECT_GT(Metric(store, "flotilla_raft_log_bytes"), before + (kWrites - 2) * 64);
    EXPECT_GT(FastEntries(store), kWrites - 10);
  }
  for (int round = 0; round < 3; ++round) {
    cluster_->world().RunFor(seconds(30));
    for (int store = 1; store <= 3; ++store) cluster_->FlushData(store);
  }
  for (int store = 1; store <= 3; ++store) EXPECT_EQ(Metric(store, "flotilla_raft_log_bytes"), 0);
}

}  // namespace
}  // namespace flotilla::testing
