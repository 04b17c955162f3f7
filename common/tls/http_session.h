// TLS on one connection of the HTTP server, which never waits for the other end.
#ifndef FLOTILLA_COMMON_TLS_HTTP_SESSION_H_
#define FLOTILLA_COMMON_TLS_HTTP_SESSION_H_

#include <cstddef>
#include <memory>
#include <string>

#include "common/tls/guard.h"
#include "common/tls/identity.h"

// OpenSSL's.
struct ssl_ctx_st;
struct ssl_st;

namespace flotilla::tls {

// What became of a step.
enum class Progress {
  kDone,
  // To be repeated once the socket is readable, or writable.
  kWantsRead,
  kWantsWrite,
  // The other end closed the connection, or it broke.
  kEnded,
  // The other end speaks HTTP without TLS.
  kPlaintext,
};

class HttpSession {
 public:
  // Takes it. See HttpSessions::Begin.
  explicit HttpSession(ssl_st* session) : session_(session) {}
  // Sends TLS close_notify: the socket must still be open.
  ~HttpSession();
  HttpSession(const HttpSession&) = delete;
  HttpSession& operator=(const HttpSession&) = delete;

  // Continues the handshake. After kEnded `why` has OpenSSL's reason; empty: the other end went
  // away.
  Progress Handshake(std::string& why);
  // REQUIRES: the handshake is done. `count` is set after kDone.
  Progress Read(char* to, size_t size, size_t& count);
  Progress Write(const char* from, size_t size, size_t& count);

  // While set, the destructor sends no close_notify, so the other end sees a truncation.
  void SetQuietShutdown(bool is_quiet);

  // Describes the certificate that the other end has shown; null if it has shown none.
  std::shared_ptr<const PeerCertificate> peer() const;

 private:
  Progress ToProgress(int result) const;

  ssl_st* const session_;
};

// Thread-safe.
class HttpSessions {
 public:
  explicit HttpSessions(std::shared_ptr<const Identity> identity);
  ~HttpSessions();

  // `socket` stays the caller's, and must outlive the session. The session uses the identity as it
  // is at the handshake. A certificate that is shown must be good; none may be shown. An identity
  // without authorities asks for none.
  std::unique_ptr<HttpSession> Begin(int socket) const;

 private:
  const std::shared_ptr<const Identity> identity_;
  ssl_ctx_st* const context_;
};

}  // namespace flotilla::tls

#endif  // FLOTILLA_COMMON_TLS_HTTP_SESSION_H_
