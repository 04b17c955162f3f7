// Stores, operators, schedulers, placement rules and options, as an operator changes them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdio>
#include <fstream>

#include "client/cli/admin/placement_rule_text.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using steering::v1::PlacementRule;
using testing::CliHarness;
using testing::CliResult;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(StoreSteeringTest, WeightsLabelsAndCordonsAreToldBeforeAndAfter) {
  CliHarness cli;
  EXPECT_EQ(cli.Run({"store", "weight", "2", "1.5"}).out, "store 2: weight was 1, is 1.5\n");
  EXPECT_EQ(cli.Run({"store", "weight", "2", "--leaders", "0"}).out,
            "store 2: weight was 1.5, is 1.5, leaders 0\n");
  EXPECT_EQ(cli.Run({"store", "label", "2", " zone = east", "rack=7"}).out,
            "store 2: label rack was nothing, is 7\nstore 2: label zone was nothing, is east\n");
  EXPECT_EQ(cli.Run({"store", "label", "2", "--reset", "rack"}).out,
            "store 2: label rack was 7, is nothing\n");
  EXPECT_EQ(cli.Run({"store", "cordon", "2"}).out, "store 2: state was up, is up, cordoned\n");
  EXPECT_THAT(cli.Run({"store", "cordon", "2"}).out, HasSubstr("already set"));
  const std::string list = cli.Run({"store", "list"}).out;
  EXPECT_THAT(list, HasSubstr("up, cordoned"));
  EXPECT_THAT(list, HasSubstr("1.5, leaders 0  zone=east"));
  const Json json = cli.RunJson({"store", "uncordon", "2"});
  EXPECT_EQ(json.at("changes")[0].at("after").get<std::string>(), "up");
}

TEST(StoreSteeringTest, WrongArgumentsChangeNothing) {
  CliHarness cli;
  EXPECT_EQ(cli.Run({"store", "weight", "2"}).code, ExitCode::kFailed);
  EXPECT_EQ(cli.Run({"store", "weight", "2", "101"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli.Run({"store", "weight", "9", "1"}).code, ExitCode::kNotFound);
  EXPECT_THAT(cli.Run({"store", "label", "2", "zone"}).err, HasSubstr("'zone' is not of the form"));
  EXPECT_THAT(cli.Run({"store", "label", "2", "a=1", "a=2"}).err, HasSubstr("a is given twice"));
  EXPECT_THAT(cli.Run({"store", "label", "2", "--reset", "rack", "zone=east"}).err,
              HasSubstr("--reset takes names; 'zone=east' must come before it"));
  EXPECT_TRUE(cli.steering().settings.empty());
}

TEST(StoreSteeringTest, AStoreIsShownWithAllThatPdKnows) {
  CliHarness cli;
  cli.Run({"store", "label", "1", "zone=east"});
  const std::string text = cli.Run({"store", "show", "1"}).out;
  EXPECT_THAT(text, HasSubstr("address   store-1\n"));
  EXPECT_THAT(text, HasSubstr("replicas  1, of which it leads 1\n"));
  const Json json = cli.RunJson({"store", "show", "1"});
  EXPECT_EQ(json.at("labels").at("zone").get<std::string>(), "east");
  EXPECT_EQ(cli.Run({"store", "show", "9"}).code, ExitCode::kNotFound);
}

TEST(StoreSteeringTest, ARemovalIsFollowedUntilTheStoreIsEmpty) {
  CliHarness cli;
  for (const char* key : {"b", "c", "d", "e"}) cli.cluster().Split(key);
  const CliResult refused = cli.Run({"store", "remove", "3"});
  EXPECT_EQ(refused.code, ExitCode::kFailed);
  EXPECT_THAT(refused.err, HasSubstr("The 5 replicas of store 3 at store-3 will be moved"));
  const CliResult removed = cli.Run({"store", "remove", "3", "--yes", "--progress"});
  EXPECT_EQ(removed.code, ExitCode::kOk) << removed.err;
  EXPECT_THAT(removed.err, HasSubstr("store 3: 2 of 5 replicas left"));
  EXPECT_THAT(removed.out, HasSubstr("store 3 has left the cluster; 5 replicas moved"));
}

TEST(StoreSteeringTest, ARemovalCanBeTakenBack) {
  CliHarness cli;
  EXPECT_THAT(cli.Run({"store", "remove", "3", "--yes", "--no-wait"}).out,
              HasSubstr("store 3 is being drained of 1 replica"));
  EXPECT_THAT(cli.Run({"store", "remove", "3", "--cancel"}).out,
              HasSubstr("store 3 is in service again"));
  EXPECT_EQ(cli.steering().store_states[3], "up");
}

TEST(StoreSteeringTest, ARemovalThatSomebodyTakesBackIsNotWaitedFor) {
  CliHarness cli;
  for (const char* key : {"b", "c", "d", "e"}) cli.cluster().Split(key);
  int looks = 0;
  cli.steering().before_look = [&] {
    if (++looks != 3) return;
    cli.steering().replicas_left.clear();
    cli.steering().store_states[3] = "disconnected";
  };
  const CliResult result = cli.Run({"store", "remove", "3", "--yes"});
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("the removal of the store was cancelled meanwhile"));
}

TEST(OperatorCommandsTest, OperatorsAreListedShownAndCancelled) {
  CliHarness cli;
  cli.cluster().AddStore(4);
  EXPECT_THAT(cli.Run({"operator", "list"}).out, HasSubstr("no operators are running"));
  const std::vector<std::string> move = {"region", "move", "1", "--from",
                                         "2",      "--to", "4", "--no-wait"};
  cli.Run(move);
  EXPECT_THAT(cli.Run({"operator", "list"}).out, HasSubstr("step 2 of 3: promote it"));
  EXPECT_THAT(cli.Run({"operator", "cancel", "1"}).out,
              HasSubstr("cancelled steered of region 1; 2 of 3 steps completed, not rolled back"));
  EXPECT_THAT(cli.Run({"operator", "history"}).out, HasSubstr("cancelled"));
  EXPECT_THAT(cli.Run({"operator", "show", "1"}).out, HasSubstr("  done  add a learner\n"));
  EXPECT_THAT(cli.Run({"operator", "cancel", "1"}).err,
              HasSubstr("operator 1 has ended: cancelled"));
  cli.Run(move);
  EXPECT_EQ(cli.RunJson({"operator", "cancel", "--region", "1"}).at("status").get<std::string>(),
            "cancelled");
  EXPECT_EQ(cli.Run({"operator", "cancel"}).code, ExitCode::kFailed);
  EXPECT_EQ(cli.Run({"operator", "show", "77"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli.RunJson({"operator", "history"}).at("operators").size(), 2u);
}

TEST(SchedulerCommandsTest, PauseResumeAndWhy) {
  CliHarness cli;
  EXPECT_THAT(cli.Run({"scheduler", "list"}).out, HasSubstr("balance-region  on        3"));
  EXPECT_EQ(cli.Run({"scheduler", "pause", "hot-region", "--for", "600"}).out,
            "hot-region was on, is paused for 10 min\n");
  EXPECT_EQ(cli.Run({"scheduler", "pause", "hot-region"}).out,
            "hot-region was paused for 10 min, is off\n");
  EXPECT_EQ(cli.Run({"scheduler", "pause", "hot-region", "--for", "600"}).out,
            "hot-region was off, is off\n")
      << "it does not go on by itself";
  EXPECT_EQ(cli.Run({"scheduler", "resume", "hot-region"}).out, "hot-region was off, is on\n");
  EXPECT_THAT(cli.Run({"scheduler", "why", "hot-region"}).out,
              HasSubstr("all stores have the same\n"));
  const CliResult unknown = cli.Run({"scheduler", "why", "hot"});
  EXPECT_EQ(unknown.code, ExitCode::kNotFound);
  EXPECT_THAT(unknown.err, HasSubstr("there are balance-leader, balance-region, hot-region"));
}

TEST(SchedulerCommandsTest, ASchedulersOptionsAreThoseThatBearItsName) {
  CliHarness cli;
  const std::string own = cli.Run({"scheduler", "set", "balance-region"}).out;
  EXPECT_THAT(own, HasSubstr("schedule.balance-region-tolerance"));
  EXPECT_THAT(own, Not(HasSubstr("max-replicas")));
  EXPECT_EQ(cli.Run({"scheduler", "set", "balance-region", "tolerance=0.1"}).out,
            "PD: schedule.balance-region-tolerance was 0.03, is 0.1\n");
  EXPECT_THAT(cli.Run({"scheduler", "set", "balance-region", "speed=1"}).err,
              HasSubstr("balance-region has no option speed; it has tolerance"));
  EXPECT_EQ(cli.Run({"scheduler", "set", "hot-region", "a=1"}).code, ExitCode::kNotFound);
}

TEST(ConfigCommandsTest, OptionsAreSetAndReset) {
  CliHarness cli;
  EXPECT_EQ(cli.Run({"config", "set", "schedule.max-replicas=5"}).out,
            "PD: schedule.max-replicas was 3, is 5\n");
  EXPECT_THAT(cli.Run({"config", "get", "schedule.max"}).out,
              HasSubstr("schedule.max-replicas  5      3"));
  EXPECT_EQ(cli.RunJson({"config", "get"}).at("options").size(), 2u);
  EXPECT_EQ(cli.Run({"config", "get", "nothing"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli.Run({"config", "set", "schedule.max-replicas=none"}).code, ExitCode::kFailed);
  EXPECT_EQ(cli.Run({"config", "set", "schedule.max-replicas"}).code, ExitCode::kFailed);
  const Json json = cli.RunJson({"config", "reset", "schedule.max-replicas"});
  EXPECT_EQ(json.at("changes")[0].at("after").get<std::string>(), "3");
}

TEST(PlacementCommandsTest, RulesAreSetFromFlags) {
  CliHarness cli;
  EXPECT_THAT(cli.Run({"placement", "rule", "list"}).out,
              HasSubstr("pd/default      0  everything  3 voters"));
  const CliResult set =
      cli.Run({"placement", "rule", "set", "near", "--for", "DEFAULT", "--role", "leader", "--on",
               "zone=a,b", "--on", "disk!=hdd", "--spread-over", "zone", "host"});
  EXPECT_EQ(set.out,
            "rule user/near is new: 1 leader on zone=a,b and disk!=hdd, spread over zone, "
            "host\n")
      << set.err;
  EXPECT_THAT(cli.Run({"placement", "rule", "list"}).out, HasSubstr("keyspace DEFAULT"));
  EXPECT_EQ(cli.Run({"placement", "rule", "set", "default", "--group", "pd", "--count", "5"}).out,
            "rule pd/default was 3 voters, is 5 voters\n");
  EXPECT_EQ(cli.Run({"placement", "rule", "set", "x", "--for", "none"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli.Run({"placement", "rule", "set"}).code, ExitCode::kFailed);
  EXPECT_EQ(cli.Run({"placement", "rule", "delete", "near"}).code, ExitCode::kFailed);
  EXPECT_THAT(cli.Run({"placement", "rule", "delete", "near", "--yes"}).out,
              HasSubstr("deleted rule user/near"));
  EXPECT_EQ(cli.Run({"placement", "rule", "delete", "near", "--yes"}).code, ExitCode::kNotFound);
}

TEST(PlacementCommandsTest, SpacesAndCommasAreNoPartsOfLabels) {
  CliHarness cli;
  EXPECT_EQ(cli.Run({"placement", "rule", "set", "near", "--on", " zone = a , b", "--on",
                     "disk != hdd", "--on", "! slow", "--spread-over", "zone,host"})
                .out,
            "rule user/near is new: 1 voter on zone=a,b and disk!=hdd and !slow, spread over zone, "
            "host\n");
  for (const char* constraint : {"zone:a", "zone==a", "zone=a,,b", "zone=", "!", "=a"}) {
    EXPECT_THAT(cli.Run({"placement", "rule", "set", "x", "--on", constraint}).err,
                HasSubstr("is not a constraint"));
  }
}

TEST(PlacementCommandsTest, WhatIsListedAsJsonCanBeSet) {
  CliHarness cli;
  cli.Run({"placement", "rule", "set", "near", "--on", "!slow", "--on", "ssd", "--isolate", "zone",
           "--for", "DEFAULT", "--index", "4", "--override"});
  const std::string list = cli.Run({"placement", "rule", "list", "--json"}).out;
  const auto before = cli.steering().rules;
  cli.steering().rules.clear();
  EXPECT_EQ(cli.Run({"placement", "rule", "set", "--file", "-"}, list).code, ExitCode::kOk);
  ASSERT_EQ(cli.steering().rules.size(), before.size());
  for (const auto& [name, rule] : before) {
    EXPECT_EQ(cli.steering().rules[name].SerializeAsString(), rule.SerializeAsString());
  }
  const std::string path = ::testing::TempDir() + "/rules.json";
  std::ofstream(path) << R"({"id":"one","count":2})";
  EXPECT_EQ(cli.Run({"placement", "rule", "set", "--file", path}).code, ExitCode::kOk);
  EXPECT_EQ((cli.steering().rules[{"user", "one"}].count()), 2u);
}

TEST(PlacementCommandsTest, AWindowsFileOfRulesIsRead) {
  CliHarness cli;
  const std::string path = ::testing::TempDir() + "/windows_rules.json";
  std::string utf16 = "\xff\xfe";
  for (const char c : std::string("{\r\n\"id\": \"one\"\r\n}")) utf16 += {c, '\0'};
  std::ofstream(path, std::ios::binary) << utf16;
  EXPECT_EQ(cli.Run({"placement", "rule", "set", "--file", path}).code, ExitCode::kOk);
  EXPECT_TRUE(cli.steering().rules.contains({"user", "one"}));
  EXPECT_THAT(cli.Run({"placement", "rule", "set", "--file", ::testing::TempDir()}).err,
              HasSubstr("it is a directory"));
}

TEST(PlacementCommandsTest, AWrongRuleIsNamed) {
  for (const auto& [text, complaint] : std::vector<std::pair<std::string, std::string>>{
           {"{}", "needs an \"id\""},
           {"[]", "no placement rule"},
           {"7", "it is a number, not a JSON object"},
           {R"({"id":"a","count":0})", "\"count\" is 0, but must be a whole number from 1 to"},
           {R"({"id":"a","count":3.5})", "\"count\" is 3.5, but must be a whole number"},
           {R"({"id":"a","count":"3"})", "\"count\" is a string"},
           {R"({"id":"a","colour":"red"})", "no member \"colour\""},
           {R"({"id":"a","constraints":"region=eu"})",
            "\"constraints\" is a string, but must be a list of strings"},
           {R"({"id":"a","constraints":[1]})", "\"constraints\" must be a list of strings"},
           {R"({"id":"a","location_labels":{}})", "\"location_labels\" is an object"},
           {R"({"id":"a","override":"yes"})", "\"override\" is a string"},
           {R"({"id":"a","group":null})", "\"group\" is null"},
           {R"({"id":"a","id":"b"})", "\"id\" is given twice"},
           {R"([{"id":"a"},{"id":7}])", "rule 2: \"id\" is 7"},
           {R"({"rules":"a"})", "\"rules\" must be a list"},
           {R"({"rules":[{"id":"a"}],"more":1})", "the only JSON member"},
           {R"({"id":"a","role":"king"})", "no role 'king'"},
           {R"({"id":"a","constraints":["=x"]})", "'=x' is not a constraint"},
           {R"({"id":"a","constraints":["zone="]})", "'zone=' is not a constraint"}}) {
    const auto rules = ParseRules(text);
    ASSERT_FALSE(rules.ok()) << text;
    EXPECT_THAT(rules.status().ToString(), HasSubstr(complaint));
  }
}

}  // namespace
}  // namespace flotilla::cli
