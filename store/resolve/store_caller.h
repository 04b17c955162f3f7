// Calls from this store to others, and to the leaders of regions. Each is one attempt: callers try
// again in their next round.
//
// Thread-safe. Callbacks run on the event loop, or at once.
#ifndef FLOTILLA_STORE_RESOLVE_STORE_CALLER_H_
#define FLOTILLA_STORE_RESOLVE_STORE_CALLER_H_

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/errors/region_error.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {

// For requests without a region's context, which name the store that they are meant for. 0 names
// none. Unavailable: this store has taken the address of that one.
absl::Status CheckAddressee(uint64_t meant, StoreId self);

class StoreCaller {
 public:
  struct Route {
    metapb::Region region;
    metapb::Peer leader;
  };

  // All must outlive it, and it the calls.
  StoreCaller(ClusterId cluster_id, pdclient::PdClient* pd, rpc::EventLoop* loop,
              rpc::ChannelPool* pool)
      : cluster_id_(cluster_id), pd_(pd), loop_(loop), pool_(pool) {}

  // Later calls fail at once.
  void Stop() { is_stopped_ = true; }

  // Asks PD. Unavailable if it knows no leader.
  void Locate(std::string_view engine_key, pdclient::Callback<Route> done);

  template <typename Response, typename Request>
  void CallStore(StoreId store_id, std::string_view method, Request request, env::Duration timeout,
                 pdclient::Callback<Response> done) {
    if constexpr (requires { request.to_store_id(); }) request.set_to_store_id(store_id.value());
    Call(store_id, method, std::make_unique<Request>(std::move(request)),
         std::make_unique<Response>(), timeout,
         [this, store_id, done = std::move(done)](absl::Status status, MessagePtr message) mutable {
           if (!status.ok()) return std::move(done)(std::move(status));
           auto& response = static_cast<Response&>(*message);
           const errorpb::Error* error = nullptr;
           if constexpr (requires { response.region_error(); }) {
             if (response.has_region_error()) error = &response.region_error();
           }
           if (error == nullptr) return std::move(done)(std::move(response));
           if (error->has_store_not_match()) OnFailure(store_id);
           std::move(done)(errors::FromRegionError(*error));
         });
  }
  // Fills in the request's context. A region error becomes the status.
  template <typename Response, typename Request>
  void CallLeader(const Route& route, std::string_view method, Request request,
                  env::Duration timeout, pdclient::Callback<Response> done) {
    kvrpcpb::Context& context = *request.mutable_context();
    context.set_cluster_id(cluster_id_.value());
    context.set_region_id(route.region.id());
    *context.mutable_region_epoch() = route.region.region_epoch();
    *context.mutable_peer() = route.leader;
    CallStore<Response>(StoreId(route.leader.store_id()), method, std::move(request), timeout,
                        std::move(done));
  }

 private:
  using MessagePtr = std::unique_ptr<google::protobuf::Message>;
  struct Address {
    std::string address;
    env::Instant asked;
  };

  // `method` is a literal.
  void Call(StoreId store_id, std::string_view method, MessagePtr request, MessagePtr response,
            env::Duration timeout, rpc::EventLoop::UnaryDone done);
  void AskAddress(StoreId store_id, pdclient::Callback<std::string> done);
  // The store may have moved. Its old address stays in use until PD answers.
  void OnFailure(StoreId store_id);

  const ClusterId cluster_id_;
  pdclient::PdClient* const pd_;
  rpc::EventLoop* const loop_;
  rpc::ChannelPool* const pool_;
  std::atomic<bool> is_stopped_{false};
  Mutex mutex_;
  // Bounded by the stores that the cluster ever had.
  std::map<StoreId, Address> addresses_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_STORE_CALLER_H_
