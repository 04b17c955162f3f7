// What PD does so that a large cluster costs no more than it must.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pd/api/region_api.h"
#include "pd/api/split_api.h"
#include "pd/api/tso_api.h"
#include "pd/service/heartbeat_stream.h"
#include "tests/pd/leader_fixture.h"
#include "tests/pd/stream_control.h"

namespace flotilla::pd {
namespace {

class ManyRegionsTest : public LeaderFixture {
 protected:
  // Region 10 + i is on the stores 1 to 3.
  void Fill(int stores, size_t count) {
    Bootstrap();
    for (int id = 1; id <= stores; ++id) AddStore(id);
    const auto key = [count](size_t i) { return i % count == 0 ? "" : absl::StrFormat("%05d", i); };
    for (size_t i = 0; i < count; ++i) {
      regions_.push_back(MakeRegion(10 + i, key(i), key(i + 1), {1, 2, 3}, /*version=*/2));
      ASSERT_TRUE(Report(*regions_.back(), sink_).ok());
    }
  }
  // The counts by example.
  std::map<uint64_t, uint64_t> Summarize(const summary::v1::GetRegionsRequest& request) {
    std::map<uint64_t, uint64_t> counts;
    page_ = Call(region_api_, &RegionApi::GetSummary, request);
    for (const auto& group : page_.groups()) counts[group.example().region().id()] = group.count();
    return counts;
  }

  RegionApi region_api_{&guard_};
  std::shared_ptr<RecordingSink> sink_ = std::make_shared<RecordingSink>();
  std::vector<std::shared_ptr<RegionInfo>> regions_;
  summary::v1::GetRegionsResponse page_;
};

TEST_F(ManyRegionsTest, ANewLeaderServesTimestampsButNoPartOfTheRegions) {
  Fill(3, kRegionsLoadedAtOnce + 1);
  StepDown();
  store_.Lead(Term(6));
  lease_->Extend(Term(6), clock_.Now() + std::chrono::hours(1));
  leadership_.OnLeaderReady(Term(6));
  EXPECT_TRUE(leadership_.RunOnce());
  TsoApi tso(&guard_, &clock_, &metrics_);
  EXPECT_GT(Call(tso, &TsoApi::GetMinTS, pdpb::GetMinTSRequest()).timestamp().physical(), 0);
  Call(region_api_, &RegionApi::ScanRegions, pdpb::ScanRegionsRequest());
  EXPECT_TRUE(absl::IsUnavailable(status_));
  EXPECT_TRUE(absl::IsUnavailable(Report(*regions_[0], sink_)));
  registry::v1::SyncRequest sync;
  sync.set_store_id(2);
  sync.set_is_catching_up(true);
  Call(registry_api_, &StoreRegistryApi::Sync, sync);
  EXPECT_TRUE(absl::IsUnavailable(status_));
  // If the stream were closed instead, its store would report all regions again and again.
  const auto control = std::make_shared<RecordingControl>();
  const auto stream = std::make_shared<HeartbeatStream>(&heartbeat_api_, control);
  heartbeat_api_.OnOpened(stream);
  EXPECT_FALSE(stream->ReadyToRead());
  const int wakes = control->wakes;
  RunStage();
  EXPECT_GT(control->wakes, wakes);
  EXPECT_TRUE(stream->ReadyToRead());
  EXPECT_FALSE(control->closed.has_value());
  EXPECT_EQ(Call(registry_api_, &StoreRegistryApi::Sync, sync).lagging_regions_size(),
            std::ssize(regions_));
}

TEST_F(ManyRegionsTest, RegionsThatFindNoRoomToBeSavedAreSavedWithoutAnotherReport) {
  Fill(3, 10'000);
  store_.Hold();
  for (const auto& region : regions_) {
    region->meta.mutable_region_epoch()->set_conf_ver(77);
    ASSERT_TRUE(Report(*region, sink_).ok());
  }
  ASSERT_THAT(metrics_.ToText(), testing::Not(testing::HasSubstr("saves_postponed_total 0\n")));
  store_.Release();
  size_t saved = 0;
  for (const auto& region : regions_) {
    const auto stored = store_.reader().Region(region->meta.id()).value();
    if (stored.has_value() && stored->region_epoch().conf_ver() == 77) ++saved;
  }
  EXPECT_EQ(saved, regions_.size());
}

TEST_F(ManyRegionsTest, ASummaryHasOneExampleOfEachKind) {
  using Counts = std::map<uint64_t, uint64_t>;
  Fill(4, 20);
  for (const int i : {3, 4}) regions_[i]->pending_peers = {regions_[i]->meta.peers(1)};
  regions_[5]->meta.mutable_peers(2)->set_store_id(4);
  for (const auto& region : regions_) ASSERT_TRUE(Report(*region, sink_).ok());
  summary::v1::GetRegionsRequest request;
  request.set_wants_unavailable(true);
  EXPECT_EQ(Summarize(request), (Counts{{10, 18}, {13, 2}}));
  request.add_doubtful_stores(4);
  request.add_wanted_regions(17);
  EXPECT_EQ(Summarize(request), (Counts{{10, 16}, {13, 2}, {15, 1}, {17, 1}}));
  clock_.Advance(kStoreDisconnectedAfter);
  EXPECT_EQ(Summarize(request).size(), 20u);
}

TEST_F(ManyRegionsTest, ASummaryComesInPagesAndNamesGaps) {
  Fill(3, kSummarizedPerPage + 1);
  regions_[kSummarizedPerPage]->meta.set_start_key("x");
  regions_[kSummarizedPerPage]->meta.set_end_key("y");
  ASSERT_TRUE(Report(*regions_.back(), sink_).ok());
  clock_.Advance(std::chrono::seconds(11));
  summary::v1::GetRegionsRequest request;
  EXPECT_EQ(Summarize(request).at(10), kSummarizedPerPage);
  EXPECT_THAT(page_.after_gaps(), testing::IsEmpty());
  request.set_start_key(page_.next_key());
  EXPECT_EQ(Summarize(request).size(), 1u);
  EXPECT_THAT(page_.after_gaps(), testing::ElementsAre(10 + kSummarizedPerPage, 0));
  EXPECT_EQ(page_.next_key(), "");
}

TEST_F(ManyRegionsTest, ScatteringSpreadsReplicasOverAllStores) {
  Fill(12, 600);
  SplitApi splits(&guard_, &store_, &clock_);
  pdpb::ScatterRegionRequest request;
  for (const auto& region : regions_) request.add_regions_id(region->meta.id());
  EXPECT_EQ(Call(splits, &SplitApi::ScatterRegion, request).finished_percentage(), 100u);
  leadership_.Current()->coordinator->Look([](const ScheduleView& view) {
    for (const auto& [id, store] : view.cluster.stores)
      EXPECT_NEAR(view.cluster.regions.PeerCount(id) + view.InfluenceOn(id).peers, 150, 3);
  });
}

}  // namespace
}  // namespace flotilla::pd
