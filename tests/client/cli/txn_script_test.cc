#include "client/cli/data/txn_script.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

namespace flotilla::cli {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

absl::StatusOr<std::vector<Statement>> ScriptOf(const std::string& text) {
  std::istringstream source(text);
  return ParseTxnScript(&source, toolkit::ByteForm::kEscaped);
}

Statement StatementOf(std::string_view line, toolkit::ByteForm form = toolkit::ByteForm::kEscaped) {
  return ParseStatement(line, form).value().value();
}

TEST(TxnScriptTest, QuotesEscapesAndComments) {
  EXPECT_THAT(StatementOf(R"(PUT 'a b' x\t\x41  # don't)").arguments, ElementsAre("a b", "x\tA"));
  EXPECT_THAT(StatementOf(R"(put a#b {"c": "d # \n"})").arguments,
              ElementsAre("a#b", R"({"c": "d # \n"})"));
  EXPECT_THAT(StatementOf("put --k ''").arguments, ElementsAre("--k", ""));
  EXPECT_THAT(StatementOf("put -- k -5").arguments, ElementsAre("k", "-5"));
  EXPECT_THAT(StatementOf("delete a '#b' #c").arguments, ElementsAre("a", "#b"));
  EXPECT_THAT(StatementOf("get -- --at for update").arguments,
              ElementsAre("--at", "for", "update"));
  EXPECT_THAT(StatementOf("put 6b 00ff", toolkit::ByteForm::kHex).arguments,
              ElementsAre("k", std::string("\0\xff", 2)));
}

TEST(TxnScriptTest, ASemicolonEndsAStatementUnlessItIsQuotedOrInsideAWord) {
  for (const char* line : {"put a 1;", "put a 1 ;", "put a '1'; # one"}) {
    EXPECT_THAT(StatementOf(line).arguments, ElementsAre("a", "1")) << line;
  }
  EXPECT_THAT(StatementOf(R"(put k {"a":1};)").arguments, ElementsAre("k", R"({"a":1})"));
  EXPECT_THAT(StatementOf("put a;b 'c;'").arguments, ElementsAre("a;b", "c;"));
  EXPECT_TRUE(StatementOf("get a FOR UPDATE;").for_update);
  EXPECT_EQ(ScriptOf("BEGIN;\ndelete a;\nCOMMIT;\n").value().size(), 3u);
}

TEST(TxnScriptTest, AQuotedWordMayEndInAnEscapedBackslash) {
  EXPECT_THAT(StatementOf(R"(put 'C:\\my dir\\' "\\";)").arguments,
              ElementsAre(R"(C:\my dir\)", R"(\)"));
  EXPECT_THAT(StatementOf(R"(put k 'a\\\' b')").arguments, ElementsAre("k", R"(a\' b)"));
}

TEST(TxnScriptTest, Options) {
  for (const char* line : {"get k --for-update", "get k FOR UPDATE"}) {
    EXPECT_TRUE(StatementOf(line).for_update);
    EXPECT_THAT(StatementOf(line).arguments, ElementsAre("k"));
  }
  const Statement scan = StatementOf("scan --prefix=a --reverse --limit 7 --ago 2m");
  EXPECT_THAT(scan.arguments, ElementsAre("a", "b"));
  EXPECT_TRUE(scan.scan.reverse);
  EXPECT_EQ(scan.scan.limit, 7u);
  EXPECT_EQ(scan.snapshot.value().staleness, std::chrono::minutes(2));
  EXPECT_EQ(StatementOf("begin pessimistic").mode, client::TxnMode::kPessimistic);
  EXPECT_THAT(StatementOf("rollback to savepoint s").arguments, ElementsAre("s"));
}

TEST(TxnScriptTest, FilesAsPeopleSaveThem) {
  std::string utf16 = "\xff\xfe";
  for (const char c : std::string("# note\r\n\r\nput k v\r\n")) utf16 += {c, '\0'};
  for (const std::string& text : std::vector<std::string>{
           "\xef\xbb\xbf# it's a note\r\n \t\r\n\tput k v \r\n", "#\r\rput k v", utf16}) {
    const std::vector<Statement> script = ScriptOf(text).value();
    ASSERT_EQ(script.size(), 3u) << "begin, put, commit";
    EXPECT_EQ(script[1].line, 3u);
    EXPECT_THAT(script[1].arguments, ElementsAre("k", "v"));
  }
  EXPECT_TRUE(ScriptOf("# nothing\n").value().empty());
}

TEST(TxnScriptTest, ErrorsNameTheLineAndTheCause) {
  const std::pair<const char*, const char*> cases[] = {
      {"\nputt a 1", "line 2: there is no statement 'putt'"},
      {"put a two words", "line 1: unexpected 'words' (quote"},
      {"put color #fff", "a # starts a comment"},
      {"put a 'b", "line 1: unterminated quote"},
      {"put '' b", "the key has 0 bytes"},
      {"get a\\q", "line 1"},
      {"get a --at yesterday", "'yesterday' is not a time"},
      {"get a --at 5 --for-update", "exclude each other"},
      {"delete --prefix a", "there is no option '--prefix'"},
      {"delete a -- keep b", "comments start with #"},
      {"delete a; delete b", "one statement a line"},
      {"scan --limit", "--limit needs a value"},
      {"scan --prefix ''", "--prefix is empty"},
      {"scan --limit -1", "not a number of rows"},
      {"scan --start b --end a --reverse", "lower bound"},
      {"begin pesimistic", "unexpected 'pesimistic'"},
      {"rollback s", "unexpected 's'"},
      {"rollback to", "an argument is missing"},
      {"put a 1\nexit", "line 2: help and exit"},
      {"put a 1\ncommit\nput b 1", "line 3: a script without begin is one transaction"},
      {"get a\nbegin\nput a 1", "line 2: this transaction has no commit or rollback"},
      {"begin\nbegin", "line 2: a transaction is open"},
      {"begin\ncommit\ncommit", "line 3: no transaction is open"},
      {"begin\ncommit\nget a for update", "line 3: no transaction is open"},
      {"begin --ago 1s\nput a 1\ncommit", "line 2: a transaction that began with --at"},
      {"savepoint a\nsavepoint b\nrollback to a\nrollback to b", "line 4: there is no savepoint"},
  };
  for (const auto& [script, message] : cases) {
    EXPECT_THAT(ScriptOf(script).status().ToString(), HasSubstr(message)) << script;
  }
}

TEST(TxnScriptTest, Completion) {
  EXPECT_THAT(CompleteStatement(""), Contains("savepoint"));
  EXPECT_THAT(CompleteStatement("begin "), Contains("pessimistic"));
  EXPECT_THAT(CompleteStatement("get k "), ElementsAre("--for-update", "--at", "--ago"));
  EXPECT_THAT(CompleteStatement("put "), ElementsAre());
}

}  // namespace
}  // namespace flotilla::cli
