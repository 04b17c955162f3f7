// The fixture of the scenarios with TiDB's requests. They come from a process of their own over the
// simulated network, so that a store can die while it serves them. TiDB's keys are in the first
// region. --gtest_random_seed=N draws other data and moments.
#ifndef FLOTILLA_TESTS_SIM_TIDB_TIDB_CLUSTER_H_
#define FLOTILLA_TESTS_SIM_TIDB_TIDB_CLUSTER_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/sim/rpc/whole_stream.h"
#include "tests/sim/scenarios/txn_cluster.h"
#include "tests/store/tidb/plans.h"

namespace flotilla::sim {

namespace plans = store::tidb::plans;

class TidbClusterTest : public TxnClusterTest {
 protected:
  // What happens to the region of a key. A split is at the key; a merge removes the boundary before
  // its region. The crash is that of the leader, and loses what it has not synced.
  enum class Mishap { kTransfer, kCutOff, kCrash, kPowerLoss, kSplit, kMerge };
  static constexpr int kMishaps = 6;
  // A region as a client caches it.
  struct Route {
    StoreNode* leader = nullptr;
    kvrpcpb::Context context;
    // In request form.
    KeyRange range;
  };
  using Pairs = std::map<std::string, std::string>;
  template <typename Response>
  using Pending = std::shared_ptr<std::optional<absl::StatusOr<Response>>>;

  void SetUp() override;

  Route Locate(const std::string& key);
  // The part of `keys` that is in the route's region.
  static KeyRange PartOf(const KeyRange& keys, const Route& route);
  // Returns once it has taken effect, with all stores up and connected.
  void Strike(Mishap mishap, const std::string& key);

  template <typename Response, typename Request>
  Pending<Response> Start(const StoreNode& store, std::string_view method, const Request& request) {
    auto pending = std::make_shared<std::optional<absl::StatusOr<Response>>>();
    rpc::CallUnary<Response>(
        &tidb_->loop, tidb_->pool.Get(store.host()), method, request,
        {.timeout = std::chrono::seconds(20)},
        [pending](absl::StatusOr<Response> response) { pending->emplace(std::move(response)); });
    return pending;
  }
  template <typename Response>
  absl::StatusOr<Response> Finish(const Pending<Response>& pending) {
    RunUntil([&] { return pending->has_value(); });
    return pending->value_or(absl::UnknownError("no answer"));
  }
  template <typename Response, typename Request>
  auto Open(const StoreNode& store, std::string_view method, std::vector<Request> requests) {
    return OpenWholeStream<Response>(*tidb_, store.host(), method, std::move(requests));
  }

  // The newest value in the store's engine, or kAbsent; asks no handler.
  static std::string ValueOn(StoreNode& store, const std::string& key);
  // Waits until the store's engine has these values.
  ::testing::AssertionResult Reaches(StoreNode& store, const Pairs& pairs);

  env::Random random_{MakePlan().seed};

 private:
  void SplitAt(const std::string& key);
  void MergeLeft(const std::string& key);

  std::optional<Process> tidb_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_TIDB_TIDB_CLUSTER_H_
