// What the model does not cover: malformed requests, limits, damage, costs and concurrent writes.
#include <gtest/gtest.h>

#include <functional>

#include "common/base/coding.h"
#include "common/base/proto_text.h"
#include "store/txn/records.h"
#include "tests/store/txn/command_runner.h"
#include "tests/store/txn/whole_scan.h"

namespace flotilla::store::txn {
namespace {

using engine::ColumnFamily;

// Counts reads, and lets a test write between two look-ups of a command.
class WatchedEngine final : public engine::KvEngine {
 public:
  explicit WatchedEngine(KvEngine* inner) : inner_(inner) {}

  absl::StatusOr<bool> GetTo(ColumnFamily cf, std::string_view key, std::string& value,
                             const engine::ReadOptions& options) const override {
    if (gets++ == interrupt_before && interrupt) interrupt();
    return inner_->GetTo(cf, key, value, options);
  }
  std::unique_ptr<engine::Iterator> NewIterator(ColumnFamily cf,
                                                const engine::ReadOptions& options) const override {
    iterators.emplace_back(cf, options.bounds);
    return inner_->NewIterator(cf, options);
  }
  std::shared_ptr<const engine::Snapshot> NewSnapshot() const override {
    ++snapshots;
    return inner_->NewSnapshot();
  }

  // Commands use none of the rest.
  std::unique_ptr<engine::WriteBatch> NewBatch() override { return nullptr; }
  absl::Status Write(engine::WriteBatch&) override { return Unused(); }
  absl::StatusOr<std::optional<std::string>> Get(ColumnFamily, std::string_view,
                                                 const engine::ReadOptions&) const override {
    return Unused();
  }
  absl::StatusOr<std::optional<std::string>> GetFlushed(ColumnFamily,
                                                        std::string_view) const override {
    return Unused();
  }
  absl::Status Flush() override { return Unused(); }
  absl::Status StartFlush() override { return Unused(); }
  uint64_t UnflushedBytes() const override { return 0; }
  void SetFlushListener(absl::AnyInvocable<void() const>) override {}
  absl::StatusOr<engine::TableFile> ExportRange(const engine::Snapshot&, ColumnFamily,
                                                const KeyRange&, const std::string&,
                                                uint64_t) const override {
    return Unused();
  }
  absl::Status IngestFiles(const std::vector<engine::TableFile>&) override { return Unused(); }
  absl::StatusOr<std::string> BuildTable(ColumnFamily, engine::SortedRows) const override {
    return Unused();
  }
  absl::Status IngestTables(std::span<const engine::Table>) override { return Unused(); }
  uint64_t ApproximateBytes(const KeyRange&) const override { return 0; }

  mutable int gets = 0;
  mutable int snapshots = 0;
  mutable std::vector<std::pair<ColumnFamily, KeyRange>> iterators;
  int interrupt_before = 0;
  std::function<void()> interrupt;

 private:
  static absl::Status Unused() { return absl::UnimplementedError("not for commands"); }

  KvEngine* const inner_;
};

// Commits at 11, 13 and so on.
void WriteVersions(CommandRunner& db, kvrpcpb::Op op, int count, Timestamp first_start = 10) {
  for (Timestamp start = first_start; count > 0; --count, start += 2) {
    db.Write(start, start + 1, MutationOf(op, "k", std::to_string(start)));
  }
}

TEST(TxnCommandsTest, MalformedPrewritesAreInvalid) {
  using Request = kvrpcpb::PrewriteRequest;
  const std::function<void(Request&)> faults[] = {
      [](Request& r) { r.set_start_version(0); },
      [](Request& r) { r.set_start_version(kMaxTimestamp); },
      [](Request& r) { r.set_min_commit_ts(kMaxTimestamp); },
      [](Request& r) { r = AsPessimistic(r, kMaxTimestamp); },
      [](Request& r) { r = AsPessimistic(r, 10, static_cast<Request::PessimisticAction>(3)); },
      [](Request& r) { r.set_for_update_ts(10); },
      [](Request& r) { r.clear_primary_lock(); },
      [](Request& r) { r.add_for_update_ts_constraints()->set_index(1); },
      [](Request& r) { *r.add_mutations() = MutationOf(kvrpcpb::Del, "k"); },
      [](Request& r) { r.mutable_mutations(0)->set_op(kvrpcpb::SharedLock); },
      [](Request& r) { r.mutable_mutations(0)->set_op(static_cast<kvrpcpb::Op>(77)); }};
  CommandRunner db;
  for (const auto& fault : faults) {
    Request request = PutOf(10, "k", "v");
    fault(request);
    kvrpcpb::PrewriteResponse response;
    Writes writes;
    EXPECT_TRUE(absl::IsInvalidArgument(Prewrite(db.engine, request, 0, &response, &writes)))
        << request.ShortDebugString();
  }
}

TEST(TxnCommandsTest, MalformedLockRequestsAreInvalid) {
  using Request = kvrpcpb::PessimisticLockRequest;
  const std::function<void(Request&)> faults[] = {
      [](Request& r) { r.set_start_version(0); },
      [](Request& r) { r.set_for_update_ts(0); },
      [](Request& r) { r.set_for_update_ts(kMaxTimestamp); },
      [](Request& r) { r.clear_primary_lock(); },
      [](Request& r) { r.set_lock_only_if_exists(true); },
      [](Request& r) { *r.add_mutations() = MutationOf(kvrpcpb::PessimisticLock, "l"); },
      [](Request& r) { r.mutable_mutations(0)->set_op(kvrpcpb::SharedPessimisticLock); }};
  CommandRunner db;
  for (const auto& fault : faults) {
    Request request = AsForced(LockOf(10, 10, "k"));
    fault(request);
    kvrpcpb::PessimisticLockResponse response;
    Writes writes;
    EXPECT_TRUE(
        absl::IsInvalidArgument(PessimisticLock(db.engine, request, {}, &response, &writes)))
        << request.ShortDebugString();
  }
}

TEST(TxnCommandsTest, NothingCommitsAtTheMaximumTimestamp) {
  CommandRunner db;
  kvrpcpb::PrewriteRequest prewrite = PutOf(10, "k", "v");
  prewrite.set_try_one_pc(true);
  db.max_ts = kMaxTimestamp - 1;
  EXPECT_EQ(OneLineText(db.Run(prewrite)), "");
  kvrpcpb::CommitResponse response;
  Writes writes;
  EXPECT_TRUE(absl::IsInvalidArgument(
      Commit(db.engine, CommitOf(10, kMaxTimestamp, {"k"}), &response, &writes)));
}

TEST(TxnCommandsTest, ReadsKeepTheirLimits) {
  CommandRunner db;
  kvrpcpb::BatchGetRequest batch;
  batch.set_version(30);
  for (const char* key : {"a", "b", "c"}) {
    db.Write(10, 11, MutationOf(kvrpcpb::Put, key, "123456789"));
    batch.add_keys(key);
  }
  const KeyRange all[] = {{}};
  kvrpcpb::ScanResponse scanned;
  EXPECT_TRUE(WholeScan(db.engine, ScanOf(30, 9), all, {.max_bytes = 30}, &scanned).ok());
  EXPECT_TRUE(absl::IsResourceExhausted(
      WholeScan(db.engine, ScanOf(30, 9), all, {.max_bytes = 29}, &scanned)));
  kvrpcpb::BatchGetResponse got;
  EXPECT_TRUE(absl::IsResourceExhausted(BatchGet(db.engine, batch, {.max_bytes = 29}, &got)));
  EXPECT_EQ(got.pairs_size(), 0);
  WriteVersions(db, kvrpcpb::Put, 9);
  kvrpcpb::MvccInfo info;
  EXPECT_TRUE(absl::IsResourceExhausted(MvccByKey(db.engine, "k", {.max_bytes = 99}, &info)));
}

TEST(TxnCommandsTest, VersionsAndLockRecordsCostNoSearch) {
  CommandRunner db;
  WriteVersions(db, kvrpcpb::Put, 100);
  WatchedEngine watched(&db.engine);
  kvrpcpb::GetResponse got;
  ASSERT_TRUE(Get(watched, GetOf("k", 999), &got).ok());
  EXPECT_EQ(std::exchange(watched.gets, 0), 2);
  WriteVersions(db, kvrpcpb::Lock, 100, 300);
  ASSERT_TRUE(Get(watched, GetOf("k", 999), &got).ok());
  EXPECT_EQ(got.value(), "208");
  EXPECT_EQ(std::exchange(watched.gets, 0), 3);
  kvrpcpb::PrewriteRequest prewrite = PutOf(999, "k", "v");
  prewrite.set_try_one_pc(true);
  kvrpcpb::PrewriteResponse response;
  Writes writes;
  ASSERT_TRUE(Prewrite(watched, prewrite, 999, &response, &writes).ok());
  EXPECT_EQ(watched.gets, 3);
  EXPECT_EQ(watched.iterators.size() + watched.snapshots, 0);
}

TEST(TxnCommandsTest, ScanLooksForLocksOnlyAmongItsKeys) {
  CommandRunner db;
  for (const char* key : {"a", "b", "c"}) db.Write(10, 11, MutationOf(kvrpcpb::Put, key));
  WatchedEngine watched(&db.engine);
  const KeyRange all[] = {{}};
  kvrpcpb::ScanResponse response;
  ASSERT_TRUE(WholeScan(watched, ScanOf(30, 2), all, {}, &response).ok());
  ASSERT_EQ(watched.iterators.size(), 2);
  EXPECT_EQ(watched.iterators[1].first, ColumnFamily::kLock);
  EXPECT_FALSE(watched.iterators[1].second.Contains(EncodeMemcomparable("c")));
}

TEST(TxnCommandsTest, GetSeesACommitThatIsAppliedBetweenItsLookUps) {
  for (const int before : {0, 1}) {
    CommandRunner db;
    WriteVersions(db, kvrpcpb::Put, 1);
    db.Must(PutOf(20, "k", "new", "p"));
    WatchedEngine watched(&db.engine);
    watched.interrupt_before = before;
    watched.interrupt = [&] { db.Must(CommitOf(20, 21, {"k"})); };
    kvrpcpb::GetResponse response;
    ASSERT_TRUE(Get(watched, GetOf("k", 30), &response).ok());
    EXPECT_TRUE(response.error().has_locked() || response.value() == "new") << before;
  }
}

TEST(TxnCommandsTest, GetReadsAgainIfItsVersionIsCollectedMeanwhile) {
  for (const int before : {2, 3}) {
    CommandRunner db;
    db.Write(10, 11, MutationOf(kvrpcpb::Put, "k", std::string(300, 'o')));
    WriteVersions(db, kvrpcpb::Lock, 1, 12);
    WatchedEngine watched(&db.engine);
    watched.interrupt_before = before;
    watched.interrupt = [&] {
      WriteVersions(db, kvrpcpb::Put, 1, 20);
      db.Collect(30);
    };
    kvrpcpb::GetResponse response;
    ASSERT_EQ(Get(watched, GetOf("k", kMaxTimestamp), &response), absl::OkStatus());
    EXPECT_EQ(response.value(), "20");
  }
}

TEST(TxnCommandsTest, BatchGetAtTheMaximumSeesWholeTransactions) {
  CommandRunner db;
  WatchedEngine watched(&db.engine);
  watched.interrupt_before = 2;
  watched.interrupt = [&] {
    db.Must(PrewriteOf(10, {MutationOf(kvrpcpb::Put, "a"), MutationOf(kvrpcpb::Put, "b")}));
    db.Must(CommitOf(10, 11, {"a", "b"}));
  };
  kvrpcpb::BatchGetRequest request;
  request.set_version(kMaxTimestamp);
  for (const char* key : {"a", "b"}) request.add_keys(key);
  kvrpcpb::BatchGetResponse response;
  ASSERT_TRUE(BatchGet(watched, request, {}, &response).ok());
  EXPECT_EQ(response.pairs_size(), 0);
}

TEST(TxnCommandsTest, DamageIsDataLoss) {
  const std::string key = EncodeMemcomparable("k");
  const Writes::Operation damages[] = {
      {ColumnFamily::kLock, key, "?"},
      {ColumnFamily::kWrite, key, "?"},
      {ColumnFamily::kDefault, TaggedKey(key, Tag::kHistory, 11), std::nullopt},
      {ColumnFamily::kDefault, TaggedKey(key, Tag::kValue, 10), std::nullopt}};
  for (const Writes::Operation& damage : damages) {
    CommandRunner db;
    db.Write(10, 11, MutationOf(kvrpcpb::Put, "k", std::string(300, 'v')));
    WriteVersions(db, kvrpcpb::Lock, 1, 12);
    db.Apply({{damage}, {}});
    kvrpcpb::GetResponse got;
    EXPECT_TRUE(absl::IsDataLoss(Get(db.engine, GetOf("k", 30), &got)));
    const KeyRange all[] = {{}};
    kvrpcpb::ScanResponse scanned;
    EXPECT_TRUE(absl::IsDataLoss(WholeScan(db.engine, ScanOf(30, 9), all, {}, &scanned)));
  }
}

TEST(TxnCommandsTest, FindsTheFirstKeyOfATransaction) {
  CommandRunner db;
  const KeyRange all[] = {{}};
  const auto find = [&] { return FindKeyOfTxn(db.engine, all, 10).value().value_or("(none)"); };
  db.Write(5, 6, MutationOf(kvrpcpb::Put, "a"));
  EXPECT_EQ(find(), "(none)");
  db.Must(PutOf(10, "l", "v"));
  EXPECT_EQ(find(), "l");
  WriteVersions(db, kvrpcpb::Put, 1);
  EXPECT_EQ(find(), "k");
  WriteVersions(db, kvrpcpb::Put, 1, 20);
  EXPECT_EQ(find(), "k");
  db.Must(RollbackOf(10, {"b", "z"}));
  EXPECT_EQ(find(), "b");
}

TEST(TxnGarbageTest, OneKeyWithManyVersionsIsCollectedInBoundedSteps) {
  CommandRunner db;
  WriteVersions(db, kvrpcpb::Put, 250);
  WriteVersions(db, kvrpcpb::Lock, 250, 1000);
  for (Timestamp start = 2000; start < 2100; ++start) db.Must(RollbackOf(start, {"k"}));
  int steps = 0;
  for (std::optional<std::string> from = ""; from; ++steps) {
    ASSERT_LT(steps, 13);
    from = db.CollectStep(*from, 3000, 50);
    EXPECT_LE(db.last_writes.operations.size(), 52);
    EXPECT_EQ(db.Read("k", 3000), "508");
  }
  EXPECT_EQ(db.CountEngineKeys(), 1);
}

TEST(TxnGarbageTest, AStepWithLongKeysStaysWithinItsBytes) {
  CommandRunner db;
  const std::string key(8192, 'k');
  const std::string value(300, 'v');
  for (Timestamp start = 10; start < 50; start += 2) {
    db.Write(start, start + 1, MutationOf(kvrpcpb::Put, key, value));
  }
  size_t deleted = 0;
  for (std::optional<std::string> from = ""; from;) {
    const Garbage garbage =
        FindGarbage(db.engine, {*from, ""}, 100, 512, nullptr, 32 << 10).value();
    size_t bytes = 0;
    for (const Writes::Operation& operation : garbage.writes.operations)
      bytes += operation.key.size();
    ASSERT_LT(bytes, 64u << 10);
    deleted += garbage.writes.operations.size();
    from = garbage.resume;
  }
  EXPECT_EQ(deleted, 2u * 19) << "the record and the value of each old version";
}

TEST(TxnGarbageTest, DeleteStaysIfAnEarlierStepWasNotApplied) {
  for (const bool has_newer : {false, true}) {
    CommandRunner db;
    WriteVersions(db, kvrpcpb::Put, 5);
    WriteVersions(db, kvrpcpb::Del, 1, 30);
    if (has_newer) WriteVersions(db, kvrpcpb::Put, 1, 60);
    const Garbage lost = FindGarbage(db.engine, {}, 50, 3).value();
    EXPECT_EQ(db.CollectStep(lost.resume.value(), 50, 100), std::nullopt);
    EXPECT_EQ(db.Read("k", 50), "(none)");
  }
}

TEST(TxnGarbageTest, KeepsTheValueOfAnUnresolvedLock) {
  CommandRunner db;
  const std::string value(300, 'v');
  db.Must(PutOf(10, "k", value));
  db.Collect(50);
  db.Must(CommitOf(10, 20, {"k"}));
  EXPECT_EQ(db.Read("k"), value);
}

TEST(TxnGarbageTest, TouchesOnlyLatchedKeysOfItsRange) {
  CommandRunner db;
  for (const char* key : {"a", "b", "c", "d"}) db.Write(10, 11, MutationOf(kvrpcpb::Del, key));
  const KeyRange range{EncodeMemcomparable("b"), EncodeMemcomparable("d")};
  const Keys latched = {EncodeMemcomparable("a"), EncodeMemcomparable("c"), range.end};
  const Garbage garbage = FindGarbage(db.engine, range, 50, 100, &latched).value();
  EXPECT_EQ(garbage.keys, Keys{latched[1]});
  ASSERT_EQ(garbage.writes.operations.size(), 1);
  EXPECT_EQ(garbage.writes.operations[0].key, latched[1]);
}

}  // namespace
}  // namespace flotilla::store::txn
