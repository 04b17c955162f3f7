#include "common/multiraft/apply_worker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/errors/region_error.h"
#include "common/multiraft/command_frame.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"
#include "tests/support/kv_group.h"

namespace flotilla::multiraft {
namespace {

using ::testing::ElementsAre;
using testing::KvCommand;
using testing::KvGroupStorage;

constexpr RegionId kRegion(1);

// Notes its calls. The command "table" is an ingestion, and "put" is idempotent.
struct IngestingMachine final : StateMachine {
  explicit IngestingMachine(std::vector<std::string>* its_calls) : calls(its_calls) {}
  bool NeedsIngestion(std::string_view command) const override { return command == "table"; }
  void Ingest(raft::EntryId at, std::string_view) override { Note("ingest", at); }
  CommandResult Apply(ApplyContext& context, std::string_view command) override {
    Note("apply", context.at());
    return {.status = {}, .payload = {}, .effect = nullptr, .is_idempotent = command == "put"};
  }
  void PersistApplied(ApplyContext&, raft::EntryId applied) override { Note("write", applied); }
  CommandResult ApplyConfChange(ApplyContext&, const raft::ConfChange&) override { return {}; }
  CommandResult InstallSnapshot(const raft::Snapshot&) override { return {}; }
  void Note(const std::string& call, raft::EntryId at) const {
    calls->push_back(call + " " + std::to_string(at.index.value()));
  }

  std::vector<std::string>* const calls;
};

class ApplyWorkerTest : public ::testing::Test {
 protected:
  ApplyWorkerTest() {
    ApplyRound round;
    for (RegionId region : {kRegion, RegionId(2)}) {
      auto batch = engine_.NewBatch();
      const PeerId self = testing::PeerOf(region, StoreId(1));
      Storage(region).SaveSelf(*batch, self);
      Storage(region).SaveConfState(*batch, {}, {});
      CHECK_OK(engine_.Write(*batch));
      round.tasks.push_back(StartApplying{
          .region_id = region,
          .incarnation = Incarnation(7),
          .raft_worker = 0,
          .applied = {},
          .state_machine =
              std::make_unique<testing::KvStateMachine>(Storage(region), self, nullptr)});
    }
    worker_.Submit(std::move(round));
    worker_.RunOnce();
  }

  KvGroupStorage Storage(RegionId region) { return {&engine_, region}; }

  static std::string Put(const std::string& key, const std::string& value) {
    return testing::EncodeKvCommand({KvCommand::Kind::kPut, key, value});
  }
  static std::string Append(const std::string& key, const std::string& value) {
    return testing::EncodeKvCommand({KvCommand::Kind::kAppend, key, value});
  }

  // The next entry of the region, with a waiter for each command who notes what he finds.
  void AddEntry(RegionId region, const std::vector<std::string>& commands, const std::string& key) {
    const Index index(++last_[region]);
    CommandFrameBuilder frame;
    PendingEntry pending{.at = {Term(1), index}, .waiters = {}, .since = clock_.Now()};
    for (const std::string& command : commands) {
      frame.Add(command);
      pending.waiters.push_back(
          {env::Instant::max(), [this, region, key](absl::StatusOr<Applied> result) {
             ASSERT_TRUE(result.ok()) << result.status();
             seen_.push_back(Storage(region).Get(key).value_or("nothing"));
             gate_.Pass([this] { woken_after_.push_back(seen_.size()); });
           }});
    }
    ApplyEntries task{.region_id = region, .entries = {}, .pending = {}, .bytes = 100};
    task.entries.push_back({Term(1), index, raft::EntryType::kNormal, frame.Take()});
    task.pending.push_back(std::move(pending));
    round_.tasks.push_back(std::move(task));
    round_.bytes += 100;
  }

  void Run() {
    worker_.Submit(std::exchange(round_, {}));
    worker_.RunOnce();
  }
  void Install() {
    installer_.RunOnce();
    worker_.RunOnce();
  }

  // Of a state with one key.
  raft::Snapshot SnapshotOf(RegionId region, std::string_view key, std::string_view value) {
    raft::Snapshot snapshot;
    snapshot.meta = {.index = Index(10), .term = Term(3), .conf_state = {}};
    snapshot.meta.conf_state.voters = {PeerId(101)};
    std::string data;
    PutVarint64(data, 0);  // The digest.
    PutLengthPrefixed(data, Storage(region).DataKey(key));
    PutLengthPrefixed(data, value);
    snapshot.data = Bytes(data);
    return snapshot;
  }

  // What the raft worker finds.
  std::vector<PeerMessage> Reports() {
    std::vector<PeerMessage> messages;
    router_.worker(0).TakeAll(messages);
    return messages;
  }

  env::MemoryFileSystem files_;
  engine::MemoryKvEngine engine_{&files_};
  env::ManualClock clock_;
  metrics::Registry registry_;
  HostMetrics metrics_{registry_};
  Router router_{1, 100, 1000};
  InstallWorker installer_{&engine_};
  env::WakeGate gate_;
  // For each callback: how many had run when its wake-up passed the gate.
  std::vector<size_t> woken_after_;
  const ApplyDependencies dependencies_{.engine = &engine_,
                                        .router = &router_,
                                        .installer = &installer_,
                                        .clock = &clock_,
                                        .metrics = &metrics_,
                                        .response_gate = &gate_,
                                        .max_unsaved_bytes = 1000,
                                        .max_unsaved_time = std::chrono::seconds(4)};
  ApplyWorker worker_{0, dependencies_};
  ApplyRound round_;
  std::map<RegionId, uint64_t> last_;
  std::vector<std::string> seen_;
};

TEST_F(ApplyWorkerTest, CallersAreWokenAfterTheLastCallbackOfTheBatch) {
  AddEntry(kRegion, {Put("k", "v1"), Put("k", "v2")}, "k");
  AddEntry(RegionId(2), {Put("k", "w1")}, "k");
  Run();
  EXPECT_THAT(woken_after_, ElementsAre(3, 3, 3));
}

TEST_F(ApplyWorkerTest, AnswersOnceAllWritesOfTheBatchAreVisible) {
  AddEntry(kRegion, {Put("k", "v1"), Put("k", "v2")}, "k");
  AddEntry(kRegion, {Put("k", "v3")}, "k");
  AddEntry(RegionId(2), {Put("k", "w1")}, "k");
  EXPECT_EQ(worker_.queued_bytes(), 0u);
  Run();
  EXPECT_THAT(seen_, ElementsAre("v3", "v3", "v3", "w1"));
  EXPECT_EQ(worker_.queued_bytes(), 0u);
  auto reports = Reports();
  ASSERT_EQ(reports.size(), 1u) << "one message for both groups";
  const auto& groups = std::get<AppliedGroups>(reports[0]).groups;
  ASSERT_EQ(groups.size(), 2u);
  EXPECT_EQ(groups[0].at, (raft::EntryId{Term(1), Index(2)}));
  EXPECT_EQ(groups[0].incarnation, Incarnation(7));
  EXPECT_EQ(groups[1].at, (raft::EntryId{Term(1), Index(1)}));
}

TEST_F(ApplyWorkerTest, TheTimeOfABatchIsCountedFromTheCommitOfItsFirstEntry) {
  clock_.Advance(std::chrono::seconds(1));
  AddEntry(kRegion, {Put("k", "v1")}, "k");
  clock_.Advance(std::chrono::seconds(2));
  AddEntry(kRegion, {Put("k", "v2")}, "k");
  clock_.Advance(std::chrono::seconds(3));
  Run();
  EXPECT_EQ(metrics_.apply_seconds.Collect().histogram.sample_count, 1u);
  EXPECT_DOUBLE_EQ(metrics_.apply_seconds.Collect().histogram.sample_sum, 5);
}

TEST_F(ApplyWorkerTest, TheAppliedPositionIsInTheSameBatchAsTheData) {
  AddEntry(kRegion, {Put("k", "v1")}, "k");
  Run();
  ASSERT_TRUE(engine_.Flush().ok());
  AddEntry(kRegion, {Put("k", "v2")}, "k");
  Run();
  EXPECT_EQ(Storage(kRegion).Load()->applied.index, Index(2));
  engine_.Crash();
  EXPECT_EQ(Storage(kRegion).Load()->applied.index, Index(1));
  EXPECT_EQ(Storage(kRegion).Get("k"), "v1");
}

TEST_F(ApplyWorkerTest, ACommandThatReadsFindsWhatCameBeforeWithItsPosition) {
  AddEntry(kRegion, {Put("k", "v1")}, "k");
  AddEntry(kRegion, {Append("k", "v2")}, "k");
  AddEntry(kRegion, {Append("k", "v3")}, "k");
  Run();
  EXPECT_EQ(Storage(kRegion).Get("k"), "v1,v2,v3");
  // Each write ended with a whole entry: the first answer came before the second command was
  // applied.
  EXPECT_THAT(seen_, ElementsAre("v1", "v1,v2", "v1,v2,v3"));
}

TEST_F(ApplyWorkerTest, ACommandThatReadsMustHaveItsEntryForItself) {
  AddEntry(kRegion, {Put("k", "v1"), Append("k", "v2")}, "k");
  EXPECT_DEATH(Run(), "own_entry");
}

TEST_F(ApplyWorkerTest, ASnapshotReplacesTheStateInItsPlace) {
  AddEntry(kRegion, {Put("old", "v1")}, "old");
  Run();
  const raft::Snapshot snapshot = SnapshotOf(kRegion, "new", "s1");
  AddEntry(kRegion, {Put("old", "v2")}, "old");
  round_.tasks.push_back(ApplySnapshot{kRegion, snapshot});
  last_[kRegion] = 10;
  AddEntry(kRegion, {Put("new", "v3")}, "new");
  AddEntry(RegionId(2), {Put("k", "w1")}, "k");
  Reports();
  Run();
  EXPECT_THAT(seen_, ElementsAre("v1", "v2", "w1")) << "other groups go on meanwhile";
  EXPECT_EQ(worker_.queued_bytes(), 100u) << "what follows the snapshot";
  Install();
  EXPECT_EQ(worker_.queued_bytes(), 0u);
  EXPECT_FALSE(Storage(kRegion).Get("old").has_value());
  EXPECT_THAT(seen_, ElementsAre("v1", "v2", "w1", "v3"));
  auto reports = Reports();
  ASSERT_EQ(reports.size(), 4u);
  const GroupApplied& installed = std::get<AppliedGroups>(reports[2]).groups.at(0);
  ASSERT_NE(installed.installed, nullptr);
  EXPECT_EQ(installed.installed->voters, snapshot.meta.conf_state.voters);
  EXPECT_EQ(installed.at, (raft::EntryId{Term(3), Index(10)}));
}

TEST_F(ApplyWorkerTest, AnIngestionHoldsUpOnlyWhatFollowsInItsGroup) {
  constexpr RegionId kIngesting(3);
  std::vector<std::string> calls;
  round_.tasks.push_back(
      StartApplying{kIngesting, Incarnation(7), 0, {}, std::make_unique<IngestingMachine>(&calls)});
  AddEntry(kIngesting, {"put"}, "k");
  // One task has all the group's entries.
  for (const char* command : {"table", "table", "put"}) {
    AddEntry(kIngesting, {command}, "k");
    auto last = std::get<ApplyEntries>(std::move(round_.tasks.back()));
    round_.tasks.pop_back();
    auto& all = std::get<ApplyEntries>(round_.tasks.back());
    all.entries.push_back(last.entries[0]);
    all.pending.push_back(std::move(last.pending[0]));
    all.bytes += last.bytes;
  }
  AddEntry(kRegion, {Put("k", "other")}, "k");
  Run();
  EXPECT_THAT(seen_, ElementsAre("nothing", "other"));
  EXPECT_EQ(worker_.queued_bytes(), 400U);
  Install();
  EXPECT_EQ(seen_.size(), 3U);
  Install();
  EXPECT_EQ(seen_.size(), 5U);
  EXPECT_EQ(worker_.queued_bytes(), 0U);
  EXPECT_THAT(calls, ElementsAre("apply 1", "write 1", "ingest 2", "apply 2", "write 2", "ingest 3",
                                 "apply 3", "apply 4", "write 4"));
}

TEST_F(ApplyWorkerTest, SnapshotsThatWaitShareAFlush) {
  int flushes = 0;
  engine_.SetFlushListener([&flushes] { ++flushes; });
  for (const RegionId region : {kRegion, RegionId(2)}) {
    round_.tasks.push_back(ApplySnapshot{region, SnapshotOf(region, "k", "s1")});
  }
  Run();
  Install();
  EXPECT_EQ(flushes, 1);
  engine_.Crash();
  EXPECT_EQ(Storage(kRegion).Get("k"), "s1");
  EXPECT_EQ(Storage(RegionId(2)).Get("k"), "s1");
}

TEST_F(ApplyWorkerTest, AGroupLeavesAfterWhatWasUnderWay) {
  AddEntry(kRegion, {Put("k", "v1")}, "k");
  round_.tasks.push_back(StopApplying{kRegion});
  Run();
  EXPECT_THAT(seen_, ElementsAre("v1"));
  auto reports = Reports();
  ASSERT_EQ(reports.size(), 2u);
  EXPECT_EQ(std::get<GroupStopped>(reports[1]).region_id, kRegion);
}

TEST_F(ApplyWorkerTest, WhatWaitsWhenItStopsIsUndetermined) {
  absl::Status status;
  {
    ApplyWorker worker(1, dependencies_);
    ApplyEntries task{.region_id = kRegion, .entries = {}, .pending = {}};
    task.pending.push_back({.at = {Term(1), Index(1)}, .waiters = {}});
    task.pending[0].waiters.push_back(
        {env::Instant::max(), [&](absl::StatusOr<Applied> result) { status = result.status(); }});
    ApplyRound round;
    round.tasks.push_back(std::move(task));
    worker.Submit(std::move(round));
  }
  EXPECT_TRUE(errors::IsUndetermined(status)) << status;
}

class DeferredPositionTest : public ApplyWorkerTest {
 protected:
  static constexpr RegionId kNoting{3};

  DeferredPositionTest() {
    round_.tasks.emplace_back(
        StartApplying{kNoting, Incarnation(7), 0, {}, std::make_unique<IngestingMachine>(&calls_)});
  }
  // Each command has an entry and a round of its own.
  void Apply(const std::vector<std::string>& commands, bool may_defer = true) {
    for (const std::string& command : commands) {
      AddEntry(kNoting, {command}, "k");
      std::get<ApplyEntries>(round_.tasks.back()).may_defer = may_defer;
      Run();
    }
  }

  std::vector<std::string> calls_;
};

TEST_F(DeferredPositionTest, ACommandThatIsNotIdempotentIsWrittenWithItsPosition) {
  Apply({"put", "put", "swap", "put"});
  EXPECT_THAT(calls_, ElementsAre("apply 1", "apply 2", "apply 3", "write 3", "apply 4"));
  EXPECT_EQ(seen_.size(), 4u);
}

TEST_F(DeferredPositionTest, AGroupThatIsAwakeDefersNone) {
  Apply({"put"});
  round_.tasks.emplace_back(SavePosition{kNoting});
  Apply({"put"}, /*may_defer=*/false);
  EXPECT_THAT(calls_, ElementsAre("apply 1", "write 1", "apply 2", "write 2"));
}

TEST_F(DeferredPositionTest, ASweepComesByTimeAndByBytes) {
  Apply({"put"});
  ASSERT_EQ(worker_.next_deadline(), clock_.Now() + std::chrono::seconds(4));
  clock_.Advance(std::chrono::seconds(4));
  Run();
  EXPECT_EQ(calls_.back(), "write 1");
  EXPECT_EQ(worker_.next_deadline(), std::nullopt);
  Apply(std::vector<std::string>(12, "put"));
  EXPECT_EQ(std::ranges::count_if(calls_, [](const std::string& call) { return call[0] == 'w'; }),
            2);
}

// Each round defers a position of a group that the last sweep has not seen.
TEST_F(DeferredPositionTest, ASweepBeginsANewCountOfBytes) {
  for (uint64_t region = 10; region < 50; ++region) {
    round_.tasks.emplace_back(StartApplying{
        RegionId(region), Incarnation(7), 0, {}, std::make_unique<IngestingMachine>(&calls_)});
    AddEntry(RegionId(region), {"put"}, "k");
    std::get<ApplyEntries>(round_.tasks.back()).may_defer = true;
    Run();
  }
  const auto begins_sweep = [](const std::string& a, const std::string& b) {
    return a[0] == 'a' && b[0] == 'w';
  };
  int sweeps = 0;
  for (size_t i = 1; i < calls_.size(); ++i) sweeps += begins_sweep(calls_[i - 1], calls_[i]);
  EXPECT_LE(sweeps, 4) << "each comes after 1,000 bytes, and an entry has 100";
}

TEST_F(DeferredPositionTest, ItIsSavedBeforeAnIngestionAndBeforeTheGroupStops) {
  Apply({"put", "table"});
  Install();
  Apply({"put"});
  round_.tasks.emplace_back(StopApplying{kNoting});
  Run();
  clock_.Advance(std::chrono::seconds(4));
  Run();
  EXPECT_THAT(calls_, ElementsAre("apply 1", "write 1", "ingest 2", "apply 2", "write 2", "apply 3",
                                  "write 3"));
}

}  // namespace
}  // namespace flotilla::multiraft
