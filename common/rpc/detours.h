// Decides for each server whether a client calls it directly, or through a proxy: another server
// that forwards (forwarder.h). When a server is suspected, health checks race on all ways. The
// direct way wins whenever it answers, a store goes before a member of PD, and PD's leader comes
// last. The race is repeated for as long as there is a detour.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_RPC_DETOURS_H_
#define FLOTILLA_COMMON_RPC_DETOURS_H_

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/random.h"
#include "common/metrics/registry.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "tikv/metapb.pb.h"

namespace flotilla::rpc {

class Detours final : public std::enable_shared_from_this<Detours> {
 public:
  // All pools, and `metrics`, which may be null, must stay valid until the loop has stopped.
  Detours(EventLoop* loop, ChannelPool* pool, env::Random random, metrics::Registry* metrics);

  // The possible proxies. Members are tried in this order.
  void SetMembers(std::vector<std::string> addresses);
  void SetStores(const std::vector<metapb::Store>& stores);

  // Like ChannelPool::Get, by the present way.
  std::shared_ptr<Channel> Get(ChannelPool* pool, const std::string& address, int number = 0);
  // Empty: the way is direct.
  std::string ProxyOf(const std::string& address) const;
  // The proxies by the addresses of their targets.
  std::map<std::string, std::string> All() const;
  // For the end of an error message: why the last race has found no way. It may be empty.
  std::string Explain(const std::string& address) const;
  // It is 0 until the first detour, and grows with each change of a way.
  uint64_t version() const { return version_.load(std::memory_order_relaxed); }

  // It has answered by the present way. If that is the direct one, it wins a race that is running.
  void OnReached(const std::string& address);
  void OnSilent(const std::string& address);
  // A connection has failed or broken.
  void OnRefused(const std::string& address);
  // Runs `task` once a way to the server has been looked for, or after `patience`, which is cut to
  // a second. Only the first contact waits.
  void AwaitWay(const std::string& address, env::Duration patience, EventLoop::Task task);

 private:
  struct Race;
  struct Way {
    std::string proxy;
    int id = 0;
    bool is_tried = false;
    bool was_reached = false;
    bool is_racing = false;
    uint64_t races = 0;
    // The last race that had begun when the server answered a call directly.
    uint64_t answered_in_race = 0;
    env::Instant raced_at = env::Instant::min();
    env::Duration pause{};
    env::Instant worked_at;
    // A proxy's reason, if no way has worked in the last race.
    std::string refusal;
    env::Instant refused_since;
    env::Instant refused_at = env::Instant::min();
    // Each is run on the loop thread, and is null afterwards.
    std::vector<std::shared_ptr<EventLoop::Task>> waiting;
  };

  void BeginRace(const std::string& address, bool is_first_contact = false)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::vector<std::string> ProxiesFor(const std::string& address)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The rest is for the loop thread.
  void Check(const std::shared_ptr<Race>& race, size_t rank);
  void Judge(const std::shared_ptr<Race>& race);
  void Settle(Race& race, std::string proxy);

  EventLoop* const loop_;
  ChannelPool* const pool_;
  metrics::Gauge* const gauge_;
  std::atomic<uint64_t> version_{0};
  mutable Mutex mutex_;
  env::Random random_ ABSL_GUARDED_BY(mutex_);
  int last_id_ ABSL_GUARDED_BY(mutex_) = 0;
  std::vector<std::string> members_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::string> stores_ ABSL_GUARDED_BY(mutex_);
  std::set<ChannelPool*> pools_ ABSL_GUARDED_BY(mutex_);
  // It is bounded by the addresses that servers ever had.
  std::map<std::string, Way> ways_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_DETOURS_H_
