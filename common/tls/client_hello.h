// The first message of a TLS client: read without answering it, for the protocols that it offers,
// or made, to find out whether a server speaks TLS.
#ifndef FLOTILLA_COMMON_TLS_CLIENT_HELLO_H_
#define FLOTILLA_COMMON_TLS_CLIENT_HELLO_H_

#include <string>
#include <string_view>
#include <vector>

// OpenSSL's.
struct ssl_ctx_st;

namespace flotilla::tls {

struct ClientHello {
  // The names of its ALPN extension, such as "h2"; none: it has none, or is no such message.
  std::vector<std::string> protocols;
  // Its cipher suites as they are sent. Clients that are made in different ways differ in them.
  std::string cipher_suites;
};

// Not thread-safe.
class ClientHelloReader {
 public:
  // No message is longer (a record of TLS).
  static constexpr size_t kMaxRecordBytes = 5 + (16 << 10);

  ClientHelloReader();
  ~ClientHelloReader();
  ClientHelloReader(const ClientHelloReader&) = delete;
  ClientHelloReader& operator=(const ClientHelloReader&) = delete;

  // Whether `bytes`, the first ones of a connection, are of TLS, and a whole record of it.
  static bool IsTls(std::string_view bytes) { return bytes.front() == 0x16; }
  static bool IsWhole(std::string_view bytes);

  ClientHello Read(std::string_view bytes) const;

 private:
  ssl_ctx_st* const context_;
};

// A ClientHello for HTTP/2 that every server with TLS answers. Empty when OpenSSL cannot make one.
std::string ClientGreeting();

}  // namespace flotilla::tls

#endif  // FLOTILLA_COMMON_TLS_CLIENT_HELLO_H_
