// `flotilla encryption`: the keys of the servers' disks.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "client/cli/command.h"
#include "client/toolkit/encryption_report.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using EncryptionChange = encryption::v1::ChangeRequest;
using EncryptionStatus = encryption::v1::Status;

absl::StatusOr<toolkit::ClusterState> ServersToAsk(CommandContext& context) {
  ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
  return toolkit::LoadServersAndBackups(*admin);
}

void AddKeyRows(const std::string& server, const EncryptionStatus& status, toolkit::Table& table) {
  std::vector<std::string> head = {
      server,
      fmt::format("{}{}", toolkit::StateText(status), status.is_retiring() ? ", retiring" : ""),
      status.master_key()};
  const auto add = [&](const std::string& key, const std::string& created,
                       const std::string& size) {
    table.AddRow({head[0], head[1], head[2], key, created, size});
    head.assign(head.size(), "");
  };
  for (auto key = status.data_keys().rbegin(); key != status.data_keys().rend(); ++key) {
    add(fmt::format("{:016x}{}", key->id(), key->is_current() ? " (current)" : ""),
        toolkit::UtcText(key->created_ms()), toolkit::HumanBytes(key->bytes()));
  }
  if (status.plain_bytes() > 0) add("not encrypted", "", toolkit::HumanBytes(status.plain_bytes()));
  if (!head[0].empty()) add("", "", "");
}

// It fails if any server has.
Result DescribeEncryption(const toolkit::EncryptionReport& report,
                          const toolkit::ClusterState& state) {
  Result result{toolkit::EncryptionToJson(report, state), ""};
  toolkit::Table table({"SERVER", "STATE", "MASTER KEY", "DATA KEY", "CREATED (UTC)", ">SIZE"});
  std::vector<std::string> failures;
  for (const auto& [name, address, status] : report) {
    if (status.ok()) {
      AddKeyRows(name, *status, table);
      continue;
    }
    failures.push_back(
        fmt::format("{} at {}: {}", name, address, FromAbsl(status.status().message())));
    const bool is_outage =
        absl::IsUnavailable(status.status()) || absl::IsDeadlineExceeded(status.status());
    if (result.code != ExitCode::kFailed)
      result.code = is_outage ? ExitCode::kUnavailable : ExitCode::kFailed;
  }
  if (failures.size() < report.size()) result.text = table.Take();
  for (const std::string& warning : toolkit::EncryptionWarnings(report, state)) {
    result.text += FormatLine("note: {}", warning);
  }
  result.complaint = fmt::format("{}", fmt::join(failures, "\n"));
  return result;
}

class EncryptionStatusCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const toolkit::ClusterState state, ServersToAsk(context));
    return DescribeEncryption(
        toolkit::GetEncryption(context.session.probe(), state, /*measures=*/true), state);
  }
};

class KeyChangeCommand final : public ResultCommand {
 public:
  explicit KeyChangeCommand(EncryptionChange::Action action) : action_(action) {}

 private:
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const toolkit::ClusterState state, ServersToAsk(context));
    return DescribeEncryption(toolkit::ChangeEncryption(context.session.probe(), state, action_),
                              state);
  }

  const EncryptionChange::Action action_;
};

class RetireCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_flag("--no-wait", no_wait_,
                 "Only start it; `flotilla encryption status` shows what is left");
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    constexpr std::chrono::milliseconds kPause{500};
    constexpr std::chrono::seconds kProgressInterval{5};
    // A server that restarts forgets the request, so each look repeats it.
    for (env::Instant next_progress = context.clock.Now() + kProgressInterval;;) {
      ASSIGN_OR_RETURN(const toolkit::ClusterState state, ServersToAsk(context));
      const toolkit::EncryptionReport report =
          toolkit::ChangeEncryption(context.session.probe(), state, EncryptionChange::RETIRE);
      uint64_t bytes = 0;
      size_t busy = 0;
      bool has_problems = false;
      for (const toolkit::ServerEncryption& server : report) {
        if (!server.status.ok() || !server.status->is_retiring()) continue;
        ++busy;
        bytes += toolkit::BytesToRetire(*server.status);
        has_problems |= !server.status->problems().empty();
      }
      if (busy == 0 || no_wait_) return Conclude(DescribeEncryption(report, state), report, busy);
      if (context.clock.Now() >= next_progress) {
        next_progress = context.clock.Now() + kProgressInterval;
        context.console.err << FormatLine(
            "flotilla: {} left on {}{}", toolkit::HumanBytes(bytes),
            toolkit::Counted(busy, "server"),
            has_problems ? "; `flotilla encryption status` shows a problem" : "");
      }
      if (context.processes.Pause(kPause)) {
        return absl::CancelledError("interrupted; the servers continue in the background");
      }
    }
  }

  static Result Conclude(Result result, const toolkit::EncryptionReport& report, size_t busy) {
    result.json["is_complete"] = false;
    if (result.code != ExitCode::kOk || busy > 0) return result;
    const auto on = static_cast<size_t>(std::ranges::count_if(
        report, [](const auto& server) { return server.status->state() == EncryptionStatus::ON; }));
    if (on > 0 && on < report.size()) {
      result.code = ExitCode::kFailed;
      result.complaint = "the servers with a master key are done, but the others do not encrypt";
      return result;
    }
    result.json["is_complete"] = true;
    result.text += on > 0 ? "nothing is left: all files have their server's current data key\n"
                          : "nothing is encrypted, and no server needs a master key\n";
    return result;
  }

  bool no_wait_ = false;
};

}  // namespace

void DeclareEncryptionCommands(CommandTree& tree) {
  CLI::App& group = tree.AddGroup(tree.root(), "encryption", "Encryption of the servers' disks");
  tree.Add<EncryptionStatusCommand>(group, "status",
                                    "Show the keys of each server, and the size of their files");
  tree.Add<KeyChangeCommand>(group, "rotate", "Give each server a new data key for its new files",
                             EncryptionChange::ROTATE);
  tree.Add<KeyChangeCommand>(group, "reload",
                             "Have each server change to the master key that its source has now",
                             EncryptionChange::RELOAD);
  tree.Add<RetireCommand>(
      group, "retire",
      "Rewrite all files that are plain or have an old data key, and wait for that");
}

}  // namespace flotilla::cli
