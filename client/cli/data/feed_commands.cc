// `flotilla watch` and `flotilla feed`.
#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>

#include "client/cli/backup/archive_command.h"
#include "client/cli/option_values.h"
#include "client/feed/follow.h"
#include "client/sdk/backup_jobs.h"
#include "client/toolkit/feed_text.h"
#include "client/toolkit/table.h"
#include "client/toolkit/time_text.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using feed::v1::Event;

// 0 for an empty text.
absl::StatusOr<uint64_t> TimeArgument(const CommandContext& context, const std::string& text) {
  if (text.empty()) return uint64_t{0};
  return toolkit::ParseTime(text, context.clock.WallMillis(), toolkit::LocalZone());
}

std::string EventText(const Event& event, const Console& console) {
  std::string text = fmt::format(
      "{}\t{}\t{}", event.timestamp() == 0 ? "" : toolkit::TimestampText(event.timestamp()),
      toolkit::EventType(event), console.Text(event.key()));
  if (event.kind() == Event::DELETE_RANGE || event.kind() == Event::GAP) {
    return text + '\t' + console.Text(event.end_key());
  }
  if (event.kind() != Event::DELETE || event.has_old_value())
    text += '\t' + console.Text(event.value());
  return event.has_old_value() ? text + '\t' + console.Text(event.old_value()) : text;
}

class WatchCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    range_.Declare(app);
    auto* after = app.add_option("--after", after_,
                                 fmt::format("Begin after {}; default: now", toolkit::kTimeForms))
                      ->type_name(kTimeType);
    app.add_option("--until", until_, "End after the changes up to this time, such as `now`")
        ->type_name(kTimeType);
    app.add_option("--feed", name_, "Begin at the position of this named feed, and advance it")
        ->excludes(after);
    app.add_flag("--contents", options_.with_contents, "First print the keys as they are then");
    app.add_flag("--old-values", options_.with_old_values, "Also print the previous values");
    app.add_option(
           "--order", order_,
           "commit: all changes are in order; key: only those of each key, which is cheaper")
        ->check(CLI::IsMember({"commit", "key"}))
        ->capture_default_str();
    AddExamples(app, {"watch --transactional --prefix orders/ --json",
                      "watch --keyspace events --after '5m ago' --until now",
                      "watch --transactional --feed indexer --json"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const client::Range range, range_.Read(context.console.form));
    const absl::StatusOr<uint64_t> after = TimeArgument(context, after_);
    const absl::StatusOr<uint64_t> until = TimeArgument(context, until_);
    if (!after.ok()) return Misuse("--after: " + std::string(after.status().message()));
    if (!until.ok()) return Misuse("--until: " + std::string(until.status().message()));
    ASSIGN_OR_RETURN(const client::RangeSource source, context.range_source());
    options_.ranges = {{range.start, range.end}};
    options_.after = after_ == "now" ? 0 : *after;
    options_.by_commit = order_ == "commit";
    if (!until_.empty()) {
      // PD's time decides what has happened by now, whatever this machine's clock says.
      ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
      ASSIGN_OR_RETURN(const uint64_t now, feed::PresentPosition(admin->pd()));
      end_ = until_ == "now" ? now : *until;
      if (options_.after == 0 && name_.empty()) {
        options_.after = now;
        options_.is_own_revision = true;
      }
      if (end_ < options_.after) return Misuse("--until lies before --after, whose default is now");
      // The end is printed last, so a time becomes the position in its millisecond.
      const ClusterId cluster = admin->pd().cluster_id();
      if (feed::OriginOf(cluster, end_) == feed::Origin::kTime && until_ != std::to_string(end_))
        end_ = feed::PositionUpTo(cluster, end_);
      options_.progress_interval = std::chrono::milliseconds(500);
    }
    const SignalRestorer restorer;
    context.processes.CatchInterrupts();
    const backup::Notice notice = NoticesOn(context.console);
    bool is_interrupted = false;
    RETURN_IF_ERROR(feed::Follow(source, options_, name_, [&](feed::Batch& batch) {
      if (printed_ >= end_) return false;
      is_interrupted = context.processes.Pause({});
      if (is_interrupted) return false;
      if (!batch.delay.ok()) notice("waiting: " + std::string(batch.delay.message()));
      // A named feed's position advances only with a batch that is accepted.
      return Show(batch, context.console) && (printed_ < end_ || !name_.empty());
    }));
    if (is_interrupted && !until_.empty())
      return absl::CancelledError("interrupted before --until");
    return Result{};
  }

  // False: the output has failed.
  bool Show(feed::Batch& batch, const Console& console) {
    constexpr size_t kWriteBytes = 64 << 10;
    batch.resolved = std::min(batch.resolved, end_);
    std::string lines;
    for (const Event& event : batch.events) {
      if (event.kind() != Event::CURRENT && event.timestamp() > end_) continue;
      lines += console.json ? toolkit::EventToJson(event, console.form) : EventText(event, console);
      lines += '\n';
      if (lines.size() < kWriteBytes) continue;
      console.out << lines;
      lines.clear();
    }
    if (batch.resolved > printed_ && console.json)
      lines += toolkit::ResolvedToJson(batch.resolved) + '\n';
    printed_ = std::max(printed_, batch.resolved);
    console.out << lines << std::flush;
    return console.CheckOutput().ok();
  }

  RangeArguments range_;
  feed::Options options_;
  std::string after_;
  std::string until_;
  std::string name_;
  std::string order_ = "commit";
  uint64_t end_ = UINT64_MAX;
  // The last resolved timestamp.
  uint64_t printed_ = 0;
};

class CreateFeedCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Its name")->required();
    app.add_option("--after", after_,
                   fmt::format("Its position: {}; default: now", toolkit::kTimeForms))
        ->type_name(kTimeType);
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (const absl::Status named = feed::CheckName(name_); !named.ok()) {
      return Misuse(std::string(named.message()));
    }
    absl::StatusOr<uint64_t> position = TimeArgument(context, after_ == "now" ? "" : after_);
    if (!position.ok()) return Misuse("--after: " + std::string(position.status().message()));
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(position, feed::CreateNamed(admin->pd(), name_, *position));
    return Result{{{"name", name_}, {"revision", std::to_string(*position)}},
                  FormatLine("created feed {} at {}", name_, toolkit::TimestampText(*position))};
  }

  std::string name_;
  std::string after_;
};

class ListFeedsCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const backup::v1::GetJobsResponse status, client::GetBackupJobs(admin->pd()));
    toolkit::Table table({"NAME", "POSITION", ">BEHIND", ">EXPIRES IN"});
    for (const auto& feed : status.feeds()) {
      table.AddRow({toolkit::ToText(feed.name()), toolkit::TimestampText(feed.position()),
                    toolkit::HumanSeconds(feed.lag_ms() / 1000),
                    toolkit::HumanSeconds(feed.expires_in_ms() / 1000)});
    }
    return Result{{{"feeds", toolkit::JobsToJson(status)["feeds"]}}, table.Take()};
  }
};

class DeleteFeedCommand final : public ResultCommand {
  void Declare(CLI::App& app) override { app.add_option("name", name_, "Its name")->required(); }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    RETURN_IF_ERROR(feed::DeleteNamed(admin->gc(), name_));
    return Result{{{"name", name_}}, FormatLine("deleted feed {}", name_)};
  }

  std::string name_;
};

}  // namespace

void DeclareFeedCommands(CommandTree& tree) {
  tree.Add<WatchCommand>(tree.root(), "watch", "Print the changes of keys as they happen");
  CLI::App& group = tree.AddGroup(tree.root(), "feed", "Named feeds, which keep their position");
  tree.Add<CreateFeedCommand>(group, "create", "Create a feed for `watch --feed`");
  tree.Add<ListFeedsCommand>(group, "list", "List feeds, logs and mirrors with their lag");
  tree.Add<DeleteFeedCommand>(group, "delete", "Delete a feed, so that it keeps no old versions");
  DeclareMirrorCommands(tree);
}

}  // namespace flotilla::cli
