#include "pd/http/json_body.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/pd/http/http_fixture.h"

namespace flotilla::pd {
namespace {

absl::StatusOr<uint64_t> IdFrom(const std::string& number) {
  return JsonBody::Parse(R"({"id":)" + number + "}")->Id("id");
}

TEST(JsonBodyTest, IdsAreExactUpTo64Bits) {
  EXPECT_EQ(IdFrom("9007199254740993").value_or(0), 9007199254740993u);
  EXPECT_EQ(IdFrom("18446744073709551615").value_or(0), UINT64_MAX);
  EXPECT_EQ(IdFrom("60.0").value_or(0), 60u);
  EXPECT_EQ(IdFrom("1e3").value_or(0), 1000u);
  for (const char* bad :
       {"-1", "1.5", "18446744073709551616", "9007199254740993.0", "1e999", "\"1\"", "true"}) {
    EXPECT_EQ(IdFrom(bad).status().message(),
              R"(field "id" should be a whole number from 0 to 2^64 - 1)")
        << bad;
  }
}

TEST(JsonBodyTest, ValuesOfOptionsKeepTheirDigits) {
  for (const char* text : {"9007199254740993", "-9007199254740993", "0.25", "true"}) {
    EXPECT_EQ(TextOf(*ParseJson(text)), text);
  }
  EXPECT_EQ(TextOf(*ParseJson("4.0")), "4");
  EXPECT_EQ(TextOf(*ParseJson(R"("1h")")), "1h");
  for (const char* text : {"null", "[1]", "{}"}) EXPECT_EQ(TextOf(*ParseJson(text)), std::nullopt);
}

using JsonRequestTest = HttpFixture;

TEST_F(JsonRequestTest, ABadBodyIsRefusedWithItsCause) {
  const std::pair<std::string, std::string> cases[] = {
      {"", "unexpected end of input"},
      {R"({"zone":})", "JSON, at byte 8"},
      {R"({"zone":"a"} 1)", "expected end of input"},
      {"{\"zone\":\"\xff\"}", "ill-formed UTF-8"},
      {R"({"zone":"a","zone":"b"})", "is given twice"},
      {"[]", "expected a JSON object"},
      {std::string(50'000, '['), "nested deeper than 256"}};
  for (const auto& [body, cause] : cases) {
    EXPECT_THAT(Post("/store/1/label", body),
                testing::AllOf(testing::StartsWith("400 "), testing::HasSubstr(cause)));
  }
}

TEST_F(JsonRequestTest, NumbersAreNeitherRoundedNorWrapped) {
  EXPECT_THAT(Post("/operators", R"({"name":"scatter-region","region_id":9007199254740993})"),
              testing::HasSubstr("9007199254740993"));
  EXPECT_THAT(Post("/regions/scatter", R"({"regions_id":[2.5]})"),
              testing::HasSubstr("should be a list of ids"));
  EXPECT_THAT(Post("/config/region-label/rule",
                   R"({"id":"a","rule_type":"key-range","index":9223372036854775808})"),
              testing::HasSubstr("is above 2^63 - 1"));
}

}  // namespace
}  // namespace flotilla::pd
