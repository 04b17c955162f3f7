// `flotilla audit`, once and with --follow.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class AuditCommandTest : public ::testing::Test {
 protected:
  void Record(int count) {
    for (int i = 0; i < count; ++i) {
      audit::v1::Entry& entry = cli_.steering().audit_log.emplace_back();
      entry.set_id(++last_id_);
      entry.set_at_ms(1'700'000'000'000);
      entry.set_who("admin");
      entry.set_address("10.0.0.5:4711");
      entry.set_action("change");
      entry.set_subject("store " + std::to_string(last_id_));
      entry.add_changes()->set_name("data weight");
      entry.mutable_changes(0)->set_after("2");
    }
  }

  static std::vector<int> IdsOf(const std::string& output) {
    std::vector<int> ids;
    std::istringstream lines(output);
    for (std::string line; std::getline(lines, line);) ids.push_back(Json::parse(line).at("id"));
    return ids;
  }

  testing::CliHarness cli_;
  uint64_t last_id_ = 0;
};

TEST_F(AuditCommandTest, TellsWhoChangedWhat) {
  Record(5);
  const std::string table = cli_.Run({"audit"}).out;
  EXPECT_THAT(table, HasSubstr("2023-11-14 22:13:20  admin  10.0.0.5:4711  change store 5"));
  EXPECT_THAT(table, HasSubstr("data weight: nothing -> 2"));
  const Json json = cli_.RunJson({"audit", "--limit", "3"});
  const Json& entries = json.at("entries");
  ASSERT_EQ(entries.size(), 3u);
  EXPECT_EQ(entries[2].at("subject").get<std::string>(), "store 3");
  EXPECT_EQ(entries[2].at("changes")[0].at("after").get<std::string>(), "2");
  EXPECT_EQ(cli_.RunJson({"audit", "--limit", "0"}).at("entries").size(), 5u);
}

TEST_F(AuditCommandTest, FollowPrintsEachEntryOnceAndInOrder) {
  Record(3);
  // More than --limit, and more than one request gets.
  cli_.processes().on_pause = [this] { Record(last_id_ == 3 ? 5 : 0); };
  cli_.processes().interrupt_after_pauses = 2;
  const auto result = cli_.Run({"audit", "--follow", "--limit", "2", "--json"});
  EXPECT_EQ(result.code, ExitCode::kOk);
  EXPECT_THAT(IdsOf(result.out), ElementsAre(2, 3, 4, 5, 6, 7, 8));
}

TEST_F(AuditCommandTest, FollowOutlastsTheLossOfPd) {
  cli_.processes().on_pause = [this] {
    if (last_id_ == 0) cli_.cluster().AddPdError(absl::UnavailableError("no leader"));
    Record(1);
  };
  cli_.processes().interrupt_after_pauses = 2;
  const auto result = cli_.Run({"audit", "--follow", "--json"});
  EXPECT_THAT(IdsOf(result.out), ElementsAre(1, 2));
  EXPECT_THAT(result.err, HasSubstr("waiting for PD"));
}

TEST_F(AuditCommandTest, FollowNoticesThatIdsWereUsedAgain) {
  Record(3);
  cli_.processes().on_pause = [this] { cli_.steering().audit_log.back().set_at_ms(5); };
  cli_.processes().interrupt_after_pauses = 2;
  EXPECT_THAT(cli_.Run({"audit", "--follow"}).err, HasSubstr("has no entry 3"));
  const auto resume = [this](const char* at_ms) {
    cli_.processes().interrupt_after_pauses = 0;
    return cli_.Run({"audit", "--follow", "--after", "2", "--at-ms", at_ms, "--json"});
  };
  EXPECT_THAT(IdsOf(resume("1700000000000").out), ElementsAre(3));
  EXPECT_THAT(resume("1700000000001").err, HasSubstr("another cluster"));
}

TEST_F(AuditCommandTest, ResumingFailsIfEntriesAreMissing) {
  Record(6);
  std::erase_if(cli_.steering().audit_log, [](const auto& entry) { return entry.id() < 4; });
  const auto resume = [this](const char* id) {
    cli_.processes().interrupt_after_pauses = 0;
    return cli_.Run({"audit", "--follow", "--after", id, "--json"});
  };
  EXPECT_THAT(IdsOf(resume("3").out), ElementsAre(4, 5, 6));
  EXPECT_EQ(resume("6").code, ExitCode::kFailed);
  EXPECT_THAT(resume("5").err, HasSubstr("needs --at-ms"));
  EXPECT_EQ(resume("1").code, ExitCode::kFailed);
  EXPECT_THAT(resume("1").err, HasSubstr("no longer keeps all the entries 2 to 3"));
  EXPECT_THAT(resume("7").err, HasSubstr("ends at entry 6"));
}

}  // namespace
}  // namespace flotilla::cli
