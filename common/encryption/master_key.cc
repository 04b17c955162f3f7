#include "common/encryption/master_key.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "common/crypt/ciphers.h"
#include "common/env/child_process.h"
#include "common/tls/secret.h"

namespace flotilla::encryption {
namespace {

constexpr std::chrono::seconds kCommandTimeLimit{20};

absl::StatusOr<std::vector<MasterKey>> MasterKeysIn(absl::StatusOr<std::string> content,
                                                    const std::string& source) {
  const absl::StatusOr<std::vector<std::string>> secrets =
      content.ok() ? crypt::ParseKeys(*std::move(content)) : content.status();
  if (!secrets.ok()) {
    // A process manager should try again, because a key service may come back.
    return absl::Status(absl::IsUnavailable(secrets.status())
                            ? absl::StatusCode::kUnavailable
                            : absl::StatusCode::kFailedPrecondition,
                        absl::StrCat(source, ": ", secrets.status().message()));
  }
  std::vector<MasterKey> keys;
  for (const std::string& secret : *secrets) {
    keys.push_back(
        {absl::BytesToHexString(tls::Sha256("flotilla master key " + secret).substr(0, 6)),
         secret});
  }
  return keys;
}

}  // namespace

absl::StatusOr<std::vector<MasterKey>> ReadKeyFile(const env::FileSystem& files,
                                                   const std::string& path) {
  if (!files.Exists(path))
    return absl::FailedPreconditionError("encryption.key-file: there is no " + path);
  return MasterKeysIn(env::ReadFile(files, path, crypt::kMaxKeyFileBytes), "encryption.key-file");
}

absl::StatusOr<std::vector<MasterKey>> RunKeyCommand(const std::string& command,
                                                     const std::atomic<bool>& stopped) {
  absl::StatusOr<std::string> output = env::RunCommand(
      command, {kCommandTimeLimit, crypt::kMaxKeyFileBytes, /*closes_other_files=*/true},
      [&stopped] { return stopped.load(); });
  if (absl::IsCancelled(output.status())) output = absl::UnavailableError("the server is stopping");
  return MasterKeysIn(std::move(output), "encryption.key-command");
}

absl::StatusOr<MasterKey> NewVaultKey(Vault& vault) {
  const std::string secret = crypt::RandomBytes(crypt::kKeyBytes);
  ASSIGN_OR_RETURN(const std::string wrapped, vault.Wrap(secret));
  // With a token that may only encrypt, the next start would fail.
  ASSIGN_OR_RETURN(const std::string unwrapped, vault.Unwrap(wrapped));
  if (unwrapped != secret) return absl::FailedPreconditionError("Vault has returned another key");
  return MasterKey{wrapped.substr(0, std::min<size_t>(wrapped.rfind(':'), 32)), secret, wrapped};
}

}  // namespace flotilla::encryption
