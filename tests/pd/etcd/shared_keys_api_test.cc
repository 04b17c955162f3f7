// MetaStorage and global configuration: two views of the same keys.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/rpc/caller_check.h"
#include "pd/api/audit.h"
#include "pd/etcd/etcd_api.h"
#include "pd/etcd/global_config_api.h"
#include "pd/etcd/meta_storage_api.h"
#include "pd/etcd/shared_keys.h"
#include "pd/meta/meta_commands.h"
#include "tests/pd/leader_fixture.h"
#include "tikv/global_config.pb.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

class SharedKeysApiTest : public LeaderFixture {
 protected:
  meta_storagepb::PutResponse Put(const std::string& key, const std::string& value,
                                  bool with_before = false) {
    meta_storagepb::PutRequest request;
    request.set_key(key);
    request.set_value(value);
    request.set_prev_kv(with_before);
    return CallAsIs(storage_, &MetaStorageApi::Put, request);
  }
  meta_storagepb::GetResponse Get(const std::string& key, const std::string& end = "",
                                  int64_t limit = 0) {
    meta_storagepb::GetRequest request;
    request.set_key(key);
    request.set_range_end(end);
    request.set_limit(limit);
    return CallAsIs(storage_, &MetaStorageApi::Get, request);
  }
  meta_storagepb::DeleteResponse Delete(const std::string& key, const std::string& end = "") {
    meta_storagepb::DeleteRequest request;
    request.set_key(key);
    request.set_range_end(end);
    request.set_prev_kv(true);
    return CallAsIs(storage_, &MetaStorageApi::Delete, request);
  }
  void Store(const std::string& path, const std::string& name, const std::string& payload,
             pdpb::EventType kind = pdpb::PUT) {
    pdpb::StoreGlobalConfigRequest request;
    request.set_config_path(path);
    pdpb::GlobalConfigItem* const item = request.add_changes();
    item->set_name(name);
    item->set_payload(payload);
    item->set_kind(kind);
    CallAsIs(config_, &GlobalConfigApi::StoreGlobalConfig, request);
  }
  pdpb::LoadGlobalConfigResponse Load(const std::string& path,
                                      const std::vector<std::string>& names = {}) {
    pdpb::LoadGlobalConfigRequest request;
    request.set_config_path(path);
    for (const std::string& name : names) request.add_names(name);
    return CallAsIs(config_, &GlobalConfigApi::LoadGlobalConfig, request);
  }

  MetaStorageApi storage_{&leadership_, &shared_keys_};
  GlobalConfigApi config_{&shared_keys_};
};

TEST_F(SharedKeysApiTest, AnEmptyClusterHasNoKeys) {
  const auto found = Get("/ms/1/router/registry/", "/ms/1/router/registry0");
  ASSERT_TRUE(status_.ok()) << status_;
  EXPECT_FALSE(found.header().has_error());
  EXPECT_EQ(found.header().cluster_id(), ClusterIdNow());
  EXPECT_EQ(found.header().revision(), 1);
  EXPECT_EQ(found.kvs_size(), 0);
  const auto loaded = Load("");
  EXPECT_EQ(loaded.items_size(), 0);
  EXPECT_EQ(loaded.revision(), 1);
}

TEST_F(SharedKeysApiTest, PutsAndDeletionsReturnThePreviousPair) {
  EXPECT_EQ(Put("a/1", "one").header().revision(), 2);
  EXPECT_FALSE(Put("a/2", "two", true).has_prev_kv());
  const auto replaced = Put("a/1", "three", true);
  EXPECT_EQ(replaced.prev_kv().value(), "one");
  EXPECT_EQ(replaced.prev_kv().mod_revision(), 2);

  const auto found = Get("a/", "a0", 1);
  EXPECT_EQ(found.count(), 2);
  EXPECT_TRUE(found.more());
  ASSERT_EQ(found.kvs_size(), 1);
  EXPECT_EQ(found.kvs(0).value(), "three");
  EXPECT_EQ(found.kvs(0).create_revision(), 2);
  EXPECT_EQ(found.kvs(0).mod_revision(), 4);
  EXPECT_EQ(found.kvs(0).mod_revision(), found.header().revision());

  const auto deleted = Delete("a/", "a0");
  EXPECT_EQ(deleted.deleted(), 2);
  ASSERT_EQ(deleted.prev_kvs_size(), 2);
  EXPECT_EQ(deleted.prev_kvs(1).value(), "two");
  EXPECT_EQ(deleted.header().revision(), 5);
  EXPECT_EQ(Delete("a/1").deleted(), 0);
  EXPECT_EQ(Get("a/", "a0").count(), 0);
}

TEST_F(SharedKeysApiTest, WhatIsWrongWithTheRequestIsInTheHeader) {
  EXPECT_EQ(Get("").header().error().type(), meta_storagepb::UNKNOWN);
  ASSERT_TRUE(status_.ok()) << status_;
  EXPECT_TRUE(Put("", "value").header().has_error());
  EXPECT_TRUE(Delete("").header().has_error());
  meta_storagepb::PutRequest leased;
  leased.set_key("a");
  leased.set_lease(7);
  EXPECT_TRUE(CallAsIs(storage_, &MetaStorageApi::Put, leased).header().has_error());
  EXPECT_EQ(Get("a").count(), 0);
  Put("a", "value");
  meta_storagepb::GetRequest old;
  old.set_key("a");
  old.set_revision(1);
  EXPECT_TRUE(CallAsIs(storage_, &MetaStorageApi::Get, old).header().has_error());
  old.set_revision(2);
  EXPECT_EQ(CallAsIs(storage_, &MetaStorageApi::Get, old).count(), 1);
}

TEST_F(SharedKeysApiTest, ADeletionWhoseEndLiesBeforeItsKeyIsRefused) {
  for (const char* key : {"/a", "/b", "/c", "/d"}) Put(key, "v");
  EXPECT_EQ(Delete("/d", "/b").header().error().message(),
            "range_end lies before key; nothing was deleted");
  EXPECT_FALSE(Delete("/b", "/b").header().has_error());
  EXPECT_EQ(Get("/a", "/e").count(), 4);
  EXPECT_EQ(Delete("/c", std::string(1, '\0')).deleted(), 2);
}

TEST_F(SharedKeysApiTest, TheControllersConfigurationHasADefault) {
  EXPECT_THAT(Get("resource_group/controller").kvs().at(0).value(), HasSubstr("read-base-cost"));
  Put("resource_group/controller", "{}");
  EXPECT_EQ(Get("resource_group/controller").kvs().at(0).value(), "{}");
}

TEST_F(SharedKeysApiTest, TheLeaderOfTheRightClusterAnswers) {
  meta_storagepb::PutRequest foreign;
  foreign.mutable_header()->set_cluster_id(ClusterIdNow() + 1);
  foreign.set_key("a");
  CallAsIs(storage_, &MetaStorageApi::Put, foreign);
  EXPECT_EQ(status_.code(), absl::StatusCode::kFailedPrecondition);
  StepDown();
  Get("a");
  EXPECT_EQ(status_.code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(status_.message(), "not leader");
  Put("a", "b");
  EXPECT_EQ(status_.code(), absl::StatusCode::kUnavailable);
  Store("", "a", "b");
  EXPECT_EQ(status_.code(), absl::StatusCode::kUnavailable);
  Load("");
  EXPECT_TRUE(status_.ok()) << "every member knows the configuration";
}

TEST_F(SharedKeysApiTest, ConfigurationLiesBelowItsPath) {
  Store("", "a", "one");
  ASSERT_TRUE(status_.ok()) << status_;
  Store("/global/config", "/b/", "two");
  Store("resource_group/controller", "x", "three");
  EXPECT_EQ(Get("/global/config/a").kvs(0).value(), "one");
  EXPECT_EQ(Get("/global/config/b").kvs(0).value(), "two");
  EXPECT_EQ(Get("resource_group/controller/x").kvs(0).value(), "three");

  const auto all = Load("");
  EXPECT_EQ(all.revision(), 4);
  ASSERT_EQ(all.items_size(), 2);
  EXPECT_EQ(all.items(0).name(), "/global/config/a");
  EXPECT_EQ(all.items(0).payload(), "one");
  EXPECT_EQ(Load("resource_group/controller").items_size(), 1);
  EXPECT_EQ(Load("/elsewhere/").items_size(), 0);

  const auto named = Load("", {"b", "c"});
  ASSERT_EQ(named.items_size(), 2);
  EXPECT_EQ(named.items(0).name(), "b");
  EXPECT_EQ(named.items(0).payload(), "two");
  EXPECT_EQ(named.items(1).name(), "c");
  EXPECT_EQ(named.items(1).error().type(), pdpb::GLOBAL_CONFIG_NOT_FOUND);
}

TEST_F(SharedKeysApiTest, ConfigurationChangesTogether) {
  Store("", "a", "one");
  pdpb::StoreGlobalConfigRequest request;
  request.add_changes()->set_name("b");
  // As older clients send it.
  request.mutable_changes(0)->set_value("two");
  request.add_changes()->set_name("a");
  request.mutable_changes(1)->set_kind(pdpb::DELETE);
  CallAsIs(config_, &GlobalConfigApi::StoreGlobalConfig, request);
  ASSERT_TRUE(status_.ok()) << status_;
  const auto all = Load("");
  ASSERT_EQ(all.items_size(), 1);
  EXPECT_EQ(all.items(0).payload(), "two");
  request.mutable_changes(1)->set_name("b");
  CallAsIs(config_, &GlobalConfigApi::StoreGlobalConfig, request);
  EXPECT_EQ(status_.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(Load("").revision(), all.revision());
}

TEST_F(SharedKeysApiTest, AQuotaCountsAllChangesOfARequest) {
  pdpb::StoreGlobalConfigRequest request;
  for (size_t i = 0; i < 251; ++i) request.add_changes()->set_name(absl::StrCat(i));
  CallAsIs(config_, &GlobalConfigApi::StoreGlobalConfig, request);
  EXPECT_EQ(status_.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(Load("").items_size(), 0);
  request.mutable_changes()->RemoveLast();
  CallAsIs(config_, &GlobalConfigApi::StoreGlobalConfig, request);
  EXPECT_TRUE(status_.ok()) << status_;
  // One goes and one comes.
  request.mutable_changes()->DeleteSubrange(2, 248);
  request.mutable_changes(0)->set_kind(pdpb::DELETE);
  request.mutable_changes(1)->set_name("new");
  CallAsIs(config_, &GlobalConfigApi::StoreGlobalConfig, request);
  EXPECT_TRUE(status_.ok()) << status_;
}

TEST_F(SharedKeysApiTest, ChangedConfigurationIsInTheAuditLog) {
  pdpb::StoreGlobalConfigRequest request;
  request.add_changes()->set_name("a");
  request.mutable_changes(0)->set_payload(std::string("1\0\xff", 3));
  pdpb::RequestHeader admin;
  admin.set_caller_id("admin");
  rpc::PutCallerNote(admin, request);
  CallAsIs(config_, &GlobalConfigApi::StoreGlobalConfig, request);
  // What clients write as they run is not.
  Put("/tidb/server/info", "up");
  const auto entries = AuditedChanges();
  ASSERT_EQ(entries.size(), 1u);
  EXPECT_EQ(AuditText(entries.front()),
            "admin at unknown: change shared configuration: /global/config/a was nothing, is "
            "1\\x00\\xff");
}

TEST_F(SharedKeysApiTest, EtcdAndMetaStorageAgreeOnRevisions) {
  const Members members{MemberList({{"pd", "127.0.0.1:2379", MemberId("pd")}}, "pd"),
                        &store_.engine()};
  EtcdApi etcd(&members, &shared_keys_);
  Put("a", "1");
  etcdserverpb::RangeRequest range;
  range.set_key("a");
  const auto found = CallAsIs(etcd, &EtcdApi::Range, range);
  EXPECT_EQ(found.header().revision(), 2);
  EXPECT_EQ(found.kvs(0).mod_revision(), 2);
}

TEST_F(SharedKeysApiTest, AWatchBeginsWhereTheKeysWereRead) {
  Put("a", "1");
  const int64_t read_at = Get("a").header().revision();
  Put("a", "2");
  Delete("a");
  Put("b", "3");
  meta_storagepb::WatchRequest request;
  request.set_key("a");
  request.set_start_revision(read_at + 1);
  request.set_prev_kv(true);
  const auto watch = storage_.BeginWatch(request);
  ASSERT_TRUE(watch.ok()) << watch.status();
  const auto page = store_.history().Read(watch->next, watch->range);
  ASSERT_TRUE(page.ok()) << page.status();
  meta_storagepb::WatchResponse response;
  storage_.FillChanges(*watch, *page, &response);
  ASSERT_EQ(response.events_size(), 2);
  EXPECT_EQ(response.events(0).kv().value(), "2");
  EXPECT_EQ(response.events(0).kv().mod_revision(), read_at + 1);
  EXPECT_EQ(response.events(0).prev_kv().value(), "1");
  EXPECT_EQ(response.events(1).type(), meta_storagepb::Event::DELETE);
  EXPECT_EQ(response.header().revision(), read_at + 2);
  // Without a revision it begins now.
  request.clear_start_revision();
  EXPECT_EQ(storage_.BeginWatch(request)->next, store_.reader().Cluster()->etcd_revision() + 1);
}

}  // namespace
}  // namespace flotilla::pd
