// A node that is parked and resumed at random moments does what one does that never is.
#include "common/raft/parked_node.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/env/random.h"
#include "tests/common/raft/mini_cluster.h"

namespace flotilla::raft {
namespace {

constexpr PeerId kLeader(1);

// One node of a group that has elected kLeader, with a host that completes nothing by itself.
class Replica {
 public:
  Replica(uint64_t voters, PeerId id) : id_(id), group_(voters, {.tell_commits_at_once = false}) {
    group_.Elect(kLeader.value());
    group_.raw(kLeader.value()).TellCommit();
    group_.Settle();
    handed_ = durable_ = node().last_index();
  }

  RawNode& node() { return group_.raw(id_.value()); }
  bool is_parked() const { return parked_.has_value(); }
  EntryId last() { return parked_ ? parked_->last() : EntryId{node().term(), node().last_index()}; }
  Index commit() { return parked_ ? parked_->committed() : node().commit(); }
  Index handed() const { return handed_; }

  void MaybePark() {
    if (!parked_ && node().MayPark()) parked_ = node().Park();
  }
  void Resume() {
    if (parked_) node().Resume(*std::exchange(parked_, {}), std::exchange(waiting_, {}));
  }

  void Propose() {
    if (parked_ && parked_->TryPropose()) return Keep(EntryAt(last()));
    Resume();
    CHECK_OK(node().Propose({Bytes("x")}));
    Advance();
  }
  void Acknowledge(PeerId from, EntryId accepted) {
    if (parked_ && parked_->TryAcknowledge(from, accepted)) return Advance();
    Step({from, id_, accepted.term, AppendResponse{accepted.index}});
  }
  void Append(EntryId prev, Index commit) {
    const AppendRequest append{prev, commit, {EntryAt({prev.term, prev.index + 1})}};
    const Message message{kLeader, id_, prev.term, append};
    if (parked_ && parked_->TryAppend(message, append)) return Keep(append.entries[0]);
    Step(message);
  }
  void LearnCommit(EntryId entry) {
    if (parked_ && parked_->TryLearnCommit(entry)) return Advance();
    Resume();
    node().LearnCommit(entry);
    Advance();
  }
  void PersistNext() {
    if (durable_ == last().index) return;
    const EntryId id{last().term, ++durable_};
    group_.node(id_.value()).log->Append({EntryAt(id)});
    if (parked_) {
      parked_->OnPersisted(id.index);
    } else {
      node().OnPersisted({.term = id.term, .last = id, .snapshot = {}});
      if (id_ == kLeader) Step({id_, id_, id.term, AppendResponse{id.index}});
    }
    Advance();
  }
  void ApplyAll() { parked_ ? parked_->OnApplied(handed_) : node().OnApplied(handed_); }

 private:
  static Entry EntryAt(EntryId id) { return {id.term, id.index, EntryType::kNormal, Bytes("x")}; }
  void Keep(const Entry& entry) {
    waiting_.push_back(entry);
    Advance();
  }
  void Step(const Message& message) {
    Resume();
    CHECK_OK(node().Step(message));
    Advance();
  }
  void Advance() {
    if (parked_) {
      waiting_.erase(waiting_.begin(), waiting_.begin() + (parked_->appliable() - handed_));
      handed_ = parked_->appliable();
    } else if (node().HasReady()) {
      for (const Entry& entry : node().TakeReady().committed) CHECK_EQ(entry.index, ++handed_);
    }
  }

  const PeerId id_;
  MiniCluster group_;
  std::optional<ParkedNode> parked_;
  EntryList waiting_;
  Index handed_;
  Index durable_;
};

// It is mostly the end of the log.
EntryId DrawPosition(EntryId last, env::Random& random) {
  return {last.term, last.index - std::min(last.index.value() - 1, random.Uniform(6) / 4)};
}

void GiveInput(Replica& replica, uint64_t voters, bool leads, env::Random random) {
  const EntryId near_end = DrawPosition(replica.last(), random);
  const uint64_t kind = random.Uniform(12);
  if (kind == 0) return leads ? replica.Propose() : replica.Append(near_end, replica.commit());
  if (kind < 3) return replica.PersistNext();
  if (kind < 5) return replica.ApplyAll();
  if (leads) return replica.Acknowledge(PeerId(2 + random.Uniform(voters - 1)), near_end);
  if (kind < 7) return replica.Append(near_end, near_end.index - random.Uniform(2));
  replica.LearnCommit({near_end.term, near_end.index + random.Uniform(8) / 7});
}

void ExpectSameStatus(const NodeStatus& resumed, const NodeStatus& plain) {
  EXPECT_EQ(resumed.hard_state, plain.hard_state);
  EXPECT_EQ(resumed.applied, plain.applied);
  EXPECT_EQ(resumed.last_index, plain.last_index);
  for (const auto& [peer, progress] : plain.progress) {
    EXPECT_EQ(resumed.progress.at(peer).match, progress.match);
    EXPECT_EQ(resumed.progress.at(peer).next, progress.next);
    EXPECT_EQ(resumed.progress.at(peer).state, progress.state);
  }
}

TEST(ParkedNodeTest, CommitsAndAppliesWhatItsNodeWould) {
  int inputs_while_parked = 0;
  for (uint64_t seed = 1; seed <= 80 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    env::Random random(seed);
    const uint64_t voters = 2 + seed % 4;
    const bool leads = seed / 4 % 2 == 0;
    Replica plain(voters, leads ? kLeader : PeerId(2));
    Replica parking(voters, leads ? kLeader : PeerId(2));
    for (int step = 0; step < 500; ++step) {
      parking.MaybePark();
      const env::Random input(random.Next());
      GiveInput(plain, voters, leads, input);
      GiveInput(parking, voters, leads, input);
      inputs_while_parked += parking.is_parked() ? 1 : 0;
      ASSERT_EQ(parking.last(), plain.last());
      ASSERT_EQ(parking.commit(), plain.commit());
      ASSERT_EQ(parking.handed(), plain.handed());
      if (random.Uniform(20) > 0) continue;
      parking.Resume();
      ExpectSameStatus(parking.node().Status(), plain.node().Status());
    }
  }
  EXPECT_GT(inputs_while_parked, 10'000);
}

TEST(ParkedNodeTest, LeavesOtherTermsAndPeersToItsNode) {
  ParkedNode leader = Replica(3, kLeader).node().Park();
  ASSERT_TRUE(leader.TryPropose());
  const EntryId last = leader.last();
  EXPECT_FALSE(leader.TryAcknowledge(PeerId(2), {last.term + 1, last.index}));
  EXPECT_FALSE(leader.TryAcknowledge(PeerId(2), {last.term, last.index + 1}));
  EXPECT_FALSE(leader.TryAcknowledge(PeerId(4), last));
  EXPECT_FALSE(leader.TryLearnCommit(last));

  ParkedNode follower = Replica(3, PeerId(2)).node().Park();
  const auto takes = [&](PeerId from, PeerId to, Term term, Term prev_term) {
    const AppendRequest append{
        {prev_term, last.index - 1}, {}, {{term, last.index, EntryType::kNormal, Bytes("x")}}};
    return follower.TryAppend({from, to, term, append}, append);
  };
  EXPECT_FALSE(follower.TryPropose());
  EXPECT_FALSE(takes(kLeader, PeerId(2), last.term + 1, last.term));
  EXPECT_FALSE(takes(kLeader, PeerId(2), last.term, last.term - 1));
  EXPECT_FALSE(takes(PeerId(3), PeerId(2), last.term, last.term));
  EXPECT_FALSE(takes(kLeader, PeerId(3), last.term, last.term));
  EXPECT_TRUE(takes(kLeader, PeerId(2), last.term, last.term));
  EXPECT_FALSE(follower.TryLearnCommit({last.term + 1, last.index}));
}

TEST(ParkedNodeTest, KeepsToItsWindowForASilentFollower) {
  ParkedNode leader = Replica(3, kLeader).node().Park();
  for (uint32_t i = 0; i < ParkedNode::kWindow; ++i) {
    ASSERT_TRUE(leader.TryPropose());
    leader.OnPersisted(leader.last().index);
    ASSERT_TRUE(leader.TryAcknowledge(PeerId(2), leader.last()));
    leader.OnApplied(leader.appliable());
  }
  EXPECT_FALSE(leader.TryPropose());
}

TEST(ParkedNodeTest, ALeaderWithWorkOrWithTooManyFollowersIsNotParked) {
  EXPECT_FALSE(Replica(6, kLeader).node().MayPark());
  Replica leader(3, kLeader);
  EXPECT_TRUE(leader.node().MayPark());
  leader.Propose();
  leader.PersistNext();
  leader.Acknowledge(PeerId(2), leader.last());
  leader.ApplyAll();
  EXPECT_FALSE(leader.node().MayPark());
  leader.Acknowledge(PeerId(3), leader.last());
  EXPECT_TRUE(leader.node().MayPark());
  leader.node().TransferLeadership(PeerId(2));
  leader.node().TakeReady();
  EXPECT_FALSE(leader.node().MayPark());
}

}  // namespace
}  // namespace flotilla::raft
