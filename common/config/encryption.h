// The options of encryption at rest, the same for store and PD. See docs/operating/encryption.md.
#ifndef FLOTILLA_COMMON_CONFIG_ENCRYPTION_H_
#define FLOTILLA_COMMON_CONFIG_ENCRYPTION_H_

#include <chrono>
#include <cstdint>
#include <string>

namespace flotilla::config {

class OptionSet;

struct Encryption {
  bool has_source() const {
    return !key_file.empty() || !key_command.empty() || !vault_key.empty();
  }
  // "file", "command", "vault" or "none".
  std::string SourceInUse() const;
  bool RedactsLogs() const { return redact != "off"; }

  std::string key_file;
  std::string key_command;
  std::string vault_key;
  std::string vault_token_file;
  std::string vault_ca;
  std::string use = "auto";
  std::chrono::milliseconds data_key_age = std::chrono::days(7);
  std::chrono::milliseconds check_interval = std::chrono::minutes(1);
  uint64_t retire_bytes_per_second = 32 << 20;
  std::string redact = "auto";
};

// As encryption.key-file and so on, and log.redact. `encryption` must outlive `options`.
void AddEncryption(OptionSet& options, Encryption& encryption);

}  // namespace flotilla::config

#endif  // FLOTILLA_COMMON_CONFIG_ENCRYPTION_H_
