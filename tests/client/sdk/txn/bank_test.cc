// Transfers in all modes under random faults, and the blocking forms.
#include <atomic>
#include <thread>

#include "tests/client/sdk/txn/txn_fixture.h"

namespace flotilla::client::testing {
namespace {

constexpr int kBankAccounts = 6;

std::string AccountKey(uint64_t number) {
  return {static_cast<char>('a' + number % kBankAccounts * 4)};
}

// Moves 1 between the accounts, and counts the transfer under a key of its own.
absl::Status MoveOne(Transaction& txn, const absl::StatusOr<RawClient::Pairs>& accounts,
                     const std::string& receipt) {
  if (!accounts.ok()) return accounts.status();
  absl::Status status = txn.Insert(receipt, "0");
  status.Update(txn.Put(accounts->at(0).key, std::to_string(std::stoi(accounts->at(0).value) - 1)));
  status.Update(txn.Put(accounts->at(1).key, std::to_string(std::stoi(accounts->at(1).value) + 1)));
  return status;
}

int TotalOf(const RawClient::Pairs& rows) {
  int total = 0;
  for (const KeyValue& row : rows) total += std::stoi(row.value);
  return total;
}

class BankTest : public TxnFixture, public ::testing::WithParamInterface<uint64_t> {
 protected:
  BankTest() {
    for (int i = 0; i < kBankAccounts; ++i) Given({AccountKey(i)}, "100");
  }

  TxnFault RandomFault() {
    const uint64_t draw = random_.Uniform(100);
    if (draw < 9) return {static_cast<Loss>(1 + draw % 3)};
    if (draw < 11) return {.before = [this] { world_.DeliverDelayed(); }};
    if (draw < 14) return {.before = [this] { world_.knows_max_ts = random_.Uniform(4) > 0; }};
    if (draw > 15) return {};
    return {.after = [this] {
      const std::string key = AccountKey(random_.Next());
      const metapb::Region region = world_.cluster.region_of(key);
      world_.cluster.TransferLeader(region.id(), 1 + random_.Uniform(3));
      if (world_.cluster.regions().size() > 4) return world_.cluster.Merge(region.id());
      world_.cluster.Split(key + std::to_string(++splits_));
    }};
  }

  void Transfer(TxnClient& client, int left) {
    if (left == 0) return;
    const uint64_t from = random_.Uniform(kBankAccounts);
    const Names keys = {AccountKey(from),
                        AccountKey(from + 1 + random_.Uniform(kBankAccounts - 1))};
    const std::string receipt = keys[0] + "/" + std::to_string(++started_);
    const TxnOptions options{.mode = static_cast<TxnMode>(random_.Uniform(2)),
                             .commit_mode = static_cast<CommitMode>(random_.Uniform(4)),
                             .lock_wait_timeout = 1s,
                             .lock_ttl = 300ms};
    const auto body = [keys, receipt](Transaction& txn, TxnClient::StatusCallback done) {
      txn.BatchGetForUpdateAsync(keys, {},
                                 [&txn, receipt, done = std::move(done)](const Rows& rows) mutable {
                                   std::move(done)(MoveOne(txn, rows, receipt));
                                 });
    };
    client.RunAsync(body, options, [this, &client, left, receipt](const Committed& result) {
      results_.emplace(receipt, result);
      Transfer(client, result.ok() ? left - 1 : 0);
    });
  }

  env::Random random_{GetParam()};
  int splits_ = 0;
  size_t started_ = 0;
  std::map<std::string, Committed> results_;
};
INSTANTIATE_TEST_SUITE_P(Seeds, BankTest, ::testing::Range<uint64_t>(1, 9));

TEST_P(BankTest, EverySnapshotHasTheTotalAndEveryResultIsTrue) {
  world_.fault = [this](const std::string&) { return RandomFault(); };
  for (int i = 0; i < 5; ++i) {
    TxnClient& client = world_.AddClient();
    Transfer(client, 8);
    if (i < 2) continue;
    world_.executor.PostAfter(std::chrono::milliseconds(random_.Uniform(400)),
                              [this, &client] { world_.Crash(client); });
  }
  for (int64_t pause = 1; results_.size() < started_; ++pause) {
    ASSERT_EQ(TotalOf(Scan(Open().value()).value()), 100 * kBankAccounts);
    world_.RunFor(std::chrono::milliseconds(pause * pause));
  }
  world_.fault = [](const std::string&) { return TxnFault(); };
  world_.DeliverDelayed();
  const Snapshot end = Open().value();
  EXPECT_EQ(TotalOf(Scan(end).value()), 100 * kBankAccounts);
  Settle();
  int committed = 0;
  for (const auto& [receipt, result] : results_) {
    if (IsUndetermined(result.status())) continue;
    EXPECT_FALSE(absl::IsAlreadyExists(result.status())) << "a committed transfer was retried";
    ASSERT_EQ(Get(end, receipt)->has_value(), result.ok()) << result.status();
    if (!result.ok()) continue;
    ++committed;
    EXPECT_EQ(Text(Get(*Open({.timestamp = result->commit_ts}), receipt)), "0");
    EXPECT_EQ(Text(Get(*Open({.timestamp = result->commit_ts - 1}), receipt)), "none");
  }
  EXPECT_GE(committed, 5);
}

using BlockingTxnTest = TxnFixture;

TEST_F(BlockingTxnTest, RunRetriesAConflictAndReturnsTheErrorOfItsBody) {
  Given({"a"}, "0");
  std::atomic<bool> is_done = false;
  std::thread caller([&] {
    int runs = 0;
    CommitResult result;
    const auto body = [&](Transaction& txn) {
      const std::string seen = Text(txn.Get("a"));
      if (++runs == 1)
        other_.Run([](Transaction& rival) { return rival.Put("a", "1"); }).IgnoreError();
      return txn.Put("a", seen + "+");
    };
    EXPECT_TRUE(client_.Run(body, {}, &result).ok());
    EXPECT_EQ(result.attempts, 2u);
    runs = 0;
    EXPECT_EQ(Text(client_.Get("a")), "1+");
    EXPECT_TRUE(IsConflict(client_.Run(body, {.max_attempts = 1})));
    const auto failing = [](Transaction& txn) {
      txn.Put("a", "never").IgnoreError();
      return absl::NotFoundError("mine");
    };
    EXPECT_EQ(client_.Run(failing), absl::NotFoundError("mine"));
    is_done = true;
  });
  world_.ServeThreadsUntil([&] { return is_done.load(); });
  caller.join();
  EXPECT_EQ(All(), "a=1");
}

}  // namespace
}  // namespace flotilla::client::testing
