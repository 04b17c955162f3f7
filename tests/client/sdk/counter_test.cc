// A counter in a key: sums, what stands in its way, and what is told when an answer is lost.
#include "flotilla/client/counter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <limits>
#include <string>

#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using testing::ClientHarness;
using ::testing::HasSubstr;
using testing::Script;

constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
constexpr int64_t kMin = std::numeric_limits<int64_t>::min();

class CounterTest : public ::testing::Test {
 protected:
  absl::StatusOr<int64_t> Add(int64_t delta, WriteOptions options = {}) {
    return harness_.Await<absl::StatusOr<int64_t>>(
        [&](auto done) { counter_.AddAsync(delta, options, done); });
  }
  std::string Stored() { return harness_.Get("n")->value_or("none"); }

  ClientHarness harness_;
  const Counter counter_{harness_.client(), "n"};
};

TEST_F(CounterTest, Adds) {
  EXPECT_EQ(*counter_.Get(), 0);
  EXPECT_EQ(*counter_.Add(5), 5);
  EXPECT_EQ(*counter_.Add(-7), -2);
  EXPECT_EQ(*counter_.Add(0), -2);
  EXPECT_EQ(*counter_.Get(), -2);
  EXPECT_EQ(Stored(), "-2");
  ASSERT_TRUE(harness_.Put("n", "41").ok());
  EXPECT_EQ(*counter_.Add(1), 42) << "of a number that somebody wrote";
}

TEST_F(CounterTest, RefusesWhatIsNoNumber) {
  for (const char* value : {"", "x", "1x", " 1", "+1", "1.5", "9223372036854775808", "0x10"}) {
    ASSERT_TRUE(harness_.Put("n", value).ok());
    EXPECT_TRUE(absl::IsFailedPrecondition(Add(1).status())) << value;
    EXPECT_THAT(counter_.Get().status().ToString(), HasSubstr("key 'n' is not a 64-bit number"));
    EXPECT_EQ(Stored(), value) << "and leaves it as it is";
  }
}

TEST_F(CounterTest, DoesNotOverflow) {
  EXPECT_EQ(*Add(kMax), kMax);
  EXPECT_TRUE(absl::IsOutOfRange(Add(1).status()));
  EXPECT_EQ(*Add(kMin), -1);
  EXPECT_TRUE(absl::IsOutOfRange(Add(kMin).status()));
  EXPECT_EQ(Stored(), "-1");
}

TEST_F(CounterTest, BeginsTheTtlAnew) {
  EXPECT_EQ(*Add(1, {.ttl = std::chrono::seconds(90)}), 1);
  EXPECT_EQ(**harness_.GetTtl("n"), std::chrono::seconds(90));
}

// Answers wait until the test takes one of them, so that additions overlap as it likes.
TEST_F(CounterTest, CountsAllThatIsAddedAtOnce) {
  std::deque<std::function<void()>> answers;
  ClientHarness others(harness_);
  others.connector().SetDeliver([&](std::function<void()> answer) { answers.push_back(answer); });
  const Counter counter(others.client(), "n");
  constexpr int kAdditions = 20;
  int64_t greatest = 0;
  int done = 0;
  for (int i = 0; i < kAdditions; ++i) {
    counter.AddAsync(1, {}, [&](absl::StatusOr<int64_t> sum) {
      ASSERT_TRUE(sum.ok()) << sum.status();
      greatest = std::max(greatest, *sum);
      ++done;
    });
  }
  while (!answers.empty()) {
    // Now the oldest, now the latest.
    const bool oldest = answers.size() % 3 != 0;
    const std::function<void()> answer = oldest ? answers.front() : answers.back();
    oldest ? answers.pop_front() : answers.pop_back();
    answer();
  }
  EXPECT_EQ(done, kAdditions);
  EXPECT_EQ(greatest, kAdditions);
  EXPECT_EQ(Stored(), std::to_string(kAdditions));
}

TEST_F(CounterTest, GivesUpWhenOthersAreAlwaysFaster) {
  ClientHarness slow(harness_);
  int64_t foreign = 0;
  // Before each of the slow client's requests another one writes.
  std::function<void()> rival = [&] {
    EXPECT_TRUE(harness_.Put("n", std::to_string(++foreign)).ok());
    Script next;
    next.before = rival;
    harness_.cluster().AddScript(0, next);
  };
  rival();
  const Counter counter(slow.client(), "n");
  const absl::Status status =
      slow.Await<absl::StatusOr<int64_t>>([&](auto done) { counter.AddAsync(1, {}, done); })
          .status();
  EXPECT_TRUE(absl::IsAborted(status)) << status;
  EXPECT_EQ(foreign, Counter::kMaxAttempts + 2) << "the first write, the read, and each attempt";
}

TEST_F(CounterTest, IsUndeterminedWhenTheAnswerIsLost) {
  ASSERT_EQ(*Add(5), 5);
  for (const bool applied : {true, false}) {
    ASSERT_TRUE(harness_.Put("n", "5").ok());
    harness_.cluster().ClearRequests();
    Script lost;
    lost.rpc_error = absl::UnavailableError("reset");
    lost.apply_first = applied;
    harness_.cluster().AddScript(0, Script{});  // The read.
    harness_.cluster().AddScript(0, lost);
    const absl::Status status = Add(1).status();
    EXPECT_TRUE(IsUndetermined(status)) << status;
    EXPECT_EQ(harness_.cluster().requests().size(), 2u) << "it is not added again";
    harness_.cluster().TransferLeader(1, 1);
    EXPECT_EQ(Stored(), applied ? "6" : "5");
  }
}

}  // namespace
}  // namespace flotilla::client
