#include "tests/sim/node/replica_reads.h"

#include <algorithm>
#include <utility>

#include "common/rpc/store_commands.h"

namespace flotilla::sim {
namespace {

// A replica that is away must not take the time that the leader needs.
constexpr env::Duration kReadPatience = std::chrono::milliseconds(300);

const std::string& KeyOf(const kvrpcpb::RawGetRequest& request) { return request.key(); }
const std::string& KeyOf(const kvrpcpb::RawScanRequest& request) { return request.start_key(); }
const std::string& KeyOf(const kvrpcpb::RawBatchGetRequest& request) { return request.keys(0); }

}  // namespace

class ReplicaReads::Connection final : public client::StoreConnection {
 public:
  Connection(std::shared_ptr<StoreConnection> store, ReplicaReads* reads)
      : store_(std::move(store)), reads_(reads) {}

#define FLOTILLA_SEND(COST, NAME, MESSAGE, ...)                                             \
  void NAME(const kvrpcpb::MESSAGE##Request& request, kvrpcpb::MESSAGE##Response* response, \
            env::Instant deadline, rpc::Done done) override {                               \
    Send(&StoreConnection::NAME, request, response, deadline, std::move(done));             \
  }
  FLOTILLA_COMMANDS(FLOTILLA_SEND)
#undef FLOTILLA_SEND
  void Map(const query::v1::MapRequest& request, query::v1::MapResponse* response,
           env::Instant deadline, rpc::Done done) override {
    store_->Map(request, response, deadline, std::move(done));
  }
  void Export(const backup::v1::ExportRequest& request, backup::v1::ExportResponse* response,
              env::Instant deadline, rpc::Done done) override {
    store_->Export(request, response, deadline, std::move(done));
  }
  void ChangeFence(const backup::v1::FenceRequest& request, backup::v1::FenceResponse* response,
                   env::Instant deadline, rpc::Done done) override {
    store_->ChangeFence(request, response, deadline, std::move(done));
  }
  void Import(const backup::v1::ImportRequest& request, backup::v1::ImportResponse* response,
              env::Instant deadline, rpc::Done done) override {
    store_->Import(request, response, deadline, std::move(done));
  }
  void ReadChanges(const feed::v1::ReadRequest& request, feed::v1::ReadResponse* response,
                   env::Instant deadline, rpc::Done done) override {
    store_->ReadChanges(request, response, deadline, std::move(done));
  }
  void AwaitChanges(const feed::v1::WaitRequest& request, feed::v1::WaitResponse* response,
                    env::Instant deadline, rpc::Done done) override {
    store_->AwaitChanges(request, response, deadline, std::move(done));
  }

 private:
  template <typename Request, typename Response>
  void Send(Method<Request, Response> method, const Request& request, Response* response,
            env::Instant deadline, rpc::Done done) {
    if constexpr (requires { KeyOf(request); }) {
      Read(method, request, response, deadline, std::move(done));
    } else {
      (*store_.*method)(request, response, deadline, std::move(done));
    }
  }
  template <typename Request, typename Response>
  void Read(Method<Request, Response> method, const Request& request, Response* response,
            env::Instant deadline, rpc::Done done) {
    Replica replica = reads_->Draw(request.context(), KeyOf(request));
    if (replica.connection == nullptr) {
      (*store_.*method)(request, response, deadline, std::move(done));
      return;
    }
    auto copy = std::make_unique<Request>(request);
    copy->mutable_context()->set_replica_read(true);
    *copy->mutable_context()->mutable_peer() = std::move(replica.peer);
    const Request& asked = *copy;
    const env::Instant patience = std::min(deadline, reads_->clock_->Now() + kReadPatience);
    (*replica.connection.*method)(
        asked, response, patience,
        [store = store_, replica = replica.connection, copy = std::move(copy), method, &request,
         response, deadline, done = std::move(done)](absl::Status status) mutable {
          if (status.ok() && !response->has_region_error()) return std::move(done)(status);
          response->Clear();
          (*store.*method)(request, response, deadline, std::move(done));
        });
  }

  const std::shared_ptr<StoreConnection> store_;
  ReplicaReads* const reads_;
};

std::shared_ptr<client::StoreConnection> ReplicaReads::Connect(const std::string& address) {
  return std::make_shared<Connection>(stores_->Connect(address), this);
}

ReplicaReads::Replica ReplicaReads::Draw(const kvrpcpb::Context& context, const std::string& key) {
  // What is asked of a replica comes by here again.
  if (context.replica_read() || share_ == 0 || !random_.Chance(share_)) return {};
  const client::RegionRef region = locator_->Find({key});
  if (region == nullptr || region->id().value() != context.region_id()) return {};
  const auto& peers = region->route().peers;
  const client::PeerRoute& drawn = peers[random_.Uniform(peers.size())];
  Replica replica;
  replica.connection = locator_->FindStore(drawn.store_id);
  replica.peer.set_id(drawn.id.value());
  replica.peer.set_store_id(drawn.store_id.value());
  return replica;
}

}  // namespace flotilla::sim
