#include "common/tls/client_hello.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <memory>

#include "common/base/check.h"
#include "common/tls/openssl.h"

namespace flotilla::tls {
namespace {

constexpr size_t kHeaderBytes = 5;

uint8_t ByteAt(std::string_view bytes, size_t at) { return static_cast<uint8_t>(bytes[at]); }

// Called by OpenSSL with the message in pieces. Ends the handshake, which is not a real one.
int TakeHello(SSL* session, int* /*alert*/, void* /*data*/) {
  auto& hello = *static_cast<ClientHello*>(SSL_get_app_data(session));
  const unsigned char* data = nullptr;
  size_t size = SSL_client_hello_get0_ciphers(session, &data);
  hello.cipher_suites.assign(reinterpret_cast<const char*>(data), size);
  const int found = SSL_client_hello_get0_ext(
      session, TLSEXT_TYPE_application_layer_protocol_negotiation, &data, &size);
  if (found != 1 || size < 2) return SSL_CLIENT_HELLO_ERROR;
  // The length of the list, then names, each after its length.
  std::string_view names(reinterpret_cast<const char*>(data) + 2, size - 2);
  while (!names.empty()) {
    const size_t length = ByteAt(names, 0);
    hello.protocols.emplace_back(names.substr(1, length));
    names.remove_prefix(std::min(1 + length, names.size()));
  }
  return SSL_CLIENT_HELLO_ERROR;
}

}  // namespace

ClientHelloReader::ClientHelloReader() : context_(SSL_CTX_new(TLS_server_method())) {
  CHECK(context_ != nullptr) << TakeError();
  SSL_CTX_set_client_hello_cb(context_, &TakeHello, nullptr);
}

ClientHelloReader::~ClientHelloReader() { SSL_CTX_free(context_); }

bool ClientHelloReader::IsWhole(std::string_view bytes) {
  return bytes.size() >= kHeaderBytes &&
         bytes.size() >= kHeaderBytes + (size_t{ByteAt(bytes, 3)} << 8) + ByteAt(bytes, 4);
}

ClientHello ClientHelloReader::Read(std::string_view bytes) const {
  ClientHello hello;
  const std::unique_ptr<SSL, Freer<SSL_free>> session(SSL_new(context_));
  BIO* const in = BIO_new(BIO_s_mem());
  CHECK(session != nullptr && in != nullptr) << TakeError();
  BIO_write(in, bytes.data(), static_cast<int>(bytes.size()));
  // The session owns both.
  SSL_set_bio(session.get(), in, BIO_new(BIO_s_null()));
  SSL_set_app_data(session.get(), &hello);
  SSL_accept(session.get());
  ERR_clear_error();
  return hello;
}

std::string ClientGreeting() {
  const std::unique_ptr<SSL_CTX, Freer<SSL_CTX_free>> context(SSL_CTX_new(TLS_client_method()));
  if (context == nullptr) return "";
  constexpr unsigned char kHttp2[] = {2, 'h', '2'};
  SSL_CTX_set_alpn_protos(context.get(), kHttp2, sizeof(kHttp2));
  const std::unique_ptr<SSL, Freer<SSL_free>> connection(SSL_new(context.get()));
  BioPtr in(BIO_new(BIO_s_mem())), out(BIO_new(BIO_s_mem()));
  if (connection == nullptr || in == nullptr || out == nullptr) return "";
  BIO* const greeting = out.get();
  SSL_set_bio(connection.get(), in.release(), out.release());
  // It stops where the server's answer is missing.
  SSL_connect(connection.get());
  TakeError();
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(greeting, &bytes);
  return size > 0 ? std::string(bytes, static_cast<size_t>(size)) : "";
}

}  // namespace flotilla::tls
