#include "client/toolkit/record_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <sstream>

namespace flotilla::cli {
namespace {

using client::TimedPair;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using std::string_literals::operator""s;

struct ReadAll {
  std::vector<TimedPair> pairs;
  absl::Status status;
};

ReadAll Read(const toolkit::RecordOptions& options, const std::string& text) {
  std::istringstream in(text);
  const auto reader = toolkit::OpenRecords(options, in);
  ReadAll all;
  while (true) {
    auto next = reader->Next();
    if (!next.ok()) {
      all.status = next.status();
      return all;
    }
    if (!next->has_value()) break;
    all.pairs.push_back(**std::move(next));
  }
  EXPECT_EQ(reader->bytes_read(), text.size());
  return all;
}

ReadAll Read(toolkit::RecordFormat format, const std::string& text) {
  return Read({.format = format}, text);
}

TEST(RecordReaderTest, ReadsTsv) {
  const ReadAll all =
      Read(toolkit::RecordFormat::kTsv, "a\t1\nb\\tc\t2\\n\n\nempty\t\r\nlast\tx\\ty");
  ASSERT_TRUE(all.status.ok()) << all.status;
  EXPECT_THAT(all.pairs, ElementsAre(TimedPair{"a", "1"}, TimedPair{"b\tc", "2\n"},
                                     TimedPair{"empty", ""}, TimedPair{"last", "x\ty"}));
}

TEST(RecordReaderTest, NamesTheWrongLine) {
  const ReadAll all = Read(toolkit::RecordFormat::kTsv, "a\t1\nno tab here\n");
  EXPECT_EQ(all.pairs.size(), 1u);
  EXPECT_THAT(all.status.ToString(), HasSubstr("line 2: there is no tab"));
  EXPECT_THAT(Read(toolkit::RecordFormat::kJsonl, "{}\n").status.ToString(), HasSubstr("line 1"));
  EXPECT_THAT(Read(toolkit::RecordFormat::kJsonl, "[]\n").status.ToString(),
              HasSubstr("not a JSON object"));
}

TEST(RecordReaderTest, ReadsJsonl) {
  const ReadAll all = Read(toolkit::RecordFormat::kJsonl,
                           "{\"key\":\"k\",\"value\":\"v\\n\",\"other\":1}\n"
                           "{\"value_hex\":\"ff00\",\"key_hex\":\"01\"}\n");
  ASSERT_TRUE(all.status.ok()) << all.status;
  EXPECT_THAT(all.pairs, ElementsAre(TimedPair{"k", "v\n"}, TimedPair{"\x01", "\xff\0"s}));
}

TEST(RecordReaderTest, ReadsStanzas) {
  const std::string text =
      "\nPackage: 0ad\nVersion: 1\nDescription: a game\n of war\n\n\n"
      "Version: 2\nPackage:  bash \nPackage-Type: deb\n";
  const ReadAll all = Read(toolkit::RecordFormat::kDeb822, text);
  ASSERT_TRUE(all.status.ok()) << all.status;
  EXPECT_THAT(
      all.pairs,
      ElementsAre(TimedPair{"0ad", "Package: 0ad\nVersion: 1\nDescription: a game\n of war\n"},
                  TimedPair{"bash", "Version: 2\nPackage:  bash \nPackage-Type: deb\n"}));
  EXPECT_EQ(Read({toolkit::RecordFormat::kDeb822, "version"}, text).pairs[1].key, "2");
  EXPECT_THAT(Read({toolkit::RecordFormat::kDeb822, "Source"}, text).status.ToString(),
              HasSubstr("no field \"Source:\""));
}

TEST(RecordReaderTest, AValueThatIsNoStringIsStoredAsItIsSpelt) {
  const ReadAll all = Read(toolkit::RecordFormat::kJsonl,
                           "{\"key\":\"a\",\"value\":1.10}\n"
                           "{\"value\": {\"x\" : [1e3, \"\\n\"]} ,\"key\":\"b\"}\n"
                           "{\"key\":\"c\",\"value\":123456789012345678901234567890}\n"
                           "{\"key\":\"big\",\"other\":[1,{\"a\":\",\"}],\"value\" : 1e999 }\n"
                           "{\"key\":\"d\",\"value\":true}\n{\"key\":\"e\",\"value\":null}\n");
  ASSERT_TRUE(all.status.ok()) << all.status;
  EXPECT_THAT(
      all.pairs,
      ElementsAre(TimedPair{"a", "1.10"}, TimedPair{"b", "{\"x\" : [1e3, \"\\n\"]}"},
                  TimedPair{"c", "123456789012345678901234567890"}, TimedPair{"big", "1e999"},
                  TimedPair{"d", "true"}, TimedPair{"e", "null"}));
}

TEST(RecordReaderTest, ATimeToLiveMayBeWrittenWithAPoint) {
  EXPECT_EQ(
      Read(toolkit::RecordFormat::kJsonl, R"({"key":"k","value":"v","ttl_seconds":60.0})").pairs,
      (std::vector<TimedPair>{{"k", "v", 60}}));
}

TEST(RecordReaderTest, MembersOfAnotherTypeAreRefusedByName) {
  for (const auto& [line, complaint] : std::vector<std::pair<std::string, std::string>>{
           {R"({"key":42,"value":"v"})", "\"key\" is 42, but must be a string"},
           {R"({"key":null,"value":"v"})", "\"key\" is null"},
           {R"({"key":"k","value_hex":12})", "\"value_hex\" is 12"},
           {R"({"key":"k","value":1,"value_hex":"00"})", "exclude each other"},
           {R"({"key":"k","key":"l","value":"v"})", "\"key\" is given twice"},
           {R"({"key":"k","value":"v","ttl_seconds":"60"})", "\"ttl_seconds\" is a string"},
           {R"({"key":"k","value":"v","ttl_seconds":-1})", "\"ttl_seconds\" is -1"},
           {R"({"key":"k","value":NaN})", "while parsing value"},
           {R"({"key":"k","value":"v","ttl_seconds":1.5})", "\"ttl_seconds\" is 1.5"},
           {R"({"key":"k","value":"v","ttl_seconds":18446744073709551615})", "must be a whole"},
           {R"([{"key":"k","value":"v"}])", "it is a list, not a JSON object"},
           {"[", "a JSON array begins here"},
           {"{\"key\":\"k\",\"value\":\"\xfc\"}", "not UTF-8"},
       }) {
    EXPECT_THAT(Read(toolkit::RecordFormat::kJsonl, line).status.ToString(),
                AllOf(HasSubstr("line 1: "), HasSubstr(complaint)));
  }
}

TEST(RecordReaderTest, EveryWayInWhichAFileIsSavedReadsTheSame) {
  const std::map<toolkit::RecordFormat, std::string> files = {
      {toolkit::RecordFormat::kTsv, "user:1\tAnna\nuser:2\tBert\n"},
      {toolkit::RecordFormat::kJsonl,
       "{\"key\":\"user:1\",\"value\":\"Anna\"}\n{\"key\":\"user:2\",\"value\":\"Bert\"}\n"},
      {toolkit::RecordFormat::kDeb822, "Package: a\nVersion: 1\n\nPackage: b\nVersion: 2\n"}};
  for (const auto& [format, text] : files) {
    const std::vector<TimedPair> clean = Read(format, text).pairs;
    ASSERT_EQ(clean.size(), 2u);
    std::string crlf;
    std::string cr;
    std::string utf16 = "\xff\xfe";
    for (const char c : text) {
      crlf += c == '\n' ? "\r\n" : std::string(1, c);
      cr += c == '\n' ? '\r' : c;
    }
    for (const char c : crlf) utf16 += {c, '\0'};
    for (const std::string& saved : {crlf, cr, utf16, "\xef\xbb\xbf" + crlf,
                                     text.substr(0, text.size() - 1), text + "\n \n\t\n"}) {
      const ReadAll all = Read(format, saved);
      EXPECT_TRUE(all.status.ok()) << all.status << saved;
      EXPECT_EQ(all.pairs, clean) << saved;
    }
  }
}

TEST(RecordReaderTest, AnEncodingIsNamedNotGuessed) {
  const std::string text = "a\t1\nb\tM\xfcller\n";
  EXPECT_THAT(Read(toolkit::RecordFormat::kTsv, text).status.ToString(),
              AllOf(HasSubstr("line 2"), HasSubstr("--encoding")));
  EXPECT_EQ(Read({.encoding = "windows-1252"}, text).pairs[1].value, "M\xc3\xbcller");
  EXPECT_EQ(Read({.encoding = toolkit::kAnyBytes}, text).pairs[1].value, "M\xfcller");
}

TEST(RecordReaderTest, ReadsWhatASpreadsheetSaves) {
  const std::vector<TimedPair> rows = {
      {"a", R"({"name":"Anna"})"}, {"b", "x, y"}, {"c", "two\nlines"}, {"d", "C:\\new"}};
  for (const char separator : {',', ';', '\t'}) {
    std::string text =
        "key,value\r\n"
        "a,\"{\"\"name\"\":\"\"Anna\"\"}\"\r\n"
        "b,\"x* y\"\r\n\"c\",\"two\r\nlines\"\r\nd,C:\\new\r\n,\r\n";
    for (char& c : text) c = c == ',' ? separator : c == '*' ? ',' : c;
    const ReadAll all = Read(toolkit::RecordFormat::kCsv, text);
    ASSERT_TRUE(all.status.ok()) << all.status;
    EXPECT_EQ(all.pairs, rows) << separator;
  }
  EXPECT_THAT(Read(toolkit::RecordFormat::kCsv, "a,1\nb\n").status.ToString(),
              HasSubstr("line 2: there are 1"));
  EXPECT_THAT(Read(toolkit::RecordFormat::kCsv, "a,\"1\n").status.ToString(),
              HasSubstr("unterminated quote"));
}

TEST(RecordReaderTest, AHeaderNamesTheColumns) {
  const std::vector<TimedPair> rows = {{"a", "1"}, {"b", "x, y"}};
  for (const char* text :
       {"Key,Value\na,1\nb,\"x, y\"\n", "key ,value \na,1\nb,\"x, y\"\n",
        "value,key\n1,a\n\"x, y\",b\n", "key, value\na, 1\nb, \"x, y\"\n",
        "key,value,,\na,1,,\nb,\"x, y\",,\n", "sep=;\nkey;value\na;1\nb;x, y\n"}) {
    const ReadAll all = Read(toolkit::RecordFormat::kCsv, text);
    EXPECT_TRUE(all.status.ok()) << all.status << text;
    EXPECT_EQ(all.pairs, rows) << text;
  }
  EXPECT_THAT(
      Read(toolkit::RecordFormat::kCsv, "Report of 2024,\n,\nkey,value\na,1\n").status.ToString(),
      HasSubstr("line 3: it may be a header or a record"));
  EXPECT_THAT(Read(toolkit::RecordFormat::kCsv, "a,1\nkey,value\n").status.ToString(),
              HasSubstr("--no-header"));
}

TEST(RecordReaderTest, QuotesAndSeparatorsOfCsvAreNotMisread) {
  EXPECT_EQ(Read(toolkit::RecordFormat::kCsv, "Smith, John;1\nAnn;2\n").pairs,
            (std::vector<TimedPair>{{"Smith, John", "1"}, {"Ann", "2"}}));
  EXPECT_EQ(Read(toolkit::RecordFormat::kCsv, "a;5\" disk\n\"b\" ;\"\"\n").pairs,
            (std::vector<TimedPair>{{"a", "5\" disk"}, {"b", ""}}));
  EXPECT_THAT(Read(toolkit::RecordFormat::kCsv, "a,\"Hi\" he said\n").status.ToString(),
              HasSubstr("text follows a closing quote"));
  EXPECT_THAT(Read(toolkit::RecordFormat::kCsv, "a" + std::string(20'000, ',')).status.ToString(),
              HasSubstr("more than 16384 fields"));
}

TEST(RecordReaderTest, StanzasWithoutAnEmptyLineAreNotMerged) {
  EXPECT_THAT(Read(toolkit::RecordFormat::kDeb822, "Package: a\nPackage: b\n").status.ToString(),
              HasSubstr("line 2: the stanza has a second field"));
}

TEST(RecordReaderTest, HexadecimalDigitsAreSoInEveryFormat) {
  EXPECT_EQ(
      Read({.format = toolkit::RecordFormat::kCsv, .form = toolkit::ByteForm::kHex}, "6b,00ff\n")
          .pairs,
      (std::vector<TimedPair>{{"k", "\0\xff"s}}));
  EXPECT_THAT(
      Read({.format = toolkit::RecordFormat::kCsv, .form = toolkit::ByteForm::kHex}, "6b,1\n")
          .status.ToString(),
      HasSubstr("line 1: hex text"));
}

TEST(RecordReaderTest, FilesThatWerePutTogetherKeepNoMarks) {
  const std::string text =
      "\xef\xbb\xbf"
      "a\t1\n";
  EXPECT_EQ(Read(toolkit::RecordFormat::kTsv, text + text).pairs,
            (std::vector<TimedPair>{{"a", "1"}, {"a", "1"}}));
}

TEST(RecordReaderTest, ANulIsStoredOnlyOnDemand) {
  // Russian in UTF-16, without a mark: only the tab and the line's end have a NUL.
  const std::string wide = "\x3a\x04\x3b\x04\t\0\x3a\x04\n\0"s;
  EXPECT_THAT(Read(toolkit::RecordFormat::kTsv, wide).status.ToString(),
              AllOf(HasSubstr("line 1: it has a NUL"), HasSubstr("--encoding")));
  EXPECT_EQ(Read({.encoding = "UTF-16LE"}, wide).pairs,
            (std::vector<TimedPair>{{"\xd0\xba\xd0\xbb", "\xd0\xba"}}));
  // Numbers as keys.
  const std::string binary = "\0\1ab\t1\n\0\2ab\t2\n"s;
  const std::vector<TimedPair> rows = {{"\0\1ab"s, "1"}, {"\0\2ab"s, "2"}};
  EXPECT_EQ(Read({.form = toolkit::ByteForm::kLiteral}, binary).pairs, rows);
  EXPECT_EQ(Read({.encoding = toolkit::kAnyBytes}, binary).pairs, rows);
}

TEST(RecordReaderTest, ASpreadsheetsQuotesAreNotTakenForAPartOfTheValue) {
  const std::string text = "a\t\"x\"\nb\t\"{\"\"c\"\":1}\"\n";
  EXPECT_THAT(Read({.refuses_quotes = true}, text).status.ToString(),
              AllOf(HasSubstr("line 2"), HasSubstr("--format csv")));
  for (const char* quoted : {"\"a\"\t\"b\"\n", "a\t\"b\tc\"\n"}) {
    EXPECT_FALSE(Read({.refuses_quotes = true}, quoted).status.ok()) << quoted;
  }
  EXPECT_EQ(Read(toolkit::RecordFormat::kTsv, text).pairs[1].value, "\"{\"\"c\"\":1}\"");
}

TEST(RecordReaderTest, WritesWhatItReads) {
  const std::vector<TimedPair> pairs = {
      {"a\tb", "\n\\"}, {"\xff", std::string(3, '\0')}, {"k", ""}, {"json", "{\"a\":\"\\n\"}"}};
  for (const toolkit::RecordFormat format :
       {toolkit::RecordFormat::kTsv, toolkit::RecordFormat::kJsonl}) {
    for (const toolkit::ByteForm form : {toolkit::ByteForm::kEscaped, toolkit::ByteForm::kHex}) {
      std::string text;
      for (const TimedPair& pair : pairs) text += toolkit::FormatRecord(format, pair, form);
      EXPECT_EQ(Read({.format = format, .form = form}, text).pairs, pairs);
    }
  }
}

}  // namespace
}  // namespace flotilla::cli
