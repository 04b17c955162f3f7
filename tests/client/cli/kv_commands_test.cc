// What `flotilla kv` says and ends with.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>

#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using testing::CliHarness;
using testing::CliResult;
using ::testing::HasSubstr;

class KvCommandsTest : public ::testing::Test {
 protected:
  void Put(const std::string& key, const std::string& value) {
    ASSERT_EQ(cli_.Run({"kv", "put", key, value}).code, ExitCode::kOk);
  }
  void LoadNumbers(int count) {
    std::string lines;
    for (int i = 0; i < count; ++i) lines += fmt::format("{:06}\tvalue {}\n", i, i);
    ASSERT_EQ(cli_.Run({"kv", "load", "-"}, lines).code, ExitCode::kOk);
  }
  CliHarness cli_;
};

TEST_F(KvCommandsTest, PutAndGet) {
  Put("k", "value");
  const CliResult result = cli_.Run({"kv", "get", "k"});
  EXPECT_EQ(result.code, ExitCode::kOk);
  EXPECT_EQ(result.out, "value\n");
  EXPECT_EQ(cli_.Run({"kv", "get", "k", "--raw"}).out, "value");
  EXPECT_EQ(cli_.RunJson({"kv", "get", "k"}).dump(), R"({"key":"k","found":true,"value":"value"})");
  EXPECT_EQ(cli_.RunJson({"kv", "put", "k", "x"}).dump(), R"({"key":"k","written":true})");
}

TEST_F(KvCommandsTest, AMissingKeyIsNotFound) {
  const CliResult result = cli_.Run({"kv", "get", "nothing"});
  EXPECT_EQ(result.code, ExitCode::kNotFound);
  EXPECT_EQ(result.out, "");
  EXPECT_THAT(result.err, HasSubstr("there is no key nothing"));
  EXPECT_EQ(cli_.RunJson({"kv", "get", "nothing"}, ExitCode::kNotFound).dump(),
            R"({"key":"nothing","found":false})");
}

TEST_F(KvCommandsTest, KeysAndValuesAreAnyBytes) {
  Put(R"(\x00\xff)", R"(a\nb\\)");
  EXPECT_EQ(cli_.Run({"kv", "get", "00ff", "--hex"}).out, "610a625c\n");
  EXPECT_EQ(cli_.Run({"kv", "get", R"(\0\xff)"}).out, "a\\nb\\\\\n");
  EXPECT_EQ(cli_.RunJson({"kv", "get", R"(\0\xff)"}).dump(),
            R"({"key_hex":"00ff","found":true,"value":"a\nb\\"})");
  const CliResult wrong = cli_.Run({"kv", "get", R"(\q)"});
  EXPECT_EQ(wrong.code, ExitCode::kFailed);
  EXPECT_THAT(wrong.err, HasSubstr("not an escape"));
}

TEST_F(KvCommandsTest, JsonIsStoredAsTyped) {
  for (const std::string json : {R"({"text":"a\nb"})", R"({"say":"\"hi\""})",
                                 R"(["\u00e9",{"a":[1.10,true]}])", R"("\\")"}) {
    Put("k", json);
    EXPECT_EQ(cli_.Run({"kv", "get", "k", "--raw"}).out, json);
    EXPECT_EQ(cli_.Run({"kv", "get", "k"}).out, json + "\n") << "what is printed can be typed";
    EXPECT_EQ(cli_.Run({"kv", "cas", "k", json, "--expect", json}).code, ExitCode::kOk);
    Put(json, "v");
    EXPECT_EQ(cli_.Run({"kv", "get", json}).out, "v\n") << "as a key too";
  }
  // With a real line end this is no JSON; its text is not taken for any.
  EXPECT_EQ(cli_.Run({"kv", "put", "k", "-"}, "{\"text\":\"a\nb\"}").code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "get", "k"}).out, "{\"text\":\"a\\x0ab\"}\n");
}

TEST_F(KvCommandsTest, LiteralTextHasNoEscapes) {
  const std::string path = R"(C:\new\x00)";
  EXPECT_EQ(cli_.Run({"kv", "put", path, path, "--literal"}).code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "get", path, "--literal"}).out, path + "\n");
  EXPECT_EQ(cli_.Run({"kv", "get", R"(C:\\new\\x00)", "--raw"}).out, path);
  EXPECT_EQ(cli_.Run({"kv", "load", "-", "--literal"}, "a\t" + path + "\n").code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "get", "a", "--raw"}).out, path);
  EXPECT_EQ(cli_.Run({"kv", "get", "61", "--literal", "--hex"}).code, ExitCode::kUsage);
}

TEST_F(KvCommandsTest, BracketsCommasAndSignsAreOrdinaryCharacters) {
  for (const char* key : {"a", "b", "[a,b]", "[a", "{}", "[]", "++", "a,b", "%%", "[[x]]"}) {
    Put(key, key);
  }
  EXPECT_EQ(cli_.Run({"kv", "get", "++"}).out, "++\n");
  EXPECT_EQ(cli_.Run({"kv", "get", "[a,b]"}).out, "[a,b]\n");
  EXPECT_EQ(cli_.Run({"kv", "delete", "[a,b]", "{}", "++", "[]", "%%"}).code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "scan", "--keys-only"}).out, "[[x]]\n[a\na\na,b\nb\n");
  EXPECT_EQ(cli_.Run({"kv", "scan", "--keys-only", "--prefix=[[x]]"}).out, "[[x]]\n");
  EXPECT_EQ(cli_.Run({"kv", "delete", "[[x]]"}).code, ExitCode::kOk);
  Put("minus", "-5.5");
  EXPECT_EQ(cli_.Run({"kv", "get", "minus"}).out, "-5.5\n");
  EXPECT_EQ(cli_.Run({"kv", "put", "--", "-k", "--v"}).code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "get", "--", "-k"}).out, "--v\n");
}

TEST_F(KvCommandsTest, AValueMayComeFromInput) {
  EXPECT_EQ(cli_.Run({"kv", "put", "k", "-"}, "all\nof\\it").code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "get", "k", "--raw"}).out, "all\nof\\it");
}

TEST_F(KvCommandsTest, Ttl) {
  EXPECT_EQ(cli_.Run({"kv", "put", "k", "v", "--ttl", "60"}).code, ExitCode::kOk);
  Put("forever", "v");
  EXPECT_EQ(cli_.Run({"kv", "ttl", "k"}).out, "60 s\n");
  EXPECT_EQ(cli_.Run({"kv", "ttl", "forever"}).out, "no end\n");
  EXPECT_EQ(cli_.Run({"kv", "ttl", "none"}).code, ExitCode::kNotFound);
  EXPECT_EQ(cli_.RunJson({"kv", "ttl", "k"}).dump(), R"({"found":true,"ttl_seconds":60})");
}

TEST_F(KvCommandsTest, Scan) {
  for (const char* key : {"a1", "a2", "b1"}) Put(key, std::string("v") + key);
  EXPECT_EQ(cli_.Run({"kv", "scan"}).out, "a1\tva1\na2\tva2\nb1\tvb1\n");
  EXPECT_EQ(cli_.Run({"kv", "scan", "--prefix", "a", "--keys-only"}).out, "a1\na2\n");
  const CliResult cut = cli_.Run({"kv", "scan", "--reverse", "--limit", "1"});
  EXPECT_EQ(cut.out, "b1\tvb1\n");
  EXPECT_THAT(cut.err, HasSubstr("more rows than --limit 1"));
  EXPECT_EQ(cli_.Run({"kv", "scan", "--limit", "3"}).err, "");
  EXPECT_EQ(cli_.RunJson({"kv", "scan", "--limit", "1", "--keys-only"}).dump(),
            R"({"rows":[{"key":"a1"}],"more":true})");
  EXPECT_EQ(cli_.Run({"kv", "scan", "--start", "a2", "--end", "b1"}).out, "a2\tva2\n");
  EXPECT_EQ(cli_.RunJson({"kv", "scan", "--prefix", "b"}).dump(),
            R"({"rows":[{"key":"b1","value":"vb1"}]})");
  EXPECT_EQ(cli_.Run({"kv", "scan", "--prefix", "a", "--start", "b"}).code, ExitCode::kUsage);
}

// Larger results than memory are printed as they are read.
TEST_F(KvCommandsTest, AScanIsPrintedWhileItIsRead) {
  class Output final : public std::stringbuf {
   public:
    explicit Output(client::testing::FakeCluster* cluster) : cluster_(cluster) {}
    size_t requests_before = 0;

   private:
    std::streamsize xsputn(const char* text, std::streamsize size) override {
      if (requests_before == 0) requests_before = cluster_->requests().size();
      return std::stringbuf::xsputn(text, size);
    }
    client::testing::FakeCluster* const cluster_;
  };
  LoadNumbers(20'000);
  for (const std::string form : {"--json", "--literal"}) {
    Output buffer(&cli_.cluster());
    std::ostream out(&buffer);
    cli_.cluster().ClearRequests();
    cli_.SetOutput(&out);
    EXPECT_EQ(cli_.Run({"kv", "scan", "--limit", "0", form}).code, ExitCode::kOk);
    EXPECT_LE(buffer.requests_before, 2u);
    EXPECT_GE(cli_.cluster().requests().size(), 5u);
    const std::string text = buffer.str();
    if (form != "--json") {
      EXPECT_EQ(std::count(text.begin(), text.end(), '\n'), 20'000);
      continue;
    }
    const auto json = toolkit::ParseJson(text);
    ASSERT_TRUE(json.ok()) << json.status();
    EXPECT_EQ(json->at("rows").size(), 20'000u);
  }
}

TEST_F(KvCommandsTest, AScanThatFailsHalfwayEndsItsJson) {
  LoadNumbers(20'000);
  client::testing::Script refusal;
  refusal.rpc_error = absl::PermissionDeniedError("not now");
  for (int i = 0; i < 2; ++i) cli_.cluster().AddScript(0, client::testing::Script());
  cli_.cluster().AddScript(0, refusal);
  const Json json = cli_.RunJson({"kv", "scan", "--limit", "0"}, ExitCode::kFailed);
  EXPECT_FALSE(json.at("rows").empty());
  EXPECT_EQ(json.at("error").at("code").get<std::string>(), "PERMISSION_DENIED");
  cli_.cluster().AddScript(0, refusal);
  EXPECT_FALSE(cli_.RunJson({"kv", "scan"}, ExitCode::kFailed).contains("rows"));
}

TEST_F(KvCommandsTest, AnInterruptedScanEndsItsJson) {
  LoadNumbers(20'000);
  cli_.processes().interrupt_after_pauses = 2;
  const Json json = cli_.RunJson({"kv", "scan", "--limit", "0"}, ExitCode::kFailed);
  EXPECT_FALSE(json.at("rows").empty());
  EXPECT_EQ(json.at("error").at("code").get<std::string>(), "CANCELLED");
}

TEST_F(KvCommandsTest, Delete) {
  for (const char* key : {"a1", "a2", "b1", "c1"}) Put(key, "v");
  EXPECT_EQ(cli_.Run({"kv", "delete"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli_.Run({"kv", "delete", "x", "--all"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli_.Run({"kv", "delete", "b1", "nothing"}).code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "delete", "--prefix", "a"}).code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "scan", "--keys-only"}).out, "c1\n");
  EXPECT_EQ(cli_.RunJson({"kv", "delete", "--all"}).dump(), R"({"deleted":true,"keys":1})");
  EXPECT_EQ(cli_.Run({"kv", "scan"}).out, "");
}

TEST_F(KvCommandsTest, DeletingAllAsksAtATerminal) {
  for (const char* key : {"a1", "a2", "b1"}) Put(key, "v");
  cli_.SitAtTerminal();
  const CliResult refused = cli_.Run({"kv", "delete", "--all"}, "no\n");
  EXPECT_EQ(refused.code, ExitCode::kFailed);
  EXPECT_THAT(refused.err, HasSubstr("deletes all 3 keys of the keyspace DEFAULT"));
  EXPECT_EQ(cli_.cluster().entries().size(), 3u);
  EXPECT_EQ(cli_.Run({"kv", "delete", "--prefix", "a"}).out, "deleted 2 keys\n") << "no question";
  EXPECT_EQ(cli_.Run({"kv", "delete", "--all"}, "Yes \n").out, "deleted 1 key\n");
  Put("a", "v");
  EXPECT_EQ(cli_.Run({"kv", "delete", "--all", "--yes"}).err, "");
  EXPECT_TRUE(cli_.cluster().entries().empty());
}

TEST_F(KvCommandsTest, AnUnsetVariableDoesNotWidenADeletion) {
  for (const char* key : {"a", "z"}) Put(key, "v");
  for (std::vector<std::string> words :
       std::vector<std::vector<std::string>>{{"--prefix", ""},
                                             {"--start", "", "--end", "m"},
                                             {"--start", "m", "--end", ""},
                                             {"--all", "--prefix", ""},
                                             {"a", "--prefix", ""},
                                             {"--end", "m", "--start", "--yes"},
                                             {"--prefix", "--transactional"},
                                             {"--prefix", "a", "--end", "m"}}) {
    words.insert(words.begin(), {"kv", "delete"});
    EXPECT_EQ(cli_.Run(words).code, ExitCode::kUsage) << ::testing::PrintToString(words);
  }
  EXPECT_THAT(cli_.Run({"kv", "delete", "--start", "z", "--end", "a"}).err,
              HasSubstr("nothing was deleted"));
  EXPECT_EQ(cli_.cluster().entries().size(), 2u);
}

TEST_F(KvCommandsTest, DeletingAnOpenRangeAsksAtATerminal) {
  for (const char* key : {"a", "n", "z"}) Put(key, "v");
  EXPECT_EQ(cli_.Run({"kv", "delete", "--start", "x"}).out, "deleted 1 key\n");
  cli_.SitAtTerminal();
  EXPECT_THAT(cli_.Run({"kv", "delete", "--end", "x"}, "no\n").err,
              HasSubstr("all 2 keys of the keyspace DEFAULT before x."));
  EXPECT_EQ(cli_.Run({"kv", "delete", "--start", "m", "--end", "x"}).out, "deleted 1 key\n");
}

TEST_F(KvCommandsTest, OptionsWithoutAnEffectAreRefused) {
  for (const auto& words : std::vector<std::vector<std::string>>{
           {"kv", "get", "k", "--raw", "--json"},
           {"kv", "scan", "--limit", "-5"},
           {"kv", "dump", "--json", "--format", "tsv"},
           {"kv", "dump", "--output", ""},
           {"kv", "dump", "--output", "--transactional"},
           {"kv", "load", "-", "--prefix", "--verify"},
           {"kv", "checksum", "--concurrency", "2"},
           {"kv", "group-write", "--delete", "k", "--ttl", "5"}}) {
    EXPECT_EQ(cli_.Run(words).code, ExitCode::kUsage) << ::testing::PrintToString(words);
  }
  EXPECT_THAT(cli_.Run({"kv", "group-write", "--put", "k", "1", "--put", "k", "2"}).err,
              HasSubstr("written with two values"));
}

TEST_F(KvCommandsTest, CasSaysWhereTheOldValueGoes) {
  const CliResult result = cli_.Run({"kv", "cas", "n", "5", "6"});
  EXPECT_EQ(result.code, ExitCode::kUsage);
  EXPECT_THAT(result.err, HasSubstr("--expect OLD"));
}

TEST_F(KvCommandsTest, Cas) {
  EXPECT_EQ(cli_.Run({"kv", "cas", "k", "1"}).code, ExitCode::kUsage);
  EXPECT_EQ(cli_.Run({"kv", "cas", "k", "1", "--absent"}).code, ExitCode::kOk);
  const CliResult refused = cli_.Run({"kv", "cas", "k", "2", "--absent"});
  EXPECT_EQ(refused.code, ExitCode::kNotSwapped);
  EXPECT_EQ(refused.out, "not swapped: the key holds 1\n");
  EXPECT_EQ(cli_.RunJson({"kv", "cas", "k", "2", "--expect", "1"}).dump(),
            R"({"swapped":true,"found":true,"previous":"1"})");
}

TEST_F(KvCommandsTest, AnUndeterminedWriteHasItsOwnExitCode) {
  client::testing::Script script;
  script.rpc_error = absl::UnavailableError("reset");
  cli_.cluster().AddScript(0, script);
  const CliResult result = cli_.Run({"kv", "cas", "k", "1", "--absent"});
  EXPECT_EQ(result.code, ExitCode::kUndetermined);
  EXPECT_THAT(result.err, HasSubstr("undetermined"));
  cli_.cluster().AddScript(0, script);
  const Json json = cli_.RunJson({"kv", "cas", "k", "1", "--absent"}, ExitCode::kUndetermined);
  EXPECT_EQ(json.at("error").at("code").get<std::string>(), "UNDETERMINED");
}

TEST_F(KvCommandsTest, APlainWriteIsUndeterminedToo) {
  client::testing::Script script;
  script.rpc_error = absl::UnavailableError("reset");
  for (const auto& words : std::vector<std::vector<std::string>>{
           {"kv", "put", "k", "1"}, {"kv", "delete", "k"}, {"kv", "delete", "--prefix", "k"}}) {
    // A range is counted first.
    if (words.size() > 3 && words[1] == "delete") {
      cli_.cluster().AddScript(0, client::testing::Script());
    }
    cli_.cluster().AddScript(0, script);
    EXPECT_EQ(cli_.Run(words).code, ExitCode::kUndetermined) << words[1];
  }
}

TEST_F(KvCommandsTest, ALoadGoesOnOverABrokenConnection) {
  client::testing::Script script;
  script.rpc_error = absl::UnavailableError("reset");
  cli_.cluster().AddScript(0, script);
  const CliResult loaded = cli_.Run({"kv", "load", "-", "--verify"}, "a\t1\nb\t2\n");
  EXPECT_EQ(loaded.code, ExitCode::kOk) << loaded.err;
}

TEST_F(KvCommandsTest, AClusterThatIsAwayHasItsOwnExitCode) {
  for (const uint64_t store : {1, 2, 3}) cli_.cluster().StopStore(store);
  EXPECT_EQ(cli_.Run({"kv", "put", "k", "v", "--timeout", "0.05"}).code, ExitCode::kUnavailable);
  const Json json = cli_.RunJson({"kv", "get", "k", "--timeout", "0.05"}, ExitCode::kUnavailable);
  EXPECT_EQ(json.at("error").at("code").get<std::string>(), "DEADLINE_EXCEEDED");
}

TEST_F(KvCommandsTest, AWrongKeyspaceIsNotFound) {
  EXPECT_EQ(cli_.Run({"kv", "get", "k", "--keyspace", "other"}).code, ExitCode::kNotFound);
}

TEST_F(KvCommandsTest, ADumpIsInKeyOrderOverAllRegions) {
  std::string text;
  for (int i = 1000; i < 3000; ++i) text += fmt::format("k{}\tvalue {}\n", i, i);
  ASSERT_EQ(cli_.Run({"kv", "load", "-"}, text).code, ExitCode::kOk);
  const std::string whole = cli_.RunJson({"kv", "checksum"}).dump();
  for (const char* border : {"k1500", "k1501", "k2200"}) cli_.cluster().Split(border);
  for (const char* concurrency : {"1", "2", "8"}) {
    EXPECT_EQ(cli_.Run({"kv", "dump", "--concurrency", concurrency}).out, text);
    EXPECT_EQ(cli_.RunJson({"kv", "checksum", "--read", "--concurrency", concurrency}).dump(),
              whole);
  }
  const CliResult part = cli_.Run({"kv", "dump", "--start", "k1499", "--end", "k1502"});
  EXPECT_EQ(part.out, "k1499\tvalue 1499\nk1500\tvalue 1500\nk1501\tvalue 1501\n");
  EXPECT_EQ(cli_.Run({"kv", "dump", "--start", "k1500", "--end", "k1500"}).out, "");
  EXPECT_EQ(cli_.Run({"kv", "dump", "--start", "k2", "--end", "k1"}).code, ExitCode::kFailed);
}

TEST_F(KvCommandsTest, ADumpShowsHowFarItIs) {
  ASSERT_EQ(cli_.Run({"kv", "load", "-"}, "a\t1\nb\t2\n").code, ExitCode::kOk);
  EXPECT_EQ(cli_.Run({"kv", "dump"}).err, "");
  EXPECT_THAT(cli_.Run({"kv", "dump", "--progress"}).err, HasSubstr("100 %  2 dumped"));
}

TEST_F(KvCommandsTest, LoadAndDumpAndChecksum) {
  const std::string text = "a\t1\nb\t2\nb\t3\n\\xff\tbytes\n";
  const CliResult loaded = cli_.Run({"kv", "load", "-", "--verify"}, text);
  EXPECT_EQ(loaded.code, ExitCode::kOk) << loaded.err;
  EXPECT_THAT(loaded.out, HasSubstr("loaded 4 records"));
  EXPECT_THAT(loaded.out, HasSubstr("verified: 3 keys"));
  EXPECT_EQ(cli_.Run({"kv", "dump"}).out, "a\t1\nb\t3\n\\xff\tbytes\n");
  EXPECT_EQ(cli_.Run({"kv", "dump", "--format", "jsonl", "--prefix", "a"}).out,
            "{\"key\":\"a\",\"value\":\"1\"}\n");
  const Json in_stores = cli_.RunJson({"kv", "checksum"});
  EXPECT_EQ(in_stores.at("keys").get<int64_t>(), 3);
  EXPECT_EQ(in_stores.dump(), cli_.RunJson({"kv", "checksum", "--read"}).dump());
}

TEST_F(KvCommandsTest, LoadsStanzasUnderAPrefix) {
  std::string text;
  for (int i = 0; i < 1000; ++i) {
    text += "Package: p" + std::to_string(i) + "\nVersion: " + std::to_string(i) + "\n\n";
  }
  cli_.cluster().Split("packages/p5");
  const Json json = cli_.RunJson({"kv", "load", "-", "--format", "deb822", "--key", "Package",
                                  "--prefix", "packages/", "--verify"},
                                 ExitCode::kOk, text);
  EXPECT_EQ(json.at("records").get<int64_t>(), 1000);
  EXPECT_EQ(json.at("verified").at("keys").get<int64_t>(), 1000);
  EXPECT_EQ(cli_.Run({"kv", "get", "packages/p7", "--raw"}).out, "Package: p7\nVersion: 7\n");
}

TEST_F(KvCommandsTest, VerifyFindsWhatDiffers) {
  Put("other", "there before, so that pairs are compared one by one");
  ASSERT_EQ(cli_.Run({"kv", "load", "-", "--verify"}, "a\t1\nb\t2\n").code, ExitCode::kOk);
  // The look at what is there, the write, the read: before the last, the key is spoilt.
  for (int i = 0; i < 2; ++i) cli_.cluster().AddScript(0, client::testing::Script());
  client::testing::Script script;
  script.before = [this] { cli_.cluster().Spoil("c", "wrong"); };
  cli_.cluster().AddScript(0, script);
  const CliResult result = cli_.Run({"kv", "load", "-", "--verify"}, "c\t3\n");
  EXPECT_EQ(result.code, ExitCode::kMismatch) << result.out;
  EXPECT_THAT(result.err, HasSubstr("key c does not hold the loaded value"));
}

TEST_F(KvCommandsTest, AWrongFileNamesTheLine) {
  const CliResult result = cli_.Run({"kv", "load", "-"}, "a\t1\nwrong\n");
  EXPECT_EQ(result.code, ExitCode::kFailed);
  EXPECT_THAT(result.err, HasSubstr("line 2: there is no tab"));
  EXPECT_TRUE(cli_.cluster().entries().empty()) << "nothing is written";
  EXPECT_EQ(cli_.Run({"kv", "load", "/no/such/file"}).code, ExitCode::kFailed);
}

TEST_F(KvCommandsTest, ProgressIsShownWhenForced) {
  EXPECT_EQ(cli_.Run({"kv", "load", "-"}, "a\t1\n").err, "");
  EXPECT_THAT(cli_.Run({"kv", "load", "-", "--progress"}, "a\t1\n").err, HasSubstr("1 loaded"));
  EXPECT_THAT(cli_.Run({"kv", "dump", "--progress"}).err, HasSubstr("100 %"));
}

TEST_F(KvCommandsTest, TheShellRunsLinesInOneSession) {
  const CliResult result = cli_.Run({"kv", "shell"},
                                    "put 'a key' \"a value\"\n"
                                    "# a remark\n"
                                    "\n"
                                    "get 'a key'\n"
                                    "region list --json\n"
                                    "scan --keys-only\n"
                                    "exit\n"
                                    "put never reached\n");
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_THAT(result.out, HasSubstr("a value\n"));
  EXPECT_THAT(result.out, HasSubstr("{\"regions\":["));
  EXPECT_THAT(result.out, HasSubstr("a key\n"));
  EXPECT_EQ(cli_.cluster().entries().size(), 1u);
}

TEST_F(KvCommandsTest, AWindowsScriptRunsLikeACleanOne) {
  const CliResult result = cli_.Run({"kv", "shell"},
                                    "\xef\xbb\xbfput a 1\r\n"
                                    "put j '{\"say\":\"\\\"hi\\\"\"}'\r\n"
                                    "put k -\r\n"
                                    "all that\r\nfollows");
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_EQ(cli_.Run({"kv", "get", "a", "--raw"}).out, "1");
  EXPECT_EQ(cli_.Run({"kv", "get", "j", "--raw"}).out, R"({"say":"\"hi\""})");
  EXPECT_EQ(cli_.Run({"kv", "get", "k", "--raw"}).out, "all that\r\nfollows");
}

TEST_F(KvCommandsTest, JsonNeedsNoQuotesInTheShell) {
  const std::string json = R"({"a": ["}", {"b\"": "x\ny"}], "c": 1.10})";
  const CliResult result = cli_.Run({"kv", "shell"}, "put k " + json + " --ttl 5m\nput l " + json +
                                                         "\nput m [a,b]\nput n {\"x\":1}y\n");
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  for (const char* key : {"k", "l"}) EXPECT_EQ(cli_.Run({"kv", "get", key, "--raw"}).out, json);
  EXPECT_EQ(cli_.Run({"kv", "get", "m"}).out, "[a,b]\n");
  EXPECT_EQ(cli_.Run({"kv", "get", "n"}).out, "{x:1}y\n");
}

TEST_F(KvCommandsTest, AScriptThatFailedAnywhereFailed) {
  EXPECT_EQ(cli_.Run({"kv", "shell"}, "get nothing\nput a b\n").code, ExitCode::kNotFound);
  EXPECT_EQ(cli_.Run({"kv", "shell"}, "put 'a b\n").code, ExitCode::kFailed);
  EXPECT_EQ(cli_.Run({"kv", "shell"}, "nonsense\n").code, ExitCode::kUsage);
  EXPECT_EQ(cli_.Run({"kv", "shell"}, "shell\n").code, ExitCode::kUsage);
}

}  // namespace
}  // namespace flotilla::cli
