// A client with OpenSSL alone: it shows what it is told to, and tells what the server does.
#ifndef FLOTILLA_TESTS_COMMON_RPC_TLS_CLIENT_H_
#define FLOTILLA_TESTS_COMMON_RPC_TLS_CLIENT_H_

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/tls/certificate_authority.h"
#include "common/tls/openssl.h"

namespace flotilla::rpc {

class TlsClient {
 public:
  explicit TlsClient(int port) : port_(port), context_(SSL_CTX_new(TLS_client_method())) {
    // What is old is to be offered, so that it is the server who refuses it.
    SSL_CTX_set_security_level(context_.get(), 0);
    SSL_CTX_set_min_proto_version(context_.get(), 0);
    Offer({"h2"});
  }

  // The protocols (ALPN).
  void Offer(const std::vector<std::string>& protocols) {
    std::string list;
    for (const std::string& name : protocols) list += static_cast<char>(name.size()) + name;
    SSL_CTX_set_alpn_protos(context_.get(), reinterpret_cast<const unsigned char*>(list.data()),
                            static_cast<unsigned>(list.size()));
  }

  // With the authorities that the certificate's file holds after it.
  void Show(const tls::KeyPair& pair) {
    const auto chain = tls::ReadCertificates(pair.cert);
    SSL_CTX_use_certificate(context_.get(), chain.front().get());
    for (size_t i = 1; i < chain.size(); ++i) {
      SSL_CTX_add1_chain_cert(context_.get(), chain[i].get());
    }
    SSL_CTX_use_PrivateKey(context_.get(), tls::ReadKey(pair.key).get());
  }
  void SetNewestVersion(int version) { SSL_CTX_set_max_proto_version(context_.get(), version); }

  // Connects. True when the server has a word to say to the beginning of HTTP/2: it has taken the
  // connection.
  bool Connect() {
    return !Ask(Hello(), [](const std::string& answer) { return !answer.empty(); }).empty();
  }
  // Connects and says this. What the server answers until it is enough, or the connection ends.
  std::string Ask(
      const std::string& request, const std::function<bool(const std::string&)>& is_enough =
                                      [](const std::string&) { return false; }) {
    const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<uint16_t>(port_));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(connect(socket, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    const std::unique_ptr<SSL, tls::Freer<SSL_free>> connection(SSL_new(context_.get()));
    SSL_set_fd(connection.get(), socket);
    std::string answer;
    char byte = 0;
    // In TLS 1.3 a client hears only afterwards that its certificate is refused.
    if (SSL_connect(connection.get()) == 1 &&
        SSL_write(connection.get(), request.data(), static_cast<int>(request.size())) > 0) {
      while (!is_enough(answer) && SSL_read(connection.get(), &byte, 1) == 1) answer += byte;
    }
    const tls::X509Ptr server(SSL_get1_peer_certificate(connection.get()));
    server_names_ = server == nullptr ? std::vector<std::string>() : tls::NamesOf(server.get());
    const unsigned char* protocol = nullptr;
    unsigned size = 0;
    SSL_get0_alpn_selected(connection.get(), &protocol, &size);
    protocol_.assign(reinterpret_cast<const char*>(protocol), size);
    got_close_notify_ = (SSL_get_shutdown(connection.get()) & SSL_RECEIVED_SHUTDOWN) != 0;
    ERR_clear_error();
    close(socket);
    return answer;
  }
  // What the server chose last of those that were offered.
  const std::string& protocol() const { return protocol_; }
  // Of the certificate that the server showed last.
  const std::vector<std::string>& server_names() const { return server_names_; }
  // At the end of the last connection.
  bool got_close_notify() const { return got_close_notify_; }

 private:
  // The preface of HTTP/2 and empty settings.
  static std::string Hello() {
    constexpr char kHello[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
    return {kHello, sizeof(kHello) - 1};
  }

  const int port_;
  const std::unique_ptr<SSL_CTX, tls::Freer<SSL_CTX_free>> context_;
  std::vector<std::string> server_names_;
  std::string protocol_;
  bool got_close_notify_ = false;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_TESTS_COMMON_RPC_TLS_CLIENT_H_
