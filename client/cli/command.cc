#include "client/cli/command.h"

#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <chrono>

#include "client/cli/option_values.h"
#include "client/sdk/range/range_source.h"
#include "common/base/abridged.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

// Some things are done in a moment, others take an hour.
constexpr env::Duration kFirstPause = std::chrono::milliseconds(50);
constexpr env::Duration kLongestPause = std::chrono::milliseconds(500);
constexpr double kMaxSeconds = 30 * 24 * 3600;

}  // namespace

absl::StatusOr<client::RangeSource> CommandContext::range_source() const {
  if (transactional) {
    ASSIGN_OR_RETURN(client::TxnClient* const client, session.transactions());
    return client::RangeSource::Of(client->engine());
  }
  ASSIGN_OR_RETURN(client::RawClient* const client, session.raw());
  return client::RangeSource::Of(client->core());
}

Result Misuse(std::string what) { return {{}, "", ExitCode::kUsage, std::move(what)}; }

void NoteLimit(Result& result, uint64_t limit) {
  result.json["more"] = true;
  result.text += FormatLine("there are more than --limit {}", limit);
}

Result DescribeChanges(Json json, const std::string& subject, const std::vector<Change>& changes) {
  const auto or_nothing = [](const std::string& text) { return text.empty() ? "nothing" : text; };
  Json list = Json::array();
  std::string text;
  for (const auto& [name, before, after] : changes) {
    if (before == after) continue;
    list.push_back({{"name", name}, {"before", before}, {"after", after}});
    text +=
        FormatLine("{}: {} was {}, is {}", subject, name, or_nothing(before), or_nothing(after));
  }
  if (list.empty()) text = FormatLine("{}: nothing to change, already set", subject);
  json["changes"] = std::move(list);
  return {std::move(json), std::move(text)};
}

ExitCode Print(const Console& console, const Result& result) {
  if (!console.json) {
    console.out << result.text;
  } else if (!result.json.is_null()) {
    console.out << toolkit::DumpJson(result.json) << '\n';
  }
  if (!result.complaint.empty())
    console.err << "flotilla: " << PrintableMessage(Abridged(result.complaint)) << '\n';
  return result.code;
}

ExitCode ResultCommand::Run(CommandContext& context) {
  const Console& console = context.console;
  const absl::StatusOr<Result> result = Execute(context);
  return result.ok() ? Print(console, *result) : console.Fail(result.status());
}

CLI::App& CommandTree::AddGroup(CLI::App& parent, const std::string& name,
                                const std::string& description) {
  CLI::App* app = parent.add_subcommand(name, description);
  // Options of the whole program may stand anywhere in the line.
  app->fallthrough();
  app->require_subcommand(1);
  return *app;
}

CLI::App& CommandTree::Add(CLI::App& parent, const std::string& name,
                           const std::string& description, std::unique_ptr<Command> command) {
  CLI::App* app = parent.add_subcommand(name, description);
  app->fallthrough();
  command->Declare(*app);
  commands_[app] = std::move(command);
  return *app;
}

Command* CommandTree::Chosen() {
  const CLI::App* app = &root_;
  while (!app->get_subcommands().empty()) app = app->get_subcommands().front();
  auto it = commands_.find(app);
  return it == commands_.end() ? nullptr : it->second.get();
}

void AddExamples(CLI::App& app, const std::vector<std::string>& lines) {
  std::string text = lines.size() == 1 ? "Example:\n" : "Examples:\n";
  for (const std::string& line : lines) text += "  flotilla " + line + "\n";
  app.footer(text + "\n" + app.get_footer());
}

void Patience::Declare(CLI::App& app) {
  auto* wait = TakeTime(app.add_option("--wait", seconds_,
                                       "Maximum time to wait until it is done, such as 90s or 5m"),
                        0, kMaxSeconds)
                   ->capture_default_str();
  app.add_flag("--no-wait", no_wait_, "Return as soon as PD has started the change")
      ->excludes(wait);
}

absl::Status Patience::Await(const CommandContext& context, std::string_view unfinished,
                             const Look& look) const {
  const env::Instant end = context.clock.Now() + ToMillis(seconds_);
  env::Duration pause = kFirstPause;
  while (true) {
    const absl::StatusOr<bool> is_done = look();
    if (is_done.ok() && *is_done) return absl::OkStatus();
    if (!is_done.ok() && !absl::IsUnavailable(is_done.status()) &&
        !absl::IsDeadlineExceeded(is_done.status())) {
      return is_done.status();
    }
    if (context.clock.Now() >= end) {
      if (is_done.ok()) {
        return absl::DeadlineExceededError(
            fmt::format("{} yet; PD continues in the background", unfinished));
      }
      return absl::DeadlineExceededError(fmt::format("{} (could not be verified): {}", unfinished,
                                                     FromAbsl(is_done.status().message())));
    }
    if (context.processes.Pause(pause)) {
      return absl::CancelledError("interrupted; PD continues in the background");
    }
    pause = std::min(pause * 2, kLongestPause);
  }
}

}  // namespace flotilla::cli
