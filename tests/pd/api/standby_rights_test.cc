// The changes of rights that a mirror makes in its standby.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/auth/state_changes.h"
#include "common/base/proto_text.h"
#include "common/env/random.h"
#include "tests/pd/api/users_fixture.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

TEST_F(PdUsersTest, OnlyThePresentProcessOfAMirrorChangesTheRightsOfItsStandby) {
  const auto apply = [this](const std::string& text) {
    return store_.Apply(FromText<meta::v1::Command>(text)).status();
  };
  const auto as_writer = [this](int writer) {
    return Try(api_, &AuthApi::Change,
               absl::StrCat("change { name: 'ada' mark_mirrored: true } mirror_writer: ", writer));
  };
  CHECK_OK(apply("change_backup_jobs { set_mirror { name: '1' writer: 7 } }"));
  EXPECT_THAT(as_writer(6), HasSubstr("no longer the standby"));
  EXPECT_EQ(as_writer(7), "");
  EXPECT_TRUE(store_.reader().Principal("ada")->value().is_mirrored());
  CHECK_OK(apply("change_backup_jobs { promote_mirror: '1' }"));
  EXPECT_THAT(as_writer(7), HasSubstr("no longer the standby"));
  EXPECT_THAT(apply("set_quota { size_bytes: 1 } mirror_writer: 7").ToString(),
              HasSubstr("no longer the standby"));
}

TEST_F(PdUsersTest, AStandbyReachesEachStateOfItsSourceInOneRound) {
  const char* const command = "change_backup_jobs { set_mirror { name: '1' writer: 7 } }";
  CHECK_OK(store_.Apply(FromText<meta::v1::Command>(command)).status());
  const auto changes = [this](const auth::v1::State& source) {
    api_.RunOnce();
    return auth::ChangesToFollow(source, *users_.directory.state(), clock_.WallMillis() / 1000);
  };
  env::Random random(1);
  for (int round = 0; round < 60; ++round) {
    auto source = FromText<auth::v1::State>(
        "revoked { serial: 'A' expires_at: 1 } revoked { serial: 'B' expires_at: 1 }");
    source.mutable_head()->mutable_settings()->set_mode(
        static_cast<auth::v1::Settings::Mode>(random.Uniform(3)));
    std::string group;
    for (const char* name : {"w", "x", "y", "z"}) {
      if (random.Chance(0.3)) continue;
      auth::v1::Principal& one = *source.add_principals();
      one.set_name(name);
      one.set_is_group(random.Chance(0.4));
      one.set_role(static_cast<auth::v1::Role>(random.Uniform(4)));
      if (one.is_group()) group = name;
      if (!one.is_group() && !group.empty() && random.Chance(0.7)) one.add_groups(group);
      if (random.Chance(0.3)) continue;
      *one.add_grants() = FromText<auth::v1::Grant>(
          absl::StrCat("scope { keyspace: 'DEFAULT' prefix: 'p", random.Uniform(2),
                       "' } right: ", 1 + random.Uniform(3)));
    }
    SCOPED_TRACE(source.ShortDebugString());
    for (const auth::NamedChange& one : changes(source)) {
      ASSERT_EQ(
          Try(api_, &AuthApi::Change, "mirror_writer: 7 change {" + OneLineText(one.change) + "}"),
          "")
          << one.text;
    }
    ASSERT_TRUE(changes(source).empty());
    const auth::v1::State standby = *users_.directory.state();
    EXPECT_EQ(standby.head().settings().mode(), source.head().settings().mode());
    ASSERT_EQ(standby.principals_size(), source.principals_size() + 1) << "ada is its own user";
    for (int i = 0; i < source.principals_size(); ++i) {
      source.mutable_principals(i)->set_is_mirrored(true);
      EXPECT_EQ(standby.principals(i + 1).DebugString(), source.principals(i).DebugString());
    }
  }
}

}  // namespace
}  // namespace flotilla::pd
