#include "client/cli/global_options.h"

#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <string_view>

#include "client/cli/option_values.h"
#include "flotilla/client/uri.h"

namespace flotilla::cli {
namespace {

// Kinds of global options, as bits.
constexpr unsigned kAddress = 1;
constexpr unsigned kProtocol = 2;
constexpr unsigned kKeyspace = 4;
constexpr unsigned kTxnKeys = 8;
constexpr unsigned kBytes = 16;
constexpr unsigned kProgress = 32;
constexpr unsigned kJson = 64;

// Commands that reach no cluster still take its address and certificate, because aliases and
// scripts put those before every command, as FLOTILLA_PD and FLOTILLA_CA do.
constexpr unsigned kLocal = kAddress | kJson;
constexpr unsigned kCluster = kLocal | kProtocol;
constexpr unsigned kKeys = kCluster | kKeyspace | kTxnKeys | kBytes;

struct OptionKind {
  const char* name;
  unsigned kind;
  // Explains why a command does not accept the option.
  const char* reason;
};

constexpr char kNoRequests[] = "it sends no requests to a cluster";
constexpr char kNoKeys[] = "it does not convert keys or values";

constexpr OptionKind kOptionKinds[] = {
    {"--pd", kAddress, kNoRequests},
    {"--tls-ca", kAddress, kNoRequests},
    {"--tls-cert", kAddress, kNoRequests},
    {"--tls-key", kAddress, kNoRequests},
    {"--token-file", kAddress, kNoRequests},
    {"--api-version", kProtocol, kNoRequests},
    {"--unary", kProtocol, kNoRequests},
    {"--no-forwarding", kProtocol, kNoRequests},
    {"--zone", kProtocol, kNoRequests},
    {"--timeout", kProtocol, kNoRequests},
    {"--keyspace", kKeyspace, "it is not limited to one keyspace"},
    {"--transactional", kTxnKeys, "it does not choose between raw and transactional keys"},
    {"--hex", kBytes, kNoKeys},
    {"--literal", kBytes, kNoKeys},
    {"--progress", kProgress, "it shows no progress"},
    {"--json", kJson, "it has no JSON output"},
};

struct CommandScope {
  // A command or a group of them. The longest match counts; without one, all options are refused.
  std::string_view path;
  unsigned honours;
  // Replaces the usual reason to refuse --keyspace.
  const char* keyspace_reason = nullptr;
};

constexpr char kNamedKeyspace[] = "its argument names the keyspace";

constexpr CommandScope kCommandScopes[] = {
    {"access", kCluster},
    {"access show", kCluster | kKeyspace},
    {"audit", kCluster},
    {"backup", kLocal},
    {"backup create", kCluster | kKeyspace | kProgress},
    {"backup delete", kCluster},
    {"backup log", kCluster | kKeyspace | kProgress},
    {"backup schedule", kCluster},
    {"backup schedule run", kCluster | kProgress},
    {"backup schedule set", kCluster | kKeyspace},
    {"backup verify", kLocal | kProgress},
    {"bench", kCluster | kKeyspace | kTxnKeys},
    {"cert", kLocal},
    {"completion", kAddress},
    {"config", kCluster},
    {"db", kCluster | kKeyspace},
    {"db export", kCluster | kKeyspace | kProgress},
    {"db import", kCluster | kKeyspace | kProgress},
    {"debug", kCluster},
    {"debug bundle", kCluster | kProgress},
    {"down", kLocal},
    {"encryption", kCluster},
    {"feed", kCluster},
    {"gc", kCluster | kTxnKeys},
    {"gc run", kCluster | kTxnKeys | kBytes | kProgress},
    {"gc status", kCluster | kTxnKeys | kBytes},
    {"grant", kCluster | kKeyspace | kBytes},
    {"group", kCluster},
    {"help", kAddress},
    {"issuer", kCluster},
    {"keyspace", kCluster},
    {"keyspace audit", kCluster, kNamedKeyspace},
    {"keyspace create", kCluster | kBytes, kNamedKeyspace},
    {"keyspace delete", kCluster | kProgress, kNamedKeyspace},
    {"keyspace usage", kCluster, kNamedKeyspace},
    {"kv", kKeys},
    {"kv delete", kKeys | kProgress},
    {"kv dump", kKeys | kProgress},
    {"kv load", kKeys | kProgress},
    {"kv shell", kKeys | kProgress},
    {"lock", kKeys},
    {"lock resolve", kKeys | kProgress},
    {"mirror", kCluster | kKeyspace | kProgress},
    {"mirror promote", kCluster | kKeyspace},
    {"operator", kCluster},
    {"pd", kCluster},
    {"pd member remove", kCluster | kProgress},
    {"pd recover", kCluster | kProgress, "its own --keyspace ID=NAME belongs after `recover`"},
    {"placement", kCluster},
    {"placement rule set", kCluster | kTxnKeys, "--for names the keyspace of a rule"},
    {"query", kKeys | kProgress},
    {"quota", kCluster, kNamedKeyspace},
    {"recover", kKeys | kProgress},
    {"region", kCluster | kProgress},
    {"region key", kKeys},
    {"region list", kKeys},
    {"region repair", kCluster},
    {"region show", kKeys},
    {"region split", kKeys | kProgress},
    {"restore", kCluster | kKeyspace | kBytes | kProgress},
    {"revoke", kCluster | kKeyspace | kBytes},
    {"ring", kCluster | kKeyspace},
    {"scheduler", kCluster},
    {"sql", kCluster | kKeyspace},
    {"status", kCluster},
    {"store", kCluster},
    {"store drain", kCluster | kProgress},
    {"store remove", kCluster | kProgress},
    {"token", kCluster},
    {"txn", kKeys},
    {"up", kCluster | kTxnKeys},
    {"upgrade", kCluster},
    {"user", kCluster},
    {"watch", kKeys},
    {"web", kCluster | kKeyspace},
    {"web token", kLocal},
};

CommandScope ScopeOf(const std::string& path) {
  CommandScope found{"", 0};
  for (const CommandScope& scope : kCommandScopes) {
    const bool matches = (path + " ").starts_with(std::string(scope.path) + " ");
    if (matches && scope.path.size() > found.path.size()) found = scope;
  }
  return found;
}

absl::Status NotApplicable(std::string_view option, std::string_view path, std::string_view why) {
  return absl::InvalidArgumentError(
      fmt::format("{} does not apply to `{}`: {}. Nothing was done", option, path, why));
}

}  // namespace

void GlobalOptions::Declare(CLI::App& root) {
  root.add_option("--pd", pd,
                  "Addresses of PD members, host:port[,host:port]; default: FLOTILLA_PD, else "
                  "127.0.0.1:2379");
  root.add_option(
      "--tls-ca", ca,
      "For TLS: PEM file of the authority of the servers' certificates; default: FLOTILLA_CA");
  root.add_option("--tls-cert", cert,
                  "For TLS: PEM file of your certificate; default: FLOTILLA_CERT");
  root.add_option("--tls-key", key,
                  "For TLS: PEM file of your certificate's private key; default: FLOTILLA_KEY");
  root.add_option("--token-file", token_file,
                  "File with your token or JWT, instead of a certificate; default: "
                  "FLOTILLA_TOKEN_FILE, or the token in FLOTILLA_TOKEN")
      ->excludes("--tls-cert", "--tls-key");
  root.add_option("--keyspace", keyspace, "Keyspace of commands that work on keys")
      ->capture_default_str();
  root.add_option("--api-version", api_version,
                  "API version of the cluster: 1 for plain keys, 2 for keyspaces")
      ->check(CLI::IsMember({1, 2}))
      ->capture_default_str();
  root.add_flag("--transactional", transactional,
                "Select transactional keys instead of raw keys; with --api-version 1: the cluster "
                "holds transactional keys");
  root.add_flag("--unary", unary, "Send one RPC per request instead of using batch streams");
  root.add_flag("--no-forwarding", no_forwarding, "Never reach a server through another one");
  root.add_option(
      "--zone", zone,
      "Zone of this host: read from replicas on stores with that label; default: FLOTILLA_ZONE");
  TakeTime(root.add_option("--timeout", timeout_seconds,
                           "Timeout of an operation; for scan, checksum and dump, of each region"),
           0.001)
      ->capture_default_str();
  root.add_flag("--json", json, "Print JSON instead of text");
  auto* digits = root.add_flag("--hex", hex, "Read and print keys and values in hexadecimal");
  root.add_flag("--literal", literal, "Read and print keys and values literally, without escapes")
      ->excludes(digits);
  root.add_flag("--progress", progress, "Show progress even if standard error is not a terminal");
}

client::ClientOptions GlobalOptions::ToClientOptions(const CliEnvironment& environment) const {
  const std::map<std::string_view, std::string> flags = {
      {"FLOTILLA_PD", pd},   {"FLOTILLA_CA", ca},     {"FLOTILLA_CERT", cert},
      {"FLOTILLA_KEY", key}, {"FLOTILLA_ZONE", zone}, {"FLOTILLA_TOKEN_FILE", token_file}};
  const bool names_credential = !cert.empty() || !key.empty() || !token_file.empty();
  // An option goes before the environment.
  client::ClientOptions options = client::OptionsFromEnvironment([&](const char* variable) {
    const auto flag = flags.find(variable);
    if (flag != flags.end() && !flag->second.empty()) return flag->second;
    const bool is_replaced =
        names_credential && std::string_view(variable).starts_with("FLOTILLA_TOKEN");
    return is_replaced ? "" : environment.get_variable(variable).value_or("");
  });
  options.forwarding = !no_forwarding;
  options.keyspace = keyspace;
  options.api_version = api_version == 1 ? client::ApiVersion::kV1 : client::ApiVersion::kV2;
  options.transport = unary ? client::Transport::kUnary : client::Transport::kBatch;
  options.timeout = ToMillis(timeout_seconds);
  options.connect_timeout = std::min(options.timeout, options.connect_timeout);
  return options;
}

absl::Status GlobalOptions::Check(const CLI::App& root, const CliEnvironment& environment) const {
  std::string path;
  const CLI::App* command = &root;
  while (!command->get_subcommands().empty()) {
    const CLI::App* const parent = command;
    command = parent->get_subcommands().front();
    const std::string above = path;
    path += (path.empty() ? "" : " ") + command->get_name();
    // `web` is a command with options, and also the group of `web token`.
    if (parent != &root && !parent->parse_order().empty()) {
      return NotApplicable(parent->parse_order().front()->get_name(), path,
                           fmt::format("in this position it is an option of `{}`", above));
    }
  }
  CommandScope scope = ScopeOf(path);
  // Together the two options describe the cluster, and do not select keys.
  if (api_version == 1 && (scope.honours & kProtocol) != 0) scope.honours |= kTxnKeys;
  for (const OptionKind& option : kOptionKinds) {
    if (root.count(option.name) == 0 || (scope.honours & option.kind) != 0) continue;
    const bool has_own_reason = option.kind == kKeyspace && scope.keyspace_reason != nullptr;
    return NotApplicable(option.name, path, has_own_reason ? scope.keyspace_reason : option.reason);
  }
  if (api_version == 1 && root.count("--keyspace") > 0) {
    return absl::InvalidArgumentError(
        "--keyspace needs --api-version 2: plain keys of API version 1 belong to no keyspace");
  }
  const bool asks_pd = (scope.honours & kProtocol) != 0 && path != "up";
  if (asks_pd && pd.empty() && environment.get_variable("FLOTILLA_PD") == "") {
    return absl::InvalidArgumentError(
        "FLOTILLA_PD is empty: set it to PD's addresses, or unset it");
  }
  return absl::OkStatus();
}

bool HasSessionOptions(const CLI::App& root) {
  return std::ranges::any_of(kOptionKinds, [&root](const OptionKind& option) {
    return (option.kind & (kAddress | kProtocol | kKeyspace)) != 0 && root.count(option.name) > 0;
  });
}

}  // namespace flotilla::cli
