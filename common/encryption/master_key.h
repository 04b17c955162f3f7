// The master key, which encrypts the list of data keys, and its three sources.
//
// The functions block while a command runs or Vault answers. `stopped` kills the command.
#ifndef FLOTILLA_COMMON_ENCRYPTION_MASTER_KEY_H_
#define FLOTILLA_COMMON_ENCRYPTION_MASTER_KEY_H_

#include <atomic>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/encryption/vault.h"
#include "common/env/file_system.h"

namespace flotilla::encryption {

struct MasterKey {
  // It reveals nothing of the secret.
  std::string name;
  std::string secret;
  // Vault never gives out its key. So the secret is a random one, and this is what Vault has made
  // of it. Empty for the other sources.
  std::string wrapped = {};
};

// The first one is current, and the others are earlier ones.
absl::StatusOr<std::vector<MasterKey>> ReadKeyFile(const env::FileSystem& files,
                                                   const std::string& path);
absl::StatusOr<std::vector<MasterKey>> RunKeyCommand(const std::string& command,
                                                     const std::atomic<bool>& stopped);
// Under the latest version of Vault's key.
absl::StatusOr<MasterKey> NewVaultKey(Vault& vault);

}  // namespace flotilla::encryption

#endif  // FLOTILLA_COMMON_ENCRYPTION_MASTER_KEY_H_
