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
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using AuditEntries = std::vector<audit::v1::Entry>;

constexpr std::chrono::milliseconds kAuditPollInterval{500};

toolkit::Table NewAuditTable() {
  return toolkit::Table({"TIME (UTC)", "WHO", "FROM", "WHAT", "CHANGE"});
}

std::vector<std::string> AuditRow(const audit::v1::Entry& entry) {
  std::string text;
  for (const audit::v1::Change& change : entry.changes()) {
    text += fmt::format("{}{}: {} -> {}", text.empty() ? "" : "; ", change.name(),
                        change.before().empty() ? "nothing" : change.before(),
                        change.after().empty() ? "nothing" : change.after());
  }
  return {toolkit::UtcText(entry.at_ms()), entry.who().empty() ? "(no TLS)" : entry.who(),
          entry.address(), entry.action() + " " + entry.subject(), std::move(text)};
}

// All entries with higher ids, the latest first.
absl::StatusOr<AuditEntries> AuditEntriesAfter(client::Admin& admin, uint64_t id) {
  AuditEntries entries;
  for (size_t limit = 4;; limit *= 16) {
    ASSIGN_OR_RETURN(entries, admin.AuditLog(limit));
    if (entries.size() < limit || entries.back().id() - 1 <= id) break;
  }
  const uint64_t latest = entries.empty() ? 0 : entries.front().id();
  if (latest < id) {
    return absl::OutOfRangeError(
        fmt::format("the audit log ends at entry {}, before {}: this is another cluster, or PD was "
                    "recovered",
                    latest, id));
  }
  if (!entries.empty() && entries.back().id() - 1 > id) {
    return absl::OutOfRangeError(
        fmt::format("PD no longer keeps the entries {0} to {1}. To skip them, use --after {1}",
                    id + 1, entries.back().id() - 1));
  }
  std::erase_if(entries, [id](const audit::v1::Entry& entry) { return entry.id() <= id; });
  return entries;
}

class AuditCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    auto* const limit =
        app.add_option("--limit", limit_, "Maximum number of past changes; 0: all that PD keeps")
            ->capture_default_str();
    auto* const follow = app.add_flag(
        "--follow,-f", follows_, "Print a line for each change, the oldest first, until Ctrl-C");
    app.add_option("--after", after_, "With --follow: resume after the entry with this id")
        ->needs(follow)
        ->excludes(limit);
    AddExamples(app, {"audit", "audit --limit 0 --json", "audit --follow --after 812 --json"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    if (follows_) return Follow(context, *admin);
    // One extra entry shows whether there are more.
    ASSIGN_OR_RETURN(AuditEntries entries, admin->AuditLog(limit_ == 0 ? 0 : limit_ + 1));
    const bool has_more = limit_ != 0 && entries.size() > limit_;
    if (has_more) entries.resize(limit_);
    Json list = Json::array();
    toolkit::Table table = NewAuditTable();
    for (const audit::v1::Entry& entry : entries) {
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
    bool is_waiting = false;
    do {
      auto entries = last.has_value() ? AuditEntriesAfter(admin, *last) : admin.AuditLog(limit_);
      if (absl::IsUnavailable(entries.status()) || absl::IsDeadlineExceeded(entries.status())) {
        if (!std::exchange(is_waiting, true))
          console.err << "waiting for PD: " << entries.status().message() << "\n";
        continue;
      }
      RETURN_IF_ERROR(entries.status());
      is_waiting = false;
      last = entries->empty() ? last.value_or(0) : entries->front().id();
      std::ranges::reverse(*entries);
      for (const audit::v1::Entry& entry : *entries) {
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
  std::optional<uint64_t> after_;
};

}  // namespace

void DeclareAuditCommand(CommandTree& tree) {
  tree.Add<AuditCommand>(tree.root(), "audit",
                         "List administrative changes: caller, change, old and new value");
}

}  // namespace flotilla::cli
