#include "store/gc/garbage_collection.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/base/coding.h"
#include "store/format/command.h"
#include "store/operation/collect.h"
#include "store/region/region_storage.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

// Regions that are led here, whose commands are applied at once.
class GarbageCollectionTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kMaxEntryBytes = 256 << 10;

  RegionViewPtr AddRegion(uint64_t id, const std::string& start, const std::string& end) {
    metapb::Region meta;
    meta.set_id(id);
    const KeyRange range = codec_.EncodeRange(start, end);
    meta.set_start_key(range.start);
    meta.set_end_key(range.end);
    meta.mutable_region_epoch()->set_version(1);
    meta.add_peers()->set_id(id);
    const auto peer = std::make_shared<PublishedPeer>();
    peer->leader = id;
    peer->Publish(1);
    auto view = std::make_shared<const RegionView>(RegionView{Region(meta), meta.peers(0), peer});
    index_.Put({view});
    return view;
  }
  void Put(const std::string& key, uint64_t commit_ts) {
    kvrpcpb::PrewriteRequest request;
    request.set_start_version(commit_ts - 1);
    request.set_primary_lock(key);
    request.set_try_one_pc(true);
    request.add_mutations()->set_key(key);
    request.mutable_mutations(0)->set_value(std::to_string(commit_ts));
    kvrpcpb::PrewriteResponse response;
    txn::Writes writes;
    CHECK_OK(txn::Prewrite(engine_, request, commit_ts - 1, &response, &writes));
    ASSERT_EQ(response.one_pc_commit_ts(), commit_ts);
    const auto batch = engine_.NewBatch();
    for (const auto& operation : writes.operations) {
      if (operation.value.has_value()) batch->Put(operation.cf, operation.key, *operation.value);
    }
    CHECK_OK(engine_.Write(*batch));
    index_.FindByKey(codec_.Encode(key))->peer->traffic.CountWritten(1, 1);
  }
  int Versions(const std::string& key) {
    kvrpcpb::MvccInfo info;
    CHECK_OK(txn::MvccByKey(engine_, key, {}, &info));
    return info.writes_size();
  }
  absl::Status Apply(const RegionView& view, GarbageCollector::Decide decide) {
    proposed_.push_back(view.region.id().value());
    if (!refusal_.ok()) return refusal_;
    const std::string command = decide().value();
    EXPECT_LE(command.size(), kMaxEntryBytes);
    std::string_view body = command;
    EXPECT_EQ(TakeCommandHeader(body).value().kind, CommandKind::kCollect);
    const auto batch = engine_.NewBatch();
    ApplyCollect(*batch, engine_, DecodeCollect(body).value(), &replica_points_);
    return engine_.Write(*batch);
  }
  // One pass, to its end.
  void CollectAt(uint64_t point) {
    gc::v1::Orders orders;
    orders.set_collect_point(point);
    gc_.Follow(orders);
    clock_.Advance(GarbageCollector::kPassInterval);
    while (gc_.collector().RunOnce()) clock_.Advance(std::chrono::milliseconds(3));
  }
  std::string Resolved(uint64_t point, const std::string& from = "") {
    gc::v1::Orders orders;
    orders.set_round_point(point);
    orders.set_round_key(codec_.EncodeRange(from, "").start);
    EXPECT_TRUE(gc_.Follow(orders));
    const gc::v1::Report report = gc_.Report();
    std::string text;
    for (const auto& range : report.resolved()) {
      text += "[" + range.start_key().substr(0, 1) + "," + range.end_key().substr(0, 1) + ")";
    }
    return text;
  }

  env::MemoryFileSystem files_;
  engine::MemoryKvEngine engine_{&files_};
  env::ManualClock clock_;
  metrics::Registry metrics_;
  const KeyCodec codec_{ApiVersion::kV2};
  RegionIndex index_;
  SafePoints points_;
  SafePoints replica_points_;
  std::map<uint64_t, uint64_t> safe_ts_;
  std::vector<uint64_t> proposed_;
  absl::Status refusal_;
  SnapshotReaders readers_{&clock_, &points_};
  GarbageCollection gc_{
      {.index = &index_,
       .engine = &engine_,
       .codec = &codec_,
       .background = {&clock_, &metrics_},
       .safe_points = &points_,
       .max_entry_bytes = kMaxEntryBytes,
       .run_latched = [this](const RegionViewPtr& view, const std::vector<std::string>&,
                             auto decide,
                             auto done) { std::move(done)(Apply(*view, std::move(decide))); }},
      &points_,
      &readers_,
      [this](const RegionView& view) { return safe_ts_[view.region.id().value()]; }};
};

TEST_F(GarbageCollectionTest, RawKeysCostNothingAndAreNotTouched) {
  AddRegion(1, "", "");
  const std::string raw_key = codec_.Encode(std::string("r\0\0\0k", 5));
  const auto batch = engine_.NewBatch();
  batch->Put(engine::ColumnFamily::kDefault, raw_key, "v");
  CHECK_OK(engine_.Write(*batch));
  EXPECT_FALSE(gc_.Report().has_txn_data());
  EXPECT_FALSE(gc_.Follow({}));
  EXPECT_EQ(gc_.collector().next_deadline(), std::nullopt);
  for (const char* key : {"a", "z"}) {
    for (const uint64_t commit_ts : {10u, 20u}) Put(key, commit_ts);
  }
  EXPECT_TRUE(gc_.Report().has_txn_data());
  CollectAt(100);
  EXPECT_EQ(Versions("a") + Versions("z"), 2);
  EXPECT_EQ(engine_.Get(engine::ColumnFamily::kDefault, raw_key).value(), "v");
  EXPECT_EQ(replica_points_.gc(), 99u);
  EXPECT_EQ(gc_.Report().collected_point(), 100u);
}

TEST_F(GarbageCollectionTest, GarbageOfLongKeysIsDividedIntoEntriesThatFit) {
  AddRegion(1, "", "");
  const std::string key(4000, 'k');
  for (uint64_t commit_ts = 2; commit_ts <= 400; commit_ts += 2) Put(key, commit_ts);
  CollectAt(1000);
  EXPECT_EQ(Versions(key), 1);
  EXPECT_GT(proposed_.size(), 3u);
}

TEST_F(GarbageCollectionTest, ReportsCoalescedRangesThatAreLedHereAndResolvedOrRaw) {
  AddRegion(1, "", "c");
  AddRegion(2, "c", "e");
  AddRegion(3, "e", "g");
  AddRegion(4, "g", "r1")->peer->leader = 9;
  AddRegion(5, "r1", "r2")->peer->leader = 9;
  safe_ts_ = {{1, 99}, {2, 500}, {3, 98}, {4, 500}};
  EXPECT_EQ(Resolved(100), "[,e)[r,r)");
  EXPECT_EQ(Resolved(100, "e"), "[r,r)");
}

TEST_F(GarbageCollectionTest, AReportIsBounded) {
  for (uint64_t id = 10'000; id < 10'010 + GarbageCollection::kMaxRanges; ++id) {
    AddRegion(id, std::to_string(id), std::to_string(id) + "z");
    safe_ts_[id] = 100;
  }
  Resolved(100);
  EXPECT_EQ(gc_.Report().resolved_size(), GarbageCollection::kMaxRanges);
}

TEST_F(GarbageCollectionTest, MostGarbageFirstAndOnlyWhereLedHere) {
  AddRegion(1, "", "b");
  AddRegion(2, "b", "c");
  AddRegion(3, "c", "d");
  AddRegion(4, "d", "e")->peer->leader = 9;
  for (const auto& [key, versions] : {std::pair{"a", 3u}, {"b", 9u}, {"c", 2u}, {"d", 5u}}) {
    for (uint64_t i = 1; i <= versions; ++i) Put(key, 10 * i);
  }
  CollectAt(1000);
  EXPECT_THAT(proposed_, ::testing::ElementsAre(2, 1, 3));
}

TEST_F(GarbageCollectionTest, VersionsThatWereTooRecentAreCollectedWithoutFurtherWrites) {
  AddRegion(1, "", "");
  for (uint64_t i = 1; i <= 2000; ++i) Put("a", 10 * i);
  for (const uint64_t point : {5u, 6u, 7u, 15'001u}) CollectAt(point);
  EXPECT_EQ(Versions("a"), 501);
  CollectAt(30'000);
  EXPECT_EQ(Versions("a"), 1);
  CollectAt(40'000);
  EXPECT_THAT(metrics_.ToText(), ::testing::HasSubstr("\nflotilla_gc_regions_swept_total 5\n"));
}

TEST_F(GarbageCollectionTest, LittleGarbageInALargeRegionWaits) {
  const RegionViewPtr view = AddRegion(1, "", "");
  view->peer->approximate_keys = 100'000;
  view->peer->approximate_bytes = 50 << 20;
  CollectAt(5);
  for (const uint64_t commit_ts : {10u, 20u}) Put("a", commit_ts);
  CollectAt(100);
  EXPECT_EQ(Versions("a"), 2);
  clock_.Advance(GarbageCollector::kLongestPause);
  CollectAt(100);
  EXPECT_EQ(Versions("a"), 1);
  EXPECT_TRUE(view->peer->traffic.range_deleted) << "it is measured again";
}

TEST_F(GarbageCollectionTest, AFailedSweepIsRetriedAndNotReportedAsDone) {
  AddRegion(1, "", "");
  for (const uint64_t commit_ts : {10u, 20u}) Put("a", commit_ts);
  refusal_ = absl::UnavailableError("no quorum");
  CollectAt(100);
  EXPECT_LT(gc_.Report().collected_point(), 100u);
  refusal_ = absl::OkStatus();
  CollectAt(100);
  EXPECT_EQ(Versions("a"), 1);
  EXPECT_EQ(gc_.Report().collected_point(), 100u);
}

TEST_F(GarbageCollectionTest, AReadErrorDoesNotHideTransactionalData) {
  AddRegion(1, "", "");
  Put("a", 10);
  CHECK_OK(engine_.Flush());
  engine_.Damage(engine::ColumnFamily::kWrite, codec_.Encode("a"), 0);
  EXPECT_TRUE(gc_.Report().has_txn_data());
}

TEST_F(GarbageCollectionTest, TheStoredPointSurvivesBatchesInAnyOrder) {
  const auto low = engine_.NewBatch();
  const auto high = engine_.NewBatch();
  CHECK_OK(RaiseGcPoint(*low, engine_, 5));
  CHECK_OK(RaiseGcPoint(*high, engine_, 300));
  CHECK_OK(engine_.Write(*high));
  CHECK_OK(engine_.Write(*low));
  EXPECT_EQ(LoadGcPoint(engine_).value(), 300u);
  low->Clear();
  CHECK_OK(RaiseGcPoint(*low, engine_, 7));
  EXPECT_TRUE(low->empty());
}

TEST_F(GarbageCollectionTest, AHeldKeyspaceKeepsItsVersionsAlsoInARegionWithOthers) {
  AddRegion(1, "", "");
  const auto key = [](char keyspace) { return std::string{'x', 0, 0, keyspace}; };
  for (const char keyspace : {'\1', '\2', '\3'}) {
    for (const uint64_t commit_ts : {10u, 20u, 30u}) Put(key(keyspace), commit_ts);
  }
  GcPoint point(99);
  point.Hold(2, 25);
  points_.RaiseGc(point);
  CollectAt(0);
  EXPECT_EQ(Versions(key(1)) + Versions(key(3)), 2);
  EXPECT_EQ(Versions(key(2)), 2);
  EXPECT_EQ(replica_points_.gc_point(), point);
  EXPECT_EQ(HighestIn(point, codec_.TxnRangeOfKeyspaces(2, 2)), 25u);
  EXPECT_EQ(HighestIn(point, codec_.RangeOfKeyspaces(2, 2)), 25u);
  EXPECT_EQ(HighestIn(point, codec_.EncodeRange(key(2), key(3) + '\0')), 99u);
  const RegionState sent{.peer_id = {}, .region = {}, .gc_point = LoadGcPoint(engine_).value()};
  EXPECT_EQ(DecodeRegionState(EncodeRegionState(sent)).value().gc_point, point);
  CollectAt(200);
  EXPECT_EQ(Versions(key(2)), 1);
  EXPECT_EQ(LoadGcPoint(engine_).value(), GcPoint(199));
}

TEST_F(GarbageCollectionTest, HeldPointsMayBeWrittenInAnyOrder) {
  GcPoint first(50);
  first.Hold(1, 10);
  GcPoint second(90);
  second.Hold(2, 20);
  const auto early = engine_.NewBatch();
  const auto late = engine_.NewBatch();
  CHECK_OK(RaiseGcPoint(*early, engine_, first));
  CHECK_OK(RaiseGcPoint(*late, engine_, second));
  CHECK_OK(engine_.Write(*late));
  CHECK_OK(engine_.Write(*early));
  EXPECT_EQ(LoadGcPoint(engine_).value().Of(1), 90u);
  EXPECT_EQ(LoadGcPoint(engine_).value().Of(2), 50u);
}

}  // namespace
}  // namespace flotilla::store
