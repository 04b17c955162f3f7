#include "common/http/url.h"

#include <gtest/gtest.h>

#include <string>

namespace flotilla::http {
namespace {

TEST(UrlTest, EscapesAreDecodedOnce) {
  EXPECT_TRUE(CheckEscapes("%2541%00%fF+%2B").ok());
  EXPECT_EQ(PercentDecode("%2541%00%fF+%2B", false), std::string("%41\0\xff++", 7));
  EXPECT_EQ(PercentDecode("+%2B", true), " +");
}

TEST(UrlTest, AllButUnreservedAndKeptCharactersAreEncoded) {
  EXPECT_EQ(PercentEncode("aZ9-._~ /%\xff"), "aZ9-._~%20%2F%25%FF");
  EXPECT_EQ(PercentEncode("a/b+c", "/"), "a/b%2Bc");
}

TEST(UrlTest, AMalformedEscapeIsFoundOrStandsForItself) {
  for (const char* text : {"%", "a%4", "%4g", "%g4", "%-1", "%+1", "%%", "%u0041"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(CheckEscapes(std::string("%41") + text))) << text;
    EXPECT_EQ(PercentDecode(text, false), text);
  }
  EXPECT_EQ(PercentDecode("%%41", false), "%A");
}

TEST(UrlTest, AQueryKeepsItsOrderAndItsRepetitions) {
  const Parameters query = ParseQuery("k=YQ==&&a+%26=b+%3D&flag&k=2&");
  EXPECT_EQ(query, (Parameters{{"k", "YQ=="}, {"a &", "b ="}, {"flag", ""}, {"k", "2"}}));
  EXPECT_EQ(FindParameter(query, "k"), &query[0].second);
  EXPECT_EQ(FindParameter(query, "other"), nullptr);
  EXPECT_TRUE(ParseQuery("").empty());
}

}  // namespace
}  // namespace flotilla::http
