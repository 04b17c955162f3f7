// Users beside transactions and failures.
#include "tests/sim/users/users_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

class RightsTest : public UsersClusterTest {
 protected:
  // The user only asks again, and resolves nothing.
  std::string ReadPatiently(const std::string& user, const std::string& key) {
    std::string value = kLocked;
    for (int attempt = 0; attempt < 50 && value == kLocked; ++attempt) {
      value = ValueIn(As(user, Get(key, Now())));
      RunFor(milliseconds(100));
    }
    return value;
  }
};

TEST_F(RightsTest, AReaderCannotDecideATransaction) {
  const Txn txn = Begin(left_);
  // Its primary is not prewritten yet.
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({right_}))));
  kvrpcpb::CheckTxnStatusRequest end_it = txn.CheckStatus(Now());
  end_it.set_current_ts(kMaxTimestamp);
  end_it.set_rollback_if_not_exist(true);
  EXPECT_NE(As("reader", end_it).lock_ttl(), 0U);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({left_}))));
  EXPECT_NE(As("reader", end_it).lock_ttl(), 0U);
  for (const Timestamp claimed : {Timestamp{0}, Now()}) {
    kvrpcpb::ResolveLockRequest resolve = txn.Resolve(claimed);
    EXPECT_TRUE(As("reader", resolve, right_).has_region_error());
    resolve.add_keys(right_);
    EXPECT_TRUE(As("reader", resolve).has_region_error());
  }
  RunFor(seconds(3));
  EXPECT_EQ(Read(right_), kLocked);
  const Timestamp commit_ts = Now();
  EXPECT_TRUE(IsOk(Do(txn.Commit({left_}, commit_ts))));
  // The store finds out for itself that the transaction has committed.
  As("reader", txn.Resolve(0), right_);
  RunFor(milliseconds(100));
  EXPECT_TRUE(IsOk(As("reader", txn.Resolve(0), right_)));
  EXPECT_EQ(Read(right_), "new");
}

TEST_F(RightsTest, AReaderGetsPastAbandonedTransactions) {
  ASSERT_TRUE(IsOk(Do(Begin(left_, 1000).Prewrite({right_}))));
  EXPECT_EQ(ReadPatiently("reader", right_), kAbsent);

  const Txn async = Begin(left_, 1000);
  ASSERT_TRUE(IsOk(Do(async.AsyncPrewrite({left_}, {right_}))));
  ASSERT_TRUE(IsOk(Do(async.AsyncPrewrite({right_}))));
  EXPECT_FALSE(As("reader", async.CheckStatus(Now())).lock_info().use_async_commit());
  EXPECT_EQ(ReadPatiently("reader", right_), "new");
  EXPECT_EQ(Read(left_), "new");
}

TEST_F(RightsTest, ALockResolutionWithoutKeysLeavesOtherPrefixesAlone) {
  AddUser("part", "scope { keyspace: 'own' prefix: 'b' } right: RIGHT_WRITE");
  const Txn txn = Begin(left_);
  ASSERT_TRUE(IsOk(Do(txn.AsyncPrewrite({left_}, {Key("secret")}))));
  EXPECT_TRUE(IsOk(As("part", txn.Resolve(0), Key("b"))));
  EXPECT_EQ(As("part", txn.CheckStatus(Now())).lock_info().secondaries_size(), 0);
  RunFor(seconds(1));
  EXPECT_EQ(Read(left_), kLocked);
}

TEST_F(RightsTest, ATransactionStaysAtomicWhenItsRightIsRevoked) {
  const Txn decided = Begin(left_, 1000);
  const Txn open = Begin(Key("b"), 1000);
  ASSERT_TRUE(IsOk(As("owner", decided.Prewrite({left_}))));
  ASSERT_TRUE(IsOk(As("owner", decided.Prewrite({right_}))));
  ASSERT_TRUE(IsOk(As("owner", open.Prewrite({Key("b")}))));
  ASSERT_TRUE(IsOk(As("owner", open.Prewrite({Key("q")}))));
  const Timestamp commit_ts = Now();
  ASSERT_TRUE(IsOk(As("owner", decided.Commit({left_}, commit_ts))));
  Change("name: 'owner' grant { scope { keyspace: 'own' } }");
  const kvrpcpb::CommitResponse refused = As("owner", open.Commit({Key("b")}, commit_ts));
  EXPECT_THAT(refused.region_error().message(), HasSubstr("PermissionDenied"));
  EXPECT_FALSE(refused.has_error())
      << "a client would conclude that no earlier attempt has committed";
  EXPECT_FALSE(IsOk(As("owner", decided.Rollback({right_}))));
  EXPECT_EQ(ReadPatiently("reader", right_), "new");
  EXPECT_EQ(ReadPatiently("reader", Key("q")), kAbsent);
  EXPECT_EQ(ReadPatiently("reader", Key("b")), kAbsent);
}

TEST_F(RightsTest, StoresKeepTheRightsWithoutPdAndAfterARestart) {
  const auto may_write = [this](StoreNode& store, const char* user) {
    return store.server().Identify(std::string("user-") + user)->CheckKey(auth::kWrite, left_).ok();
  };
  const Timestamp version = Put(left_, "value");
  cluster_->pd().front()->Kill();
  RunFor(seconds(60));
  EXPECT_EQ(ValueIn(As("reader", Get(left_, version))), "value");
  EXPECT_FALSE(may_write(node(0), "reader"));
  cluster_->StartPd(*cluster_->pd().front());
  Kill(node(0));
  RunFor(seconds(15));
  Change("name: 'owner' grant { scope { keyspace: 'own' } right: RIGHT_READ }");
  EXPECT_FALSE(may_write(node(1), "owner"));
  Restart(node(0));
  EXPECT_FALSE(may_write(node(0), "owner"));
}

}  // namespace
}  // namespace flotilla::sim
