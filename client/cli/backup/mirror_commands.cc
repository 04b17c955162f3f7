// `flotilla mirror` and `flotilla mirror promote`.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "client/backup/mirror.h"
#include "client/backup/promotion.h"
#include "client/backup/set_mirror.h"
#include "client/cli/backup/archive_command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/feed_text.h"
#include "client/toolkit/table.h"
#include "client/toolkit/time_text.h"
#include "common/backup/inventory.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

std::vector<std::string> NeverMirrored() {
  return backup::PartsWith(&backup::ClusterPart::mirror, backup::Fate::kLeftOut);
}

// Says what CloseSource has done to the source of the mirror `name`.
std::string ClosingText(const std::string& name, const absl::StatusOr<bool>& closed) {
  const std::string source = "the old source, cluster " + toolkit::PartnerText(name);
  if (closed.ok()) {
    return source + (*closed ? ", refuses writes now"
                             : ", is left as it is, because it has taken its keys over again");
  }
  return fmt::format(
      "{}, may still take writes; keep the applications away from it, and repeat `flotilla mirror "
      "promote` when an admin can reach it: {}",
      source, FromAbsl(closed.status().message()));
}

// The options that name the target of a mirror.
class TargetCommand : public ResultCommand {
 protected:
  void DeclareTarget(CLI::App& app, const std::string& help) {
    app.add_option("--to", to_, help);
    auto* const plain = app.add_flag("--to-no-tls", is_plain_, "The target has no TLS");
    const auto add = [&](const char* name, std::string& file, const char* text) {
      app.add_option(name, file, text)->type_name(kFileType)->excludes(plain);
    };
    add("--to-tls-ca", tls_.ca, "PEM file of the target's authority; default: --tls-ca");
    add("--to-tls-cert", tls_.cert,
        "PEM file of your certificate for the target; default: --tls-cert");
    add("--to-tls-key", tls_.key,
        "PEM file of your private key for the target; default: --tls-key");
  }
  CLI::Option* DeclareSource(CLI::App& app) {
    return app
        .add_option_function<uint64_t>(
            "--source", [this](uint64_t id) { source_id_ = id; },
            "Id of the source cluster, if the target has mirrors from several")
        ->type_name("ID");
  }

  // It must outlive the runtime.
  std::unique_ptr<Session> OpenTarget(const CommandContext& context) const {
    client::ClientOptions options = context.client_options;
    if (!to_.empty()) options.pd_addresses = absl::StrSplit(to_, ',', absl::SkipEmpty());
    if (!tls_.ca.empty()) options.tls.ca = tls_.ca;
    if (!tls_.cert.empty()) options.tls.cert = tls_.cert;
    if (!tls_.key.empty()) options.tls.key = tls_.key;
    if (is_plain_) options.tls = {};
    if (is_plain_ || !tls_.cert.empty()) options.token = options.token_file = "";
    return context.open_session(options);
  }

  std::string to_;
  std::optional<uint64_t> source_id_;

 private:
  client::TlsFiles tls_;
  bool is_plain_ = false;
};

class MirrorCommand final : public TargetCommand {
  void Declare(CLI::App& app) override {
    DeclareTarget(app,
                  "Addresses of the target's PD members, host:port[,host:port]; required, except "
                  "with --forget, where the default is --pd");
    auto* once =
        app.add_flag("--once", once_, "End when the target has all that was written before");
    auto* replace = app.add_flag("--replace", options_.replaces,
                                 "Delete the target's keys where the mirror has to copy them");
    app.add_flag("--yes", yes_, "With --replace: do not ask")->needs(replace);
    auto* forget =
        app.add_flag("--forget", forgets_, "End the mirror for good; the target keeps its keys")
            ->excludes(once)
            ->excludes(replace);
    DeclareSource(app)->needs(forget);
    AddExamples(app, {"mirror --to standby:2379", "mirror --to new:2379 --keyspace shop --once",
                      "mirror promote --to standby:2379"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (to_.empty() && !forgets_) return Misuse("--to is required");
    const std::unique_ptr<Session> session = OpenTarget(context);
    backup::ThreadRuntime runtime = RuntimeOf(context, /*threads=*/2);
    options_.scope = ScopeOf(context);
    options_.source_addresses = context.client_options.pd_addresses;
    absl::StatusOr<backup::Cluster> source = Connect(context, runtime);
    if (!forgets_) RETURN_IF_ERROR(source.status());
    ASSIGN_OR_RETURN(backup::Cluster target,
                     Connect(*session, runtime, context.client_options.api_version));
    if (forgets_) return Forget(runtime, source, target);
    if (options_.replaces) {
      RETURN_IF_ERROR(Confirm(
          context.console, yes_,
          fmt::format("The keys of cluster {} at {} will be replaced by those of cluster {}.",
                      target.id(), to_, source->id())));
    }
    ASSIGN_OR_RETURN(const uint64_t begun, runtime.Run(source->NewTimestamp()));
    const SignalRestorer restorer;
    context.processes.CatchInterrupts();
    backup::MirrorState last;
    absl::Status status;
    bool is_ended = false;
    {
      StatusLine line(context.console);
      status = runtime.Run(backup::RunMirror(*source, target, options_, last), [&] {
        if (last.has_begun) Report(context, runtime.clock(), line, last);
        is_ended = once_ && last.position >= begun;
        if (!is_ended && !context.processes.Pause({})) return context.console.CheckOutput();
        is_ended |= !once_;
        return absl::CancelledError("interrupted; the same command continues the mirror");
      });
    }
    if (!is_ended && !absl::IsCancelled(status)) CloseIfPromoted(context, runtime, *source, target);
    if (!is_ended) return status;
    if (once_ && !last.troubles.empty()) {
      return absl::FailedPreconditionError(
          fmt::format("the target has all other keys, but {}", fmt::join(last.troubles, "; ")));
    }
    Result result{StateJson(runtime.clock(), last), StateText(runtime.clock(), last) + "\n"};
    result.json["left_out"] = last.left_out;
    AddNotCarried(NeverMirrored(), result);
    return result;
  }

  // A source that was lost may come back, so a mirror that runs as a service waits for it.
  void CloseIfPromoted(CommandContext& context, backup::ThreadRuntime& runtime,
                       backup::Cluster& source, backup::Cluster& target) const {
    const std::string name = backup::NameOfMirror(source.id(), options_.scope);
    const backup::Tick tick = [&] {
      return context.processes.Pause({}) ? absl::CancelledError("interrupted") : absl::OkStatus();
    };
    do {
      // The mirror may be forgotten meanwhile. A record without addresses may be left from a drill
      // of a release whose promotions spared the source.
      const auto mirror = runtime.Run(backup::LoadMirror(target, name), tick);
      if (!mirror.ok() || !mirror->is_promoted() || mirror->source_addresses().empty()) return;
      const auto closed = runtime.Run(backup::CloseSource(source, target.id(), *mirror), tick);
      if (once_ || !backup::IsOutage(closed.status()))
        return runtime.Notify(ClosingText(name, closed));
      runtime.Notify(
          "the target was promoted; waiting for the old source, to make it refuse writes");
    } while (runtime.Run(runtime.Sleep(std::chrono::seconds(1)), tick).ok());
  }

  absl::StatusOr<Result> Forget(backup::ThreadRuntime& runtime,
                                absl::StatusOr<backup::Cluster>& source,
                                backup::Cluster& target) const {
    const backup::Scope& scope = options_.scope;
    if (source.ok() && source->id() == target.id()) {
      source =
          absl::InvalidArgumentError("to tell it, name it with --pd and this cluster with --to");
    } else if (source.ok() && source->id() != source_id_.value_or(source->id())) {
      source = absl::InvalidArgumentError("--pd and --source name different clusters");
    }
    std::vector<std::string> names;
    if (source.ok()) {
      names = {backup::NameOfMirror(source->id(), scope)};
    } else {
      ASSIGN_OR_RETURN(names, runtime.Run(backup::FindMirrors(target, source_id_, scope.keyspace)));
    }
    absl::Status in_target;
    for (const std::string& name : names) {
      in_target = runtime.Run(backup::ForgetInTarget(target, name));
      if (!absl::IsNotFound(in_target)) RETURN_IF_ERROR(in_target);
    }
    const absl::Status in_source =
        source.ok() ? runtime.Run(backup::ForgetInSource(*source, target.id(), scope))
                    : source.status();
    if (absl::IsNotFound(in_source)) RETURN_IF_ERROR(in_target);
    Result result{{{"forgotten", true}}, "the mirror has ended\n"};
    if (in_source.ok() || absl::IsNotFound(in_source)) return result;
    result.complaint = fmt::format(
        "the source, cluster {}, was not told, and keeps old versions for up to a day: {}",
        fmt::join(names, ", "), FromAbsl(in_source.message()));
    return result;
  }

  static int64_t LagMs(const env::Clock& clock, const backup::MirrorState& state) {
    return clock.WallMillis() - client::UnixTimeOf(state.position).count();
  }
  static Json StateJson(const env::Clock& clock, const backup::MirrorState& state) {
    if (state.position == 0) return {{"copying", true}, {"events", state.events}};
    return {{"copying", false},
            {"events", state.events},
            {"revision", std::to_string(state.position)},
            {"lag_ms", LagMs(clock, state)}};
  }
  static std::string StateText(const env::Clock& clock, const backup::MirrorState& state) {
    if (state.position == 0)
      return fmt::format("copied {} so far", toolkit::Counted(state.events, "key"));
    return fmt::format("the target is as of {}, {:.1f} s behind",
                       toolkit::TimestampText(state.position),
                       static_cast<double>(LagMs(clock, state)) / 1000);
  }

  void Report(const CommandContext& context, const env::Clock& clock, StatusLine& line,
              const backup::MirrorState& state) {
    if (context.clock.Now() < next_report_) return;
    // A line that stays is printed less often.
    const bool stays = !line.is_on() && !context.console.json;
    next_report_ = context.clock.Now() + std::chrono::seconds(stays ? 60 : 1);
    line.Show(StateText(clock, state));
    if (once_) return;
    if (context.console.json)
      context.console.out << toolkit::DumpJson(StateJson(clock, state)) << '\n' << std::flush;
    if (stays) context.console.out << StateText(clock, state) << '\n' << std::flush;
  }

  backup::MirrorOptions options_;
  bool once_ = false;
  bool yes_ = false;
  bool forgets_ = false;
  env::Instant next_report_;
};

class PromoteCommand final : public TargetCommand {
  void Declare(CLI::App& app) override {
    DeclareTarget(app, "Addresses of the standby's PD members; default: --pd");
    DeclareSource(app);
    AddExamples(app, {"mirror promote --to standby:2379", "--pd standby:2379 mirror promote"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const std::unique_ptr<Session> session = OpenTarget(context);
    backup::ThreadRuntime runtime = RuntimeOf(context, /*threads=*/0);
    ASSIGN_OR_RETURN(backup::Cluster target,
                     Connect(*session, runtime, context.client_options.api_version));
    ASSIGN_OR_RETURN(
        const std::vector<std::string> names,
        runtime.Run(backup::FindMirrors(target, source_id_, ScopeOf(context).keyspace)));
    // A source that does not answer must not hold any promotion up.
    std::vector<absl::StatusOr<backup::v1::Mirror>> mirrors;
    mirrors.reserve(names.size());
    for (const std::string& name : names)
      mirrors.push_back(runtime.Run(backup::Promote(target, name)));
    Result result{{{"promoted", Json::array()}}, ""};
    for (size_t i = 0; i < names.size(); ++i) {
      const std::string& name = names[i];
      const absl::StatusOr<backup::v1::Mirror>& mirror = mirrors[i];
      // A call that has failed may have promoted some keys, or have found all promoted.
      const auto record = mirror.ok() ? mirror : runtime.Run(backup::LoadMirror(target, name));
      absl::StatusOr<bool> closed = false;
      if (record.ok() && record->is_promoted()) {
        closed = Close(context, target.id(), *record);
        if (!mirror.ok() || !closed.ok()) runtime.Notify(ClosingText(name, closed));
      }
      if (names.size() == 1) RETURN_IF_ERROR(mirror.status());
      if (!mirror.ok()) {
        result.json["failed"].push_back(
            {{"source", name}, {"error", std::string(mirror.status().message())}});
        result.text += fmt::format("the promotion has failed for the mirror of cluster {}\n",
                                   toolkit::PartnerText(name));
        result.code = context.console.Explain(mirror.status());
        continue;
      }
      const std::vector<std::string> troubles = ExceptionsOf(*mirror);
      result.json["promoted"].push_back({{"source", name},
                                         {"revision", std::to_string(mirror->position())},
                                         {"source_refuses_writes", closed.value_or(false)},
                                         {"troubles", troubles},
                                         {"left_out", toolkit::LeftOutBy(*mirror)}});
      result.text +=
          fmt::format("cluster {} takes writes now; it has {} commits of cluster {} up to {}\n",
                      target.id(), troubles.empty() ? "all" : "the", toolkit::PartnerText(name),
                      toolkit::TimestampText(mirror->position()));
      for (const std::string& trouble : troubles) result.text += FormatLine("but {}", trouble);
      if (closed.ok()) result.text += ClosingText(name, closed) + "\n";
      if (closed.value_or(false)) {
        result.text += "any later commits are only there; back it up before you replace its keys\n";
      }
      if (mirror->is_copying() || !mirror->troubles().empty()) {
        result.code = context.console.Explain(
            absl::FailedPreconditionError("the standby lacks some of what its mirror covers"));
      }
      for (const std::string& part : toolkit::LeftOutBy(*mirror))
        result.text += FormatLine("not mirrored: {}", part);
    }
    AddNotCarried(NeverMirrored(), result);
    return result;
  }

  // It looks for the source at the mirror's addresses, and at --pd unless that is the standby.
  absl::StatusOr<bool> Close(const CommandContext& context, uint64_t target_id,
                             const backup::v1::Mirror& promoted) const {
    constexpr std::chrono::milliseconds kConnectTimeout{3000};
    client::ClientOptions options = context.client_options;
    options.connect_timeout = std::min(options.connect_timeout, kConnectTimeout);
    std::vector<std::vector<std::string>> places;
    places.emplace_back(promoted.source_addresses().begin(), promoted.source_addresses().end());
    if (!to_.empty() && places[0] != options.pd_addresses) places.push_back(options.pd_addresses);
    absl::Status failure;
    for (const std::vector<std::string>& addresses : places) {
      if (addresses.empty()) continue;
      options.pd_addresses = addresses;
      const std::unique_ptr<Session> session = context.open_session(options);
      backup::ThreadRuntime runtime = RuntimeOf(context, /*threads=*/0);
      absl::StatusOr<backup::Cluster> source = Connect(*session, runtime, options.api_version);
      absl::StatusOr<bool> closed =
          source.ok() ? runtime.Run(backup::CloseSource(*source, target_id, promoted))
                      : source.status();
      if (closed.ok()) return closed;
      failure.Update(closed.status());
    }
    failure.Update(absl::NotFoundError("name it with --pd, and the standby with --to"));
    return failure;
  }

  // The keys for which the mirror's position does not hold, in sentences.
  static std::vector<std::string> ExceptionsOf(const backup::v1::Mirror& mirror) {
    std::vector<std::string> texts = toolkit::LeftKeyspacesOf(mirror);
    if (mirror.is_copying()) texts.emplace_back("the first copy of some keys had not been made");
    // The remedy, which follows a semicolon, would now delete what may be the only copy.
    for (const std::string& trouble : mirror.troubles()) {
      texts.push_back(trouble.substr(0, trouble.find("; ")));
    }
    uint64_t oldest = mirror.position();
    for (const backup::v1::Mirror::Copy& copy : mirror.copies()) {
      if (copy.position() != 0) oldest = std::min(oldest, copy.position());
    }
    if (oldest < mirror.position() && !mirror.troubles().empty()) {
      texts.push_back("some of those are as of " + toolkit::TimestampText(oldest));
    }
    return texts;
  }
};

}  // namespace

void DeclareMirrorCommands(CommandTree& tree) {
  CLI::App& mirror = tree.Add<MirrorCommand>(tree.root(), "mirror",
                                             "Keep a standby cluster up to date until Ctrl-C");
  CLI::App& promote = tree.Add<PromoteCommand>(mirror, "promote",
                                               "Let a standby take writes in place of its source");
  // These would otherwise be accepted before the word `promote`, and be ignored.
  for (CLI::Option* option :
       mirror.get_options([](const CLI::Option* one) { return one->get_name() != "--help"; })) {
    promote.excludes(option);
  }
}

}  // namespace flotilla::cli
