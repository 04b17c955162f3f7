// Transactions in virtual time, where two of them overlap for certain.
#include "client/web/data/batch_run.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "flotilla/client/txn_client.h"
#include "tests/client/sdk/txn/txn_world.h"

namespace flotilla::web::data {
namespace {

class TransactionRunTest : public ::testing::Test {
 protected:
  TransactionRunTest() {
    world_.cluster.Split("b");
    keyspace_.transactions = &world_.AddClient();
  }

  // Starts all at the same instant.
  std::vector<absl::StatusOr<Outcome>> RunAll(const std::vector<std::string>& requests) {
    std::vector<absl::StatusOr<Outcome>> outcomes;
    for (const std::string& request : requests) {
      RunBatch(keyspace_, Space::kTxn, *budget_, ParseBatch(request, {Space::kTxn, 100}).value(),
               [&outcomes](absl::StatusOr<Outcome> run) { outcomes.push_back(std::move(run)); });
    }
    world_.RunUntil([&] { return outcomes.size() == requests.size(); });
    return outcomes;
  }

  metrics::Registry registry_;
  std::shared_ptr<MemoryBudget> budget_ = std::make_shared<MemoryBudget>(
      250'000, "values", &registry_.AddGauge("flotilla_test_bytes", "Bytes"));
  client::testing::TxnWorld world_;
  Keyspace keyspace_;
};

TEST_F(TransactionRunTest, ConditionsOnKeysThatAreOnlyReadExcludeWriteSkew) {
  const auto outcomes = RunAll({R"({"conditions": [{"key": "a", "exists": false}],
                                    "operations": [{"op": "put", "key": "b", "value": "1"}]})",
                                R"({"conditions": [{"key": "b", "exists": false}],
                                    "operations": [{"op": "put", "key": "a", "value": "1"}]})"});
  EXPECT_NE(outcomes[0].value().is_applied, outcomes[1].value().is_applied);
}

TEST_F(TransactionRunTest, ConditionsOnACommonKeyCauseNoRetry) {
  std::vector<std::string> requests(20);
  for (size_t i = 0; i < requests.size(); ++i) {
    requests[i] = R"({"conditions": [{"key": "a", "exists": false}],
                      "operations": [{"op": "put", "value": "1", "key": "k)" +
                  std::to_string(i) + R"("}]})";
  }
  for (const auto& outcome : RunAll(requests)) EXPECT_TRUE(outcome.value().is_applied);
  EXPECT_EQ(world_.Sent<kvrpcpb::PrewriteRequest>().size(), requests.size());
}

TEST_F(TransactionRunTest, AConditionOnAWrittenKeyCommitsInOnePhase) {
  RunAll({R"({"conditions": [{"key": "a", "exists": false}],
              "operations": [{"op": "put", "key": "a", "value": "1"}]})"});
  EXPECT_THAT(world_.TakeCalls(), ::testing::EndsWith("Get Tso Prewrite"));
}

TEST_F(TransactionRunTest, AKeyThatChangesDuringEveryCommitIsLockedInTheEnd) {
  int writes = 0;
  world_.fault = [&](const std::string& name) {
    client::testing::TxnFault fault;
    if (name != "Prewrite") return fault;
    const auto request = world_.Sent<kvrpcpb::PrewriteRequest>().back();
    if (request.min_commit_ts() != 0) return fault;
    fault.after = [&] {
      RunAll({R"({"operations": [{"op": "put", "key": "a", "value": )" + std::to_string(++writes) +
              "}]}"});
    };
    return fault;
  };
  const auto outcomes = RunAll(
      {R"({"operations": [{"op": "get", "key": "a"}, {"op": "put", "key": "b", "value": "1"}]})"});
  EXPECT_EQ(outcomes[0].value().values.at("a").value, "3");
}

TEST_F(TransactionRunTest, GetsAreSerializedToo) {
  const auto outcomes = RunAll(
      {R"({"operations": [{"op": "get", "key": "a"}, {"op": "put", "key": "b", "value": "1"}]})",
       R"({"operations": [{"op": "get", "key": "b"}, {"op": "put", "key": "a", "value": "1"}]})"});
  EXPECT_EQ(outcomes[0].value().values.size() + outcomes[1].value().values.size(), 1u);
}

TEST_F(TransactionRunTest, ValuesBeyondTheBudgetAreRefusedBeforeAnyWrite) {
  RunAll({R"({"operations": [{"op": "put", "key": "large", "value": ")" +
          std::string(100'000, 'v') + R"("}]})"});
  const std::string get = R"({"operations": [{"op": "get", "key": "large"}]})";
  const std::string copy = R"({"operations": [{"op": "get", "key": "large"},
                                              {"op": "put", "key": "a", "value": "1"}]})";
  auto held = RunAll({get, get});
  ASSERT_TRUE(held[0].ok() && held[1].ok());
  const absl::Status refusal = RunAll({copy})[0].status();
  EXPECT_TRUE(absl::IsUnavailable(refusal)) << refusal;
  EXPECT_THAT(std::string(refusal.message()), ::testing::HasSubstr("the limit is 250000"));
  EXPECT_TRUE(RunAll({R"({"conditions": [{"key": "a", "exists": false}],
                          "operations": [{"op": "get", "key": "a"}]})"})[0]
                  .value()
                  .is_applied);
  held.pop_back();
  EXPECT_TRUE(RunAll({copy})[0].value().is_applied);
}

TEST_F(TransactionRunTest, AnEqualValueHasANewRevision) {
  const std::string put = R"({"operations": [{"op": "put", "key": "a", "value": "1"}]})";
  const auto if_revision = [](client::Timestamp revision) {
    return R"({"conditions": [{"key": "a", "revision": ")" + std::to_string(revision) +
           R"("}], "operations": [{"op": "put", "key": "a", "value": "1"}]})";
  };
  const client::Timestamp first = RunAll({put})[0].value().timestamp;
  const auto rivals = RunAll({if_revision(first), if_revision(first)});
  ASSERT_TRUE(rivals[0].value().is_applied);
  ASSERT_FALSE(rivals[1].value().is_applied);
  EXPECT_EQ(rivals[1]->values.at("a").revision, rivals[0]->timestamp);
}

TEST_F(TransactionRunTest, AGetHasTheRevisionOfAnEqualValueThatWasWrittenMeanwhile) {
  const std::string put = R"({"operations": [{"op": "put", "key": "a", "value": "1"}]})";
  RunAll({put});
  client::Timestamp rewritten = 0;
  int prewrites = 0;
  world_.fault = [&](const std::string& name) {
    client::testing::TxnFault fault;
    if (name == "Prewrite" && ++prewrites == 1) {
      fault.after = [&] { rewritten = RunAll({put})[0].value().timestamp; };
    }
    return fault;
  };
  const auto outcomes = RunAll(
      {R"({"operations": [{"op": "get", "key": "a"}, {"op": "put", "key": "b", "value": "1"}]})"});
  EXPECT_EQ(outcomes[0].value().values.at("a").revision, rewritten);
}

TEST_F(TransactionRunTest, TheOtherBranchIsSerializedToo) {
  const auto outcomes = RunAll({R"({"conditions": [{"key": "a", "exists": true}],
                                    "else": [{"op": "put", "key": "b", "value": "1"}]})",
                                R"({"conditions": [{"key": "b", "exists": true}],
                                    "else": [{"op": "put", "key": "a", "value": "1"}]})"});
  EXPECT_NE(outcomes[0].value().has_written, outcomes[1].value().has_written);
  for (const auto& outcome : outcomes) EXPECT_NE(outcome->is_applied, outcome->has_written);
}

TEST_F(TransactionRunTest, AScanReadsOneKeyMoreThanItsLimitAndTakesNoLock) {
  const client::Timestamp revision = RunAll({R"({"operations": [
      {"op": "put", "key": "a", "value": "1"}, {"op": "put", "key": "b", "value": "2"},
      {"op": "put", "key": "c", "value": "3"}, {"op": "put", "key": "d", "value": "4"}]})"})[0]
                                         .value()
                                         .timestamp;
  world_.TakeCalls();
  const auto outcomes = RunAll({R"({"operations": [{"op": "scan", "limit": 2}]})"});
  EXPECT_EQ(outcomes[0].value().values.size(), 3u);
  EXPECT_EQ(outcomes[0]->values.at("b").value, "2");
  EXPECT_EQ(outcomes[0]->values.at("b").revision, revision);
  EXPECT_TRUE(world_.Sent<kvrpcpb::PrewriteRequest>().empty());
}

TEST_F(TransactionRunTest, TheKeysOfAllRangesCountTowardsOneLimit) {
  budget_ = std::make_shared<MemoryBudget>(
      4 << 20, "values", &registry_.AddGauge("flotilla_test_more_bytes", "Bytes"));
  const auto repeat = [](int count, const std::string& before, const std::string& after) {
    std::string list;
    for (int i = 0; i < count; ++i) list.append(before).append(std::to_string(i)).append(after);
    return R"({"operations": [)" + list;
  };
  RunAll({repeat(99, R"({"op": "put", "value": "", "key": "a)", R"("},)") +
          R"({"op": "put", "value": "", "key": "b"}]})"});
  const std::string scans = repeat(100, R"({"op": "scan", "end": "z)", R"("},)");
  EXPECT_TRUE(RunAll({scans + R"({"op": "scan", "prefix": "c"}]})"})[0].ok());
  world_.TakeCalls();
  const absl::Status status =
      RunAll({scans + R"({"op": "delete_range", "prefix": "b"}]})"})[0].status();
  EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr("more than 10000 keys"));
  EXPECT_TRUE(world_.Sent<kvrpcpb::PrewriteRequest>().empty());
}

TEST_F(TransactionRunTest, ACommitWithoutAResponseIsUndeterminedAndDoesNotRunAgain) {
  using client::testing::TxnFault;
  world_.fault = [](const std::string& name) {
    const bool is_lost = name.ends_with("Prewrite");
    return TxnFault{.loss = is_lost ? TxnFault::Loss::kAnswer : TxnFault::Loss::kNone};
  };
  const auto outcomes = RunAll({R"({"operations": [{"op": "put", "key": "a", "value": "1"}]})"});
  EXPECT_TRUE(client::IsUndetermined(outcomes[0].status())) << outcomes[0].status();
  const auto prewrites = world_.Sent<kvrpcpb::PrewriteRequest>();
  ASSERT_FALSE(prewrites.empty());
  EXPECT_EQ(prewrites.front().start_version(), prewrites.back().start_version());
}

}  // namespace
}  // namespace flotilla::web::data
