// A raft worker's copy of its store's sessions (store_liveness.h). It is updated once a tick, so
// that the worker's groups learn of each departure before their leases are extended past it.
//
// Thread: the raft worker that owns it.
#ifndef FLOTILLA_COMMON_MULTIRAFT_SESSION_BOOK_H_
#define FLOTILLA_COMMON_MULTIRAFT_SESSION_BOOK_H_

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "absl/functional/function_ref.h"
#include "common/multiraft/lease.h"
#include "common/multiraft/store_liveness.h"

namespace flotilla::multiraft {

struct Session {
  explicit Session(const SessionState& state)
      : epoch(state.epoch), partner_epoch(state.partner_epoch), promise(state.promise) {}

  const uint64_t epoch;
  const uint64_t partner_epoch;
  const std::shared_ptr<Promise> promise;
  bool is_over = false;
  // Threads that read under a lease look at it.
  Support support{env::Instant::min()};
};

class SessionBook {
 public:
  SessionBook() = default;
  // `liveness` must outlive it.
  SessionBook(StoreLiveness* liveness, int raft_worker)
      : liveness_(liveness), raft_worker_(raft_worker) {}

  // Returns whether a session has begun or ended.
  bool Update(absl::FunctionRef<void(const Departure&)> on_departure) {
    std::map<StoreId, std::shared_ptr<Session>> ended = std::exchange(open_, {});
    bool has_new = false;
    for (const SessionState& state : liveness_->TakeSessions(raft_worker_)) {
      std::shared_ptr<Session>& session = open_[state.store];
      if (const auto known = ended.find(state.store);
          known != ended.end() && known->second->epoch == state.epoch) {
        session = std::move(ended.extract(known).mapped());
      } else {
        session = std::make_shared<Session>(state);
        has_new = true;
      }
      for (const Departure& departure : state.departures) on_departure(departure);
      session->support.store(state.supported_until, std::memory_order_release);
    }
    for (const auto& [store, session] : ended) session->is_over = true;
    return has_new || !ended.empty();
  }

  // Null: there is none with that store.
  std::shared_ptr<const Session> With(StoreId store) const {
    const auto at = open_.find(store);
    return at == open_.end() ? nullptr : at->second;
  }
  // See StoreLiveness::Depart.
  env::Instant Depart(const Session& session, const Departure& departure) {
    return liveness_->Depart(*session.promise, departure);
  }

 private:
  StoreLiveness* liveness_ = nullptr;
  int raft_worker_ = 0;
  std::map<StoreId, std::shared_ptr<Session>> open_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_SESSION_BOOK_H_
