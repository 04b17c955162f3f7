// Runs the reads of shared keys, which may take many milliseconds each. On the Raft worker or on
// the thread that carries Raft's messages, some hundreds of them would cost PD its leader.
//
// Callers take turns, and none can fill the queue for the others.
//
// Run is thread-safe; the reads run on the stage's thread.
#ifndef FLOTILLA_PD_ETCD_KEY_READS_H_
#define FLOTILLA_PD_ETCD_KEY_READS_H_

#include <google/protobuf/message.h>

#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/fair_shares.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/stage.h"
#include "common/rpc/done.h"

namespace flotilla::pd {

class KeyReads final : public env::Stage {
 public:
  // Of one caller (FairShares).
  static constexpr size_t kMaxWaiting = 4096;
  static constexpr env::Duration kPatience = std::chrono::seconds(7);

  // `clock` must outlive it.
  explicit KeyReads(const env::Clock* clock) : clock_(clock) {}

  // Before the first read. Without a waker, reads run at once.
  void SetWaker(env::Waker* waker) { waker_ = waker; }
  // Calls `read` with OK when it is its turn, or else with the reason why it must not read.
  // `request` has the server's notes of its caller (common/rpc/caller_check.h).
  void Run(const google::protobuf::Message& request, rpc::Done read);
  size_t waiting() const;

  std::string_view name() const override { return "key-reads"; }
  bool RunOnce() override;

 private:
  struct Read {
    rpc::Done read;
    env::Instant deadline;
    std::unique_ptr<FairShares::Slot> slot;
  };

  const env::Clock* const clock_;
  env::Waker* waker_ = nullptr;
  FairShares shares_{kMaxWaiting};
  mutable Mutex mutex_;
  // By the name of the caller, or without TLS by its address. None is empty.
  std::map<std::string, std::deque<Read>> queues_ ABSL_GUARDED_BY(mutex_);
  std::string last_served_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_ETCD_KEY_READS_H_
