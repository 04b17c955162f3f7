// Which certificate has which roles, and which pages each may read.
// tests/cluster/method_rights.tsv has the callers of each method.
#include "common/tls/access.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::tls {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class AccessTest : public ::testing::Test {
 protected:
  static bool MayCall(const AccessPolicy& server, const std::string& name, Role callers) {
    return server.Check({name}, callers, "a method").ok();
  }

  const AccessPolicy store_{config::Security(), Role::kStore};
  const AccessPolicy pd_{config::Security(), Role::kPd};
};

TEST_F(AccessTest, HealthIsForAnybodyAndPagesForAllRoles) {
  EXPECT_TRUE(MayCall(store_, "a stranger", Role::kAnybody));
  for (const char* probe : {"/health", "/ready", "/ping"}) {
    EXPECT_TRUE(store_.Check({}, AccessPolicy::VisitorsOf(probe, false), "GET").ok()) << probe;
  }
  EXPECT_FALSE(store_.Check({}, AccessPolicy::VisitorsOf("/metrics", false), "GET").ok());
  const std::vector<std::string> client = {"flotilla-client"};
  EXPECT_TRUE(store_.Check(client, AccessPolicy::VisitorsOf("/metrics", false), "GET").ok());
  EXPECT_FALSE(store_.Check(client, AccessPolicy::VisitorsOf("/metrics", true), "POST").ok());
}

TEST_F(AccessTest, TheRoleMetricsReadsOnlyMetrics) {
  const auto may_visit = [this](const char* path, bool changes) {
    return store_.Check({"flotilla-metrics"}, AccessPolicy::VisitorsOf(path, changes), "").ok();
  };
  EXPECT_TRUE(may_visit("/metrics", false));
  EXPECT_TRUE(may_visit("/metrics/regions", false));
  EXPECT_FALSE(may_visit("/metrics", true));
  for (const char* page : {"/status", "/config", "/debug/regions", "/pd/api/v1/regions",
                           "/metrics/../debug/regions"}) {
    EXPECT_FALSE(may_visit(page, false)) << page;
  }
  EXPECT_EQ(store_.RolesOf({"flotilla-metrics"}), Role::kAnybody | Role::kMetrics);
  EXPECT_TRUE(absl::IsFailedPrecondition(store_.CheckSelf({"flotilla-metrics"})));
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
  const Role raft = Role::kStore;
  EXPECT_TRUE(MayCall(server, "a.stores.example.com", raft));
  EXPECT_TRUE(MayCall(server, "spiffe://example.com/store", raft));
  EXPECT_FALSE(MayCall(server, "stores.example.com", raft));
  EXPECT_FALSE(MayCall(server, "a.stores.example.com.evil", raft));
  EXPECT_FALSE(MayCall(server, "flotilla-store", raft));
  EXPECT_TRUE(MayCall(server, "any-name", Role::kClient));
  EXPECT_FALSE(server.Check({}, Role::kClient, "").ok());
}

}  // namespace
}  // namespace flotilla::tls
