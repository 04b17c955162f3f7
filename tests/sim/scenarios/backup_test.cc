// What stores do for backups and restores, in the races that tests/client/backup cannot arrange.
#include <optional>
#include <string>
#include <vector>

#include "client/backup/restore_room.h"
#include "common/backup/fence.h"
#include "common/backup/rows.h"
#include "tests/sim/node/backup_process.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using backup::v1::Fence;
using ::testing::HasSubstr;

class BackupTest : public TxnClusterTest {
 protected:
  void SetUp() override {
    TxnClusterTest::SetUp();
    fence_.set_restore_id(1);
    fence_.set_backup_id("first");
  }

  template <typename Request, typename Response>
  using Handler = void (store::BackupApi::*)(const Request&, Response*, store::Responder);

  // `meanwhile` runs after the request has arrived.
  template <typename Request, typename Response>
  Response Invoke(
      StoreNode& store, const std::string& key, Handler<Request, Response> handler, Request request,
      const std::function<void()>& meanwhile = [] {}) {
    Address(store, key, *request.mutable_context());
    Response response;
    bool is_done = false;
    const auto done = [&](const absl::Status&) { is_done = true; };
    (store.core().backups().*handler)(
        request, &response, store::ExaminedCall(store.core().entrance(), request, &response, done));
    meanwhile();
    CHECK(RunUntil([&] { return is_done; }));
    return response;
  }
  // At the leader, and again after region errors.
  template <typename Request, typename Response>
  Response AsRestore(const std::string& key, Handler<Request, Response> handler, Request request) {
    request.mutable_context()->set_request_source(backup::kRestoreSource);
    request.set_transactional(true);
    for (int attempt = 0;; ++attempt) {
      Response response = Invoke(Leader(key), key, handler, request);
      if (!response.has_region_error() || attempt == 200) return response;
      RunFor(std::chrono::milliseconds(50));
    }
  }

  backup::v1::FenceResponse SetPhase(Fence::Phase phase, const std::string& key,
                                     std::optional<Fence::Phase> seen = std::nullopt) {
    backup::v1::FenceRequest request;
    *request.mutable_wanted() = fence_;
    request.mutable_wanted()->set_phase(phase);
    request.set_seen(
        seen.value_or(backup::FenceOf(ViewOn(Leader(key), key)->region.meta()).phase()));
    request.mutable_range()->set_start_key(Key(""));
    request.mutable_range()->set_end_key(Key("z"));
    backup::v1::FenceResponse response = AsRestore(key, &store::BackupApi::ChangeFence, request);
    // The new view is published after the response.
    RunFor(std::chrono::milliseconds(10));
    return response;
  }
  void BeginWriting() {
    ASSERT_TRUE(IsOk(SetPhase(Fence::CHECKING, left_)));
    fence_.set_cleared_ts(Now());
    ASSERT_TRUE(IsOk(SetPhase(Fence::CLEARING, left_)));
    fence_.set_start_ts(Now());
    fence_.set_commit_ts(Now());
    ASSERT_TRUE(IsOk(SetPhase(Fence::WRITING, left_)));
  }
  void Release(const std::string& key) {
    ASSERT_TRUE(IsOk(SetPhase(Fence::COMPLETE, key)));
    ASSERT_TRUE(IsOk(SetPhase(Fence::NONE, key)));
  }
  backup::v1::ImportResponse Import(const std::string& name, const std::string& value,
                                    const Fence& fence) {
    backup::v1::ImportRequest request;
    *request.mutable_fence() = fence;
    request.set_key_prefix(Key(""));
    backup::PutRow(*request.mutable_rows(), {name, value});
    return AsRestore(Key(name), &store::BackupApi::Import, request);
  }
  bool IsFenced(const std::string& key) {
    return Do(Get(key, Now())).region_error().has_flashbackinprogress();
  }

  backup::v1::ExportResponse Export(
      StoreNode& store, Timestamp version, const std::function<void()>& meanwhile = [] {}) {
    backup::v1::ExportRequest request;
    request.mutable_context()->set_replica_read(&store != &Leader(left_));
    request.add_ranges()->set_start_key(Key(""));
    request.mutable_ranges(0)->set_end_key(Key("m"));
    request.set_key_prefix_bytes(4);
    request.set_version(version);
    request.set_max_bytes(1000);
    return Invoke(store, left_, &store::BackupApi::Export, request, meanwhile);
  }

  template <typename Request>
  static Request From(const std::string& source, Request request) {
    request.mutable_context()->set_request_source(source);
    return request;
  }
  std::string RefusalOfWrite(const std::string& source, const std::string& key) {
    return ErrorOf(Do(From(source, Begin(key).OnePhase({key})))).abort();
  }

  Fence fence_;
};

TEST_F(BackupTest, Failure1NothingCommitsBelowAnExportAfterIt) {
  for (const size_t reader : {0, 1}) {
    const Txn txn = Begin(left_);
    const Timestamp version = Now();
    ASSERT_TRUE(IsOk(Export(node(reader), version)));
    EXPECT_GT(Do(txn.OnePhase({left_})).one_pc_commit_ts(), version);
  }
}

TEST_F(BackupTest, AFullDiskRefusesTheRowsOfARestoreButNotItsEnd) {
  BeginWriting();
  for (const auto& store : cluster_->stores()) {
    store->disk().files.SetCapacity(store->disk().files.TotalBytes());
  }
  RunFor(std::chrono::seconds(3));
  EXPECT_TRUE(Import("b", "v", fence_).region_error().has_disk_full());
  Release(left_);
  for (const auto& store : cluster_->stores()) store->disk().Heal();
}

TEST_F(BackupTest, AnExportReturnsLocksInsteadOfRows) {
  Put(Key("b"), "old");
  ASSERT_TRUE(IsOk(Do(Begin(left_).Prewrite({left_}))));
  const backup::v1::ExportResponse response = Export(node(0), Now());
  EXPECT_EQ(response.locks_size(), 1);
  EXPECT_EQ(response.rows(), "");
}

TEST_F(BackupTest, AFollowerThatLagsExportsEveryAcknowledgedRow) {
  HoldApply(node(0), true);
  Put(left_, "late");
  const backup::v1::ExportResponse response = Export(node(0), Now(), [this] {
    RunFor(std::chrono::milliseconds(100));
    HoldApply(node(0), false);
  });
  const std::string rows = backup::Decompress(response.rows()).value();
  EXPECT_TRUE((backup::DecodeRows(rows).value() == std::vector<backup::Row>{{"a", "late"}}));
}

TEST_F(BackupTest, Failure8NoOlderDeletionOrLockHidesARestoredRow) {
  Put(left_, "old");
  Put(Key("b"), "old");
  const Txn stale = Begin(left_, /*ttl_ms=*/100);
  ASSERT_TRUE(IsOk(Do(stale.Prewrite({left_}))));
  const Txn earlier = Begin(left_);
  BeginWriting();
  const std::string long_value(1000, 'v');
  // A client repeats a request whose answer is lost.
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(IsOk(Import("a", long_value, fence_)));
  Release(left_);
  EXPECT_FALSE(IsOk(Do(stale.Commit({left_}, Now()))));
  EXPECT_TRUE(ErrorOf(Do(earlier.Prewrite({left_}))).has_conflict());
  EXPECT_EQ(Read(left_), long_value);
  EXPECT_EQ(Read(Key("b")), kAbsent);
}

TEST_F(BackupTest, AFenceOutlivesSplitsLeadersAndRestarts) {
  Put(right_, "other region");
  BeginWriting();
  Split(Key("f"));
  for (size_t i = 0; i < 3; ++i) Kill(node(i));
  for (size_t i = 0; i < 3; ++i) Restart(node(i));
  EXPECT_TRUE(IsFenced(left_));
  EXPECT_TRUE(IsFenced(Key("g")));
  EXPECT_EQ(Read(right_), "other region");
  ASSERT_TRUE(IsOk(Import("g", "restored", fence_)));
  Release(Key("g"));
  EXPECT_EQ(Read(Key("g")), "restored");
  EXPECT_TRUE(IsFenced(left_));
}

TEST_F(BackupTest, ASplitLeavesNoFenceOutsideTheRestoredKeys) {
  ASSERT_TRUE(IsOk(SetPhase(Fence::CHECKING, right_)));
  Split(Key("z"));
  EXPECT_TRUE(IsFenced(right_));
  EXPECT_EQ(Read(Key("zz")), kAbsent);
}

TEST_F(BackupTest, AFollowerThatLagsShowsNoRowOfAnUnfinishedRestore) {
  Put(left_, "old");
  RunFor(std::chrono::seconds(1));
  HoldApply(node(0), true);
  BeginWriting();
  ASSERT_TRUE(IsOk(Import("a", "restored", fence_)));
  const auto read = Send(node(0), FollowerGet(left_, Now()));
  RunFor(std::chrono::milliseconds(100));
  HoldApply(node(0), false);
  EXPECT_TRUE(Await(read).has_region_error());
  EXPECT_TRUE(Ask(node(0), FollowerGet(left_, Now())).region_error().has_flashbackinprogress());
}

TEST_F(BackupTest, Failure9AFencedRegionDoesNotMerge) {
  MoveLeader(right_, Leader(left_));
  ASSERT_TRUE(IsOk(SetPhase(Fence::CHECKING, left_)));
  BeginMerge(left_, right_);
  BeginMerge(right_, left_);
  RunFor(std::chrono::seconds(5));
  EXPECT_FALSE(IsOneRegion(left_, right_));
  ASSERT_TRUE(IsOk(SetPhase(Fence::NONE, left_)));
  BeginMerge(left_, right_);
  EXPECT_TRUE(RunUntil([&] { return IsOneRegion(left_, right_); }));
}

TEST_F(BackupTest, AReplicaWithAnOlderFenceSendsAnImportToTheLeader) {
  ASSERT_TRUE(IsOk(SetPhase(Fence::CHECKING, left_)));
  backup::v1::ImportRequest request;
  request.mutable_context()->set_request_source(backup::kRestoreSource);
  request.set_transactional(true);
  RunFor(std::chrono::seconds(1));
  EXPECT_TRUE(
      Invoke(node(0), left_, &store::BackupApi::Import, request).region_error().has_not_leader());
}

TEST_F(BackupTest, ALateRequestOfARestoreChangesNothing) {
  BeginWriting();
  const Fence first_attempt = fence_;
  BeginWriting();
  EXPECT_THAT(Import("a", "late", first_attempt).error(), HasSubstr("FenceChanged"));
  ASSERT_TRUE(IsOk(SetPhase(Fence::COMPLETE, left_)));
  EXPECT_THAT(SetPhase(Fence::CLEARING, left_, Fence::WRITING).error(), HasSubstr("FenceChanged"));
  EXPECT_THAT(SetPhase(Fence::NONE, left_, Fence::CHECKING).error(), HasSubstr("FenceChanged"));
  Release(left_);
  Put(left_, "new");
  EXPECT_THAT(Import("a", "late", fence_).error(), HasSubstr("FenceChanged"));
  EXPECT_THAT(SetPhase(Fence::CLEARING, left_).error(), HasSubstr("FenceChanged"));
  EXPECT_EQ(Read(left_), "new");
}

TEST_F(BackupTest, ARegionBelongsToOneRestoreAndIsNotReleasedHalfWritten) {
  BeginWriting();
  EXPECT_THAT(SetPhase(Fence::NONE, left_).error(), HasSubstr("does not follow WRITING"));
  fence_.set_restore_id(2);
  for (const Fence::Phase phase : {Fence::CHECKING, Fence::CLEARING, Fence::NONE}) {
    EXPECT_THAT(SetPhase(phase, left_).error(), HasSubstr("another restore of backup first"));
  }
  EXPECT_TRUE(Export(Leader(left_), Now()).region_error().has_flashbackinprogress());
}

TEST_F(BackupTest, OnlyTheRestoreAndTheEndsOfTransactionsPassAFence) {
  const Txn running = Begin(left_);
  ASSERT_TRUE(IsOk(Do(running.Prewrite({left_}))));
  ASSERT_TRUE(IsOk(SetPhase(Fence::CHECKING, left_)));
  EXPECT_THAT(SetPhase(Fence::CLEARING, left_).region_error().message(), HasSubstr("holds locks"));
  const auto is_fenced = [this](auto request) {
    return Ask(Leader(left_), From(backup::kRestoreSource, request))
        .region_error()
        .has_flashbackinprogress();
  };
  EXPECT_TRUE(is_fenced(Get(left_, Now())));
  EXPECT_TRUE(is_fenced(Begin(Key("b")).OnePhase({Key("b")})));
  EXPECT_TRUE(is_fenced(DeleteRange(Key("b"), Key("c"))));
  kvrpcpb::ScanLockRequest locks;
  locks.set_start_key(left_);
  locks.set_max_version(Now());
  EXPECT_EQ(Do(locks).locks_size(), 1);
  EXPECT_TRUE(IsOk(Do(running.Commit({left_}, Now()))));
  EXPECT_TRUE(IsOk(SetPhase(Fence::CLEARING, left_)));
}

backup::StatusTask AskForSpace(uint64_t bytes, absl::Status* outcome, backup::Cluster& cluster,
                               const backup::Archive&) {
  backup::v1::KeySet set;
  set.add_parts()->add_files()->set_bytes(bytes);
  set.mutable_parts(0)->mutable_sums()->set_rows(1);
  set.mutable_parts(0)->mutable_sums()->set_bytes(2 * bytes);
  std::vector<backup::Target> targets = {
      {&set, set, cluster.OpenLike(set).value(), false, {KeyRange()}}};
  *outcome = co_await CheckSpace(cluster, targets, /*replaces=*/false);
  co_return absl::OkStatus();
}

TEST_F(BackupTest, ARestoreNeedsRoomForEachReplica) {
  RunFor(std::chrono::seconds(15));
  const uint64_t free = static_cast<uint64_t>(Metric(node(0), "flotilla_disk_available_bytes"));
  SimLocation location{env::Random(1)};
  client::ClientOptions library;
  library.pd_addresses = {cluster_->pd().front()->host()};
  for (const uint64_t bytes : {free / 2, 2 * free}) {
    absl::Status outcome = absl::UnknownError("");
    const BackupProcess process(&cluster_->world(), &cluster_->fabric(),
                                {"restore" + std::to_string(bytes), library, &location,
                                 std::bind_front(AskForSpace, bytes, &outcome)},
                                env::Random(1));
    ASSERT_TRUE(RunUntil([&] { return !absl::IsUnknown(outcome); }));
    EXPECT_THAT(outcome.ToString(), HasSubstr(bytes < free ? "OK" : "for 3 replicas"));
  }
}

TEST_F(BackupTest, ADeletedKeyspaceLosesItsFences) {
  BeginWriting();
  keyspace::v1::DeletedKeyspaces deleted;
  deleted.set_version(1);
  deleted.add_ranges()->set_first(1);
  deleted.mutable_ranges(0)->set_last(1);
  for (const auto& store : cluster_->stores()) store->codec().deleted_keyspaces().Set(deleted);
  EXPECT_TRUE(RunUntil([&] { return !ViewOn(Leader(left_), left_)->region.is_fenced(); }));
}

TEST_F(BackupTest, AStandbyServesAllReadersAndOnlyItsLastWriter) {
  const std::string first = backup::SourceOfMirror(1), second = backup::SourceOfMirror(2);
  fence_.set_writer(1);
  EXPECT_THAT(SetPhase(Fence::COPYING, right_).error(), HasSubstr("not the mirror's"));
  ASSERT_TRUE(IsOk(SetPhase(Fence::COPYING, left_)));
  EXPECT_EQ(RefusalOfWrite(first, left_), "");
  EXPECT_TRUE(IsFenced(left_));
  ASSERT_TRUE(IsOk(SetPhase(Fence::STANDBY, left_)));
  EXPECT_EQ(Read(left_), "new");
  EXPECT_THAT(RefusalOfWrite("", left_), HasSubstr("mirror promote"));
  EXPECT_THAT(Do(DeleteRange(left_, Key("b"))).error(), HasSubstr("Standby"));
  fence_.set_writer(2);
  ASSERT_TRUE(IsOk(SetPhase(Fence::STANDBY, left_)));
  EXPECT_THAT(RefusalOfWrite(first, left_), HasSubstr("MirrorEnded"));
  fence_.set_writer(1);
  EXPECT_THAT(SetPhase(Fence::STANDBY, left_).error(), HasSubstr("MirrorEnded"));
  fence_.set_writer(2);
  ASSERT_TRUE(IsOk(SetPhase(Fence::NONE, left_)));
  EXPECT_THAT(RefusalOfWrite(second, left_), HasSubstr("MirrorEnded"));
  EXPECT_EQ(RefusalOfWrite("", left_), "");
}

TEST_F(BackupTest, AnyMirrorTakesAReplacedSourceOverAndIsNotShutOutByIt) {
  Put(left_, "old");
  fence_.set_writer(0);
  ASSERT_TRUE(IsOk(SetPhase(Fence::STANDBY, left_)));
  EXPECT_EQ(Read(left_), "old");
  EXPECT_THAT(RefusalOfWrite("", left_), HasSubstr("was promoted"));
  fence_.set_restore_id(fence_.restore_id() + 1);
  EXPECT_THAT(SetPhase(Fence::CHECKING, left_).error(), HasSubstr("has taken the keys over"));
  fence_.set_writer(1);
  ASSERT_TRUE(IsOk(SetPhase(Fence::COPYING, left_)));
  fence_.set_writer(0);
  EXPECT_THAT(SetPhase(Fence::STANDBY, left_).error(), HasSubstr("MirrorEnded"));
  EXPECT_EQ(RefusalOfWrite(backup::SourceOfMirror(1), left_), "");
}

TEST_F(BackupTest, NoSnapshotOfAStandbyHasAPartOfItsCopy) {
  fence_.set_writer(1);
  ASSERT_TRUE(IsOk(SetPhase(Fence::COPYING, left_)));
  const Timestamp during = Now();
  EXPECT_EQ(RefusalOfWrite(backup::SourceOfMirror(1), left_), "");
  fence_.set_cleared_ts(Now());
  ASSERT_TRUE(IsOk(SetPhase(Fence::STANDBY, left_)));
  const Timestamp after = Now();
  // A process that continues the mirror ends no snapshots.
  fence_.set_writer(2);
  fence_.set_cleared_ts(Now());
  ASSERT_TRUE(IsOk(SetPhase(Fence::STANDBY, left_)));
  EXPECT_THAT(ValueIn(Do(Get(left_, during))), HasSubstr("Replaced"));
  EXPECT_EQ(ValueIn(Do(Get(left_, after))), "new");
}

TEST_F(BackupTest, TheRegionsOfAStandbySplitAndMergeOnlyAmongThemselves) {
  fence_.set_writer(1);
  MoveLeader(right_, Leader(left_));
  ASSERT_TRUE(IsOk(SetPhase(Fence::STANDBY, left_)));
  Split(Key("f"));
  EXPECT_THAT(RefusalOfWrite("", Key("g")), HasSubstr("Standby"));
  BeginMerge(Key("g"), right_);
  RunFor(std::chrono::seconds(5));
  EXPECT_FALSE(IsOneRegion(Key("g"), right_));
  BeginMerge(Key("g"), left_);
  ASSERT_TRUE(RunUntil([&] { return IsOneRegion(Key("g"), left_); }));
  EXPECT_THAT(RefusalOfWrite("", Key("g")), HasSubstr("Standby"));
}

TEST_F(BackupTest, CompressedRowsAreRestoredUpToALimit) {
  BeginWriting();
  const auto import = [this](const std::string& frame) {
    backup::v1::ImportRequest request;
    *request.mutable_fence() = fence_;
    request.set_key_prefix(Key(""));
    request.set_rows(frame);
    request.set_is_compressed(true);
    request.set_transactional(true);
    return Invoke(Leader(left_), left_, &store::BackupApi::Import, request);
  };
  std::string rows;
  backup::PutRow(rows, {"a", "restored"});
  EXPECT_THAT(import(backup::Compress(rows) + "x").error(), HasSubstr("cannot be decompressed"));
  EXPECT_TRUE(IsOk(import(backup::Compress(rows))));
  backup::PutRow(rows, {"b", std::string(SetPhase(Fence::WRITING, left_).max_table_bytes(), 'v')});
  EXPECT_TRUE(import(backup::Compress(rows)).region_error().has_raft_entry_too_large());
  Release(left_);
  EXPECT_EQ(Read(left_) + Read(Key("b")), std::string("restored") + kAbsent);
}

}  // namespace
}  // namespace flotilla::sim
