#include "common/config/security.h"

#include <utility>

#include "common/config/address.h"
#include "common/config/option_set.h"
#include "spdlog/fmt/fmt.h"

namespace flotilla::config {
namespace {

void AddNames(OptionSet& options, const Security& security, std::vector<std::string>& names,
              const std::string& role, const std::string& rights) {
  const std::string name = "security." + role + "-names";
  options.Add(&names, {name, fmt::format("Names of the certificates {}. \"*.example.com\" matches "
                                         "all names with that ending, \"*\" every certificate.",
                                         rights)});
  options.AddCheck([&names, name]() -> absl::Status {
    for (const std::string& pattern : names) {
      if (!pattern.empty() && pattern.find('*', 1) == pattern.npos) continue;
      return absl::InvalidArgumentError(
          fmt::format("{}: \"{}\" is not a name: it is empty, or has a * after its first character",
                      name, pattern));
    }
    return absl::OkStatus();
  });
  options.AddWarning([&security, &names, name, usual = names]() -> std::string {
    if (security.has_tls() || names == usual) return "";
    return name + " has no effect without TLS: every client has all rights";
  });
}

absl::Status CheckFiles(const Security& security) {
  const std::pair<const char*, const std::string*> files[] = {
      {"ca", &security.ca}, {"cert", &security.cert}, {"key", &security.key}};
  size_t given = 0;
  std::string missing;
  for (const auto& [name, path] : files) {
    if (path->empty()) {
      missing = name;
    } else {
      ++given;
    }
  }
  if (given == 0) return absl::OkStatus();
  if (given < std::size(files)) {
    return absl::InvalidArgumentError(fmt::format(
        "security.{}: is missing; TLS requires security.ca, security.cert and security.key",
        missing));
  }
  if (security.insecure) {
    return absl::InvalidArgumentError(
        "insecure: excludes security.ca, security.cert and security.key, which enable TLS");
  }
  return absl::OkStatus();
}

absl::Status CheckAddresses(const Security& security, const std::vector<ListenOption>& addresses) {
  if (security.has_tls() || security.insecure) return absl::OkStatus();
  for (const ListenOption& option : addresses) {
    if (option.address->empty() || IsLoopback(*option.address)) continue;
    return absl::InvalidArgumentError(fmt::format(
        "{}: other machines can reach {}, and there is no TLS: any client can read and write "
        "everything. Give security.ca, security.cert and security.key (`flotilla cert` makes "
        "them), or --insecure on a network that you trust",
        option.name, *option.address));
  }
  return absl::OkStatus();
}

// https:// asks for what only TLS gives.
absl::Status CheckHttps(const Security& security, const OptionSet& options) {
  if (security.has_tls() || options.https_addresses().empty()) return absl::OkStatus();
  const auto& [name, address] = *options.https_addresses().begin();
  return absl::InvalidArgumentError(
      fmt::format("{}: {} asks for TLS, which requires security.ca, security.cert and "
                  "security.key; without TLS write http:// or no scheme before the address",
                  name, address));
}

}  // namespace

bool IsLoopback(std::string_view address) {
  const absl::StatusOr<Address> parsed = ParseAddress(address, {AddressUse::kListen});
  return parsed.ok() && parsed->IsLoopback();
}

void AddSecurity(OptionSet& options, Security& security, std::vector<ListenOption> addresses) {
  options.Add(&security.ca,
              ForUsers({"security.ca",
                        "PEM file of the trusted certificate authorities. With it, "
                        "security.cert and security.key all connections are encrypted and "
                        "both ends are authenticated. Changed files are reloaded."}));
  options.Add(&security.cert,
              ForUsers({"security.cert",
                        "PEM file of this server's certificate, used towards clients and "
                        "other servers, and of its intermediate certificates."}));
  options.Add(&security.key,
              ForUsers({"security.key",
                        "PEM file of the private key of security.cert, without a password."}));
  options.Add(&security.insecure,
              ForUsers({"insecure",
                        "Allow plaintext on addresses that other machines can reach: "
                        "any client can then read and write everything."}));
  AddNames(options, security, security.client_names, "client", "that may read and write keys");
  AddNames(options, security, security.store_names, "store", "of stores");
  AddNames(options, security, security.pd_names, "pd", "of members of PD");
  AddNames(options, security, security.admin_names, "admin",
           "that may change the cluster and access keys");
  AddNames(options, security, security.metrics_names, "metrics",
           "that may read metrics and nothing else");
  options.AddCheck([&options, &security, addresses = std::move(addresses)]() -> absl::Status {
    if (absl::Status status = CheckFiles(security); !status.ok()) return status;
    if (absl::Status status = CheckHttps(security, options); !status.ok()) return status;
    return CheckAddresses(security, addresses);
  });
}

}  // namespace flotilla::config
