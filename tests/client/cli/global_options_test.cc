// Every option has its effect, or is refused.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <map>
#include <set>
#include <sstream>

#include "absl/strings/str_split.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using ::testing::HasSubstr;

std::vector<std::string> WordsOfLine(const std::string& line) {
  std::vector<std::string> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
  std::ranges::replace(words, std::string("''"), std::string());
  return words;
}

struct CommandRow {
  const char* command;
  // With these it fails or ends at once.
  const char* arguments;
  // Letters of kOptionLetters.
  std::string_view honours;
};

constexpr std::pair<char, const char*> kOptionLetters[] = {
    {'c', "--timeout 5"},        {'c', "--unary"},         {'c', "--api-version 2"},
    {'k', "--keyspace DEFAULT"}, {'t', "--transactional"}, {'b', "--hex"},
    {'b', "--literal"},          {'p', "--progress"},      {'j', "--json"}};

constexpr CommandRow kCommandRows[] = {
    {"access role", "none read", "cj"},
    {"access set", "--mode open", "cj"},
    {"access show", "", "cjk"},
    {"audit", "", "cj"},
    {"backup create", "ftp://x", "cjkp"},
    {"backup delete", "ftp://x none", "cj"},
    {"backup list", "ftp://x", "j"},
    {"backup log", "ftp://x", "cjkp"},
    {"backup schedule delete", "none", "cj"},
    {"backup schedule list", "", "cj"},
    {"backup schedule run", "none", "cjp"},
    {"backup schedule set", "ftp://x", "cjk"},
    {"backup show", "ftp://x", "j"},
    {"backup verify", "ftp://x", "jp"},
    {"bench", "--interval 1ms", "cjkt"},
    {"cert", "--dir /dev/null/x", "j"},
    {"completion", "bash", ""},
    {"config get", "", "cj"},
    {"config reset", "x", "cj"},
    {"config set", "x", "cj"},
    {"db create", "a/b", "cjk"},
    {"db drop", "a/b", "cjk"},
    {"db export", "a/b x", "cjkp"},
    {"db import", "a/b x", "cjkp"},
    {"db list", "", "cjk"},
    {"debug bundle", "/dev/null/x", "cjp"},
    {"debug servers", "", "cj"},
    {"down", "--data /dev/null/x", "j"},
    {"encryption reload", "", "cj"},
    {"encryption retire", "", "cj"},
    {"encryption rotate", "", "cj"},
    {"encryption status", "", "cj"},
    {"feed create", "a/b", "cj"},
    {"feed delete", "none", "cj"},
    {"feed list", "", "cj"},
    {"gc barrier delete", "x", "cjt"},
    {"gc barrier list", "", "cjt"},
    {"gc barrier set", "x --at 1 --forever", "cjt"},
    {"gc resume", "", "cjt"},
    {"gc run", "--no-wait", "cjtbp"},
    {"gc status", "", "cjtb"},
    {"grant", "none read", "cjkb"},
    {"group add", "none none", "cj"},
    {"group create", "x", "cj"},
    {"group delete", "none", "cj"},
    {"group list", "", "cj"},
    {"group remove", "none none", "cj"},
    {"help", "", ""},
    {"issuer delete", "none", "cj"},
    {"issuer list", "", "cj"},
    {"issuer set", "x --keys /dev/null", "cj"},
    {"keyspace audit", "none on", "cj"},
    {"keyspace create", "x --arcs 16", "cjb"},
    {"keyspace delete", "none", "cjp"},
    {"keyspace history", "none on", "cj"},
    {"keyspace list", "", "cj"},
    {"keyspace usage", "", "cj"},
    {"kv cas", "00 00", "cjktb"},
    {"kv checksum", "", "cjktb"},
    {"kv delete", "00", "cjktbp"},
    {"kv dump", "", "cjktbp"},
    {"kv get", "00", "cjktb"},
    {"kv group-get", "00", "cjktb"},
    {"kv group-write", "", "cjktb"},
    {"kv load", "-", "cjktbp"},
    {"kv put", "00 00", "cjktb"},
    {"kv scan", "", "cjktb"},
    {"kv shell", "", "cjktbp"},
    {"kv ttl", "00", "cjktb"},
    {"lock list", "", "cjktb"},
    {"lock resolve", "", "cjktbp"},
    {"lock show", "00", "cjktb"},
    {"mirror", "--to x:1 --forget", "cjkp"},
    {"mirror promote", "", "cjk"},
    {"operator cancel", "", "cj"},
    {"operator history", "", "cj"},
    {"operator list", "", "cj"},
    {"operator show", "99", "cj"},
    {"pd member can-stop", "none", "cj"},
    {"pd member list", "", "cj"},
    {"pd member remove", "none", "cjp"},
    {"pd member transfer-leader", "none", "cj"},
    {"pd recover", "--timestamps-above x", "cjp"},
    {"placement rule delete", "none", "cj"},
    {"placement rule list", "", "cj"},
    {"placement rule set", "x --for none", "cjt"},
    {"query", "--explain", "cjktbp"},
    {"quota list", "", "cj"},
    {"quota set", "none --size 1", "cj"},
    {"recover", "--lost-stores 99", "cjktbp"},
    {"region add-peer", "99 1", "cjp"},
    {"region check", "99", "cjp"},
    {"region key", "00", "cjktb"},
    {"region list", "", "cjktb"},
    {"region merge", "99", "cjp"},
    {"region move", "99 1 2", "cjp"},
    {"region remove-peer", "99 1", "cjp"},
    {"region repair", "99 --store 1", "cj"},
    {"region scatter", "99", "cjp"},
    {"region show", "99", "cjktb"},
    {"region split", "''", "cjktbp"},
    {"region transfer-leader", "99 1", "cjp"},
    {"restore", "ftp://x", "cjkbp"},
    {"revoke", "none", "cjkb"},
    {"ring", "none", "cjk"},
    {"scheduler list", "", "cj"},
    {"scheduler pause", "none", "cj"},
    {"scheduler resume", "none", "cj"},
    {"scheduler set", "none", "cj"},
    {"scheduler why", "none", "cj"},
    {"sql", "--db a/b", "cjk"},
    {"status", "", "cj"},
    {"store can-stop", "99", "cj"},
    {"store cordon", "99", "cj"},
    {"store declare-lost", "99", "cj"},
    {"store drain", "99", "cjp"},
    {"store label", "99", "cj"},
    {"store list", "", "cj"},
    {"store remove", "99", "cjp"},
    {"store show", "99", "cj"},
    {"store uncordon", "99", "cj"},
    {"store weight", "99", "cj"},
    {"token create", "none", "cj"},
    {"token list", "", "cj"},
    {"token revoke", "none", "cj"},
    {"txn", "--check", "cjktb"},
    {"up", "--data /dev", "cjt"},
    {"upgrade check", "--wait 0", "cj"},
    {"user create", "x", "cj"},
    {"user delete", "none", "cj"},
    {"user list", "", "cj"},
    {"user show", "none", "cj"},
    {"watch", "--after x", "cjktb"},
    {"web", "--listen nowhere:x", "cjk"},
    {"web token create", "x --role read --tokens /dev/null/x", "j"},
    {"web token list", "--tokens /dev/null/x", "j"},
    {"web token revoke", "x --tokens /dev/null/x", "j"},
};

TEST(GlobalOptionsTest, TheTableHasEveryCommand) {
  std::set<std::string> commands;
  std::istringstream help(testing::CliHarness().Run({"--help-all"}).out);
  constexpr std::string_view kUsage = "Usage: flotilla ";
  for (std::string line; std::getline(help, line);) {
    if (!line.starts_with(kUsage) || line.ends_with(" SUBCOMMAND")) continue;
    commands.insert(line.substr(kUsage.size(), line.find(" [") - kUsage.size()));
  }
  std::set<std::string> rows;
  for (const CommandRow& row : kCommandRows) rows.insert(row.command);
  EXPECT_EQ(commands, rows);
}

TEST(GlobalOptionsTest, EachCommandRefusesWhatItDoesNotHonour) {
  testing::CliHarness cli;
  for (const CommandRow& row : kCommandRows) {
    for (const auto& [letter, option] : kOptionLetters) {
      const std::string line = std::string(option) + " " + row.command + " " + row.arguments;
      const std::vector<std::string> words = WordsOfLine(line);
      const testing::CliResult result = cli.Run(words);
      const std::string refusal = words[0] + " does not apply to `" + row.command + "`: ";
      const bool is_refused =
          result.code == ExitCode::kUsage && result.err.find(refusal) != std::string::npos;
      EXPECT_EQ(is_refused, row.honours.find(letter) == row.honours.npos)
          << line << ": " << result.err;
    }
  }
}

TEST(GlobalOptionsTest, AnEmptyVariableDoesNotSelectTheDefaultCluster) {
  testing::CliHarness cli;
  cli.variables()["FLOTILLA_PD"] = "";
  EXPECT_THAT(cli.Run({"kv", "put", "k", "v"}).err, HasSubstr("FLOTILLA_PD is empty"));
  EXPECT_EQ(cli.Run({"--pd", "a:1", "kv", "put", "k", ""}).code, ExitCode::kOk);
}

TEST(GlobalOptionsTest, ALeadingZeroDoesNotMakeANumberOctal) {
  testing::CliHarness cli;
  for (int i = 0; i < 11; ++i) cli.Run({"kv", "put", std::to_string(i), "v"});
  EXPECT_THAT(cli.Run({"kv", "scan", "--limit", "010"}).err, HasSubstr("than --limit 10"));
}

TEST(GlobalOptionsTest, AnErrorDoesNotRepeatAHugeName) {
  const std::string name(1 << 20, 'x');
  for (const auto& words : std::vector<std::vector<std::string>>{{"kv", "scan", "--limit", name},
                                                                 {"sql", "--db", name, "SELECT 1"},
                                                                 {"kv", "scan", name}}) {
    const testing::CliResult result = testing::CliHarness().Run(words);
    EXPECT_NE(result.code, ExitCode::kOk);
    EXPECT_LT(result.err.size(), 1000u) << words[1];
  }
}

TEST(GlobalOptionsTest, OptionsThatWouldHaveNoEffectAreRefused) {
  constexpr std::pair<const char*, const char*> kLines[] = {
      {"--api-version 1 --keyspace DEFAULT kv get k", "belong to no keyspace"},
      {"--pd '' kv delete --all", "--pd: the value is empty"},
      {"--keyspace '' kv delete --all", "--keyspace: the value is empty"},
      {"restore /dev/null/x --keyspace= --replace", "--keyspace: the value is empty"},
      {"kv dump --prefix ''", "--prefix: the value is empty"},
      {"keyspace delete ''", "name: the value is empty"},
      {"sql --db '' 'SELECT 1'", "--db: the value is empty"},
      {"region list --limit ''", "--limit: the value is empty"},
      {"region list --limit -1", "'-1' is not a whole number from 0"},
      {"region split --id -1", "'-1' is not a whole number from 0"},
      {"region show 18446744073709551616", "is not a whole number from 0"},
      {"--pd= --json kv delete --all", "--pd: the value is empty"},
      {"lock resolve --end= --start=a", "--end: the value is empty"},
      {"kv scan --json=", "--json"},
      {"web --tokens a token list --tokens b", "it is an option of `web`"},
      {"web token list --tokens b --insecure", "it is an option of `web`"},
      {"txn --causal --commit-mode 2pc", "--causal does not apply"},
      {"lock resolve --start a --end ''", "--end: the value is empty"},
      {"store remove 1 --cancel --no-wait", "excludes"},
      {"store weight 1 2 --data 1 --leaders 1", "override the weight"},
      {"store label 1 zone=a --reset zone", "both set and reset"},
      {"region merge 1 --into 0", "from 1 on"},
      {"operator list --region 0", "from 1 on"},
      {"recover --lost-stores 3 --create-empty", "requires --apply"},
      {"placement rule set --file - --count 5", "excludes"},
      {"placement rule set r --for ''", "--for: the value is empty"},
      {"placement rule set r --transactional", "needs --for"},
      {"mirror --once promote", "excludes"},
      {"restore --cancel --replace", "takes only --yes"},
      {"restore /dev/null/x --yes", "requires --replace"},
      {"restore /dev/null/x --cancel --concurrency 2", "excludes"},
      {"watch --feed a --after now", "excludes"},
      {"watch --after ''", "--after: the value is empty"},
      {"bench --count 5 --duration 1s", "excludes"},
      {"bench --workload load --keys 1 --duration 1s", "--duration does not apply"},
      {"bench --workload load --keys 1 --distribution latest", "--distribution does not apply"},
      {"bench --count 1 --unary --transport batch", "contradicts"},
      {"bench --transactional --workload write --versions 2", "loads none"},
      {"bench --transactional --workload write --latest", "reads single keys"},
      {"bench --workload snapshot --pessimistic", "a workload that writes"},
  };
  for (const auto& [line, reason] : kLines) {
    const testing::CliResult result = testing::CliHarness().Run(WordsOfLine(line));
    EXPECT_NE(result.code, ExitCode::kOk) << line;
    EXPECT_THAT(result.err, HasSubstr(reason)) << line;
  }
  EXPECT_THAT(testing::CliHarness()
                  .Run(WordsOfLine("placement rule set --file -"), R"([{"id":"a"},{"id":"a"}])")
                  .err,
              HasSubstr("is given twice"));
}

TEST(GlobalOptionsTest, DefaultsAndDescriptionsOfTheClusterAreNotRefused) {
  testing::CliHarness cli;
  cli.variables()["FLOTILLA_PD"] = "a:1";
  EXPECT_EQ(cli.Run({"completion", "bash"}).code, ExitCode::kOk);
  EXPECT_EQ(cli.Run(WordsOfLine("--api-version 1 --transactional status")).code, ExitCode::kOk);
  EXPECT_EQ(cli.Run(WordsOfLine("kv shell --keyspace DEFAULT --hex"), "status\n").code,
            ExitCode::kOk);
  EXPECT_EQ(cli.Run({"kv", "shell"}, "status --hex\n").code, ExitCode::kUsage);
}

TEST(GlobalOptionsTest, ALineOfTheShellHasItsOwnOptions) {
  testing::CliHarness cli;
  const testing::CliResult other =
      cli.Run({"kv", "shell"}, "put k v\ndelete k --keyspace none\nget k\n");
  EXPECT_THAT(other.err, HasSubstr("there is no keyspace none"));
  EXPECT_TRUE(other.out.ends_with("v\n")) << other.out;
  EXPECT_EQ(cli.Run({"kv", "shell", "--literal"}, "get 6b --hex\n").out, "76\n");
}

TEST(GlobalOptionsTest, UpAndDownRefuseWhatContradictsTheDirectory) {
  const std::string directory = ::testing::TempDir() + "global_options_cluster";
  std::filesystem::remove_all(directory);
  testing::CliHarness cli;
  cli.cluster().CountIdsFrom(1);
  const auto run = [&](const std::string& line) {
    std::vector<std::string> words = WordsOfLine(line);
    words.insert(words.end(), {"--data", directory});
    return cli.Run(words);
  };
  const std::string up = "up --detach --no-web ";
  EXPECT_THAT(run(up + "--pd 127.0.0.1:20000").err, HasSubstr("--pd names another cluster"));
  const std::string first = up + "--port-base 20000 --store-flag=--a=1 --pd localhost:20001";
  ASSERT_EQ(run(first).code, ExitCode::kOk);
  ASSERT_EQ(run("down --pd 127.0.0.1:20000").code, ExitCode::kOk);
  EXPECT_EQ(run(first).code, ExitCode::kOk);
  EXPECT_THAT(run(up + "--port-base 21000").err, HasSubstr("--port-base 20000, not 21000"));
  EXPECT_THAT(run(up + "--api-version 1").err, HasSubstr("API version 2, not 1"));
  EXPECT_THAT(run(up + "--store-flag=--a=2").err, HasSubstr("without --store-flag=--a=2"));
  EXPECT_THAT(run(up + "--pd-flag=--a=1").err, HasSubstr("without --pd-flag=--a=1"));
  EXPECT_THAT(run("down --pd 127.0.0.1:21000").err, HasSubstr("--pd names another cluster"));
  EXPECT_EQ(cli.processes().running.size(), 6u);
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace flotilla::cli
