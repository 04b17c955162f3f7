#include "client/toolkit/byte_text.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "common/env/random.h"

namespace flotilla::cli {
namespace {

using std::string_literals::operator""s;

TEST(ByteTextTest, WritesWhatPeopleCanRead) {
  EXPECT_EQ(toolkit::ToText("plain gr\xc3\xbc\xc3\x9f"), "plain gr\xc3\xbc\xc3\x9f");
  EXPECT_EQ(toolkit::ToText("a\\b\n\r\t\0\x01\x7f"s), R"(a\\b\n\r\t\0\x01\x7f)");
  EXPECT_EQ(toolkit::ToText("\xff\xc3"), R"(\xff\xc3)") << "not UTF-8";
  EXPECT_EQ(toolkit::ToText("\xed\xa0\x80"), R"(\xed\xa0\x80)") << "a surrogate is not UTF-8";
  EXPECT_EQ(toolkit::ToText("\xc2\x9b"), R"(\xc2\x9b)") << "a terminal takes it for an escape";
  EXPECT_EQ(toolkit::ToText("\x01\xab", toolkit::ByteForm::kHex), "01ab");
}

TEST(ByteTextTest, ReadsWhatItWrites) {
  env::Random random(7);
  for (int i = 0; i < 500; ++i) {
    std::string bytes(random.Uniform(20), '\0');
    for (char& c : bytes) c = static_cast<char>(random.Next());
    for (const toolkit::ByteForm form : {toolkit::ByteForm::kEscaped, toolkit::ByteForm::kHex}) {
      const std::string text = toolkit::ToText(bytes, form);
      EXPECT_EQ(*toolkit::FromText(text, form), bytes);
      EXPECT_TRUE(IsUtf8(text));
    }
    Json json = Json::object();
    toolkit::AddBytes(json, "key", bytes);
    EXPECT_EQ(*toolkit::TakeBytes(*toolkit::ParseJson(toolkit::DumpJson(json)), "key"), bytes);
  }
}

TEST(ByteTextTest, JsonStandsForItselfAndNothingElseDoes) {
  for (const std::string bytes :
       {R"({"a":"\n"})", "{\"a\":\"\n\"}", R"({"a":"\\n"})", "{\n\"a\":\"\\n\"}", R"("\")",
        "\"\x01\"", "\"\xff\"", "\\", "\"\\\\\""}) {
    EXPECT_EQ(*toolkit::FromText(toolkit::ToText(bytes)), bytes) << toolkit::ToText(bytes);
    EXPECT_EQ(*toolkit::FromField(toolkit::ToField(bytes, toolkit::ByteForm::kEscaped),
                                  toolkit::ByteForm::kEscaped),
              bytes);
  }
  EXPECT_EQ(toolkit::ToText(R"({"a":"\n"})"), R"({"a":"\n"})");
  EXPECT_EQ(toolkit::ToField(R"({"a":"\n"})", toolkit::ByteForm::kEscaped), R"({"a":"\\n"})")
      << "as in 0.1.0";
}

TEST(ByteTextTest, RefusesWhatIsNotOfTheForm) {
  for (const char* text : {"\\", "\\q", "\\x", "\\x1", "\\xg0", "a\\"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(toolkit::FromText(text).status())) << text;
  }
  EXPECT_FALSE(toolkit::FromText("abc", toolkit::ByteForm::kHex).ok());
  EXPECT_FALSE(toolkit::FromText("zz", toolkit::ByteForm::kHex).ok());
}

TEST(ByteTextTest, InJsonTheNameSaysTheForm) {
  Json json = Json::object();
  toolkit::AddBytes(json, "a", "text");
  toolkit::AddBytes(json, "b", "\xff");
  toolkit::AddBytes(json, "c", "text", toolkit::ByteForm::kHex);
  EXPECT_EQ(toolkit::DumpJson(json), R"({"a":"text","b_hex":"ff","c_hex":"74657874"})");
  EXPECT_TRUE(absl::IsNotFound(toolkit::TakeBytes(json, "z").status()));
}

}  // namespace
}  // namespace flotilla::cli
