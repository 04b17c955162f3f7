// PD's members join and leave while real processes serve: the first one, which all others were
// started with, goes too.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "client/cli/local/posix_processes.h"
#include "common/env/fail_stop.h"
#include "tests/cluster/process_cluster.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;

class PdMembersTest : public ::testing::Test {
 protected:
  // The addresses where ProcessCluster's commands look for PD, and one more.
  std::string AddressOf(int number) const {
    const std::vector<std::string> host_port = absl::StrSplit(cluster_.pd_address(), ':');
    return host_port[0] + ":" + std::to_string(std::stoi(host_port[1]) + number - 1);
  }
  std::vector<std::string> FlagsOf(int number) const {
    const std::string name = "pd-" + std::to_string(number);
    return {"--name",           name,
            "--listen",         AddressOf(number),
            "--data-dir",       cluster_.directory() + "/" + name,
            "--status-address", "",
            "--join",           cluster_.pd_address()};
  }
  void StartMember(int number) {
    std::vector<std::string> command = FlagsOf(number);
    command.insert(command.begin(), FLOTILLA_BIN_DIR "/flotilla-pd");
    const std::string log = cluster_.directory() + "/logs/joined-" + std::to_string(number);
    const auto pid = processes_.Spawn(command, log);
    ASSERT_TRUE(pid.ok()) << pid.status();
    pids_[number] = *pid;
  }
  // "pd-1 leader, pd-2 follower, pd-3 learner"
  std::string Roles() {
    const toolkit::Json list = cluster_.RunJson({"pd", "member", "list"});
    if (!list.contains("members")) return "nobody answers";
    std::string roles;
    for (const toolkit::Json& member : list.at("members")) {
      roles += (roles.empty() ? "" : ", ") + member.at("name").get<std::string>() + " " +
               member.at("role").get<std::string>();
    }
    return roles;
  }
  bool AwaitRoles(const std::string& roles) {
    const bool came = Await(seconds(60), [&] { return Roles() == roles; });
    if (!came) ADD_FAILURE() << Roles() << " instead of " << roles;
    return came;
  }
  // What it has written down of PD.
  std::string BookOf(const std::string& store) const {
    std::ifstream file(cluster_.directory() + "/" + store + "/PD", std::ios::binary);
    return std::string(std::istreambuf_iterator<char>(file), {});
  }
  // Kills the store and starts it with the command line that it had.
  void RestartStore(const std::string& name) {
    const int pid = cluster_.PidOf(name);
    for (const cli::RunningProcess& running : processes_.FindByProgram("flotilla-store")) {
      if (running.pid != pid) continue;
      cluster_.Kill(name);
      const auto restarted =
          processes_.Spawn(running.arguments, cluster_.directory() + "/logs/again-" + name);
      ASSERT_TRUE(restarted.ok()) << restarted.status();
      return;
    }
    FAIL() << name << " does not run";
  }
  bool AwaitEnd(int pid) {
    return Await(seconds(40), [&] { return !processes_.IsAlive(pid); });
  }

  ProcessCluster cluster_{"pd_members"};
  cli::PosixProcesses processes_;
  std::map<int, int> pids_;
};

TEST_F(PdMembersTest, AllFirstMembersAreReplacedAndNobodyNotices) {
  ASSERT_EQ(cluster_.Up({"--stores", "3", "--pds", "1"}).code, 0);
  ASSERT_TRUE(cluster_.AwaitHealthy(seconds(60)));
  const auto client = cluster_.Connect();
  ASSERT_NE(client, nullptr);
  ASSERT_TRUE(client->Put("k", "before").ok());

  StartMember(2);
  ASSERT_TRUE(AwaitRoles("pd-1 leader, pd-2 learner"));
  StartMember(3);
  ASSERT_TRUE(AwaitRoles("pd-1 leader, pd-2 follower, pd-3 follower"));
  StartMember(4);
  ASSERT_TRUE(AwaitRoles("pd-1 leader, pd-2 follower, pd-3 follower, pd-4 learner"));

  // At once: stores ask every 10 s who the members are, and may know pd-1 alone.
  const CommandResult led = cluster_.Run({"pd", "member", "transfer-leader", "pd-3"});
  EXPECT_EQ(led.code, 0) << led.output;
  const int first = cluster_.PidOf("pd-1");
  const CommandResult removed = cluster_.Run({"pd", "member", "remove", "pd-1", "--yes"});
  ASSERT_EQ(removed.code, 0) << removed.output;
  EXPECT_TRUE(AwaitEnd(first));
  ASSERT_TRUE(AwaitRoles("pd-2 follower, pd-3 leader, pd-4 follower"));

  EXPECT_TRUE(cluster_.AwaitHealthy(seconds(60))) << "the stores know the new ones";
  EXPECT_TRUE(client->Put("k", "after").ok());
  const CommandResult back = RunProgram("flotilla-pd", FlagsOf(1));
  EXPECT_EQ(back.code, env::kRefusedExitCode) << back.output;
  EXPECT_THAT(back.output, HasSubstr("member pd-1 was removed from the cluster"));

  // A majority is enough, and a restart needs no other options.
  processes_.Signal(pids_[3], SIGKILL);
  ASSERT_TRUE(AwaitEnd(pids_[3]));
  EXPECT_TRUE(Await(seconds(20), [&] { return cluster_.Run({"pd", "member", "list"}).code == 0; }));
  const CommandResult refused = cluster_.Run({"pd", "member", "remove", "pd-2", "--yes"});
  EXPECT_NE(refused.code, 0);
  EXPECT_THAT(refused.output, HasSubstr("would have no majority: pd-3 does not respond"));
  StartMember(3);
  EXPECT_TRUE(cluster_.AwaitHealthy(seconds(60)));
  for (const char* name : {"pd-4", "pd-3"}) {
    // Refused as long as the leader has not heard of pd-3.
    CommandResult left;
    EXPECT_TRUE(Await(seconds(20), [&] {
      left = cluster_.Run({"pd", "member", "remove", name, "--yes"});
      return left.code == 0;
    })) << left.output;
  }
  EXPECT_TRUE(AwaitRoles("pd-2 leader"));
  EXPECT_TRUE(cluster_.AwaitHealthy(seconds(60)));
  // Its options name pd-1 alone.
  ASSERT_TRUE(Await(seconds(60), [&] { return BookOf("store-2") == AddressOf(2) + "\n"; }));
  RestartStore("store-2");
  EXPECT_TRUE(cluster_.AwaitHealthy(seconds(60)));
  const auto value = client->Get("k");
  ASSERT_TRUE(value.ok()) << value.status();
  EXPECT_EQ(value->value_or("nothing"), "after");
}

}  // namespace
}  // namespace flotilla::cluster_test
