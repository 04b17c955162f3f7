// `flotilla cert`: a CA and a certificate for each role, for development and small clusters.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>
#include <unistd.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <filesystem>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/admin/cert_files.h"
#include "client/cli/admin/rights_client.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/config/address.h"
#include "common/tls/certificate_authority.h"

namespace flotilla::cli {
namespace {

constexpr int64_t kAuthorityDays = 3650;

struct CertRole {
  const char* name;
  // The certificate's CN, as in the servers' default allow lists.
  const char* common_name;
  bool is_server;
  const char* rights;
};
constexpr CertRole kCertRoles[] = {
    {"pd", "flotilla-pd", true, "members of PD"},
    {"store", "flotilla-store", true, "stores"},
    {"client", "flotilla-client", false, "clients that read and write keys"},
    {"admin", "flotilla-admin", false, "administrators: change the cluster, read and write keys"},
    {"metrics", "flotilla-metrics", false, "Prometheus: reads metrics and nothing else"},
    {"web", "flotilla-web", true, "HTTPS of `flotilla web`; no rights in the cluster"},
    {"tidb", "flotilla-admin", true, "TiDB, whose servers also call each other; as administrators"},
};

std::vector<std::string> HostsOfThisMachine() {
  std::vector<std::string> hosts = {"localhost", "127.0.0.1", "::1"};
  char name[256] = "";
  if (gethostname(name, sizeof(name) - 1) == 0 && name[0] != '\0') hosts.emplace_back(name);
  return hosts;
}

// Extracts the hosts from an option with comma-separated addresses. Other items stay unchanged: a
// name such as *.example.com, or text that is rejected when the certificate is made.
std::vector<std::string> HostsIn(const std::string& text) {
  std::vector<std::string> hosts;
  std::istringstream items(text);
  for (std::string item; std::getline(items, item, ',');) {
    const auto address = config::ParseAddress(item, {config::AddressUse::kConnect, 1});
    hosts.push_back(address.ok() ? address->host : item);
  }
  return hosts;
}

class CertCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("--dir", directory_, "Directory of the files; created if it does not exist")
        ->required();
    CLI::Option* const host =
        app.add_option("--host", hosts_,
                       "Name or address by which other machines reach the servers, besides this "
                       "machine's name and localhost; can be repeated");
    app.add_option("--days", days_, "Validity of the certificates in days")
        ->check(CLI::Range(1, 36500))
        ->capture_default_str();
    CLI::Option* const renew =
        app.add_flag("--renew", renew_,
                     "Create new certificates with the existing authority, for the same hosts");
    CLI::Option* const replace =
        app.add_flag("--replace", replace_, "Replace the existing authority by a new one")
            ->excludes(renew);
    CLI::Option* const out =
        app.add_option("--out", user_directory_, "With --user: directory for the user's files");
    out->needs(
        app.add_option("--user", user_,
                       "Issue one certificate for this user of the running cluster, and no other")
            ->needs(out)
            ->excludes(host, renew, replace));
    AddExamples(app, {"cert --dir certs --host 10.0.0.1 --host 10.0.0.2",
                      "cert --dir certs --renew", "cert --dir certs --user shop --out shop"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    now_ = context.clock.WallMillis() / 1000;
    if (!user_.empty()) {
      ASSIGN_OR_RETURN(
          const UserCertificate issued,
          IssueCertificate(directory_, user_, user_directory_, ValidityOf(now_, days_)));
      return DeliverCertificate(context, issued);
    }
    RETURN_IF_ERROR(MakeAll());
    return Describe();
  }

  tls::Validity GoodFor(int64_t days) const { return ValidityOf(now_, days); }

  absl::Status MakeAll() {
    std::error_code error;
    std::filesystem::create_directories(directory_, error);
    if (error) {
      return absl::UnknownError(fmt::format("cannot create {}: {}", directory_, error.message()));
    }
    for (const std::string& text : std::exchange(hosts_, {})) AddHosts(HostsIn(text));
    AddHosts(HostsOfThisMachine());
    ASSIGN_OR_RETURN(const tls::CertificateAuthority authority,
                     renew_ ? OldAuthority() : NewAuthority());
    const int64_t authority_expiry = tls::ExpiryOf(authority.pair().cert);
    // Servers warn only of the expiry of their own certificate, so that must not be later.
    ends_with_authority_ = authority_expiry < GoodFor(days_).until;
    expiry_ = std::min(authority_expiry, GoodFor(days_).until);
    // All are generated before any is written, so an invalid host changes no file.
    std::vector<tls::KeyPair> pairs;
    for (const CertRole& role : kCertRoles) {
      ASSIGN_OR_RETURN(
          tls::KeyPair pair,
          authority.Issue(role.common_name, role.is_server ? hosts_ : std::vector<std::string>(),
                          {GoodFor(days_).from, expiry_}));
      pairs.push_back(std::move(pair));
    }
    if (!renew_) RETURN_IF_ERROR(WritePair(directory_, "ca", authority.pair()));
    for (size_t i = 0; i < pairs.size(); ++i) {
      RETURN_IF_ERROR(WritePair(directory_, kCertRoles[i].name, pairs[i]));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<tls::CertificateAuthority> NewAuthority() const {
    if (!replace_ && std::filesystem::exists(CertPath(directory_, "ca"))) {
      return absl::FailedPreconditionError(
          fmt::format("{} already holds a CA: --renew issues new certificates with it; --replace "
                      "creates a new CA, which servers and clients trust once they have its {}",
                      directory_, CertPath(directory_, "ca")));
    }
    return tls::CertificateAuthority::Make("Flotilla authority of " + DateOf(now_),
                                           GoodFor(std::max<int64_t>(kAuthorityDays, days_)));
  }

  // Renewed certificates keep the host names of the existing ones.
  absl::StatusOr<tls::CertificateAuthority> OldAuthority() {
    for (const CertRole& role : kCertRoles) {
      const auto old = ReadPem(CertPath(directory_, role.name));
      if (role.is_server && old.ok()) AddHosts(tls::HostsOf(*old));
    }
    return LoadAuthority(directory_, now_);
  }

  void AddHosts(const std::vector<std::string>& more) {
    for (const std::string& host : more) {
      if (std::find(hosts_.begin(), hosts_.end(), host) == hosts_.end()) hosts_.push_back(host);
    }
  }

  Result Describe() const {
    Json certificates = Json::array();
    toolkit::Table table({"CERTIFICATE", "KEY", "NAME", "FOR"});
    for (const CertRole& role : kCertRoles) {
      const std::string cert = CertPath(directory_, role.name);
      const std::string key = KeyPath(directory_, role.name);
      certificates.push_back(
          {{"role", role.name}, {"name", role.common_name}, {"cert", cert}, {"key", key}});
      table.AddRow({cert, key, role.common_name, role.rights});
    }
    const std::string expires = DateOf(expiry_);
    const client::TlsFiles admin = TlsFilesOf(directory_, "admin");
    const std::string server = fmt::format(
        "--security.ca {0} --security.cert {1}/ROLE.pem --security.key {1}/ROLE-key.pem",
        ShellWord(admin.ca), ShellWord(directory_));
    const std::string usage = fmt::format(
        "\nThey are valid until {}{}, and for servers at {}.\n"
        "All servers and clients need {}. Only this command needs {}: keep it safe.\n"
        "\n"
        "Servers, ROLE being pd or store:\n"
        "  {}\n"
        "The flotilla command:\n"
        "  export FLOTILLA_CA={} FLOTILLA_CERT={} FLOTILLA_KEY={}\n"
        "All on this machine:\n"
        "  flotilla up --certs {} --data DIR\n",
        expires, ends_with_authority_ ? ", when their authority expires" : "",
        Printable(fmt::to_string(fmt::join(hosts_, ", "))), Printable(admin.ca),
        Printable(KeyPath(directory_, "ca")), server, ShellWord(admin.ca), ShellWord(admin.cert),
        ShellWord(admin.key), ShellWord(directory_));
    return {{{"ca", admin.ca},
             {"expires", expires},
             {"hosts", hosts_},
             {"certificates", std::move(certificates)}},
            table.Take() + usage};
  }

  std::string directory_;
  std::vector<std::string> hosts_;
  std::string user_;
  std::string user_directory_;
  int64_t days_ = 365;
  bool renew_ = false;
  bool replace_ = false;
  int64_t now_ = 0;
  int64_t expiry_ = 0;
  bool ends_with_authority_ = false;
};

}  // namespace

void DeclareCertCommand(CommandTree& tree) {
  tree.Add<CertCommand>(tree.root(), "cert", "Create certificates for a cluster with TLS");
}

}  // namespace flotilla::cli
