#include "client/toolkit/text_lines.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>
#include <vector>

namespace flotilla::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::vector<std::string> LinesOf(const std::string& text, size_t chunk_bytes) {
  std::istringstream in(text);
  toolkit::TextLines lines(&in, {.chunk_bytes = chunk_bytes});
  std::vector<std::string> all;
  for (std::string line; lines.Next(line);) all.push_back(line);
  EXPECT_TRUE(lines.status().ok()) << lines.status();
  EXPECT_EQ(lines.source_bytes(), text.size());
  return all;
}

TEST(TextLinesTest, EndAsOnAnySystem) {
  for (const size_t chunk : {1, 2, 3, 4096}) {
    EXPECT_THAT(LinesOf("a\nb\n", chunk), ElementsAre("a", "b"));
    EXPECT_THAT(LinesOf("a\r\nb\r\n", chunk), ElementsAre("a", "b"));
    EXPECT_THAT(LinesOf("a\rb\r", chunk), ElementsAre("a", "b"));
    EXPECT_THAT(LinesOf("a\r\nb\nc", chunk), ElementsAre("a", "b", "c"));
    EXPECT_THAT(LinesOf("a\rb\nc\r\nd", chunk), ElementsAre("a", "b", "c", "d"));
    EXPECT_THAT(LinesOf("\n\na", chunk), ElementsAre("", "", "a"));
  }
  EXPECT_THAT(LinesOf("a\nb\rc\n", 4096), ElementsAre("a", "b\rc")) << "a part of the line";
}

TEST(TextLinesTest, NamesTheLineWhereTheInputBreaks) {
  std::istringstream in(
      std::string("\xff\xfe"
                  "a\0\n\0b",
                  7));
  toolkit::TextLines lines(&in, {});
  std::string line;
  EXPECT_TRUE(lines.Next(line));
  EXPECT_EQ(line, "a");
  EXPECT_FALSE(lines.Next(line));
  EXPECT_THAT(lines.status().ToString(), HasSubstr("line 2: the text ends within a character"));
}

}  // namespace
}  // namespace flotilla::cli
