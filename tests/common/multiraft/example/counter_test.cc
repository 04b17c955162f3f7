// The worked example of docs/internals/state_machine.md, run: three members in the simulator, which
// crash, are cut off and fall behind.
#include "tests/common/multiraft/example/counter.h"

#include <gtest/gtest.h>

#include <array>
#include <optional>

#include "common/metrics/registry.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"
#include "tests/memory/memory_log_engine.h"
#include "tests/support/fault_network.h"
#include "tests/support/sim_world.h"

namespace flotilla::example {
namespace {

class CounterTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kMembers = 3;
  static constexpr env::Duration kPatience = std::chrono::seconds(30);

  CounterTest() {
    network_.SetWaker(network_process_.Add(&network_));
    network_process_.Start();
    for (uint64_t id = 1; id <= kMembers; ++id) Start(id);
  }
  ~CounterTest() override {
    for (uint64_t id = 1; id <= kMembers; ++id) Crash(id);
  }

  void Start(uint64_t id) {
    Member& member = members_[id - 1];
    member.process = std::make_unique<testing::SimScheduler>(&world_);
    multiraft::HostConfig config;
    config.store_id = StoreId(id);
    // So that who is away for long needs a snapshot.
    config.max_log_entries = 20;
    config.min_truncated_entries = 5;
    multiraft::HostDependencies dependencies;
    dependencies.clock = member.process.get();
    dependencies.random = env::Random(id);
    dependencies.scheduler = member.process.get();
    dependencies.log_engine = &member.log_engine;
    dependencies.kv_engine = &member.kv_engine;
    dependencies.transport = network_.TransportOf(StoreId(id));
    member.metrics = std::make_unique<metrics::Registry>();
    dependencies.metrics = member.metrics.get();
    member.counter = std::make_unique<Counter>(config, std::move(dependencies), kMembers);
    network_.SetHandler(StoreId(id), [counter = member.counter.get()](net::Envelope envelope) {
      counter->Step(std::move(envelope));
    });
    member.process->Start();
  }
  // What was not durable is lost.
  void Crash(uint64_t id) {
    Member& member = members_[id - 1];
    if (member.process == nullptr) return;
    network_.SetHandler(StoreId(id), nullptr);
    member.process->Stop();
    member.counter.reset();
    member.process.reset();
    member.kv_engine.Crash();
    member.log_engine.Crash();
  }

  // At whoever leads.
  absl::StatusOr<int64_t> Add(int64_t change) {
    return Insist([&](int attempt, Counter::Callback done) {
      Counter* const counter = members_[attempt % kMembers].counter.get();
      if (counter != nullptr) {
        counter->Add(change, std::move(done));
      } else {
        std::move(done)(absl::FailedPreconditionError("it is down"));
      }
    });
  }
  absl::StatusOr<int64_t> ReadAt(uint64_t id) {
    return Insist(
        [&](int, Counter::Callback done) { members_[id - 1].counter->Read(std::move(done)); });
  }

  testing::SimWorld world_{1};
  testing::SimScheduler network_process_{&world_};
  testing::FaultNetwork network_{&network_process_, env::Random(2)};
  struct Member {
    env::MemoryFileSystem files;
    engine::MemoryKvEngine kv_engine{&files};
    raftlog::MemoryLogEngine log_engine;
    std::unique_ptr<testing::SimScheduler> process;
    std::unique_ptr<metrics::Registry> metrics;
    std::unique_ptr<Counter> counter;
  };
  std::array<Member, kMembers> members_;

 private:
  // Asks until somebody leads.
  template <typename Ask>
  absl::StatusOr<int64_t> Insist(Ask ask) {
    const auto answer = std::make_shared<std::optional<absl::StatusOr<int64_t>>>();
    const env::Instant end = world_.now() + kPatience;
    for (int attempt = 0; world_.now() < end; ++attempt) {
      answer->reset();
      ask(attempt, [answer](absl::StatusOr<int64_t> result) { *answer = std::move(result); });
      world_.RunUntil([&] { return answer->has_value(); }, kPatience);
      if (answer->has_value() && !absl::IsFailedPrecondition((*answer)->status())) return **answer;
      world_.RunFor(std::chrono::milliseconds(20));
    }
    return absl::DeadlineExceededError("nobody leads");
  }
};

TEST_F(CounterTest, MembersAgreeOnTheSum) {
  EXPECT_EQ(*Add(5), 5);
  EXPECT_EQ(*Add(-2), 3);
  for (uint64_t id = 1; id <= kMembers; ++id) EXPECT_EQ(*ReadAt(id), 3) << id;
}

TEST_F(CounterTest, ARefusedCommandChangesNothingAnywhere) {
  ASSERT_EQ(*Add(5), 5);
  const absl::StatusOr<int64_t> refused = Add(-6);
  EXPECT_TRUE(absl::IsOutOfRange(refused.status())) << refused.status();
  EXPECT_TRUE(absl::IsOutOfRange(Add(INT64_MAX).status()));
  for (uint64_t id = 1; id <= kMembers; ++id) EXPECT_EQ(*ReadAt(id), 5) << id;
}

TEST_F(CounterTest, WhatWasAcknowledgedSurvivesTheDeathOfAll) {
  for (int i = 1; i <= 10; ++i) ASSERT_EQ(*Add(1), i);
  for (uint64_t id = 1; id <= kMembers; ++id) Crash(id);
  for (uint64_t id = 1; id <= kMembers; ++id) Start(id);
  EXPECT_EQ(*Add(1), 11);
}

TEST_F(CounterTest, WhoWasAwayForLongGetsASnapshotThatSurvivesACrash) {
  ASSERT_EQ(*Add(1), 1);
  Crash(3);
  for (int i = 2; i <= 100; ++i) {
    ASSERT_EQ(*Add(1), i);
    // Logs are truncated below what is flushed.
    for (Member& member : members_) ASSERT_TRUE(member.kv_engine.Flush().ok());
  }
  world_.RunFor(std::chrono::seconds(10));
  const auto log = members_[0].log_engine.Load(Counter::kGroup);
  ASSERT_TRUE(log.ok());
  ASSERT_GT(log->truncated.index, Index(10)) << "entries that it needs are gone";
  Start(3);
  // The log begins after the snapshot, whose state the data engine does not hold yet.
  members_[2].process->HoldStage("install", true);
  ASSERT_TRUE(world_.RunUntil(
      [&] { return members_[2].log_engine.Load(Counter::kGroup)->truncated.index > Index(10); },
      kPatience));
  Crash(3);
  EXPECT_LT(CounterStorage(&members_[2].kv_engine).Load().value, 100);
  Start(3);
  EXPECT_EQ(CounterStorage(&members_[2].kv_engine).Load().value, 100);
  EXPECT_EQ(*Add(1), 101);
  EXPECT_EQ(*ReadAt(3), 101);
}

}  // namespace
}  // namespace flotilla::example
