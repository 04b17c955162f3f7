// Two clients in a TxnWorld whose regions are cut at "m" and "t", and their calls as blocking ones.
#ifndef FLOTILLA_TESTS_CLIENT_SDK_TXN_TXN_FIXTURE_H_
#define FLOTILLA_TESTS_CLIENT_SDK_TXN_TXN_FIXTURE_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

#include "tests/client/sdk/txn/txn_world.h"

namespace flotilla::client::testing {

using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;
using ::testing::HasSubstr;
using ::testing::Not;
using Loss = TxnFault::Loss;
using Names = std::vector<std::string>;

inline constexpr TxnOptions kPessimistic = {.mode = TxnMode::kPessimistic};
inline constexpr TxnOptions kTwoPhase = {.commit_mode = CommitMode::kTwoPhase};

// "a=1 b=2", or the error.
inline std::string Text(const absl::StatusOr<RawClient::Pairs>& pairs) {
  if (!pairs.ok()) return pairs.status().ToString();
  std::string text;
  for (const KeyValue& pair : *pairs)
    text += (text.empty() ? "" : " ") + pair.key + "=" + pair.value;
  return text;
}
inline std::string Text(const absl::StatusOr<RawClient::Value>& value) {
  return value.ok() ? value->value_or("none") : value.status().ToString();
}

class TxnFixture : public ::testing::Test {
 protected:
  using Committed = absl::StatusOr<CommitResult>;
  using Read = absl::StatusOr<RawClient::Value>;
  using Rows = absl::StatusOr<RawClient::Pairs>;

  explicit TxnFixture(const KeyCodec& codec = KeyCodec::TxnV2(KeyspaceId(7))) : world_(codec) {
    world_.cluster.Split("m");
    world_.cluster.Split("t");
  }

  Transaction Begin(const TxnOptions& options = {}, TxnClient* client = nullptr) {
    return world_
        .Await<absl::StatusOr<Transaction>>(
            [&](auto done) { (client ? client : &client_)->BeginAsync(options, done); })
        .value();
  }
  absl::StatusOr<Snapshot> Open(const SnapshotOptions& options = {}) {
    return world_.Await<absl::StatusOr<Snapshot>>(
        [&](auto done) { other_.OpenSnapshotAsync(options, done); });
  }
  // An open transaction that has put `value` into the keys.
  Transaction Writing(const Names& keys, const std::string& value, const TxnOptions& options = {},
                      TxnClient* client = nullptr) {
    Transaction txn = Begin(options, client);
    for (const std::string& key : keys) EXPECT_TRUE(txn.Put(key, value).ok());
    return txn;
  }
  Committed Commit(Transaction& txn) {
    return world_.Await<Committed>([&](auto done) { txn.CommitAsync({}, done); });
  }
  Committed Write(const Names& keys, const std::string& value, const TxnOptions& options = {},
                  TxnClient* client = nullptr) {
    Transaction txn = Writing(keys, value, options, client);
    return Commit(txn);
  }
  // By the other client, and waits until its locks are gone.
  CommitResult Given(const Names& keys, const std::string& value) {
    const CommitResult result = Write(keys, value, {}, &other_).value();
    Settle();
    return result;
  }
  absl::Status Rollback(Transaction& txn) {
    return world_.Await<absl::Status>([&](auto done) { txn.RollbackAsync({}, done); });
  }
  Read Get(const Snapshot& view, const std::string& key, CallOptions options = {}) {
    return world_.Await<Read>([&](auto done) { view.GetAsync(key, options, done); });
  }
  Rows BatchGet(const Snapshot& view, const Names& keys) {
    return world_.Await<Rows>([&](auto done) { view.BatchGetAsync(keys, {}, done); });
  }
  Rows Scan(const Snapshot& view, const Range& range = {}, ScanOptions options = {}) {
    return world_.Await<Rows>([&](auto done) { view.ScanAsync(range, options, done); });
  }
  Read GetForUpdate(Transaction& txn, const std::string& key) {
    return world_.Await<Read>([&](auto done) { txn.GetForUpdateAsync(key, {}, done); });
  }
  Rows BatchGetForUpdate(Transaction& txn, const Names& keys) {
    return world_.Await<Rows>([&](auto done) { txn.BatchGetForUpdateAsync(keys, {}, done); });
  }
  absl::Status Lock(Transaction& txn, const Names& keys) {
    return world_.Await<absl::Status>([&](auto done) { txn.LockAsync(keys, {}, done); });
  }
  KeyHistory History(const std::string& key) {
    return world_
        .Await<absl::StatusOr<KeyHistory>>(
            [&](auto done) { other_.GetHistoryAsync(key, {}, done); })
        .value();
  }
  // All data, as the other client reads it now.
  std::string All() { return Text(Scan(Open().value())); }
  // Lets background work end, and forgets the calls.
  void Settle() {
    world_.RunFor(50ms);
    world_.TakeCalls();
  }
  // A fault after which nothing of client_ arrives any more.
  TxnFault Crashing(Loss loss) {
    return {.loss = loss, .before = [this] { world_.Crash(client_); }};
  }

  TxnWorld world_;
  TxnClient& client_ = world_.AddClient();
  TxnClient& other_ = world_.AddClient();
};

}  // namespace flotilla::client::testing

#endif  // FLOTILLA_TESTS_CLIENT_SDK_TXN_TXN_FIXTURE_H_
