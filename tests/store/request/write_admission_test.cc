// What becomes of writes that the store cannot take at once: who waits, who is refused, and how
// long it takes, under virtual time.
#include "store/request/write_admission.h"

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
    std::move(proposal.callback)(multiraft::Applied{});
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

class WriteAdmissionTest : public ::testing::Test {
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
    auto acquired = admission_.Acquire(bytes, patience);
    if (!acquired.ok()) {
      errorpb::Error error;
      EXPECT_TRUE(errors::ToRegionError(acquired.status(), &error) && error.has_server_is_busy());
      ++outcome_.busy;
      return;
    }
    rpc::Permit* const permit = acquired->get();
    multiraft::Proposal proposal;
    proposal.command = std::string(bytes, 'c');
    proposal.callback = [this, name, permit = *std::move(acquired)](
                            const absl::StatusOr<multiraft::Applied>& applied) mutable {
      ++(applied.ok() ? outcome_.applied : outcome_.failed);
      if (applied.ok()) {
        outcome_.order.push_back(name);
        permit->OnExecuted();
      }
      permit.reset();
    };
    if (permit->is_due()) return groups_.Propose(region, std::move(proposal));
    permit->AwaitTurn([this, region, proposal = std::move(proposal)]() mutable {
      groups_.Propose(region, std::move(proposal));
    });
  }
  // Permits are given back while the admission is there.
  void TearDown() override { groups_.Close(); }

  env::ManualClock clock_;
  metrics::Registry metrics_;
  WriteLimiter limiter_{{.max_waiting_bytes = 100 * kMiB}, &clock_, &metrics_};
  SlowGroups groups_{&clock_, 50e6, milliseconds(5)};
  WriteAdmission admission_{&limiter_, &clock_};
  Outcome outcome_;
};

TEST_F(WriteAdmissionTest, LargePutsAmongSmallOnesAreServedInTime) {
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

TEST_F(WriteAdmissionTest, WhatWaitsKeepsItsOrderAndIsBoundedInBytes) {
  for (int i = 0; i < 40; ++i) Put(4 * kMiB, seconds(20), i);
  // The rest of 160 MiB does not fit.
  EXPECT_GT(outcome_.busy, 5);
  EXPECT_LE(admission_.waiting_bytes(), 100 * kMiB);
  const int taken = 40 - outcome_.busy;
  Put(1, seconds(20), 40);
  for (int i = 0; i < 10'000 && outcome_.applied < taken + 1; ++i) {
    clock_.Advance(milliseconds(10));
    groups_.Serve();
  }
  ASSERT_EQ(outcome_.applied, taken + 1);
  EXPECT_TRUE(std::is_sorted(outcome_.order.begin(), outcome_.order.end()));
  EXPECT_EQ(outcome_.order.back(), 40) << "a small write does not overtake";
  EXPECT_EQ(admission_.waiting_bytes(), 0u);
  EXPECT_EQ(limiter_.in_flight(), 0u);
}

TEST_F(WriteAdmissionTest, ABurstOfSmallWritesWaits) {
  // As one batch put of 80 MiB comes from client-go.
  for (int i = 0; i < 5000; ++i) Put(16 * 1024);
  for (int i = 0; i < 10'000 && outcome_.applied < 5000; ++i) {
    clock_.Advance(milliseconds(10));
    groups_.Serve();
  }
  EXPECT_EQ(outcome_.applied, 5000);
  EXPECT_EQ(outcome_.busy, 0);
}

TEST_F(WriteAdmissionTest, AnImpatientClientIsRefusedAtOnce) {
  Put(8 * kMiB);
  EXPECT_FALSE(admission_.Acquire(100, seconds(1)).ok());
  EXPECT_TRUE(admission_.Acquire(100, seconds(20)).ok());
  Put(100, seconds(1));
  EXPECT_EQ(outcome_.busy, 1);
  Put(100, seconds(20));
  EXPECT_EQ(outcome_.busy, 1);
  EXPECT_GT(admission_.waiting_bytes(), 0u);
  EXPECT_FALSE(admission_.Acquire(100, seconds(1)).ok()) << "waiting writes go first";
}

TEST_F(WriteAdmissionTest, WhoseTurnWouldComeTooLateIsRefused) {
  const auto keep_full = [this](env::Duration time) {
    for (const env::Instant end = clock_.Now() + time; clock_.Now() < end;) {
      while (admission_.waiting_bytes() < 80 * kMiB) Put(4 * kMiB);
      clock_.Advance(milliseconds(10));
      groups_.Serve();
    }
  };
  // 80 MiB take this store 1.7 s.
  keep_full(seconds(1));
  EXPECT_TRUE(admission_.Acquire(100, seconds(2)).ok()) << "not known yet";
  keep_full(seconds(9));
  EXPECT_FALSE(admission_.Acquire(100, seconds(2)).ok());
  EXPECT_TRUE(admission_.Acquire(100, seconds(5)).ok());
  EXPECT_EQ(outcome_.busy, 0);
}

TEST_F(WriteAdmissionTest, AWriteThatIsStuckDoesNotStopTheOthers) {
  // A group without a quorum keeps what it was given until the deadline.
  groups_.stuck = RegionId(2);
  Put(8 * kMiB, seconds(60), 0, RegionId(2));
  for (int i = 0; i < 3000; ++i) {
    Put(1000);
    clock_.Advance(milliseconds(1));
    groups_.Serve();
  }
  EXPECT_EQ(outcome_.busy, 0);
  EXPECT_GT(outcome_.applied, 2900) << "they waited for a second";
  EXPECT_EQ(admission_.waiting_bytes(), 0u);
}

TEST_F(WriteAdmissionTest, AWriteBehindAStuckOneNeedsNoOtherTraffic) {
  struct Waker final : env::Waker {
    void Wake() override { is_woken = true; }
    bool is_woken = false;
  } waker;
  admission_.SetWaker(&waker);
  groups_.stuck = RegionId(2);
  Put(8 * kMiB, seconds(60), 0, RegionId(2));
  EXPECT_FALSE(waker.is_woken);
  Put(1000);
  EXPECT_GT(admission_.waiting_bytes(), 0u);
  for (const env::Instant end = clock_.Now() + seconds(2); clock_.Now() < end;) {
    // As a scheduler does.
    const std::optional<env::Instant> deadline = admission_.next_deadline();
    if (std::exchange(waker.is_woken, false) || (deadline && *deadline <= clock_.Now())) {
      EXPECT_FALSE(admission_.RunOnce());
    }
    clock_.Advance(milliseconds(10));
    groups_.Serve();
  }
  EXPECT_EQ(outcome_.applied, 1);
  EXPECT_EQ(admission_.waiting_bytes(), 0u);
  admission_.RunOnce();
  EXPECT_FALSE(admission_.next_deadline().has_value()) << "nothing waits";
}

TEST_F(WriteAdmissionTest, AnUrgentWriteIsDueWhateverWaits) {
  while (outcome_.busy == 0) Put(4 * kMiB);
  const uint64_t before = limiter_.in_flight();
  auto permit = admission_.AcquireUrgent(4 * kMiB);
  EXPECT_TRUE(permit->is_due());
  EXPECT_GT(limiter_.in_flight(), before + 4 * kMiB);
  permit.reset();
  EXPECT_EQ(limiter_.in_flight(), before);
}

TEST_F(WriteAdmissionTest, APermitThatIsGivenBackUnusedLetsTheNextWriteGo) {
  auto permit = admission_.Acquire(8 * kMiB, seconds(20)).value();
  Put(100);
  EXPECT_EQ(groups_.under_way(), 0u);
  permit.reset();
  EXPECT_EQ(groups_.under_way(), 1u);
}

TEST_F(WriteAdmissionTest, WhenTheGroupsStopAllThatWaitIsAnswered) {
  for (int i = 0; i < 100'000; ++i) Put(100);
  ASSERT_GT(admission_.waiting_bytes(), 0u);
  groups_.Close();
  EXPECT_EQ(outcome_.failed, 100'000);
  EXPECT_EQ(admission_.waiting_bytes(), 0u);
  EXPECT_EQ(limiter_.in_flight(), 0u);
}

}  // namespace
}  // namespace flotilla::store
