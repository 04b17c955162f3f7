// Many clients that connect at the same moment, as the processes of an application do when it is
// started or when its network is back, and then write one key each, once in a while.
#ifndef FLOTILLA_TESTS_CLUSTER_CLIENT_CROWD_H_
#define FLOTILLA_TESTS_CLUSTER_CLIENT_CROWD_H_

#include <cstdint>
#include <latch>
#include <string>
#include <thread>
#include <vector>

#include "client/cli/bench/latency_histogram.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::cluster_test {

// Thread-safe.
class ClientCrowd {
 public:
  struct Report {
    uint64_t written = 0;
    // Neither connected, nor written, nor undetermined.
    uint64_t failed = 0;
    uint64_t undetermined = 0;
    std::string last_error;
    // Of the writes. A client's first one counts from the crowd's beginning.
    cli::LatencyHistogram latency;
  };

  // Begins when all its threads are ready. Each client has connections of its own.
  ClientCrowd(client::ClientOptions options, int clients, env::Duration pause);
  // Ends when all clients have closed.
  ~ClientCrowd();
  ClientCrowd(const ClientCrowd&) = delete;
  ClientCrowd& operator=(const ClientCrowd&) = delete;

  // True once each client has written for the first time. False after `within`.
  bool AwaitFirstWrites(env::Duration within) { return AwaitWrites(begin_, within); }
  // Likewise for writes that begin from now on.
  bool AwaitWrites(env::Duration within) { return AwaitWrites(clock_.Now(), within); }
  // What happened since the last call.
  Report Take();

 private:
  void Run(int number);
  bool AwaitWrites(env::Instant since, env::Duration within);
  // A client's write, or its attempt to connect, began at `begin` and ended now.
  void OnWritten(int number, env::Instant begin, const absl::Status& status);
  // False when the crowd ends.
  bool PauseUntil(env::Instant time);

  const client::ClientOptions options_;
  const env::Duration pause_;
  const env::SystemClock clock_;
  std::latch ready_;
  std::latch start_{1};
  env::Instant begin_;  // Set before the start.
  Mutex mutex_;
  CondVar changed_;
  bool is_over_ ABSL_GUARDED_BY(mutex_) = false;
  // When each client's last write that succeeded began.
  std::vector<env::Instant> last_writes_ ABSL_GUARDED_BY(mutex_);
  Report report_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::thread> threads_;
};

}  // namespace flotilla::cluster_test

#endif  // FLOTILLA_TESTS_CLUSTER_CLIENT_CROWD_H_
