// Key groups on whole stores: they stay in one region and their operations stay atomic while data
// grow, regions split and stores restart.
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/store/store_cluster.h"

namespace flotilla::store {
namespace {

constexpr char kGroupedKeyspace = 7;
constexpr int kBalance = 100;

StoreClusterOptions GroupedOptions(uint64_t seed) {
  StoreClusterOptions options;
  options.seed = seed;
  options.keyspace = kGroupedKeyspace;
  options.split.region_keys = 10;
  options.peer.check_after_keys = 2;
  return options;
}

class KeyGroupClusterTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  KeyGroupClusterTest() { cluster_.pd().keyspaces[kGroupedKeyspace] = {{"group-separator", ":"}}; }

  // The user's keys at which regions of store 1 start.
  std::vector<std::string> Boundaries() {
    std::vector<std::string> keys;
    for (const RegionViewPtr& view : cluster_.store(1).index().All()) {
      if (view->region.range().start.empty()) continue;
      std::string key;
      CHECK_OK(cluster_.codec().Decode(view->region.range().start, key));
      keys.push_back(key.substr(cluster_.RawKey("").size()));
    }
    return keys;
  }
  void RestartAll() {
    for (int store = 1; store <= cluster_.stores(); ++store) cluster_.Crash(store);
    for (int store = 1; store <= cluster_.stores(); ++store) cluster_.Restart(store);
  }

  // Sends a request to the group's leader, if it has one; `on_answer` gets responses without
  // errors.
  template <typename Request, typename Response, typename Finish, typename OnAnswer>
  void Send(const std::string& group, Request request,
            void (GroupApi::*method)(const Request&, Response*, Finish), OnAnswer on_answer) {
    const RegionViewPtr view = cluster_.LeaderOf(group);
    if (view == nullptr) return;
    *request.mutable_context() = cluster_.ContextOf(*view);
    auto asked = std::make_shared<Request>(std::move(request));
    auto answer = std::make_shared<Response>();
    GroupApi& api = cluster_.store(static_cast<int>(view->self.store_id())).group_api();
    (api.*method)(*asked, answer.get(),
                  Finish{[asked, answer, on_answer](const absl::Status& status) {
                    EXPECT_EQ(answer->error(), "");
                    if (status.ok() && answer->error().empty() && !answer->has_region_error())
                      on_answer(*answer);
                  }});
  }

  // A group's first and last key are accounts, which begin at kBalance. Every transfer moves one
  // unit from the first to the last and adds a receipt between them.
  void ReadAccounts(const std::string& group) {
    group::v1::GetRequest request;
    for (const char* account : {"a", "z"}) request.add_keys(cluster_.RawKey(group + account));
    Send(group, request, &GroupApi::Get, [this, group](const group::v1::GetResponse& answer) {
      const auto balance = [&answer](int i) {
        return answer.values(i).found() ? std::stoi(answer.values(i).value()) : kBalance;
      };
      EXPECT_EQ(balance(0) + balance(1), 2 * kBalance) << group;
      seen_[group] = kBalance - balance(0);
    });
  }
  // Based on the last read, which may be out of date.
  void Transfer(const std::string& group) {
    const int done = seen_[group];
    group::v1::WriteRequest request;
    const auto put = [&](const std::string& key, int value) {
      group::v1::Mutation& mutation = *request.add_mutations();
      mutation.set_key(cluster_.RawKey(group + key));
      mutation.set_value(std::to_string(value));
    };
    group::v1::Condition& condition = *request.add_conditions();
    condition.set_key(cluster_.RawKey(group + "z"));
    condition.mutable_expected()->set_found(done > 0);
    condition.mutable_expected()->set_value(std::to_string(kBalance + done));
    const int number = ++transfers_;
    const std::string receipt = absl::StrCat("receipt", done);
    put("a", kBalance - done - 1);
    put(receipt, number);
    put("z", kBalance + done + 1);
    Send(group, request, &GroupApi::Write,
         [this, key = group + receipt, number](const group::v1::WriteResponse& answer) {
           if (!answer.applied()) return void(++conflicts_);
           EXPECT_TRUE(receipts_.emplace(key, number).second) << "two transfers won " << key;
         });
  }

  std::map<std::string, int> seen_;      // Transfers, by group.
  std::map<std::string, int> receipts_;  // Of acknowledged transfers.
  int transfers_ = 0;
  int conflicts_ = 0;
  // Last, because its destructor still answers requests.
  StoreCluster cluster_{GroupedOptions(GetParam())};
};

TEST_P(KeyGroupClusterTest, TransfersStayAtomicWhileRegionsSplitAndStoresRestart) {
  env::Random random(GetParam());
  const auto any_group = [&random] { return absl::StrCat("user", random.Uniform(8), ":"); };
  for (int step = 1; step <= 600; ++step) {
    ReadAccounts(any_group());
    const std::string group = any_group();
    ReadAccounts(group);
    Transfer(group);
    Transfer(any_group());
    cluster_.world().RunFor(std::chrono::milliseconds(random.Uniform(4) == 0 ? 100 : 1));
    if (step % 150 != 0) continue;
    const int store = 1 + static_cast<int>(random.Uniform(3));
    cluster_.Crash(store);
    cluster_.Restart(store);
  }
  cluster_.world().RunFor(std::chrono::seconds(10));
  EXPECT_GT(receipts_.size(), 100u);
  EXPECT_GT(conflicts_, 0);
  for (const auto& [key, number] : receipts_) EXPECT_EQ(cluster_.Get(key), std::to_string(number));
  EXPECT_GE(Boundaries().size(), 4u);
  for (const std::string& key : Boundaries()) EXPECT_TRUE(key.ends_with(':')) << key;
}

TEST_P(KeyGroupClusterTest, NoKindOfSplitDividesAGroupOnAStoreThatHasJustStarted) {
  for (const char* key : {"a:1", "a:2", "b:1", "b:2", "b:3", "b:4", "b:5", "c:1"}) {
    ASSERT_TRUE(cluster_.Put(key, "value"));
  }
  pdpb::RegionHeartbeatResponse at_key;
  at_key.mutable_split_region()->set_policy(pdpb::USEKEY);
  at_key.mutable_split_region()->add_keys(cluster_.codec().Encode(cluster_.RawKey("b:3")));
  RestartAll();
  cluster_.Instruct("b:3", at_key);
  cluster_.world().RunFor(std::chrono::seconds(5));
  RestartAll();
  EXPECT_FALSE(cluster_.Split("b:3"));
  EXPECT_TRUE(Boundaries().empty());

  RestartAll();
  ASSERT_EQ(cluster_.Get("c:1"), "value");
  pdpb::RegionHeartbeatResponse in_the_middle;
  in_the_middle.mutable_split_region()->set_policy(pdpb::SCAN);
  cluster_.Instruct("b:3", in_the_middle);
  ASSERT_TRUE(cluster_.RunUntil([this] { return !Boundaries().empty(); }));
  EXPECT_EQ(Boundaries(), std::vector<std::string>{"c:"});
  EXPECT_TRUE(cluster_.Split("b:"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, KeyGroupClusterTest, ::testing::Values(1, 2));

}  // namespace
}  // namespace flotilla::store
