// TiDB's keys as tables, indexes and rows: the decoder, and the commands that use it.
#include "client/toolkit/tidb_keys.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "client/toolkit/cluster_health.h"
#include "client/toolkit/key_spaces.h"
#include "common/base/coding.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

std::string BytesOfHex(const std::string& hex) {
  return toolkit::FromText(hex, toolkit::ByteForm::kHex).value();
}

std::string KeyOfTable104(const std::string& hex) { return BytesOfHex("748000000000000068" + hex); }
std::string Row17() { return KeyOfTable104("5f728000000000000011"); }

TEST(TidbKeysTest, RowsAndIndexesAreNamed) {
  const std::string index = "5f698000000000000002";
  const std::pair<std::string, std::string> cases[] = {
      {"", ""},
      {"5f72", " rows"},
      {"5f728000000000000011", " row 17"},
      {"5f727fffffffffffffff", " row -1"},
      {"5f72800000000000001100", " row 17 +00"},
      {"5f728000", " row +8000"},
      {"5f72016162630000000000fa038000000000000005", " row ('abc', 5)"},
      {"5f72060402810500000000", " row (1.05)"},
      {"5f69", " indexes"},
      {index, " index 2"},
      {"5f69ffff000000000002", " temporary index 2"},
      {index + "016162630000000000fa038000000000000005", " index 2 ('abc', 5)"},
      {index + "0004ffffffffffffffff00", " index 2 (NULL, 18446744073709551615, NULL)"},
      {index + "0127ff0a0000000000fa", R"( index 2 ('''\xff\n'))"},
      {index + "05bff8000000000000054007ffffffffffff", " index 2 (1.5, -1.5)"},
      {index + "060e04810dfb38d204d2060e047ef204c72dfb2d",
       " index 2 (1234567890.1234, -1234567890.1234)"},
      {index + "06020285", " index 2 (0.05)"},
      {index + "060202ff", " index 2 +060202ff"},
      {index + "078000034630a95dc0", " index 2 ('00:59:59.999000')"},
      {index + "038000000000000005016162", " index 2 (5) +016162"},
  };
  for (const auto& [hex, text] : cases) {
    EXPECT_EQ(toolkit::KeyText(KeyOfTable104(hex)), "table 104" + text) << hex;
  }
}

TEST(TidbKeysTest, MetadataIsNamed) {
  const std::string database = "m" + EncodeMemcomparable("DB:2");
  EXPECT_EQ(toolkit::KeyText(database + BytesOfHex("0000000000000073")), "metadata ('DB:2')");
  EXPECT_EQ(
      toolkit::KeyText(database + BytesOfHex("0000000000000068") + EncodeMemcomparable("Table:9")),
      "metadata ('DB:2', 'Table:9')");
  EXPECT_EQ(toolkit::KeyText(database + BytesOfHex("000000000000006c8000000000000003")),
            "metadata ('DB:2', 3)");
}

TEST(TidbKeysTest, OtherKeysAndOtherFormsStayAsTheyAre) {
  for (const std::string& key :
       {std::string(), std::string("t"), std::string("m"), std::string("tomorrow!"),
        std::string("template1_r12345678"), std::string("mountains/and/valleys/of/the/moon"),
        "m" + EncodeMemcomparable("name") + "12345678", KeyOfTable104("2f6e616d65"),
        BytesOfHex("748000000000000000"), BytesOfHex("74ffffffffffffffff")}) {
    EXPECT_EQ(toolkit::KeyText(key), toolkit::ToText(key));
  }
  EXPECT_EQ(toolkit::KeyText(Row17(), toolkit::ByteForm::kHex),
            "7480000000000000685f728000000000000011");
}

TEST(TidbKeysTest, AKeyThatIsCutAnywhereStillNamesItsTable) {
  const std::string key = KeyOfTable104(
      "5f698000000000000002016162630000000000fa060e04810dfb38d204d205bff8000000000000");
  for (size_t size = KeyOfTable104("5f69").size(); size <= key.size(); ++size) {
    EXPECT_TRUE(toolkit::KeyText(key.substr(0, size)).starts_with("table 104 index")) << size;
  }
}

TEST(TidbKeysTest, RegionsShowThemInTextButNotInJson) {
  testing::CliHarness cli;
  cli.cluster().SplitAt({Row17()});
  EXPECT_NE(cli.Run({"region", "list", "--all"}).out.find(" table 104 row 17 "), std::string::npos);
  const Json regions = cli.RunJson({"region", "list", "--all"}).at("regions");
  EXPECT_EQ(regions.back().at("start_key").get<std::string>(), "raw:" + toolkit::ToText(Row17()));
}

TEST(TidbKeysTest, HotKeysAndPlacesShowThem) {
  const toolkit::HotKey hot{.keyspace = "", .user_key = Row17()};
  EXPECT_TRUE(toolkit::Describe(hot).starts_with("the key table 104 row 17 is hot"));
  const auto place = toolkit::KeySpaces().PlaceOf(EncodeMemcomparable(Row17()));
  EXPECT_EQ(place.label, "table 104 row 17");
  EXPECT_EQ(place.key, toolkit::ToText(Row17()));
  keyspacepb::KeyspaceMeta keyspace;
  keyspace.set_name("DEFAULT");
  const auto range = toolkit::KeySpaces(std::vector{keyspace})
                         .PlainKeysIn({EncodeMemcomparable(Row17()), EncodeMemcomparable("u")});
  EXPECT_EQ(range.value_or(toolkit::KeySpaces::Range()).ToText(),
            R"(plain transactional keys (API V1) from table 104 row 17 up to "u")");
}

}  // namespace
}  // namespace flotilla::cli
