#include "common/auth/rights.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/env/random.h"
#include "tests/common/auth/users.h"

namespace flotilla::auth {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using namespace std::string_literals;

TEST(KeySetTest, ItAgreesWithAListOfItsKeys) {
  env::Random random(53);
  const auto letter = [&random] {
    return std::string(1, static_cast<char>('a' + random.Uniform(10)));
  };
  const auto draw = [&] { return KeyRange{letter(), random.Chance(0.1) ? "" : letter()}; };
  for (int round = 0; round < 3000; ++round) {
    std::vector<KeyRange> ranges(random.Uniform(4));
    std::ranges::generate(ranges, draw);
    const KeySet set(ranges);
    const KeyRange asked = draw();
    std::string shared;
    bool covers = true;
    for (std::string key = "a"; key <= "k"; ++key[0]) {
      const bool has =
          std::ranges::any_of(ranges, [&](const auto& one) { return one.Contains(key); });
      ASSERT_EQ(set.Contains(key), has) << round;
      if (!asked.Contains(key)) continue;
      covers = covers && has;
      if (has) shared += key;
    }
    if (asked.IsEmpty()) continue;
    ASSERT_EQ(set.Covers(asked.start, asked.end), covers) << round;
    const KeyRange hull = set.Hull(asked).value_or(KeyRange{"-", "-"});
    const std::string behind(1, static_cast<char>(shared.empty() ? '-' : shared.back() + 1));
    ASSERT_EQ(hull,
              (KeyRange{shared.empty() ? "-" : shared.substr(0, 1), behind == "l" ? "" : behind}))
        << round;
  }
}

TEST(KeySetTest, ARangeWithoutKeysNeedsBothBounds) {
  const KeySet set({KeyRange{"b", "d"}});
  EXPECT_TRUE(set.Covers("d", "b"));
  EXPECT_FALSE(set.Covers("e", "b"));
  EXPECT_FALSE(set.Covers("c", "a"));
}

TEST(ScopeTest, ItsKeysEndWhereClientsEndThem) {
  v1::Scope scope;
  scope.set_keyspace("last of 256");
  scope.set_keyspace_id(255);
  EXPECT_THAT(KeysOf(scope, v1::FORMAT_V2),
              ElementsAre(KeyRange{"x\0\0\xff"s, "x\0\1\0"s}, KeyRange{"r\0\0\xff"s, "r\0\1\0"s}));
  scope.set_database("db");
  EXPECT_THAT(KeysOf(scope, v1::FORMAT_V2),
              ElementsAre(KeyRange{"x\0\0\xff_sql/db/"s, "x\0\0\xff_sql/db0"s}));
  EXPECT_THAT(KeysOf(v1::Scope(), v1::FORMAT_V2),
              ElementsAre(KeyRange{"", "r"}, KeyRange{"s", "x"}, KeyRange{"y", ""}));
  EXPECT_THAT(KeysOf(v1::Scope(), v1::FORMAT_V1), ElementsAre(KeyRange{}));
}

class CallerTest : public ::testing::Test {
 protected:
  void SetMode(const std::string& mode) {
    users_.Set("head { key_format: FORMAT_V2 settings { mode: " + mode + R"( } }
        principals { name: 'ada' groups: 'all' grants { scope { prefix: 'a' } right: RIGHT_WRITE } }
        principals { name: 'all' is_group: true grants { scope { prefix: 'b' } right: RIGHT_READ } }
        revoked { serial: 'BAD' } keyspace_names { key: 7 value: 'orders' })");
  }
  static absl::Status Call(const CallerPtr& caller, const Callers& callers) {
    return caller->CheckCall("a method", callers);
  }

  TestUsers users_;
};

TEST_F(CallerTest, AUserHasItsGrantsAndThoseOfItsGroups) {
  SetMode("OPEN");
  const CallerPtr ada = users_.Named({"other name", "ada"});
  EXPECT_TRUE(ada->CheckKey(kWrite, "a1").ok());
  EXPECT_TRUE(ada->CheckRange(kRead, "a", "c").ok());
  EXPECT_FALSE(ada->CheckKey(kWrite, "b1").ok());
  EXPECT_FALSE(ada->CheckKey(kOwner, "a1").ok());
  EXPECT_EQ(ada->CheckKey(kRead, "r\0\0\7k"s).message(),
            "PermissionDenied: user ada lacks the right read on the key \"k\" of keyspace orders");
  EXPECT_THAT(ada->CheckRange(kRead, "r\0\0\7"s, "r\0\0\10"s).ToString(),
              HasSubstr("all keys of keyspace orders"));
  EXPECT_TRUE(Call(ada, kAllRoles | kUsers).ok());
  EXPECT_FALSE(Call(ada, kAllRoles).ok());
  EXPECT_FALSE(Call(ada, kAllRoles).ok());
  EXPECT_FALSE(Call(users_.Named({"all"}), kAllRoles | kUsers).ok()) << "a group is no user";
}

TEST_F(CallerTest, TheModeDecidesWhatTheRoleClientIsWorth) {
  SetMode("OPEN");
  EXPECT_FALSE(users_.Named({"flotilla-client"})->rights.has_value());
  EXPECT_TRUE(users_.Named({"flotilla-client", "ada"})->is_limited());
  SetMode("LOG");
  const CallerPtr on_trial = users_.Named({"flotilla-client"});
  EXPECT_TRUE(on_trial->CheckKey(kWrite, "k").ok());
  EXPECT_TRUE(Call(on_trial, kAllRoles).ok());
  EXPECT_FALSE(Call(on_trial, kAdmins).ok()) << "the role never allowed it";
  EXPECT_THAT(users_.metrics.ToText(),
              HasSubstr("flotilla_auth_refusals_total{outcome=\"logged\"} 2"));
  EXPECT_TRUE(users_.Named({"ada"})->is_limited()) << "a user stays limited in this mode";
  SetMode("ENFORCE");
  EXPECT_FALSE(users_.Named({"flotilla-client"})->CheckKey(kRead, "k").ok());
  EXPECT_FALSE(users_.Named({"flotilla-admin", "ada"})->rights.has_value());
}

TEST_F(CallerTest, ARevokedCertificateLosesEveryRole) {
  SetMode("LOG");
  for (const char* name : {"ada", "flotilla-client", "flotilla-admin", "flotilla-store"}) {
    EXPECT_THAT(Call(users_.Named({name}, "BAD"), kAllRoles | kUsers).ToString(),
                HasSubstr("was revoked"));
  }
}

TEST_F(CallerTest, WhatClientGoOpensUnaskedIsRefusedWithoutBlame) {
  SetMode("LOG");
  const Callers method{.roles = kAllRoles.roles, .hides_refusals = true};
  EXPECT_FALSE(Call(users_.Named({"ada"}), method).ok());
  EXPECT_TRUE(Call(users_.Named({"flotilla-client"}), method).ok());
  EXPECT_TRUE(users_.directory.TakeRefusals().empty());
}

}  // namespace
}  // namespace flotilla::auth
