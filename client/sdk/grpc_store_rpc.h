// Stores over gRPC: commands that the batch stream knows go on one stream a store, or all as unary
// calls, as ClientOptions::transport says. Each RPC thread has its own connection and stream.
#ifndef FLOTILLA_CLIENT_SDK_GRPC_STORE_RPC_H_
#define FLOTILLA_CLIENT_SDK_GRPC_STORE_RPC_H_

#include <map>
#include <memory>
#include <string>

#include "client/sdk/rpc_threads.h"
#include "client/sdk/store_rpc.h"
#include "common/base/mutex.h"
#include "common/env/random.h"
#include "common/rpc/batch_client.h"
#include "common/rpc/channel.h"
#include "common/rpc/detours.h"
#include "common/rpc/event_loop.h"
#include "flotilla/client/options.h"

namespace flotilla::client {

class GrpcStoreConnector final : public StoreConnector {
 public:
  // All must outlive it and its connections. `gates` may be null. So may `threads`, of which `loop`
  // is the first.
  GrpcStoreConnector(rpc::EventLoop* loop, rpc::ChannelPool* pool, Transport transport,
                     env::Random random, env::BatchGates* gates = nullptr,
                     RpcThreads* threads = nullptr);
  ~GrpcStoreConnector() override;

  // Before the first connection. Null: all ways are direct.
  void SetDetours(std::shared_ptr<rpc::Detours> detours) { parts_.detours = std::move(detours); }

  std::shared_ptr<StoreConnection> Connect(const std::string& address) override;
  // REQUIRES: the loop has not stopped.
  void Shutdown() override;

 private:
  class Connection;

  // What all connections are made with.
  struct Parts {
    rpc::EventLoop* loop;
    rpc::ChannelPool* pool;
    RpcThreads* threads;
    Transport transport;
    rpc::BatchClientOptions batch;
    std::shared_ptr<rpc::Detours> detours = nullptr;
  };

  Parts parts_;
  Mutex mutex_;
  bool is_shut_down_ ABSL_GUARDED_BY(mutex_) = false;
  env::Random random_ ABSL_GUARDED_BY(mutex_);
  // By address: a store that moves back finds its connection again. Bounded by the addresses that
  // stores ever had.
  std::map<std::string, std::shared_ptr<Connection>> connections_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_GRPC_STORE_RPC_H_
