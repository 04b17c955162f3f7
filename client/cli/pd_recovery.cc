#include "client/cli/pd_recovery.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "client/cli/option_values.h"
#include "client/cli/progress.h"
#include "client/cli/table.h"
#include "client/partitioning.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

constexpr env::Duration kRecoveryPause = std::chrono::milliseconds(500);
constexpr int kTimestampLogicalBits = 18;
// Milliseconds have 13 digits until the year 2286; timestamps have 18.
constexpr int64_t kMostMilliseconds = 10'000'000'000'000;
constexpr int64_t kFarthestMs = int64_t{366} * 24 * 3600 * 1000;

// A later state is better, and of the same one a disk, which knows the regions as well.
auto WorthOf(const PdRecovery::Candidate& candidate) {
  const pdrecovery::v1::PlanResponse& plan = candidate.plan;
  const pdrecovery::v1::Position& position = plan.position();
  return std::tuple(position.recovered_at_ms(), position.term(), position.index(),
                    plan.source() == pdrecovery::v1::PlanResponse::DISK, !plan.is_unused());
}

bool IsLeader(const PdRecovery::Candidate& candidate) {
  const pdrecovery::v1::PlanResponse& plan = candidate.plan;
  return !plan.leader().empty() && plan.leader() == plan.member().name();
}

}  // namespace

absl::Status PdRecovery::AskAll() {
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

absl::Status PdRecovery::Look(env::Duration patience) {
  const env::Instant end = context_.clock.Now() + patience;
  StatusLine line(context_.console);
  while (true) {
    const absl::Status asked = AskAll();
    if (asked.ok()) {
      // One that leads speaks for all. Others may not have noticed yet that their leader is gone.
      const auto led = std::find_if(candidates_.begin(), candidates_.end(), IsLeader);
      if (led != candidates_.end()) std::iter_swap(led, candidates_.begin());
      if (led != candidates_.end() || !best().plan.is_temporary()) return absl::OkStatus();
    }
    line.Show(fmt::format("waiting: {}",
                          FromAbsl(asked.ok() ? ToAbsl(best().plan.refusal()) : asked.message())));
    if (context_.clock.Now() >= end) return asked;
    if (context_.processes.Pause(kRecoveryPause)) return absl::CancelledError("interrupted");
  }
}

absl::Status PdRecovery::AwaitLeader(env::Instant end) {
  client::ClientOptions options = context_.client_options;
  options.pd_addresses = {best().address};
  options.connect_timeout = std::chrono::seconds(2);
  absl::Status status;
  while (context_.clock.Now() < end) {
    const std::unique_ptr<Session> session = context_.open_session(options);
    const auto admin = session->admin();
    status = admin.status();
    // An unused member leads a cluster of its own until it restarts.
    if (status.ok() && (*admin)->cluster_id() != best().plan.cluster_id()) {
      status = absl::UnavailableError("it has not restarted yet");
    }
    if (status.ok()) status = (*admin)->pd_members().List().status();
    if (status.ok()) return status;
    if (context_.processes.Pause(kRecoveryPause)) return absl::CancelledError("interrupted");
  }
  return absl::DeadlineExceededError(
      fmt::format("{} at {} does not lead PD yet: see its log. Last answer: {}",
                  best().plan.member().name(), best().address, FromAbsl(status.message())));
}

absl::Status PdRecovery::Apply(env::Duration patience) {
  pdrecovery::v1::ApplyRequest request;
  *request.mutable_plan() = request_;
  RETURN_IF_ERROR(context_.session.probe().ApplyPdRecovery(best().address, request));
  RETURN_IF_ERROR(AwaitLeader(context_.clock.Now() + patience));
  request.set_rejoin(true);
  for (const Candidate& other : others()) {
    const absl::Status told = context_.session.probe().ApplyPdRecovery(other.address, request);
    if (told.ok()) continue;
    context_.console.err << fmt::format(
        "flotilla: {} at {} did not take the order to join: {}. Empty its data directory and start "
        "it again\n",
        other.plan.member().name(), other.address, FromAbsl(told.message()));
  }
  return absl::OkStatus();
}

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
  absl::Time time;
  std::string error;
  if (text == "now") {
    ms = now_ms;
  } else if (absl::SimpleAtoi(text, &ms)) {
    if (ms >= kMostMilliseconds) ms = (ms >> kTimestampLogicalBits) + 1;
  } else if (absl::ParseTime(absl::RFC3339_full, text, &time, &error)) {
    ms = absl::ToUnixMillis(time);
  } else {
    return absl::InvalidArgumentError(
        fmt::format("--timestamps-above: \"{}\" is neither \"now\" nor a time such as "
                    "2026-05-01T12:00:00Z nor a timestamp",
                    text));
  }
  if (ms > 0 && ms <= now_ms + kFarthestMs) return ms;
  return absl::InvalidArgumentError(fmt::format(
      "--timestamps-above: \"{}\" is {} UTC, should be between 1970 and a year from now", text,
      UtcText(ms)));
}

}  // namespace flotilla::cli
