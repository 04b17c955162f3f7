#include "client/backup/restore_rights.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>

#include "common/auth/state_changes.h"
#include "common/auth/token.h"
#include "common/base/check.h"

namespace flotilla::backup {
namespace {

using ::testing::HasSubstr;

auth::v1::State RightsFrom(const std::string& text) {
  auth::v1::State state;
  CHECK(google::protobuf::TextFormat::ParseFromString(text, &state));
  return state;
}

class RestoreRightsTest : public ::testing::Test {
 protected:
  // The changes that a restore makes, or its refusal.
  std::string Changes(const std::string& present, bool is_same_cluster = false) const {
    const auth::v1::State state = RightsFrom(present);
    const auto wanted = ChooseRights(saved_, state, is_same_cluster, options_, /*now=*/1'000'000);
    if (!wanted.ok()) return wanted.status().ToString();
    std::string text;
    for (const auth::NamedChange& one : auth::ChangesToAdd(*wanted, state)) text += one.text + "; ";
    return text;
  }

  SavedRights saved_{RightsFrom(R"(
      head { version: 10 deleted_users: 'gone' issuers { name: 'sso' keys: 'old' source {} } }
      revoked { serial: 'A' } revoked { serial: 'EE' expires_at: 5 }
      principals { name: 'ada' role: ROLE_READ groups: 'ops'
                   grants { scope { keyspace: 'shop' keyspace_id: 1 } right: RIGHT_WRITE }
                   grants { scope { keyspace: 'lost' keyspace_id: 2 } right: RIGHT_READ } }
      principals { name: 'bob' } principals { name: 'ops' is_group: true })"),
                     /*is_whole=*/true};
  RightsOptions options_;
};

TEST_F(RestoreRightsTest, KeysAloneGoOnlyWhereTheyStayClosed) {
  EXPECT_THAT(Changes(""), HasSubstr("it lacks 2 of the users"));
  const std::string enforces = "head { version: 20 settings { mode: ENFORCE } }";
  EXPECT_EQ(Changes(enforces), "the revocation of A; the deletion of user gone; ");
  EXPECT_THAT(Changes(enforces + "principals { name: 'gone' }"), HasSubstr("has the user gone"));
  EXPECT_THAT(ChooseRights(saved_, std::nullopt, true, options_, 0).status().ToString(),
              HasSubstr("no TLS"));
  EXPECT_EQ(Changes("head { version: 20 } revoked { serial: 'A' }", /*is_same_cluster=*/true), "");
  EXPECT_THAT(Changes("", /*is_same_cluster=*/true), HasSubstr("it lacks")) << "PD has lost them";
}

TEST_F(RestoreRightsTest, SettingsBringNothingBackUnlessThatIsAskedFor) {
  options_.applies_all = true;
  EXPECT_THAT(Changes("head { version: 20 } principals { name: 'other' }"), HasSubstr("user bob;"));
  for (const char* present :
       {"head { version: 20 deleted_users: 'bob' }", "principals { name: 'ada' }"}) {
    EXPECT_THAT(Changes(present), HasSubstr("--readmit")) << present;
  }
  EXPECT_THAT(Changes("head { version: 20 }", /*is_same_cluster=*/true), HasSubstr("--readmit"));
  options_.readmits = true;
  EXPECT_THAT(Changes("head { version: 20 deleted_users: 'bob' }"),
              HasSubstr("user bob, which had been deleted;"));
  const auto wanted = ChooseRights(saved_, auth::v1::State(), false, options_, 0);
  EXPECT_EQ(wanted.value().head().issuers(0).keys(), auth::kNoKeysYet);
}

TEST_F(RestoreRightsTest, LaterRightsOnlyTakeAway) {
  options_.applies_all = true;
  const std::string before = Changes("");
  saved_.Tighten({RightsFrom("head { version: 9 }"), /*is_whole=*/true});
  EXPECT_EQ(Changes(""), before);
  saved_.Tighten({RightsFrom(R"(
      head { version: 11 deleted_users: 'bob' settings { mode: ENFORCE } } revoked { serial: 'B' }
      keyspace_names { key: 1 value: 'shop' }
      principals { name: 'ada'
                   grants { scope { keyspace: 'shop' keyspace_id: 1 } right: RIGHT_READ } }
      principals { name: 'eve' role: ROLE_ADMIN })"),
                  /*is_whole=*/true});
  EXPECT_EQ(Changes(""),
            "the revocation of A; the revocation of B; the deletion of user gone; the deletion of "
            "user bob; user ada; right read of ada on keyspace shop; right read of ada on keyspace "
            "lost; user eve; access mode enforce; ");
}

}  // namespace
}  // namespace flotilla::backup
