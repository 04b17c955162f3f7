// `flotilla status`: what a cluster reports of itself, at a glance, once or again and again.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cli/admin/cluster_wait.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/ask_each.h"
#include "client/toolkit/availability.h"
#include "client/toolkit/feed_text.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

// While it watches a cluster that does not answer, Ctrl-C waits for the present question.
constexpr std::chrono::seconds kLongestQuestion{3};

// Between the looks that tell an outage from an election or a network fault of this host.
constexpr std::chrono::milliseconds kSettlePause{500};
constexpr std::chrono::seconds kLongestSettling{4};

constexpr std::string_view kHome = "\x1b[H";
constexpr std::string_view kEraseLine = "\x1b[K";
constexpr std::string_view kEraseBelow = "\x1b[J";

// The first `columns` characters of UTF-8, or fewer.
std::string_view Clip(std::string_view line, int columns) {
  size_t end = 0;
  for (int left = columns; end < line.size(); ++end) {
    const bool begins_character = (static_cast<unsigned char>(line[end]) & 0xc0) != 0x80;
    if (begins_character && left-- == 0) break;
  }
  return line.substr(0, end);
}

// A text that is shown again and again: in place on a terminal, one below the other elsewhere.
//
// On a terminal each line is overwritten and its rest erased, so that nothing blinks as it would if
// the screen were cleared. Rows that do not fit are replaced by a notice: a terminal that scrolls
// could not be overwritten.
class LiveView {
 public:
  // Both must outlive the view.
  LiveView(const Console* console, ProcessControl* processes)
      : console_(console), processes_(processes) {}

  // `text` is of whole lines. False: the output is closed or full.
  bool Show(std::string_view text) {
    std::string frame;
    if (!console_->out_is_terminal) {
      if (has_shown_ && !console_->json) frame = "\n";
      frame += text;
    } else {
      const TerminalSize size = processes_->SizeOfTerminal();
      // What was there before the first frame scrolls away rather than being overwritten.
      if (!has_shown_) frame += std::string(static_cast<size_t>(size.rows), '\n');
      frame += kHome;
      // The last row stays free: the cursor rests there.
      for (int row = 1; row < size.rows && !text.empty(); ++row) {
        const size_t line_end = text.find('\n');
        const bool is_last_line = line_end == text.npos || line_end + 1 == text.size();
        if (row + 1 == size.rows && !is_last_line) text = "(more lines do not fit)";
        // A line that is too long wraps to the next row.
        const std::string_view part = Clip(text.substr(0, text.find('\n')), size.columns);
        text.remove_prefix(part.size());
        frame += part;
        frame += kEraseLine;
        frame += '\n';
        if (text.starts_with('\n')) text.remove_prefix(1);
      }
      frame += kEraseBelow;
    }
    has_shown_ = true;
    console_->out << frame << std::flush;
    return console_->out.good();
  }

 private:
  const Console* const console_;
  ProcessControl* const processes_;
  bool has_shown_ = false;
};

Result DescribeMembers(const toolkit::ClusterState& state) {
  Json list = Json::array();
  toolkit::Table table({"MEMBER", "ADDRESS", "ROLE", "HEALTH", "VERSION"});
  for (const auto& [member, address, release, is_leader, health] : state.members) {
    list.push_back({{"name", member.name()},
                    {"address", address},
                    {"is_leader", is_leader},
                    {"version", member.binary_version()},
                    {"healthy", health.ok()}});
    toolkit::AddUint64(list.back(), "id", member.member_id());
    if (!release.empty()) list.back()["release"] = release;
    table.AddRow({member.name(), address, is_leader ? "leader" : "follower",
                  toolkit::HealthText(health),
                  toolkit::VersionText(release, member.binary_version())});
  }
  return {std::move(list), table.Take()};
}

std::string StoresText(const toolkit::ClusterState& state) {
  toolkit::Table table(
      {">STORE", "ADDRESS", "STATE", "HEALTH", ">PEERS", ">LEADERS", ">HEARD", "VERSION"});
  for (const toolkit::StoreState& store : state.stores) {
    table.AddRow(
        {std::to_string(store.store.id()), store.store.address(), toolkit::StateText(store),
         toolkit::HealthText(store.health), std::to_string(store.peers),
         std::to_string(store.leaders),
         store.silent_ms < 0 ? "never" : toolkit::HumanSeconds(store.silent_ms / 1000) + " ago",
         toolkit::VersionText(toolkit::ReleaseOf(store.store), store.store.version())});
  }
  return table.Take();
}

// Adds the stores' own view of their regions. PD was asked for `state` at `asked_at`.
void ObserveStores(const CommandContext& context, Session& session, toolkit::OutageWatch& watch,
                   toolkit::ClusterState& state, env::Instant asked_at) {
  inspection::v1::GetLoadRequest request;
  request.set_with_regions(true);
  const auto loads = toolkit::AskEach<absl::StatusOr<inspection::v1::GetLoadResponse>>(
      state.stores, [&](const toolkit::StoreState& store, auto done) {
        if (!store.health.ok()) return std::move(done)(store.health);
        session.probe().GetLoad(store.store.address(), request, std::move(done));
      });
  for (size_t i = 0; i < loads.size(); ++i) watch.OnLoad(state.stores[i].store.id(), loads[i]);
  watch.Observe(state, asked_at, context.clock.Now());
}

toolkit::Outage OutageOf(const CommandContext& context, Session& session,
                         const toolkit::ClusterState& state) {
  toolkit::Outage outage = toolkit::FindOutage(state, {});
  const absl::StatusOr<client::Admin*> admin = session.admin();
  if (outage.regions() == 0 || !admin.ok()) return outage;
  const bool has_keyspaces = context.client_options.api_version == client::ApiVersion::kV2;
  const absl::StatusOr<toolkit::KeySpaces> spaces =
      toolkit::LoadKeySpaces(**admin, has_keyspaces, state.regions);
  if (spaces.ok()) return toolkit::FindOutage(state, *spaces);
  outage.has_more_ranges = true;
  return outage;
}

std::string OutageText(const toolkit::Outage& outage, size_t all_regions) {
  if (outage.regions() == 0) return "";
  std::string text = FormatLine("Unavailable: no reads or writes in {} of {}", outage.regions(),
                                toolkit::Counted(all_regions, "region"));
  for (const toolkit::KeySpaces::Range& range : outage.ranges) text += "  " + range.ToText() + "\n";
  if (outage.has_more_ranges) text += "  and more: `flotilla region list --all` has all ranges\n";
  if (!outage.no_quorum.empty()) {
    text += FormatLine("Restart store{} {}. Only if their disks are lost, use `flotilla recover`.",
                       outage.stores.size() == 1 ? "" : "s", fmt::join(outage.stores, ", "));
  }
  if (!outage.no_leader.empty()) {
    text +=
        FormatLine("Check the network between the stores of region {}, and their logs and disks.",
                   outage.no_leader.front());
  }
  return text + "\n";
}

Result DescribeCluster(const toolkit::ClusterState& state, const toolkit::Outage& outage) {
  const std::vector<std::string> problems = toolkit::FindProblems(state);
  const std::vector<std::string> notes = toolkit::FindNotes(state);
  auto [members, members_text, code, complaint] = DescribeMembers(state);
  Json json{{"healthy", problems.empty()},
            {"available", outage.regions() == 0},
            {"cluster_version", state.version},
            {"members", std::move(members)},
            {"stores", toolkit::StoresToJson(state)},
            {"regions", state.CountRegions()},
            {"hot_keys", toolkit::HotKeysToJson(state.hot_keys)},
            {"unavailable", toolkit::OutageToJson(outage)},
            {"problems", problems},
            {"notes", notes}};
  toolkit::AddUint64(json, "cluster_id", state.cluster_id);
  std::string text = fmt::format("cluster {}: {}, {}, {}, version {}\n\n{}\n{}\n", state.cluster_id,
                                 toolkit::Counted(state.members.size(), "PD member"),
                                 toolkit::Counted(state.stores.size(), "store"),
                                 toolkit::Counted(state.CountRegions(), "region"), state.version,
                                 members_text, StoresText(state));
  text += OutageText(outage, state.CountRegions());
  if (state.backups) {
    Json jobs = toolkit::JobsToJson(*state.backups);
    for (const char* name : {"last_backup", "mirrors", "mirrored_to"}) json[name] = jobs[name];
    text += toolkit::LastBackupText(*state.backups) + "\n" + toolkit::MirrorsText(*state.backups);
  }
  if (problems.empty()) text += "all is well\n";
  for (const std::string& problem : problems) text += FormatLine("! {}", problem);
  for (const std::string& note : notes) text += FormatLine("note: {}", note);
  return {std::move(json), std::move(text),
          problems.empty() ? ExitCode::kOk : ExitCode::kUnhealthy};
}

class StatusCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    auto* watch = app.add_flag("--watch,-w", watch_, "Refresh the output until Ctrl-C");
    TakeTime(app.add_option("--interval", interval_seconds_, "With --watch: refresh interval"), 0.1,
             3600)
        ->needs(watch)
        ->capture_default_str();
    AddExamples(app, {"status", "status --watch --interval 5", "status --watch --json"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (watch_) return Watch(context);
    ASSIGN_OR_RETURN(toolkit::ClusterState state, AwaitClusterState(context));
    const env::Instant begun = context.clock.Now();
    toolkit::OutageWatch watch;
    ObserveStores(context, context.session, watch, state, begun);
    while (!watch.is_settled() && context.clock.Now() - begun < kLongestSettling &&
           !context.processes.Pause(kSettlePause)) {
      const env::Instant asked_at = context.clock.Now();
      ASSIGN_OR_RETURN(state, toolkit::CollectClusterState(context.session, watch.NextScope()));
      ObserveStores(context, context.session, watch, state, asked_at);
    }
    return DescribeCluster(state, OutageOf(context, context.session, state));
  }

  // Errors are shown like any other state, because they may be transient.
  Result Watch(CommandContext& context) const {
    context.processes.CatchInterrupts();
    client::ClientOptions options = context.client_options;
    options.timeout = std::min<std::chrono::milliseconds>(options.timeout, kLongestQuestion);
    options.connect_timeout = std::min(options.connect_timeout, options.timeout);
    const std::unique_ptr<Session> session = context.open_session(options);
    LiveView view(&context.console, &context.processes);
    const std::chrono::milliseconds pause = ToMillis(interval_seconds_);
    toolkit::OutageWatch watch;
    while (view.Show(Look(context, *session, watch))) {
      if (context.processes.Pause(pause)) return {};
    }
    return {{}, "", ExitCode::kFailed};
  }

  std::string Look(const CommandContext& context, Session& session,
                   toolkit::OutageWatch& watch) const {
    const env::Instant asked_at = context.clock.Now();
    const int64_t now_ms = context.clock.WallMillis();
    auto state = toolkit::CollectClusterState(session, watch.NextScope());
    if (state.ok()) ObserveStores(context, session, watch, *state, asked_at);
    const std::string error(FromAbsl(state.status().message()));
    Result look = state.ok()
                      ? DescribeCluster(*state, OutageOf(context, session, *state))
                      : Result{{{"healthy", false}, {"error", error}}, FormatLine("! {}", error)};
    look.json["at_ms"] = now_ms;
    if (context.console.json) return toolkit::DumpJson(std::move(look.json)) + "\n";
    const std::string how = context.console.out_is_terminal
                                ? fmt::format(", every {:g} s; Ctrl-C ends it", interval_seconds_)
                                : "";
    return fmt::format("{} UTC{}\n{}", toolkit::UtcText(now_ms), how, look.text);
  }

  bool watch_ = false;
  double interval_seconds_ = 2;
};

}  // namespace

void DeclareStatusCommand(CommandTree& tree) {
  tree.Add<StatusCommand>(tree.root(), "status",
                          "Show PD members, stores and problems of the cluster");
}

}  // namespace flotilla::cli
