// Data sets as people have them: files from other systems, backups that must not be lost, keys that
// expire.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using ::testing::AllOf;
using testing::CliHarness;
using testing::CliResult;
using ::testing::HasSubstr;

class LoadDumpTest : public ::testing::Test {
 protected:
  LoadDumpTest() : directory_(fmt::format("{}flotilla_load_{}", ::testing::TempDir(), getpid())) {
    std::filesystem::create_directories(directory_);
  }
  ~LoadDumpTest() override { std::filesystem::remove_all(directory_); }

  std::string Write(const std::string& name, const std::string& text) const {
    std::ofstream(directory_ + "/" + name, std::ios::binary) << text;
    return directory_ + "/" + name;
  }
  static std::string Read(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    return std::string(std::istreambuf_iterator<char>(file), {});
  }

  // Loads a file into an empty cluster. Returns its pairs as "a=1 b=2", else what was wrong.
  std::string Load(const std::string& name, const std::string& text,
                   std::vector<std::string> words = {}) {
    CliHarness cli;
    words.insert(words.begin(), {"kv", "load", Write(name, text)});
    const CliResult result = cli.Run(words);
    messages_ = result.err;
    std::string pairs;
    for (const auto& [key, entry] : cli.cluster().entries()) {
      pairs += fmt::format("{}{}={}", pairs.empty() ? "" : " ", key.substr(4), entry.value);
      if (entry.ttl_seconds > 0) pairs += fmt::format("/{}s", entry.ttl_seconds);
    }
    EXPECT_TRUE(result.code == ExitCode::kOk || pairs.empty()) << text;
    return result.code == ExitCode::kOk ? pairs : result.err;
  }

  const std::string directory_;
  std::string messages_;  // Of the latest Load.
  CliHarness cli_;
};

TEST_F(LoadDumpTest, AFileIsCheckedToItsEndBeforeAnythingIsWritten) {
  std::string text;
  for (int i = 0; i < 100'000; ++i) text += fmt::format("{}\t{}\n", i, std::string(100, 'x'));
  const std::string path = Write("late.tsv", text + "no tab\n");
  const CliResult result = cli_.Run({"kv", "load", path});
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("late.tsv: line 100001: there is no tab"));
  EXPECT_TRUE(cli_.cluster().entries().empty());

  const CliResult streamed = cli_.Run({"kv", "load", "-"}, text + "no tab\n");
  EXPECT_EQ(streamed.code, ExitCode::kFailed);
  EXPECT_THAT(streamed.err, AllOf(HasSubstr("line 100001: there is no tab between"),
                                  HasSubstr("; 100,000 records written before")));
  EXPECT_EQ(cli_.cluster().entries().size(), 100'000u);
}

TEST_F(LoadDumpTest, ALargeSortedInputGoesInBulkUnlessTheConnectionIsSlow) {
  std::string text;
  for (int i = 0; i < 13'000; ++i) text += fmt::format("{:05}\t{}\n", i, std::string(1000, 'x'));
  const auto requests_of_load = [&](std::chrono::seconds first_answer) {
    CliHarness cli;
    client::testing::Script delay;
    delay.before = [&] { cli.clock().Advance(first_answer); };
    cli.cluster().AddScript(0, delay);
    EXPECT_EQ(cli.Run({"kv", "load", "--batches", "1", "-"}, text).code, ExitCode::kOk);
    EXPECT_EQ(cli.cluster().entries().size(), 13'000u);
    return cli.cluster().requests().size();
  };
  EXPECT_LT(requests_of_load(std::chrono::seconds(0)), 30u);
  EXPECT_GT(requests_of_load(std::chrono::seconds(10)), 90u);
}

TEST_F(LoadDumpTest, WhatIsNoRecordIsRefusedByReason) {
  for (const auto& [text, complaint] : std::vector<std::pair<std::string, std::string>>{
           {"\x1f\x8b\x08 packed", "compressed by gzip"},
           {std::string("PK\x03\x04"), "Excel workbook"},
           {"a\t1\n\t2\n", "line 2: the key is empty"},
           {"a\t1\n" + std::string(9000, 'k') + "\t2\n", "line 2: the key is 9000 bytes"},
           {"a\t1\nb\t\\q\n", "line 2: '\\q' is not an escape"}}) {
    const CliResult result = cli_.Run({"kv", "load", Write("wrong.tsv", text)});
    EXPECT_EQ(result.code, ExitCode::kFailed);
    EXPECT_THAT(result.err, AllOf(HasSubstr("wrong.tsv"), HasSubstr(complaint)));
  }
  EXPECT_THAT(cli_.Run({"kv", "load", directory_}).err, HasSubstr("it is a directory"));
  EXPECT_TRUE(cli_.cluster().entries().empty());
}

TEST_F(LoadDumpTest, AWindowsFileLoadsLikeACleanOne) {
  const std::string path = Write("d.tsv", "\xef\xbb\xbfuser:1\tAnna\r\nuser:2\tBert\r\n");
  EXPECT_EQ(cli_.Run({"kv", "load", path, "--verify"}).code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "dump"}).out, "user:1\tAnna\nuser:2\tBert\n");
}

TEST_F(LoadDumpTest, TheFormatIsInferred) {
  for (const char* text : {"a\t1\nb\t2\n", "b\t2\r\na\t1\r\n",
                           "{\"key\":\"a\",\"value\":1}\n{\"key\":\"b\",\"value\":2}\n"}) {
    for (const char* name : {"data", "data.txt", "data.tsv", "data.CSV", "data.json"}) {
      EXPECT_EQ(Load(name, text), "a=1 b=2") << name << text;
    }
  }
  for (const char* text : {"a,1\nb,2\n", "\nvalue;key\n1;a\n2;b\n", "sep=|\na|1\nb|2\n"}) {
    for (const char* name : {"data", "data.csv"}) EXPECT_EQ(Load(name, text), "a=1 b=2") << text;
  }
  EXPECT_EQ(Load("Packages", "Package: a\nDepends: b, c\n"), "a=Package: a\nDepends: b, c\n");
  EXPECT_EQ(Load("sheet.txt", "key\tvalue\r\na\t\"x \"\"y\"\"\"\r\n"), "a=x \"y\"");
  EXPECT_EQ(Load("data.csv", "b,x\ty\na,1\n"), "a=1 b=x\ty");
  EXPECT_EQ(Load("data.tsv", "key;value\na;1\n"), "a=1");
  EXPECT_THAT(Load("d", "key\tvalue\na\t\"x\ny\tz\"\n"), HasSubstr("pass --format csv"));
  EXPECT_THAT(Load("names.tsv", "Smith, John\n"), HasSubstr("there is no tab"));
  EXPECT_THAT(Load("list", "[{\"key\":\"a\",\n"), HasSubstr("a JSON array begins here"));
  EXPECT_EQ(Load("data.jsonl", "sep=,\na,x\ty\n", {"--format", "csv"}), "a=x\ty");
  EXPECT_EQ(cli_.RunJson({"kv", "load", "-"}, ExitCode::kOk, "a;1\n").at("format"), "csv");
}

TEST_F(LoadDumpTest, ColumnsAreReadByTheirHeader) {
  for (const char* text :
       {"key\tvalue\na\t1\n", "Value\tKey\n1\ta\n", "a\t1\t\t\n", "\tkey\t\tvalue\n\ta\t\t1\n",
        "key\tvalue\tnote\na\t1\t\n", "key\tvalue\na\t0\nkey\tvalue\na\t1\n"}) {
    EXPECT_EQ(Load("d", text), "a=1") << text;
    EXPECT_EQ(Load("d", text, {"--format", "tsv"}), "a=1") << text;
    EXPECT_EQ(Load("d", text, {"--format", "csv"}), "a=1") << text;
  }
  EXPECT_EQ(Load("d", "ttl_seconds,key,value\n60,a,1\n,b,2\n"), "a=1/60s b=2");
  EXPECT_EQ(Load("d", "value,sku\n1,a\n", {"--header"}), "a=1");
  EXPECT_EQ(Load("d", "key,value\na,1\n", {"--no-header"}), "a=1 key=value");
  EXPECT_EQ(Load("d", "id,key,value\n7,a,1\n", {"--ignore-extra"}), "a=1");
}

TEST_F(LoadDumpTest, ExtraColumnsAndMembersAreDroppedOnlyOnDemand) {
  for (const char* text : {"a\t1\tchecked\n", "a,1,checked\n", "key\tvalue\tnote\na\t1\tx\n",
                           R"({"key":"a","value":"1","ttl":60})"}) {
    EXPECT_THAT(Load("d", text), HasSubstr("--ignore-extra"));
    EXPECT_EQ(Load("d", text, {"--ignore-extra"}), "a=1");
  }
  EXPECT_THAT(Load("d", "a\t\t1\n"), HasSubstr("field 3 is neither the key nor the value"));
  EXPECT_THAT(Load("d", "key,value,ttl_seconds\na,1,soon\n"), HasSubstr("must be a whole number"));
}

TEST_F(LoadDumpTest, AnAmbiguousFirstRowIsRefusedUntilAFlagDecides) {
  // A dump of these two pairs has the same bytes.
  const std::string sorted = "key\tvalue\nuser\tAnn\n";
  EXPECT_THAT(Load("d", sorted), HasSubstr("line 1: it may be a header or a record"));
  EXPECT_EQ(Load("d", sorted, {"--header"}), "user=Ann");
  EXPECT_EQ(Load("d", sorted, {"--no-header"}), "key=value user=Ann");
  for (const char* text :
       {"id,name\na,1\n", "sku,price\na,1\n", "sku,price_2026\na,1\n", "Part name;Größe\r\na;1\r\n",
        "sku\tunit_price\na\t1\n", "\"sku\",\"price\"\na,1\n", "Order #,Total\na,1\n",
        "Name,Unit Price ($)\na,1\n\n"}) {
    EXPECT_THAT(Load("d", text), AllOf(HasSubstr("line 1: it may be a header or a record"),
                                       HasSubstr("--header"), HasSubstr("--no-header")));
    EXPECT_EQ(Load("d", text, {"--header"}), "a=1") << text;
  }
  EXPECT_THAT(Load("d", "sep=;\nNo.;Amount (EUR)\na;1\n"), HasSubstr("line 2: it may be a header"));
  EXPECT_THAT(Load("d", "pear,green\napple,red\n"), HasSubstr("--no-header"));
  EXPECT_EQ(Load("d", "pear,green\napple,red\n", {"--no-header"}), "apple=red pear=green");
  EXPECT_THAT(Load("d", "Price list,\na,1\n"), HasSubstr("if it is a title, delete it"));
  EXPECT_EQ(Load("d", "pear,green\n"), "pear=green");
  EXPECT_EQ(Load("d", "user:2,Bo\nuser:1,Al\n"), "user:1=Al user:2=Bo");
  EXPECT_EQ(messages_, "");
  EXPECT_EQ(Load("d", "id\tprice\nsku1\t3\n"), "id=price sku1=3");
  EXPECT_THAT(messages_, HasSubstr("line 1: it was read as a record, as in a dump; pass --header"));
  EXPECT_EQ(Load("d", "ab\tcd\n61\t62\n", {"--hex"}), "a=b \xab=\xcd");
}

TEST_F(LoadDumpTest, AHeaderBelowTheFirstRowIsRefused) {
  for (const char* text : {"May\t2024\nvalue\tkey\n1\ta\n", "May 2024,\nkey,value\na,1\n",
                           "May 2024,\nsku,price\na,1\n"}) {
    EXPECT_THAT(Load("d", text), HasSubstr("line 2: it may be a header or a record"));
  }
  EXPECT_THAT(Load("d", "a,1\nkey,value\n"), HasSubstr("line 2: it may be a header or a record"));
  EXPECT_EQ(Load("d", "a,1\nkey,value\n", {"--no-header"}), "a=1 key=value");
}

TEST_F(LoadDumpTest, AnUncertainSeparatorIsRefused) {
  EXPECT_THAT(Load("d", "1,5;tea\n"), HasSubstr("name the separator"));
  EXPECT_EQ(Load("d", "sep=;\n1,5;tea\n"), "1,5=tea");
}

TEST_F(LoadDumpTest, DumpsOfEarlierReleasesLoadUnderAnyName) {
  for (const char* name : {"d", "d.csv", "d.jsonl"}) {
    EXPECT_EQ(Load(name, "key\tvalue\n"), "key=value");
    EXPECT_EQ(Load(name, "a\t\nkey\tvalue\n"), "a= key=value");
    EXPECT_EQ(Load(name, "id\tname\nz\t\"a,b\"\n"), "id=name z=\"a,b\"");
    EXPECT_EQ(Load(name, "a,b\tc\\td\n"), "a,b=c\td");
    EXPECT_EQ(Load(name, "{\"key\":\"a\",\"value\":1}\t\n"), "{\"key\":\"a\",\"value\":1}=");
    EXPECT_EQ(Load(name, "BZh91AY&SY\t1\n"), "BZh91AY&SY=1");
    EXPECT_EQ(Load(name, "\\x42Zh91AY&SY\t1\n"), "BZh91AY&SY=1");
    EXPECT_EQ(Load(name, "Package: a\t1\n"), "Package: a=1");
    EXPECT_EQ(Load(name, "a\t1\t2\t\n", {"--literal"}), "a=1\t2\t");
  }
}

TEST_F(LoadDumpTest, ADumpIsNeverTakenForASheet) {
  cli_.Run({"kv", "put", "key", "value"});
  EXPECT_EQ(cli_.Run({"kv", "dump"}).out, "key\tvalue\n");
  cli_.Run({"kv", "put", "user", "\"a\"\"b\""});
  cli_.cluster().Split("l");
  EXPECT_EQ(Load("d", cli_.Run({"kv", "dump"}).out), "key=value user=\"a\"\"b\"");
}

TEST_F(LoadDumpTest, OptionsOfOtherFormatsAreRefused) {
  EXPECT_THAT(Load("d", "a\t1\n", {"--key", "Id"}), HasSubstr("--key does not apply to tsv"));
  EXPECT_THAT(Load("d", R"({"key":"a","value":1})", {"--header"}), HasSubstr("not apply to jsonl"));
  EXPECT_EQ(Load("d", R"({"key":"6b","value":"76"})", {"--hex"}), "6b=76");
  EXPECT_THAT(messages_, HasSubstr("read as text despite --hex"));
  for (const char* option : {"--hex", "--no-header", "--ignore-extra"}) {
    EXPECT_THAT(Load("d", "Package: a\n", {option}), HasSubstr("does not apply to deb822"));
  }
}

TEST_F(LoadDumpTest, TheTimeToLiveGoesThroughEveryDump) {
  cli_.Run({"kv", "put", "eternal", "1"});
  cli_.Run({"kv", "put", "session", "2", "--ttl", "600"});
  const CliResult dump = cli_.Run({"kv", "dump", "--format", "jsonl"});
  EXPECT_EQ(dump.out,
            "{\"key\":\"eternal\",\"value\":\"1\"}\n"
            "{\"key\":\"session\",\"value\":\"2\",\"ttl_seconds\":600}\n");
  EXPECT_EQ(dump.err, "");
  const CliResult tsv = cli_.Run({"kv", "dump"});
  EXPECT_EQ(tsv.out, "eternal\t1\nsession\t2\tttl_seconds=600\n");
  for (const char* option : {"--unary", "--json", "--hex", "--literal"}) {
    const std::string text = cli_.Run({"kv", "dump", option}).out;
    EXPECT_EQ(cli_.Run({"kv", "delete", "--all"}).out, "deleted 2 keys\n");
    EXPECT_EQ(cli_.Run({"kv", "load", "-", "--verify", option}, text).err, "") << option;
    EXPECT_EQ(cli_.Run({"kv", "dump"}).out, tsv.out) << option;
  }
  EXPECT_THAT(cli_.Run({"kv", "dump", "--output", "/dev/null/d.csv"}).err,
              HasSubstr("cannot be csv"));
}

TEST_F(LoadDumpTest, AValueIsNotTakenForATimeToLive) {
  EXPECT_EQ(Load("d", "a\tttl_seconds=5\n"), "a=ttl_seconds=5");
  cli_.Run({"kv", "put", "b", "1\\tttl_seconds=5"});
  EXPECT_NE(cli_.Run({"kv", "dump", "--literal"}).code, ExitCode::kOk);
}

TEST_F(LoadDumpTest, ADumpTakesNoRequestAKey) {
  std::string text;
  for (int i = 0; i < 2000; ++i) text += fmt::format("{:04}\tv\n", i);
  cli_.Run({"kv", "load", "-"}, text);
  cli_.cluster().ClearRequests();
  EXPECT_EQ(cli_.Run({"kv", "dump"}).out, text);
  EXPECT_LT(cli_.cluster().requests().size(), 20u);
}

TEST_F(LoadDumpTest, WhateverIsStoredComesBackFromADump) {
  for (const std::string bytes : {"\xef\xbb\xbfkey", " ", "PK\x03\x04", "\"quoted\"", "#",
                                  "{\"a\":\"\\n\"}", "a\rb", "\xff"}) {
    const std::string hex = toolkit::ToField(bytes, toolkit::ByteForm::kHex);
    ASSERT_EQ(cli_.Run({"kv", "put", hex, hex, "--hex"}).code, ExitCode::kOk);
  }
  ASSERT_EQ(cli_.Run({"kv", "put", " ", ""}).code, ExitCode::kOk);
  const std::string before = cli_.RunJson({"kv", "scan"}).dump();
  for (const char* format : {"tsv", "jsonl"}) {
    const CliResult dump = cli_.Run({"kv", "dump", "--format", format});
    cli_.Run({"kv", "delete", "--all"});
    EXPECT_EQ(cli_.Run({"kv", "load", "-", "--format", format}, dump.out).err, "");
    EXPECT_EQ(cli_.RunJson({"kv", "scan"}).dump(), before);
  }
  const CliResult literal = cli_.Run({"kv", "dump", "--literal"});
  EXPECT_EQ(literal.code, ExitCode::kFailed);
  EXPECT_THAT(literal.err, HasSubstr("a\\rb has a tab or a line end"));
}

TEST_F(LoadDumpTest, AFailedDumpLeavesTheLastOneAsItWas) {
  const std::string path = Write("backup.tsv", "the last good backup\n");
  ASSERT_EQ(chmod(path.c_str(), 0640), 0);
  cli_.Run({"kv", "put", "a", "1"});
  for (const uint64_t store : {1, 2, 3}) cli_.cluster().StopStore(store);
  const std::vector<std::string> dump = {"kv", "dump", "--output", path, "--timeout", "50ms"};
  EXPECT_EQ(cli_.Run(dump).code, ExitCode::kUnavailable);
  EXPECT_EQ(Read(path), "the last good backup\n");
  for (const uint64_t store : {1, 2, 3}) cli_.cluster().StartStore(store);
  const CliResult result = cli_.Run({"kv", "dump", "--output", path});
  EXPECT_EQ(result.out, "dumped 1 records to " + path + "\n") << result.err;
  EXPECT_EQ(Read(path), "a\t1\n");
  struct stat info {};
  ASSERT_EQ(stat(path.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0640u);
  EXPECT_FALSE(std::filesystem::exists(path + ".part"));
}

TEST_F(LoadDumpTest, AWriteProtectedFileIsNotReplaced) {
  const std::string path = Write("backup.tsv", "kept\n");
  ASSERT_EQ(chmod(path.c_str(), 0444), 0);
  ASSERT_EQ(chmod(directory_.c_str(), 0777), 0);
  // An administrator may write it.
  constexpr uid_t kNobody = 65534;
  const uid_t user = geteuid();
  ASSERT_EQ(seteuid(user == 0 ? kNobody : user), 0);
  const CliResult result = cli_.Run({"kv", "dump", "--output", path});
  ASSERT_EQ(seteuid(user), 0);
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("cannot write " + path + ": Permission denied"));
  EXPECT_EQ(Read(path), "kept\n");
}

TEST_F(LoadDumpTest, ADumpGoesWhereItIsSent) {
  cli_.Run({"kv", "put", "a", "1"});
  const std::string target = Write("target", "old");
  const std::string link = directory_ + "/link";
  std::filesystem::create_symlink("target", link);
  EXPECT_EQ(cli_.Run({"kv", "dump", "--output", link}).code, ExitCode::kOk);
  EXPECT_TRUE(std::filesystem::is_symlink(link));
  EXPECT_EQ(Read(target), "a\t1\n");
  const std::string early = directory_ + "/early";
  std::filesystem::create_symlink("not-there-yet", early);
  EXPECT_EQ(cli_.Run({"kv", "dump", "--output", early}).code, ExitCode::kOk);
  EXPECT_TRUE(std::filesystem::is_symlink(early));
  EXPECT_EQ(Read(directory_ + "/not-there-yet"), "a\t1\n");
  EXPECT_EQ(cli_.Run({"kv", "dump", "--output", "/dev/null"}).code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "dump", "--output", "-"}).out, "a\t1\n");
  const CliResult full = cli_.Run({"kv", "dump", "--output", "/dev/full"});
  EXPECT_EQ(full.code, ExitCode::kFailed);
  EXPECT_THAT(full.err, HasSubstr("cannot write /dev/full: No space left on device"));
  EXPECT_THAT(cli_.Run({"kv", "dump", "--output", directory_ + "/none/x"}).err,
              HasSubstr("No such file or directory"));
}

TEST_F(LoadDumpTest, AChecksumSeesSwappedValuesAndNumberedKeys) {
  cli_.Run({"kv", "load", "-"}, "a\t1\nb\t2\n");
  const Json before = cli_.RunJson({"kv", "checksum"});
  EXPECT_EQ(before.dump(), cli_.RunJson({"kv", "checksum", "--read"}).dump());
  cli_.Run({"kv", "load", "-"}, "a\t2\nb\t1\n");
  const Json after = cli_.RunJson({"kv", "checksum"});
  EXPECT_NE(before.at("checksum").get<std::string>(), after.at("checksum").get<std::string>());
  EXPECT_EQ(before.at("crc64_xor").get<std::string>(), after.at("crc64_xor").get<std::string>());
  EXPECT_EQ(after.at("keys").get<int64_t>(), 2);
}

TEST_F(LoadDumpTest, VerifyFindsSwappedValues) {
  client::testing::Script script;
  script.before = [this] {
    cli_.cluster().Spoil("a", "2");
    cli_.cluster().Spoil("b", "1");
  };
  // The look at what is there, the write, and the sum.
  for (int i = 0; i < 2; ++i) cli_.cluster().AddScript(0, client::testing::Script());
  cli_.cluster().AddScript(0, script);
  const CliResult result = cli_.Run({"kv", "load", "-", "--verify"}, "a\t1\nb\t2\n");
  EXPECT_EQ(result.code, ExitCode::kMismatch) << result.out;
}

}  // namespace
}  // namespace flotilla::cli
