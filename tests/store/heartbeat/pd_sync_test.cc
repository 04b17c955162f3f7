#include "store/heartbeat/pd_sync.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/format/key_codec.h"
#include "store/region/region_storage.h"
#include "tests/store/fake_pd.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

using ::testing::HasSubstr;

class PdSyncTest : public ::testing::Test {
 protected:
  static std::string Key(uint32_t keyspace, const std::string& key) {
    return std::string{'r', 0, 0, static_cast<char>(keyspace)} + key;
  }
  kvrpcpb::RawPutResponse Put(const std::string& key) {
    kvrpcpb::RawPutRequest request;
    region_.FillContext(request.mutable_context());
    request.mutable_context()->mutable_region_epoch()->set_version(region_.view().region.version());
    request.set_key(key);
    request.set_value("v");
    kvrpcpb::RawPutResponse response;
    region_.api->RawPut(request, &response, {[](const absl::Status&) {}});
    return response;
  }
  bool IsStored(const std::string& key) {
    return region_.engine
        .Get(engine::ColumnFamily::kDefault, region_.codec->Encode(key), engine::ReadOptions())
        ->has_value();
  }
  void Delete(uint32_t first, uint32_t last) {
    pd_.deleted_keyspaces.set_version(pd_.deleted_keyspaces.version() + 1);
    auto* const range = pd_.deleted_keyspaces.add_ranges();
    range->set_first(first);
    range->set_last(last);
  }
  void RunFor(env::Duration time) {
    const env::Instant end = region_.clock.Now() + time;
    while (region_.clock.Now() < end) {
      region_.clock.Advance(std::chrono::seconds(1));
      region_.published->lease.Extend(Term(6), region_.clock.Now() + std::chrono::seconds(1));
      sync_->RunOnce();
      PublishVersion();
    }
  }
  // A purge raises the region's version. In a store, the peer then publishes a new view.
  void PublishVersion() {
    const RegionId id(DirectRegion::kRegion);
    const auto state = LoadRegionState(region_.engine, id).value();
    if (!state.has_value()) return;
    const auto view = std::make_shared<const RegionView>(
        RegionView{Region(state->region), region_.view().self, region_.published});
    region_.index.Put({view});
    region_.peer = std::make_unique<RegionPeer>(
        PeerIdentity{id, PeerId(DirectRegion::kPeer), StoreId(DirectRegion::kStore)}, view,
        region_.published, region_.of_peer);
    region_.replicator.peer = region_.peer.get();
  }
  void Start() {
    sync_.emplace(PdSync::Parts{.store_id = StoreId(DirectRegion::kStore),
                                .index = &region_.index,
                                .engine = &region_.engine,
                                .codec = region_.codec.get(),
                                .replicator = &region_.replicator,
                                .pd = &pd_,
                                .clock = &region_.clock,
                                .cluster_version = &version_,
                                .safe_ts = [this] { return safe_ts_; }});
  }

  DirectRegion region_{ApiVersion::kV2};
  FakePd pd_;
  ClusterVersion version_;
  uint64_t safe_ts_ = 0;
  std::optional<PdSync> sync_;
};

TEST_F(PdSyncTest, AStoreHasCaughtUpOnceEachOfItsRegionsHas) {
  const uint64_t own = region_.index.All().at(0)->region.id().value(), absent = own + 1;
  const env::Instant start = region_.clock.Now();
  CatchUp catch_up(&region_.index, start);
  const auto is_done_after = [&](int seconds, const std::vector<uint64_t>& lagging) {
    catch_up.OnReport(start + std::chrono::seconds(seconds), lagging);
    return catch_up.is_done();
  };
  EXPECT_FALSE(is_done_after(1, {})) << "the leaders may not have reported yet";
  EXPECT_FALSE(is_done_after(2, {own}));
  EXPECT_FALSE(is_done_after(3, {absent})) << "it was split off meanwhile";
  EXPECT_EQ(catch_up.lagging_regions(), 1u);
  EXPECT_TRUE(is_done_after(4, {own})) << "it lags again, but only because of the load";
  EXPECT_TRUE(is_done_after(5, {absent}));

  Start();
  RunFor(2 * CatchUp::kReportDelay);
  EXPECT_TRUE(sync_->catch_up().is_done());
}

TEST_F(PdSyncTest, ReportsTheSafeTimestampOfItsReplicas) {
  safe_ts_ = 77;
  Start();
  RunFor(PdSync::kInterval);
  EXPECT_EQ(pd_.keyspace_sync.safe_ts(), 77u);
}

TEST_F(PdSyncTest, KeysOfADeletedKeyspaceGoAndRequestsForThemAreRefused) {
  for (const uint32_t keyspace : {6, 7, 8}) {
    EXPECT_EQ(Put(Key(keyspace, "k")).error(), "");
  }
  Start();
  RunFor(PdSync::kInterval);
  EXPECT_EQ(region_.replicator.proposals, 3) << "nothing is deleted without need";
  Delete(7, 7);
  RunFor(3 * PdSync::kInterval);
  EXPECT_FALSE(IsStored(Key(7, "k")));
  EXPECT_TRUE(IsStored(Key(6, "k")));
  EXPECT_TRUE(IsStored(Key(8, "k")));
  EXPECT_THAT(Put(Key(7, "k")).error(), HasSubstr("keyspace 7 was deleted"));
  EXPECT_EQ(Put(Key(8, "k")).error(), "");
  EXPECT_EQ(pd_.keyspace_sync.refused_version(), 1u);
  EXPECT_EQ(pd_.keyspace_sync.purged_version(), 1u);
}

TEST_F(PdSyncTest, TransactionalRecordsOfADeletedKeyspaceGoFromEveryColumnFamily) {
  const auto record = [this](char keyspace) {
    return region_.codec->Encode(std::string{'x', 0, 0, keyspace, 'k'}) + "suffix";
  };
  Start();
  Delete(7, 7);
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    const auto batch = region_.engine.NewBatch();
    batch->Put(cf, record(7), "record");
    batch->Put(cf, record(8), "record");
    ASSERT_TRUE(region_.engine.Write(*batch).ok());
    RunFor(3 * PdSync::kInterval);
    EXPECT_FALSE(region_.engine.Get(cf, record(7))->has_value());
    EXPECT_TRUE(region_.engine.Get(cf, record(8))->has_value());
  }
}

TEST_F(PdSyncTest, PdHearsThatKeysAreGoneOnlyOnceTheyAre) {
  EXPECT_EQ(Put(Key(7, "k")).error(), "");
  Start();
  region_.replicator.error = absl::UnavailableError("no quorum");
  Delete(5, 7);
  RunFor(3 * PdSync::kInterval);
  EXPECT_EQ(pd_.keyspace_sync.refused_version(), 1u);
  EXPECT_EQ(pd_.keyspace_sync.purged_version(), 0u);
  region_.replicator.error = absl::OkStatus();
  RunFor(3 * PdSync::kInterval);
  EXPECT_EQ(pd_.keyspace_sync.purged_version(), 1u);
  EXPECT_FALSE(IsStored(Key(7, "k")));
}

TEST_F(PdSyncTest, KeysThatCannotBeReadAreNotReportedAsPurged) {
  EXPECT_EQ(Put(Key(7, "k")).error(), "");
  ASSERT_TRUE(region_.engine.Flush().ok());
  region_.engine.Damage(engine::ColumnFamily::kDefault, region_.codec->Encode(Key(7, "k")), 0);
  Start();
  region_.replicator.error = absl::UnavailableError("no quorum");
  Delete(7, 7);
  RunFor(3 * PdSync::kInterval);
  EXPECT_EQ(pd_.keyspace_sync.refused_version(), 1u);
  EXPECT_EQ(pd_.keyspace_sync.purged_version(), 0u);
}

TEST_F(PdSyncTest, TheClusterVersionFollowsPdAndNeverFalls) {
  Start();
  RunFor(2 * PdSync::kInterval);
  EXPECT_EQ(version_.Get(), kOldestClusterVersion);
  pd_.cluster_version = "7.1.0";
  RunFor(2 * PdSync::kInterval);
  EXPECT_EQ(version_.Get(), Release(7, 1, 0));
  // As after a PD that was recovered from older data.
  pd_.cluster_version = kOldestClusterVersion.ToString();
  RunFor(2 * PdSync::kInterval);
  EXPECT_EQ(version_.Get(), Release(7, 1, 0)) << "entries of that release may be in the log";
}

TEST_F(PdSyncTest, WithoutKeyspacesNoKeyIsTakenForOne) {
  region_.UseApi(ApiVersion::kV1);
  EXPECT_EQ(Put(Key(7, "k")).error(), "");
  Start();
  Delete(7, 7);
  RunFor(3 * PdSync::kInterval);
  EXPECT_TRUE(IsStored(Key(7, "k")));
  EXPECT_EQ(Put(Key(7, "l")).error(), "");
}

TEST(DeletedKeyspacesTest, ContainsItsRangesAndKeepsTheLatest) {
  DeletedKeyspaces deleted;
  EXPECT_FALSE(deleted.Contains(0));
  keyspace::v1::DeletedKeyspaces second;
  second.set_version(2);
  for (const auto& [first, last] : {std::pair(3, 5), std::pair(9, 9)}) {
    auto* const range = second.add_ranges();
    range->set_first(first);
    range->set_last(last);
  }
  deleted.Set(second);
  for (const uint32_t id : {3, 4, 5, 9}) EXPECT_TRUE(deleted.Contains(id)) << id;
  for (const uint32_t id : {0, 2, 6, 8, 10}) EXPECT_FALSE(deleted.Contains(id)) << id;
  keyspace::v1::DeletedKeyspaces late;
  late.set_version(1);
  deleted.Set(late);
  EXPECT_TRUE(deleted.Contains(9));
}

}  // namespace
}  // namespace flotilla::store
