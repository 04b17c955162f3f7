// The command line against the fake cluster: RunCli in this process, with strings for terminals.
#ifndef FLOTILLA_TESTS_CLIENT_CLI_CLI_HARNESS_H_
#define FLOTILLA_TESTS_CLIENT_CLI_CLI_HARNESS_H_

#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/cli.h"
#include "client/sdk/admin.h"
#include "client/sdk/executor.h"
#include "client/sdk/key_sets.h"
#include "client/sdk/raw_client_impl.h"
#include "common/env/thread_scheduler.h"
#include "tests/client/fake/fake_cluster.h"
#include "tests/client/fake/fake_rpc.h"
#include "tests/client/fake/fake_steering.h"

namespace flotilla::cli::testing {

// Servers that answer as the test says.
class FakeProbe : public client::ServerProbe {
 public:
  absl::Status CheckHealth(const std::string& address) override {
    if (dead.contains(address)) return absl::UnavailableError("not reachable");
    return absl::OkStatus();
  }
  void CheckHealthAsync(const std::string& address, pdclient::StatusCallback done) override {
    std::move(done)(CheckHealth(address));
  }
  void GetLoad(const std::string&, const inspection::v1::GetLoadRequest&,
               pdclient::Callback<inspection::v1::GetLoadResponse> done) override {
    std::move(done)(absl::UnimplementedError("GetLoad"));
  }
  void GetReplica(const std::string&, RegionId,
                  pdclient::Callback<inspection::v1::GetReplicaResponse> done) override {
    std::move(done)(absl::UnimplementedError("GetReplica"));
  }
  void GetVitals(const std::string&, pdclient::Callback<debug::v1::Vitals> done) override {
    std::move(done)(absl::UnimplementedError("GetVitals"));
  }
  void GetPage(const std::string&, const debug::v1::GetPageRequest&,
               pdclient::Callback<debug::v1::Page> done) override {
    std::move(done)(absl::UnimplementedError("GetPage"));
  }
  void GetEncryption(const std::string&, bool,
                     pdclient::Callback<encryption::v1::Status> done) override {
    std::move(done)(absl::UnimplementedError("GetStatus"));
  }
  void ChangeEncryption(const std::string&, encryption::v1::ChangeRequest::Action,
                        pdclient::Callback<encryption::v1::Status> done) override {
    std::move(done)(absl::UnimplementedError("Change"));
  }
  absl::StatusOr<repair::v1::CheckRegionResponse> CompareReplicas(
      const std::string& address, const repair::v1::CheckRegionRequest& request,
      env::Duration timeout) override;
  absl::StatusOr<txn::v1::ListWaitersResponse> ListWaiters(
      const std::string& address, const txn::v1::ListWaitersRequest& request) override {
    if (dead.contains(address)) return absl::UnavailableError("not reachable");
    return list_waiters ? list_waiters(address, request) : txn::v1::ListWaitersResponse();
  }
  absl::StatusOr<recovery::v1::SurveyResponse> Survey(const std::string& address,
                                                      const recovery::v1::SurveyRequest& request,
                                                      env::Duration timeout) override;
  absl::StatusOr<recovery::v1::ReviveResponse> Revive(const std::string& address,
                                                      const recovery::v1::ReviveRequest& request,
                                                      env::Duration timeout) override;
  absl::Status CreateEmpty(const std::string& address,
                           const recovery::v1::CreateEmptyRequest& request,
                           env::Duration timeout) override;
  absl::StatusOr<pdrecovery::v1::PlanResponse> PlanPdRecovery(
      const std::string& address, const pdrecovery::v1::PlanRequest& request) override {
    pd_plan_requests.push_back(request);
    const auto plan = pd_plans.find(address);
    if (plan == pd_plans.end()) return absl::UnavailableError("connection refused");
    return plan->second;
  }
  absl::Status ApplyPdRecovery(const std::string& address,
                               const pdrecovery::v1::ApplyRequest& request) override {
    pd_applied.push_back(address + (request.rejoin() ? " joins" : " goes on"));
    return absl::OkStatus();
  }

  std::set<std::string> dead;
  std::set<std::string> down_pds;  // Sessions cannot connect to these PD addresses.
  absl::Status refusal;            // What sessions get instead of a connection to PD.

  std::function<txn::v1::ListWaitersResponse(const std::string& address,
                                             const txn::v1::ListWaitersRequest&)>
      list_waiters;

  // By region; others are equal on the stores 1 to 3.
  std::map<uint64_t, repair::v1::CheckRegionResponse> comparisons;
  // The next comparisons fail so.
  std::vector<absl::Status> comparison_errors;
  // "address/region" of each comparison.
  std::vector<std::string> compared;

  std::map<std::string, std::vector<recovery::v1::Replica>> replicas;  // By address.
  std::set<std::string> silent;
  // Returns why it is refused; empty: it is not.
  std::function<std::string(const std::string& address, const recovery::v1::Revival&)> on_revive;
  std::function<void(const std::string& address, const metapb::Region&)> on_create;
  // "address/region", in order.
  std::vector<std::string> revived;

  std::map<std::string, pdrecovery::v1::PlanResponse> pd_plans;  // By address.
  std::vector<pdrecovery::v1::PlanRequest> pd_plan_requests;
  std::vector<std::string> pd_applied;
};

// Everything between a session and the fake cluster, in the order of its life.
class FakeSession final : public Session {
 public:
  FakeSession(client::testing::FakeCluster* cluster, const client::ClientOptions& options,
              FakeProbe* probe, client::TxnClient* transactions);

  absl::StatusOr<client::Admin*> admin() override;
  absl::StatusOr<client::KeySets*> key_sets() override { return &key_sets_; }
  absl::StatusOr<client::RawClient*> raw() override;
  absl::StatusOr<client::TxnClient*> transactions() override {
    if (transactions_ == nullptr) return absl::UnavailableError("this test has no transactions");
    return transactions_;
  }
  absl::StatusOr<client::DataSetClient*> data_sets() override;
  absl::StatusOr<client::RegionAdmin*> regions() override;
  // The fake cluster holds keys of one kind, that of its codec.
  absl::StatusOr<client::RegionAdmin*> txn_regions() override { return regions(); }
  client::ServerProbe& probe() override { return *probe_; }

 private:
  absl::Status CheckKeyspace();

  const client::ClientOptions options_;
  FakeProbe* const probe_;
  client::TxnClient* const transactions_;
  env::SystemClock clock_;
  client::testing::FakePdClient pd_;
  client::testing::FakeConnector connector_;
  metrics::Registry registry_;
  client::ClientMetrics metrics_;
  client::Executor executor_;
  env::ThreadScheduler scheduler_;
  client::RegionCache cache_;
  client::BackoffJitter jitter_;
  client::Locator locator_;
  client::Core core_;
  client::KeySets key_sets_;
  client::RawClientImpl raw_;
  client::Admin admin_;
  client::RegionAdmin regions_;
};

// Processes that are only told of.
class FakeProcesses final : public ProcessControl {
 public:
  absl::StatusOr<int> Spawn(const std::vector<std::string>& arguments,
                            const std::string& log_file) override;
  bool IsAlive(int pid) override { return running.contains(pid); }
  bool Signal(int pid, int signal_number) override;
  std::string UserOf(int /*pid*/) override { return "somebody"; }
  std::vector<RunningProcess> FindByProgram(const std::string& base_name) override;
  bool IsPortFree(int port) override { return !taken_ports.contains(port); }
  absl::StatusOr<std::string> FindProgram(const std::string& base_name) override;
  bool Pause(env::Duration wait) override;
  void CatchInterrupts() override { catches = true; }
  TerminalSize SizeOfTerminal() override { return terminal; }

  int next_pid = 100;
  std::map<int, std::vector<std::string>> running;
  std::vector<std::pair<int, int>> signals;  // pid, signal
  std::set<int> stubborn;                    // These do not hear SIGTERM.
  std::set<int> undead;                      // Nor SIGKILL.
  std::set<int> foreign;                     // Another user's.
  std::set<int> taken_ports;
  std::string dies_at_start;  // A process whose command has this word ends at once.
  std::set<std::string> missing_programs;
  bool web_listens = true;  // `flotilla web` prints its address; for port 0, with port 40000.
  env::ManualClock* clock = nullptr;
  std::function<void()> on_pause;
  int interrupt_after_pauses = -1;
  bool catches = false;
  TerminalSize terminal;
};

struct CliResult {
  ExitCode code;
  std::string out;
  std::string err;
};

class CliHarness {
 public:
  explicit CliHarness(client::KeyCodec codec = client::KeyCodec::V2(KeyspaceId(7)));

  // The words of the command line; `input` is standard input.
  CliResult Run(const std::vector<std::string>& arguments, const std::string& input = "");
  // --json is added; the answer parsed.
  Json RunJson(std::vector<std::string> arguments, ExitCode expected = ExitCode::kOk,
               const std::string& input = "");

  client::testing::FakeCluster& cluster() { return cluster_; }
  client::testing::FakeSteering& steering() { return steering_; }
  FakeProbe& probe() { return probe_; }
  FakeProcesses& processes() { return processes_; }
  // Of all later sessions.
  void UseTransactions(client::TxnClient* client) { transactions_ = client; }
  // Standard output is a terminal.
  void UseTerminal() { out_is_terminal_ = true; }
  // What commands see stands still but for their pauses ...
  env::ManualClock& clock() { return clock_; }
  // ... unless they are to see real time.
  void UseRealTime() { command_clock_ = &real_clock_; }
  std::map<std::string, std::string>& variables() { return variables_; }
  // Standard input is a terminal from now on.
  void SitAtTerminal() { at_terminal_ = true; }
  // Where standard output goes from now on; null: into the result.
  void SetOutput(std::ostream* output) { output_ = output; }
  const client::ClientOptions& last_options() const { return last_options_; }

 private:
  client::testing::FakeCluster cluster_;
  client::testing::FakeSteering steering_;
  FakeProbe probe_;
  client::TxnClient* transactions_ = nullptr;
  env::ManualClock clock_;
  const env::SystemClock real_clock_;
  const env::Clock* command_clock_ = &clock_;
  FakeProcesses processes_;
  std::map<std::string, std::string> variables_;
  bool at_terminal_ = false;
  std::ostream* output_ = nullptr;
  bool out_is_terminal_ = false;
  client::ClientOptions last_options_;
};

}  // namespace flotilla::cli::testing

#endif  // FLOTILLA_TESTS_CLIENT_CLI_CLI_HARNESS_H_
