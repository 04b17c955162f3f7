#include "client/web/tokens.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/ascii.h"
#include "common/base/text_input.h"
#include "common/tls/secret.h"
#include "tests/common/tls/pki.h"

namespace flotilla::web {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

// Of "test", as sha256sum prints it.
constexpr char kTestHash[] =
    "sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08";

std::string ProblemOf(const absl::Status& status) { return std::string(status.message()); }

class TokensTest : public ::testing::Test {
 protected:
  const std::string hash_ = kTestHash;
  const tls::Pki folder_{"tokens"};
  const std::string path_ = folder_.Path("tokens");
};

TEST_F(TokensTest, ReadsFilesAsPeopleSaveThem) {
  for (const std::string& text :
       {"ann read " + hash_, "\xef\xbb\xbf# note\r\n\r\n ann\tread  " + hash_ + " # hers\r\n",
        "# note\rann READ " + absl::AsciiStrToUpper(hash_) + "\r", "ann\u00a0read " + hash_,
        "ann read " + hash_ + "  -\n", "ann read " + hash_ + " *-\n"}) {
    folder_.Write("tokens", text);
    const absl::StatusOr<Tokens> tokens = ReadTokens(path_);
    ASSERT_TRUE(tokens.ok()) << tokens.status();
    EXPECT_THAT(*tokens, ElementsAre(Token{"ann", Role::kRead, tls::Sha256("test")}));
  }
}

TEST_F(TokensTest, AnErrorNamesTheLineAndQuotesNoSecret) {
  const std::pair<std::string, std::string> cases[] = {
      {"flt_secret", "expected NAME ROLE"},
      {"bob read " + hash_ + " admin", "expected NAME ROLE"},
      {"bob read flt_secret", "64 hexadecimal digits"},
      {"bob read " + hash_.substr(0, 70), "64 hexadecimal digits"},
      {"bob none " + hash_, "read, write or admin"},
      {"<b> read " + hash_, "letters, digits"},
      {"b\xf6 read " + hash_, "UTF-8"},
      {"bob admin " + hash_, "same name or hash"},
      {"ann admin sha256:" + std::string(64, '0'), "same name or hash"}};
  for (const auto& [line, problem] : cases) {
    const std::string message =
        ProblemOf(ParseTokens("ann read " + hash_ + "\r\n" + line).status());
    EXPECT_THAT(message, StartsWith("line 2: ")) << line;
    EXPECT_THAT(message, HasSubstr(problem));
    EXPECT_THAT(message, Not(HasSubstr("secret")));
  }
}

TEST_F(TokensTest, OnlyTheHashIsStoredAndOnlyTheOwnerReadsIt) {
  const std::string token = CreateToken(path_, "ann", Role::kWrite).value();
  EXPECT_THAT(token, ::testing::MatchesRegex("flt_[0-9a-f]{64}"));
  EXPECT_THAT(ReadTextFile(path_).value(), Not(HasSubstr(token.substr(4))));
  EXPECT_EQ(std::filesystem::status(path_).permissions(), std::filesystem::perms(0600));
  const Tokens tokens = ReadTokens(path_).value();
  ASSERT_NE(FindToken(tokens, tls::Sha256(token)), nullptr);
  EXPECT_EQ(FindToken(tokens, tls::Sha256(token))->role, Role::kWrite);
  EXPECT_EQ(FindToken(tokens, tokens[0].digest.substr(0, 31)), nullptr);
  EXPECT_EQ(FindToken(tokens, tls::Sha256(token + "x")), nullptr);
}

TEST_F(TokensTest, ChangesKeepCommentsModeAndLink) {
  folder_.Write("real", "# ours\nann read " + hash_);
  std::filesystem::permissions(folder_.Path("real"), std::filesystem::perms(0640));
  std::filesystem::create_symlink("real", path_);
  ASSERT_TRUE(CreateToken(path_, "an", Role::kAdmin).ok());
  ASSERT_TRUE(RevokeToken(path_, "an").ok());
  EXPECT_EQ(ReadTextFile(path_).value(), "# ours\nann read " + hash_ + "\n");
  EXPECT_TRUE(std::filesystem::is_symlink(path_));
  EXPECT_EQ(std::filesystem::status(path_).permissions(), std::filesystem::perms(0640));
}

TEST_F(TokensTest, ARefusedChangeLeavesTheFile) {
  EXPECT_FALSE(RevokeToken(path_, "ann").ok());
  EXPECT_FALSE(std::filesystem::exists(path_));
  folder_.Write("tokens", "ann read " + hash_);
  EXPECT_TRUE(absl::IsAlreadyExists(CreateToken(path_, "ann", Role::kAdmin).status()));
  EXPECT_TRUE(absl::IsNotFound(RevokeToken(path_, "bob")));
  for (const std::string& name : {std::string("a b"), std::string("a\nb"), std::string(65, 'a')}) {
    EXPECT_TRUE(absl::IsInvalidArgument(CreateToken(path_, name, Role::kRead).status()));
  }
  EXPECT_EQ(ReadTextFile(path_).value(), "ann read " + hash_);
  folder_.Write("tokens", "broken");
  EXPECT_THAT(ProblemOf(CreateToken(path_, "bob", Role::kRead).status()),
              HasSubstr("tokens: line 1"));
  const std::string full(kMaxTokenFileBytes, '#');
  folder_.Write("tokens", full);
  EXPECT_THAT(ProblemOf(CreateToken(path_, "bob", Role::kRead).status()), HasSubstr("1048576"));
}

TEST_F(TokensTest, AnInvalidFileDoesNotPreventARevocation) {
  const std::string others = "typo\nbob read sha256:" + std::string(64, '0') + "\n";
  folder_.Write("tokens", "ann read " + hash_ + "\n" + others + "copy admin " + hash_ + "\nann x");
  EXPECT_TRUE(RevokeToken(path_, "ann").ok());
  EXPECT_EQ(ReadTextFile(path_).value(), others);
}

TEST_F(TokensTest, ConcurrentChangesAreAllKept) {
  std::vector<std::thread> threads;
  for (int i = 0; i < 8; ++i) {
    threads.emplace_back(
        [this, i] { EXPECT_TRUE(CreateToken(path_, std::to_string(i), Role::kRead).ok()); });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(ReadTokens(path_).value().size(), 8u);
}

TEST(TokenExpiryTest, ALineMayEndWithOne) {
  const std::string line = "ann read sha256:" + std::string(64, 'a') + " expires:";
  const absl::StatusOr<Tokens> tokens = ParseTokens(line + "1970-01-01T01:01:00+01:00");
  ASSERT_TRUE(tokens.ok()) << tokens.status();
  EXPECT_FALSE(tokens->front().HasExpired(59'999));
  EXPECT_TRUE(tokens->front().HasExpired(60'000));
  for (const char* bad : {"", "soon", "2030-01-31", "1970-01-01T00:00:00Z", "infinite-future"}) {
    EXPECT_FALSE(ParseTokens(line + bad).ok()) << bad;
  }
}

}  // namespace
}  // namespace flotilla::web
