#include "common/config/encryption.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/config/option_set.h"
#include "common/config/security.h"

namespace flotilla::config {
namespace {

absl::Status CheckVaultKey(const std::string& url) {
  constexpr std::string_view kPlain = "http://";
  const size_t path = url.find("/v1/");
  const size_t name = url.rfind("/keys/");
  if ((!url.starts_with("https://") && !url.starts_with(kPlain)) || path == url.npos ||
      name == url.npos || name < path + 5 || url.ends_with('/') ||
      url.find_first_of("@?# ") != url.npos) {
    return absl::InvalidArgumentError(
        "encryption.vault-key: write it as https://HOST:8200/v1/transit/keys/NAME");
  }
  if (!url.starts_with(kPlain) || IsLoopback(url.substr(kPlain.size(), path - kPlain.size()))) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "encryption.vault-key: the key would cross the network in plaintext; use https://, or "
      "http:// with a Vault agent on localhost:PORT");
}

absl::Status CheckEncryption(const Encryption& own) {
  // The messages of a file that is not found would show it.
  if (own.key_file.size() == 64 && std::ranges::all_of(own.key_file, absl::ascii_isxdigit)) {
    return absl::InvalidArgumentError(
        "encryption.key-file: give the name of a file that holds the key, and not the key");
  }
  if (!own.vault_key.empty()) {
    if (absl::Status status = CheckVaultKey(own.vault_key); !status.ok()) return status;
  } else if (!own.vault_token_file.empty() || !own.vault_ca.empty()) {
    return absl::InvalidArgumentError(
        "encryption.vault-key: is missing beside Vault's other options");
  }
  const int sources = !own.key_file.empty() + !own.key_command.empty() + !own.vault_key.empty();
  if (own.use == "auto" && sources > 1) {
    return absl::InvalidArgumentError(
        "encryption.use: several sources of master keys are given, so name the one to use from now "
        "on: file, command or vault");
  }
  if ((own.use == "file" && own.key_file.empty()) ||
      (own.use == "command" && own.key_command.empty()) ||
      (own.use == "vault" && own.vault_key.empty())) {
    return absl::InvalidArgumentError(
        absl::StrCat("encryption.use: is ", own.use, ", but encryption.",
                     own.use == "vault" ? "vault-key" : "key-" + own.use, " is missing"));
  }
  return absl::OkStatus();
}

}  // namespace

std::string Encryption::SourceInUse() const {
  if (use != "auto") return use;
  if (!key_file.empty()) return "file";
  if (!key_command.empty()) return "command";
  return vault_key.empty() ? "none" : "vault";
}

void AddEncryption(OptionSet& options, Encryption& encryption) {
  options.Add(
      &encryption.key_file,
      ForUsers(
          {"encryption.key-file",
           "Encrypt the data on disk, under the master key in this file; `openssl rand -hex 32` "
           "makes one. Further lines are earlier keys. A changed file is reloaded."}));
  options.Add(
      &encryption.key_command,
      ForUsers({.name = "encryption.key-command",
                .description = "Encrypt the data on disk, under the master key that this shell "
                               "command prints. Further lines are earlier keys.",
                .is_secret = true}));
  options.Add(&encryption.vault_key,
              ForUsers({"encryption.vault-key",
                        "Encrypt the data on disk, under this key of Vault's transit engine: "
                        "https://HOST:8200/v1/transit/keys/NAME."}));
  options.Add(&encryption.vault_token_file,
              ForUsers({"encryption.vault-token-file",
                        "File with the token for Vault; read for each request."}));
  options.Add(&encryption.vault_ca,
              ForUsers({"encryption.vault-ca",
                        "PEM file of Vault's certificate authority; default: the system's."}));
  options.Add(&encryption.use,
              {"encryption.use",
               "The source of the master key, if several are given; the others only open what they "
               "have encrypted. none: write new files without encryption."},
              {"auto", "file", "command", "vault", "none"});
  options.Add(
      &encryption.data_key_age,
      {"encryption.data-key-age", "New files get a new data key once the current one is so old."},
      {std::chrono::seconds(1), std::chrono::days(3650)});
  options.Add(&encryption.check_interval,
              {"encryption.check-interval",
               "How often to check that the key command or Vault still provides the master key. 0: "
               "never, and Vault's token is not renewed."},
              {std::chrono::seconds(0), std::chrono::days(1)});
  options.AddSize(&encryption.retire_bytes_per_second,
                  {"encryption.retire-bytes-per-second",
                   "How fast `flotilla encryption retire` rewrites files."},
                  {uint64_t{1} << 20, uint64_t{64} << 30});
  options.Add(&encryption.redact,
              {"log.redact",
               "Keep users' keys and values out of the log, and write no log of RocksDB. auto is "
               "the same as on."},
              {"auto", "on", "off"});
  options.AddCheck([&encryption] { return CheckEncryption(encryption); });
  options.AddWarning([&encryption]() -> std::string {
    const Encryption usual;
    if (encryption.has_source() ||
        (encryption.data_key_age == usual.data_key_age &&
         encryption.check_interval == usual.check_interval &&
         encryption.retire_bytes_per_second == usual.retire_bytes_per_second)) {
      return "";
    }
    return "the options of encryption have no effect without a master key: data are not encrypted";
  });
}

}  // namespace flotilla::config
