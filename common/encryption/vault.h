// A client of Vault: it wraps and unwraps a key with the transit engine, and renews its token.
//
// Like Vault's own client, it follows one redirection, and repeats a request twice after trouble
// that may pass. A request blocks for up to 12 s in all.
//
// Thread: one at a time. retries() is thread-safe.
#ifndef FLOTILLA_COMMON_ENCRYPTION_VAULT_H_
#define FLOTILLA_COMMON_ENCRYPTION_VAULT_H_

#include <atomic>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "common/config/encryption.h"
#include "common/env/clock.h"

namespace flotilla::encryption {

class Vault {
 public:
  // Both must outlive it. `stopped` cancels requests.
  Vault(const config::Encryption* options, const std::atomic<bool>* stopped)
      : options_(options), stopped_(stopped) {}

  // Returns Vault's ciphertext, "vault:vVERSION:...". Unavailable: Vault does not answer, is sealed
  // or is busy, or there is no token yet. PermissionDenied: it refuses the token.
  // FailedPrecondition: it refuses the request.
  absl::StatusOr<std::string> Wrap(const std::string& key);
  absl::StatusOr<std::string> Unwrap(const std::string& wrapped);

  // Renews the token if it is new or that is due, and returns the outcome of the last attempt. A
  // token that cannot be extended is an error in the last tenth of its life.
  absl::Status MaybeRenewToken(const env::Clock& clock);

  uint64_t retries() const { return retries_; }

 private:
  struct Answer;
  struct Lease {
    std::string token;
    // The longest time to live that the token is known to have had.
    std::chrono::seconds longest{0};
    env::Instant expiry{};
    env::Instant next_renewal{};
    absl::Status outcome = {};
  };

  // Without a body, these three send a GET.
  absl::StatusOr<Answer> Send(const std::string& url, const std::string& body,
                              env::Instant end) const;
  absl::StatusOr<Answer> SendToActiveNode(const std::string& url, const std::string& body,
                                          env::Instant end) const;
  absl::StatusOr<Answer> Request(const std::string& url, const std::string& body);
  // Sends one field, and returns one field of the response's data.
  absl::StatusOr<std::string> Transit(const std::string& action, const std::string& field,
                                      const std::string& value, const std::string& wanted);
  // Returns the token's time to live; 0 if it never expires.
  absl::StatusOr<std::chrono::seconds> RenewToken();

  const config::Encryption* const options_;
  const std::atomic<bool>* const stopped_;
  Lease lease_;
  std::atomic<uint64_t> retries_{0};
};

}  // namespace flotilla::encryption

#endif  // FLOTILLA_COMMON_ENCRYPTION_VAULT_H_
