// A server's identity in gRPC's terms. Internal to common/rpc; includes gRPC.
#ifndef FLOTILLA_COMMON_RPC_TLS_CREDENTIALS_H_
#define FLOTILLA_COMMON_RPC_TLS_CREDENTIALS_H_

#include <grpcpp/security/server_credentials.h>

#include <memory>

#include "common/tls/identity.h"

namespace flotilla::rpc {

// Each connection gets the identity as it is then. A client's certificate must be
// one of the authorities. The result must outlive the server.
std::shared_ptr<grpc::ServerCredentials> ToServerCredentials(
    std::shared_ptr<const tls::Identity> identity, bool needs_certificate = true);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_TLS_CREDENTIALS_H_
