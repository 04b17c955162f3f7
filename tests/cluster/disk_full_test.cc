// Full disks under real processes: writes that add data are refused with the reason, reads and
// deletions go on, no store is in a crash loop, nothing that was acknowledged is lost, and all is
// well again when there is space, or when there are more stores.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "tests/cluster/process_cluster.h"
#include "tests/cluster/tiny_disk.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;

constexpr int kDiskMebibytes = 96;
constexpr int kRefusalsWhenFull = 5;

class DiskFullTest : public ::testing::Test {
 protected:
  // Three stores with data; those of `numbers` are on tiny disks from then on.
  void Start(const std::vector<int>& numbers) {
    const CommandResult up = cluster_.Up(Flags());
    ASSERT_EQ(up.code, 0) << up.output;
    ASSERT_EQ(cluster_.Run({"kv", "put", "kept", "before"}).code, 0);
    ASSERT_EQ(cluster_.Run({"kv", "put", "doomed", "before"}).code, 0);
    const CommandResult down = cluster_.Down();
    ASSERT_EQ(down.code, 0) << down.output;
    for (const int number : numbers) {
      disks_.push_back(std::make_unique<TinyDisk>(
          cluster_.directory() + "/store-" + std::to_string(number), kDiskMebibytes));
    }
    const CommandResult again = cluster_.Up(Flags());
    ASSERT_EQ(again.code, 0) << again.output;
    ASSERT_TRUE(cluster_.AwaitHealthy(seconds(30)));
  }
  void TearDown() override {
    cluster_.Down();
    disks_.clear();
  }
  static std::vector<std::string> Flags() {
    return {"--stores",
            "3",
            "--pds",
            "1",
            "--store-flag=--storage.reserve=32MiB",
            "--store-flag=--storage.memtable=2MiB",
            "--store-flag=--storage.log-memtable=1MiB",
            "--store-flag=--raft.max-log=2MiB",
            "--store-flag=--raft.max-total-log=6MiB",
            "--store-flag=--region-split-size=8MiB"};
  }
  // Writes values of that size until the cluster is full: one is refused again and again, and PD
  // shows two full stores. Refusals alone may come from one full leader, which PD replaces after
  // its next report. Returns how many values were taken.
  int WriteUntilFull(size_t value_bytes) {
    client::ClientOptions options;
    options.timeout = seconds(2);
    const auto client = cluster_.Connect(options);
    int taken = 0;
    int refused = 0;
    const auto fill = [&] {
      absl::Status status;
      while ((status = client->Put(KeyOf(taken), RandomValue(taken, value_bytes))).ok()) {
        ++taken;
        refused = 0;
      }
      // A busy machine lets requests time out as well.
      if (status.message().find("disk_full") != std::string_view::npos) ++refused;
      return refused >= kRefusalsWhenFull && FullStores() >= 2;
    };
    EXPECT_TRUE(client != nullptr && Await(seconds(180), fill))
        << cluster_.Run({"status"}).output << cluster_.Run({"store", "list"}).output;
    return taken;
  }
  // A full cluster gets two more stores, and takes as much as an eighth of a disk again.
  void TestGrowth(size_t value_bytes) {
    Start({1, 2, 3});
    const int taken = WriteUntilFull(value_bytes);
    EXPECT_THAT(cluster_.Run({"status"}).output, HasSubstr("Delete data, add stores"));
    const CommandResult up = cluster_.Up({"--stores", "5", "--healthy-within", "5"});
    EXPECT_TRUE(up.code == 0 || up.code == 7) << up.output;
    ExpectRoom(0, taken, value_bytes);
  }
  // Everything is deleted in a full cluster, which takes as much as an eighth of a disk again.
  void TestDeletion(size_t value_bytes) {
    Start({1, 2, 3});
    const int taken = WriteUntilFull(value_bytes);
    const CommandResult deleted = cluster_.Run({"kv", "delete", "--all", "--yes"});
    ASSERT_EQ(deleted.code, 0) << deleted.output;
    ExpectRoom(taken, taken, value_bytes);
  }
  // The values from `first` to before `next` are there, and more are taken.
  void ExpectRoom(int first, int next, size_t value_bytes) {
    const auto client = cluster_.Connect();
    ASSERT_NE(client, nullptr);
    const int end = next + static_cast<int>((kDiskMebibytes << 20) / 8 / value_bytes);
    for (int i = next; i < end; ++i) {
      absl::Status status;
      EXPECT_TRUE(Await(seconds(60),
                        [&] {
                          status = client->Put(KeyOf(i), RandomValue(i, value_bytes));
                          return status.ok();
                        }))
          << i - next << ": " << status << "\n"
          << cluster_.Run({"store", "list"}).output << cluster_.Run({"region", "list"}).output
          << cluster_.Run({"scheduler", "list"}).output;
      if (HasFailure()) return;
    }
    for (int i = first; i < end; ++i) {
      const auto value = client->Get(KeyOf(i));
      ASSERT_TRUE(value.ok() && *value == RandomValue(i, value_bytes)) << i;
    }
  }
  static std::string KeyOf(int i) { return "key-" + std::to_string(i % 7) + std::to_string(i); }
  void FillAll() {
    for (const auto& disk : disks_) disk->Fill();
  }
  // A store that wanted to write just then has stopped itself; started again it must stay.
  void StartWhatStopped() {
    const CommandResult up = cluster_.Up({"--healthy-within", "1"});
    const bool is_up = up.code == 0 || up.code == 7;
    ASSERT_TRUE(is_up || up.output.find("is running") != std::string::npos) << up.output;
  }
  CommandResult Put(const std::string& key) {
    return cluster_.Run({"kv", "put", key, "after", "--timeout", "2"});
  }
  size_t FullStores() {
    const toolkit::Json listed = cluster_.RunJson({"store", "list"});
    size_t full = 0;
    if (!listed.contains("stores")) return full;
    for (const toolkit::Json& store : listed.at("stores")) full += store.value("disk_full", false);
    return full;
  }
  void ExpectReadsAndDeletions() {
    EXPECT_THAT(cluster_.Run({"kv", "get", "kept"}).output, HasSubstr("before"));
    const CommandResult erased = cluster_.Run({"kv", "delete", "doomed"});
    EXPECT_EQ(erased.code, 0) << erased.output;
  }
  void ExpectAllIsWellAfterFree() {
    for (const auto& disk : disks_) disk->Free();
    EXPECT_TRUE(Await(seconds(30), [this] { return Put("late").code == 0; }));
    EXPECT_TRUE(cluster_.AwaitHealthy(seconds(60)));
    EXPECT_THAT(cluster_.Run({"kv", "get", "kept"}).output, HasSubstr("before"));
    for (int number = 1; number <= 3; ++number) {
      EXPECT_TRUE(cluster_.IsRunning("store-" + std::to_string(number))) << number;
    }
  }

  ProcessCluster cluster_{"disk_full"};
  std::vector<std::unique_ptr<TinyDisk>> disks_;
};

TEST_F(DiskFullTest, AllStores) {
  Start({1, 2, 3});
  FillAll();
  CommandResult refused;
  ASSERT_TRUE(Await(seconds(60), [&] {
    StartWhatStopped();
    refused = Put("any");
    return refused.output.find("disk_full: store ") != std::string::npos;
  })) << refused.output;
  EXPECT_EQ(refused.code, 4);
  ExpectReadsAndDeletions();
  EXPECT_TRUE(Await(seconds(30), [this] { return FullStores() == 3; }));
  EXPECT_THAT(cluster_.Run({"status"}).output, HasSubstr("is full: writes that add data"));
  EXPECT_EQ(Put("refused").code, 4);
  EXPECT_EQ(cluster_.Run({"kv", "get", "refused"}).code, 3);
  ExpectAllIsWellAfterFree();
}

TEST_F(DiskFullTest, MoreStoresMakeRoom) { TestGrowth(256 << 10); }

TEST_F(DiskFullTest, MoreStoresMakeRoomForLargeValues) { TestGrowth(1 << 20); }

// Store 3 needs a snapshot of every region and has no room for any. The regions must move without
// it, and its snapshots must not keep the leaders from sending others to the new stores.
TEST_F(DiskFullTest, MoreStoresMakeRoomThoughAFullStoreIsBehind) {
  constexpr size_t kValueBytes = 256 << 10;
  Start({1, 2, 3});
  cluster_.Kill("store-3");
  const int taken = WriteUntilFull(kValueBytes);
  disks_.back()->Fill();
  const CommandResult up = cluster_.Up({"--stores", "5", "--healthy-within", "5"});
  EXPECT_TRUE(up.code == 0 || up.code == 7) << up.output;
  ExpectRoom(0, taken, kValueBytes);
}

TEST_F(DiskFullTest, DeletionMakesRoom) { TestDeletion(30'000); }

TEST_F(DiskFullTest, DeletionOfLargeValuesMakesRoom) { TestDeletion(1 << 20); }

TEST_F(DiskFullTest, OneStore) {
  Start({2});
  FillAll();
  ASSERT_TRUE(Await(seconds(60), [&] {
    StartWhatStopped();
    return FullStores() == 1;
  }));
  const int pid = cluster_.PidOf("store-2");
  // It is refused if that store leads; otherwise the other two take it.
  const CommandResult put = Put("late");
  EXPECT_TRUE(put.code == 0 || put.output.find("disk_full") != std::string::npos) << put.output;
  ExpectReadsAndDeletions();
  EXPECT_EQ(cluster_.PidOf("store-2"), pid);
  EXPECT_TRUE(cluster_.IsRunning("store-2"));
  ExpectAllIsWellAfterFree();
}

}  // namespace
}  // namespace flotilla::cluster_test
