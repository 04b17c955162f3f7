// `flotilla audit`: who changed what in the cluster, once or as it happens.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/command.h"
#include "client/toolkit/region_facts.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using AuditLog = audit::v1::GetEntriesResponse;

constexpr std::chrono::milliseconds kAuditPollInterval{500};

toolkit::Table NewAuditTable() {
  return toolkit::Table({"TIME (UTC)", "WHO", "FROM", "WHAT", "CHANGE"});
}

std::vector<std::string> AuditRow(const audit::v1::Entry& entry) {
  std::string text;
  for (const audit::v1::Change& change : entry.changes()) {
    text += fmt::format("{}{}: ", text.empty() ? "" : "; ", change.name());
    if (entry.trail() == audit::v1::CHANGES) {
      text += (change.before().empty() ? "nothing" : change.before()) + " -> ";
    }
    text += change.after().empty() ? "nothing" : change.after();
  }
  return {toolkit::UtcText(entry.at_ms()), entry.who().empty() ? "(no TLS)" : entry.who(),
          entry.address(), entry.action() + " " + entry.subject(), std::move(text)};
}

// Another cluster or a recovered PD uses an entry's id again, but at another time.
struct SeenAuditEntry {
  // 0: there is none.
  uint64_t id = 0;
  int64_t at_ms = 0;
};

// All entries with higher ids. `seen` is the last one up to `id`.
absl::StatusOr<AuditLog> AuditLogAfter(client::Admin& admin, uint64_t id, SeenAuditEntry seen,
                                       bool must_be_seen, bool with_writes) {
  ASSIGN_OR_RETURN(AuditLog log, admin.AuditLog(0, seen.id == 0 ? id : seen.id - 1, with_writes));
  if (log.last_id() < id) {
    return absl::OutOfRangeError(
        fmt::format("the audit log ends at entry {}, before {}: this is another cluster, or PD was "
                    "recovered",
                    log.last_id(), id));
  }
  bool is_same_log = seen.id <= log.dropped_id();
  if (!log.entries().empty() && log.entries().rbegin()->id() == seen.id) {
    is_same_log = log.entries().rbegin()->at_ms() == seen.at_ms;
    log.mutable_entries()->RemoveLast();
  }
  if (!is_same_log) {
    return absl::OutOfRangeError(fmt::format(
        "the audit log has no entry {} of {}: this is another cluster, or PD was recovered",
        seen.id, toolkit::UtcText(seen.at_ms)));
  }
  // Only the advice below names an id without its time.
  if (must_be_seen && seen.id == 0 && log.dropped_id() < id) {
    return absl::FailedPreconditionError(
        "--after needs --at-ms with the at_ms of that entry, because another cluster "
        "or a recovered PD uses the same ids");
  }
  if (log.dropped_id() <= id) return log;
  return absl::OutOfRangeError(
      fmt::format("PD no longer keeps all the entries {0} to {1}. To skip them, use --after {1}",
                  id + 1, log.dropped_id()));
}

class AuditCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    auto* const limit =
        app.add_option("--limit", limit_, "Maximum number of past entries; 0: all that PD keeps")
            ->capture_default_str();
    auto* const follow = app.add_flag(
        "--follow,-f", follows_, "Print a line for each entry, the oldest first, until Ctrl-C");
    app.add_option("--after", after_, "With --follow: resume after the entry with this id")
        ->needs(follow)
        ->excludes(limit);
    app.add_option("--at-ms", at_ms_, "The at_ms of the entry that --after names")
        ->needs("--after");
    app.add_flag("--writes", with_writes_, "Also the writes of audited keyspaces");
    AddExamples(app, {"audit", "audit --limit 0 --json",
                      "audit --follow --after 812 --at-ms 1767225600000 --json"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    if (at_ms_.has_value() && after_ == 0U) return Misuse("--at-ms needs the id of an entry");
    if (follows_) return Follow(context, *admin);
    // One extra entry shows whether there are more.
    ASSIGN_OR_RETURN(AuditLog log, admin->AuditLog(limit_ == 0 ? 0 : limit_ + 1, 0, with_writes_));
    const bool has_more = limit_ != 0 && static_cast<size_t>(log.entries_size()) > limit_;
    if (has_more) log.mutable_entries()->RemoveLast();
    Json list = Json::array();
    toolkit::Table table = NewAuditTable();
    for (const audit::v1::Entry& entry : log.entries()) {
      list.push_back(toolkit::AuditEntryToJson(entry));
      table.AddRow(AuditRow(entry));
    }
    Result result{{{"entries", std::move(list)}}, table.Take()};
    if (has_more) NoteLimit(result, limit_);
    return result;
  }

  absl::StatusOr<Result> Follow(CommandContext& context, client::Admin& admin) const {
    context.processes.CatchInterrupts();
    const Console& console = context.console;
    toolkit::Table table = NewAuditTable();
    std::optional<uint64_t> last = after_;
    SeenAuditEntry seen;
    if (at_ms_.has_value()) seen = {after_.value_or(0), *at_ms_};
    bool is_waiting = false;
    bool resumes = true;
    do {
      auto log = last.has_value() ? AuditLogAfter(admin, *last, seen, resumes, with_writes_)
                                  : admin.AuditLog(limit_, 0, with_writes_);
      if (absl::IsUnavailable(log.status()) || absl::IsDeadlineExceeded(log.status())) {
        if (!std::exchange(is_waiting, true))
          console.err << FormatLine("waiting for PD: {}", FromAbsl(log.status().message()));
        continue;
      }
      RETURN_IF_ERROR(log.status());
      is_waiting = resumes = false;
      last = log->last_id();
      std::reverse(log->mutable_entries()->begin(), log->mutable_entries()->end());
      for (const audit::v1::Entry& entry : log->entries()) {
        seen = {entry.id(), entry.at_ms()};
        if (console.json) {
          console.out << toolkit::DumpJson(toolkit::AuditEntryToJson(entry)) << "\n";
        } else {
          table.AddRow(AuditRow(entry));
        }
      }
      if (!console.json) console.out << table.Take();
      console.out.flush();
      RETURN_IF_ERROR(console.CheckOutput());
    } while (!context.processes.Pause(kAuditPollInterval));
    return Result{};
  }

  size_t limit_ = 50;
  bool follows_ = false;
  bool with_writes_ = false;
  std::optional<uint64_t> after_;
  std::optional<int64_t> at_ms_;
};

}  // namespace

void DeclareAuditCommand(CommandTree& tree) {
  tree.Add<AuditCommand>(
      tree.root(), "audit",
      "List administrative changes, refusals and destructive calls, with their callers");
}

}  // namespace flotilla::cli
