#include "common/rpc/process.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "common/base/log.h"
#include "common/config/option_set.h"

namespace flotilla::rpc {
namespace {

using ::testing::AnyOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::UnorderedElementsAre;

TEST(SetUpProcessTest, NoFileTakesTheNumberOfStandardOutput) {
  const auto open_one = [] {
    close(STDIN_FILENO);
    close(STDOUT_FILENO);
    SetUpProcess();
    const bool is_apart = open("/dev/null", O_RDONLY) > STDERR_FILENO;
    _exit(is_apart && write(STDOUT_FILENO, "x", 1) < 0 ? 0 : 1);
  };
  EXPECT_EXIT(open_one(), ::testing::ExitedWithCode(0), "");
}

class HangupTest : public ::testing::Test {
 protected:
  HangupTest() {
    options_.Add(&level_, {"log.level", "What is logged."}, {"debug", "info"});
    options_.Add(&workers_, {"raft.workers", "Threads.", "threads"}, {1, 64});
    Write("[log]\nlevel = 'info'\n[raft]\nworkers = 2\n");
    EXPECT_TRUE(options_.Parse(static_cast<int>(arguments_.size()), arguments_.data()).ok());
    EXPECT_TRUE(base::InitLogging({.level = level_, .file = log_}).ok());
  }
  ~HangupTest() override {
    EXPECT_TRUE(base::InitLogging({}).ok());
    std::filesystem::remove(config_);
    std::filesystem::remove(log_);
  }

  void Write(const std::string& text) const { std::ofstream(config_) << text; }
  // What is logged from the signal on.
  std::string Hangup() {
    std::filesystem::remove(log_);
    OnHangup(options_, static_cast<int>(arguments_.size()), arguments_.data(), apply_);
    std::ostringstream text;
    text << std::ifstream(log_).rdbuf();
    return text.str();
  }

  const std::string config_ = ::testing::TempDir() + "hangup_test.toml";
  const std::string log_ = ::testing::TempDir() + "hangup_test.log";
  const std::array<const char*, 3> arguments_ = {"server", "--config", config_.c_str()};
  std::string level_ = "info";
  int workers_ = 1;
  ApplyChanges apply_ = [](std::vector<std::string>&) {};
  config::OptionSet options_{"server", "A server."};
};

TEST_F(HangupTest, TheLogIsOpenedAgainAndWhatCanChangeDoes) {
  EXPECT_THAT(Hangup(), HasSubstr("SIGHUP: log file reopened"));
  Write("[log]\nlevel = 'debug'\n[raft]\nworkers = 3\n");
  const std::string log = Hangup();
  EXPECT_THAT(log, HasSubstr("at the next start: raft.workers"));
  EXPECT_THAT(log, HasSubstr("log.level is debug now"));
  EXPECT_EQ(base::Logger()->level(), spdlog::level::debug);
}

TEST_F(HangupTest, WhatTheServerAppliesDoesNotWait) {
  apply_ = [this](std::vector<std::string>& changed) {
    EXPECT_THAT(changed, UnorderedElementsAre("log.level", "raft.workers"));
    EXPECT_EQ(workers_, 3) << "the new values are there";
    changed.clear();
  };
  Write("[log]\nlevel = 'debug'\n[raft]\nworkers = 3\n");
  EXPECT_THAT(Hangup(), Not(AnyOf(HasSubstr("at the next start"), HasSubstr("log.level"))));
  EXPECT_EQ(base::Logger()->level(), spdlog::level::info) << "the server takes care of it";
}

TEST_F(HangupTest, ALevelThatWasSetOtherwiseStays) {
  ASSERT_TRUE(base::SetLogLevel("debug").ok());
  EXPECT_THAT(Hangup(), Not(HasSubstr("log.level")));
  EXPECT_EQ(base::Logger()->level(), spdlog::level::debug);
}

TEST_F(HangupTest, WrongOptionsChangeNothing) {
  Write("[log]\nlevel = 'debug'\n[raft]\nworkers = 300\n");
  EXPECT_THAT(Hangup(), HasSubstr("hangup_test.toml:4: raft.workers: 300 is out of range"));
  EXPECT_EQ(level_, "info");
  EXPECT_EQ(workers_, 2);
  EXPECT_EQ(base::Logger()->level(), spdlog::level::info);
}

}  // namespace
}  // namespace flotilla::rpc
