// What becomes of writes that the store cannot take at once: who waits, who is refused, and how
// long it takes, under virtual time.
#include "store/admission/write_queue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "common/errors/region_error.h"
#include "common/multiraft/proposal.h"
#include "tikv/errorpb.pb.h"

namespace flotilla::store {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Serves one write after the other at `bytes_per_second`, each `base` after its turn; what it is
// given while it is closed fails at once.
class SlowGroups final : public multiraft::Replicator {
 public:
  SlowGroups(const env::Clock* clock, double bytes_per_second, env::Duration base)
      : clock_(clock), bytes_per_second_(bytes_per_second), base_(base) {}

  void Propose(RegionId region_id, multiraft::Proposal proposal) override {
    if (region_id == stuck) return never_done_.push_back(std::move(proposal));
    if (closed) return std::move(proposal.callback)(absl::UnavailableError("closed"));
    const std::chrono::duration<double> service(static_cast<double>(proposal.command.size()) /
                                                bytes_per_second_);
    free_at_ =
        std::max(free_at_, clock_->Now()) + std::chrono::duration_cast<env::Duration>(service);
    under_way_.push_back({free_at_ + base_, std::move(proposal)});
  }
  void Read(RegionId, multiraft::ReadRequest) override { FAIL(); }

  void Serve() {
    while (!under_way_.empty() && under_way_.front().done <= clock_->Now()) ServeOne();
  }
  void ServeOne() {
    multiraft::Proposal proposal = std::move(under_way_.front().proposal);
    under_way_.pop_front();
    std::move(proposal.callback)(
        multiraft::Applied{{}, {}, clock_->Now() - for_commit, clock_->Now()});
  }
  size_t under_way() const { return under_way_.size(); }
  // What is under way fails, and all that comes.
  void Close() {
    closed = true;
    stuck = RegionId(0);
    never_done_.clear();
    while (!under_way_.empty()) {
      multiraft::Proposal proposal = std::move(under_way_.front().proposal);
      under_way_.pop_front();
      std::move(proposal.callback)(absl::UnavailableError("closed"));
    }
  }

  env::Duration for_commit{};
  bool closed = false;
  RegionId stuck{0};

 private:
  struct Write {
    env::Instant done;
    multiraft::Proposal proposal;
  };

  const env::Clock* const clock_;
  const double bytes_per_second_;
  const env::Duration base_;
  env::Instant free_at_{};
  std::deque<Write> under_way_;
  std::vector<multiraft::Proposal> never_done_;
};

class WriteQueueTest : public ::testing::Test {
 protected:
  struct Outcome {
    int applied = 0;
    int busy = 0;
    int failed = 0;
    std::vector<int> order;
  };

  // A write whose client waits for `patience`; `name` goes into the order of the applied ones.
  void Put(size_t bytes, env::Duration patience = seconds(20), int name = 0,
           RegionId region = RegionId(1)) {
    multiraft::Proposal proposal;
    proposal.command = std::string(bytes, 'c');
    proposal.deadline = clock_.Now() + patience;
    proposal.callback = [this, name](const absl::StatusOr<multiraft::Applied>& applied) {
      errorpb::Error error;
      const bool is_busy =
          errors::ToRegionError(applied.status(), &error) && error.has_server_is_busy();
      ++(applied.ok() ? outcome_.applied : is_busy ? outcome_.busy : outcome_.failed);
      if (applied.ok()) outcome_.order.push_back(name);
    };
    queue_.Propose(region, std::move(proposal), &ticket_, is_urgent_);
  }
  // The following writes are of this keyspace.
  void Use(uint32_t keyspace) {
    sharing_.OnRequest(keyspace, clock_.Now());
    ticket_.flow = {keyspace};
  }

  // The writes end while the queue is there.
  void TearDown() override { groups_.Close(); }

  env::ManualClock clock_;
  metrics::Registry metrics_;
  WriteLimiter limiter_{{.max_waiting_bytes = 100 * kMiB}, &clock_, &metrics_};
  SlowGroups groups_{&clock_, 50e6, milliseconds(5)};
  Sharing sharing_{milliseconds(2)};
  env::BatchGates gates_;
  WriteQueue queue_{&limiter_, &sharing_, &groups_, &gates_, &clock_};
  Ticket ticket_;
  bool is_urgent_ = false;
  Outcome outcome_;
};

TEST_F(WriteQueueTest, LargePutsAmongSmallOnesAreServedInTime) {
  env::Duration longest{0};
  for (int large = 1; large <= 45; ++large) {
    const env::Instant begun = clock_.Now();
    Put(4 * kMiB, seconds(20), large);
    while (outcome_.order.empty() ||
           *std::max_element(outcome_.order.begin(), outcome_.order.end()) < large) {
      Put(100);
      clock_.Advance(milliseconds(1));
      groups_.Serve();
      ASSERT_LT(clock_.Now() - begun, seconds(10));
    }
    longest = std::max(longest, clock_.Now() - begun);
  }
  EXPECT_LT(longest, seconds(2));
  EXPECT_EQ(outcome_.busy, 0);
}

TEST_F(WriteQueueTest, WhatWaitsKeepsItsOrderAndIsBoundedInBytes) {
  for (int i = 0; i < 40; ++i) Put(4 * kMiB, seconds(20), i);
  // The rest of 160 MiB does not fit.
  EXPECT_GT(outcome_.busy, 5);
  EXPECT_LE(queue_.waiting_bytes(), 100 * kMiB);
  const int taken = 40 - outcome_.busy;
  Put(1, seconds(20), 40);
  for (int i = 0; i < 10'000 && outcome_.applied < taken + 1; ++i) {
    clock_.Advance(milliseconds(10));
    groups_.Serve();
  }
  ASSERT_EQ(outcome_.applied, taken + 1);
  EXPECT_TRUE(std::is_sorted(outcome_.order.begin(), outcome_.order.end()));
  EXPECT_EQ(outcome_.order.back(), 40) << "a small write does not overtake";
  EXPECT_EQ(queue_.waiting_bytes(), 0u);
  EXPECT_EQ(limiter_.in_flight(), 0u);
}

TEST_F(WriteQueueTest, ABurstOfSmallWritesWaits) {
  // As one batch put of 80 MiB comes from client-go.
  for (int i = 0; i < 5000; ++i) Put(16 * 1024);
  for (int i = 0; i < 10'000 && outcome_.applied < 5000; ++i) {
    clock_.Advance(milliseconds(10));
    groups_.Serve();
  }
  EXPECT_EQ(outcome_.applied, 5000);
  EXPECT_EQ(outcome_.busy, 0);
}

TEST_F(WriteQueueTest, AnImpatientClientIsRefusedAtOnce) {
  Put(8 * kMiB);
  EXPECT_FALSE(queue_.Check(100, seconds(1), clock_.Now()).ok());
  EXPECT_TRUE(queue_.Check(100, seconds(20), clock_.Now()).ok());
  Put(100, seconds(1));
  EXPECT_EQ(outcome_.busy, 1);
  Put(100, seconds(20));
  EXPECT_EQ(outcome_.busy, 1);
  EXPECT_GT(queue_.waiting_bytes(), 0u);
  EXPECT_FALSE(queue_.Check(100, seconds(1), clock_.Now()).ok()) << "waiting writes go first";
}

TEST_F(WriteQueueTest, WhoseTurnWouldComeTooLateIsRefused) {
  const auto keep_full = [this](env::Duration time) {
    for (const env::Instant end = clock_.Now() + time; clock_.Now() < end;) {
      while (queue_.waiting_bytes() < 80 * kMiB) Put(4 * kMiB);
      clock_.Advance(milliseconds(10));
      groups_.Serve();
    }
  };
  // 80 MiB take this store 1.7 s.
  keep_full(seconds(1));
  EXPECT_TRUE(queue_.Check(100, seconds(2), clock_.Now()).ok()) << "not known yet";
  keep_full(seconds(9));
  EXPECT_FALSE(queue_.Check(100, seconds(2), clock_.Now()).ok());
  EXPECT_TRUE(queue_.Check(100, seconds(5), clock_.Now()).ok());
  EXPECT_EQ(outcome_.busy, 0);
}

TEST_F(WriteQueueTest, AWriteThatIsStuckDoesNotStopTheOthers) {
  // A group without a quorum keeps what it was given until the deadline.
  groups_.stuck = RegionId(2);
  Put(8 * kMiB, seconds(60), 0, RegionId(2));
  for (int i = 0; i < 3000; ++i) {
    Put(1000);
    if (i % 250 == 0) queue_.RunOnce();
    clock_.Advance(milliseconds(1));
    groups_.Serve();
  }
  EXPECT_EQ(outcome_.busy, 0);
  EXPECT_GT(outcome_.applied, 2900) << "they waited for a second";
  EXPECT_EQ(queue_.waiting_bytes(), 0u);
}

TEST_F(WriteQueueTest, AWriteBehindAStuckOneNeedsNoOtherTraffic) {
  struct Waker final : env::Waker {
    void Wake() override { is_woken = true; }
    bool is_woken = false;
  } waker;
  queue_.SetWaker(&waker);
  groups_.stuck = RegionId(2);
  Put(8 * kMiB, seconds(60), 0, RegionId(2));
  EXPECT_FALSE(waker.is_woken);
  Put(1000);
  EXPECT_GT(queue_.waiting_bytes(), 0u);
  for (const env::Instant end = clock_.Now() + seconds(2); clock_.Now() < end;) {
    // As a scheduler does.
    const std::optional<env::Instant> deadline = queue_.next_deadline();
    if (std::exchange(waker.is_woken, false) || (deadline && *deadline <= clock_.Now())) {
      EXPECT_FALSE(queue_.RunOnce());
    }
    clock_.Advance(milliseconds(10));
    groups_.Serve();
  }
  EXPECT_EQ(outcome_.applied, 1);
  EXPECT_EQ(queue_.waiting_bytes(), 0u);
  queue_.RunOnce();
  EXPECT_FALSE(queue_.next_deadline().has_value()) << "nothing waits";
}

TEST_F(WriteQueueTest, AnUrgentWriteIsDueWhateverWaits) {
  while (outcome_.busy == 0) Put(4 * kMiB);
  const uint64_t before = limiter_.in_flight();
  is_urgent_ = true;
  Put(4 * kMiB);
  EXPECT_GT(limiter_.in_flight(), before + 4 * kMiB);
}

TEST_F(WriteQueueTest, AFloodThatIsStuckLeavesRoomForAnotherKeyspace) {
  Use(1);
  Use(2);
  groups_.stuck = RegionId(2);
  while (outcome_.busy == 0) Put(kMiB, seconds(60), 0, RegionId(2));
  Use(1);
  Put(100, /*patience=*/seconds(1));
  EXPECT_EQ(groups_.under_way(), 1u) << "a small write enters at once";
  Put(4 * kMiB);
  EXPECT_EQ(outcome_.busy, 1) << "and a large one may wait";
}

TEST_F(WriteQueueTest, AWriteIsRefusedWhileItsClientStillWaits) {
  groups_.stuck = RegionId(2);
  Put(64 * kMiB, seconds(60), 0, RegionId(2));
  Put(100, seconds(4));
  clock_.Advance(seconds(3));
  queue_.RunOnce();
  EXPECT_EQ(outcome_.busy, 1);
}

TEST_F(WriteQueueTest, InASharedStoreOnlyWaitsForThreadsLowerTheLimit) {
  const auto limit_after = [this](env::Duration for_commit) {
    groups_.for_commit = for_commit;
    for (int i = 0; i < 50; ++i) {
      Put(100);
      clock_.Advance(milliseconds(30));
      groups_.Serve();
    }
    return limiter_.limit();
  };
  Use(1);
  EXPECT_EQ(limit_after(milliseconds(1)), 4 * kMiB);
  Use(2);
  EXPECT_EQ(limit_after(milliseconds(29)), 4 * kMiB);
  EXPECT_EQ(limit_after(milliseconds(1)), kMiB / 4);
}

TEST_F(WriteQueueTest, WhenTheGroupsStopAllThatWaitIsAnswered) {
  for (int i = 0; i < 100'000; ++i) Put(100);
  ASSERT_GT(queue_.waiting_bytes(), 0u);
  groups_.Close();
  EXPECT_EQ(outcome_.failed, 100'000);
  EXPECT_EQ(queue_.waiting_bytes(), 0u);
  EXPECT_EQ(limiter_.in_flight(), 0u);
}

}  // namespace
}  // namespace flotilla::store
