// `flotilla up` and `flotilla down`: a whole cluster on this machine.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/admin/cert_files.h"
#include "client/cli/command.h"
#include "client/cli/local/cluster_starter.h"
#include "client/cli/local/local_cluster.h"
#include "client/cli/local/local_web.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/config/address.h"

namespace flotilla::cli {
namespace {

using std::chrono::seconds;

// Without symbolic links, so that a cluster has one name.
std::string Absolute(const std::string& path) {
  std::error_code error;
  // Alone, weakly_canonical leaves a path relative whose first directory is not there yet.
  const std::filesystem::path whole = std::filesystem::absolute(path);
  std::filesystem::path resolved = std::filesystem::weakly_canonical(whole, error);
  if (error) resolved = whole;
  std::string absolute = resolved.lexically_normal();
  while (absolute.size() > 1 && absolute.back() == '/') absolute.pop_back();
  return absolute;
}

// An empty text, as of a variable that is not set, would stand for the root directory.
void DeclareData(CLI::App& app, std::string& data, const std::string& description) {
  const auto check = [](const std::string& text) -> std::string {
    return text.empty() ? "it names no directory" : "";
  };
  app.add_option("--data", data, description)->required()->check(CLI::Validator(check, ""));
}

// --pd does not select the cluster, so it must not name another one than the directory holds.
absl::Status CheckPdOption(const CLI::App& command, const CommandContext& context,
                           const LocalCluster& cluster) {
  if (command.get_parent()->count("--pd") == 0) return absl::OkStatus();
  for (const std::string& text : context.client_options.pd_addresses) {
    const auto address =
        config::ParseAddress(text, {config::AddressUse::kConnect, config::kPdPort});
    if (address.ok() && address->IsLoopback() && cluster.UsesPort(address->port))
      return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      fmt::format("--pd names another cluster than that of {}, whose PD is at {}; --data selects "
                  "the cluster, and --port-base the ports of a new one",
                  cluster.plan().directory, cluster.pd_address()));
}

// Servers keep the flags with which their cluster was created.
absl::Status CheckKeptFlags(const char* option, const std::vector<std::string>& asked,
                            const std::vector<std::string>& kept, const std::string& directory) {
  for (const std::string& flag : asked) {
    if (std::ranges::count(kept, flag) > 0) continue;
    return absl::FailedPreconditionError(
        fmt::format("{0} holds a cluster without {1}={2}; {1} is for a new one. Use `flotilla "
                    "config set`, or edit the flags in {0}/cluster.json",
                    directory, option, flag));
  }
  return absl::OkStatus();
}

auto CountRunning(const LocalCluster& cluster, LocalProcess::Kind kind) {
  return std::count_if(
      cluster.processes().begin(), cluster.processes().end(),
      [kind](const LocalProcess& process) { return process.kind == kind && process.pid != 0; });
}

// In JSON the web server is apart from the servers, as in the result of `up`.
Result DescribeStopped(const std::vector<Stopped>& stopped, std::string_view web_name) {
  bool has_killed = false;
  Json json{{"stopped", Json::array()}};
  std::string text = stopped.empty() ? "nothing was running\n" : "";
  for (const Stopped& one : stopped) {
    has_killed = has_killed || one.was_killed;
    Json entry{{"name", one.name}, {"pid", one.pid}, {"killed", one.was_killed}};
    if (one.name == web_name) {
      json["web"] = std::move(entry);
    } else {
      json["stopped"].push_back(std::move(entry));
    }
    text += FormatLine("{} (pid {}) {}", one.name, one.pid,
                       one.is_left      ? "was killed and still has not exited"
                       : one.was_killed ? "did not stop in time and was killed"
                                        : "stopped");
  }
  return {std::move(json), std::move(text), has_killed ? ExitCode::kFailed : ExitCode::kOk};
}

// Stops all that runs, and saves that.
absl::StatusOr<Result> StopAll(CommandContext& context, LocalCluster& cluster,
                               env::Duration kill_after) {
  // Read anew, because another `up` may have restarted it.
  LocalWeb web(&cluster, &context.processes, &context.clock);
  RETURN_IF_ERROR(CheckMayStop(context.processes, {web.process()}));
  std::vector<Stopped> stopped = web.Stop(kill_after);
  std::ranges::move(
      StopProcesses(context.processes, context.clock, cluster.processes(), kill_after),
      std::back_inserter(stopped));
  RETURN_IF_ERROR(cluster.Save());
  return DescribeStopped(stopped, web.process().name);
}

// With the stores that are still to get their ids.
LocalCluster WithAllStores(LocalCluster cluster, int stores) {
  for (int i = 1; cluster.CountOf(LocalProcess::Kind::kStore) < stores; ++i) cluster.AddStore(i);
  return cluster;
}

// Those with which `up` itself connects. The web server would otherwise inherit a certificate from
// the environment, and serve its rights without login.
client::TlsFiles WebTlsFiles(const LocalCluster::Plan& plan, client::TlsFiles given) {
  if (!plan.certs.empty()) return TlsFilesOf(plan.certs, "admin");
  for (std::string* const file : {&given.ca, &given.cert, &given.key}) {
    if (!file->empty()) *file = std::filesystem::absolute(*file);
  }
  return given;
}

// Reports processes that exit, until the user interrupts it.
void WatchProcesses(CommandContext& context, LocalCluster& cluster, LocalWeb& web) {
  const auto report = [&context](const LocalProcess& dead) {
    context.console.err << FormatLine("flotilla: {} (pid {}) has exited; its output is in {}",
                                      dead.name, dead.pid, dead.log);
  };
  while (!context.processes.Pause(seconds(1))) {
    if (const LocalProcess* dead = ClusterStarter::FindDead(context.processes, cluster)) {
      report(*dead);
      cluster.processes()[dead - cluster.processes().data()].pid = 0;
    }
    if (const LocalProcess before = web.process(); web.TakeExit()) report(before);
  }
}

class UpCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app_ = &app;
    stores_option_ = app.add_option("--stores", stores_,
                                    "Number of stores; if an existing cluster has fewer, stores "
                                    "are added, also while it is running")
                         ->check(CLI::Range(1, 50))
                         ->capture_default_str();
    pds_option_ = app.add_option("--pds", pds_, "Number of PD members: 1, 3 or 5")
                      ->check(CLI::IsMember({1, 3, 5}))
                      ->capture_default_str();
    DeclareData(app, data_, "Directory of the cluster; created if it does not exist");
    app.add_option("--port-base", port_base_,
                   "Port of the first PD member; the other servers use the ports after it")
        ->check(CLI::Range(1024, 65000))
        ->capture_default_str();
    app.add_flag("--detach", detach_, "Return when the cluster is healthy, and keep it running");
    app.add_option("--pd-flag", pd_flags_,
                   "Flag to pass to every flotilla-pd, such as --pd-flag=--x=1");
    app.add_option("--store-flag", store_flags_, "Flag to pass to every flotilla-store");
    app.add_option("--certs", certs_,
                   "Directory of certificates made by `flotilla cert`; enables TLS");
    TakeTime(app.add_option("--healthy-within", healthy_seconds_,
                            "Maximum time to wait for a healthy cluster; then the servers of a new "
                            "cluster are stopped, those of an existing one keep running"),
             0.001)
        ->capture_default_str();
    DeclareWebOptions(app);
    AddExamples(app, {"up --data /var/tmp/flotilla --detach",
                      "up --data /var/tmp/flotilla --stores 5 --web-port 8080"});
  }

  void DeclareWebOptions(CLI::App& app) {
    web_port_option_ =
        app.add_option("--web-port", web_port_,
                       "Port of the console and the HTTP API, also in later runs; 0: any free "
                       "port; default: 8379, with another --port-base that plus 100")
            ->check(CLI::Range(0, 65535));
    CLI::Option* const web =
        app.add_flag("--web", web_, "Run the console and the HTTP API again after --no-web");
    app.add_flag("--no-web", no_web_, "Leave out the console and the HTTP API, also in later runs")
        ->excludes(web)
        ->excludes(web_port_option_);
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    if (!detach_) context.processes.CatchInterrupts();
    ASSIGN_OR_RETURN(LocalCluster cluster, Prepare(context));
    LocalWeb web(&cluster, &context.processes, &context.clock);
    RETURN_IF_ERROR(PrepareWeb(context, cluster, web));
    ClusterStarter starter(&context, &cluster, is_new_, ToMillis(healthy_seconds_));
    const absl::Status status = starter.Start(
        stores_option_->count() > 0 ? std::optional(stores_) : std::nullopt, web, detach_);
    if (!status.ok() && !starter.KeepsRunning(status)) {
      starter.StopStarted();
      return status;
    }
    std::vector<std::string> notes = starter.notes();
    std::ranges::move(web.Apply(), std::back_inserter(notes));
    if (status.ok()) {
      Print(console, Describe(cluster, web, notes));
    } else {
      console.Fail(absl::Status(
          status.code(),
          fmt::format("{}\n{}No server was stopped; `flotilla status` shows when the cluster is "
                      "healthy. {}",
                      FromAbsl(status.message()), web.ToText(), HowToStop(cluster))));
    }
    if (detach_) return Result{{}, "", status.ok() ? ExitCode::kOk : ExitCode::kUnhealthy};
    console.out.flush();
    WatchProcesses(context, cluster, web);
    if (!console.json) console.out << "stopping\n";
    return StopAll(context, cluster, kDefaultKillAfter);
  }

  // The cluster of the directory, old or new, with everything checked that can be checked before
  // something is started.
  absl::StatusOr<LocalCluster> Prepare(CommandContext& context) {
    LocalCluster::Plan plan{Absolute(data_),
                            stores_,
                            pds_,
                            port_base_,
                            context.client_options.api_version == client::ApiVersion::kV1 ? 1 : 2,
                            pd_flags_,
                            store_flags_,
                            certs_.empty() ? "" : Absolute(certs_),
                            context.transactional};
    if (plan.transactional && plan.api_version != 1) {
      return absl::InvalidArgumentError(
          "--transactional requires --api-version 1; API version 2 serves transactions without it");
    }
    absl::StatusOr<LocalCluster> cluster = LocalCluster::Load(plan.directory);
    is_new_ = absl::IsNotFound(cluster.status());
    if (is_new_) {
      std::error_code error;
      if (std::filesystem::exists(plan.directory, error) &&
          !std::filesystem::is_empty(plan.directory, error)) {
        return absl::FailedPreconditionError(
            fmt::format("{} is not empty and holds no cluster", plan.directory));
      }
      cluster = LocalCluster::Make(plan);
    } else if (cluster.ok()) {
      if (!context.console.json) {
        context.console.out << FormatLine(
            "{} holds a cluster of {} and {}: starting that", plan.directory,
            toolkit::Counted(cluster->CountOf(LocalProcess::Kind::kPd), "PD member"),
            toolkit::Counted(cluster->plan().stores, "store"));
      }
      RETURN_IF_ERROR(CheckSame(*cluster, plan));
      cluster->FindRunning(context.processes);
      RETURN_IF_ERROR(CheckMayStop(context.processes, cluster->processes()));
    }
    RETURN_IF_ERROR(cluster.status());
    RETURN_IF_ERROR(CheckPdOption(*app_, context, *cluster));
    RETURN_IF_ERROR(ClusterStarter::CheckPorts(context.processes,
                                               WithAllStores(*cluster, cluster->plan().stores)));
    return cluster;
  }

  absl::Status PrepareWeb(CommandContext& context, const LocalCluster& cluster,
                          LocalWeb& web) const {
    RETURN_IF_ERROR(CheckMayStop(context.processes, {web.process()}));
    web.SetTls(WebTlsFiles(cluster.plan(), context.client_options.tls));
    if (web_ || no_web_) web.SetEnabled(web_);
    if (web_port_option_->count() == 0) return absl::OkStatus();
    const int stores = stores_option_->count() > 0 ? stores_ : cluster.plan().stores;
    return web.SetPort(web_port_, WithAllStores(cluster, stores));
  }

  // What was asked for must be what is there, but for the number of stores.
  absl::Status CheckSame(const LocalCluster& cluster, const LocalCluster::Plan& asked) const {
    const LocalCluster::Plan& has = cluster.plan();
    const int members = cluster.CountOf(LocalProcess::Kind::kPd);
    if (pds_option_->count() > 0 && pds_ != members && pds_ != has.pds) {
      return absl::FailedPreconditionError(
          fmt::format("{} holds a cluster of {}, not {}; `flotilla-pd --join` adds one, "
                      "`flotilla pd member remove` removes one",
                      has.directory, toolkit::Counted(members, "PD member"), pds_));
    }
    if (asked.transactional && !has.transactional) {
      return absl::FailedPreconditionError(fmt::format(
          "{} holds a cluster of API version {} without --transactional, which is for a new one",
          has.directory, has.api_version));
    }
    if (!certs_.empty() && Absolute(certs_) != has.certs) {
      return absl::FailedPreconditionError(fmt::format(
          "{} holds a cluster {}; --certs is for a new one", has.directory,
          has.certs.empty() ? "without TLS" : "whose certificates are in " + has.certs));
    }
    if (app_->count("--port-base") > 0 && asked.port_base != has.port_base) {
      return absl::FailedPreconditionError(
          fmt::format("{} holds a cluster with --port-base {}, not {}; its ports cannot be changed",
                      has.directory, has.port_base, asked.port_base));
    }
    if (app_->get_parent()->count("--api-version") > 0 && asked.api_version != has.api_version) {
      return absl::FailedPreconditionError(fmt::format(
          "{} holds a cluster of API version {}, not {}; --api-version is for a new one",
          has.directory, has.api_version, asked.api_version));
    }
    RETURN_IF_ERROR(CheckKeptFlags("--pd-flag", asked.pd_flags, has.pd_flags, has.directory));
    return CheckKeptFlags("--store-flag", asked.store_flags, has.store_flags, has.directory);
  }

  Result Describe(const LocalCluster& cluster, const LocalWeb& web,
                  const std::vector<std::string>& notes) const {
    std::string text =
        fmt::format("healthy: {} and {} in {}\nPD is at {}; logs are in {}/logs\n",
                    toolkit::Counted(CountRunning(cluster, LocalProcess::Kind::kPd), "PD member"),
                    toolkit::Counted(CountRunning(cluster, LocalProcess::Kind::kStore), "store"),
                    Printable(cluster.plan().directory), cluster.pd_address(),
                    Printable(cluster.plan().directory));
    Json processes = Json::array();
    for (const LocalProcess& process : cluster.processes()) {
      processes.push_back({{"name", process.name},
                           {"pid", process.pid},
                           {"address", process.address()},
                           {"log", process.log}});
      if (process.store_id == 0 || process.name == fmt::format("store-{}", process.store_id)) {
        continue;
      }
      text += FormatLine("store {} is in {}", process.store_id, process.data);
    }
    Json json{{"healthy", true}, {"pd", cluster.pd_address()}};
    if (!notes.empty()) json["note"] = fmt::format("{}", fmt::join(notes, "; "));
    json["processes"] = std::move(processes);
    if (web.process().pid != 0) json["web"] = web.ToJson();
    for (const std::string& note : notes) text += FormatLine("note: {}", note);
    if (!cluster.plan().certs.empty()) {
      const client::TlsFiles admin = TlsFilesOf(cluster.plan().certs, "admin");
      text += FormatLine("it has TLS: export FLOTILLA_CA={} FLOTILLA_CERT={} FLOTILLA_KEY={}",
                         ShellWord(admin.ca), ShellWord(admin.cert), ShellWord(admin.key));
    }
    return {std::move(json), text + web.ToText() + HowToStop(cluster) + "\n"};
  }

  std::string HowToStop(const LocalCluster& cluster) const {
    if (!detach_) return "Ctrl-C stops it";
    return fmt::format("stop it with: flotilla down --data {}",
                       ShellWord(cluster.plan().directory));
  }

  bool is_new_ = false;  // The cluster.
  const CLI::App* app_ = nullptr;
  CLI::Option* stores_option_ = nullptr;
  CLI::Option* pds_option_ = nullptr;
  int stores_ = 3;
  int pds_ = 3;
  std::string data_;
  int port_base_ = 2379;
  bool detach_ = false;
  std::vector<std::string> pd_flags_;
  std::vector<std::string> store_flags_;
  std::string certs_;
  double healthy_seconds_ = 60;
  CLI::Option* web_port_option_ = nullptr;
  int web_port_ = 0;
  bool web_ = false;
  bool no_web_ = false;
};

class DownCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app_ = &app;
    DeclareData(app, data_, "Directory of the cluster");
    TakeTime(app.add_option("--kill-after", kill_after_seconds_,
                            "Time after which processes that have not stopped are killed"),
             0.001)
        ->capture_default_str();
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(LocalCluster cluster, LocalCluster::Load(Absolute(data_)));
    RETURN_IF_ERROR(CheckPdOption(*app_, context, cluster));
    cluster.FindRunning(context.processes);
    RETURN_IF_ERROR(CheckMayStop(context.processes, cluster.processes()));
    return StopAll(context, cluster, ToMillis(kill_after_seconds_));
  }

  const CLI::App* app_ = nullptr;
  std::string data_;
  double kill_after_seconds_ = 30;
};

}  // namespace

void DeclareLocalClusterCommands(CommandTree& tree) {
  tree.Add<UpCommand>(tree.root(), "up", "Start a whole cluster and its console on this machine");
  tree.Add<DownCommand>(tree.root(), "down", "Stop the cluster of a directory gracefully");
}

}  // namespace flotilla::cli
