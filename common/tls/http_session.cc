#include "common/tls/http_session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/base/check.h"
#include "common/tls/openssl.h"

namespace flotilla::tls {
namespace {

// Called for every connection, before certificates are exchanged. 0 ends the connection.
int UseIdentity(SSL* session, void* identity) {
  const std::shared_ptr<const Material> material =
      static_cast<const Identity*>(identity)->Current();
  if (material == nullptr) return 0;
  const std::vector<X509Ptr> chain = ReadCertificates(material->cert);
  const KeyPtr key = ReadKey(material->key);
  if (chain.empty() || SSL_use_certificate(session, chain.front().get()) != 1 ||
      SSL_use_PrivateKey(session, key.get()) != 1) {
    return 0;
  }
  for (size_t i = 1; i < chain.size(); ++i) SSL_add1_chain_cert(session, chain[i].get());
  if (material->ca.empty()) {
    // A browser that is asked for a certificate would ask its user to choose one.
    SSL_set_verify(session, SSL_VERIFY_NONE, nullptr);
    return 1;
  }
  return SSL_set1_verify_cert_store(session, MakeTrustStore(material->ca).get()) == 1 ? 1 : 0;
}

// For clients that also offer HTTP/2, HTTP/1.1 is selected.
int ChooseProtocol(SSL* /*session*/, const unsigned char** chosen, unsigned char* chosen_size,
                   const unsigned char* offered, unsigned int offered_size, void* /*data*/) {
  static constexpr unsigned char kHttp11[] = "\x08http/1.1";
  unsigned char* found = nullptr;
  if (SSL_select_next_proto(&found, chosen_size, kHttp11, sizeof(kHttp11) - 1, offered,
                            offered_size) != OPENSSL_NPN_NEGOTIATED) {
    return SSL_TLSEXT_ERR_NOACK;
  }
  *chosen = found;
  return SSL_TLSEXT_ERR_OK;
}

}  // namespace

HttpSession::~HttpSession() {
  if (SSL_is_init_finished(session_) == 1) SSL_shutdown(session_);
  ERR_clear_error();
  SSL_free(session_);
}

void HttpSession::SetQuietShutdown(bool is_quiet) {
  SSL_set_quiet_shutdown(session_, is_quiet ? 1 : 0);
}

Progress HttpSession::ToProgress(int result) const {
  switch (SSL_get_error(session_, result)) {
    case SSL_ERROR_WANT_READ:
      return Progress::kWantsRead;
    case SSL_ERROR_WANT_WRITE:
      return Progress::kWantsWrite;
    default:
      return Progress::kEnded;
  }
}

Progress HttpSession::Handshake(std::string& why) {
  ERR_clear_error();
  const int result = SSL_accept(session_);
  if (result == 1) return Progress::kDone;
  const Progress progress = ToProgress(result);
  if (progress != Progress::kEnded) return progress;
  const auto error = ERR_peek_last_error();
  const int reason = ERR_GET_REASON(error);
  ERR_clear_error();
  if (reason == SSL_R_HTTP_REQUEST) return Progress::kPlaintext;
  // A client that only probes whether the port is open sends nothing.
  if (error == 0 || reason == SSL_R_UNEXPECTED_EOF_WHILE_READING) return progress;
  const char* const text = ERR_reason_error_string(error);
  why = text == nullptr ? "unknown error" : text;
  return progress;
}

Progress HttpSession::Read(char* to, size_t size, size_t& count) {
  ERR_clear_error();
  const int result = SSL_read_ex(session_, to, size, &count);
  return result == 1 ? Progress::kDone : ToProgress(result);
}

Progress HttpSession::Write(const char* from, size_t size, size_t& count) {
  ERR_clear_error();
  const int result = SSL_write_ex(session_, from, size, &count);
  return result == 1 ? Progress::kDone : ToProgress(result);
}

std::shared_ptr<const PeerCertificate> HttpSession::peer() const {
  const X509Ptr own(SSL_get1_peer_certificate(session_));
  if (own == nullptr) return nullptr;
  std::vector<X509*> chain = {own.get()};
  const STACK_OF(X509)* const others = SSL_get_peer_cert_chain(session_);
  for (int i = 0; i < sk_X509_num(others); ++i) chain.push_back(sk_X509_value(others, i));
  return std::make_shared<const PeerCertificate>(chain);
}

HttpSessions::HttpSessions(std::shared_ptr<const Identity> identity)
    : identity_(std::move(identity)), context_(SSL_CTX_new(TLS_server_method())) {
  CHECK(context_ != nullptr) << TakeError();
  SSL_CTX_set_min_proto_version(context_, TLS1_2_VERSION);
  SSL_CTX_set_verify(context_, SSL_VERIFY_PEER, nullptr);
  // A resumed session would not be verified again.
  SSL_CTX_set_session_cache_mode(context_, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(context_, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_num_tickets(context_, 0);
  // A write that is repeated may come from elsewhere, and need not be all done.
  SSL_CTX_set_mode(context_, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                 SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_cert_cb(context_, &UseIdentity, const_cast<Identity*>(identity_.get()));
  SSL_CTX_set_alpn_select_cb(context_, &ChooseProtocol, nullptr);
}

HttpSessions::~HttpSessions() { SSL_CTX_free(context_); }

std::unique_ptr<HttpSession> HttpSessions::Begin(int socket) const {
  SSL* const session = SSL_new(context_);
  CHECK(session != nullptr && SSL_set_fd(session, socket) == 1) << TakeError();
  return std::make_unique<HttpSession>(session);
}

}  // namespace flotilla::tls
