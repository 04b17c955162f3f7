#include "common/tls/secret.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "common/base/check.h"
#include "common/tls/openssl.h"

namespace flotilla::tls {

std::string RandomSecret(size_t bytes) {
  std::string secret(bytes, '\0');
  auto* const to = reinterpret_cast<unsigned char*>(secret.data());
  CHECK(RAND_priv_bytes(to, static_cast<int>(bytes)) == 1) << TakeError();
  return secret;
}

std::string Sha256(std::string_view bytes) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  CHECK(SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
               reinterpret_cast<unsigned char*>(digest.data())) != nullptr)
      << TakeError();
  return digest;
}

bool EqualInConstantTime(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace flotilla::tls
