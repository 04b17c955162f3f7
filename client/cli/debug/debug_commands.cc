// `flotilla debug bundle` and `flotilla debug servers`.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <cmath>
#include <deque>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "client/cli/command.h"
#include "client/cli/debug/bundle_file.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "client/toolkit/vitals.h"
#include "common/base/bytes.h"
#include "common/base/key_text.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/pdclient/leader_finder.h"
#include "common/pdclient/waiter.h"

namespace flotilla::cli {
namespace {

using toolkit::ServerVitals;

// Whether a file of the bundle can have keys of users.
enum class UserKeys {
  kNone,
  // Only in the forms that Redacted hides.
  kInMessages,
  // Only a bundle --with-keys has the file.
  kAnywhere,
};

struct ClusterReport {
  const char* file;
  const char* command;
  UserKeys keys;
};
constexpr ClusterReport kClusterReports[] = {
    {"status", "status", UserKeys::kAnywhere},
    {"members", "pd member list", UserKeys::kNone},
    {"stores", "store list", UserKeys::kNone},
    {"options", "config get", UserKeys::kNone},
    {"regions", "region list --all", UserKeys::kAnywhere},
    {"operators", "operator list", UserKeys::kInMessages},
    {"operator-history", "operator history", UserKeys::kInMessages},
    {"schedulers", "scheduler list", UserKeys::kInMessages},
    {"rules", "placement rule list", UserKeys::kAnywhere},
    {"usage", "keyspace usage", UserKeys::kNone},
    {"gc", "gc status", UserKeys::kAnywhere}};

struct ServerPage {
  const char* name;
  const char* file;
  UserKeys keys;
};
// The stacks come first, before the other pages disturb the server.
constexpr ServerPage kServerPages[] = {{"stacks", "stacks.txt", UserKeys::kNone},
                                       {"profile", "cpu.pprof", UserKeys::kNone},
                                       {"heap", "heap.pprof", UserKeys::kNone},
                                       {"config", "options.json", UserKeys::kNone},
                                       {"metrics", "metrics.txt", UserKeys::kNone},
                                       {"region-metrics", "region-metrics.txt", UserKeys::kNone},
                                       {"regions", "regions.json", UserKeys::kAnywhere},
                                       {"log", "log.txt", UserKeys::kInMessages}};

void RedactStrings(Json& json) {
  if (json.is_string()) json = Redacted(json.get<std::string>());
  if (!json.is_structured()) return;
  for (Json& part : json) RedactStrings(part);
}

// A PD that does not redact logs "audit: WHO: ACTION: CHANGES", and changes have keys in any form.
std::string_view WithoutAuditedChanges(std::string_view line) {
  size_t end = line.find(" audit: ");
  for (int colons = 0; colons < 3 && end != line.npos; ++colons) end = line.find(": ", end + 1);
  return line.substr(0, end);
}

// These are not in a form that Redacted knows.
void HideKeysAndJobErrors(toolkit::ClusterState& state) {
  for (toolkit::HotKey& key : state.hot_keys) key.user_key = "?";
  if (!state.backups.has_value()) return;
  backup::v1::Jobs& jobs = *state.backups->mutable_jobs();
  for (backup::v1::ScheduleState& one : *jobs.mutable_schedules()) {
    if (!one.last_run().error().empty()) one.mutable_last_run()->set_error("?");
    if (one.has_last_log_failure()) one.mutable_last_log_failure()->set_error("?");
  }
  for (backup::v1::Mirror& mirror : *jobs.mutable_mirrors()) {
    for (std::string& text : *mirror.mutable_troubles()) text = text.substr(0, text.find(": "));
  }
}

std::string RedactedLines(const std::string& text) {
  std::string result;
  for (const absl::string_view line : absl::StrSplit(text, '\n', absl::SkipEmpty()))
    result += Redacted(WithoutAuditedChanges(FromAbsl(line))) + "\n";
  return result;
}

// A name in the bundle, also of a server whose name or address has other characters.
std::string FolderOf(const ServerVitals& server) {
  std::string name = server.name.substr(0, 70);
  for (char& c : name) c = absl::ascii_isalnum(c) || c == '.' ? absl::ascii_tolower(c) : '-';
  return "servers/" + name + "/";
}

void AddAddress(std::vector<ServerVitals>& servers, std::string address) {
  address = pdclient::StripScheme(address);
  if (std::ranges::count(servers, address, &ServerVitals::address) == 0)
    servers.push_back({address, address});
}

// Without a leader of PD, each member that runs still lists the servers in its own replica.
std::vector<ServerVitals> FindServers(CommandContext& context,
                                      const absl::StatusOr<toolkit::ClusterState>& state,
                                      const std::vector<std::string>& further) {
  std::vector<ServerVitals> servers;
  if (state.ok()) {
    servers = toolkit::ListServers(*state);
  } else {
    debug::v1::GetPageRequest request;
    request.set_name("servers");
    std::deque<pdclient::Waiter<debug::v1::Page>> answers;
    for (const std::string& address : context.client_options.pd_addresses) {
      AddAddress(servers, address);
      context.session.probe().GetPage(pdclient::StripScheme(address), request,
                                      answers.emplace_back().callback());
    }
    for (auto& answer : answers) {
      const std::string lines = answer.Wait().value_or(debug::v1::Page()).body();
      for (const absl::string_view line : absl::StrSplit(lines, '\n', absl::SkipEmpty()))
        AddAddress(servers, std::string(line));
    }
  }
  for (const std::string& address : further) AddAddress(servers, address);
  return servers;
}

// The regions without their boundaries.
Json RegionsWithoutKeys(const toolkit::ClusterState& state) {
  Json list = Json::array();
  for (const pdpb::Region& region : state.regions) {
    Json& json = list.emplace_back(Json{{"id", region.region().id()},
                                        {"leader_store", region.leader().store_id()},
                                        {"stores", Json::array()}});
    for (const metapb::Peer& peer : region.region().peers())
      json["stores"].push_back(peer.store_id());
    const auto figures = state.figures.find(region.region().id());
    if (figures == state.figures.end()) continue;
    json["approximate_bytes"] = figures->second.approximate_bytes();
    json["read_keys_per_second"] = figures->second.read_keys_per_second();
    json["written_keys_per_second"] = figures->second.written_keys_per_second();
  }
  return {{"regions", std::move(list)}};
}

class BundleCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("file", path_, "The .tar.gz file to write; default: flotilla-bundle-TIME.tar.gz")
        ->type_name(kFileType);
    auto* const redact = app.add_flag("--redact", "Leave out the keys of users; the default");
    app.add_flag_callback(
           "--with-keys", [this] { redacts_ = false; },
           "Include keys of users, such as hot keys and the boundaries of regions")
        ->excludes(redact);
    TakeTime(app.add_option("--profile", profile_seconds_,
                            "Length of the CPU profiles, rounded up to seconds; 0: none"),
             0, 300)
        ->capture_default_str();
    app.add_option("--server", further_,
                   "Also collect from this address, if PD cannot list it; may be repeated")
        ->allow_extra_args(false);
    AddExamples(app, {"debug bundle", "debug bundle incident.tar.gz --with-keys --profile 30s"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const int64_t now_ms = context.clock.WallMillis();
    std::string folder = "flotilla-bundle-" + toolkit::UtcText(now_ms);
    std::erase(folder, ':');
    std::ranges::replace(folder, ' ', 'T');
    if (path_.empty()) path_ = folder + ".tar.gz";
    ASSIGN_OR_RETURN(auto output, OutputFile::Open(path_));
    context.processes.CatchInterrupts();
    BundleFile bundle(std::move(output), folder, now_ms);

    auto state = toolkit::CollectClusterState(context.session, {.max_replicas = UINT64_MAX});
    std::vector<ServerVitals> servers = FindServers(context, state, further_);
    toolkit::LoadVitals(context.session.probe(), servers);
    const auto answers = [](const ServerVitals& one) { return one.vitals.ok(); };
    if (!state.ok() && std::ranges::none_of(servers, answers)) return state.status();
    if (!state.ok()) NoteMissing("cluster/", state.status());
    const std::vector<ServerVitals> before = servers;
    RETURN_IF_ERROR(AddServers(context, servers, bundle));
    toolkit::LoadVitals(context.session.probe(), servers);
    if (state.ok()) RETURN_IF_ERROR(AddCluster(context, *state, bundle));

    Json vitals = toolkit::VitalsToJson(servers);
    if (redacts_) RedactStrings(vitals);
    bundle.Add("servers/vitals.json", toolkit::DumpJson(std::move(vitals), 2));
    const std::string summary = Summary(state, toolkit::DescribeVitals(before, servers));
    bundle.Add("summary.txt", fmt::format("Collected at {} UTC{}.\n\n{}", toolkit::UtcText(now_ms),
                                          redacts_ ? ", without the keys of users" : "", summary));
    RETURN_IF_ERROR(bundle.Commit());
    return Result{
        {{"file", path_},
         {"bytes", bundle.bytes()},
         {"complete", missing_.empty()},
         {"missing", missing_}},
        fmt::format("{}\nwrote {} ({})\n", summary, path_, toolkit::HumanBytes(bundle.bytes())),
        missing_.empty() ? ExitCode::kOk : ExitCode::kUnhealthy};
  }

  // All servers are asked for a page at once, so their profiles are of the same seconds.
  absl::Status AddServers(CommandContext& context, const std::vector<ServerVitals>& servers,
                          BundleFile& bundle) {
    std::vector<const ServerVitals*> running;
    for (const ServerVitals& server : servers) {
      server.vitals.ok() ? running.push_back(&server)
                         : NoteMissing(FolderOf(server), server.vitals.status());
    }
    ProgressBar progress(context.console, context.clock, "pages", std::size(kServerPages));
    uint64_t pages = 0;
    for (const ServerPage& page : kServerPages) {
      if (context.processes.Pause({}))
        return absl::CancelledError("interrupted; no file was written");
      progress.Update(pages, pages);
      ++pages;
      debug::v1::GetPageRequest request;
      request.set_name(page.name);
      const bool is_profile = request.name() == "profile";
      if (is_profile) request.set_seconds(static_cast<uint32_t>(std::ceil(profile_seconds_)));
      if ((is_profile && request.seconds() == 0) || (redacts_ && page.keys == UserKeys::kAnywhere))
        continue;
      std::deque<pdclient::Waiter<debug::v1::Page>> answers(running.size());
      for (size_t i = 0; i < running.size(); ++i)
        context.session.probe().GetPage(running[i]->address, request, answers[i].callback());
      for (size_t i = 0; i < running.size(); ++i) {
        const absl::StatusOr<debug::v1::Page> answer = answers[i].Wait();
        const std::string file = FolderOf(*running[i]) + page.file;
        if (answer.ok()) {
          bundle.Add(file, redacts_ && page.keys == UserKeys::kInMessages
                               ? RedactedLines(answer->body())
                               : answer->body());
        } else if (!absl::IsNotFound(answer.status())) {
          NoteMissing(file, answer.status());
        }
      }
    }
    progress.Finish(pages);
    return absl::OkStatus();
  }

  absl::Status AddCluster(CommandContext& context, const toolkit::ClusterState& state,
                          BundleFile& bundle) {
    if (redacts_)
      bundle.Add("cluster/regions.json", toolkit::DumpJson(RegionsWithoutKeys(state), 2));
    for (const ClusterReport& report : kClusterReports) {
      if (context.processes.Pause({}))
        return absl::CancelledError("interrupted; no file was written");
      if (redacts_ && report.keys == UserKeys::kAnywhere) continue;
      const std::string file = fmt::format("cluster/{}.json", report.file);
      absl::StatusOr<Json> json = OutputOf(context, report.command);
      if (!json.ok()) {
        NoteMissing(file, json.status());
        continue;
      }
      if (redacts_ && report.keys == UserKeys::kInMessages) RedactStrings(*json);
      bundle.Add(file, toolkit::DumpJson(*std::move(json), 2));
    }
    return absl::OkStatus();
  }

  static absl::StatusOr<Json> OutputOf(CommandContext& context, const char* command) {
    std::vector<std::string> line = absl::StrSplit(command, ' ');
    line.emplace_back("--json");
    std::stringbuf out;
    std::stringbuf err;
    std::streambuf* const usual_out = context.console.out.rdbuf(&out);
    std::streambuf* const usual_err = context.console.err.rdbuf(&err);
    const ExitCode code = context.run(line);
    context.console.out.rdbuf(usual_out);
    context.console.err.rdbuf(usual_err);
    if (code == ExitCode::kOk || code == ExitCode::kUnhealthy) return toolkit::ParseJson(out.str());
    return absl::UnavailableError(absl::StripAsciiWhitespace(err.str()));
  }

  std::string Summary(absl::StatusOr<toolkit::ClusterState>& state,
                      const std::string& vitals) const {
    std::string text;
    if (state.ok()) {
      if (redacts_) HideKeysAndJobErrors(*state);
      for (const std::string& problem : toolkit::FindProblems(*state))
        text += FormatLine("! {}", problem);
      for (const std::string& note : toolkit::FindNotes(*state))
        text += FormatLine("note: {}", note);
    }
    if (redacts_) text = RedactedLines(text);
    text += (text.empty() ? "" : "\n") + (redacts_ ? RedactedLines(vitals) : vitals);
    if (!missing_.empty())
      text += fmt::format("\nThe bundle lacks:\n  {}\n", fmt::join(missing_, "\n  "));
    return text;
  }

  void NoteMissing(const std::string& file, const absl::Status& why) {
    const std::string_view message = FromAbsl(why.message());
    missing_.push_back(fmt::format("{}: {}", file, redacts_ ? Redacted(message) : message));
  }

  std::string path_;
  bool redacts_ = true;
  double profile_seconds_ = 5;
  std::vector<std::string> further_;
  std::vector<std::string> missing_;
};

class ServersCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const auto state, toolkit::LoadServers(*admin));
    std::vector<ServerVitals> servers = toolkit::ListServers(state);
    toolkit::LoadVitals(context.session.probe(), servers);
    const std::vector<ServerVitals> before = servers;
    if (!context.console.json) {
      if (context.processes.Pause(std::chrono::seconds(1)))
        return absl::CancelledError("interrupted");
      toolkit::LoadVitals(context.session.probe(), servers);
    }
    const bool all_answer =
        std::ranges::all_of(servers, [](const auto& one) { return one.vitals.ok(); });
    std::string text;
    for (const auto& finding : state.health.findings()) text += FormatLine("! {}", finding.text());
    text += (text.empty() ? "" : "\n") + toolkit::DescribeVitals(before, servers);
    return Result{{{"servers", toolkit::VitalsToJson(servers)}},
                  std::move(text),
                  all_answer ? ExitCode::kOk : ExitCode::kUnhealthy};
  }
};

}  // namespace

void DeclareDebugCommands(CommandTree& tree) {
  CLI::App& debug =
      tree.AddGroup(tree.root(), "debug", "Finding out why a cluster is slow or fails");
  tree.Add<BundleCommand>(
      debug, "bundle",
      "Collect logs, options, metrics, regions, stacks and profiles into one file");
  tree.Add<ServersCommand>(debug, "servers",
                           "Show CPU, memory, disk and the slowest recent requests of each server");
}

}  // namespace flotilla::cli
