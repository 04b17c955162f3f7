#include "common/base/text_input.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <fstream>
#include <sstream>

namespace flotilla {
namespace {

using std::string_literals::operator""s;
using ::testing::HasSubstr;

absl::StatusOr<std::string> Read(const std::string& bytes) {
  std::istringstream in(bytes);
  return ReadText(&in);
}

// ASCII as UTF-16 has it.
std::string Wide(const std::string& text, bool big_endian) {
  std::string wide;
  for (const char c : text) wide += big_endian ? std::string{'\0', c} : std::string{c, '\0'};
  return wide;
}

TEST(TextInputTest, EveryWayInWhichATextIsSavedReadsTheSame) {
  const std::string text = "key = 1\r\nname = \"x\"\n";
  EXPECT_EQ(*Read(text), text);
  EXPECT_EQ(*Read("\xef\xbb\xbf" + text), text);
  EXPECT_EQ(*Read("\xff\xfe" + Wide(text, false)), text);
  EXPECT_EQ(*Read("\xfe\xff" + Wide(text, true)), text);
  EXPECT_EQ(*Read(Wide(text, false)), text) << "without a mark";
  EXPECT_EQ(*Read(Wide(text, true)), text) << "without a mark";
  EXPECT_EQ(*Read(""), "");
  EXPECT_EQ(*Read("\xef\xbb\xbf"), "");
}

TEST(TextInputTest, ConvertsBeyondAscii) {
  EXPECT_EQ(*Read("\xff\xfe\xfc\0\x3d\xd8\0\xde"s), "\xc3\xbc\xf0\x9f\x98\x80");
  std::istringstream in("M\xfcller");
  TextInput input(&in, {.encoding = "windows-1252"});
  EXPECT_EQ(input.Peek(), "M\xc3\xbcller");
  std::istringstream again("x");
  TextInput unknown(&again, {.encoding = "klingon"});
  EXPECT_EQ(unknown.Peek(), "");
  EXPECT_THAT(unknown.status().ToString(), HasSubstr("'klingon' is not supported"));
}

TEST(TextInputTest, RefusesWhatIsNotWhole) {
  EXPECT_THAT(Read("\xff\xfe"
                   "a"s)
                  .status()
                  .ToString(),
              HasSubstr("ends within a character"));
  EXPECT_THAT(Read("\xff\xfe"
                   "a\0\0\xd8"
                   "b\0"s)
                  .status()
                  .ToString(),
              HasSubstr("invalid in its enc"));
}

TEST(TextInputTest, NamesWhatIsNoText) {
  EXPECT_THAT(Read("\x1f\x8b\x08\0\0"s).status().ToString(), HasSubstr("gzip"));
  EXPECT_THAT(Read("PK\x03\x04\x14\0\x06"s).status().ToString(), HasSubstr("Excel workbook"));
  EXPECT_THAT(Read("\x28\xb5\x2f\xfd$"s).status().ToString(), HasSubstr("zstd"));
  EXPECT_EQ(*Read("PK"), "PK") << "a text may begin so";
}

TEST(TextInputTest, BoundsWhatItHolds) {
  std::istringstream in(std::string(1000, 'x'));
  EXPECT_THAT(ReadText(&in, 999).status().ToString(), HasSubstr("more than 999 bytes"));
}

TEST(TextInputTest, TakesNoMoreThanItIsAskedForByteByByte) {
  std::istringstream in("first\nrest");
  TextInput input(&in, {.chunk_bytes = 1});
  std::string line;
  while (line.find('\n') == line.npos) {
    line += input.Peek().front();
    input.Consume(1);
  }
  EXPECT_EQ(line, "first\n");
  std::string rest;
  in >> rest;
  EXPECT_EQ(rest, "rest");
  std::istringstream wide(Wide("put", false));
  TextInput without_mark(&wide, {.chunk_bytes = 1});
  EXPECT_EQ(without_mark.Peek().front(), 'p');
  without_mark.Consume(1);
  EXPECT_EQ(without_mark.Peek().front(), 'u');
}

TEST(TextInputTest, BinaryDataAreNotTakenForUtf16) {
  for (const std::string& data : {"\0\1abc\tv\n"s, "a\0bcd\tv\n"s}) EXPECT_EQ(*Read(data), data);
}

TEST(TextInputTest, FilesThatCannotBeReadAreNamed) {
  const std::string directory = ::testing::TempDir();
  const std::string path = directory + "/text_input_test.txt";
  std::ofstream(path) << "\xef\xbb\xbftext";
  EXPECT_EQ(*ReadTextFile(path), "text");
  EXPECT_THAT(ReadTextFile(path, 3).status().ToString(), HasSubstr("text_input_test.txt: it has"));
  EXPECT_THAT(ReadTextFile(path + "x").status().ToString(),
              HasSubstr("txtx: cannot be read: No such file"));
  EXPECT_THAT(ReadTextFile(directory).status().ToString(), HasSubstr("it is a directory"));
}

}  // namespace
}  // namespace flotilla
