// Snapshots by which data leave a full disk: out of its reserve, one at a time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/coding.h"
#include "common/env/random.h"
#include "tests/store/snapshot/snapshot_fixture.h"

namespace flotilla::store {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr engine::ColumnFamily kData = engine::ColumnFamily::kDefault;
constexpr uint64_t kReserve = 8 * kMiB;
// Of a full disk's reserve, a snapshot may take so much: what is free but three eighths.
constexpr uint64_t kRoom = kReserve / 8 * 3;

class FullDiskTest : public ::testing::Test {
 protected:
  void SetUp() override {
    connector_.SetReceiver([this](std::shared_ptr<IncomingSnapshotControl> control) {
      return to_.service->Accept(std::move(control));
    });
    from_.SetApplied(3, 20);
    // Others take all that is free: what is left is three quarters, the reserve's file.
    FillDisk();
    ASSERT_EQ(from_.disk->level(), disk::DiskLevel::kFull);
    ASSERT_EQ(from_.disk->room_to_leave(), kRoom);
  }
  void FillDisk() {
    from_.files.SetCapacity(from_.files.TotalBytes());
    Look();
  }
  void Look() {
    from_.clock.Advance(disk::DiskReserve::kInterval);
    from_.disk->RunOnce();
  }
  void Run() {
    bool worked = true;
    while (worked) {
      worked = from_.scheduler.RunAllOnce();
      worked |= connector_.Pump();
      worked |= to_.scheduler.RunAllOnce();
    }
  }
  void Put(int first, int last) {
    env::Random random(5);
    for (int i = first; i < last; ++i) {
      std::string value;
      while (value.size() < 100 << 10) PutBigEndian64(value, random.Next());
      from_.Put(kData, absl::StrFormat("k%05d", i), value);
    }
  }
  // Asks as a leader does, and lets the builder try.
  absl::Status Ask(RegionId region = kRegion) {
    const absl::Status before = from_.service->SnapshotFor(region, Index(0)).status();
    if (before.ok()) return before;
    from_.scheduler.RunAllOnce();
    return from_.service->SnapshotFor(region, Index(0)).status();
  }
  std::vector<std::string> Stored() { return from_.files.List("snapshots").value(); }

  DirectConnector connector_;
  SnapshotStore from_{&connector_, {}, 100 * kMiB, kReserve};
  SnapshotStore to_{&connector_};
};

TEST_F(FullDiskTest, OnlyLiveDataNeedRoom) {
  // More than there is room for, in memory and deleted.
  Put(0, 100);
  const auto batch = from_.engine.NewBatch();
  batch->DeleteRange(kData, {"k00010", "l"});
  ASSERT_TRUE(from_.engine.Write(*batch).ok());
  ASSERT_GT(from_.engine.UnflushedBytes(), kRoom);
  EXPECT_TRUE(Ask().ok());
  EXPECT_EQ(from_.too_large, 0);
}

TEST_F(FullDiskTest, OneAtATimeAndItGoesOnceItIsSent) {
  Put(0, 10);
  ASSERT_TRUE(Ask().ok());
  const RegionId other(8);
  EXPECT_TRUE(absl::IsUnavailable(Ask(other)));
  EXPECT_THAT(Stored(), SizeIs(1));

  from_.Send(from_.Build());
  Run();
  EXPECT_THAT(from_.reports, ElementsAre(true));
  from_.clock.Advance(seconds(2));
  EXPECT_TRUE(Ask(other).ok());
  EXPECT_THAT(Stored(), SizeIs(1));
}

TEST_F(FullDiskTest, AFailedOrForgottenOneKeepsNoRoom) {
  Put(0, 10);
  ASSERT_TRUE(Ask().ok());
  connector_.filter = [](SnapshotMessage&) { return false; };
  from_.Send(from_.Build());
  Run();
  EXPECT_THAT(from_.reports, ElementsAre(false));
  // Its leader does not ask again.
  from_.clock.Advance(seconds(11));
  from_.scheduler.RunAllOnce();
  EXPECT_THAT(Stored(), IsEmpty());
  EXPECT_TRUE(Ask(RegionId(8)).ok());
}

// The leader offers it again and again, so it never becomes idle.
TEST_F(FullDiskTest, OneThatTheFollowerHasNoRoomForLetsOthersPass) {
  Put(0, 10);
  to_.files.SetCapacity(100 * kKiB);
  to_.clock.Advance(disk::DiskReserve::kInterval);
  to_.disk->RunOnce();
  from_.Send(from_.Build());
  Run();
  EXPECT_THAT(from_.reports, ElementsAre(false));
  EXPECT_TRUE(Ask(RegionId(8)).ok());
  EXPECT_THAT(Stored(), SizeIs(1));
}

TEST_F(FullDiskTest, ARegionThatDoesNotFitIsToBeSplit) {
  Put(0, 100);
  EXPECT_FALSE(Ask().ok());
  EXPECT_EQ(from_.too_large, 1);
  EXPECT_THAT(Stored(), IsEmpty());
  // Not at once again: a split takes a moment.
  EXPECT_FALSE(Ask().ok());
  EXPECT_EQ(from_.too_large, 1);

  const auto batch = from_.engine.NewBatch();
  batch->DeleteRange(kData, {"k00010", "l"});
  ASSERT_TRUE(from_.engine.Write(*batch).ok());
  from_.clock.Advance(seconds(5));
  EXPECT_TRUE(Ask().ok());
}

TEST_F(FullDiskTest, WithRoomAgainTheyAreKept) {
  Put(0, 10);
  from_.files.SetCapacity(100 * kMiB);
  Look();
  ASSERT_EQ(from_.disk->level(), disk::DiskLevel::kRoomy);
  from_.Send(from_.Build());
  Run();
  ASSERT_TRUE(Ask(RegionId(8)).ok());
  EXPECT_THAT(Stored(), SizeIs(2));
}

TEST_F(FullDiskTest, WhatIsReceivedTogetherMustFitTogether) {
  from_.files.SetCapacity(100 * kMiB);
  Look();
  SnapshotRegistry& registry = from_.service->registry();
  const uint64_t bytes = from_.disk->available() / 2 + 1;
  const auto begin = [&](uint64_t region) {
    return registry.Begin(SnapshotKind::kReceived, {RegionId(region), {Term(1), Index(1)}}, bytes);
  };
  auto first = begin(1);
  ASSERT_TRUE(first.ok()) << first.status();
  EXPECT_TRUE(absl::IsResourceExhausted(begin(2).status()));
  first->reset();
  EXPECT_TRUE(begin(2).ok());
}

}  // namespace
}  // namespace flotilla::store
