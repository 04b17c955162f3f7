// The cluster's time: that on which the wall clocks of most servers agree. Members of PD report
// their clocks in probes, and stores in pings. Without a majority, the time that was agreed last
// goes on with the monotonic clock.
//
// Thread-safe.
#ifndef FLOTILLA_PD_CLUSTER_CLOCK_VOTE_H_
#define FLOTILLA_PD_CLUSTER_CLOCK_VOTE_H_

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/base/mutex.h"
#include "common/env/adjusted_clock.h"

namespace flotilla::pd {

class ClockVote {
 public:
  // Clocks agree if they differ by no more.
  static constexpr int64_t kToleranceMs = 5000;

  struct Server {
    bool is_store = false;
    uint64_t id = 0;
    auto operator<=>(const Server&) const = default;
  };
  enum class Outcome {
    // Too few servers have reported their clocks so far.
    kOpen,
    kAgreed,
    // A majority contradicts this member's clock, but has not done so for long enough yet.
    kOutvoted,
    kNoMajority,
  };
  struct Dissent {
    // None: this member.
    std::optional<Server> server;
    // Of the majority; it is negative for a clock that is behind.
    int64_t ahead_ms = 0;
  };

  // `own` must outlive it.
  explicit ClockVote(const env::Clock* own) : own_(own), time_(own) {}

  // A `wall_ms` of 0 is ignored.
  void Hear(Server server, int64_t wall_ms);
  // Sets time(), and returns the clocks outside of the majority. Call it several times a second.
  // `count_servers` includes those that have not reported.
  std::vector<Dissent> Count(absl::FunctionRef<size_t()> count_servers);

  Outcome outcome() const;
  // Whether the last count has found it outside of the majority.
  bool Dissents(Server server) const;
  // Nothing may be deleted by age then.
  bool is_disputed() const { return outcome() > Outcome::kAgreed; }
  const env::AdjustedClock& time() const { return time_; }
  // 0: no time has been agreed.
  int64_t AgreedMillis() const { return time_.is_set() ? time_.WallMillis() : 0; }

 private:
  struct Vote {
    int64_t wall_ms = 0;
    env::Instant heard_at;
    // Its wall clock minus this member's monotonic clock.
    int64_t offset_ms = 0;
    env::Instant measured_at;
    bool dissents = false;
  };

  const env::Clock* const own_;
  env::AdjustedClock time_;
  mutable Mutex mutex_;
  std::map<Server, Vote> votes_ ABSL_GUARDED_BY(mutex_);
  Outcome outcome_ ABSL_GUARDED_BY(mutex_) = Outcome::kOpen;
  env::Instant counted_at_ ABSL_GUARDED_BY(mutex_);
  std::optional<env::Instant> outvoted_since_ ABSL_GUARDED_BY(mutex_);
  // Since when the servers that have reported want another time.
  std::optional<env::Instant> doubted_since_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_CLOCK_VOTE_H_
