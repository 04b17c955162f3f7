// The encryption of backups: AES-256-GCM with a random nonce for each file, by OpenSSL.
//
// Thread-safe: constant.
#ifndef FLOTILLA_CLIENT_BACKUP_CIPHER_H_
#define FLOTILLA_CLIENT_BACKUP_CIPHER_H_

#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"

namespace flotilla::backup {

std::string Sha256Hex(std::string_view data);

class Cipher {
 public:
  // A key file has 32 bytes, as they are, in hexadecimal or in Base64.
  static absl::StatusOr<Cipher> FromKeyFile(std::string content);

  // It tells a wrong key from a damaged file, and reveals nothing of the key.
  std::string key_id() const;
  // The nonce, the ciphertext and the tag. `context` is authenticated, but not stored.
  std::string Encrypt(std::string_view plain, std::string_view context) const;
  // DataLoss: it was changed, or has another key or context.
  absl::StatusOr<std::string> Decrypt(std::string_view sealed, std::string_view context) const;

 private:
  explicit Cipher(std::string key) : key_(std::move(key)) {}

  std::string key_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CIPHER_H_
