// Which certificate has which roles, and which role may do what.
#include "common/tls/access.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::tls {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class AccessTest : public ::testing::Test {
 protected:
  static bool MayCall(const AccessPolicy& server, const std::string& name, const char* method) {
    return server.Check({name}, server.CallersOf(method), method).ok();
  }
  // The names that may call it, of the four that lists have by default.
  static std::string CallersOf(const AccessPolicy& server, const char* method) {
    std::string callers;
    for (const char* role : {"client", "store", "pd", "admin"}) {
      if (!MayCall(server, std::string("flotilla-") + role, method)) continue;
      callers += (callers.empty() ? "" : " ") + std::string(role);
    }
    return callers;
  }

  const AccessPolicy store_{config::Security(), Role::kStore};
  const AccessPolicy pd_{config::Security(), Role::kPd};
};

TEST_F(AccessTest, AtStores) {
  EXPECT_EQ(CallersOf(store_, "tikvpb.Tikv/RawPut"), "client admin");
  EXPECT_EQ(CallersOf(store_, "tikvpb.Tikv/BatchCommands"), "client admin");
  EXPECT_EQ(CallersOf(store_, "import_sstpb.ImportSST/Write"), "client admin");
  EXPECT_EQ(CallersOf(store_, "flotilla.group.v1.Groups/Write"), "client admin");
  EXPECT_EQ(CallersOf(store_, "flotilla.backup.v1.Backups/Export"), "client pd admin");
  EXPECT_EQ(CallersOf(store_, "flotilla.feed.v1.Feeds/Read"), "client pd admin");
  EXPECT_EQ(CallersOf(store_, "flotilla.feed.v1.Feeds/Wait"), "client pd admin");
  EXPECT_EQ(CallersOf(store_, "flotilla.backup.v1.Backups/ChangeFence"), "admin");
  EXPECT_EQ(CallersOf(store_, "flotilla.backup.v1.Backups/Import"), "admin");
  EXPECT_EQ(CallersOf(store_, "flotilla.inspection.v1.Inspection/GetReplica"),
            "client store pd admin");
  EXPECT_EQ(CallersOf(store_, "flotilla.raft.v1.RaftTransport/Exchange"), "store");
  EXPECT_EQ(CallersOf(store_, "flotilla.snapshot.v1.SnapshotTransport/Send"), "store");
  EXPECT_EQ(CallersOf(store_, "flotilla.recovery.v1.Survivors/Revive"), "admin");
  EXPECT_EQ(CallersOf(store_, "flotilla.repair.v1.Consistency/CheckRegion"), "admin");
}

TEST_F(AccessTest, AtMembersOfPd) {
  EXPECT_EQ(CallersOf(pd_, "flotilla.raft.v1.RaftTransport/Exchange"), "pd");
  EXPECT_EQ(CallersOf(pd_, "pdpb.PD/GetRegion"), "client store pd admin");
  EXPECT_EQ(CallersOf(pd_, "pdpb.PD/Tso"), "client store pd admin");
  EXPECT_EQ(CallersOf(pd_, "pdpb.PD/RegionHeartbeat"), "store");
  EXPECT_EQ(CallersOf(pd_, "pdpb.PD/PutStore"), "store");
  EXPECT_EQ(CallersOf(pd_, "flotilla.membership.v1.Membership/Join"), "pd");
  EXPECT_EQ(CallersOf(pd_, "flotilla.membership.v1.Membership/RemoveMember"), "admin");
  EXPECT_EQ(CallersOf(pd_, "flotilla.steering.v1.Steering/RemoveStore"), "admin");
  EXPECT_EQ(CallersOf(pd_, "flotilla.recovery.v1.StoreLoss/GiveUpStores"), "admin");
  EXPECT_EQ(CallersOf(pd_, "flotilla.pdrecovery.v1.PdRecovery/RefreshCopy"), "store");
  EXPECT_EQ(CallersOf(pd_, "flotilla.pdrecovery.v1.PdRecovery/Apply"), "admin");
  EXPECT_EQ(CallersOf(pd_, "keyspacepb.Keyspace/LoadKeyspace"), "client store pd admin");
  EXPECT_EQ(CallersOf(pd_, "keyspacepb.Keyspace/UpdateKeyspaceState"), "admin");
  EXPECT_EQ(CallersOf(pd_, "flotilla.steering.v1.Steering/GetHotKeys"), "client admin");
  EXPECT_EQ(CallersOf(pd_, "flotilla.steering.v1.Steering/GetRingPlan"), "client store pd admin");
}

TEST_F(AccessTest, ClientsSeeTheWholeStatus) {
  for (const char* method :
       {"pdpb.PD/GetMembers", "pdpb.PD/GetAllStores", "pdpb.PD/ScanRegions", "pdpb.PD/GetStore",
        "flotilla.repair.v1.Repair/GetChecks", "flotilla.steering.v1.Steering/GetStores",
        "flotilla.steering.v1.Steering/GetOptions", "flotilla.gc.v1.GcAdmin/GetStatus",
        "flotilla.membership.v1.Membership/GetMembers", "flotilla.backup.v1.BackupJobs/GetJobs",
        "flotilla.steering.v1.Steering/GetOperatorPreview"}) {
    EXPECT_EQ(CallersOf(pd_, method), "client store pd admin") << method;
  }
}

TEST_F(AccessTest, WhatChangesTheClusterIsForAdministratorsUnlessAClientNeedsIt) {
  for (const char* method :
       {"pdpb.PD/UpdateGCSafePoint", "pdpb.PD/AdvanceGCSafePoint", "pdpb.PD/AdvanceTxnSafePoint",
        "pdpb.PD/SplitRegions", "pdpb.PD/SplitAndScatterRegions", "pdpb.PD/PutClusterConfig",
        "pdpb.PD/StoreGlobalConfig", "pdpb.PD/SetExternalTimestamp", "etcdserverpb.KV/Put",
        "etcdserverpb.KV/DeleteRange", "meta_storagepb.MetaStorage/Put",
        "meta_storagepb.MetaStorage/Delete", "resource_manager.ResourceManager/ModifyResourceGroup",
        "resource_manager.ResourceManager/DeleteResourceGroup",
        "resource_manager.ResourceManager/AddResourceGroup",
        "flotilla.steering.v1.Steering/SetOptions", "flotilla.repair.v1.Repair/RebuildReplica",
        "flotilla.gc.v1.GcAdmin/Run", "flotilla.backup.v1.BackupJobs/ChangeJobs"}) {
    EXPECT_EQ(CallersOf(pd_, method), "admin") << method;
  }
  for (const char* method : {"pdpb.PD/ScatterRegion", "pdpb.PD/UpdateServiceGCSafePoint"}) {
    EXPECT_EQ(CallersOf(pd_, method), "client admin") << method;
  }
}

TEST_F(AccessTest, PdMayMakeBackupsButNotWriteKeys) {
  for (const char* method : {"pdpb.PD/SetGCBarrier", "pdpb.PD/DeleteGCBarrier",
                             "flotilla.backup.v1.BackupJobs/RecordBackup"}) {
    EXPECT_EQ(CallersOf(pd_, method), "client pd admin") << method;
  }
  for (const char* method : {"tikvpb.Tikv/KvCheckTxnStatus", "tikvpb.Tikv/KvCheckSecondaryLocks",
                             "tikvpb.Tikv/KvResolveLock", "tikvpb.Tikv/KVPessimisticRollback"}) {
    EXPECT_EQ(CallersOf(store_, method), "client store pd admin") << method;
  }
  for (const char* method :
       {"tikvpb.Tikv/KvPrewrite", "tikvpb.Tikv/KvCommit", "tikvpb.Tikv/UnsafeDestroyRange"}) {
    EXPECT_EQ(CallersOf(store_, method), "client admin") << method;
  }
  for (const char* method : {"tikvpb.Tikv/KvDeleteRange", "tikvpb.Tikv/RawDeleteRange"}) {
    EXPECT_EQ(CallersOf(store_, method), "client store admin") << method;
  }
}

TEST_F(AccessTest, SharedKeysAreReadByAllRoles) {
  for (const char* method :
       {"pdpb.PD/LoadGlobalConfig", "pdpb.PD/WatchGlobalConfig", "pdpb.PD/GetExternalTimestamp",
        "etcdserverpb.KV/Range", "meta_storagepb.MetaStorage/Get",
        "meta_storagepb.MetaStorage/Watch", "resource_manager.ResourceManager/GetResourceGroup",
        "resource_manager.ResourceManager/ListResourceGroups",
        "resource_manager.ResourceManager/AcquireTokenBuckets"}) {
    EXPECT_EQ(CallersOf(pd_, method), "client store pd admin") << method;
  }
}

TEST_F(AccessTest, WhatNobodyThoughtOfIsForAdministrators) {
  EXPECT_EQ(CallersOf(pd_, "flotilla.future.v1.Service/Method"), "admin");
}

TEST_F(AccessTest, HealthIsForAnybodyAndPagesForAllRoles) {
  EXPECT_TRUE(MayCall(store_, "a stranger", "grpc.health.v1.Health/Check"));
  for (const char* probe : {"/health", "/ready", "/ping"}) {
    EXPECT_TRUE(store_.Check({}, AccessPolicy::VisitorsOf(probe, false), "GET").ok()) << probe;
  }
  EXPECT_FALSE(store_.Check({}, AccessPolicy::VisitorsOf("/metrics", false), "GET").ok());
  const std::vector<std::string> client = {"flotilla-client"};
  EXPECT_TRUE(store_.Check(client, AccessPolicy::VisitorsOf("/metrics", false), "GET").ok());
  EXPECT_FALSE(store_.Check(client, AccessPolicy::VisitorsOf("/metrics", true), "POST").ok());
}

TEST_F(AccessTest, ARefusalTellsTheNameAndTheRole) {
  const absl::Status stranger =
      pd_.Check({"flotilla-client", "db.example.com"}, Role::kStore, "pdpb.PD/PutStore");
  EXPECT_TRUE(absl::IsPermissionDenied(stranger));
  EXPECT_THAT(std::string(stranger.message()),
              AllOf(HasSubstr("pdpb.PD/PutStore"), HasSubstr("the role store"),
                    HasSubstr("\"flotilla-client\"")));
  EXPECT_TRUE(absl::IsUnauthenticated(pd_.Check({}, Role::kStore, "pdpb.PD/PutStore")));
}

TEST_F(AccessTest, ListsHaveNamesAndEndsOfNames) {
  config::Security security;
  security.client_names = {"*"};
  security.store_names = {"*.stores.example.com", "spiffe://example.com/store"};
  const AccessPolicy server(security, Role::kStore);
  const char* raft = "flotilla.raft.v1.RaftTransport/Exchange";
  EXPECT_TRUE(MayCall(server, "a.stores.example.com", raft));
  EXPECT_TRUE(MayCall(server, "spiffe://example.com/store", raft));
  EXPECT_FALSE(MayCall(server, "stores.example.com", raft));
  EXPECT_FALSE(MayCall(server, "a.stores.example.com.evil", raft));
  EXPECT_FALSE(MayCall(server, "flotilla-store", raft));
  EXPECT_TRUE(MayCall(server, "whoever", "tikvpb.Tikv/RawGet"));
  EXPECT_FALSE(server.Check({}, server.CallersOf("tikvpb.Tikv/RawGet"), "").ok());
}

}  // namespace
}  // namespace flotilla::tls
