#include "common/encryption/vault.h"

#include <curl/curl.h>
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/crypt/ciphers.h"
#include "common/env/posix_file_system.h"
#include "common/tls/identity.h"

namespace flotilla::encryption {
namespace {

constexpr long kVaultTimeoutSeconds = 10;  // NOLINT(google-runtime-int): curl reads a long.
constexpr size_t kMaxVaultBytes = 64 << 10;

struct VaultAnswer {
  long code = 0;  // NOLINT(google-runtime-int): curl writes a long.
  std::string body;
};

size_t TakeVaultBytes(char* data, size_t /*size*/, size_t count, void* answer) {
  std::string& body = static_cast<VaultAnswer*>(answer)->body;
  return body.append(data, count).size() <= kMaxVaultBytes ? count : 0;
}

absl::StatusOr<std::string> VaultToken(const std::string& path) {
  absl::StatusOr<std::string> text = env::ReadFile(env::PosixFileSystem(), path, kMaxVaultBytes);
  if (text.ok()) text = DecodeText(*std::move(text));
  const std::string token(text.ok() ? Trimmed(*text, " \t\r\n") : "");
  if (!token.empty() && std::ranges::all_of(token, absl::ascii_isgraph)) return token;
  return absl::FailedPreconditionError(fmt::format(
      "encryption.vault-token-file: {}",
      text.ok() ? path + " does not hold one token" : FromAbsl(text.status().message())));
}

// It follows no redirection, which would pass the token on.
absl::StatusOr<VaultAnswer> PostToVault(const config::Encryption& options, const std::string& url,
                                        const std::string& body) {
  const std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> headers(
      curl_slist_append(nullptr, "Content-Type: application/json"), &curl_slist_free_all);
  curl_slist_append(headers.get(), "X-Vault-Request: true");
  if (!options.vault_token_file.empty()) {
    ASSIGN_OR_RETURN(const std::string token, VaultToken(options.vault_token_file));
    curl_slist_append(headers.get(), ("X-Vault-Token: " + token).c_str());
  }
  const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> owner(curl_easy_init(),
                                                                  &curl_easy_cleanup);
  CURL* const curl = owner.get();
  VaultAnswer answer;
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers.get());
  curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body.c_str());
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, &TakeVaultBytes);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, kVaultTimeoutSeconds);
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  // A proxy would see the key.
  if (url.starts_with("http://")) curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
  if (!options.vault_ca.empty()) {
    curl_easy_setopt(curl, CURLOPT_CAINFO, options.vault_ca.c_str());
    curl_easy_setopt(curl, CURLOPT_CAPATH, nullptr);
  } else if (const std::string ca_file = tls::SystemCaFile(); !ca_file.empty()) {
    curl_easy_setopt(curl, CURLOPT_CAINFO, ca_file.c_str());
  }
  if (const CURLcode code = curl_easy_perform(curl); code != CURLE_OK) {
    return absl::UnavailableError(
        fmt::format("the request to Vault at {} has failed: {}", url, curl_easy_strerror(code)));
  }
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &answer.code);
  return answer;
}

std::string TextAt(const nlohmann::json& json, const std::string& path) {
  const nlohmann::json::json_pointer pointer(path);
  return json.contains(pointer) && json[pointer].is_string() ? json[pointer].get<std::string>()
                                                             : "";
}

// Sends one field, and returns one field of the response's data.
absl::StatusOr<std::string> AskVault(const config::Encryption& options, const std::string& action,
                                     const std::pair<std::string, std::string>& given,
                                     const std::string& wanted) {
  std::string url = options.vault_key;
  url.replace(url.rfind("/keys/") + 1, std::string_view("keys").size(), action);
  ASSIGN_OR_RETURN(const VaultAnswer answer,
                   PostToVault(options, url, nlohmann::json{{given.first, given.second}}.dump()));
  const auto json = nlohmann::json::parse(answer.body, nullptr, /*allow_exceptions=*/false);
  if (std::string text = TextAt(json, "/data/" + wanted); answer.code == 200 && !text.empty())
    return text;
  std::string reason = TextAt(json, "/errors/0").substr(0, 300);
  // It could repeat the request.
  if (reason.empty() || reason.find(given.second) != reason.npos) reason = "no " + wanted;
  std::ranges::replace_if(reason, absl::ascii_iscntrl, ' ');
  const bool may_pass = answer.code >= 500 || answer.code == 429 || answer.code == 412;
  return absl::Status(
      may_pass ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
      fmt::format("Vault at {} has answered with status {}: {}", url, answer.code, reason));
}

}  // namespace

absl::StatusOr<std::string> WrapInVault(const config::Encryption& options, const std::string& key) {
  return AskVault(options, "encrypt", {"plaintext", absl::Base64Escape(key)}, "ciphertext");
}

absl::StatusOr<std::string> UnwrapInVault(const config::Encryption& options,
                                          const std::string& wrapped) {
  ASSIGN_OR_RETURN(const std::string text,
                   AskVault(options, "decrypt", {"ciphertext", wrapped}, "plaintext"));
  std::string key;
  if (absl::Base64Unescape(text, &key) && key.size() == crypt::kKeyBytes) return key;
  return absl::FailedPreconditionError("Vault has returned a plaintext that is no key");
}

}  // namespace flotilla::encryption
