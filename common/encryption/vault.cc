#include "common/encryption/vault.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/config/security.h"
#include "common/crypt/ciphers.h"
#include "common/curl/client.h"
#include "common/env/posix_file_system.h"

namespace flotilla::encryption {
namespace {

// A reload makes two requests, and its caller waits for 30 s.
constexpr std::chrono::seconds kVaultTimeLimit{12};
constexpr int kMaxVaultRetries = 2;
constexpr size_t kMaxVaultBytes = 64 << 10;
constexpr env::Duration kMaxRenewalInterval = std::chrono::hours(1);
constexpr env::Duration kFailedRenewalInterval = std::chrono::seconds(10);

absl::StatusOr<std::string> VaultToken(const std::string& path) {
  absl::StatusOr<std::string> text = env::ReadFile(env::PosixFileSystem(), path, kMaxVaultBytes);
  if (text.ok()) text = DecodeText(*std::move(text));
  const std::string token(text.ok() ? Trimmed(*text, " \t\r\n") : "");
  if (!token.empty() && std::ranges::all_of(token, absl::ascii_isgraph)) return token;
  // After a boot, Vault's agent may not have written the file yet.
  return absl::Status(
      token.empty() ? absl::StatusCode::kUnavailable : absl::StatusCode::kFailedPrecondition,
      fmt::format("encryption.vault-token-file: {}", text.ok()
                                                         ? path + " does not hold one token"
                                                         : FromAbsl(text.status().message())));
}

// The token and the key must not cross the network in plaintext.
bool MayRedirect(std::string_view from, std::string_view to) {
  constexpr std::string_view kPlain = "http://";
  if (to.starts_with("https://")) return true;
  if (!from.starts_with(kPlain) || !to.starts_with(kPlain)) return false;
  to.remove_prefix(kPlain.size());
  return to.find('@') == to.npos && config::IsLoopback(to.substr(0, to.find('/')));
}

// From 1 to 1.5 s, so that servers that have failed together do not retry together.
env::Duration VaultRetryPause() {
  return std::chrono::milliseconds(1000 + 2 * static_cast<uint8_t>(crypt::RandomBytes(1)[0]));
}

}  // namespace

struct Vault::Answer : curl::Response {
  nlohmann::json At(const std::string& path) const {
    const auto json = nlohmann::json::parse(body, nullptr, /*allow_exceptions=*/false);
    const nlohmann::json::json_pointer pointer(path);
    return json.contains(pointer) ? json[pointer] : nlohmann::json();
  }
  std::string TextAt(const std::string& path) const {
    const nlohmann::json value = At(path);
    return value.is_string() ? value.get<std::string>() : "";
  }
  std::optional<std::chrono::seconds> SecondsAt(const std::string& path) const {
    const nlohmann::json value = At(path);
    if (status != 200 || !value.is_number_unsigned()) return std::nullopt;
    return std::chrono::seconds(std::min<uint64_t>(value.get<uint64_t>(), INT32_MAX));
  }
  bool IsRedirection() const {
    return status == 301 || status == 302 || status == 307 || status == 308;
  }
  // During an election, standbys may redirect to each other.
  bool MayPass() const {
    return status >= 500 || status == 429 || status == 412 || status == 408 || IsRedirection();
  }
  absl::StatusCode code() const {
    if (MayPass()) return absl::StatusCode::kUnavailable;
    // The token may have expired while the machine was off. A later start finds the agent's new
    // one.
    if (status == 401 || status == 403) return absl::StatusCode::kPermissionDenied;
    return absl::StatusCode::kFailedPrecondition;
  }
  // Vault's reason is left out if it repeats the `secret` of the request.
  absl::Status Failure(const std::string& wanted, const std::string& secret) const {
    std::string reason = TextAt("/errors/0");
    if (reason.empty() || reason.find(secret) != reason.npos) reason = "no " + wanted;
    std::ranges::replace_if(reason, absl::ascii_iscntrl, ' ');
    return absl::Status(code(), fmt::format("Vault at {} has answered with status {}: {}", url,
                                            status, reason.substr(0, 300)));
  }

  std::string url;
};

absl::StatusOr<Vault::Answer> Vault::Send(const std::string& url, const std::string& body,
                                          env::Instant end) const {
  curl::Headers headers = {{"Content-Type", "application/json"}, {"X-Vault-Request", "true"}};
  if (!options_->vault_token_file.empty()) {
    ASSIGN_OR_RETURN(headers["X-Vault-Token"], VaultToken(options_->vault_token_file));
  }
  // A new client reads the file of the authorities again.
  curl::Client client({.ca_file = options_->vault_ca,
                       .advice = "check encryption.vault-key and encryption.vault-ca",
                       .must_abort = [this](env::Instant) { return stopped_->load(); }});
  absl::StatusOr<curl::Response> response =
      client.Send({body.empty() ? "GET" : "POST", url, std::move(headers), body, kMaxVaultBytes,
                   end - env::SystemClock().Now()});
  if (response.ok()) return Answer{*std::move(response), url};
  return absl::UnavailableError(fmt::format("the request to Vault at {} has failed: {}", url,
                                            FromAbsl(response.status().message())));
}

absl::StatusOr<Vault::Answer> Vault::SendToActiveNode(const std::string& url,
                                                      const std::string& body,
                                                      env::Instant end) const {
  ASSIGN_OR_RETURN(Answer answer, Send(url, body, end));
  if (!answer.IsRedirection() || answer.location.empty()) return answer;
  if (MayRedirect(url, answer.location)) return Send(answer.location, body, end);
  return absl::FailedPreconditionError(
      fmt::format("Vault at {} redirects to {}, which would get the token in plaintext: give Vault "
                  "an api_addr with https://",
                  url, answer.location));
}

absl::StatusOr<Vault::Answer> Vault::Request(const std::string& url, const std::string& body) {
  constexpr int kStopCheckMs = 50;
  const env::SystemClock clock;
  const env::Instant end = clock.Now() + kVaultTimeLimit;
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<Answer> answer = SendToActiveNode(url, body, end);
    const bool may_pass = answer.ok() ? answer->MayPass() : absl::IsUnavailable(answer.status());
    env::Duration pause = attempt * VaultRetryPause();
    if (answer.ok()) {
      pause = std::max<env::Duration>(
          pause, std::clamp(answer->retry_after, std::chrono::seconds(0), kVaultTimeLimit));
    }
    const env::Instant next = clock.Now() + pause;
    if (!may_pass || attempt > kMaxVaultRetries || next >= end) return answer;
    while (clock.Now() < next && !*stopped_) poll(nullptr, 0, kStopCheckMs);
    if (*stopped_) return answer;
    ++retries_;
  }
}

absl::StatusOr<std::chrono::seconds> Vault::RenewToken() {
  const std::string& key = options_->vault_key;
  const std::string url = key.substr(0, key.find("/v1/")) + "/v1/auth/token/";
  ASSIGN_OR_RETURN(const Answer renewal, Request(url + "renew-self", "{}"));
  const absl::Status failure = renewal.Failure("lease", lease_.token);
  if (renewal.MayPass()) return failure;
  std::optional<std::chrono::seconds> left = renewal.SecondsAt("/auth/lease_duration");
  // Vault refuses to renew root and batch tokens, and warns if a token is near its maximum age.
  if (!left.has_value() || !renewal.At("/warnings").empty()) {
    ASSIGN_OR_RETURN(const Answer lookup, Request(url + "lookup-self", ""));
    lease_.longest = lookup.SecondsAt("/data/creation_ttl").value_or(lease_.longest);
    if (!left.has_value()) left = lookup.SecondsAt("/data/ttl");
  }
  if (!left.has_value()) return failure;
  lease_.longest = std::max(lease_.longest, *left);
  // Vault also reports 0 in the last second of a token.
  return lease_.longest.count() == 0 ? *left : std::max(*left, std::chrono::seconds(1));
}

absl::Status Vault::MaybeRenewToken(const env::Clock& clock) {
  // Without a file, an agent adds its own token and renews it.
  if (options_->vault_token_file.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::string token, VaultToken(options_->vault_token_file));
  if (token != lease_.token) lease_ = Lease{token};
  if (clock.Now() < lease_.next_renewal) return lease_.outcome;
  const absl::StatusOr<std::chrono::seconds> left = RenewToken();
  const env::Instant now = clock.Now();
  lease_.outcome = left.status();
  if (left.ok()) lease_.expiry = now + *left;
  if (left.ok() && *left * 10 < lease_.longest) {
    lease_.outcome = absl::FailedPreconditionError(fmt::format(
        "it expires within {} min, and Vault does not extend it: put a new one into {}",
        std::chrono::ceil<std::chrono::minutes>(*left).count(), options_->vault_token_file));
  }
  env::Duration wait = left.ok() ? kMaxRenewalInterval : kFailedRenewalInterval;
  if (lease_.expiry > now) wait = std::min(wait, (lease_.expiry - now) / 3);
  lease_.next_renewal = now + wait;
  return lease_.outcome;
}

absl::StatusOr<std::string> Vault::Transit(const std::string& action, const std::string& field,
                                           const std::string& value, const std::string& wanted) {
  std::string url = options_->vault_key;
  url.replace(url.rfind("/keys/") + 1, std::string_view("keys").size(), action);
  ASSIGN_OR_RETURN(const Answer answer, Request(url, nlohmann::json{{field, value}}.dump()));
  std::string text = answer.TextAt("/data/" + wanted);
  if (answer.status == 200 && !text.empty()) return text;
  return answer.Failure(wanted, value);
}

absl::StatusOr<std::string> Vault::Wrap(const std::string& key) {
  return Transit("encrypt", "plaintext", absl::Base64Escape(key), "ciphertext");
}

absl::StatusOr<std::string> Vault::Unwrap(const std::string& wrapped) {
  ASSIGN_OR_RETURN(const std::string text, Transit("decrypt", "ciphertext", wrapped, "plaintext"));
  std::string key;
  if (absl::Base64Unescape(text, &key) && key.size() == crypt::kKeyBytes) return key;
  return absl::FailedPreconditionError("Vault has returned a plaintext that is no key");
}

}  // namespace flotilla::encryption
