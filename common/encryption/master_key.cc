#include "common/encryption/master_key.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/crypt/ciphers.h"
#include "common/env/child_process.h"
#include "common/tls/secret.h"

namespace flotilla::encryption {
namespace {

constexpr std::chrono::seconds kCommandTimeLimit{20};

// If the source `may_recover`, its failure is one after which a process manager tries again.
absl::StatusOr<std::vector<MasterKey>> MasterKeysIn(absl::StatusOr<std::string> content,
                                                    const std::string& source, bool may_recover) {
  const absl::StatusOr<std::vector<std::string>> secrets =
      content.ok() ? crypt::ParseKeys(*std::move(content)) : content.status();
  if (!secrets.ok()) {
    return absl::Status(
        may_recover ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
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
  absl::StatusOr<std::string> content = files.Exists(path)
                                            ? env::ReadFile(files, path, crypt::kMaxKeyFileBytes)
                                            : absl::NotFoundError("there is no " + path);
  // After a boot, its volume may not be mounted yet, or an agent may not have filled it.
  const bool is_early = !content.ok() || Trimmed(*content, " \t\r\n").empty();
  return MasterKeysIn(std::move(content), "encryption.key-file", is_early);
}

absl::StatusOr<std::vector<MasterKey>> RunKeyCommand(const std::string& command,
                                                     const std::atomic<bool>& stopped) {
  absl::StatusOr<std::string> output = env::RunCommand(
      command, {kCommandTimeLimit, crypt::kMaxKeyFileBytes, /*closes_other_files=*/true},
      [&stopped] { return stopped.load(); });
  if (absl::IsCancelled(output.status())) output = absl::UnavailableError("the server is stopping");
  // A pipeline ends with 0 also if its key service has failed, and then prints anything.
  return MasterKeysIn(std::move(output), "encryption.key-command", /*may_recover=*/true);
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
