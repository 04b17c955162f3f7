#include "store/heartbeat/pd_poller.h"

#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <vector>

namespace flotilla::store {
namespace {

constexpr std::chrono::seconds kPollInterval{10};

// The answer to a call is the time within which it polls again.
class RecordingPoller final : public PdPoller {
 public:
  explicit RecordingPoller(const env::Clock* clock) : PdPoller("test", clock, kPollInterval) {}

  std::vector<std::function<void(env::Duration)>> calls;

 private:
  void Poll() override {
    calls.emplace_back(OnAnswer([this](env::Duration delay) { PollWithin(delay); }));
  }
};

class PdPollerTest : public ::testing::Test, public env::Scheduler, public env::Waker {
 protected:
  void SetUp() override {
    poller_->AddTo(*this);
    poller_->RunOnce();
  }
  env::Waker* Add(env::Stage*) override { return this; }
  void Start() override {}
  void Stop() override {}
  void Wake() override { ++wakes_; }

  env::ManualClock clock_;
  std::optional<RecordingPoller> poller_{&clock_};
  int wakes_ = 0;
};

TEST_F(PdPollerTest, TheNextCallWaitsForTheAnswer) {
  clock_.Advance(3 * kPollInterval);
  EXPECT_FALSE(poller_->RunOnce());
  ASSERT_EQ(poller_->calls.size(), 1u);
  EXPECT_EQ(poller_->next_deadline(), std::nullopt);
  poller_->calls[0](kPollInterval);
  EXPECT_EQ(wakes_, 1);
  EXPECT_TRUE(poller_->RunOnce());
  EXPECT_FALSE(poller_->RunOnce());
  EXPECT_EQ(poller_->calls.size(), 2u);
}

TEST_F(PdPollerTest, AnAnswerShortensOneIntervalButNotToZero) {
  poller_->calls.at(0)(env::Duration::zero());
  poller_->RunOnce();
  EXPECT_EQ(poller_->next_deadline(), clock_.Now() + PdPoller::kMinInterval);
  clock_.Advance(PdPoller::kMinInterval);
  poller_->RunOnce();
  poller_->calls.at(1)(2 * kPollInterval);
  poller_->RunOnce();
  EXPECT_EQ(poller_->next_deadline(), clock_.Now() + kPollInterval);
}

TEST_F(PdPollerTest, AnAnswerMayComeAfterItsEnd) {
  const auto answer = poller_->calls.at(0);
  poller_.reset();
  answer(kPollInterval);
  EXPECT_EQ(wakes_, 0);
}

}  // namespace
}  // namespace flotilla::store
