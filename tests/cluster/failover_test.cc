// A whole cluster's life with real processes: start, load, the death of a store, restart, stop.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <httplib.h>

#include <chrono>
#include <fstream>
#include <iostream>
#include <string>
#include <vector>

#include "common/env/clock.h"
#include "tests/cluster/process_cluster.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

// The promise: after the death of a store every key is writable again within this time.
constexpr seconds kFailover{3};

class FailoverTest : public ::testing::Test {
 protected:
  // A file of stanzas with keys p0000 to p....
  std::string WriteStanzas(int count) {
    const std::string path = cluster_.directory() + ".stanzas";
    std::ofstream file(path);
    for (int i = 0; i < count; ++i) {
      file << "Package: " << Key(i) << "\nVersion: " << i
           << "\nDescription: " << std::string(200, static_cast<char>('a' + i % 26)) << "\n\n";
    }
    return path;
  }
  static std::string Key(int i) {
    std::string number = std::to_string(i);
    return "p" + std::string(4 - number.size(), '0') + number;
  }

  // Both kill a process, check that the cluster goes on, and set `outage_`.
  void LoseAStore();
  void LoseTheLeaderOfPd(const client::ClientOptions& options);

  ProcessCluster cluster_{"failover"};
  env::Duration outage_{};
};

// These cases also assert how long a failover takes, so they need an idle machine.
using FailoverTimeTest = FailoverTest;

void FailoverTest::LoseAStore() {
  const CommandResult up = cluster_.Up({"--stores", "3", "--pds", "3"});
  ASSERT_EQ(up.code, 0) << up.output;
  const std::string stanzas = WriteStanzas(2000);
  const CommandResult split = cluster_.Run({"region", "split", "p0500", "p1000", "p1500"});
  ASSERT_EQ(split.code, 0) << split.output;
  const CommandResult load =
      cluster_.Run({"kv", "load", stanzas, "--format", "deb822", "--verify"});
  ASSERT_EQ(load.code, 0) << load.output;
  const std::string checksum = cluster_.Run({"kv", "checksum"}).output;
  EXPECT_THAT(checksum, HasSubstr("2,000 keys"));

  const std::string victim = cluster_.StoreLeading("p0700");
  ASSERT_NE(victim, "");
  const auto client = cluster_.Connect();
  ASSERT_NE(client, nullptr);
  // Routes are known, so that what is measured is the cluster's failover and the client's repair.
  ASSERT_TRUE(client->Get("p0700").ok());
  cluster_.Kill(victim);
  const env::SystemClock clock;
  const env::Instant killed = clock.Now();
  for (const char* key : {"p0001x", "p0700x", "p1200x", "p1700x"}) {
    absl::Status status = client->Put(key, "written without a store");
    // It may have been on its way to the store that died. A copy that came late would do no harm:
    // this test is the key's only writer, and writes the same again.
    if (client::IsUndetermined(status)) status = client->Put(key, "written without a store");
    EXPECT_TRUE(status.ok()) << key << ": " << status;
  }
  outage_ = clock.Now() - killed;
  std::cout << "writable again after " << env::Millis(outage_) << " ms\n";
  EXPECT_EQ(cluster_.Run({"status"}).code, 7) << "a store is missing, and status says so";
  EXPECT_EQ(client->ComputeChecksum({"", ""})->keys, 2004u);

  const CommandResult again = cluster_.Up();
  ASSERT_EQ(again.code, 0) << again.output;
  for (const char* key : {"p0001x", "p0700x", "p1200x", "p1700x"}) {
    EXPECT_EQ(client->Get(key)->value_or(""), "written without a store");
    EXPECT_TRUE(client->Delete(key).ok());
  }
  EXPECT_EQ(cluster_.Run({"kv", "checksum"}).output, checksum);
  const CommandResult down = cluster_.Down();
  EXPECT_EQ(down.code, 0) << down.output;
}

TEST_F(FailoverTest, SurvivesTheDeathOfAStore) { LoseAStore(); }

TEST_F(FailoverTimeTest, KeysAreWritableSoonAfterTheDeathOfAStore) {
  LoseAStore();
  EXPECT_LT(outage_, kFailover);
}

TEST_F(FailoverTest, TheSameClusterComesBackAfterDown) {
  ASSERT_EQ(cluster_.Up({"--stores", "3", "--pds", "1"}).code, 0);
  ASSERT_EQ(cluster_.Run({"kv", "put", "k", "v"}).code, 0);
  const int64_t id = cluster_.RunJson({"status"}).at("cluster_id").get<int64_t>();
  ASSERT_EQ(cluster_.Down().code, 0);
  const CommandResult up = cluster_.Up();
  ASSERT_EQ(up.code, 0) << up.output;
  EXPECT_EQ(cluster_.RunJson({"status"}).at("cluster_id").get<int64_t>(), id);
  EXPECT_EQ(cluster_.Run({"kv", "get", "k"}).output, "v\n");
  EXPECT_EQ(cluster_.Down().code, 0);
}

void FailoverTest::LoseTheLeaderOfPd(const client::ClientOptions& options) {
  ASSERT_EQ(cluster_.Up({"--stores", "3", "--pds", "3"}).code, 0);
  const std::string leader = cluster_.PdLeader();
  ASSERT_NE(leader, "");
  cluster_.Kill(leader);
  const env::SystemClock clock;
  const env::Instant killed = clock.Now();
  // A new client has no route: PD must give them.
  const auto client = cluster_.Connect(options);
  ASSERT_NE(client, nullptr);
  const absl::Status status = client->Put("k", "v");
  EXPECT_TRUE(status.ok()) << status;
  outage_ = clock.Now() - killed;
  std::cout << "PD answers again after " << env::Millis(outage_) << " ms\n";
  ASSERT_EQ(cluster_.Up().code, 0);
  EXPECT_EQ(cluster_.Down().code, 0);
}

TEST_F(FailoverTest, PdAnswersAgainAfterItsLeaderDies) { LoseTheLeaderOfPd({}); }

TEST_F(FailoverTimeTest, PdAnswersSoonAfterItsLeaderDies) {
  client::ClientOptions options;
  options.connect_timeout = milliseconds(3'000);
  options.timeout = milliseconds(5'000);
  LoseTheLeaderOfPd(options);
  EXPECT_LT(outage_, kFailover);
}

TEST_F(FailoverTest, ApiVersionOneKeepsKeysPlain) {
  ASSERT_EQ(cluster_.Up({"--stores", "3", "--pds", "1", "--api-version", "1", "--web"}).code, 0);
  EXPECT_EQ(cluster_.Run({"--api-version", "1", "kv", "put", "k", "v"}).code, 0);
  EXPECT_EQ(cluster_.Run({"--api-version", "1", "kv", "get", "k"}).output, "v\n");
  EXPECT_NE(cluster_.Run({"kv", "get", "k"}).code, 0) << "a client of the other version is refused";
  httplib::Client web(cluster_.WebUrl());
  EXPECT_TRUE(Await(std::chrono::seconds(10), [&web] {
    const httplib::Result value = web.Get("/raw/k");
    return value && value->body == "v";
  }));
  EXPECT_EQ(cluster_.Down().code, 0);
  EXPECT_FALSE(web.Get("/health"));
}

}  // namespace
}  // namespace flotilla::cluster_test
