// `flotilla bench`: measures a cluster.
#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/bench/bench_runner.h"
#include "client/cli/bench/txn_bench.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/config/value.h"
#include "common/env/thread_scheduler.h"

namespace flotilla::cli {
namespace {

double Micros(env::Duration duration) { return static_cast<double>(duration.count()) / 1000; }

std::string MicrosText(env::Duration duration) {
  const double micros = Micros(duration);
  return micros < 10'000 ? fmt::format("{:.0f} us", micros)
                         : fmt::format("{:.1f} ms", micros / 1000);
}

void AddCounts(Json& json, const BenchResult::PerOperation& one) {
  json["operations"] = one.latency.count();
  json["errors"] = one.errors;
  json["undetermined"] = one.undetermined;
}

void AddLatencies(Json& json, const LatencyHistogram& latency) {
  json["mean_us"] = Micros(latency.mean());
  json["p50_us"] = Micros(latency.Quantile(0.5));
  json["p99_us"] = Micros(latency.Quantile(0.99));
  json["p999_us"] = Micros(latency.Quantile(0.999));
  json["max_us"] = Micros(latency.max());
}

// Shorter intervals would keep the terminal busier than the cluster.
constexpr env::Duration kMinInterval = std::chrono::milliseconds(10);

class BenchCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app_ = &app;
    std::vector<std::string> names = WorkloadNames();
    for (const char* name : {"a", "b", "c", "d", "e", "f"}) names.push_back(name);
    app.add_option("--workload", workload_,
                   "Workload; a to f are short for ycsb-a to ycsb-f. With --transactional each "
                   "operation is a transaction")
        ->check(CLI::IsMember(names))
        ->capture_default_str();
    app.add_option("--distribution", distribution_,
                   "Distribution of keys: uniform, zipfian or latest; default: the workload's own")
        ->check(CLI::IsMember({"uniform", "zipfian", "latest"}));
    app.add_option("--keys", options_.keys, "Number of keys in the data set")
        ->check(CLI::Range(uint64_t{1}, uint64_t{1} << 40))
        ->capture_default_str();
    TakeSize(
        app.add_option("--value-size", options_.value_size, "Size of a value, such as 100 or 4KiB"),
        8 << 20)
        ->capture_default_str();
    app.add_option("--concurrency", options_.concurrency, "Number of concurrent operations")
        ->check(CLI::Range(1, 65536))
        ->capture_default_str();
    app.add_option("--duration", duration_, "Duration of the measurement")->capture_default_str();
    TakeNumberFrom(app.add_option("--count", options_.operations,
                                  "Number of operations to measure, instead of --duration"),
                   1)
        ->excludes("--duration");
    app.add_option("--warm-up", warm_up_, "Duration of the warm-up before the measurement")
        ->capture_default_str();
    app.add_option("--interval", interval_,
                   "Interval of intermediate results, at least 10ms; 0s: only the final result")
        ->capture_default_str();
    TakeNumberFrom(app.add_option("--rate", options_.rate,
                                  "Maximum rate of operations per second, in total; 0: unlimited"),
                   0)
        ->capture_default_str();
    app.add_option("--transport", transport_, "batch or unary RPCs; --unary selects the latter")
        ->check(CLI::IsMember({"batch", "unary"}));
    app.add_option("--threads", threads_,
                   "Maximum RPC threads of the client, each with its own connections; 0: three "
                   "quarters of the cores")
        ->check(CLI::Range(0, 64))
        ->capture_default_str();
    app.add_option("--key-prefix", options_.key_prefix, "Prefix of the keys used")
        ->capture_default_str();
    app.add_option("--seed", seed_, "Random seed of keys and values; 0: a new one for each run")
        ->capture_default_str();
    app.add_flag("--no-load", no_load_, "Do not load the keys before workloads that need them");
    app.add_flag("--keep", keep_,
                 "Keep the keys; by default, keys that did not exist before are deleted, except "
                 "after the workload load");
    txn_.Declare(app, options_);
    AddExamples(
        app, {"bench --workload ycsb-a --duration 30s", "bench --workload ycsb-a --transactional",
              "bench --workload bank --keys 100 --pessimistic",
              "bench --workload snapshot --keys 100 --versions 1000"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    const absl::Status status = ReadOptions(context.transactional);
    if (!status.ok()) return Misuse(std::string(FromAbsl(status.message())));
    client::ClientOptions client_options = context.client_options;
    if (transport_ == "batch") client_options.transport = client::Transport::kBatch;
    if (transport_ == "unary") client_options.transport = client::Transport::kUnary;
    client_options.threads = threads_;
    context.processes.CatchInterrupts();
    options_.is_interrupted = [&context] { return context.processes.Pause(env::Duration::zero()); };
    const std::unique_ptr<Session> session = context.open_session(client_options);
    ASSIGN_OR_RETURN(const std::unique_ptr<BenchClient> client, OpenClient(*session));
    client->SetLoading(options_.workload.is_load);
    const bool cleans_up = !keep_ && !options_.workload.is_load;
    const bool is_deleted = cleans_up && HasNoKeys(*client);
    uint64_t written_keys = options_.keys;
    const absl::StatusOr<ExitCode> code = Measure(context, client_options, *client, written_keys);
    const ExitCode cleaned =
        is_deleted ? DeleteKeys(console, *client, written_keys) : ExitCode::kOk;
    if (!code.ok()) return code.status();
    if (cleans_up && !is_deleted && !console.json) {
      console.err << fmt::format(
          "flotilla: the keys that begin with {} were kept: their range was not known to be empty "
          "before the run\n",
          options_.key_prefix);
    }
    return Result{{}, "", *code != ExitCode::kOk ? *code : cleaned};
  }

  absl::StatusOr<std::unique_ptr<BenchClient>> OpenClient(Session& session) {
    if (!is_transactional_) {
      ASSIGN_OR_RETURN(client::RawClient* const raw, session.raw());
      return MakeRawBenchClient(raw);
    }
    ASSIGN_OR_RETURN(client::TxnClient* const transactions, session.transactions());
    return MakeTxnBenchClient(transactions, txn_.Read(options_));
  }

  // Prints the result. `written_keys`: raised to the number of keys that may exist afterwards.
  absl::StatusOr<ExitCode> Measure(CommandContext& context,
                                   const client::ClientOptions& client_options, BenchClient& client,
                                   uint64_t& written_keys) {
    const Console& console = context.console;
    client::Executor executor(&context.clock);
    env::ThreadScheduler scheduler(&context.clock);
    executor.SetWaker(scheduler.Add(&executor));
    scheduler.Start();
    const env::Random random(seed_ != 0 ? seed_ : env::Random::SystemSeed());
    RETURN_IF_ERROR(LoadIfNeeded(context, client, executor, random));
    RETURN_IF_ERROR(client.Prepare());
    options_.on_interval = [&](double end_seconds, const BenchResult::PerOperation& all) {
      OnInterval(console, end_seconds, all);
    };
    BenchRunner runner(options_, &client, &executor, &context.clock, random);
    const BenchResult result = runner.Run();
    written_keys = result.keys;
    Result report = Describe(client_options, result);
    if (result.not_found > 0)
      report.text += toolkit::Counted(result.not_found, "read") + " found no key\n";
    if (is_transactional_) DescribeCommits(result, report);
    const absl::Status verified = client.Verify(report.json, report.text);
    Print(console, report);
    if (!result.first_error.ok() && !console.json) {
      console.err << "flotilla: the first error: " << result.first_error.ToString() << '\n';
    }
    if (!verified.ok()) return console.Explain(verified);
    const BenchResult::PerOperation all = result.Sum();
    if (all.errors > 0) return ExitCode::kFailed;
    return all.undetermined > 0 ? ExitCode::kUndetermined : ExitCode::kOk;
  }

  absl::Status ReadOptions(bool transactional) {
    const std::optional<Workload> workload = FindWorkload(workload_);
    if (!workload) {
      return absl::InvalidArgumentError(fmt::format("there is no workload '{}'", workload_));
    }
    options_.workload = *workload;
    is_transactional_ = transactional || workload->NeedsTransactions();
    RETURN_IF_ERROR(txn_.Check(options_, is_transactional_));
    RETURN_IF_ERROR(CheckOptionsApply());
    if (distribution_ == "uniform") options_.workload.distribution = KeyDistribution::kUniform;
    if (distribution_ == "zipfian") options_.workload.distribution = KeyDistribution::kZipfian;
    if (distribution_ == "latest") options_.workload.distribution = KeyDistribution::kLatest;
    ASSIGN_OR_RETURN(options_.duration, config::ParseDuration(duration_));
    ASSIGN_OR_RETURN(options_.warm_up, config::ParseDuration(warm_up_));
    ASSIGN_OR_RETURN(options_.interval, config::ParseDuration(interval_));
    if (options_.interval > env::Duration::zero() && options_.interval < kMinInterval) {
      return absl::InvalidArgumentError(
          fmt::format("--interval {} is too short: 10ms at least, or 0s for none", interval_));
    }
    return absl::OkStatus();
  }

  absl::Status CheckOptionsApply() const {
    const Workload& workload = options_.workload;
    for (const char* option : {"--duration", "--warm-up", "--distribution", "--no-load"}) {
      if (!workload.is_load || app_->count(option) == 0) continue;
      return absl::InvalidArgumentError(fmt::format(
          "{} does not apply to the workload load, which writes each key in order and ends",
          option));
    }
    if (options_.versions != 1 && !workload.is_load && (no_load_ || !workload.NeedsKeys())) {
      return absl::InvalidArgumentError(
          "--versions applies to the load of the keys, and this run loads none");
    }
    if (transport_ == "batch" && app_->get_parent()->count("--unary") > 0) {
      return absl::InvalidArgumentError("--unary contradicts --transport batch");
    }
    return absl::OkStatus();
  }

  // False if the scan fails, so that keys that may belong to the user are not deleted.
  bool HasNoKeys(BenchClient& client) const {
    // Inserts go beyond --keys.
    const uint64_t keys = options_.workload.insert > 0 ? UINT64_MAX : options_.keys;
    return client.IsEmpty(KeysUpTo(keys)).value_or(false);
  }
  ExitCode DeleteKeys(const Console& console, BenchClient& client, uint64_t keys) const {
    const absl::Status deleted = client.DeleteRange(KeysUpTo(keys));
    if (deleted.ok()) return ExitCode::kOk;
    console.err << fmt::format("flotilla: keys that begin with {} were not deleted: {}\n",
                               options_.key_prefix, FromAbsl(deleted.message()));
    return client::IsUndetermined(deleted) ? ExitCode::kUndetermined : ExitCode::kFailed;
  }
  // From the first one on.
  client::Range KeysUpTo(uint64_t keys) const {
    const std::string& prefix = options_.key_prefix;
    // Longer numbers do not sort by value. The colon follows the digits.
    constexpr uint64_t kPaddedNumbers = 1'000'000'000'000;
    return {BenchKey(prefix, 0), keys < kPaddedNumbers ? BenchKey(prefix, keys) : prefix + ":"};
  }

  // Reads of keys that are not there would measure something else.
  absl::Status LoadIfNeeded(CommandContext& context, BenchClient& client,
                            client::Executor& executor, const env::Random& random) {
    if (!options_.workload.NeedsKeys() || no_load_) return absl::OkStatus();
    ASSIGN_OR_RETURN(const uint64_t there, client.Count(KeysUpTo(options_.keys)));
    if (there >= options_.keys && options_.versions == 1) return absl::OkStatus();
    BenchOptions load = options_;
    load.workload = *FindWorkload("load");
    load.rate = 0;
    load.warm_up = env::Duration::zero();
    load.interval = env::Duration::zero();
    load.operations = 0;
    load.concurrency = std::min<uint64_t>(std::max<size_t>(options_.concurrency, 64), load.keys);
    client.SetLoading(true);
    BenchRunner runner(load, &client, &executor, &context.clock, random.Fork("load"));
    const BenchResult result = runner.Run();
    client.SetLoading(false);
    if (!context.console.json) {
      context.console.out << fmt::format(
          "wrote {} keys first, in {:.1f} s\n",
          toolkit::WithCommas(result.Sum().latency.count() / load.versions), result.seconds);
    }
    return result.first_error;
  }

  // Lines of fixed width: they appear one by one.
  void OnInterval(const Console& console, double end_seconds,
                  const BenchResult::PerOperation& all) {
    const LatencyHistogram& latency = all.latency;
    if (console.json) {
      Json& json = intervals_.emplace_back(Json{{"end_seconds", end_seconds}});
      AddCounts(json, all);
      AddLatencies(json, latency);
      return;
    }
    constexpr std::string_view kLine = "{:>8} {:>11} {:>10} {:>10} {:>10} {:>7} {:>13}\n";
    if (!std::exchange(has_interval_titles_, true)) {
      console.out << fmt::format(kLine, "SECONDS", "COUNT", "P50", "P99", "MAX", "ERRORS",
                                 "UNDETERMINED");
    }
    console.out << fmt::format(
                       kLine, fmt::format("{:.1f}", end_seconds),
                       toolkit::WithCommas(latency.count()), MicrosText(latency.Quantile(0.5)),
                       MicrosText(latency.Quantile(0.99)), MicrosText(latency.max()),
                       toolkit::WithCommas(all.errors), toolkit::WithCommas(all.undetermined))
                << std::flush;
  }

  Result Describe(const client::ClientOptions& client_options, const BenchResult& result) const {
    const BenchResult::PerOperation all = result.Sum();
    const bool is_batch = client_options.transport == client::Transport::kBatch;
    Json json{{"workload", workload_},
              {"concurrency", options_.concurrency},
              {"value_size", options_.value_size},
              {"keys", options_.keys},
              {"transport", is_batch ? "batch" : "unary"}};
    AddCounts(json, all);
    json["seconds"] = result.seconds;
    json["per_second"] = PerSecond(all.latency.count(), result.seconds);
    AddLatencies(json, all.latency);
    json["not_found"] = result.not_found;
    json["rows_scanned"] = result.rows_scanned;
    Json& parts = json["by_operation"] = Json::object();
    toolkit::Table table({"OPERATION", ">COUNT", ">PER SECOND", ">P50", ">P99", ">P99.9", ">MAX",
                          ">ERRORS", ">UNDETERMINED"});
    const auto add_row = [&](const std::string& name, const BenchResult::PerOperation& one) {
      const LatencyHistogram& latency = one.latency;
      table.AddRow({name, toolkit::WithCommas(latency.count()),
                    toolkit::WithCommas(PerSecond(latency.count(), result.seconds)),
                    MicrosText(latency.Quantile(0.5)), MicrosText(latency.Quantile(0.99)),
                    MicrosText(latency.Quantile(0.999)), MicrosText(latency.max()),
                    toolkit::WithCommas(one.errors), toolkit::WithCommas(one.undetermined)});
    };
    for (size_t i = 0; i < result.operations.size(); ++i) {
      const BenchResult::PerOperation& one = result.operations[i];
      if (one.latency.count() + one.errors + one.undetermined == 0) continue;
      const std::string name(BenchOperationName(static_cast<BenchOperation>(i)));
      Json& part = parts[name];
      AddCounts(part, one);
      AddLatencies(part, one.latency);
      add_row(name, one);
    }
    add_row("all", all);
    if (options_.interval > env::Duration::zero()) json["intervals"] = intervals_;
    if (result.was_interrupted) json["interrupted"] = true;
    if (!result.first_error.ok())
      json["first_error"] = toolkit::ToText(result.first_error.ToString());
    return {
        std::move(json),
        fmt::format("{}: {} in flight, {} B values, {} keys, {:.1f} s\n{}{}", workload_,
                    options_.concurrency, options_.value_size, toolkit::WithCommas(options_.keys),
                    result.seconds, result.was_interrupted ? "interrupted before completion\n" : "",
                    table.Take())};
  }

  static uint64_t PerSecond(uint64_t count, double seconds) {
    return seconds <= 0 ? 0 : static_cast<uint64_t>(static_cast<double>(count) / seconds);
  }

  const CLI::App* app_ = nullptr;
  BenchOptions options_;
  TxnBenchArguments txn_;
  bool is_transactional_ = false;
  std::string workload_ = "mixed";
  std::string distribution_;
  std::string duration_ = "10s";
  std::string warm_up_ = "0s";
  std::string interval_ = "0s";
  std::string transport_;
  uint32_t threads_ = 1;
  uint64_t seed_ = 0;
  Json intervals_ = Json::array();
  bool no_load_ = false;
  bool keep_ = false;
  bool has_interval_titles_ = false;
};

}  // namespace

void DeclareBenchCommand(CommandTree& tree) {
  tree.Add<BenchCommand>(tree.root(), "bench", "Measure throughput and latency");
}

}  // namespace flotilla::cli
