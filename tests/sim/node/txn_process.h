// One life of a simulated application with a transactional client: the library's own code, without
// threads and the network. It can crash or be paused between any two steps.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_NODE_TXN_PROCESS_H_
#define FLOTILLA_TESTS_SIM_NODE_TXN_PROCESS_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "flotilla/client/options.h"
#include "tests/sim/node/process.h"
#include "tests/workload/snapshot_workload.h"

namespace flotilla::sim {

class TxnProcess final : public testing::SnapshotWorkload::Client {
 public:
  using Hook = std::function<void(TxnProcess&)>;

  // Connects in the background, and then calls `on_connected`.
  TxnProcess(testing::SimWorld* world, Fabric* fabric, std::string host,
             const client::ClientOptions& options, const env::Random& random, Hook on_connected);
  // Crashes. REQUIRES: this is outside of all stages.
  ~TxnProcess() override;

  const std::string& host() const { return host_; }
  testing::SimScheduler& scheduler() { return process_.scheduler; }
  void SetLockingHook(Hook hook) { on_locking_ = std::move(hook); }
  // Instead of that of the options. Stores serve it also if PD does not know it.
  void UseKeyspace(std::optional<KeyspaceId> keyspace) { keyspace_ = keyspace; }
  // REQUIRES: connected.
  void DeferCommits();
  // It sends and receives nothing from now on.
  void Crash();

  // REQUIRES: connected.
  client::TxnClient& txn() override;
  env::Random& random() override { return random_; }
  void After(env::Duration wait, testing::OperationDone task) override;
  void OnLocking() override;
  bool has_crashed() const override { return process_.scheduler.stopped(); }

 private:
  struct Library;

  void Connect();

  const std::string host_;
  const client::ClientOptions options_;
  env::Random random_;
  const Hook on_connected_;
  Hook on_locking_;
  std::optional<KeyspaceId> keyspace_;
  Process process_;
  std::unique_ptr<Library> library_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_NODE_TXN_PROCESS_H_
