// `flotilla pd recover`: what to do when most members of PD have lost their disks.
#include "client/cli/recover/pd_recovery.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "client/cli/backup/archive_command.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/sdk/partitioning.h"
#include "client/toolkit/table.h"
#include "client/toolkit/time_text.h"
#include "common/backup/inventory.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "flotilla/pd_recovery.pb.h"

namespace flotilla::cli {
namespace {

constexpr env::Duration kRecoveryPause = std::chrono::milliseconds(500);
// Milliseconds have 13 digits until the year 2286; timestamps have 18.
constexpr int64_t kMaxMilliseconds = 10'000'000'000'000;
constexpr int64_t kFarthestMs = int64_t{366} * 24 * 3600 * 1000;

// Picks the member to recover PD from and makes the other live members rejoin. Not thread-safe.
class PdRecovery {
 public:
  struct Candidate {
    std::string address;
    pdrecovery::v1::PlanResponse plan;
  };

  // `addresses`: host:port of members; those that they know are asked as well. `context` must
  // outlive it.
  PdRecovery(CommandContext& context, std::vector<std::string> addresses,
             pdrecovery::v1::PlanRequest request)
      : context_(context), addresses_(std::move(addresses)), request_(std::move(request)) {}

  // Retries while the refusal is transient, for at most `patience`. Unavailable: no member answers.
  absl::Status Look(env::Duration patience) {
    const env::Instant end = context_.clock.Now() + patience;
    StatusLine line(context_.console);
    while (true) {
      const absl::Status asked = AskAll();
      if (asked.ok()) {
        // A leader's answer is authoritative. Followers may not have detected its loss yet.
        const auto led = std::find_if(candidates_.begin(), candidates_.end(), IsLeader);
        if (led != candidates_.end()) std::iter_swap(led, candidates_.begin());
        if (led != candidates_.end() || !best().plan.is_temporary()) return absl::OkStatus();
      }
      line.Show(fmt::format(
          "waiting: {}", FromAbsl(asked.ok() ? ToAbsl(best().plan.refusal()) : asked.message())));
      if (context_.clock.Now() >= end) return asked;
      if (context_.processes.Pause(kRecoveryPause)) return absl::CancelledError("interrupted");
    }
  }

  // The member from which the most can be recovered. REQUIRES: Look was OK.
  const Candidate& best() const { return candidates_.front(); }
  // Other members that run; they join the best one.
  std::vector<Candidate> others() const { return {candidates_.begin() + 1, candidates_.end()}; }

  // OK once the best one leads PD and the others were asked to rejoin; their failures only warn.
  absl::Status Apply(env::Duration patience) {
    pdrecovery::v1::ApplyRequest request;
    *request.mutable_plan() = request_;
    RETURN_IF_ERROR(context_.session.probe().ApplyPdRecovery(best().address, request));
    const env::Instant end = context_.clock.Now() + patience;
    RETURN_IF_ERROR(AwaitCluster(best(), "lead", end));
    request.set_rejoin(true);
    request.set_earlier_recovery_ms(best().plan.position().recovered_at_ms());
    std::vector<Candidate> unused;
    for (const Candidate& other : others()) {
      const absl::Status told = context_.session.probe().ApplyPdRecovery(other.address, request);
      if (told.ok()) {
        if (other.plan.is_unused()) unused.push_back(other);
        continue;
      }
      context_.console.err << fmt::format(
          "flotilla: {} at {} did not accept the request to rejoin: {}. Empty its data directory "
          "and start it again\n",
          other.plan.member().name(), other.address, FromAbsl(told.message()));
    }
    // Until an unused member restarts, the next command could reach that member's own cluster.
    for (const Candidate& other : unused) {
      const absl::Status follows = AwaitCluster(other, "follow", end);
      if (follows.ok()) continue;
      if (absl::IsCancelled(follows)) return follows;
      context_.console.err << fmt::format(
          "flotilla: warning: {}. If it does not join, empty its data directory and restart it\n",
          FromAbsl(follows.message()));
    }
    return absl::OkStatus();
  }

 private:
  // A later state is better; for equal states, one on disk, which also has the regions.
  static auto WorthOf(const Candidate& candidate) {
    const pdrecovery::v1::PlanResponse& plan = candidate.plan;
    const pdrecovery::v1::Position& position = plan.position();
    return std::tuple(position.recovered_at_ms(), position.term(), position.index(),
                      plan.source() == pdrecovery::v1::PlanResponse::DISK, !plan.is_unused());
  }

  static bool IsLeader(const Candidate& candidate) {
    const pdrecovery::v1::PlanResponse& plan = candidate.plan;
    return !plan.leader().empty() && plan.leader() == plan.member().name();
  }

  absl::Status AskAll() {
    candidates_.clear();
    std::set<std::string> asked;
    std::vector<std::string> to_ask = addresses_;
    std::string silence;
    while (!to_ask.empty()) {
      const std::string address = std::move(to_ask.back());
      to_ask.pop_back();
      if (!asked.insert(address).second) continue;
      auto plan = context_.session.probe().PlanPdRecovery(address, request_);
      if (!plan.ok()) {
        silence += fmt::format("{}{}: {}", silence.empty() ? "" : "; ", address,
                               FromAbsl(plan.status().message()));
        continue;
      }
      for (const auto& member : plan->given_up()) to_ask.push_back(member.address());
      candidates_.push_back({address, *std::move(plan)});
    }
    std::stable_sort(candidates_.begin(), candidates_.end(),
                     [](const auto& a, const auto& b) { return WorthOf(a) > WorthOf(b); });
    if (!candidates_.empty()) return absl::OkStatus();
    return absl::UnavailableError(
        fmt::format("no member of PD answers ({}): start one whose disk is left; if none is, start "
                    "one with an empty data directory",
                    silence));
  }

  // Waits until the recovered PD is reachable through `member`. Tries once even after `end`.
  absl::Status AwaitCluster(const Candidate& member, std::string_view verb, env::Instant end) {
    client::ClientOptions options = context_.client_options;
    options.pd_addresses = {member.address};
    options.connect_timeout = std::chrono::seconds(2);
    absl::Status status;
    while (true) {
      const std::unique_ptr<Session> session = context_.open_session(options);
      const auto admin = session->admin();
      status = admin.status();
      // An unused member leads a cluster of its own until it restarts.
      if (status.ok() && (*admin)->cluster_id() != best().plan.cluster_id()) {
        status = absl::UnavailableError("it has not restarted yet");
      }
      if (status.ok()) status = (*admin)->pd_members().List().status();
      if (status.ok()) return status;
      if (context_.clock.Now() >= end) break;
      if (context_.processes.Pause(kRecoveryPause)) return absl::CancelledError("interrupted");
    }
    return absl::DeadlineExceededError(
        fmt::format("{} at {} does not {} PD yet: see its log. Last answer: {}",
                    member.plan.member().name(), member.address, verb, FromAbsl(status.message())));
  }

  CommandContext& context_;
  const std::vector<std::string> addresses_;
  const pdrecovery::v1::PlanRequest request_;
  std::vector<Candidate> candidates_;  // The best one first.
};

using pdrecovery::v1::PlanResponse;

constexpr size_t kMaxNames = 10;

std::string SourceText(const PlanResponse& plan) {
  switch (plan.source()) {
    case PlanResponse::DISK:
      return "its own disk";
    case PlanResponse::STORE:
      return plan.is_unused() ? "the stores' copy"
                              : "the stores' copy, which is newer than its disk";
    default:
      return "the stores' reports and the arguments of this command";
  }
}

std::string KeyspacesText(const PlanResponse& plan) {
  std::vector<std::string> names;
  for (const auto& keyspace : plan.keyspaces()) names.push_back(keyspace.name());
  const size_t more = names.size() - std::min(names.size(), kMaxNames);
  names.resize(names.size() - more);
  std::string text = fmt::format("{}", fmt::join(names, ", "));
  return more == 0 ? text : fmt::format("{} and {} more", text, more);
}

// What would be done, or was.
Result Describe(const PdRecovery& recovery, bool is_applied) {
  const PlanResponse& plan = recovery.best().plan;
  std::string text = FormatLine("{} at {} would become the only PD member of cluster {}",
                                plan.member().name(), recovery.best().address, plan.cluster_id());
  text += FormatLine("  metadata:    from {}", SourceText(plan));
  if (plan.keyspaces_size() > 0) text += FormatLine("  keyspaces:   {}", KeyspacesText(plan));
  text += fmt::format("  new ids:     start at {}\n", toolkit::WithCommas(plan.limits().next_id()));
  text += fmt::format("  timestamps:  start at {} UTC\n",
                      toolkit::UtcText(plan.limits().timestamp_ms()));
  Json given_up = Json::array();
  for (const auto& member : plan.given_up()) {
    given_up.push_back({{"name", member.name()}, {"address", member.address()}});
    text += FormatLine("  to remove:   {} at {}", member.name(), member.address());
  }
  Json stores = Json::array();
  toolkit::Table table({">STORE", "ADDRESS", "HAS REPORTED"});
  for (const auto& store : plan.stores()) {
    stores.push_back(
        {{"id", store.id()}, {"address", store.address()}, {"has_reported", store.has_reported()}});
    table.AddRow({std::to_string(store.id()), store.address(),
                  !store.has_reported() ? "no"
                  : store.has_copy()    ? "yes"
                                        : "yes, without a copy of PD's metadata"});
  }
  if (!stores.empty()) text += "\n" + table.Take();
  for (const std::string& note : plan.notes()) text += "note: " + note + "\n";
  Json keyspaces = Json::array();
  for (const auto& keyspace : plan.keyspaces()) keyspaces.push_back(keyspace.name());
  Json json{{"member", plan.member().name()},
            {"address", recovery.best().address},
            {"source", plan.source() == PlanResponse::DISK    ? "disk"
                       : plan.source() == PlanResponse::STORE ? "store"
                                                              : "arguments"},
            {"may_apply", plan.refusal().empty()}};
  toolkit::AddUint64(json, "cluster_id", plan.cluster_id());
  if (!plan.refusal().empty()) json["refusal"] = plan.refusal();
  json.update({{"given_up", std::move(given_up)},
               {"stores", std::move(stores)},
               {"keyspaces", std::move(keyspaces)},
               {"notes", plan.notes()},
               {"first_id", plan.limits().next_id()},
               {"first_timestamp_ms", plan.limits().timestamp_ms()},
               {"applied", is_applied}});
  Result result{std::move(json), text};
  AddNotCarried(backup::PartsWith(&backup::ClusterPart::pd_recovery, backup::Fate::kLeftOut),
                result);
  result.text += '\n';
  return result;
}

class PdRecoverCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    auto* plan = app.add_flag("--plan", plan_, "Only print the plan; the default");
    app.add_flag("--apply", apply_,
                 "Execute the plan: one member continues alone, and the lost ones are removed")
        ->excludes(plan);
    app.add_flag("--yes", yes_, "Do not ask");
    app.add_option("--keyspace", keyspaces_,
                   "If no copy of PD's metadata is left: a keyspace as ID=NAME, or as "
                   "ID=NAME,partitioning=hash,arcs=64 if it was created that way");
    app.add_option("--timestamps-above", floor_,
                   "If no copy of PD's metadata is left: a time or timestamp after all those that "
                   "PD allocated; \"now\" if the clocks of its machines were right");
    TakeTime(app.add_option(
                 "--wait", wait_seconds_,
                 "Maximum time to wait for reports of stores, and for the recovered PD's leader"),
             0)
        ->capture_default_str();
    AddExamples(app, {"--pd 10.0.0.1:2379 pd recover", "--pd 10.0.0.1:2379 pd recover --apply"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    ASSIGN_OR_RETURN(const auto request, MakeRequest(context.clock.WallMillis()));
    const auto patience = ToMillis(wait_seconds_);
    PdRecovery recovery(context, context.client_options.pd_addresses, request);
    RETURN_IF_ERROR(recovery.Look(patience));
    Result plan = Describe(recovery, /*is_applied=*/false);
    std::string refusal = recovery.best().plan.refusal();
    const PlanResponse::Source source = recovery.best().plan.source();
    if (refusal.empty() && !keyspaces_.empty() &&
        (source == PlanResponse::DISK || source == PlanResponse::STORE)) {
      refusal = "--keyspace does not apply: a copy of PD's metadata is left, and has the keyspaces";
      plan.json.update({{"may_apply", false}, {"refusal", refusal}});
    }
    if (!apply_) {
      plan.text += refusal.empty() ? "nothing was changed; --apply does it\n"
                                   : "--apply would be refused now: " + refusal + "\n";
      return plan;
    }
    if (!refusal.empty() || !console.json) Print(console, plan);
    if (!refusal.empty()) return absl::FailedPreconditionError(refusal);
    RETURN_IF_ERROR(Confirm(console, yes_, Question(recovery)));
    RETURN_IF_ERROR(recovery.Apply(patience));
    return Report(recovery);
  }

  absl::StatusOr<pdrecovery::v1::PlanRequest> MakeRequest(int64_t now_ms) const {
    pdrecovery::v1::PlanRequest request;
    for (const std::string& text : keyspaces_) {
      ASSIGN_OR_RETURN(*request.add_keyspaces(), ParseKeyspace(text));
    }
    if (!floor_.empty()) {
      ASSIGN_OR_RETURN(const int64_t floor, ParseTimestampFloor(floor_, now_ms));
      request.set_timestamp_floor_ms(floor);
    }
    return request;
  }

  static std::string Question(const PdRecovery& recovery) {
    const PlanResponse& plan = recovery.best().plan;
    std::vector<std::string> names;
    for (const auto& member : plan.given_up()) names.push_back(member.name());
    return fmt::format(
        "{} becomes the only member of PD{}. Metadata held only by lost members is lost.",
        plan.member().name(),
        names.empty() ? "" : fmt::format("; permanently removed: {}", fmt::join(names, ", ")));
  }

  static Result Report(const PdRecovery& recovery) {
    const PlanResponse& plan = recovery.best().plan;
    std::string text =
        FormatLine("{} leads PD of cluster {}", plan.member().name(), plan.cluster_id());
    for (const PdRecovery::Candidate& other : recovery.others()) {
      text += FormatLine("{} joins it", other.plan.member().name());
    }
    text +=
        "next: start stores that have stopped; start the other members of PD with empty data "
        "directories,\nand they join by themselves. `flotilla status` shows what is missing\n";
    return {Describe(recovery, /*is_applied=*/true).json, std::move(text)};
  }

  bool plan_ = false;
  bool apply_ = false;
  bool yes_ = false;
  std::vector<std::string> keyspaces_;
  std::string floor_;
  double wait_seconds_ = 60;
};

}  // namespace

absl::StatusOr<keyspacepb::KeyspaceMeta> ParseKeyspace(const std::string& text) {
  std::vector<std::string> parts = absl::StrSplit(text, ',');
  const std::pair<std::string, std::string> id_name =
      absl::StrSplit(parts.front(), absl::MaxSplits('=', 1));
  keyspacepb::KeyspaceMeta keyspace;
  uint32_t id = 0;
  if (!absl::SimpleAtoi(id_name.first, &id) || id == 0 || id_name.second.empty()) {
    return absl::InvalidArgumentError(
        fmt::format("--keyspace: \"{}\" is not of the form ID=NAME", text));
  }
  keyspace.set_id(id);
  keyspace.set_name(id_name.second);
  parts.erase(parts.begin());
  ASSIGN_OR_RETURN(const auto config, ParseAssignments(parts));
  keyspace.mutable_config()->insert(config.begin(), config.end());
  RETURN_IF_ERROR(client::CodecOf(keyspace).status());
  return keyspace;
}

absl::StatusOr<int64_t> ParseTimestampFloor(const std::string& text, int64_t now_ms) {
  int64_t ms = 0;
  const absl::StatusOr<uint64_t> time = toolkit::ParseTime(text, now_ms, toolkit::LocalZone());
  if (absl::SimpleAtoi(text, &ms)) {
    if (ms >= kMaxMilliseconds) ms = (ms >> pdclient::kTimestampLogicalBits) + 1;
  } else if (time.ok()) {
    ms = client::UnixTimeOf(*time).count();
  } else {
    return absl::InvalidArgumentError(
        fmt::format("--timestamps-above: \"{}\" is neither \"now\" nor a time such as "
                    "2026-05-01T12:00:00Z nor a timestamp",
                    text));
  }
  if (ms > 0 && ms <= now_ms + kFarthestMs) return ms;
  return absl::InvalidArgumentError(fmt::format(
      "--timestamps-above: \"{}\" is {} UTC, should be between 1970 and a year from now", text,
      toolkit::UtcText(ms)));
}

void DeclarePdRecoverCommand(CommandTree& tree, CLI::App& pd) {
  tree.Add<PdRecoverCommand>(
      pd, "recover", "Recover PD after most of its members have permanently lost their disks");
}

}  // namespace flotilla::cli
