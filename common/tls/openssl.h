// OpenSSL's objects with owners, PEM texts read into them, and its life in the process. It includes
// OpenSSL, so no header outside of common/tls includes it.
#ifndef FLOTILLA_COMMON_TLS_OPENSSL_H_
#define FLOTILLA_COMMON_TLS_OPENSSL_H_

#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace flotilla::tls {

template <auto Free>
struct Freer {
  template <typename T>
  void operator()(T* object) const {
    Free(object);
  }
};

using BioPtr = std::unique_ptr<BIO, Freer<BIO_free_all>>;
using KeyPtr = std::unique_ptr<EVP_PKEY, Freer<EVP_PKEY_free>>;
using X509Ptr = std::unique_ptr<X509, Freer<X509_free>>;
using StorePtr = std::unique_ptr<X509_STORE, Freer<X509_STORE_free>>;

// The certificates of a PEM text, in its order; other things in it are passed over. None when one
// is broken off, as in a file that is being written.
std::vector<X509Ptr> ReadCertificates(std::string_view pem);
// The first private key. Null: there is none, or it is encrypted.
KeyPtr ReadKey(std::string_view pem);
// The authorities of a PEM text, and how certificates are checked against them everywhere: as gRPC
// does it, where one that is in the text needs no authority of its own (a partial chain).
StorePtr MakeTrustStore(std::string_view authorities);
// The common name, then the alternative names: DNS names, addresses, URIs, e-mail addresses. Each
// once.
std::vector<std::string> NamesOf(const X509* certificate);
// Seconds since the Unix epoch.
int64_t ToUnixSeconds(const ASN1_TIME* time);
// Returns and clears OpenSSL's error for the last failure on this thread.
std::string TakeError();
// Initializes OpenSSL so that it frees nothing at exit, while other threads may still use it.
// False: the process has used OpenSSL before, so that may be too late.
bool KeepOpenSslAtExit();

}  // namespace flotilla::tls

#endif  // FLOTILLA_COMMON_TLS_OPENSSL_H_
