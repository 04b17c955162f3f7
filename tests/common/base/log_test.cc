#include "common/base/log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <utility>

#include "common/base/json_log.h"
#include "common/base/key_text.h"

namespace flotilla::base {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

std::string ReadAll(const std::filesystem::path& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

TEST(LogTest, LinesAtTheLevelAndAboveReachTheFile) {
  const auto path = std::filesystem::temp_directory_path() / "flotilla_log_test.log";
  std::filesystem::remove(path);
  ASSERT_TRUE(
      InitLogging({.level = "info", .file = path, .max_file_bytes = 1 << 20, .max_files = 2}).ok());
  LOG_INFO("region {} split into {}", 7, 2);
  LOG_DEBUG("not yet");
  ASSERT_TRUE(SetLogLevel("debug").ok());
  LOG_DEBUG("now {}", "seen");
  FlushLogs();
  const std::string text = ReadAll(path);
  EXPECT_THAT(text, HasSubstr("region 7 split into 2"));
  EXPECT_THAT(text, Not(HasSubstr("not yet")));
  EXPECT_THAT(text, HasSubstr("now seen"));
  ASSERT_TRUE(InitLogging({}).ok());
  std::filesystem::remove(path);
}

TEST(LogTest, ANameCannotBeginALine) {
  const auto path = std::filesystem::temp_directory_path() / "flotilla_log_names_test.log";
  for (const bool redacts : {false, true}) {
    std::filesystem::remove(path);
    ASSERT_TRUE(InitLogging({.file = path, .redacts = redacts}).ok());
    LOG_INFO("rule {} is new", "one\r\ntwo\x1b");
    ASSERT_TRUE(InitLogging({}).ok());
    EXPECT_THAT(ReadAll(path), testing::EndsWith(" rule one\\r\\ntwo\\x1b is new\n"));
  }
  std::filesystem::remove(path);
}

TEST(LogTest, EachLineOfJsonIsAnObject) {
  const auto path = std::filesystem::temp_directory_path() / "flotilla_json_log_test.log";
  std::filesystem::remove(path);
  ASSERT_TRUE(InitLogging({.file = path, .redacts = true}).ok());
  SetLogFormat("json");
  ASSERT_TRUE(ReopenLog().ok());
  LOG_WARN("two\nlines, \xff and the key {}", QuotedKey("secret"));
  FlushLogs();
  const std::string text = ReadAll(path);
  EXPECT_THAT(
      text,
      testing::MatchesRegex(
          R"(\{"time":"[-0-9]+T[:.0-9]+Z","level":"warning","thread":[0-9]+,)"
          R"("source":"log_test.cc:[0-9]+","message":"two\\[nu0a]+lines, \? and the key .*"\})"
          "\n"));
  EXPECT_THAT(text, Not(HasSubstr("secret")));
  ASSERT_TRUE(InitLogging({}).ok());
  std::filesystem::remove(path);
}

TEST(LogTest, ARedactedLogShowsNoKeyInAnyForm) {
  const auto path = std::filesystem::temp_directory_path() / "flotilla_log_redaction_test.log";
  std::filesystem::remove(path);
  ASSERT_TRUE(InitLogging({.file = path, .redacts = true}).ok());
  LOG_INFO("from {} to {}: refused", QuotedKey("a\" secret\\"), QuotedKey("secret", 3));
  ASSERT_TRUE(ReopenLog().ok());
  LOG_INFO("key {} in region 7 of '736563' seq:1", KeyInHex("secret"));
  LOG_INFO("{} {}", QuotedKey("one"), QuotedKey("secret").substr(0, 5));
  EXPECT_EQ(AsLogged(QuotedKey("secret")), "\"?\"");
  ASSERT_TRUE(InitLogging({}).ok());
  EXPECT_THAT(ReadAll(path), AllOf(HasSubstr("from \"?\"...: refused"),
                                   HasSubstr("key 0x? in region 7 of '?' seq:1"),
                                   Not(HasSubstr("sec")), Not(HasSubstr("736563"))));
  std::filesystem::remove(path);
}

TEST(LogTest, ARedactedLogKeepsTheNamesOfCertificatesAndKeyspaces) {
  EXPECT_EQ(Redacted(R"(the certificate of "ann" in keyspace "shop" may not read "secret")"),
            R"(the certificate of "ann" in keyspace "shop" may not read "?")");
  EXPECT_EQ(Redacted(R"(key "keyspace " and "secret")"), R"(key "?")");
  EXPECT_EQ(Redacted(R"(keyspace "sh... key "secret")"), R"(keyspace "?")");
}

TEST(LogTest, ARenamedFileIsOpenedAgainByItsName) {
  const auto path = std::filesystem::temp_directory_path() / "flotilla_log_reopen_test.log";
  const std::string renamed = path.string() + ".old";
  std::filesystem::remove(path);
  ASSERT_TRUE(InitLogging({.level = "info", .file = path}).ok());
  LOG_INFO("before");
  std::filesystem::rename(path, renamed);
  LOG_INFO("between");
  ASSERT_TRUE(ReopenLog().ok());
  LOG_INFO("after");
  EXPECT_THAT(ReadAll(renamed), AllOf(HasSubstr(" before"), HasSubstr(" between")));
  EXPECT_THAT(ReadAll(path), AllOf(HasSubstr(" after"), HasSubstr("log_test.cc:")));
  // Nobody can write there: the lines go on to where they went.
  std::filesystem::remove(path);
  std::filesystem::create_directory(path);
  EXPECT_FALSE(ReopenLog().ok());
  LOG_INFO("still here");
  ASSERT_TRUE(InitLogging({}).ok());
  EXPECT_TRUE(ReopenLog().ok()) << "standard error stays as it is";
  std::filesystem::remove(path);
  std::filesystem::remove(renamed);
}

// In a process of its own: the others have called InitLogging.
TEST(LogDeathTest, WithoutInitLoggingOnlyWarningsAreShownAndOnStandardError) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto log = [] {
    LOG_INFO("PD's leader is somebody");
    LOG_WARN("a stream broke");
    std::fflush(nullptr);
    std::_Exit(0);
  };
  EXPECT_EXIT(log(), testing::ExitedWithCode(0),
              testing::AllOf(HasSubstr("a stream broke"), Not(HasSubstr("somebody"))));
  // Nothing on standard output either, which is the application's.
  EXPECT_EXIT(
      {
        dup2(STDERR_FILENO, STDOUT_FILENO);
        log();
      },
      testing::ExitedWithCode(0), Not(HasSubstr("somebody")));
}

TEST(LogDeathTest, AnApplicationsOwnLoggerOfTheNameIsUsed) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(
      {
        auto sink = std::make_shared<spdlog::sinks::stderr_sink_mt>();
        auto logger = std::make_shared<spdlog::logger>("flotilla", std::move(sink));
        logger->set_pattern("mine: %v");
        spdlog::register_logger(std::move(logger));
        LOG_INFO("a line");
        std::_Exit(0);
      },
      testing::ExitedWithCode(0), HasSubstr("mine: a line"));
}

TEST(LogTest, AnUnknownLevelIsNamed) {
  const absl::Status status = SetLogLevel("loud");
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(std::string(status.message()), HasSubstr("loud"));
  EXPECT_FALSE(InitLogging({.level = "loud", .file = ""}).ok());
}

TEST(LogTest, AFileThatCannotBeOpenedIsAnError) {
  EXPECT_FALSE(InitLogging({.level = "info", .file = "/proc/none/flotilla.log"}).ok());
}

}  // namespace
}  // namespace flotilla::base
