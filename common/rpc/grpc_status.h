// Converts between gRPC statuses and ours, including the server's mark that a refused call was not
// executed (WasNotExecuted), and what else both sides share. Internal to common/rpc; includes gRPC.
#ifndef FLOTILLA_COMMON_RPC_GRPC_STATUS_H_
#define FLOTILLA_COMMON_RPC_GRPC_STATUS_H_

#include <grpcpp/client_context.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/status.h>

#include "absl/status/status.h"

namespace flotilla::rpc {

// Since release 1.59, an unanswered ping of another kind holds back that of the keepalive for this
// time, a minute by default. gRPC's headers have no name for the argument.
inline constexpr char kPingTimeoutArgument[] = "grpc.http2.ping_timeout_ms";

grpc::Status ToGrpc(const absl::Status& status);
// Before the refusal is sent.
void TellNotExecuted(grpc::ServerContext& context);

// Converts the status of a finished call, and marks it as not executed if the server says so.
absl::Status FromGrpc(const grpc::Status& status, const grpc::ClientContext& context);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_GRPC_STATUS_H_
