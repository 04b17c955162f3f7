#include "store/concurrency/snapshot_readers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <initializer_list>
#include <vector>

namespace flotilla::store {
namespace {

class SnapshotReadersTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kNow = uint64_t{1'700'000'000'000} << 18;

  SnapshotReadersTest() { readers_.SetTime(kNow); }

  void Window(std::initializer_list<uint64_t> versions) {
    for (const uint64_t version : versions) readers_.OnRead(version);
    clock_.Advance(std::chrono::seconds(1));
    readers_.EndWindow();
  }
  std::vector<uint64_t> Versions() const {
    std::vector<uint64_t> versions;
    for (const auto& reader : readers_.List()) versions.push_back(reader.version);
    return versions;
  }

  env::ManualClock clock_;
  SafePoints points_;
  SnapshotReaders readers_{&clock_, &points_};
};

TEST_F(SnapshotReadersTest, ListsTheOldestVersionOfEachWindowUnlessItIsNew) {
  Window({kNow, UINT64_MAX});
  EXPECT_THAT(Versions(), ::testing::IsEmpty());
  Window({30, 10, 20});
  Window({30});
  Window({});
  EXPECT_THAT(Versions(), ::testing::ElementsAre(10, 30));
  Window({20});
  EXPECT_THAT(Versions(), ::testing::ElementsAre(10, 20));
  EXPECT_EQ(readers_.List().back().read_at, clock_.Now());
}

TEST_F(SnapshotReadersTest, AReaderBelowTheSafePointHidesNoOther) {
  Window({5});
  Window({10, 30});
  points_.RaiseTxn(20);
  Window({10, 30});
  EXPECT_THAT(Versions(), ::testing::ElementsAre(10, 30));
}

TEST_F(SnapshotReadersTest, AFullListStillCoversEveryRead) {
  std::vector<env::Instant> times;
  for (uint64_t version = 1; version <= 500; ++version) {
    Window({version});
    times.push_back(clock_.Now());
  }
  const std::vector<SnapshotReaders::Reader> list = readers_.List();
  EXPECT_EQ(list.size(), SnapshotReaders::kMaxReaders);
  for (uint64_t version = 1; version <= 500; ++version) {
    EXPECT_TRUE(std::any_of(list.begin(), list.end(), [&](const auto& reader) {
      return reader.version <= version && reader.read_at >= times[version - 1];
    })) << version;
  }
}

TEST_F(SnapshotReadersTest, AsksOnceForTheCaller) {
  EXPECT_FALSE(readers_.WantsCaller(0));
  Window({10, 20});
  EXPECT_FALSE(readers_.WantsCaller(20));
  ASSERT_TRUE(readers_.WantsCaller(10));
  readers_.SetCaller(10, "10.0.0.5:4711");
  Window({10});
  EXPECT_FALSE(readers_.WantsCaller(10));
  EXPECT_EQ(readers_.List().at(0).caller, "10.0.0.5:4711");
}

}  // namespace
}  // namespace flotilla::store
