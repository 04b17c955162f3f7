// The keys, versions and sizes that the transactional handlers accept.
#include <optional>

#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Keys KeysIn(const kvrpcpb::ScanResponse& response) {
  EXPECT_TRUE(IsOk(response));
  Keys keys;
  for (const kvrpcpb::KvPair& pair : response.pairs()) keys.push_back(pair.key());
  return keys;
}

TEST_F(TxnClusterTest, S69_KeysInErrorsAboutLocksHaveThePrefix) {
  const Txn txn = Begin(left_);
  ASSERT_TRUE(IsOk(Do(txn.AsyncPrewrite({left_, Key("b")}, {Key("b")}))));
  const Txn other = Begin(left_);
  kvrpcpb::BatchGetRequest batch;
  batch.add_keys(left_);
  batch.set_version(Now());
  kvrpcpb::ScanLockRequest scan_lock;
  scan_lock.set_start_key(left_);
  scan_lock.set_max_version(Now());
  for (const kvrpcpb::LockInfo& lock :
       {Do(Get(left_, Now())).error().locked(), Do(batch).pairs().at(0).error().locked(),
        Do(Scan(left_, Now())).pairs().at(0).error().locked(), Do(scan_lock).locks().at(0),
        ErrorOf(Do(other.Prewrite({left_}))).locked(), ErrorOf(Do(other.Lock(left_, -1))).locked(),
        Do(txn.CheckStatus(Now())).lock_info(), Do(txn.CheckSecondaries({left_})).locks().at(0)}) {
    EXPECT_EQ(lock.key(), left_);
    EXPECT_EQ(lock.primary_lock(), left_);
    EXPECT_THAT(lock.secondaries(), ElementsAre(Key("b")));
  }
  kvrpcpb::CheckTxnStatusRequest at_secondary = txn.CheckStatus(Now());
  at_secondary.set_primary_key(Key("b"));
  const kvrpcpb::LockInfo mismatch = Do(at_secondary).error().primary_mismatch().lock_info();
  EXPECT_EQ(mismatch.key(), Key("b"));
  EXPECT_EQ(mismatch.primary_lock(), left_);
}

// Those of deadlocks are in S47.
TEST_F(TxnClusterTest, S69_KeysInOtherErrorsHaveThePrefix) {
  const Txn old = Begin(right_);
  Put(left_, "old");
  for (const auto& error : {ErrorOf(Do(old.Prewrite({left_}))), ErrorOf(Do(old.Lock(left_)))}) {
    EXPECT_EQ(error.conflict().key(), left_);
    EXPECT_EQ(error.conflict().primary(), right_);
  }
  const Txn txn = Begin(left_);
  kvrpcpb::PrewriteRequest insert = txn.Prewrite({left_});
  insert.mutable_mutations(0)->set_op(kvrpcpb::Insert);
  EXPECT_EQ(ErrorOf(Do(insert)).already_exist().key(), left_);
  kvrpcpb::PrewriteRequest asserted = txn.Prewrite({left_});
  asserted.mutable_mutations(0)->set_assertion(kvrpcpb::NotExist);
  asserted.set_assertion_level(kvrpcpb::Strict);
  EXPECT_EQ(ErrorOf(Do(asserted)).assertion_failed().key(), left_);
  EXPECT_EQ(Do(txn.CheckStatus(Now())).error().txn_not_found().primary_key(), left_);
  EXPECT_EQ(Do(txn.HeartBeat(1000)).error().txn_not_found().primary_key(), left_);
  const Timestamp commit_ts = Now();
  EXPECT_EQ(Do(txn.Commit({left_}, commit_ts)).error().txn_lock_not_found().key(), left_);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({left_}))));
  ASSERT_TRUE(IsOk(Do(txn.CheckStatus(Now()))));
  EXPECT_EQ(Do(txn.Commit({left_}, commit_ts)).error().commit_ts_expired().key(), left_);
}

TEST_F(TxnClusterTest, V1TransactionsLiveBesideKeyspacesAndRawKeys) {
  client::RawClient& raw = cluster_->clients().front()->raw();
  std::optional<absl::Status> put;
  raw.PutAsync("k", "raw", {}, [&](absl::Status status) { put = std::move(status); });
  ASSERT_TRUE(RunUntil([&] { return put == absl::OkStatus(); }));
  // The first region holds the raw keys and keyspace 0; the last one keyspace 2.
  for (const std::string& key : Keys{"a", "s", Key("a", 0), right_, Key("a", 2), "z"})
    Put(key, "v");
  EXPECT_THAT(KeysIn(Do(Scan("a", Now()))), ElementsAre("a", "s"));
  EXPECT_THAT(KeysIn(Do(Scan(right_, Now()))), ElementsAre(right_));
  EXPECT_THAT(KeysIn(Do(Scan("y", Now()))), ElementsAre("z"));
  for (const std::string key : {"reports", "xylophone"}) {
    EXPECT_THAT(ErrorOf(Do(Begin(key).Prewrite({key}))).abort(), HasSubstr("InvalidKeyMode"));
    EXPECT_THAT(Read(key), HasSubstr("InvalidKeyMode"));
  }
  EXPECT_THAT(ErrorOf(Do(Begin(right_).Prewrite({right_, Key("a", 2)}))).abort(),
              HasSubstr("KeyspaceMismatch"));

  ASSERT_TRUE(IsOk(Do(DeleteRange("a", Key("")))));
  EXPECT_THAT(KeysIn(Do(Scan("a", Now()))), ElementsAre());
  EXPECT_EQ(Read(Key("a", 0)), "v");
  EXPECT_THAT(Do(DeleteRange(right_, "")).error(), HasSubstr("InvalidRange"));
  ASSERT_TRUE(IsOk(Do(DeleteRange(right_, Key("", 2)))));
  EXPECT_EQ(Read(right_), kAbsent);
  EXPECT_EQ(Read(Key("a", 2)), "v");
  EXPECT_EQ(Read("z"), "v");
  bool is_read = false;
  raw.GetAsync("k", {}, [&](const absl::StatusOr<client::RawClient::Value>& value) {
    is_read = value.ok() && *value == "raw";
  });
  EXPECT_TRUE(RunUntil([&] { return is_read; }));
}

TEST_F(TxnClusterTest, OversizedRequestsAreRefusedWithTheLimit) {
  const Txn txn = Begin(left_);
  const Keys many(store::TxnApi::kMaxKeys + 1, left_);
  EXPECT_THAT(Do(txn.Rollback(many)).error().abort(), HasSubstr("at most 65536 keys"));
  const std::string long_key = left_ + std::string(store::kMaxKeyBytes, 'k');
  EXPECT_THAT(ErrorOf(Do(txn.Prewrite({long_key}))).abort(), HasSubstr("8192"));
  EXPECT_THAT(ErrorOf(Do(Begin(long_key).Lock(left_))).abort(), HasSubstr("8192"));
  const auto large = Ask(node(1), txn.OnePhase({left_, Key("b")}, std::string(5 << 20, 'v')));
  EXPECT_TRUE(large.region_error().has_raft_entry_too_large());
  // Each lock would repeat the primary key.
  const Txn long_primary = Begin(long_key.substr(0, store::kMaxKeyBytes));
  const auto repeated = Ask(node(1), long_primary.Prewrite(Keys(2000, left_)));
  EXPECT_TRUE(repeated.region_error().has_raft_entry_too_large());
  EXPECT_EQ(Read(left_), kAbsent);
  Put(left_, "nothing is left latched");
}

}  // namespace
}  // namespace flotilla::sim
