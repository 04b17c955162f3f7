// etcd's keys, transactions and leases at one member.
#include "pd/etcd/etcd_api.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "common/rpc/caller_check.h"
#include "pd/api/split_api.h"
#include "pd/meta/etcd_txn.h"
#include "tests/pd/etcd_fixture.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

class EtcdApiTest : public EtcdFixture {
 protected:
  // In the revisions 2 to 5.
  void PutThreeKeys() {
    Put("b", "3");
    Put("c", "1");
    Put("a", "2");
    Put("b", "4");
  }
  int64_t TimeToLive(int64_t lease) {
    return Etcd(&EtcdApi::LeaseTimeToLive, absl::StrCat("ID:", lease)).ttl();
  }
  int64_t KeepAlive(int64_t lease) {
    return Etcd(&EtcdApi::LeaseKeepAlive, absl::StrCat("ID:", lease)).ttl();
  }
};

TEST_F(EtcdApiTest, RangesFilterAndSortBeforeTheLimit) {
  PutThreeKeys();
  const std::pair<const char*, const char*> cases[] = {
      {"sort_order:DESCEND", "c=1 b=4 a=2"},
      {"sort_target:CREATE", "b=4 c=1 a=2"},
      {"sort_target:MOD sort_order:DESCEND limit:2", "b=4 a=2"},
      {"sort_target:VALUE sort_order:ASCEND", "c=1 a=2 b=4"},
      {"sort_target:VERSION keys_only:true", "a= c= b="},
      {"sort_target:CREATE sort_order:DESCEND max_create_revision:3 limit:1", "c=1"},
      {"min_create_revision:3", "a=2 c=1"},
      {"min_mod_revision:4 max_mod_revision:4", "a=2"},
      {"count_only:true", ""},
      {"revision:1", ""},
      {"revision:3", "b=3 c=1"},
      {"revision:5 serializable:true", "a=2 b=4 c=1"}};
  for (const auto& [options, expected] : cases) {
    EXPECT_EQ(All(options), expected) << options;
    EXPECT_TRUE(status_.ok()) << options << status_;
  }
  const auto cut = Etcd(&EtcdApi::Range, "key:'a' range_end:'z' limit:1 min_mod_revision:4");
  EXPECT_EQ(std::tuple(cut.count(), cut.more(), cut.header().revision()), std::tuple(3, true, 5));
  EXPECT_EQ(Etcd(&EtcdApi::Range, "key:'z' range_end:'a'").count(), 0);
}

TEST_F(EtcdApiTest, ComparisonsHoldForEveryKeyOfTheirRange) {
  PutThreeKeys();
  const int64_t lease = Etcd(&EtcdApi::LeaseGrant, "TTL:9 ID:7").id();
  Put("leased", "", lease);
  const std::pair<const char*, bool> cases[] = {
      {"key:'b' target:VERSION version:2", true},
      {"key:'b' target:CREATE create_revision:2", true},
      {"key:'b' target:MOD result:LESS mod_revision:5", false},
      {"key:'b' target:VALUE result:GREATER value:'3'", true},
      {"key:'leased' target:LEASE lease:7", true},
      {"key:'b' target:LEASE result:NOT_EQUAL lease:0", false},
      {"key:'absent' target:CREATE create_revision:0", true},
      {"key:'absent' target:VALUE result:NOT_EQUAL value:'x'", false},
      {"key:'a' range_end:'d' target:MOD result:GREATER mod_revision:2", true},
      {"key:'a' range_end:'d' target:MOD result:GREATER mod_revision:3", false},
      {"key:'b' version:1} compare {key:'a' version:1", false}};
  for (const auto& [compare, holds] : cases) {
    EXPECT_EQ(Etcd(&EtcdApi::Txn, absl::StrCat("compare {", compare, "}")).succeeded(), holds)
        << compare;
  }
}

TEST_F(EtcdApiTest, OperationsSeeEarlierWritesButComparisonsDoNot) {
  PutThreeKeys();
  const auto txn = Etcd(&EtcdApi::Txn, R"(
      success {request_put {key:'d' value:'new'}}
      success {request_delete_range {key:'a' range_end:'c' prev_kv:true}}
      success {request_txn {compare {key:'d' version:0}
                            success {request_range {key:'a' range_end:'z'}}}})");
  ASSERT_TRUE(status_.ok()) << status_;
  EXPECT_EQ(txn.header().revision(), 6);
  EXPECT_EQ(PairsText(txn.responses(1).response_delete_range().prev_kvs()), "a=2 b=4");
  ASSERT_TRUE(txn.responses(2).response_txn().succeeded());
  const auto& seen = txn.responses(2).response_txn().responses(0).response_range();
  EXPECT_EQ(PairsText(seen.kvs()), "c=1 d=new");
  EXPECT_EQ(seen.kvs(1).create_revision(), 6);
  EXPECT_EQ(Etcd(&EtcdApi::DeleteRange, "key:'a'").header().revision(), 6) << "nothing changed";
}

TEST_F(EtcdApiTest, ARefusedTransactionChangesNothing) {
  Put("a", "1");
  std::string many;
  std::string deep;
  for (int i = 0; i < kMaxEtcdTxnOperations; ++i) many += "success {request_range {key:'a'}}";
  for (int i = 0; i < kMaxEtcdTxnDepth; ++i) deep = "success {request_txn {" + deep + "}}";
  const std::pair<std::string, const char*> cases[] = {
      {"success {request_put {key:'b' lease:9}}", "etcdserver: requested lease not found"},
      {"success {request_put {key:'b' ignore_lease:true}}", "etcdserver: key not found"},
      {"failure {request_put {key:'a' value:'x' ignore_value:true}}", "value is provided"},
      {"success {request_put {key:'a' lease:9 ignore_lease:true}}", "lease is provided"},
      {"success {request_put {key:'first'}}", "duplicate key"},
      {"success {request_delete_range {key:'a' range_end:'z'}}", "duplicate key"},
      {"success {request_delete_range {}}", "key is not provided"},
      {"success {request_range {key:'a' revision:3}}", "future revision"},
      {"success {request_range {key:'a' sort_target:9}}", "invalid sort option"},
      {"success {request_put {key:'" + std::string(1025, 'k') + "'}}", "should be 1 to 1024"},
      {"compare {key:'a' target:9}", "unknown result or target"},
      {"success {}", "has no request"},
      {many, "too many operations"},
      {deep, "nested more than 8 deep"}};
  for (const auto& [rest, error] : cases) {
    Etcd(&EtcdApi::Txn, "success {request_put {key:'first'}}" + rest);
    EXPECT_THAT(std::string(status_.message()), HasSubstr(error));
  }
  EXPECT_EQ(All(), "a=1");
  EXPECT_EQ(shared_keys_.Revision(), 2);
}

TEST_F(EtcdApiTest, WhatATransactionReadsIsBounded) {
  for (int i = 0; i < 5; ++i) Put(absl::StrCat(i), std::string(kMaxEtcdValueBytes, 'v'));
  std::string txn;
  for (int i = 0; i < 128; ++i) txn += "success {request_range {key:'0' range_end:'9'}}";
  Etcd(&EtcdApi::Txn, txn);
  EXPECT_THAT(std::string(status_.message()), HasSubstr("reads more than 32 MiB"));
}

TEST_F(EtcdApiTest, ReadsOfItsOwnWritesCountToo) {
  std::string txn;
  for (int i = 0; i < 10; ++i) {
    absl::StrAppend(&txn, "success {request_put {key:'", i, "' value:'",
                    std::string(kMaxEtcdValueBytes, 'v'), "'}}");
  }
  for (int i = 0; i < 100; ++i) txn += "success {request_range {key:'0' range_end:'a'}}";
  Etcd(&EtcdApi::Txn, txn);
  EXPECT_THAT(std::string(status_.message()), HasSubstr("reads more than 32 MiB"));
  EXPECT_EQ(All(), "");
}

TEST_F(EtcdApiTest, NestingDoesNotMultiplyTheOperations) {
  std::string inner;
  std::string txn;
  for (int i = 0; i < 40; ++i) inner += "success {request_range {key:'a'}}";
  for (int i = 0; i < 40; ++i) txn += "success {request_txn {" + inner + "}}";
  Etcd(&EtcdApi::Txn, txn);
  EXPECT_THAT(std::string(status_.message()), HasSubstr("too many operations"));
}

TEST_F(EtcdApiTest, CompactEndsReadsOfEarlierRevisions) {
  PutThreeKeys();
  EXPECT_EQ(Etcd(&EtcdApi::Compact, "revision:4").header().revision(), 5);
  EXPECT_EQ(All("revision:4"), "a=2 b=3 c=1");
  All("revision:3");
  EXPECT_EQ(status_, EtcdCompacted());
  Etcd(&EtcdApi::Compact, "revision:4");
  EXPECT_EQ(status_, EtcdCompacted());
  Etcd(&EtcdApi::Compact, "revision:6");
  EXPECT_EQ(status_, EtcdFutureRevision());
}

TEST_F(EtcdApiTest, TheStoredHistoryIsBounded) {
  for (int i = 0; i < 100; ++i) Put("a", std::string(kMaxEtcdValueBytes, 'v'));
  const auto kept = MustRead(store_.reader().EtcdChanges(0));
  EXPECT_EQ(kept.size(), kMaxEtcdHistoryBytes / (2 * kMaxEtcdValueBytes) - 1);
  EXPECT_EQ(kept.front().revision(), store_.history().first());
  All("revision:2");
  EXPECT_EQ(status_, EtcdCompacted());
}

TEST_F(EtcdApiTest, AnExpiredLeaseDeletesItsKeysInOneRevision) {
  const int64_t lease = Grant(10);
  const int64_t other = Grant(100);
  for (const char* key : {"a", "b", "detached", "moved"}) Put(key, "1", lease);
  Etcd(&EtcdApi::Put, "key:'b' value:'2' ignore_lease:true");
  Put("detached", "2");
  Etcd(&EtcdApi::Put, absl::StrCat("key:'moved' ignore_value:true lease:", other));
  EXPECT_THAT(Etcd(&EtcdApi::LeaseTimeToLive, absl::StrCat("keys:true ID:", lease)).keys(),
              ::testing::ElementsAre("a", "b"));
  RunFor(std::chrono::seconds(8));
  EXPECT_EQ(TimeToLive(lease), 2);
  EXPECT_EQ(KeepAlive(lease), 10);
  const int64_t revision = shared_keys_.Revision();
  RunFor(std::chrono::milliseconds(9900));
  EXPECT_EQ(shared_keys_.Revision(), revision);
  RunFor(std::chrono::seconds(1));
  EXPECT_EQ(All(), "detached=2 moved=1");
  EXPECT_EQ(shared_keys_.Revision(), revision + 1);
  EXPECT_EQ(std::pair(KeepAlive(lease), TimeToLive(lease)), std::pair(int64_t{0}, int64_t{-1}));
  EXPECT_EQ(Etcd(&EtcdApi::LeaseLeases, "").leases_size(), 1);
  EXPECT_EQ(EtcdTotalsOf(store_.reader()).expired_leases(), 1);
}

TEST_F(EtcdApiTest, AnExpiryUnderWayIsFinalAndSparesASuccessorWithTheSameId) {
  Etcd(&EtcdApi::LeaseGrant, "TTL:2 ID:7");
  store_.Hold();
  RunFor(std::chrono::seconds(4));
  EXPECT_EQ(KeepAlive(7), 0);
  ASSERT_TRUE(store_.Apply(FromText<meta::v1::Command>("etcd {revoke:7}")).ok());
  ASSERT_TRUE(store_.Apply(FromText<meta::v1::Command>("etcd {grant {TTL:5 ID:7}}")).ok());
  store_.Release();
  EXPECT_EQ(KeepAlive(7), 5);
}

TEST_F(EtcdApiTest, GrantsAreChecked) {
  EXPECT_EQ(Etcd(&EtcdApi::LeaseGrant, "TTL:-1 ID:7").ttl(), kMinEtcdLeaseSeconds);
  Etcd(&EtcdApi::LeaseGrant, "TTL:5 ID:7");
  EXPECT_EQ(status_.message(), "etcdserver: lease already exists");
  Grant(kMaxEtcdLeaseSeconds + 1);
  EXPECT_EQ(status_.message(), "etcdserver: too large lease TTL");
  EXPECT_EQ(TimeToLive(Grant(kMaxEtcdLeaseSeconds)), kMaxEtcdLeaseSeconds);
  Etcd(&EtcdApi::LeaseRevoke, "ID:8");
  EXPECT_EQ(status_, EtcdLeaseNotFound());
  for (int64_t i = 2; i < kMaxEtcdLeases; ++i) ASSERT_NE(Grant(60), 0);
  Grant(60);
  EXPECT_THAT(std::string(status_.message()), HasSubstr("at most 10000 leases"));
  Etcd(&EtcdApi::LeaseRevoke, "ID:7");
  EXPECT_NE(Grant(60), 0);
}

TEST_F(EtcdApiTest, OnlyConfigurationIsAudited) {
  Put("/tidb/ddl/global_schema_version", "5", Grant(60));
  EXPECT_EQ(AuditedChanges().size(), 0u);
  Etcd(&EtcdApi::Txn, "success {request_put {key:'/global/config/a' value:'1'}}");
  EXPECT_EQ(AuditedChanges().at(0).changes(0).after(), "1");
}

TEST_F(EtcdApiTest, AWriteIsAnsweredAfterItsAuditEntry) {
  Put("a", "1", Grant(60));
  const auto txn = FromText<etcdserverpb::TxnRequest>(
      "success {request_put {key:'/global/config/a' value:'1'}}");
  store_.Hold();
  CallAsIs(etcd_, &EtcdApi::Txn, txn);
  store_.ApplyWaiting();
  EXPECT_EQ(status_.message(), "not answered");
  store_.Release();
  EXPECT_TRUE(status_.ok()) << status_;
  EXPECT_EQ(AuditedChanges().size(), 1u);
}

TEST_F(EtcdApiTest, SplitsOfTidbsTablesAreNotAudited) {
  Bootstrap();
  Put("/tidb/server/info/a", "{}", Grant(90));
  SplitApi splits(&guard_, &store_, &clock_);
  pdpb::AskBatchSplitRequest request;
  *request.mutable_region() = MustRead(store_.reader().Regions()).at(0);
  request.set_split_count(1);
  EXPECT_EQ(Call(splits, &SplitApi::AskBatchSplit, request).ids_size(), 1);
  EXPECT_EQ(AuditedChanges().size(), 0u);
}

// What a client knows of a key: value, create revision, mod revision and version.
using EtcdModel = std::map<std::string, std::tuple<std::string, int64_t, int64_t, int64_t>>;

EtcdModel ModelOf(const etcdserverpb::RangeResponse& response) {
  EtcdModel model;
  for (const mvccpb::KeyValue& pair : response.kvs()) {
    model[pair.key()] = {pair.value(), pair.create_revision(), pair.mod_revision(), pair.version()};
  }
  return model;
}

// Adds at most one write of each key and then a Range to `branch`, and returns the state after it.
EtcdModel AddRandomWrites(env::Random& random, EtcdModel model, int64_t revision,
                          google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>* branch) {
  for (const char* key : {"c", "a", "d", "b"}) {
    const uint64_t kind = random.Uniform(6);
    if (kind == 0) {
      branch->Add()->mutable_request_delete_range()->set_key(key);
      model.erase(key);
    } else if (kind == 1) {
      auto& [value, created, modified, version] = model[key];
      value = absl::StrCat(random.Uniform(100));
      if (++version == 1) created = revision;
      modified = revision;
      *branch->Add()->mutable_request_put() =
          FromText<etcdserverpb::PutRequest>(absl::StrCat("key:'", key, "' value:'", value, "'"));
    }
  }
  *branch->Add() = FromText<etcdserverpb::RequestOp>("request_range {key:'a' range_end:'z'}");
  return model;
}

TEST_F(EtcdApiTest, RandomTransactionsAgreeWithAModelAtEveryRevision) {
  constexpr uint64_t kSeed = 37;
  SCOPED_TRACE(absl::StrCat("seed ", kSeed));
  env::Random random(kSeed);
  // By revision, from 1 on.
  std::vector<EtcdModel> states(2);
  for (int i = 0; i < 500; ++i) {
    const EtcdModel now = states.back();
    const int64_t next = std::ssize(states);
    const int64_t bound = next - static_cast<int64_t>(random.Uniform(8));
    auto txn = FromText<etcdserverpb::TxnRequest>(
        absl::StrCat("compare {key:'a' target:MOD result:LESS mod_revision:", bound, "}"));
    const EtcdModel success = AddRandomWrites(random, now, next, txn.mutable_success());
    const EtcdModel failure = AddRandomWrites(random, now, next, txn.mutable_failure());
    const bool holds = (now.contains("a") ? std::get<2>(now.at("a")) : 0) < bound;
    if (const EtcdModel& after = holds ? success : failure; after != now) states.push_back(after);
    const auto response = CallAsIs(etcd_, &EtcdApi::Txn, txn);
    ASSERT_EQ(response.succeeded(), holds) << status_;
    ASSERT_EQ(response.header().revision(), std::ssize(states) - 1);
    ASSERT_EQ(ModelOf(response.responses().rbegin()->response_range()), states.back());
    const uint64_t past = 1 + random.Uniform(states.size() - 1);
    ASSERT_EQ(ModelOf(Etcd(&EtcdApi::Range, absl::StrCat("key:'a' range_end:'z' revision:", past))),
              states[past]);
  }
}

TEST_F(EtcdApiTest, NothingIsWrittenAfterTheClientHasGivenUp) {
  auto put = FromText<etcdserverpb::PutRequest>("key:'a'");
  rpc::PutTimeNote(env::Duration::zero(), put);
  CallAsIs(etcd_, &EtcdApi::Put, put);
  EXPECT_EQ(status_, absl::UnavailableError("etcdserver: request timed out"));
  auto txn = FromText<etcdserverpb::TxnRequest>("success { request_put { key:'b' } }");
  rpc::PutTimeNote(env::Duration::zero(), txn);
  CallAsIs(etcd_, &EtcdApi::Txn, txn);
  EXPECT_EQ(status_, absl::UnavailableError("etcdserver: request timed out"));
  EXPECT_EQ(All(), "");
}

}  // namespace
}  // namespace flotilla::pd
