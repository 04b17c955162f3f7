#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <regex>

#include "absl/strings/str_split.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using testing::CliHarness;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;

TEST(HelpTest, TheOverviewFitsAScreenAndNamesEveryCommand) {
  CliHarness cli;
  const std::string overview = cli.Run({"--help"}).out;
  EXPECT_EQ(cli.Run({"help"}).out, overview);
  EXPECT_LE(std::ranges::count(overview, '\n'), 40);
  const std::string page = cli.Run({"help", "options"}).out;
  const std::string commands = page.substr(page.find("Subcommands:"));
  const std::regex entry("\n  ([a-z]+) ");
  int count = 0;
  for (std::sregex_iterator it(commands.begin(), commands.end(), entry), end; it != end;
       ++it, ++count) {
    EXPECT_THAT(overview, ContainsRegex(" " + it->str(1) + "[ ,`\n]"));
  }
  EXPECT_GT(count, 40);
}

TEST(HelpTest, PagesAreWrappedAtAHundredColumns) {
  CliHarness cli;
  const std::string all = cli.Run({"--help"}).out + cli.Run({"help", "options"}).out +
                          cli.Run({"help", "region", "list"}).out;
  for (const absl::string_view line : absl::StrSplit(all, '\n'))
    EXPECT_LE(line.size(), 100) << line;
}

TEST(HelpTest, HelpExplainsACommandWithoutRunningIt) {
  CliHarness cli;
  const testing::CliResult result = cli.Run({"help", "region", "split"});
  EXPECT_EQ(result.code, ExitCode::kOk) << result.err;
  EXPECT_EQ(result.out, cli.Run({"region", "split", "--help"}).out);
  EXPECT_THAT(cli.Run({"help", "status"}).out, HasSubstr("Usage: flotilla status"));
  EXPECT_THAT(cli.Run({"help", "regoin"}).err, HasSubstr("did you mean `flotilla region`?"));
}

TEST(HelpTest, AMistypedCommandGetsASuggestion) {
  CliHarness cli;
  const std::pair<std::vector<std::string>, const char*> cases[] = {
      {{"regions"}, "did you mean `flotilla region`?"},
      {{"stauts"}, "did you mean `flotilla status`?"},
      {{"split", "m"}, "did you mean `flotilla region split`?"},
      {{"store", "drian", "4"}, "did you mean `flotilla store drain`?"},
      {{"region", "frobnicate"}, "see flotilla region --help"}};
  for (const auto& [words, advice] : cases) {
    const testing::CliResult result = cli.Run(words);
    EXPECT_EQ(result.code, ExitCode::kUsage);
    EXPECT_THAT(result.err, HasSubstr(advice));
  }
}

}  // namespace
}  // namespace flotilla::cli
