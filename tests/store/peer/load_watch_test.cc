// From the requests of a region to its split: sampling, and what is done when it stays hot.
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "common/env/random.h"
#include "store/peer/split_watch.h"

namespace flotilla::store {
namespace {

using std::chrono::seconds;

class RecordingSplitter final : public RegionSplitter {
 public:
  void Split(RegionViewPtr /*view*/, std::vector<std::string> keys, SplitCallback done) override {
    for (std::string& key : keys) split_keys.push_back(std::move(key));
    std::move(done)(std::vector<metapb::Region>());
  }
  std::vector<std::string> split_keys;
};

class LoadWatchTest : public ::testing::Test {
 protected:
  LoadWatchTest() {
    metapb::Region meta;
    meta.set_id(7);
    meta.mutable_region_epoch()->set_version(1);
    view_ = std::make_shared<const RegionView>(
        RegionView{Region(std::move(meta)), metapb::Peer(), std::make_shared<PublishedPeer>()});
  }
  PeerTraffic& traffic() { return view_->peer->traffic; }
  // Reads of a second, by number of the key.
  template <typename Draw>
  void ServeSecond(int requests, Draw draw) {
    for (int i = 0; i < requests; ++i) traffic().CountGet("k" + std::to_string(draw()), 100);
    clock_.Advance(seconds(1));
    reports_ += watch_.Inspect(view_, clock_.Now(), load_) ? 1 : 0;
  }
  uint64_t AnyKey() { return 10'000 + random_.Uniform(10'000); }

  env::ManualClock clock_;
  env::Random random_{1};
  metrics::Registry metrics_;
  RecordingSplitter splitter_;
  const KeyCodec codec_{ApiVersion::kV1};
  const KeyGroups groups_{&codec_, /*pd=*/nullptr, &clock_};
  LoadSplitter load_{&splitter_, &groups_, &clock_, {.requests = 3000}, &metrics_};
  RegionViewPtr view_;
  LoadWatch watch_;
  int reports_ = 0;
};

TEST_F(LoadWatchTest, ARegionIsSplitOnceItIsHotForTenSeconds) {
  ServeSecond(0, [this] { return AnyKey(); });
  for (int i = 1; i < LoadWatch::kHotIntervals; ++i) {
    ServeSecond(6000, [this] { return AnyKey(); });
    EXPECT_TRUE(splitter_.split_keys.empty()) << "after " << i << " s";
  }
  ServeSecond(6000, [this] { return AnyKey(); });
  ASSERT_EQ(splitter_.split_keys.size(), 1u);
  EXPECT_GT(splitter_.split_keys[0], "k13000");
  EXPECT_LT(splitter_.split_keys[0], "k17000");
  EXPECT_EQ(reports_, 3) << "PD is to see the load soon";
}

TEST_F(LoadWatchTest, ShortPeaksAndQuietRegionsAreLeftAlone) {
  for (int i = 0; i < 100; ++i) {
    ServeSecond(i % 10 < 5 ? 6000 : 100, [this] { return AnyKey(); });
  }
  EXPECT_TRUE(splitter_.split_keys.empty());
  EXPECT_FALSE(traffic().samples.IsDue());
}

TEST_F(LoadWatchTest, ARegionIsSplitByItsLatestLoad) {
  const auto before = [this] { return AnyKey(); };
  const auto now = [this] { return 40'000 + AnyKey(); };
  for (int i = 0; i < 3; ++i) ServeSecond(6000, before);
  for (int i = 0; i < 400; ++i) ServeSecond(i % 2 == 0 ? 100 : 6000, before);
  EXPECT_TRUE(splitter_.split_keys.empty()) << "hot every other second";
  for (int i = 0; i < 20; ++i) ServeSecond(6000, now);
  ASSERT_EQ(splitter_.split_keys.size(), 1u);
  EXPECT_GT(splitter_.split_keys[0], "k50000");
}

TEST_F(LoadWatchTest, AHotKeyIsReportedAsLongAsItIsHot) {
  for (int i = 0; i < 30; ++i) ServeSecond(6000, [] { return 5; });
  EXPECT_TRUE(splitter_.split_keys.empty());
  const auto keys = load_.HotKeys();
  ASSERT_EQ(keys.size(), 1u);
  EXPECT_EQ(keys[0].region_id(), 7u);
  EXPECT_EQ(keys[0].key(), "k5");
  EXPECT_NEAR(keys[0].requests_per_second(), 6000, 10);
  EXPECT_NEAR(keys[0].bytes_per_second(), 600'000, 1000);
  for (int i = 0; i < 40; ++i) ServeSecond(100, [] { return 5; });
  EXPECT_TRUE(load_.HotKeys().empty());
}

TEST_F(LoadWatchTest, ThePartsOfASplitAreJudgedAnew) {
  for (int i = 0; i < 9; ++i) ServeSecond(6000, [this] { return AnyKey(); });
  metapb::Region meta = view_->region.meta();
  meta.mutable_region_epoch()->set_version(2);
  view_ = std::make_shared<const RegionView>(
      RegionView{Region(std::move(meta)), view_->self, view_->peer});
  for (int i = 0; i < 9; ++i) ServeSecond(6000, [this] { return AnyKey(); });
  EXPECT_TRUE(splitter_.split_keys.empty());
}

TEST_F(LoadWatchTest, LimitsMayChangeWhileItRuns) {
  load_.SetLimits({});
  for (int i = 0; i < 20; ++i) ServeSecond(6000, [this] { return AnyKey(); });
  EXPECT_TRUE(splitter_.split_keys.empty()) << "no limit";
  load_.SetLimits({.bytes = 500'000});
  for (int i = 0; i < 10; ++i) ServeSecond(6000, [this] { return AnyKey(); });
  EXPECT_EQ(splitter_.split_keys.size(), 1u) << "by bytes";
}

TEST_F(LoadWatchTest, AHotRegionOfAStoreWithEnoughCpuIsLeftWhole) {
  LoadSplitter load(&splitter_, &groups_, &clock_, {.requests = 3000, .busy_cpu = 0.7}, &metrics_,
                    [] { return env::CpuTimes(); });
  load.cpu().LacksCpu(0.7);
  std::vector<LoadSample> samples(200);
  for (LoadSample& sample : samples) sample.key = "k" + std::to_string(AnyKey());
  load.OnHot(view_, {.requests = 6000}, samples);
  EXPECT_TRUE(splitter_.split_keys.empty());
  EXPECT_NE(metrics_.ToText().find("flotilla_store_load_splits_skipped_total 1"),
            std::string::npos);
  load.SetLimits({.requests = 3000, .busy_cpu = 0});
  load.OnHot(view_, {.requests = 6000}, samples);
  EXPECT_EQ(splitter_.split_keys.size(), 1u);
}

TEST(LoadSamplesTest, ClientsThatReadInALoopAreSampledEvenly) {
  LoadSamples samples;
  samples.SetRate(64);
  // 64 keys, one after the other: each 64th request is for the same one.
  std::vector<int> counts(64);
  for (int i = 0; i < 640'000; ++i) counts[static_cast<size_t>(i % 64)] += samples.IsDue() ? 1 : 0;
  for (size_t key = 0; key < counts.size(); ++key) {
    EXPECT_GT(counts[key], 100) << key;
    EXPECT_LT(counts[key], 220) << key;
  }
}

TEST(LoadSamplesTest, OnlySoManyAreKept) {
  LoadSamples samples;
  for (int i = 0; i < 1000; ++i) samples.Add({"k", "", 1});
  EXPECT_EQ(samples.Take().size(), LoadSamples::kMax);
  EXPECT_TRUE(samples.Take().empty());
}

TEST_F(LoadWatchTest, S68_TheVersionsOfAKeyAreOneHotKey) {
  const KeyCodec txn(ApiVersion::kV1Transactional);
  const KeyGroups groups(&txn, /*pd=*/nullptr, &clock_);
  LoadSplitter load(&splitter_, &groups, &clock_, {.requests = 3000}, &metrics_);
  std::vector<LoadSample> samples(100);
  for (size_t i = 0; i < samples.size(); ++i) {
    samples[i].key = txn.Encode("counter") + std::to_string(i % 10);
  }
  const auto view = std::make_shared<const RegionView>(
      RegionView{Region(metapb::Region()), metapb::Peer(), std::make_shared<PublishedPeer>()});
  load.OnHot(view, {.requests = 5000}, samples);
  ASSERT_EQ(load.HotKeys().size(), 1u);
  EXPECT_EQ(load.HotKeys()[0].key(), txn.Encode("counter"));
}

}  // namespace
}  // namespace flotilla::store
