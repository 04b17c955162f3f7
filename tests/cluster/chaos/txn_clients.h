// Transactional clients of the cluster under chaos, each on its own thread: some that work, one
// that keeps vanishing in the middle of a commit, and one that splits and merges their regions.
// Garbage collection runs with the shortest retention.
//
// The calls block; one thread at a time.
#ifndef FLOTILLA_TESTS_CLUSTER_CHAOS_TXN_CLIENTS_H_
#define FLOTILLA_TESTS_CLUSTER_CHAOS_TXN_CLIENTS_H_

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "client/sdk/cluster_connection.h"
#include "tests/cluster/chaos/txn_workloads.h"

namespace flotilla::chaos {

class TxnClients {
 public:
  TxnClients(const std::vector<std::string>& pds, uint64_t seed);
  ~TxnClients();

  absl::Status Start();
  // Ends all clients, the last one with locks left behind. The cluster must remove all locks
  // within a minute, while nothing reads. Returns the figures, for people.
  std::string StopAndAwaitNoLocks();
  // Once the cluster is healthy. Returns the figures, for people.
  std::string ReadAndCheck();

  const TxnWorkloads& workloads() const { return workloads_; }

 private:
  // Calls `step` on a new thread until the clients stop, with pauses of up to `max_pause`.
  void Repeat(env::Duration max_pause, std::function<void(env::Random&)> step);
  void Stop();
  void Work(client::TxnClient& client, env::Random& random);
  // True: the client has left locks.
  bool Vanish(env::Random& random);
  void SplitOrMerge(env::Random& random);
  absl::Status Merge(const std::string& key);

  const client::ClientOptions options_;
  const env::SystemClock clock_;
  env::Random random_;
  TxnWorkloads workloads_;
  // For splits.
  rpc::GrpcEventLoop pd_loop_;
  rpc::ChannelPool pool_;
  pdclient::GrpcPdClient pd_;
  // Reads no key until the locks are gone.
  client::ClusterConnection observer_;
  std::unique_ptr<client::RegionAdmin> regions_;
  std::vector<std::unique_ptr<client::ClusterConnection>> connections_;
  std::atomic<bool> stopping_{false};
  std::atomic<size_t> running_{0};
  std::vector<std::thread> threads_;
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_TESTS_CLUSTER_CHAOS_TXN_CLIENTS_H_
