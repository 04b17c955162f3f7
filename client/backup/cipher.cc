#include "client/backup/cipher.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <memory>

#include "absl/strings/escaping.h"
#include "client/toolkit/byte_text.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/text_input.h"

namespace flotilla::backup {
namespace {

constexpr size_t kKeyBytes = 32;
constexpr size_t kNonceBytes = 12;
constexpr size_t kTagBytes = 16;

const unsigned char* In(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
unsigned char* Out(char* bytes) { return reinterpret_cast<unsigned char*>(bytes); }

// Writes as many bytes to `out` as `in` has. Encrypting writes `tag`; decrypting checks it.
bool RunGcm(bool encrypts, std::string_view key, std::string_view nonce, std::string_view context,
            std::string_view in, char* out, char* tag) {
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              &EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* const gcm = owner.get();
  int size = 0;
  return EVP_CipherInit_ex(gcm, EVP_aes_256_gcm(), nullptr, In(key), In(nonce), encrypts) == 1 &&
         EVP_CipherUpdate(gcm, nullptr, &size, In(context), static_cast<int>(context.size())) ==
             1 &&
         EVP_CipherUpdate(gcm, Out(out), &size, In(in), static_cast<int>(in.size())) == 1 &&
         (encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag) == 1) &&
         EVP_CipherFinal_ex(gcm, Out(out) + size, &size) == 1 &&
         (!encrypts || EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) == 1);
}

}  // namespace

std::string Sha256Hex(std::string_view data) {
  std::string digest(32, '\0');
  CHECK(EVP_Digest(data.data(), data.size(), Out(digest.data()), nullptr, EVP_sha256(), nullptr) ==
        1);
  return toolkit::ToText(digest, toolkit::ByteForm::kHex);
}

absl::StatusOr<Cipher> Cipher::FromKeyFile(std::string content) {
  if (content.size() == kKeyBytes) return Cipher(std::move(content));
  const std::string decoded = DecodeText(std::move(content)).value_or("");
  const std::string_view text = Trimmed(decoded, " \t\r\n");
  std::string key = toolkit::FromField(text, toolkit::ByteForm::kHex).value_or("");
  if (key.empty()) absl::Base64Unescape(ToAbsl(text), &key);
  if (key.size() == kKeyBytes) return Cipher(std::move(key));
  return absl::InvalidArgumentError(
      "a key has 32 bytes, as they are, in hexadecimal or in Base64; `openssl rand -hex 32` makes "
      "one");
}

std::string Cipher::key_id() const {
  return Sha256Hex("flotilla backup key id " + key_).substr(0, 16);
}

std::string Cipher::Encrypt(std::string_view plain, std::string_view context) const {
  std::string sealed(kNonceBytes + plain.size() + kTagBytes, '\0');
  char* const text = sealed.data() + kNonceBytes;
  CHECK(RAND_bytes(Out(sealed.data()), kNonceBytes) == 1);
  CHECK(RunGcm(true, key_, sealed, context, plain, text, text + plain.size()));
  return sealed;
}

absl::StatusOr<std::string> Cipher::Decrypt(std::string_view sealed,
                                            std::string_view context) const {
  if (sealed.size() >= kNonceBytes + kTagBytes) {
    std::string plain(sealed.size() - kNonceBytes - kTagBytes, '\0');
    std::string tag(sealed.substr(kNonceBytes + plain.size()));
    const std::string_view text = sealed.substr(kNonceBytes, plain.size());
    if (RunGcm(false, key_, sealed, context, text, plain.data(), tag.data())) return plain;
  }
  return absl::DataLossError("it does not decrypt");
}

}  // namespace flotilla::backup
