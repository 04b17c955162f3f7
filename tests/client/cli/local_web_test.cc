// The `flotilla web` of `flotilla up` and `down`, with fake processes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "client/web/tokens.h"
#include "common/errors/errors.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using testing::CliHarness;
using testing::CliResult;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

class LocalWebTest : public ::testing::Test {
 protected:
  LocalWebTest() {
    std::filesystem::remove_all(root_);
    cli_.cluster().CountIdsFrom(1);
  }
  ~LocalWebTest() override { std::filesystem::remove_all(root_); }

  CliResult Up(std::vector<std::string> line = {}) {
    line.insert(line.begin(), {"up", "--data", directory_, "--port-base", "20000", "--detach"});
    return cli_.Run(line);
  }
  CliResult Down() { return cli_.Run({"down", "--data", directory_}); }
  std::vector<RunningProcess> Webs() { return cli_.processes().FindByProgram("flotilla"); }
  static auto PrintsPort(int port) {
    return HasSubstr("console and HTTP API: http://127.0.0.1:" + std::to_string(port) + "/\n");
  }

  const std::string root_ = ::testing::TempDir() + "local_web_" +
                            ::testing::UnitTest::GetInstance()->current_test_info()->name();
  const std::string directory_ = root_ + "/cluster";
  CliHarness cli_;
};

TEST_F(LocalWebTest, UpStartsItAndDownStopsItFirst) {
  const CliResult up = Up();
  ASSERT_EQ(up.code, ExitCode::kOk) << up.err;
  EXPECT_THAT(up.out, PrintsPort(20100));
  EXPECT_THAT(up.out, Not(HasSubstr("token")));
  ASSERT_THAT(Webs(), SizeIs(1));
  EXPECT_THAT(Webs()[0].arguments,
              ElementsAre("/bin/flotilla", "web", "--listen=127.0.0.1:20100",
                          "--pd=127.0.0.1:20000,127.0.0.1:20001,127.0.0.1:20002", "--api-version=2",
                          "--local-cluster=" + std::filesystem::canonical(directory_).string()));
  EXPECT_THAT(Down().out, ::testing::StartsWith("web (pid 106) stopped\n"));
  EXPECT_THAT(cli_.processes().running, IsEmpty());
  EXPECT_EQ(Down().out, "nothing was running\n");
}

TEST_F(LocalWebTest, TheDefaultClusterHasTheDefaultPort) {
  EXPECT_THAT(cli_.Run({"up", "--data", directory_, "--detach"}).out, PrintsPort(8379));
}

TEST_F(LocalWebTest, ItHasTheApiVersionOfTheCluster) {
  ASSERT_EQ(Up({"--api-version", "1", "--transactional"}).code, ExitCode::kOk);
  ASSERT_EQ(Down().code, ExitCode::kOk);
  ASSERT_EQ(Up().code, ExitCode::kOk);
  EXPECT_THAT(Webs().at(0).arguments, Contains("--api-version=1"));
  EXPECT_THAT(Webs().at(0).arguments, Contains("--transactional"));
}

TEST_F(LocalWebTest, EveryFurtherUpPrintsTheUrl) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  const CliResult running = Up();
  EXPECT_EQ(running.code, ExitCode::kFailed);
  EXPECT_THAT(running.err, HasSubstr("stops it. Its console is at http://127.0.0.1:20100/"));
  cli_.processes().running.erase(104);
  EXPECT_THAT(Up().out, PrintsPort(20100));
  cli_.processes().running.erase(105);
  cli_.probe().dead.insert("store-1");
  EXPECT_THAT(Up({"--healthy-within", "1"}).err, PrintsPort(20100));
  ASSERT_THAT(Webs(), SizeIs(1));
  EXPECT_EQ(Webs()[0].pid, 106) << "it kept running";
}

TEST_F(LocalWebTest, ItJoinsARunningClusterThatHasNoWebFile) {
  ASSERT_EQ(Up({"--no-web"}).code, ExitCode::kOk);
  ASSERT_TRUE(std::filesystem::remove(directory_ + "/web.json"));
  const CliResult up = Up();
  EXPECT_EQ(up.code, ExitCode::kOk) << up.err;
  EXPECT_THAT(up.out, PrintsPort(20100));
  EXPECT_THAT(cli_.processes().running, SizeIs(7));
}

TEST_F(LocalWebTest, ARunningClusterThatIsTooOldIsRefusedAtOnceAndCanBeStopped) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  cli_.probe().refusal = errors::kClusterVersionTooOld.Status("stop all servers");
  const env::Instant begun = cli_.clock().Now();
  EXPECT_THAT(Up({"--stores", "4"}).err, HasSubstr("stop all servers"));
  EXPECT_EQ(cli_.clock().Now(), begun);
  EXPECT_THAT(cli_.processes().running, SizeIs(7));
  EXPECT_EQ(Down().code, ExitCode::kOk);
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalWebTest, IfItsPortIsTakenItTakesAnyUntilItRestarts) {
  cli_.processes().taken_ports.insert(20100);
  const CliResult up = Up();
  EXPECT_EQ(up.code, ExitCode::kOk) << up.err;
  EXPECT_THAT(up.out, HasSubstr("note: port 20100 is taken"));
  EXPECT_THAT(up.out, PrintsPort(40000));
  EXPECT_THAT(Up().err, HasSubstr("Its console is at http://127.0.0.1:40000/"));
  ASSERT_EQ(Down().code, ExitCode::kOk);
  cli_.processes().taken_ports.clear();
  EXPECT_THAT(Up().out, PrintsPort(20100));
}

TEST_F(LocalWebTest, AChosenPortIsKeptAndCanBeChanged) {
  EXPECT_THAT(Up({"--web-port", "8080"}).out, PrintsPort(8080));
  ASSERT_EQ(Down().code, ExitCode::kOk);
  EXPECT_THAT(Up().out, PrintsPort(8080));
  cli_.processes().taken_ports.insert(8080);
  EXPECT_THAT(Up({"--web-port", "8080"}).err, HasSubstr("its cluster is running"));
  EXPECT_THAT(Up({"--web-port", "8081"}).out, PrintsPort(8081));
  EXPECT_THAT(Webs(), SizeIs(1));
}

TEST_F(LocalWebTest, AChosenPortThatIsTakenStartsNothing) {
  cli_.processes().taken_ports.insert(8080);
  for (const std::string port : {"8080", "20001", "20203"}) {
    const CliResult up = Up({"--web-port", port});
    EXPECT_EQ(up.code, ExitCode::kFailed);
    EXPECT_THAT(up.err, HasSubstr("port " + port + " is taken"));
  }
  EXPECT_THAT(cli_.processes().running, IsEmpty());
  EXPECT_FALSE(std::filesystem::exists(directory_));
}

TEST_F(LocalWebTest, NoWebStopsItUntilWebIsGiven) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  const CliResult without = Up({"--no-web"});
  EXPECT_EQ(without.code, ExitCode::kOk) << without.err;
  EXPECT_THAT(without.out, Not(HasSubstr("http://")));
  ASSERT_EQ(Down().code, ExitCode::kOk);
  ASSERT_EQ(Up().code, ExitCode::kOk);
  EXPECT_THAT(Webs(), IsEmpty());
  EXPECT_THAT(Up({"--web"}).out, PrintsPort(20100));
  EXPECT_EQ(Up({"--no-web", "--web-port", "8080"}).code, ExitCode::kUsage);
}

TEST_F(LocalWebTest, TheClusterRunsIfItDoesNotStart) {
  cli_.processes().dies_at_start = "--listen=";
  const CliResult exited = Up();
  EXPECT_EQ(exited.code, ExitCode::kOk) << exited.err;
  EXPECT_THAT(exited.out, HasSubstr("note: the console is not running: it has exited; its output "
                                    "is in " +
                                    directory_ + "/logs/web.log"));
  cli_.processes().dies_at_start = "";
  ASSERT_THAT(Up().out, PrintsPort(20100));
  // The line of the earlier process is still in the log.
  cli_.processes().running.erase(Webs().at(0).pid);
  cli_.processes().web_listens = false;
  const CliResult silent = Up();
  EXPECT_EQ(silent.code, ExitCode::kOk) << silent.err;
  EXPECT_THAT(silent.out, HasSubstr("it did not listen within 10 s"));
  EXPECT_THAT(cli_.processes().running, SizeIs(6));
}

TEST_F(LocalWebTest, WithTlsItRequiresLogin) {
  const CliResult up = Up({"--certs", root_ + "/certs"});
  ASSERT_EQ(up.code, ExitCode::kOk) << up.err;
  const std::string web = directory_ + "/web";
  EXPECT_THAT(up.out, HasSubstr("log in with the token in " + web + "/admin-token\n"));
  EXPECT_THAT(Webs().at(0).arguments, Contains("--tokens=" + web + "/tokens"));
  EXPECT_THAT(Webs().at(0).arguments, Contains("--tls-cert=" + root_ + "/certs/admin.pem"));
  EXPECT_EQ(std::filesystem::status(web).permissions(), std::filesystem::perms::owner_all);
  std::string token;
  std::ifstream(web + "/admin-token") >> token;
  ASSERT_THAT(token, Not(IsEmpty()));
  EXPECT_THAT(up.out, Not(HasSubstr(token)));

  ASSERT_TRUE(web::RevokeToken(web + "/tokens", "admin").ok());
  ASSERT_EQ(Down().code, ExitCode::kOk);
  ASSERT_EQ(Up().code, ExitCode::kOk);
  EXPECT_THAT(web::ReadTokens(web + "/tokens").value(), SizeIs(0)) << "it stays revoked";
}

TEST_F(LocalWebTest, WithTheUsersOwnCertificateItRequiresLogin) {
  const CliResult up = Up({"--tls-ca", "ca.pem", "--tls-cert", "me.pem", "--tls-key", "key.pem"});
  ASSERT_EQ(up.code, ExitCode::kOk) << up.err;
  EXPECT_THAT(up.out, HasSubstr("log in with the token in"));
  EXPECT_THAT(Webs().at(0).arguments, Contains("--tokens=" + directory_ + "/web/tokens"));
  EXPECT_THAT(Webs().at(0).arguments,
              Contains("--tls-cert=" + std::filesystem::absolute("me.pem").string()));
}

TEST_F(LocalWebTest, InTheForegroundUpDoesNotTakeOverARunningCluster) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  cli_.processes().interrupt_after_pauses = 3;
  const CliResult up = cli_.Run({"up", "--data", directory_, "--web-port", "8080"});
  EXPECT_EQ(up.code, ExitCode::kFailed);
  EXPECT_THAT(up.err, HasSubstr("With --detach"));
  EXPECT_THAT(cli_.processes().running, SizeIs(7));
}

TEST_F(LocalWebTest, NoWebHoldsAfterAFailedFirstStart) {
  cli_.processes().dies_at_start = "flotilla-store";
  ASSERT_NE(Up({"--no-web"}).code, ExitCode::kOk);
  cli_.processes().dies_at_start = "";
  ASSERT_EQ(Up().code, ExitCode::kOk);
  EXPECT_THAT(Webs(), IsEmpty());
}

TEST_F(LocalWebTest, DownStopsNoOtherProcess) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  std::filesystem::copy(directory_, root_ + "/copy");
  ASSERT_EQ(cli_.Run({"down", "--data", root_ + "/copy"}).code, ExitCode::kOk);
  EXPECT_THAT(Webs(), SizeIs(1));
  // Its pid was reused.
  cli_.processes().running[106] = {"/bin/flotilla", "web"};
  ASSERT_EQ(Down().code, ExitCode::kOk);
  EXPECT_THAT(Webs(), SizeIs(1));
}

TEST_F(LocalWebTest, DownFindsItInAMovedDirectory) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  std::filesystem::rename(directory_, root_ + "/moved");
  ASSERT_EQ(cli_.Run({"down", "--data", root_ + "/moved"}).code, ExitCode::kOk);
  EXPECT_THAT(cli_.processes().running, IsEmpty());
}

TEST_F(LocalWebTest, ADamagedFileDoesNotKeepTheClusterFromStarting) {
  ASSERT_EQ(Up().code, ExitCode::kOk);
  for (const char* text : {"", "[]", R"({"enabled": 1, "pid": "x", "command": 3})"}) {
    ASSERT_EQ(Down().code, ExitCode::kOk);
    std::ofstream(directory_ + "/web.json") << text;
    EXPECT_THAT(Up().out, PrintsPort(20100)) << text;
  }
}

TEST_F(LocalWebTest, InTheForegroundItsExitIsReportedOnce) {
  cli_.processes().on_pause = [this] { cli_.processes().running.erase(106); };
  cli_.processes().interrupt_after_pauses = 3;
  const CliResult up = cli_.Run({"up", "--data", directory_});
  EXPECT_EQ(up.code, ExitCode::kOk);
  EXPECT_EQ(up.err, "flotilla: web (pid 106) has exited; its output is in " + directory_ +
                        "/logs/web.log\n");
}

}  // namespace
}  // namespace flotilla::cli
