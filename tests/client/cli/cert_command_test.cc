// `flotilla cert`: what it makes, and what it does not touch.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "client/cli/admin/cert_files.h"
#include "client/cli/package_certificate.h"
#include "common/env/posix_file_system.h"
#include "common/tls/certificate_authority.h"
#include "common/tls/identity.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::cli {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsSupersetOf;
using ::testing::Not;

class CertCommandTest : public ::testing::Test {
 protected:
  // Certificates that are good now are made now.
  CertCommandTest() { cli_.clock().SetWallMillis(env::SystemClock().WallMillis()); }
  ~CertCommandTest() override { std::filesystem::remove_all(root_); }

  testing::CliResult Cert(std::vector<std::string> arguments = {}) {
    arguments.insert(arguments.begin(), {"cert", "--dir", dir_});
    return cli_.Run(arguments);
  }
  static std::string Read(const std::string& path) {
    return env::ReadFile(env::PosixFileSystem(), path, 1 << 20).value_or("");
  }
  static int ModeOf(const std::string& path) {
    struct stat info = {};
    return stat(path.c_str(), &info) == 0 ? static_cast<int>(info.st_mode & 0777) : -1;
  }
  std::vector<std::string> Hosts(const std::string& role) const {
    return tls::HostsOf(Read(CertPath(dir_, role)));
  }

  testing::CliHarness cli_;
  const std::string root_ = ::testing::TempDir() + "flotilla_cert_test_" + std::to_string(getpid());
  const std::string dir_ = root_ + "/certs";
};

TEST_F(CertCommandTest, MakesWhatEveryRoleNeeds) {
  const testing::CliResult made = Cert({"--host", "10.0.0.7", "--host", "store.example.com"});
  ASSERT_EQ(made.code, ExitCode::kOk) << made.err;
  for (const std::string role : {"client", "store", "pd", "admin", "metrics", "web", "tidb"}) {
    const client::TlsFiles files = TlsFilesOf(dir_, role);
    metrics::Registry registry;
    const tls::Identity identity({files.ca, files.cert, files.key}, &registry);
    EXPECT_TRUE(identity.status().ok()) << identity.status();
    EXPECT_EQ(ModeOf(files.key), 0600);
    EXPECT_THAT(made.out, HasSubstr(files.cert));
  }
  EXPECT_EQ(ModeOf(KeyPath(dir_, "ca")), 0600);
  EXPECT_THAT(Hosts("store"), Contains("10.0.0.7"));
  EXPECT_THAT(Hosts("pd"), Contains("store.example.com"));
  EXPECT_THAT(Hosts("pd"), Contains("127.0.0.1"));
  EXPECT_EQ(Hosts("web"), Hosts("pd"));
  EXPECT_EQ(Hosts("tidb"), Hosts("pd"));
  EXPECT_TRUE(Hosts("client").empty()) << "is no server";
  EXPECT_THAT(made.out, HasSubstr("export FLOTILLA_CA="));
}

TEST_F(CertCommandTest, ThePackagesCertificateIsOnlyForThePackagesCluster) {
  const std::string certs = root_ + "/etc/flotilla/local-certs";
  const auto key_for = [this](client::ClientOptions options) {
    AddPackageCertificate(root_, options);
    return options.tls.key;
  };
  const auto configure_pd = [this](const char* line) {
    std::ofstream(root_ + "/etc/flotilla/pd.toml") << "[security]\n" << line << '\n';
  };
  ASSERT_EQ(cli_.Run({"cert", "--dir", certs}).code, ExitCode::kOk);
  configure_pd("ca = '/etc/flotilla/local-certs/ca.pem'  # A comment.");
  EXPECT_EQ(key_for({}), "") << "its PD has never run";
  std::filesystem::create_directories(root_ + "/var/lib/flotilla/pd");
  EXPECT_EQ(key_for({}), KeyPath(certs, "admin"));

  client::ClientOptions elsewhere;
  elsewhere.pd_addresses = {"127.0.0.1:12379"};
  EXPECT_EQ(key_for(elsewhere), "");
  client::ClientOptions as_user;
  as_user.token = "flt_1";
  EXPECT_EQ(key_for(as_user), "");
  configure_pd("# ca = '/etc/flotilla/local-certs/ca.pem'");
  EXPECT_EQ(key_for({}), "");
}

TEST_F(CertCommandTest, OverwritesNothingUnlessItIsTold) {
  ASSERT_EQ(Cert({"--host", "10.0.0.7"}).code, ExitCode::kOk);
  const std::string ca = Read(CertPath(dir_, "ca"));
  const std::string store = Read(CertPath(dir_, "store"));
  const testing::CliResult again = Cert();
  EXPECT_EQ(again.code, ExitCode::kFailed);
  EXPECT_THAT(again.err, HasSubstr("--renew"));
  EXPECT_EQ(Read(CertPath(dir_, "store")), store);

  ASSERT_EQ(Cert({"--renew"}).code, ExitCode::kOk);
  EXPECT_EQ(Read(CertPath(dir_, "ca")), ca);
  EXPECT_NE(Read(CertPath(dir_, "store")), store);
  EXPECT_THAT(Hosts("store"), Contains("10.0.0.7")) << "as before";

  ASSERT_EQ(Cert({"--replace"}).code, ExitCode::kOk);
  EXPECT_NE(Read(CertPath(dir_, "ca")), ca);
  EXPECT_THAT(Hosts("store"), Not(Contains("10.0.0.7")));
}

TEST_F(CertCommandTest, ARenewalThatCannotWriteTheCertificateKeepsTheKey) {
  ASSERT_EQ(Cert().code, ExitCode::kOk);
  const std::string key = Read(KeyPath(dir_, "pd"));
  std::filesystem::create_directory(CertPath(dir_, "pd") + ".new");
  EXPECT_THAT(Cert({"--renew"}).err, HasSubstr("cannot write"));
  EXPECT_EQ(Read(KeyPath(dir_, "pd")), key);
  EXPECT_FALSE(std::filesystem::exists(KeyPath(dir_, "pd") + ".new"));
}

TEST_F(CertCommandTest, RenewedCertificatesEndWithTheirAuthority) {
  cli_.clock().SetWallMillis(1'800'000'000'000);
  ASSERT_EQ(Cert().code, ExitCode::kOk);
  EXPECT_THAT(Cert({"--renew", "--days", "7300"}).out,
              ::testing::ContainsRegex("valid until 2037-.*, when their authority expires"));
  const std::string last = Read(CertPath(dir_, "pd"));
  EXPECT_EQ(tls::ExpiryOf(last), tls::ExpiryOf(Read(CertPath(dir_, "ca"))));
  cli_.clock().Advance(std::chrono::days(4000));
  EXPECT_THAT(Cert({"--renew"}).err, HasSubstr("expired on 2037-"));
  EXPECT_EQ(Read(CertPath(dir_, "pd")), last);
}

TEST_F(CertCommandTest, HostsMayBeWrittenAsAddresses) {
  ASSERT_EQ(Cert({"--host", "https://10.0.0.8:2379/,pd-1:2379,*.example.com"}).code, ExitCode::kOk);
  EXPECT_THAT(Hosts("pd"), IsSupersetOf({"10.0.0.8", "pd-1", "*.example.com"}));
}

TEST_F(CertCommandTest, BadInputIsNamedAndLeavesNothing) {
  const testing::CliResult bad = Cert({"--host", "no host"});
  EXPECT_NE(bad.code, ExitCode::kOk);
  EXPECT_THAT(bad.err, HasSubstr("\"no host\""));
  EXPECT_FALSE(std::filesystem::exists(CertPath(dir_, "ca")));
  EXPECT_THAT(Cert({"--renew"}).err, HasSubstr("ca.pem"));
}

TEST_F(CertCommandTest, TheCommandTakesFilesFromItsEnvironment) {
  cli_.variables()["FLOTILLA_CA"] = "a.pem";
  cli_.variables()["FLOTILLA_CERT"] = "b.pem";
  cli_.Run({"--tls-key", "c.pem", "status"});
  const client::TlsFiles& files = cli_.last_options().tls;
  EXPECT_EQ(files.ca + files.cert + files.key, "a.pemb.pemc.pem");
}

TEST_F(CertCommandTest, AClusterOfTheDirectoryHasTls) {
  const std::string data = root_ + "/cluster";
  cli_.Run({"up", "--data", data, "--certs", dir_, "--detach", "--healthy-within", "1"});
  EXPECT_THAT(Read(data + "/cluster.json"), HasSubstr("\"certs\""));
  EXPECT_EQ(cli_.last_options().tls.cert, CertPath(dir_, "admin"));
  EXPECT_THAT(cli_.Run({"up", "--data", data, "--certs", root_, "--detach"}).err,
              HasSubstr("whose certificates are in " + dir_));
}

}  // namespace
}  // namespace flotilla::cli
