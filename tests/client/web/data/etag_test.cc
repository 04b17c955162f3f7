#include "client/web/data/etag.h"

#include <gtest/gtest.h>

#include <string>

namespace flotilla::web::data {
namespace {

TEST(ETagTest, TagsStayTheSameInAllReleases) {
  EXPECT_EQ(ETagOf("hello"), "74b07ed397a89e925a9d05d4e0740a68");
}

TEST(ETagTest, ListsMayHaveWeakTagsEmptyElementsAndCommasInQuotes) {
  const TagList list = ParseTagList("If-Match", R"(, "a,b" ,, W/"c",d, "")").value();
  std::string texts;
  for (const TagList::Tag& tag : list.tags) texts += (tag.is_weak ? "weak " : "") + tag.text + "|";
  EXPECT_EQ(texts, "a,b|weak c|d||");
  EXPECT_FALSE(list.is_any);
  EXPECT_TRUE(ParseTagList("If-Match", " * ").value().is_any);
}

TEST(ETagTest, MalformedListsAreRefused) {
  for (const char* text : {"", " , ", R"("open)", R"("a""b")", R"(a"b)", R"(*, "a")", "W/", "a*"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(ParseTagList("If-Match", text).status())) << text;
  }
}

TEST(ETagTest, RepeatedHeadersAreOneList) {
  const std::string value = "v";
  http::Message request;
  request.headers = {{"if-none-match", "other"}, {"if-none-match", ETagOf(value)}};
  EXPECT_EQ(PreconditionsOf(request).value().Evaluate(&value),
            Preconditions::Result::kIfNoneMatchFails);
}

}  // namespace
}  // namespace flotilla::web::data
