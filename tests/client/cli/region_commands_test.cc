// `flotilla region split` and `region list`, `store drain`, and stores by their addresses.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RegionCommandsTest : public ::testing::Test {
 protected:
  std::vector<std::string> Starts(std::vector<std::string> options = {}) {
    options.insert(options.begin(), {"region", "list"});
    std::vector<std::string> starts;
    const Json list = cli_.RunJson(options);
    for (const Json& region : list.at("regions")) starts.push_back(region.at("start_key"));
    return starts;
  }
  void Fill(const std::string& prefix, int count) {
    std::string rows;
    for (int i = 0; i < count; ++i) absl::StrAppend(&rows, prefix, 10'000 + i, "\tv\n");
    ASSERT_EQ(cli_.Run({"kv", "load", "-"}, rows).code, ExitCode::kOk);
  }
  std::string IdAt(const std::string& key) {
    return std::to_string(cli_.cluster().region_of(key).id());
  }
  std::string AddressOf(int store) {
    std::string address = absl::StrCat("store-", store, ":20160");
    cli_.cluster().MoveStore(store, address);
    return address;
  }

  testing::CliHarness cli_;
};

TEST_F(RegionCommandsTest, ARegionIsHalvedByItsOwnKeys) {
  Fill("a", 100);
  Fill("n", 10'000);
  cli_.cluster().Split("m");
  const testing::CliResult result = cli_.Run({"region", "split", "--id", IdAt("n")});
  EXPECT_THAT(result.out, ::testing::Not(HasSubstr("?")));
  EXPECT_THAT(Starts(), ElementsAre("", "m", "n15000")) << result.err;
}

TEST_F(RegionCommandsTest, APrefixIsCutByItsKeysOrByAnAlphabet) {
  Fill("a/", 90);
  Fill("b/", 500);
  EXPECT_EQ(cli_.Run({"region", "split", "--prefix", "a/", "--parts", "3"}).code, ExitCode::kOk);
  EXPECT_THAT(cli_.Run({"region", "split", "--prefix", "c/"}).err, HasSubstr("--alphabet"));
  cli_.Run({"region", "split", "--prefix", "c/", "--parts", "4", "--alphabet", "980-7"});
  EXPECT_THAT(cli_.Run({"region", "split", "--prefix", "d/", "--alphabet", "äö"}).err,
              HasSubstr("takes single bytes"));
  EXPECT_THAT(Starts(), ElementsAre("", "a/10030", "a/10060", "c/25", "c/5", "c/75"));
}

TEST_F(RegionCommandsTest, ANumberIsNeverMisreadInSilence) {
  cli_.cluster().Split("m");
  const std::string id = IdAt("t");
  EXPECT_THAT(cli_.Run({"region", "split", id, "--key", "c"}).err,
              HasSubstr("does not hold the key"));
  EXPECT_EQ(cli_.Run({"region", "split", id, "--key", "t"}).code, ExitCode::kOk);
  EXPECT_THAT(Starts(), ElementsAre("", "m", "t"));
  // Released uses take it as a key.
  const testing::CliResult alone = cli_.Run({"region", "split", id});
  EXPECT_EQ(alone.code, ExitCode::kOk);
  EXPECT_THAT(alone.err, HasSubstr("was taken as a key. To split region " + id + ", use --id"));
  EXPECT_EQ(cli_.Run({"region", "split", "999999"}).err, "");
  EXPECT_THAT(Starts(), ElementsAre("", id, "999999", "m", "t"));
  EXPECT_EQ(cli_.Run({"region", "split", "x", "--parts", "3"}).code, ExitCode::kUsage);
}

TEST_F(RegionCommandsTest, PartsWithoutAPrefixCutTheWholeKeyspace) {
  EXPECT_EQ(cli_.Run({"region", "split", "--parts", "2", "--alphabet", "ab"}).code, ExitCode::kOk);
  EXPECT_THAT(Starts(), ElementsAre("", "b"));
}

TEST_F(RegionCommandsTest, TheListSelectsByStorePrefixAndState) {
  cli_.cluster().AddStore(4);
  for (const char* key : {"f", "m", "t"}) cli_.cluster().Split(key);
  for (const char* key : {"m", "t"}) {
    ASSERT_EQ(
        cli_.Run({"region", "move", IdAt(key), "--from", AddressOf(2), "--to", AddressOf(4)}).code,
        ExitCode::kOk);
  }
  cli_.cluster().SetCatchingUp(cli_.cluster().region_of("f").id(), true);
  EXPECT_THAT(Starts({"--store", AddressOf(4)}), ElementsAre("m", "t"));
  EXPECT_THAT(Starts({"--prefix", "n"}), ElementsAre("m"));
  EXPECT_THAT(Starts({"--state", "pending"}), ElementsAre("f"));
  EXPECT_THAT(Starts({"--state", "down"}), ElementsAre());
  EXPECT_THAT(Starts({"--state", "healthy", "--store", "2"}), ElementsAre(""));
  EXPECT_TRUE(cli_.RunJson({"region", "list", "--store", "4", "--limit", "1"}).contains("more"));
  EXPECT_FALSE(cli_.RunJson({"region", "list", "--store", "2", "--limit", "2"}).contains("more"));
  EXPECT_EQ(cli_.Run({"region", "list", "--store", "nowhere:1"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli_.Run({"region", "list", "--store", "99"}).code, ExitCode::kNotFound);
}

TEST_F(RegionCommandsTest, ADrainEndsWhenTheStoreIsEmptyOrNothingMoves) {
  cli_.cluster().AddStore(4);
  EXPECT_EQ(cli_.Run({"store", "drain", "2", "--wait", "2m"}).code, ExitCode::kUnavailable);
  auto& note = *cli_.steering().health.add_placement();
  note.set_cause("blocked");
  note.set_text("the drain of stores 1, 3 cannot go on: store 4 is cordoned");
  for (const int other : {1, 3}) note.add_store_ids(other);
  EXPECT_EQ(cli_.Run({"store", "drain", "2", "--wait", "2m"}).code, ExitCode::kUnavailable);
  note.add_store_ids(2);
  const testing::CliResult stuck = cli_.Run({"store", "drain", AddressOf(2), "--progress"});
  EXPECT_EQ(stuck.code, ExitCode::kFailed);
  EXPECT_THAT(stuck.err, HasSubstr("store 2: 1 of 1 replica left"));
  EXPECT_THAT(
      stuck.err,
      HasSubstr("is cordoned. It keeps weight 0; `flotilla store weight 2 1` fills it again"));
  cli_.processes().on_pause = [this] { cli_.cluster().MovePeer(1, 2, 4); };
  EXPECT_THAT(cli_.Run({"store", "drain", "2"}).out, HasSubstr("store 2 is drained of 1 replica"));
}

TEST_F(RegionCommandsTest, NoStoreHasTheIdZero) {
  EXPECT_EQ(cli_.Run({"store", "show", "0"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli_.RunJson({"store", "show", "http://" + AddressOf(2)}).at("id"), 2);
}

TEST_F(RegionCommandsTest, RemovingTheLastStoreOfAZoneWarns) {
  cli_.cluster().AddStore(4);
  cli_.steering().rules.begin()->second.add_location_labels("zone");
  for (const auto& [id, zone] : {std::pair("1", "a"), {"2", "b"}, {"3", "c"}, {"4", "c"}}) {
    cli_.Run({"store", "label", id, absl::StrCat("zone=", zone)});
    cli_.Run({"store", "weight", id, "1"});
  }
  EXPECT_THAT(cli_.Run({"store", "remove", "1"}).err, HasSubstr("no other store with zone=a"));
  EXPECT_THAT(cli_.Run({"store", "remove", "3"}).err, ::testing::Not(HasSubstr("warning")));
}

}  // namespace
}  // namespace flotilla::cli
