// `flotilla backup log` and `flotilla backup schedule`: backups that go on by themselves.
#include <signal.h>
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>
#include <sys/prctl.h>

#include <CLI/App.hpp>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "client/backup/log_writer.h"
#include "client/backup/replay.h"
#include "client/backup/schedule.h"
#include "client/cli/backup/archive_command.h"
#include "client/cli/option_values.h"
#include "client/sdk/backup_jobs.h"
#include "client/toolkit/feed_text.h"
#include "client/toolkit/table.h"
#include "common/backup/inventory.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"
#include "common/base/utf8.h"
#include "common/config/value.h"
#include "common/env/random.h"

namespace flotilla::cli {
namespace {

// Ends a log without a key when encryption is turned on in its cluster.
backup::Tick WatchEncryption(CommandContext& context) {
  constexpr env::Duration kInterval = std::chrono::seconds(20);
  return [&context, kInterval, next = context.clock.Now() + kInterval]() mutable {
    if (context.clock.Now() < next) return absl::OkStatus();
    const absl::Status status = CheckNeedsNoKey(context);
    next = context.clock.Now() + kInterval;
    // A log waits out outages.
    return absl::IsFailedPrecondition(status) ? status : absl::OkStatus();
  };
}

class BackupLogCommand final : public ArchiveCommand {
  // Docker kills a process ten seconds after it has asked it to stop.
  static constexpr env::Duration kTimeToStop = std::chrono::seconds(7);

  void DeclareMore(CLI::App& app) override {
    DeclareEncryption(app, "Encrypt with the key in this file, as the backups there are");
    AddExamples(app, {"backup log s3://bucket/prod", "backup log /mnt/shop --keyspace shop"});
  }

  static Result DescribeLimits() {
    const auto parts = [](backup::Fate fate) {
      return backup::PartsWith(&backup::ClusterPart::log, fate);
    };
    std::vector<std::string> older = parts(backup::Fate::kAsOfBackup);
    for (const std::string& part : parts(backup::Fate::kOnRequest)) older.push_back(part);
    Result limits{{{"only_in_backups", older}},
                  FormatLine("only in backups: {}", fmt::join(older, ", "))};
    AddNotCarried(parts(backup::Fate::kLeftOut), limits);
    return limits;
  }

  absl::StatusOr<Result> Use(CommandContext& context, const backup::Archive& archive) override {
    const Console& console = context.console;
    const SignalRestorer restorer;
    context.processes.CatchInterrupts();
    backup::LogControl control;
    env::Instant stop_by;
    const backup::Tick watch = lacks_key_choice() ? WatchEncryption(context) : nullptr;
    const auto tick = [&] {
      if (watch && !control.must_stop) RETURN_IF_ERROR(watch());
      if (!context.processes.Pause({})) return console.CheckOutput();
      if (!std::exchange(control.must_stop, true)) stop_by = context.clock.Now() + kTimeToStop;
      if (control.has_backup && context.clock.Now() < stop_by) return absl::OkStatus();
      archive.location().Interrupt();
      return absl::CancelledError(fmt::format(
          "interrupted before the log had {}; the same command continues it within a day",
          control.has_backup ? "all earlier writes" : "its backup"));
    };
    std::string name;
    const Result limits = DescribeLimits();
    StatusLine line(console);
    control.on_written = [&](const backup::v1::SegmentHeader& header) {
      const std::string to = backup::LastTimeText(header.resolved());
      const int64_t lag_ms =
          context.clock.WallMillis() - client::UnixTimeOf(header.resolved()).count();
      if (console.json) {
        Json json{{"log", header.log()}, {"to", to}, {"lag_ms", lag_ms}};
        toolkit::AddUint64(json, "timestamp", header.resolved());
        if (name != header.log()) json.update(limits.json);
        console.out << toolkit::DumpJson(std::move(json)) << '\n' << std::flush;
      } else if (name != header.log()) {
        console.out << fmt::format("writing {}/{}; Ctrl-C ends it", archive.name(), header.log())
                    << '\n'
                    << limits.text << std::flush;
      }
      name = header.log();
      line.Show(
          fmt::format("the log reaches {}, {:.0f} s ago", to, static_cast<double>(lag_ms) / 1000));
    };
    backup::ThreadRuntime runtime = RuntimeOf(context, backup::CreateOptions().concurrency);
    ASSIGN_OR_RETURN(backup::Cluster cluster, Connect(context, runtime));
    if (lacks_key_choice()) RETURN_IF_ERROR(CheckNeedsNoKey(context));
    const absl::Status status =
        runtime.Run(backup::KeepLog(cluster, archive, ScopeOf(context), control), tick);
    RETURN_IF_ERROR(status);
    return Result{{},
                  fmt::format("The log has all earlier changes of the keys that it follows. The "
                              "same command continues it within a day. Until then old versions are "
                              "kept, unless you run `flotilla feed delete {}`.\n",
                              ShellWord(name))};
  }
};

class SetScheduleCommand final : public ArchiveCommand {
  void DeclareMore(CLI::App& app) override {
    app.add_option("--name", name_, "Name of the schedule; one of this name is replaced")
        ->capture_default_str();
    TakeTime(app.add_option("--every", every_seconds_, "Interval, such as 6h; default: 1d"), 1,
             366 * 86400, Seconds::kWhole);
    app.add_option("--at", at_, "Time of day in UTC at which a backup is due, as HH:MM")
        ->capture_default_str();
    app.add_option("--keep", keep_,
                   "Number of backups to keep, besides those that they need; default: 14, or 1 "
                   "with --keep-for")
        ->check(CLI::Range(1, 10'000));
    TakeTime(app.add_option("--keep-for", keep_seconds_,
                            "Keep the backups and the log of this span, such as 30d"),
             1, 100.0 * 366 * 86400, Seconds::kWhole);
    app.add_flag("--log", has_log_, "PD also keeps a continuous log, to restore any time");
    TakeTime(
        app.add_option("--time-limit", limit_seconds_, "End a run that takes longer; default: 12h"),
        1, 366 * 86400, Seconds::kWhole);
    app.add_option("--full-every", full_every_,
                   "One in so many is full; the others are incremental")
        ->check(CLI::Range(1, 1000))
        ->capture_default_str();
    DeclareEncryption(
        app, "Encrypt with the key in this file, which every PD member must have at this path");
    AddExamples(app,
                {"backup schedule set s3://bucket/prod --at 02:30 --log --keep-for 30d",
                 "backup schedule set /mnt/shop --keyspace shop --name shop --every 1h --keep 48"});
  }

  // PD runs in another directory.
  static std::string Absolute(const std::string& path) {
    std::error_code ignored;
    if (path.empty() || path.starts_with("s3://")) return path;
    return std::filesystem::absolute(path, ignored);
  }

  absl::StatusOr<Result> Use(CommandContext& context, const backup::Archive& archive) override {
    absl::Time at;
    if (!absl::ParseTime("%H:%M", at_, &at, nullptr) || at > absl::FromUnixSeconds(86400) ||
        at < absl::UnixEpoch()) {
      return Misuse("--at takes a time of day, such as 02:30");
    }
    if (!IsUtf8(name_ + location_ + key_file_)) return Misuse("names and paths must be UTF-8");
    backup::v1::JobsChange change;
    backup::v1::Schedule& schedule = *change.mutable_set_schedule();
    schedule.set_name(name_);
    schedule.set_location(Absolute(archive.name()));
    schedule.set_every_ms(ToMillis(every_seconds_).count());
    schedule.set_offset_ms(absl::ToUnixMillis(at) % schedule.every_ms());
    schedule.set_keep(keep_ != 0 ? keep_ : keep_seconds_ != 0 ? 1 : 14);
    schedule.set_keep_for_ms(ToMillis(keep_seconds_).count());
    schedule.set_has_log(has_log_);
    schedule.set_time_limit_ms(ToMillis(limit_seconds_).count());
    schedule.set_full_every(full_every_);
    schedule.set_key_file(Absolute(key_file_));
    schedule.set_allows_unencrypted(allows_unencrypted_);
    const backup::Scope scope = ScopeOf(context);
    if (scope.keyspace) schedule.set_keyspace(*scope.keyspace);
    schedule.set_transactional(scope.is_transactional);
    schedule.set_token(fmt::format("{:016x}", env::Random::SystemSeed()));
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    // What every run would fail at fails now.
    backup::ThreadRuntime runtime = RuntimeOf(context, /*threads=*/0);
    ASSIGN_OR_RETURN(backup::Cluster cluster, Connect(context, runtime));
    RETURN_IF_ERROR(runtime.Run(cluster.ListSets(scope)).status());
    if (lacks_key_choice()) RETURN_IF_ERROR(CheckNeedsNoKey(context));
    if (has_log_) RETURN_IF_ERROR(archive.location().CheckExclusiveWrites());
    if (has_log_) RETURN_IF_ERROR(runtime.Run(backup::ListSetsWithFeeds(cluster, scope)).status());
    ASSIGN_OR_RETURN(const backup::v1::GetJobsResponse status, client::GetBackupJobs(admin->pd()));
    // Deployment scripts set the same schedule again and again. After a failure it means a retry.
    for (const backup::v1::ScheduleState& state : status.jobs().schedules()) {
      backup::v1::Schedule same = schedule;
      same.set_token(state.schedule().token());
      if (same.SerializeAsString() != state.schedule().SerializeAsString() ||
          !state.last_run().error().empty())
        continue;
      RETURN_IF_ERROR(backup::MarkLocation(archive, same));
      return Result{{{"name", name_}, {"location", schedule.location()}, {"changed", false}},
                    FormatLine("schedule {} is set like that already", name_)};
    }
    RETURN_IF_ERROR(backup::MarkLocation(archive, schedule));
    RETURN_IF_ERROR(client::ChangeBackupJobs(admin->pd(), change));
    return Result{
        {{"name", name_}, {"location", schedule.location()}, {"changed", true}},
        fmt::format("set schedule {}; PD makes its first backup now, and `flotilla backup "
                    "schedule list` shows the outcome\n",
                    name_)};
  }

  std::string name_ = "default";
  double every_seconds_ = 86400;
  std::string at_ = "00:00";
  uint32_t keep_ = 0;
  double keep_seconds_ = 0;
  double limit_seconds_ = 0;
  bool has_log_ = false;
  uint32_t full_every_ = 7;
};

class ListSchedulesCommand final : public ResultCommand {
  static std::string KeepText(const backup::v1::Schedule& schedule) {
    const std::chrono::milliseconds span(schedule.keep_for_ms());
    return fmt::format("{}{}{}", schedule.keep(),
                       span.count() == 0 ? "" : ", " + config::FormatDuration(span),
                       schedule.has_log() ? ", log" : "");
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const backup::v1::GetJobsResponse status, client::GetBackupJobs(admin->pd()));
    toolkit::Table table(
        {"NAME", "LOCATION", "EVERY", ">KEEP", "LAST SUCCESS (UTC)", "NEXT (UTC)"});
    for (int i = 0; i < std::min(status.jobs().schedules_size(), status.plans_size()); ++i) {
      const backup::v1::ScheduleState& state = status.jobs().schedules(i);
      const backup::v1::Schedule& schedule = state.schedule();
      const int64_t due_ms = status.plans(i).due_ms();
      table.AddRow({schedule.name(), context.console.Text(schedule.location()),
                    config::FormatDuration(std::chrono::milliseconds(schedule.every_ms())),
                    KeepText(schedule),
                    state.succeeded_ms() == 0 ? "none" : toolkit::UtcText(state.succeeded_ms()),
                    due_ms <= status.now_ms() ? "now" : toolkit::UtcText(due_ms)});
    }
    Result result{toolkit::JobsToJson(status), table.Take()};
    for (const std::string& note : toolkit::BackupNotes(status)) result.text += "! " + note + "\n";
    for (const backup::v1::Mirror& mirror : status.jobs().mirrors()) {
      if (mirror.is_promoted()) continue;
      for (const std::string& trouble : mirror.troubles()) result.text += "! " + trouble + "\n";
    }
    return result;
  }
};

class DeleteScheduleCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Its name")->capture_default_str();
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    backup::v1::JobsChange change;
    change.set_delete_schedule(name_);
    ASSIGN_OR_RETURN(const backup::v1::GetJobsResponse before, client::GetBackupJobs(admin->pd()));
    RETURN_IF_ERROR(client::ChangeBackupJobs(admin->pd(), std::move(change)));
    Result result{{{"name", name_}}, FormatLine("deleted schedule {}; its backups stay", name_)};
    for (const backup::v1::ScheduleState& state : before.jobs().schedules()) {
      if (state.schedule().name() != name_ || !state.schedule().has_log()) continue;
      result.text +=
          "the feed of its log keeps old versions for a day, unless you run `flotilla feed "
          "delete`\n";
    }
    return result;
  }

  std::string name_ = "default";
};

class RunScheduleCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("name", name_, "Its name")->capture_default_str();
    app.add_flag("--end-with-parent", ends_with_parent_,
                 "Stop when the parent process does; PD sets it");
    app.add_flag("--log", keeps_log_, "Keep its log instead, until the process is ended");
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (ends_with_parent_) prctl(PR_SET_PDEATHSIG, SIGKILL);
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const backup::v1::GetJobsResponse status, client::GetBackupJobs(admin->pd()));
    for (const backup::v1::ScheduleState& state : status.jobs().schedules()) {
      if (state.schedule().name() == name_) return RunOnce(context, state.schedule());
    }
    return absl::NotFoundError("there is no schedule " + name_);
  }

  absl::StatusOr<Result> RunOnce(CommandContext& context, const backup::v1::Schedule& schedule) {
    ASSIGN_OR_RETURN(const auto archive,
                     OpenArchive(context, &files_, schedule.location(), schedule.key_file()));
    backup::ThreadRuntime runtime = RuntimeOf(context, backup::CreateOptions().concurrency);
    const bool is_plain = schedule.has_keyspace() && schedule.keyspace().empty();
    ASSIGN_OR_RETURN(backup::Cluster cluster,
                     Connect(context.session, runtime,
                             is_plain ? client::ApiVersion::kV1 : client::ApiVersion::kV2));
    // A schedule whose author had no choice goes on, because no backups at all would be worse.
    const bool may_need_key = schedule.key_file().empty() && schedule.has_allows_unencrypted() &&
                              !schedule.allows_unencrypted();
    if (may_need_key) RETURN_IF_ERROR(CheckNeedsNoKey(context));
    if (keeps_log_) {
      RETURN_IF_ERROR(backup::CheckMark(*archive, schedule));
      backup::LogControl control{.on_written = [](const backup::v1::SegmentHeader&) {},
                                 .ends_after_damage = true};
      const backup::Scope scope = backup::ScopeOf(schedule);
      RETURN_IF_ERROR(runtime.Run(backup::KeepLog(cluster, *archive, scope, control),
                                  may_need_key ? WatchEncryption(context) : nullptr));
    }
    backup::Progress progress;
    ASSIGN_OR_RETURN(const backup::Manifest manifest,
                     WithProgressBar(context, runtime, *archive, "saved", 0, progress.rows,
                                     backup::RunSchedule(cluster, *archive, schedule, progress)));
    const backup::v1::Summary& summary = manifest.summary;
    return Result{
        {{"id", summary.id()}, {"keys", summary.rows()}},
        fmt::format("backup {}: {}\n", summary.id(), toolkit::Counted(summary.rows(), "key"))};
  }

  std::string name_ = "default";
  bool ends_with_parent_ = false;
  bool keeps_log_ = false;
  env::PosixFileSystem files_;
};

}  // namespace

void DeclareBackupJobCommands(CommandTree& tree, CLI::App& backup) {
  tree.Add<BackupLogCommand>(backup, "log",
                             "Keep a continuous log until Ctrl-C, to restore any time");
  CLI::App& group = tree.AddGroup(backup, "schedule", "Backups that PD makes at intervals");
  tree.Add<SetScheduleCommand>(group, "set", "Add or replace a schedule");
  tree.Add<ListSchedulesCommand>(group, "list", "List the schedules with their last outcome");
  tree.Add<DeleteScheduleCommand>(group, "delete", "Delete a schedule, but not its backups");
  tree.Add<RunScheduleCommand>(group, "run", "Do here and now what PD does when a schedule is due");
}

}  // namespace flotilla::cli
