// A keyspace that is partitioned by hash behaves as one that is not: every operation, compared with
// a map, while arcs are split, refuse and answer in any order.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <thread>

#include "common/env/random.h"
#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using testing::ClientHarness;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Le;
using ::testing::SizeIs;

constexpr uint32_t kArcs = 16;

std::string KeyOf(uint64_t number) { return "key-" + std::to_string(10'000 + number); }

class RingClientTest : public ::testing::Test {
 protected:
  RingClientTest() { cluster().SplitArcs(); }

  testing::FakeCluster& cluster() { return harness_.cluster(); }

  void Fill(uint64_t rows) {
    RawClient::Pairs pairs;
    for (uint64_t i = 0; i < rows; ++i) pairs.push_back({KeyOf(i), "v" + std::to_string(i)});
    for (const KeyValue& pair : pairs) model_[pair.key] = pair.value;
    ASSERT_TRUE(harness_.BatchPut(std::move(pairs)).ok());
    cluster().ClearRequests();
  }

  // What a scan has to answer.
  RawClient::Pairs Expected(const Range& range, const ScanOptions& options) const {
    RawClient::Pairs pairs;
    for (const auto& [key, value] : model_) {
      if (KeyRange{range.start, range.end}.Contains(key)) {
        pairs.push_back({key, options.key_only ? "" : value});
      }
    }
    if (options.reverse) std::reverse(pairs.begin(), pairs.end());
    if (options.limit > 0 && pairs.size() > options.limit) pairs.resize(options.limit);
    return pairs;
  }
  void ExpectScan(const Range& range, const ScanOptions& options = {}) {
    const auto pairs = harness_.Scan(range, options);
    ASSERT_TRUE(pairs.ok()) << pairs.status();
    EXPECT_EQ(*pairs, Expected(range, options))
        << range.start << " to " << range.end << ", limit " << options.limit;
  }

  ClientHarness harness_{KeyCodec::V2(KeyspaceId(7), kArcs)};
  std::map<std::string, std::string> model_;
};

TEST_F(RingClientTest, SingleKeysGoToTheirArcs) {
  EXPECT_TRUE(harness_.Put("k", "v").ok());
  EXPECT_EQ(**harness_.Get("k"), "v");
  EXPECT_TRUE(harness_.Cas("k", "v", "w")->swapped);
  EXPECT_EQ(harness_.Cas("k", "v", "x")->previous, "w");
  EXPECT_TRUE(harness_.Put("t", "v", {.ttl = std::chrono::seconds(60)}).ok());
  EXPECT_EQ(**harness_.GetTtl("t"), std::chrono::seconds(60));
  EXPECT_TRUE(harness_.Delete("k").ok());
  EXPECT_EQ(*harness_.Get("k"), std::nullopt);
  EXPECT_TRUE(cluster().entries().contains(cluster().codec().ToRequestKey("t")));
}

TEST_F(RingClientTest, BatchesAreCutByArcs) {
  Fill(200);
  std::vector<std::string> keys = {"absent"};
  for (uint64_t i = 0; i < 200; ++i) keys.push_back(KeyOf(199 - i));
  EXPECT_EQ(*harness_.BatchGet(keys), Expected({}, {}));
  EXPECT_THAT(cluster().requests(), SizeIs(kArcs)) << "one for each arc";
  EXPECT_TRUE(harness_.BatchPut({{"a", "1"}, {"b", "2"}, {"a", "last"}}).ok());
  EXPECT_EQ(**harness_.Get("a"), "last");
  EXPECT_TRUE(harness_.BatchDelete(keys).ok());
  EXPECT_THAT(cluster().entries(), SizeIs(2));
}

TEST_F(RingClientTest, ScansMergeTheArcs) {
  ExpectScan({});
  Fill(1000);
  for (const bool reverse : {false, true}) {
    ExpectScan({}, {.reverse = reverse});
    ExpectScan({}, {.limit = 1, .reverse = reverse});
    ExpectScan({}, {.limit = 999, .reverse = reverse});
    ExpectScan({KeyOf(10), KeyOf(11)}, {.reverse = reverse});
    ExpectScan({KeyOf(990), ""}, {.limit = 100, .reverse = reverse, .key_only = true});
    ExpectScan({"x", "y"}, {.reverse = reverse});
  }
}

TEST_F(RingClientTest, AScanTakesFewRounds) {
  Fill(20'000);
  ExpectScan({});
  // 1,250 rows an arc: a first look, and then all the rest within the bound on a page.
  EXPECT_THAT(cluster().requests().size(), Le(4 * kArcs));
  cluster().ClearRequests();
  ExpectScan({}, {.limit = 100});
  EXPECT_THAT(cluster().requests().size(), Le(kArcs + kArcs / 4)) << "few arcs are asked again";
  cluster().ClearRequests();
  ExpectScan({KeyOf(5), KeyOf(25)});
  EXPECT_THAT(cluster().requests(), SizeIs(kArcs)) << "short answers are not asked for more";
}

TEST_F(RingClientTest, LargeRowsAreReadAFewAtATime) {
  RawClient::Pairs pairs;
  for (uint64_t i = 0; i < 640; ++i) pairs.push_back({KeyOf(i), std::string(64 << 10, 'v')});
  ASSERT_TRUE(harness_.BatchPut(pairs).ok());
  cluster().LimitAnswers(1 << 20);
  EXPECT_EQ(*harness_.Scan({}), pairs);
}

TEST_F(RingClientTest, ArcsMaySplitWhereverTheyLike) {
  Fill(500);
  env::Random random(11);
  for (int round = 0; round < 200; ++round) {
    if (round % 10 == 0) cluster().Split(KeyOf(random.Uniform(500)) + std::to_string(round));
    const uint64_t a = random.Uniform(520);
    const uint64_t b = random.Uniform(520);
    ExpectScan({KeyOf(std::min(a, b)), b % 5 == 0 ? "" : KeyOf(std::max(a, b))},
               {.limit = random.Uniform(4) * 17, .reverse = random.Uniform(2) == 0});
  }
}

TEST_F(RingClientTest, RangesAreDeletedAndSummedOnAllArcs) {
  Fill(300);
  Checksum expected;
  for (const auto& [key, value] : model_) {
    const Checksum one = harness_.client().ChecksumOf({key, value});
    expected.crc64_xor ^= one.crc64_xor;
    expected.keys += one.keys;
    expected.bytes += one.bytes;
  }
  EXPECT_EQ(*harness_.ComputeChecksum({}), expected);
  EXPECT_EQ(harness_.ComputeChecksum({KeyOf(100), KeyOf(200)})->keys, 100u);
  EXPECT_TRUE(harness_.DeleteRange({KeyOf(100), KeyOf(200)}).ok());
  model_.erase(model_.lower_bound(KeyOf(100)), model_.lower_bound(KeyOf(200)));
  ExpectScan({});
  EXPECT_TRUE(harness_.DeleteRange({}).ok());
  EXPECT_THAT(cluster().entries(), IsEmpty());
}

TEST_F(RingClientTest, AnArcThatRefusesIsAskedAgainAndOneThatFailsFailsTheScan) {
  Fill(100);
  errorpb::Error busy;
  busy.mutable_server_is_busy()->set_reason("busy");
  for (int i = 0; i < 5; ++i) cluster().AddScript(0, busy);
  ExpectScan({});
  errorpb::Error fatal;
  fatal.mutable_raft_entry_too_large()->set_region_id(1);
  cluster().AddScript(0, fatal);
  EXPECT_FALSE(harness_.Scan({}).ok());
  ExpectScan({});
}

TEST_F(RingClientTest, RegionsBeginAtUserKeysWithinArcs) {
  Fill(10);
  EXPECT_THAT(*harness_.regions().BordersIn({}), IsEmpty());
  EXPECT_THAT(*harness_.regions().Split({"m", "d"}), SizeIs(4));
  EXPECT_THAT(*harness_.regions().BordersIn({}), ElementsAre("d", "m"));
  EXPECT_THAT(*harness_.regions().BordersIn({"d", "z"}), ElementsAre("m"));
  EXPECT_THAT(*harness_.regions().Split({"m"}), IsEmpty());
}

// Answers come on several threads at once, as they do from a network.
class AnsweringThreads {
 public:
  AnsweringThreads() {
    for (int i = 0; i < 4; ++i) threads_.emplace_back([this] { Run(); });
  }
  ~AnsweringThreads() {
    {
      MutexLock lock(mutex_);
      is_over_ = true;
      changed_.NotifyAll();
    }
    for (std::thread& thread : threads_) thread.join();
  }
  void Deliver(std::function<void()> answer) {
    MutexLock lock(mutex_);
    answers_.push_back(std::move(answer));
    changed_.NotifyOne();
  }

 private:
  void Run() {
    while (true) {
      std::function<void()> answer;
      {
        MutexLock lock(mutex_);
        while (answers_.empty() && !is_over_) changed_.Wait(mutex_);
        if (answers_.empty()) return;
        answer = std::move(answers_.front());
        answers_.pop_front();
      }
      answer();
    }
  }

  Mutex mutex_;
  CondVar changed_;
  std::deque<std::function<void()>> answers_ ABSL_GUARDED_BY(mutex_);
  bool is_over_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_;
};

TEST(RingThreadsTest, AnswersMayComeOnAnyThread) {
  AnsweringThreads threads;
  ClientHarness harness(KeyCodec::V2(KeyspaceId(7), kArcs));
  harness.cluster().SplitArcs();
  harness.connector().SetDeliver(
      [&threads](std::function<void()> answer) { threads.Deliver(std::move(answer)); });
  RawClient::Pairs pairs;
  for (uint64_t i = 0; i < 3000; ++i) pairs.push_back({KeyOf(i), "v"});
  ASSERT_TRUE(harness.client().BatchPut(pairs).ok());
  for (int round = 0; round < 20; ++round) {
    const auto found = harness.client().Scan({});
    ASSERT_TRUE(found.ok()) << found.status();
    EXPECT_EQ(*found, pairs);
    EXPECT_EQ(harness.client().ComputeChecksum({KeyOf(5), ""})->keys, 2995u);
  }
}

}  // namespace
}  // namespace flotilla::client
