#include <gtest/gtest.h>

#include <thread>

#include "common/engine/rocks_metrics.h"
#include "common/env/process.h"

namespace flotilla::engine {
namespace {

// The calling thread must be one that ends with the test, because it keeps its priority.
void CheckPriorities() {
  const int normal =
      env::SetThreadNice(env::kBackgroundNice) && env::SetThreadNice(0) ? 0 : env::kBackgroundNice;
  const auto change = [](RocksListener& listener, const char* family, bool is_stalled) {
    rocksdb::WriteStallInfo info;
    info.cf_name = family;
    info.condition.cur =
        is_stalled ? rocksdb::WriteStallCondition::kDelayed : rocksdb::WriteStallCondition::kNormal;
    listener.OnStallConditionsChanged(info);
  };
  RocksListener data(nullptr, nullptr);
  data.OnCompactionBegin(nullptr, {});
  EXPECT_EQ(env::ThreadNice(), env::kBackgroundNice);

  change(data, "default", true);
  change(data, "write", true);
  change(data, "default", false);
  data.OnCompactionBegin(nullptr, {});
  EXPECT_EQ(env::ThreadNice(), normal);
  change(data, "write", false);
  EXPECT_EQ(env::ThreadNice(), env::kBackgroundNice);
  {
    RocksListener other(nullptr, nullptr);
    std::thread([&] { change(other, "default", true); }).join();
    EXPECT_EQ(env::ThreadNice(), normal) << "another engine waits for the same threads";
  }
  EXPECT_EQ(env::ThreadNice(), env::kBackgroundNice) << "that engine was closed";
}

TEST(CompactionPriorityTest, ItIsLowUnlessWritesWaitForCompactions) {
  std::thread(CheckPriorities).join();
}

}  // namespace
}  // namespace flotilla::engine
