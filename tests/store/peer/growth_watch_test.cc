// When regions are measured, and when PD hears of it.
#include <gtest/gtest.h>

#include "store/peer/split_watch.h"

namespace flotilla::store {
namespace {

constexpr uint64_t kMiB = 1 << 20;

class GrowthWatchTest : public ::testing::Test {
 protected:
  // An empty region that was measured.
  void Settle() {
    watch_.OnEstimated(0, peer_.traffic);
    EXPECT_TRUE(ShouldMeasure()) << "the data of a region that was split may be in memory alone";
  }
  void Write(uint64_t bytes) {
    peer_.traffic.bytes_written += bytes;
    peer_.traffic.keys_written += 1;
  }
  // What the split checker does.
  void Measure(uint64_t bytes, uint64_t keys) {
    peer_.approximate_bytes = bytes;
    peer_.approximate_keys = keys;
  }
  bool ShouldMeasure() { return watch_.ShouldMeasure(peer_); }

  PublishedPeer peer_;
  GrowthWatch watch_{{.bytes = 6 * kMiB, .keys = 1000}};
};

TEST_F(GrowthWatchTest, ASmallRegionIsMeasuredOnceNobodyWritesAnyMore) {
  Settle();
  EXPECT_FALSE(ShouldMeasure());
  for (int i = 0; i < 5; ++i) {
    Write(kMiB);
    EXPECT_FALSE(ShouldMeasure()) << i;
  }
  EXPECT_TRUE(ShouldMeasure());
  Measure(5 * kMiB, 100);
  EXPECT_FALSE(ShouldMeasure());
  Write(kMiB / 2);
  EXPECT_FALSE(ShouldMeasure());
  EXPECT_FALSE(ShouldMeasure()) << "a tenth more is no news";
  Write(kMiB / 2);
  EXPECT_FALSE(ShouldMeasure());
  EXPECT_TRUE(ShouldMeasure());
}

TEST_F(GrowthWatchTest, ARegionThatIsWrittenAllTheTimeIsMeasuredByWhatWasWritten) {
  Settle();
  int measured = 0;
  for (int i = 0; i < 60; ++i) {
    Write(kMiB);
    measured += ShouldMeasure() ? 1 : 0;
  }
  EXPECT_EQ(measured, 10);
}

TEST_F(GrowthWatchTest, ARegionWhoseKeysAreReplacedIsMeasuredLessOftenUnlessItIsNearlyFull) {
  Settle();
  const auto measurements_at = [this](uint64_t size, uint64_t growth) {
    Measure(size, 100);
    int measured = 0;
    for (int i = 0; i < 48; ++i) {
      Write(kMiB);
      size += growth;
      if (!ShouldMeasure()) continue;
      Measure(size, 100);
      ++measured;
    }
    return measured;
  };
  EXPECT_EQ(measurements_at(20 * kMiB, 0), 2);
  EXPECT_GE(measurements_at(20 * kMiB, kMiB / 2), 5) << "it grows again";
  EXPECT_GE(measurements_at(50 * kMiB, 0), 7) << "four steps could take it beyond the split";
}

// Else PD would balance by the size of before, for ever.
TEST_F(GrowthWatchTest, ARegionThatIsWrittenALittleAllTheTimeIsMeasuredNowAndThen) {
  Settle();
  Measure(kMiB, 100);
  uint64_t bytes = kMiB;
  int measured = 0;
  for (int i = 0; i < 600; ++i) {
    Write(kMiB / 100);
    bytes += kMiB / 100;
    if (!ShouldMeasure()) continue;
    Measure(bytes, 100 + i);
    ++measured;
  }
  EXPECT_GE(measured, 5);
  EXPECT_LE(measured, 10) << "each time takes longer than what was written meanwhile";
}

TEST_F(GrowthWatchTest, DeletedKeysCount) {
  Settle();
  Measure(kMiB, 100);
  for (int i = 0; i < 50; ++i) Write(10);
  EXPECT_FALSE(ShouldMeasure());
  EXPECT_TRUE(ShouldMeasure());
  peer_.traffic.range_deleted = true;
  EXPECT_TRUE(ShouldMeasure());
  EXPECT_FALSE(ShouldMeasure());
}

TEST_F(GrowthWatchTest, EstimatesOfSmallRegionsAreChecked) {
  watch_.OnEstimated(5 * kMiB, peer_.traffic);
  EXPECT_TRUE(ShouldMeasure());
  EXPECT_FALSE(ShouldMeasure()) << "once is enough";
  watch_.OnEstimated(50 * kMiB, peer_.traffic);
  EXPECT_FALSE(ShouldMeasure()) << "that would read all data after a restart";
}

TEST_F(GrowthWatchTest, ThePiecesOfASplitAreMeasured) {
  Measure(50 * kMiB, 100);
  EXPECT_TRUE(ShouldMeasure());
  EXPECT_FALSE(ShouldMeasure());
}

TEST_F(GrowthWatchTest, PdHearsOfAnEighth) {
  EXPECT_FALSE(watch_.IsNews(0));
  EXPECT_TRUE(watch_.IsNews(1));
  watch_.OnReported(8 * kMiB);
  EXPECT_FALSE(watch_.IsNews(9 * kMiB));
  EXPECT_TRUE(watch_.IsNews(9 * kMiB + 1));
  EXPECT_FALSE(watch_.IsNews(7 * kMiB));
  EXPECT_TRUE(watch_.IsNews(7 * kMiB - 1));
}

TEST_F(GrowthWatchTest, S68_ARegionThatCannotBeSplitIsMeasuredEverMoreRarely) {
  Settle();
  uint64_t measured_bytes = 0;
  constexpr uint64_t kWrites = 4000;
  for (uint64_t written = 1; written <= kWrites; ++written) {
    Write(kMiB);
    // The second call finds the region quiet.
    if (!ShouldMeasure() && !ShouldMeasure()) continue;
    Measure(written * kMiB, written);
    measured_bytes += written * kMiB;
  }
  EXPECT_LT(measured_bytes, 12 * kWrites * kMiB);
  EXPECT_GT(peer_.approximate_bytes.load(), kWrites * kMiB * 3 / 4);
}

TEST_F(GrowthWatchTest, TablesAreCountedWithoutMeasuringUntilASplitIsNear) {
  const auto ingest = [this] {
    Write(10 * kMiB);
    peer_.traffic.bytes_ingested += 10 * kMiB;
    peer_.traffic.keys_ingested += 1;
  };
  Settle();
  for (uint64_t tables = 1; tables <= 4; ++tables) {
    ingest();
    EXPECT_FALSE(ShouldMeasure());
    EXPECT_FALSE(ShouldMeasure());
    EXPECT_EQ(peer_.approximate_bytes, tables * 10 * kMiB);
  }
  ingest();
  EXPECT_TRUE(ShouldMeasure());
}

}  // namespace
}  // namespace flotilla::store
