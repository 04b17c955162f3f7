// The process of a scheduled backup, with shell scripts in the place of `flotilla`.
#include "pd/backup_process.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "tests/support/await.h"

namespace flotilla::pd {
namespace {

constexpr env::Duration kPatience = std::chrono::seconds(60);

class BackupProcessTest : public ::testing::Test {
 protected:
  BackupProcessTest() {
    config_.reachable = "pd-1:2379";
    schedule_.set_name("daily");
  }
  ~BackupProcessTest() override {
    signal(SIGCHLD, on_child_);
    std::filesystem::remove(program_);
    std::filesystem::remove(program_ + ".pid");
  }

  std::unique_ptr<BackupRun> Start(const std::string& script) {
    std::ofstream(program_) << "#!/bin/sh\n" << script << "\n";
    std::filesystem::permissions(program_, std::filesystem::perms::owner_all);
    return BackupStarter(program_, config_)(schedule_, /*is_log=*/false);
  }
  // Empty: it has succeeded.
  static std::string ErrorOf(std::unique_ptr<BackupRun> run) {
    std::optional<absl::Status> outcome;
    EXPECT_TRUE(Await(kPatience, [&] { return (outcome = run->Outcome()).has_value(); }));
    return std::string(outcome.value_or(absl::UnknownError("it still runs")).message());
  }

  // As in a server.
  const sighandler_t on_child_ = signal(SIGCHLD, SIG_IGN);
  const std::string program_ = ::testing::TempDir() + "backup_process_" + std::to_string(getpid());
  PdConfig config_;
  backup::v1::Schedule schedule_;
};

TEST_F(BackupProcessTest, SuccessIsSeenAlthoughServersIgnoreTheirChildren) {
  EXPECT_EQ(ErrorOf(Start("echo a notice >&2")), "");
  EXPECT_EQ(signal(SIGCHLD, SIG_IGN), SIG_IGN) << "orphans are reaped again";
}

TEST_F(BackupProcessTest, ItGetsTheAddressAndTheCertificateOfPd) {
  constexpr char kEcho[] = "echo \"$@\" >&2; exit 1";
  EXPECT_EQ(ErrorOf(Start(kEcho)),
            "--unary --pd=pd-1:2379 backup schedule run --end-with-parent daily");
  config_.security.ca = "ca";
  config_.security.cert = "cert";
  config_.security.key = "key";
  EXPECT_THAT(ErrorOf(Start(kEcho)),
              ::testing::HasSubstr(" --tls-ca=ca --tls-cert=cert --tls-key=key backup "));
}

TEST_F(BackupProcessTest, AFailureIsOneShortLineOfText) {
  EXPECT_EQ(ErrorOf(Start("printf 'flotilla: a\\nflotilla: b\\n' >&2; exit 1")), "a; b");
  EXPECT_EQ(ErrorOf(Start("exit 1")), "the program has failed without a message");
  EXPECT_EQ(ErrorOf(Start("kill -9 $$")), "the program was ended by signal 9");
  EXPECT_EQ(ErrorOf(Start("printf '\\377' >&2; exit 1")), "\\xff");
  EXPECT_EQ(ErrorOf(Start("printf '%05000dend' 0 >&2; exit 1")), std::string(1021, '0') + "end");
}

TEST_F(BackupProcessTest, ALogAndARunEndInEitherOrder) {
  ASSERT_EQ(ErrorOf(Start("case $* in *--log*) echo log >&2; exit 1;; esac")), "");
  const auto start = BackupStarter(program_, config_);
  auto run = start(schedule_, /*is_log=*/false);
  auto log = start(schedule_, /*is_log=*/true);
  EXPECT_EQ(ErrorOf(std::move(run)), "");
  run = start(schedule_, /*is_log=*/false);
  EXPECT_EQ(ErrorOf(std::move(log)), "log");
  EXPECT_EQ(ErrorOf(std::move(run)), "");
}

TEST_F(BackupProcessTest, AMissingProgramIsNamed) {
  EXPECT_EQ(
      ErrorOf(BackupStarter(program_, config_)(schedule_, /*is_log=*/false)),
      "cannot start " + program_ + ": No such file or directory; install it beside flotilla-pd");
}

TEST_F(BackupProcessTest, ItInheritsNoFilesAndEndsWithItsRun) {
  const int inheritable = dup2(STDERR_FILENO, 777);
  auto run = Start("echo $$ > $0.pid; kill -STOP $$");
  close(inheritable);
  pid_t pid = 0;
  ASSERT_TRUE(
      Await(kPatience, [&] { return static_cast<bool>(std::ifstream(program_ + ".pid") >> pid); }));
  const std::filesystem::path process = "/proc/" + std::to_string(pid);
  EXPECT_TRUE(std::filesystem::is_symlink(process / "fd/2"));
  EXPECT_FALSE(std::filesystem::is_symlink(process / "fd/777"));
  EXPECT_FALSE(run->Outcome().has_value());
  run.reset();
  EXPECT_FALSE(std::filesystem::exists(process));
}

}  // namespace
}  // namespace flotilla::pd
