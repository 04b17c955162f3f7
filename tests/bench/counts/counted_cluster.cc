// The program of counts.py: PD, three stores with default options and a client, in one thread and
// in virtual time, so that every run executes the same instructions. It sends operations at a fixed
// rate. Callgrind counts only after the warm-up.
//
//   counted_cluster --operation write --regions 1000
//
// Prints a line of JSON with the operations, Raft messages and rows that were counted.
#include <spdlog/fmt/fmt.h>
#include <valgrind/callgrind.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/sdk/key_codec.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "store/core_options.h"
#include "tests/sim/cluster.h"
#include "tests/sim/default_plans.h"
#include "tests/sim/fault/circumstances.h"
#include "tests/sim/node/txn_process.h"

namespace flotilla::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::seconds;

constexpr int kKeys = 20'000;
constexpr size_t kValueBytes = 128;
constexpr env::Duration kSyncTime = microseconds(300);
constexpr env::Duration kPatience = std::chrono::minutes(5);

enum class Operation { kWrite, kRead, kTransfer, kIdle };

// The rates are about those of 10,000 regions on two cores. Periodic work is shared by as many
// operations as there, and about as many share a message and a sync.
struct Pace {
  int burst = 0;
  env::Duration interval;
  env::Duration warm_up = seconds(2);
  env::Duration counted = seconds(1);
};

Pace PaceOf(Operation operation) {
  if (operation == Operation::kWrite) return {64, microseconds(4000)};
  if (operation == Operation::kRead) return {128, microseconds(2500)};
  if (operation == Operation::kTransfer) return {8, microseconds(8000), seconds(4), seconds(2)};
  // A region reports to PD once a minute.
  return {0, seconds(1), seconds(0), seconds(60)};
}

Plan MakePlan() {
  store::StoreConfig config;
  config::OptionSet options("flotilla-store", "");
  AddOptions(options, config);
  // The budgets would depend on the machine.
  const char* const arguments[] = {"", "--pd=pd1:2379", "--cpu.budget=2", "--memory.budget=6GiB"};
  CHECK_OK(options.Parse(std::size(arguments), arguments).status());
  Plan plan = DefaultPlan(1);
  plan.pd_members = 1;
  plan.clients = 1;
  plan.store.core = CoreOptionsOf(config);
  plan.store.disk.segment_bytes = 8 << 20;
  plan.store.is_measured = true;
  return plan;
}

std::string KeyOf(uint64_t number) { return fmt::format("bench/{:012}", number); }

class CountedCluster {
 public:
  CountedCluster(Operation operation, int regions) : operation_(operation) {
    CHECK_OK(cluster_.Start());
    for (const auto& node : cluster_.stores()) {
      node->scheduler().SlowStage("log-writer", kSyncTime);
      node->disk().engine.SetPutListener([this](auto&&...) { ++rows_; });
    }
    Until([this] { return CountReplicas() == 3 * cluster_.Led().size() && HaveThreeVoters(); });
    Split(regions);
    SpreadLeaders();
    if (operation == Operation::kTransfer) ConnectTransactions();
    if (operation != Operation::kIdle) Fill();
    // Regions are measured, and their positions saved, some seconds after the last write.
    cluster_.RunFor(seconds(15));
  }

  void Measure() {
    const Pace pace = PaceOf(operation_);
    Run(pace, pace.warm_up);
    const double messages = CountMessages();
    rows_ = 0;
    CALLGRIND_START_INSTRUMENTATION;
    const int64_t bursts = Run(pace, pace.counted);
    CALLGRIND_STOP_INSTRUMENTATION;
    std::cout << fmt::format(R"({{"operations": {}, "messages": {}, "rows": {}}})",
                             bursts * std::max(pace.burst, 1), CountMessages() - messages, rows_)
              << std::endl;
    Until([this] { return in_flight_ == 0; });
  }

 private:
  client::RawClient& raw() { return cluster_.clients().front()->raw(); }

  // Conditions walk over all regions, so they are not evaluated at each step.
  void Until(const std::function<bool()>& done) {
    const env::Instant end = cluster_.world().now() + kPatience;
    while (!done()) {
      CHECK(cluster_.world().now() < end) << "the cluster makes no progress";
      cluster_.RunFor(std::chrono::milliseconds(100));
    }
  }

  size_t CountReplicas() {
    size_t count = 0;
    for (const auto& node : cluster_.stores()) count += node->core().index().All().size();
    return count;
  }

  bool HaveThreeVoters() {
    const std::vector<store::RegionViewPtr> led = cluster_.Led();
    return !led.empty() && std::ranges::all_of(led, [](const store::RegionViewPtr& view) {
      const raft::ConfState members = view->region.conf_state();
      return members.voters.size() == 3 && members.voters_outgoing.empty();
    });
  }

  double CountMessages() {
    constexpr std::string_view kName = "\nflotilla_raft_messages_sent_total ";
    double count = 0;
    for (const auto& node : cluster_.stores()) {
      const std::string text = node->metrics().ToText();
      count += std::stod(text.substr(text.find(kName) + kName.size(), 32));
    }
    return count;
  }

  void Split(int regions) {
    constexpr int kKeysOfRequest = 200;
    const client::KeyCodec codec = operation_ == Operation::kTransfer
                                       ? client::KeyCodec::TxnV2(KeyspaceId(0))
                                       : client::KeyCodec::V2(KeyspaceId(0));
    for (int first = 1; first < regions; first += kKeysOfRequest) {
      pdpb::SplitRegionsRequest split;
      for (int i = first; i < std::min(regions, first + kKeysOfRequest); ++i)
        split.add_split_keys(codec.ToRegionKey(codec.ToRequestKey(KeyOf(i * kKeys / regions))));
      CHECK_OK(CallPdAndWait<pdpb::SplitRegionsResponse>(cluster_, "pdpb.PD/SplitRegions", split)
                   .status());
    }
    Until([&] {
      const size_t led = cluster_.Led().size();
      return led >= static_cast<size_t>(regions) && CountReplicas() == 3 * led;
    });
  }

  // PD would take minutes for it.
  void SpreadLeaders() {
    const std::vector<store::RegionViewPtr> regions = cluster_.Led();
    Until([&] {
      bool is_even = true;
      for (size_t i = 0; i < regions.size(); ++i) {
        const RegionId id = regions[i]->region.id();
        const store::RegionViewPtr wanted = cluster_.stores()[i % 3]->core().index().Find(id);
        if (wanted->IsLedHere()) continue;
        is_even = false;
        for (const auto& node : cluster_.stores())
          node->core().host().TransferLeadership(id, PeerId(wanted->self.id()), nullptr);
      }
      return is_even;
    });
  }

  void ConnectTransactions() {
    client::ClientOptions options;
    options.pd_addresses = {cluster_.pd().front()->host()};
    transactions_ =
        std::make_unique<TxnProcess>(&cluster_.world(), &cluster_.fabric(), "transactions", options,
                                     env::Random(1), [this](TxnProcess&) { --in_flight_; });
    ++in_flight_;
    Until([this] { return in_flight_ == 0; });
  }

  template <typename Result>
  client::RawClient::Callback<Result> Done() {
    ++in_flight_;
    return [this](const absl::StatusOr<Result>& result) { OnDone(result.status()); };
  }

  void OnDone(const absl::Status& status) {
    CHECK_OK(status);
    --in_flight_;
  }

  // It also fills the client's cache of regions.
  void Fill() {
    constexpr int kAtOnce = 200;
    for (int key = 0; key < kKeys; ++key) {
      operation_ == Operation::kTransfer ? Transact({KeyOf(key)}) : Write(KeyOf(key));
      CHECK(cluster_.world().RunUntil([this] { return in_flight_ < kAtOnce; }, kPatience));
    }
    Until([this] { return in_flight_ == 0; });
  }

  void Write(std::string key) {
    ++in_flight_;
    raw().PutAsync(std::move(key), value_, {}, [this](const absl::Status& s) { OnDone(s); });
  }

  // Reads the keys, and writes all of them.
  void Transact(std::vector<std::string> keys) {
    using Client = client::TxnClient;
    const auto body = [this, keys](client::Transaction& txn, Client::StatusCallback done) {
      txn.BatchGetAsync(keys, {},
                        [this, keys, &txn, done = std::move(done)](const auto& pairs) mutable {
                          absl::Status status = pairs.status();
                          for (const std::string& key : keys) status.Update(txn.Put(key, value_));
                          std::move(done)(status);
                        });
    };
    transactions_->txn().RunAsync(body, {}, Done<client::CommitResult>());
  }

  void Begin() {
    const uint64_t key = random_.Uniform(kKeys);
    if (operation_ == Operation::kWrite) return Write(KeyOf(key));
    if (operation_ == Operation::kRead)
      return raw().GetAsync(KeyOf(key), {}, Done<client::RawClient::Value>());
    Transact({KeyOf(key), KeyOf((key + random_.Between(1, kKeys - 1)) % kKeys)});
  }

  // Returns the number of bursts.
  int64_t Run(const Pace& pace, env::Duration time) {
    env::Instant next = cluster_.world().now();
    for (int64_t burst = 0; burst < time / pace.interval; ++burst) {
      for (int i = 0; i < pace.burst; ++i) Begin();
      next += pace.interval;
      cluster_.RunFor(next - cluster_.world().now());
    }
    return time / pace.interval;
  }

  const Operation operation_;
  const std::string value_ = std::string(kValueBytes, 'v');
  env::Random random_{1};
  int in_flight_ = 0;
  uint64_t rows_ = 0;
  Cluster cluster_{MakePlan()};
  std::unique_ptr<TxnProcess> transactions_;
};

int Main(int argc, char** argv) {
  const std::map<std::string, Operation> operations = {{"write", Operation::kWrite},
                                                       {"read", Operation::kRead},
                                                       {"transfer", Operation::kTransfer},
                                                       {"idle", Operation::kIdle}};
  std::string operation;
  int regions = 0;
  CLI::App app("Runs a cluster in one thread, for callgrind");
  app.add_option("--operation", operation)->required()->check(CLI::IsMember(operations));
  app.add_option("--regions", regions)->required()->check(CLI::Range(1, kKeys));
  CLI11_PARSE(app, argc, argv);
  CHECK_OK(base::SetLogLevel("error"));
  CountedCluster(operations.at(operation), regions).Measure();
  return 0;
}

}  // namespace
}  // namespace flotilla::sim

int main(int argc, char** argv) { return flotilla::sim::Main(argc, argv); }
