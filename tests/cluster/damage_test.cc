// Files of one store that are damaged or gone, under real processes: it says what is wrong, where,
// and what to do, and does not serve; nobody reads anything wrong; the others go on.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "client/sdk/key_codec.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"
#include "tests/cluster/process_cluster.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;

constexpr int kKeys = 300;
constexpr char kVictim[] = "store-2";

std::string KeyOf(int i) { return "key" + std::to_string(i); }
std::string ValueOf(int i) {
  return std::to_string(i) + std::string(2000, static_cast<char>('a' + i % 26));
}

class DamageTest : public ::testing::Test {
 protected:
  // A cluster with data, in tables and in logs; the victim is killed.
  void SetUp() override {
    const CommandResult up = cluster_.Up(flags_);
    ASSERT_EQ(up.code, 0) << up.output;
    ASSERT_TRUE(Await(seconds(30), [&] { return std::filesystem::exists(Dir("log/segments")); }));
    Write(0, kKeys / 2);
    ASSERT_EQ(cluster_.Down().code, 0);
    ASSERT_EQ(cluster_.Up().code, 0);
    ASSERT_TRUE(cluster_.AwaitHealthy(seconds(30)));
    Write(kKeys / 2, kKeys);
    cluster_.Kill(kVictim);
  }
  void Write(int from, int to) {
    const auto client = cluster_.Connect();
    ASSERT_NE(client, nullptr);
    for (int i = from; i < to; ++i) ASSERT_TRUE(client->Put(KeyOf(i), ValueOf(i)).ok());
  }
  std::string Dir(const std::string& name) const {
    return cluster_.directory() + "/" + kVictim + "/" + name;
  }
  // The largest file of that suffix, by name of the directory.
  std::string LargestIn(const std::string& dir, const std::string& suffix) const {
    std::pair<uintmax_t, std::string> largest;
    for (const auto& entry : std::filesystem::directory_iterator(Dir(dir))) {
      if (!entry.path().string().ends_with(suffix)) continue;
      largest = std::max(largest, {entry.file_size(), entry.path().string()});
    }
    return largest.second;
  }
  // Every 64th byte from a tenth of the file to its middle is another one.
  static void Damage(const std::string& path) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    const auto size = static_cast<std::streamoff>(std::filesystem::file_size(path));
    for (std::streamoff at = size / 10; at < size / 2; at += 64) {
      file.seekg(at);
      const int byte = file.get();
      file.seekp(at);
      file.put(static_cast<char>(byte ^ 0x10));
    }
    ASSERT_TRUE(file.flush().good());
  }
  std::string LogText() const {
    std::string text;
    for (const auto& entry : std::filesystem::directory_iterator(cluster_.directory() + "/logs")) {
      if (!entry.path().filename().string().starts_with(kVictim)) continue;
      std::ifstream file(entry.path(), std::ios::binary);
      text.append(std::istreambuf_iterator<char>(file), {});
    }
    return text;
  }
  bool StopsSaying(const std::string& what) {
    return Await(seconds(30), [&] {
      return !cluster_.IsRunning(kVictim) && LogText().find(what) != std::string::npos;
    });
  }
  void ExpectAllDataFromTheOthers() {
    const auto client = cluster_.Connect();
    ASSERT_NE(client, nullptr);
    for (int i = 0; i < kKeys; ++i) {
      const auto value = client->Get(KeyOf(i));
      ASSERT_TRUE(value.ok()) << value.status();
      EXPECT_EQ(value->value_or(""), ValueOf(i)) << KeyOf(i);
    }
  }

  // The id of the store whose process is called `name`; 0: none.
  int64_t StoreAt(const std::string& name) {
    const toolkit::Json list = cluster_.RunJson({"store", "list"});
    if (!list.contains("stores")) return 0;
    for (const toolkit::Json& store : list.at("stores")) {
      if (store.at("state").get<std::string>() == "lost") continue;
      if (cluster_.NameOf(store.at("address").get<std::string>()) == name) {
        return store.at("id").get<int64_t>();
      }
    }
    return 0;
  }
  // Past the log, on the victim alone.
  void LoseAKey() {
    ASSERT_EQ(cluster_.Down().code, 0);
    {
      const auto engine = engine::RocksKvEngine::Open(Dir("data"), {}).value();
      const client::KeyCodec codec = client::KeyCodec::V2(KeyspaceId(0));
      const auto batch = engine->NewBatch();
      batch->Delete(engine::ColumnFamily::kDefault,
                    codec.ToRegionKey(codec.ToRequestKey(KeyOf(100))));
      ASSERT_TRUE(engine->Write(*batch).ok());
      ASSERT_TRUE(engine->Flush().ok());
    }
    ASSERT_EQ(cluster_.Up().code, 0);
    ASSERT_TRUE(cluster_.AwaitHealthy(seconds(60)));
  }

  std::vector<std::string> flags_ = {"--stores", "3", "--pds", "1"};
  ProcessCluster cluster_{"damage"};
};

class ScrubTest : public DamageTest {
 protected:
  ScrubTest() { flags_.emplace_back("--store-flag=--scrub.interval=1s"); }
};

TEST_F(ScrubTest, FindsDamageThatNoReadWouldFind) {
  ASSERT_EQ(cluster_.Up().code, 0);
  // A store reads the end of a table only when it opens the table.
  const std::string path = LargestIn("data", ".sst");
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  ASSERT_TRUE(file.seekp(-1, std::ios::end).put('\0').flush().good());
  EXPECT_TRUE(StopsSaying("scrub: " + path + " is damaged")) << LogText();
  EXPECT_THAT(LogText(), HasSubstr("docs/operating/repair.md, 'Damaged data'"));
  ExpectAllDataFromTheOthers();
}

TEST_F(DamageTest, ALogThatIsDamagedInTheMiddle) {
  const std::string path = LargestIn("log/segments", ".log");
  Damage(path);
  cluster_.Up();
  EXPECT_TRUE(StopsSaying(path + " is damaged at offset")) << LogText();
  ExpectAllDataFromTheOthers();
}

TEST_F(DamageTest, ALogThatIsGone) {
  std::filesystem::remove_all(Dir("log"));
  cluster_.Up();
  EXPECT_TRUE(StopsSaying("has lost its database " + Dir("log"))) << LogText();
  ExpectAllDataFromTheOthers();
}

// The whole way out: found, given up on command, and made anew on the same machine.
TEST_F(DamageTest, ATableThatIsDamagedAndTheWayOut) {
  const std::string before = cluster_.Run({"kv", "checksum"}).output;
  const int64_t lost = StoreAt(kVictim);
  const std::string path = LargestIn("data", ".sst");
  Damage(path);
  // Nobody has read it yet: that is what the comparison is for.
  cluster_.Up();
  if (cluster_.IsRunning(kVictim)) {
    const CommandResult check = cluster_.Run({"region", "check", "--all", "--wait", "20"});
    EXPECT_NE(check.code, 0) << check.output;
  }
  EXPECT_TRUE(StopsSaying(std::filesystem::path(path).filename())) << LogText();
  EXPECT_THAT(LogText(), HasSubstr("docs/operating/repair.md, 'Damaged data'"));
  ExpectAllDataFromTheOthers();

  const std::string running = std::to_string(StoreAt("store-1"));
  EXPECT_THAT(cluster_.Run({"store", "declare-lost", running, "--yes"}).output,
              HasSubstr("reported to PD"));
  const std::vector<std::string> declare = {"store", "declare-lost", std::to_string(lost), "--yes"};
  EXPECT_TRUE(Await(seconds(40), [&] { return cluster_.Run(declare).code == 0; }))
      << cluster_.Run(declare).output;
  const CommandResult up = cluster_.Up();
  EXPECT_EQ(up.code, 0) << up.output;
  EXPECT_THAT(up.output, HasSubstr(std::string(kVictim) + " was declared lost"));
  EXPECT_FALSE(cluster_.IsRunning(kVictim));
  EXPECT_TRUE(cluster_.AwaitHealthy(seconds(60))) << cluster_.Run({"status"}).output;
  const toolkit::Json list = cluster_.RunJson({"region", "list", "--all"});
  ASSERT_TRUE(list.contains("regions"));
  for (const toolkit::Json& region : list.at("regions")) {
    EXPECT_EQ(region.at("peers").size(), 3u) << region.dump();
  }
  EXPECT_EQ(cluster_.Run({"kv", "checksum"}).output, before);
  const CommandResult check = cluster_.Run({"region", "check", "--all"});
  EXPECT_EQ(check.code, 0) << check.output;
}

// What no checksum of a file can tell: one store lacks keys that it had.
TEST_F(DamageTest, AReplicaThatDiffersIsFoundAndMadeAnew) {
  ASSERT_EQ(cluster_.Up().code, 0);
  ASSERT_TRUE(cluster_.AwaitHealthy(seconds(60)));
  EXPECT_EQ(cluster_.Run({"region", "check", "--all"}).code, 0);
  const int64_t store = StoreAt(kVictim);
  LoseAKey();
  const CommandResult check = cluster_.Run({"region", "check", "--all"});
  EXPECT_EQ(check.code, 1) << check.output;
  EXPECT_THAT(check.output, HasSubstr("differs"));
  EXPECT_THAT(check.output, HasSubstr(" " + std::to_string(store)));
  EXPECT_TRUE(Await(seconds(30), [&] {
    return absl::StrContains(LogText(), "kept a copy of the quarantined replica");
  })) << LogText();
  EXPECT_TRUE(cluster_.AwaitHealthy(seconds(120))) << cluster_.Run({"status"}).output;
  const CommandResult again = cluster_.Run({"region", "check", "--all"});
  EXPECT_EQ(again.code, 0) << again.output;
  ExpectAllDataFromTheOthers();
}

}  // namespace
}  // namespace flotilla::cluster_test
