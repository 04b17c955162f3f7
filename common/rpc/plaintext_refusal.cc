#include "common/rpc/plaintext_refusal.h"

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/resource_quota.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include "common/base/check.h"

namespace flotilla::rpc {
namespace {

constexpr char kMessage[] =
    "this server accepts TLS only: connect with a certificate (--tls-ca, --tls-cert and --tls-key "
    "of `flotilla`; security.ca, security.cert and security.key of a server)";
// Enough for the beginning of a call, of which no message is read.
constexpr size_t kMemoryBytes = 16 << 20;
constexpr int kMaxIdleMs = 10'000;

class Refuser final : public grpc::CallbackGenericService {
 private:
  class Reactor final : public grpc::ServerGenericBidiReactor {
   public:
    Reactor() { Finish(grpc::Status(grpc::StatusCode::UNAUTHENTICATED, kMessage)); }
    void OnDone() override { delete this; }
  };

  grpc::ServerGenericBidiReactor* CreateReactor(
      grpc::GenericCallbackServerContext* /*context*/) override {
    return new Reactor();
  }
};

}  // namespace

class PlaintextRefusal::Impl {
 public:
  Impl() {
    grpc::ServerBuilder builder;
    grpc::ResourceQuota quota("plaintext");
    quota.Resize(kMemoryBytes);
    builder.SetResourceQuota(quota);
    builder.AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, kMaxIdleMs);
    builder.AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, 1);
    connections_ = builder.experimental().AddExternalConnectionAcceptor(
        grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
        grpc::InsecureServerCredentials());
    builder.RegisterCallbackGenericService(&refuser_);
    server_ = builder.BuildAndStart();
    CHECK(server_ != nullptr);
  }
  ~Impl() { server_->Shutdown(gpr_now(GPR_CLOCK_MONOTONIC)); }

  void Serve(int socket) {
    grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
    connection.fd = connection.listener_fd = socket;
    connections_->HandleNewConnection(&connection);
  }

 private:
  Refuser refuser_;
  std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> connections_;
  std::unique_ptr<grpc::Server> server_;
};

PlaintextRefusal::PlaintextRefusal() = default;
PlaintextRefusal::~PlaintextRefusal() = default;

void PlaintextRefusal::Serve(int socket) {
  if (impl_ == nullptr) impl_ = std::make_unique<Impl>();
  impl_->Serve(socket);
}

}  // namespace flotilla::rpc
