// A cluster of real processes with TLS: everything that they say to each other is encrypted, and
// each may do what its certificate says.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <httplib.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <string>
#include <vector>

#include "client/cli/admin/cert_files.h"
#include "tests/cluster/process_cluster.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

using std::chrono::seconds;
using ::testing::AllOf;
using ::testing::HasSubstr;

class TlsClusterTest : public ::testing::Test {
 protected:
  ~TlsClusterTest() override { std::filesystem::remove_all(root_); }

  static std::vector<std::string> With(const std::string& certs, const std::string& role,
                                       std::vector<std::string> arguments) {
    const client::TlsFiles files = cli::TlsFilesOf(certs, role);
    arguments.insert(arguments.end(),
                     {"--tls-ca", files.ca, "--tls-cert", files.cert, "--tls-key", files.key});
    return arguments;
  }
  CommandResult As(const std::string& role, const std::vector<std::string>& arguments) {
    return cluster_.Run(With(certs_, role, arguments));
  }
  // How often all processes together have taken certificates.
  int CertificatesTaken() const {
    int count = 0;
    for (const auto& log : std::filesystem::directory_iterator(cluster_.directory() + "/logs")) {
      std::ifstream file(log.path());
      for (std::string line; std::getline(file, line);) {
        if (line.find("TLS: using the certificate in") != line.npos) ++count;
      }
    }
    return count;
  }
  // Moves the first region to the one store that has no replica of it: by a snapshot. Fails while
  // PD does something else with the region.
  CommandResult MoveARegion() {
    const toolkit::Json regions = cluster_.RunJson(With(certs_, "admin", {"region", "list"}));
    const toolkit::Json stores = cluster_.RunJson(With(certs_, "admin", {"store", "list"}));
    if (!regions.contains("regions") || !stores.contains("stores")) return {};
    const toolkit::Json& region = regions.at("regions").front();
    std::set<int64_t> without;
    for (const toolkit::Json& store : stores.at("stores")) {
      without.insert(store.at("id").get<int64_t>());
    }
    int64_t from = 0;
    for (const toolkit::Json& peer : region.at("peers")) {
      from = peer.at("store").get<int64_t>();
      without.erase(from);
    }
    if (without.empty()) return {};
    return As("admin", {"region", "move", std::to_string(region.at("id").get<int64_t>()), "--from",
                        std::to_string(from), "--to", std::to_string(*without.begin())});
  }
  // It has the administrator's certificate, which other users of the machine cannot read.
  void ExpectConsoleRequiresLogin() {
    httplib::Client web(cluster_.WebUrl());
    const httplib::Result refused = web.Get("/raw/greeting");
    ASSERT_TRUE(refused);
    EXPECT_EQ(refused->status, 401);
    std::string token;
    std::ifstream(cluster_.directory() + "/web/admin-token") >> token;
    web.set_bearer_token_auth(token);
    EXPECT_TRUE(Await(seconds(10), [&web] {
      const httplib::Result value = web.Get("/raw/greeting");
      return value && value->body == "hello";
    }));
    EXPECT_TRUE(Await(seconds(10), [&web] {
      const httplib::Result paused =
          web.Post("/api/schedulers/hot-region/pause", "{}", "application/json");
      return paused && paused->status == 200;
    }));
    EXPECT_THAT(As("admin", {"audit", "--limit", "1"}).output,
                HasSubstr("flotilla-admin for token admin"));
  }

  ProcessCluster cluster_{"tls"};
  const std::string root_ = cluster_.directory() + "_certs";
  const std::string certs_ = root_ + "/ours";
};

TEST_F(TlsClusterTest, EachRoleMayDoItsOwnAndRenewedCertificatesAreTaken) {
  ASSERT_EQ(RunProgram("flotilla", {"cert", "--dir", certs_}).code, 0);
  const CommandResult up = cluster_.Up({"--stores", "4", "--certs", certs_});
  ASSERT_EQ(up.code, 0) << up.output;

  EXPECT_EQ(As("client", {"kv", "put", "greeting", "hello"}).code, 0);
  EXPECT_THAT(As("client", {"kv", "get", "greeting"}).output, HasSubstr("hello"));
  for (const char* role : {"admin", "client"}) {
    const CommandResult status = As(role, {"status"});
    EXPECT_EQ(status.code, 0) << role << ": " << status.output;
  }
  CommandResult moved;
  EXPECT_TRUE(Await(seconds(60), [&] {
    moved = MoveARegion();
    return moved.code == 0;
  })) << moved.output;

  const toolkit::Json audit = cluster_.RunJson(With(certs_, "admin", {"audit"}));
  ASSERT_TRUE(audit.contains("entries"));
  ASSERT_FALSE(audit.at("entries").empty());
  EXPECT_EQ(audit.at("entries")[0].at("who").get<std::string>(), "flotilla-admin");

  EXPECT_THAT(As("client", {"store", "weight", "1", "2"}).output,
              AllOf(HasSubstr("the role admin"), HasSubstr("\"flotilla-client\"")));
  EXPECT_THAT(As("store", {"kv", "put", "greeting", "no"}).output, HasSubstr("client or admin"));
  const std::string others = root_ + "/others";
  ASSERT_EQ(RunProgram("flotilla", {"cert", "--dir", others}).code, 0);
  const std::vector<std::string> status = {"status", "--timeout", "3"};
  EXPECT_EQ(cluster_.Run(With(others, "admin", status)).code, 4) << "of another authority";
  EXPECT_EQ(cluster_.Run(status).code, 4) << "without TLS";

  const int before = CertificatesTaken();
  ASSERT_EQ(RunProgram("flotilla", {"cert", "--dir", certs_, "--renew"}).code, 0);
  EXPECT_TRUE(Await(seconds(10), [&] { return CertificatesTaken() == 2 * before; })) << before;
  cluster_.Kill("store-2");
  cluster_.Kill("pd-1");
  const CommandResult again = cluster_.Up({"--web"});
  EXPECT_EQ(again.code, 0) << again.output;
  ExpectConsoleRequiresLogin();
  EXPECT_THAT(As("client", {"kv", "get", "greeting"}).output, HasSubstr("hello"));
  EXPECT_EQ(cluster_.Down().code, 0);
}

TEST_F(TlsClusterTest, PlaintextStaysOnThisMachine) {
  for (const char* program : {"flotilla-pd", "flotilla-store"}) {
    const CommandResult refused = RunProgram(program, {"--listen", "0.0.0.0:1", "--check-config"});
    EXPECT_EQ(refused.code, 2);
    EXPECT_THAT(refused.output, AllOf(HasSubstr("listen: "), HasSubstr("--insecure")));
    EXPECT_EQ(RunProgram(program, {"--listen", "0.0.0.0:1", "--check-config", "--insecure"}).code,
              0);
  }
}

}  // namespace
}  // namespace flotilla::cluster_test
