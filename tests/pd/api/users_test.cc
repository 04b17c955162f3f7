// Users and grants in PD, and what users may do there.
#include "tests/common/auth/users.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "common/auth/state_changes.h"
#include "common/base/proto_text.h"
#include "common/env/random.h"
#include "pd/api/auth_api.h"
#include "pd/api/gc_api.h"
#include "pd/api/visible_regions.h"
#include "pd/meta/rights_editor.h"
#include "pd/tso/timestamp.h"
#include "tests/pd/api/users_fixture.h"

namespace flotilla::pd {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

TEST_F(PdUsersTest, WrongChangesAreRefusedWithTheReason) {
  const uint64_t version = users_.directory.version();
  for (const auto& [change, reason] : std::map<std::string, std::string>{
           {"name: 'ada' create { is_group: true }", "the user ada exists already"},
           {"name: 'a ' create {}", "cannot name a user"},
           {"name: 'flotilla-admin' create {}", "a name of administrators"},
           {"name: 'bob' create { groups: 'ada' }", "there is no group ada"},
           {"name: 'ada' remove { is_group: true }", "there is no group ada"},
           {"name: 'bob' grant { right: RIGHT_READ }", "there is no user or group bob"},
           {"name: 'ada' grant { scope { keyspace: 'none' } right: RIGHT_READ }", "does not exist"},
           {"name: 'ada' grant { scope { keyspace: 'own' } }", "no grant on exactly keyspace own"},
           {"name: 'ada' grant { scope { prefix: 'rx' } right: RIGHT_READ }",
            "cannot begin with r"},
           {"name: 'ada' grant { scope { database: 'a/b' } right: RIGHT_READ }",
            "cannot name a database"},
           {"revoke_certificate { serial: 'xyz' }", "hexadecimal"},
           {"settings { barrier_life_seconds: 0 }", "a minute to ten years"},
           {"name: 'ada'", "no change"}}) {
    EXPECT_THAT(Change(change), HasSubstr(reason)) << change;
  }
  EXPECT_EQ(users_.directory.version(), version);
}

TEST_F(PdUsersTest, AChangeWaitsForTheWebServersThatStillReport) {
  const auto lacking = [this](uint64_t version) {
    auth::v1::GetSpreadRequest request;
    request.set_version(version);
    return Call(api_, &AuthApi::GetSpread, request).waiting_web_servers();
  };
  Call(api_, &AuthApi::Get, FromText<auth::v1::GetRequest>("known_version: 1 is_web_server: true"));
  EXPECT_EQ(lacking(1), 0U);
  EXPECT_EQ(lacking(2), 1U);
  RunFor(std::chrono::seconds(4));
  EXPECT_EQ(lacking(2), 0U);
}

TEST_F(PdUsersTest, AnOwnerGrantsOnlyWithinItsKeys) {
  ASSERT_EQ(Change("name: 'bob' create {}"), "");
  Become("ada");
  EXPECT_EQ(
      Change("name: 'bob' grant { scope { keyspace: 'own' prefix: 'ab' } right: RIGHT_WRITE }"),
      "");
  EXPECT_EQ(LastAudit(), "ada change user bob");
  EXPECT_THAT(Change("name: 'ada' grant { scope { keyspace: 'own' } right: RIGHT_READ }"),
              HasSubstr("lacks the right owner"));
  EXPECT_THAT(Change("name: 'bob' remove {}"), HasSubstr("requires the role admin"));
  EXPECT_EQ(Call(api_, &AuthApi::Get, auth::v1::GetRequest()).state().principals_size(), 1);
  Become("bob");
  EXPECT_THAT(
      Change("name: 'bob' grant { scope { keyspace: 'own' prefix: 'ab' } right: RIGHT_OWNER }"),
      HasSubstr("lacks the right owner"));
}

TEST_F(PdUsersTest, NothingComesBackWithAName) {
  for (const char* change :
       {"name: 'team' create { is_group: true }", "name: 'ada' join_group: 'team'",
        "name: 'team' remove { is_group: true }", "name: 'bob' create {}",
        "name: 'bob' add_certificate { serial: 'B0B' }", "name: 'bob' remove {}",
        "name: 'bob' create {}"}) {
    ASSERT_EQ(Change(change), "") << change;
  }
  EXPECT_TRUE(users_.Named({"bob"}, "B0B")->is_revoked);
  ASSERT_TRUE(store_.Apply(FromText<meta::v1::Command>("delete_keyspace { id: 1 }")).ok());
  api_.RunOnce();
  EXPECT_EQ(OneLineText(users_.directory.state()->principals(0)), "name: \"ada\"");
  EXPECT_EQ(users_.directory.state()->head().grants(), 0);
}

TEST_F(PdUsersTest, ADeletedUsersCertificateGainsNeitherARoleNorAnotherName) {
  const auto is_refused = [this](const std::string& other) {
    return !users_.Named({"bob", other})->CheckCall("a method", auth::kUsers).ok();
  };
  for (const auto& [change, stays_out] : std::vector<std::pair<std::string, bool>>{
           {"name: 'bob' create {}", false},
           {"name: 'bob' remove {}", true},
           {"settings { mode: LOG }", true},
           {"name: 'bob' create { is_group: true }", true},
           {"name: 'bob' remove { is_group: true }", true},
           {"name: 'bob' create {}", false},
           {"name: 'bob' remove {}", true},
           {"name: 'bob' remove { forgets_name: true }", false}}) {
    ASSERT_EQ(Change(change), "");
    EXPECT_EQ(is_refused("flotilla-client"), stays_out) << change;
    EXPECT_EQ(is_refused("ada"), stays_out) << change;
  }
}

TEST_F(PdUsersTest, ARestoreBringsTheNamesOfDeletedUsers) {
  Restore("head { deleted_users: ['ada', 'bob'] }");
  EXPECT_TRUE(users_.Named({"bob"})->is_deleted);
  EXPECT_FALSE(users_.Named({"ada"})->is_deleted) << "a restore removes no user";
}

TEST_F(PdUsersTest, TheGrantsOfOneUserAreBounded) {
  auto command =
      FromText<meta::v1::Command>("change_rights { name: 'ada' grant { right: RIGHT_READ } }");
  for (int i = 1; i <= kMaxOwnGrants; ++i) {
    command.mutable_change_rights()->mutable_grant()->mutable_scope()->set_prefix(absl::StrCat(i));
    ASSERT_EQ(store_.Apply(command).ok(), i < kMaxOwnGrants);
  }
}

TEST_F(PdUsersTest, OnlyAdministratorsAdvanceGcOrTouchTheBarriersOfTidb) {
  Put("/tidb/server/minstartts/1", "5");
  Become("flotilla-client");
  for (const char* request : {"service_id: 'gc_worker' TTL: 1 safe_point: 3",
                              "service_id: '/tidb/server/minstartts/1'"}) {
    EXPECT_THAT(Try(gc_, &GcApi::UpdateServiceGCSafePoint, request),
                HasSubstr("requires the role admin"));
  }
  EXPECT_THAT(DeleteBarrier("/tidb/server/minstartts/1"), HasSubstr("requires the role admin"));
  EXPECT_EQ(MustRead(store_.reader().Gc()).txn_safe_point(), 0U);
  Become("flotilla-admin");
  EXPECT_EQ(DeleteBarrier("/tidb/server/minstartts/1"), "");
}

TEST_F(PdUsersTest, AUserHasOnlyItsOwnBarriersAndNotForLong) {
  Become("flotilla-admin");
  ASSERT_EQ(SetBarrier("nightly~ada", 7200), "");
  Become("ada");
  EXPECT_THAT(SetBarrier("nightly", 1), HasSubstr("belongs to another user"));
  EXPECT_THAT(DeleteBarrier("nightly"), HasSubstr("belongs to another user"));
  EXPECT_THAT(SetBarrier("own", auth::kDefaultBarrierLifeSeconds + 1), HasSubstr("--barrier-life"));
  EXPECT_THAT(SetBarrier("own", 60, auth::kDefaultBarrierLifeSeconds), HasSubstr("--barrier-life"));
  ASSERT_EQ(SetBarrier("feed-own", 86'400), "");
  EXPECT_EQ(LastAudit(), "ada set feed own~ada");
  EXPECT_EQ(Call(gc_, &GcApi::GetStatus, gc::v1::GetStatusRequest()).barriers_size(), 1);
  EXPECT_EQ(Call(gc_, &GcApi::GetGCState, pdpb::GetGCStateRequest()).gc_state().gc_barriers_size(),
            1);
  Become("flotilla-admin");
  ASSERT_EQ(SetBarrier("feed-own~ada", 86'400), "");
  Become("ada");
  EXPECT_EQ(DeleteBarrier("feed-own"), "") << "it is still hers";
}

TEST_F(PdUsersTest, AUsersBarriersHaveOwnNamesAndKeyspacesAndItKeepsThoseUnderPlainNames) {
  const auto names = [this] {
    std::set<std::string> all;
    const auto status = Call(gc_, &GcApi::GetStatus, gc::v1::GetStatusRequest());
    for (const auto& barrier : status.barriers()) all.insert(barrier.barrier_id());
    return all;
  };
  const auto keyspaces = [this](const char* id) {
    return MustRead(store_.reader().Barrier(id)).value().keyspaces_size();
  };
  // Stored data may have a user's barrier under its plain name, and for all keyspaces.
  const auto stored = FromText<meta::v1::Command>(
      "set_gc_barrier { barrier { barrier_id: 'old' barrier_ts: 1 owner: 'ada' } }");
  ASSERT_TRUE(store_.Apply(stored).ok());
  Become("ada");
  ASSERT_EQ(SetBarrier("old", 60) + SetBarrier("nightly", 60), "");
  EXPECT_EQ(keyspaces("old"), 1);
  Become("flotilla-admin");
  ASSERT_EQ(SetBarrier("nightly", 60) + SetBarrier("nightly~ada", 90), "");
  EXPECT_EQ(keyspaces("nightly"), 0);
  EXPECT_EQ(keyspaces("nightly~ada"), 1);
  EXPECT_THAT(names(), ::testing::ElementsAre("nightly", "nightly~ada", "old"));
  Become("ada");
  EXPECT_THAT(names(), ::testing::ElementsAre("nightly", "old"));
  ASSERT_EQ(DeleteBarrier("old") + DeleteBarrier("nightly") + DeleteBarrier("nightly"), "");
  EXPECT_THAT(SetBarrier("", 60), HasSubstr("should be 1 to"));
  Become("flotilla-admin");
  EXPECT_THAT(names(), ::testing::ElementsAre("nightly"));
}

TEST_F(PdUsersTest, TheAuditLogHasTheBarriersThatMatter) {
  Become("flotilla-admin");
  ASSERT_EQ(SetBarrier("short", 60), "");
  ASSERT_EQ(SetBarrier("long", 7200), "");
  const uint64_t entries = AuditedChanges().size();
  ASSERT_EQ(SetBarrier("long", 7200) + SetBarrier("txn", 60) + DeleteBarrier("txn"), "");
  EXPECT_EQ(AuditedChanges().size(), entries);
  EXPECT_EQ(LastAudit(), "flotilla-admin set GC barrier long");
  Become("flotilla-client");
  ASSERT_EQ(DeleteBarrier("short"), "");
  EXPECT_EQ(LastAudit(), "flotilla-client delete GC barrier short");
}

TEST_F(PdUsersTest, OneUserCannotTakeAllBarriers) {
  Become("ada");
  int count = 0;
  while (SetBarrier(absl::StrCat("b", count), 60).empty()) ++count;
  EXPECT_EQ(count, 1000);
  Become("flotilla-client");
  EXPECT_EQ(SetBarrier("other", 60), "");
}

TEST_F(PdUsersTest, AUserReadsNoEtcdKeyButTheSafePoint) {
  Put("/tidb/secret", "1");
  Become("ada");
  EXPECT_EQ(All(), "");
  EXPECT_TRUE(absl::IsPermissionDenied(status_));
  Etcd(&EtcdApi::Range, "key: '/tidb/store/gcworker/saved_safe_point'");
  EXPECT_TRUE(status_.ok()) << status_;
}

TEST_F(PdUsersTest, AUsersLastCertificateIsReportedBeforeItExpires) {
  const auto in_days = [this](int64_t days) { return clock_.WallMillis() / 1000 + days * 86'400; };
  const auto expiring = [this] {
    return Call(api_, &AuthApi::GetStatus, auth::v1::GetStatusRequest()).expiring_users();
  };
  users_.directory.NoteCertificate(*users_.Named({"ada"}, "A"), in_days(15));
  EXPECT_EQ(expiring(), 0U);
  clock_.Advance(std::chrono::days(2));
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_pd_user_certificates_expiring 1"));
  ASSERT_EQ(Change(absl::StrCat(
                "name: 'ada' add_certificate { serial: 'B' expires_at: ", in_days(90), "}")),
            "");
  EXPECT_EQ(expiring(), 0U);
  ASSERT_EQ(Change("revoke_certificate { serial: 'B' }"), "");
  EXPECT_EQ(expiring(), 1U);
  ASSERT_EQ(Change("revoke_certificate { serial: 'A' }"), "");
  EXPECT_EQ(expiring(), 0U);
}

TEST_F(PdUsersTest, ARoleAddsToTheGrantsAndIsRestored) {
  const auto may_call = [this](const auth::Callers& callers) {
    return users_.Named({"ada"})->CheckCall("a method", callers).ok();
  };
  for (const auto role : {auth::v1::ROLE_NONE, auth::v1::ROLE_READ, auth::v1::ROLE_WRITE}) {
    caller_ = nullptr;
    Restore(absl::StrCat(
        "principals { name: 'ada' groups: 'ops' } principals { name: 'ops' is_group: true role: ",
        role, "}"));
    Become("ada");
    EXPECT_EQ(caller_->CheckRange(auth::kRead, "", "").ok(), role >= auth::v1::ROLE_READ);
    EXPECT_EQ(caller_->CheckKey(auth::kWrite, "k").ok(), role >= auth::v1::ROLE_WRITE);
    EXPECT_FALSE(caller_->CheckKey(auth::kOwner, "k").ok());
    EXPECT_EQ(may_call(auth::kAllRoles), role >= auth::v1::ROLE_READ);
    EXPECT_FALSE(may_call(auth::kAdmins));
    EXPECT_THAT(Change("name: 'ada' role: ROLE_ADMIN"), HasSubstr("requires the role admin"));
  }
  Become("flotilla-admin");
  ASSERT_EQ(Change("name: 'ops' role: ROLE_ADMIN"), "");
  EXPECT_FALSE(may_call(auth::kStores)) << "it is no server";
  Become("ada");
  EXPECT_EQ(Change("name: 'ada' leave_group: 'ops'"), "");
  EXPECT_FALSE(may_call(auth::kAllRoles));
}

TEST_F(PdUsersTest, AnOwnerSeesTheGrantsOnItsKeysAndNothingElseOfOthers) {
  Restore(R"(principals { name: 'bob' certificates { serial: 'B' }
                 grants { scope { keyspace: 'own' prefix: 'ab' } right: RIGHT_WRITE }
                 grants { scope { keyspace: 'own' prefix: 'b' } right: RIGHT_WRITE } }
             principals { name: 'cy' grants { scope { keyspace: 'own' } right: RIGHT_READ } }
             principals { name: 'dan' grants { right: RIGHT_READ } })");
  Become("ada");
  const auth::v1::State seen = Call(api_, &AuthApi::Get, auth::v1::GetRequest()).state();
  ASSERT_EQ(seen.guests_size(), 2);
  ASSERT_EQ(seen.guests(0).grants_size(), 1);
  EXPECT_EQ(seen.guests(0).grants(0).scope().prefix(), "ab");
  EXPECT_EQ(seen.guests(0).certificates_size(), 0);
  EXPECT_EQ(seen.guests(1).name(), "cy");
  Become("bob");
  EXPECT_EQ(Call(api_, &AuthApi::Get, auth::v1::GetRequest()).state().guests_size(), 0);
}

class PdIssuerTest : public PdUsersTest {
 protected:
  PdIssuerTest() {
    provider_ = [this](const std::string& url, const std::string&) -> absl::StatusOr<std::string> {
      if (url == "https://sso.test/.well-known/openid-configuration") return configuration_;
      ++fetches_;
      if (!meanwhile_.empty()) Change(meanwhile_);
      return keys_;
    };
    EXPECT_EQ(SetIssuer(""), "");
  }

  static std::string Key(const std::string& id) {
    return R"({"kty":"EC","crv":"P-256","x":"6tsIMlKyP6c3WiZvJmNTiAyeiqgbLiA38k8hdeU3Zig",)"
           R"("y":"AQGB0OHkkB4CF-_ay_CPasZbppTchQskUGw-FPMd0jk","kid":")" +
           id + "\"}";
  }
  std::string SetIssuer(const std::string& source) {
    return Change(absl::StrCat(
        "issuer { name: 'sso' url: 'https://sso.test/' audience: 'a' user_claim: 'sub' keys: '",
        auth::kNoKeysYet, "' source {", source, "} }"));
  }
  // Returns the replicated issuers, and the outcome of the last fetch.
  std::string After(env::Duration time) {
    clock_.Advance(time);
    api_.issuer_keys().RunOnce();
    const auto status = Call(api_, &AuthApi::GetStatus, auth::v1::GetStatusRequest());
    return users_.directory.state()->head().DebugString() + status.DebugString();
  }

  std::string configuration_ = R"({"issuer":"https://sso.test/","jwks_uri":"https://sso.test/k"})";
  absl::StatusOr<std::string> keys_ = Key("first");
  std::string meanwhile_;
  int fetches_ = 0;
};

TEST_F(PdIssuerTest, KeysFollowTheProviderAndOutlastItsFailures) {
  EXPECT_THAT(After({}), HasSubstr("first"));
  EXPECT_EQ(LastAudit(), "PD change issuer sso");
  const uint64_t version = users_.directory.version();
  After(IssuerKeys::kInterval);
  keys_ = absl::UnavailableError("it is down");
  EXPECT_THAT(After(IssuerKeys::kInterval), HasSubstr("it is down"));
  keys_ = "<html>";
  EXPECT_THAT(After(IssuerKeys::kAfterFailure), HasSubstr("no JWK set"));
  EXPECT_THAT(metrics_.ToText(), HasSubstr("flotilla_pd_issuers_failing 1"));
  EXPECT_EQ(users_.directory.version(), version);
  keys_ = Key("second");
  EXPECT_THAT(After(IssuerKeys::kAfterFailure),
              AllOf(HasSubstr("second"), Not(HasSubstr("first")), Not(HasSubstr("error"))));
}

TEST_F(PdIssuerTest, ASetThatCannotBeUsedStillWithdrawsKeys) {
  const std::string secret = R"({"kty":"oct","k":"AQAB"})";
  for (const std::string& set :
       {std::string(R"({"keys":[]})"), std::string(R"({"keys":null})"), secret,
        std::string(R"({"keys":[{"kty":"OKP"},7]})"), Key(std::string(40'000, 'x'))}) {
    keys_ = Key("first");
    ASSERT_THAT(After(IssuerKeys::kInterval), HasSubstr("first"));
    keys_ = set;
    EXPECT_THAT(After(IssuerKeys::kInterval), AllOf(Not(HasSubstr("first")), HasSubstr("error")))
        << set.substr(0, 80);
  }
  keys_ = absl::StrCat(R"({"keys":[)", Key("first"), ",", Key("second"), "]}");
  After(IssuerKeys::kInterval);
  keys_ = R"({"error":"busy"})";
  EXPECT_THAT(After(IssuerKeys::kInterval), AllOf(HasSubstr("first"), HasSubstr("second")));
  keys_ = absl::StrCat(R"({"keys":[)", secret, ",", Key("second"), "]}");
  EXPECT_THAT(After(IssuerKeys::kInterval), AllOf(Not(HasSubstr("first")), HasSubstr("second")));
}

TEST_F(PdIssuerTest, UnknownKeysCauseFewFetchesAndOnlyOnTheLeader) {
  for (int i = 0; i < 30; ++i) {
    Call(api_, &AuthApi::Follow, FromText<auth::v1::FollowRequest>("wants_keys: true"));
    After(IssuerKeys::kMinInterval / 10);
  }
  EXPECT_EQ(fetches_, 3);
  StepDown();
  After(IssuerKeys::kInterval);
  EXPECT_EQ(fetches_, 3);
}

TEST_F(PdIssuerTest, AFetchDoesNotBringADeletedIssuerBack) {
  meanwhile_ = "issuer { name: 'sso' }";
  EXPECT_THAT(After({}), Not(HasSubstr("sso")));
}

TEST_F(PdIssuerTest, KeysComeOnlyOverTlsAndFromTheRightIssuer) {
  for (const std::string uri :
       {"http://sso.test/k", "ftp://sso.test/k", "http://localhost:1@sso.test/",
        "http://127.0.0.1.sso.test/", "https://"}) {
    EXPECT_THAT(SetIssuer("jwks_uri: '" + uri + "'"), HasSubstr("needs https://")) << uri;
  }
  EXPECT_THAT(SetIssuer("ca: 'text'"), HasSubstr("PEM"));
  EXPECT_THAT(Change("name: 'ada' fetched_keys { name: 'sso' }"), HasSubstr("no change"));
  configuration_ = R"({"issuer":"https://sso.test/","jwks_uri":"http://localhost/k"})";
  EXPECT_THAT(After({}), HasSubstr("needs https://"));
  configuration_ = R"({"issuer":"https://other.test","jwks_uri":"https://sso.test/k"})";
  EXPECT_THAT(After(IssuerKeys::kAfterFailure), HasSubstr("which --url must equal"));
  EXPECT_EQ(fetches_, 0);
}

// Letters stand for keys. Those outside the grants must not appear as boundaries.
TEST(VisibleRegionsTest, TheyCoverAllKeysAndHaveOnlyTheUsersBoundaries) {
  env::Random random(53);
  env::ManualClock clock;
  for (int round = 0; round < 300; ++round) {
    Cluster cluster(&clock);
    std::string grants;
    std::string start;
    for (std::string letter = "a"; letter <= "i"; ++letter[0]) {
      if (random.Chance(0.4))
        grants += "grants { scope { prefix: '" + letter + "' } right: RIGHT_READ }";
      if (letter != "i" && random.Chance(0.5)) continue;
      const std::string end = letter == "i" ? "" : letter + (random.Chance(0.5) ? "5" : "");
      cluster.LoadRegion(
          MakeRegion(static_cast<uint64_t>(letter[0]), std::exchange(start, end), end, {1}));
    }
    auth::TestUsers users;
    users.Set("head { key_format: FORMAT_V1 } principals { name: 'u' " + grants + "}");
    const auth::CallerPtr user = users.Named({"u"});
    const VisibleRegions visible(&cluster, user.get());
    RegionPtr previous;
    for (const RegionPtr& region : visible.ScanRegions({}, 0)) {
      SCOPED_TRACE(absl::StrCat(round, ": ", region->meta.ShortDebugString()));
      const std::string& key = region->start();
      ASSERT_EQ(key, previous == nullptr ? "" : previous->end());
      ASSERT_TRUE(key.empty() || user->rights->keys(auth::kRead).Covers(key, key));
      ASSERT_EQ(visible.Shows(key), !VisibleRegions::IsStandIn(*region));
      ASSERT_EQ(visible.GetRegion(region->id())->start(), key);
      ASSERT_EQ(visible.GetRegionByKey(key + "0")->id(), region->id());
      ASSERT_TRUE(previous == nullptr || visible.GetPreviousRegion(key)->id() == previous->id());
      previous = region;
    }
    ASSERT_EQ(previous->end(), "");
  }
}

}  // namespace
}  // namespace flotilla::pd
