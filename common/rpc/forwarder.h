// Passes calls and streams on to another server of the cluster, for clients that cannot reach it.
// Our clients ask by the service of proto/flotilla/forwarding.proto, and others by a header on a
// method of the public protocol. The target checks the caller's own rights. The headers that ask
// for forwarding are not passed on, so there is never a second hop.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_RPC_FORWARDER_H_
#define FLOTILLA_COMMON_RPC_FORWARDER_H_

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/env/log_window.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/forwarding_budget.h"
#include "common/rpc/method_binder.h"

namespace flotilla::rpc {

class Forwarder final : public Interceptor, public std::enable_shared_from_this<Forwarder> {
 public:
  enum class Target { kPeer, kPacedPeer };
  // By their addresses.
  using Targets = std::map<std::string, Target>;
  using TargetsCallback = std::function<void(absl::StatusOr<Targets>)>;

  // The pointers must stay valid until the loop has stopped.
  struct Parts {
    EventLoop* loop = nullptr;
    ChannelPool* pool = nullptr;
    metrics::Registry* metrics = nullptr;
    // The public protocol's header, and whether a value of it means this server.
    std::string_view header = {};
    std::function<bool(const std::string& address)> is_self = nullptr;
    // It is called on the loop thread, and may call back on any.
    std::function<void(TargetsCallback)> list_targets = nullptr;
    bool is_enabled = true;
    ForwardingLimits limits = {};
  };
  explicit Forwarder(Parts parts);

  // Call it before the methods of the public protocol are bound. `binder` keeps the forwarder.
  void Bind(MethodBinder& binder);
  // Refuses new calls, and ends those that have no answer after a second.
  void Drain();

  std::unique_ptr<UnaryHandler> Wrap(const Method& method,
                                     std::unique_ptr<UnaryHandler> handler) override;
  StreamAcceptor Wrap(const Method& method, StreamAcceptor acceptor) override;

 private:
  class Unary;
  struct Order;
  struct Call;
  using Share = std::shared_ptr<ForwardingBudget::Share>;
  using Connected = std::function<void(const absl::StatusOr<std::shared_ptr<Channel>>&)>;

  // Empty: the call is for this server.
  std::string TargetIn(const std::string& header) const;
  absl::StatusOr<Share> Admit(const Order& order);
  std::shared_ptr<StreamHandler> ForwardStream(const Order& order,
                                               std::shared_ptr<StreamControl> client);
  void ForwardCall(const Order& order, const std::shared_ptr<Call>& call, Origin& origin);
  // The rest is for the loop thread.
  void Connect(const Order& order, const Share& share, Connected done);
  absl::StatusOr<std::shared_ptr<Channel>> ChannelFor(const Order& order, const Share& share);
  void ListTargets();
  void Send(const std::shared_ptr<Call>& call, const std::shared_ptr<Channel>& channel);
  void Finish(const std::shared_ptr<Call>& call, absl::Status status);

  const Parts parts_;
  const std::shared_ptr<ForwardingBudget> budget_;
  std::atomic<bool> is_draining_{false};
  // Loop thread only.
  Targets targets_;
  absl::Status listed_;
  env::Instant listed_at_ = env::Instant::min();
  bool is_listing_ = false;
  std::vector<EventLoop::Task> waiting_;
  std::set<std::shared_ptr<Call>> calls_;
  env::LogWindow log_window_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_FORWARDER_H_
