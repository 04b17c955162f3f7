#include "tests/cluster/process_cluster.h"

#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <string>

#include "absl/strings/str_cat.h"

namespace flotilla::cluster_test {
namespace {

TEST(ProcessClusterTest, TheServersEndWithATestThatIsKilled) {
  const int test = fork();
  ASSERT_GE(test, 0);
  if (test == 0) {
    ProcessCluster cluster("abandoned");
    if (cluster.Up({"--stores", "1", "--pds", "1"}).code == 0) kill(getpid(), SIGKILL);
    _exit(1);
  }
  int status = 0;
  ASSERT_EQ(waitpid(test, &status, 0), test);
  ASSERT_TRUE(WIFSIGNALED(status)) << "the cluster did not start";

  const std::string directory = absl::StrCat(::testing::TempDir(), "flotilla_abandoned_", test);
  ASSERT_TRUE(std::filesystem::exists(directory));
  EXPECT_TRUE(Await(std::chrono::seconds(60), [&] { return ServersIn(directory).empty(); }));
  std::error_code ignored;
  std::filesystem::remove_all(directory, ignored);
}

}  // namespace
}  // namespace flotilla::cluster_test
