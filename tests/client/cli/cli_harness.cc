#include "tests/client/cli/cli_harness.h"

#include <gtest/gtest.h>
#include <signal.h>

#include <algorithm>
#include <fstream>

#include "tests/support/large_numbers.h"

namespace flotilla::cli::testing {

using client::KeyCodec;

FakeSession::FakeSession(client::testing::FakeCluster* cluster,
                         const client::ClientOptions& options, FakeProbe* probe,
                         client::TxnClient* transactions)
    : options_(options),
      probe_(probe),
      transactions_(transactions),
      pd_(cluster),
      connector_(cluster),
      metrics_(&registry_),
      executor_(&clock_),
      scheduler_(&clock_),
      cache_(&clock_, env::Random(1), client::RegionCache::Options{}),
      jitter_(env::Random(2)),
      locator_(cluster->codec(), &cache_, &pd_, &connector_, &metrics_),
      core_({&clock_, &executor_, &locator_, &jitter_, &metrics_, 42}, options),
      key_sets_({&clock_, &executor_, &pd_, &connector_, &metrics_, &registry_}, options,
                env::Random(3)),
      raw_(&core_, &connector_, &registry_),
      admin_(&pd_),
      regions_(&core_, &pd_) {
  executor_.SetWaker(scheduler_.Add(&executor_));
  scheduler_.Start();
}

absl::Status FakeSession::CheckKeyspace() {
  if (options_.api_version == client::ApiVersion::kV1) return absl::OkStatus();
  const auto keyspaces = admin_.Keyspaces();
  for (const auto& keyspace : *keyspaces) {
    if (keyspace.name() == options_.keyspace) return absl::OkStatus();
  }
  return absl::NotFoundError("there is no keyspace " + options_.keyspace);
}

absl::StatusOr<client::Admin*> FakeSession::admin() {
  for (const std::string& address : options_.pd_addresses) {
    if (probe_->down_pds.contains(address)) return absl::UnavailableError("connection refused");
  }
  if (!probe_->refusal.ok()) return probe_->refusal;
  return &admin_;
}

absl::StatusOr<client::RawClient*> FakeSession::raw() {
  if (absl::Status status = CheckKeyspace(); !status.ok()) return status;
  return &raw_;
}

absl::StatusOr<client::DataSetClient*> FakeSession::data_sets() {
  if (absl::Status status = CheckKeyspace(); !status.ok()) return status;
  return &raw_;
}

absl::StatusOr<client::RegionAdmin*> FakeSession::regions() {
  if (absl::Status status = CheckKeyspace(); !status.ok()) return status;
  return &regions_;
}

absl::StatusOr<repair::v1::CheckRegionResponse> FakeProbe::CompareReplicas(
    const std::string& address, const repair::v1::CheckRegionRequest& request, env::Duration) {
  // The command checks several regions at a time.
  static auto* const mutex = new Mutex();
  MutexLock lock(*mutex);
  compared.push_back(address + "/" + std::to_string(request.region_id()));
  if (!comparison_errors.empty()) {
    const absl::Status error = comparison_errors.front();
    comparison_errors.erase(comparison_errors.begin());
    return error;
  }
  const auto it = comparisons.find(request.region_id());
  if (it != comparisons.end()) return it->second;
  repair::v1::CheckRegionResponse response;
  repair::v1::Comparison* comparison = response.mutable_comparison();
  comparison->set_agreement(repair::v1::Comparison::EQUAL);
  comparison->set_has_majority(true);
  comparison->set_at_index(12);
  for (uint64_t store = 1; store <= 3; ++store) {
    repair::v1::Comparison::Replica* replica = comparison->add_replicas();
    replica->mutable_peer()->set_store_id(store);
    replica->set_verdict(repair::v1::Comparison::AGREES);
    replica->set_keys(5);
  }
  return response;
}

absl::StatusOr<recovery::v1::SurveyResponse> FakeProbe::Survey(const std::string& address,
                                                               const recovery::v1::SurveyRequest&,
                                                               env::Duration) {
  if (silent.contains(address)) return absl::UnavailableError("not reachable");
  recovery::v1::SurveyResponse response;
  for (const recovery::v1::Replica& replica : replicas[address]) *response.add_replicas() = replica;
  return response;
}

absl::StatusOr<recovery::v1::ReviveResponse> FakeProbe::Revive(
    const std::string& address, const recovery::v1::ReviveRequest& request, env::Duration) {
  recovery::v1::ReviveResponse response;
  for (const recovery::v1::Revival& revival : request.revivals()) {
    revived.push_back(address + "/" + std::to_string(revival.region_id()));
    const std::string reason = on_revive ? on_revive(address, revival) : "";
    if (reason.empty()) continue;
    response.add_refusals()->set_region_id(revival.region_id());
    response.mutable_refusals(response.refusals_size() - 1)->set_reason(reason);
  }
  return response;
}

absl::Status FakeProbe::CreateEmpty(const std::string& address,
                                    const recovery::v1::CreateEmptyRequest& request,
                                    env::Duration) {
  if (on_create) on_create(address, request.region());
  return absl::OkStatus();
}

absl::StatusOr<int> FakeProcesses::Spawn(const std::vector<std::string>& arguments,
                                         const std::string& log_file) {
  const int pid = next_pid++;
  bool dies = false;
  for (const std::string& argument : arguments) {
    dies = dies || (!dies_at_start.empty() && argument.find(dies_at_start) != argument.npos);
  }
  if (!dies) running[pid] = arguments;
  if (!dies && web_listens && arguments.at(1) == "web") {
    const std::string port = arguments.at(2).substr(arguments[2].rfind(':') + 1);
    std::ofstream(log_file, std::ios::app)
        << "Serving the console and the HTTP API at http://127.0.0.1:"
        << (port == "0" ? "40000" : port) << "/\n";
  }
  return pid;
}

bool FakeProcesses::Signal(int pid, int signal_number) {
  if (foreign.contains(pid)) return false;
  if (signal_number == 0) return true;
  signals.emplace_back(pid, signal_number);
  if (signal_number == SIGKILL ? !undead.contains(pid) : !stubborn.contains(pid)) {
    running.erase(pid);
  }
  return true;
}

std::vector<RunningProcess> FakeProcesses::FindByProgram(const std::string& base_name) {
  std::vector<RunningProcess> found;
  for (const auto& [pid, arguments] : running) {
    if (arguments.front().ends_with("/" + base_name)) found.push_back({pid, arguments, "/"});
  }
  return found;
}

absl::StatusOr<std::string> FakeProcesses::FindProgram(const std::string& base_name) {
  if (missing_programs.contains(base_name)) {
    return absl::FailedPreconditionError("there is no program " + base_name);
  }
  return "/bin/" + base_name;
}

bool FakeProcesses::Pause(env::Duration wait) {
  clock->Advance(wait);
  if (on_pause) on_pause();
  return interrupt_after_pauses >= 0 && interrupt_after_pauses-- == 0;
}

CliHarness::CliHarness(KeyCodec codec) : cluster_(codec, 3), steering_(&cluster_) {
  cluster_.SetSteering(&steering_);
  processes_.clock = &clock_;
}

CliResult CliHarness::Run(const std::vector<std::string>& arguments, const std::string& input) {
  std::istringstream in(input);
  std::ostringstream out;
  std::ostringstream err;
  const CliEnvironment environment{{in, output_ == nullptr ? out : *output_, err, at_terminal_,
                                    /*err_is_terminal=*/false, out_is_terminal_},
                                   *command_clock_,
                                   [this](const client::ClientOptions& options) {
                                     last_options_ = options;
                                     return std::make_unique<FakeSession>(&cluster_, options,
                                                                          &probe_, transactions_);
                                   },
                                   processes_,
                                   [this](const std::string& name) -> std::optional<std::string> {
                                     auto it = variables_.find(name);
                                     if (it == variables_.end()) return std::nullopt;
                                     return it->second;
                                   }};
  const ExitCode code = RunCli(arguments, environment);
  // Every test of a command thereby checks that its JSON survives JavaScript and jq.
  if (std::ranges::count(arguments, "--json") > 0) {
    EXPECT_EQ(test::NumbersWithoutStrings(out.str()), std::vector<std::string>()) << out.str();
  }
  return {code, out.str(), err.str()};
}

Json CliHarness::RunJson(std::vector<std::string> arguments, ExitCode expected,
                         const std::string& input) {
  arguments.push_back("--json");
  const CliResult result = Run(arguments, input);
  EXPECT_EQ(result.code, expected) << result.out << result.err;
  const absl::StatusOr<Json> json = toolkit::ParseJson(result.out);
  EXPECT_TRUE(json.ok()) << json.status() << ": " << result.out;
  EXPECT_EQ(std::count(result.out.begin(), result.out.end(), '\n'), 1) << "one line";
  return json.ok() ? *json : Json();
}

}  // namespace flotilla::cli::testing
