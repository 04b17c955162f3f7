// gRPC's own way to follow files (FileWatcherCertificateProvider) takes whatever they hold: with a
// key that is not the certificate's, as in the midst of a renewal, a server would refuse all
// clients. So a server asks for the identity at each connection, by the callback that gRPC has for
// it, and a channel is replaced when it has changed (channel.cc).

#include "common/rpc/tls_credentials.h"

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

#include <utility>

#include "common/base/check.h"

namespace flotilla::rpc {
namespace {

// Gives gRPC the current identity.
class IdentityFetcher {
 protected:
  explicit IdentityFetcher(std::shared_ptr<const tls::Identity> identity)
      : identity_(std::move(identity)) {}

  grpc_server_credentials* NewCredentials(grpc_ssl_client_certificate_request_type request) {
    return grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(request, &Fetch, this));
  }

 private:
  // Called at each connection, one at a time.
  static grpc_ssl_certificate_config_reload_status Fetch(
      void* self, grpc_ssl_server_certificate_config** config) {
    return static_cast<IdentityFetcher*>(self)->FetchInto(config);
  }
  grpc_ssl_certificate_config_reload_status FetchInto(grpc_ssl_server_certificate_config** config) {
    std::shared_ptr<const tls::Material> material = identity_->Current();
    if (material == nullptr) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_FAIL;
    if (material == given_) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const grpc_ssl_pem_key_cert_pair pair{material->key.c_str(), material->cert.c_str()};
    *config = grpc_ssl_server_certificate_config_create(material->ca.c_str(), &pair, 1);
    given_ = std::move(material);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  const std::shared_ptr<const tls::Identity> identity_;
  std::shared_ptr<const tls::Material> given_;
};

// gRPC's C++ interface has no credentials with such a callback. Since release 1.64, which has this
// header, the base class owns those of the C interface.
class ReloadingCredentials final : private IdentityFetcher, public grpc::ServerCredentials {
 public:
#if __has_include(<grpc/credentials.h>)
  ReloadingCredentials(std::shared_ptr<const tls::Identity> identity,
                       grpc_ssl_client_certificate_request_type request)
      : IdentityFetcher(std::move(identity)), ServerCredentials(NewCredentials(request)) {}
#else
  ReloadingCredentials(std::shared_ptr<const tls::Identity> identity,
                       grpc_ssl_client_certificate_request_type request)
      : IdentityFetcher(std::move(identity)), credentials_(NewCredentials(request)) {}
  ~ReloadingCredentials() override { grpc_server_credentials_release(credentials_); }

  void SetAuthMetadataProcessor(
      const std::shared_ptr<grpc::AuthMetadataProcessor>& /*processor*/) override {
    CHECK(false) << "CallerCheck identifies the callers";
  }

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    return grpc_server_add_http2_port(server, address.c_str(), credentials_);
  }

  grpc_server_credentials* const credentials_;
#endif
};

}  // namespace

std::shared_ptr<grpc::ServerCredentials> ToServerCredentials(
    std::shared_ptr<const tls::Identity> identity, bool needs_certificate) {
  return std::make_shared<ReloadingCredentials>(
      std::move(identity), needs_certificate
                               ? GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY
                               : GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY);
}

}  // namespace flotilla::rpc
