// `flotilla gc`: garbage collection of transactional data, what holds it back, and its barriers.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <limits>
#include <string>
#include <utility>

#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/gc_notes.h"
#include "client/toolkit/table.h"
#include "client/toolkit/tidb_keys.h"
#include "common/base/coding.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using GcStatus = gc::v1::GetStatusResponse;

constexpr int64_t kBarrierNeverExpires = std::numeric_limits<int64_t>::max();

Json BarrierToJson(const pdpb::GCBarrierInfo& barrier) {
  Json json = Json::object();
  toolkit::AddBytes(json, "id", barrier.barrier_id(), toolkit::ByteForm::kEscaped);
  toolkit::AddUint64(json, "timestamp", barrier.barrier_ts());
  json["ttl_seconds"] =
      barrier.ttl_seconds() == kBarrierNeverExpires ? Json() : Json(barrier.ttl_seconds());
  return json;
}

std::string BarrierName(const pdpb::GCBarrierInfo& barrier) {
  return toolkit::ToText(barrier.barrier_id(), toolkit::ByteForm::kEscaped);
}

Json BarrierToJson(const GcStatus& status, const pdpb::GCBarrierInfo& barrier) {
  Json json = BarrierToJson(barrier);
  json["caller"] = toolkit::BarrierCaller(status, barrier);
  return json;
}

Json ReaderToJson(const GcStatus& status) {
  if (!status.has_reader()) return nullptr;
  const gc::v1::Reader& reader = status.reader();
  Json json{
      {"store", reader.store_id()}, {"caller", reader.caller()}, {"idle_ms", reader.idle_ms()}};
  toolkit::AddUint64(json, "timestamp", reader.timestamp());
  return json;
}

Json ApplicationToJson(const GcStatus& status) {
  if (!status.has_application()) return nullptr;
  const GcStatus::Application& application = status.application();
  return {{"caller", application.caller()},
          {"retention_ms", application.retention_ms()},
          {"silent_ms", application.silent_ms()},
          {"yields_for_ms", application.yields_for_ms()}};
}

// As clients send it, with the prefix of its keyspace.
std::string RequestKeyOf(std::string_view region_key) {
  std::string key;
  std::string_view rest = region_key;
  return GetMemcomparable(rest, key) && rest.empty() ? key : std::string(region_key);
}

// The range as JSON, and a line of `text`.
Json DescribeUnresolved(client::Admin& admin, const Console& console, const gc::v1::Range& range,
                        std::string& text) {
  const std::string start = RequestKeyOf(range.start_key());
  const std::string end = RequestKeyOf(range.end_key());
  Json json = Json::object();
  toolkit::AddBytes(json, "start", start, console.form);
  toolkit::AddBytes(json, "end", end, console.form);
  text += fmt::format("  [{}, {})", start.empty() ? "start" : toolkit::KeyText(start, console.form),
                      end.empty() ? "end" : toolkit::KeyText(end, console.form));
  const auto regions = admin.Regions({range.start_key(), range.end_key()}, 1);
  if (regions.ok() && !regions->empty()) {
    const uint64_t store = regions->front().leader().store_id();
    json["first_region"] = regions->front().region().id();
    json["leader_store"] = store;
    text += fmt::format(", from region {} ({})", regions->front().region().id(),
                        store == 0 ? "no leader" : fmt::format("led by store {}", store));
  }
  text += "\n";
  return json;
}

std::string GcModeText(const GcStatus& status) {
  if (status.tidb_since_ms() != 0) {
    return FormatLine("automatic GC is suspended since {} UTC, when TiDB registered; lag {}",
                      toolkit::UtcText(status.tidb_since_ms()),
                      toolkit::HumanSeconds(static_cast<int64_t>(status.lag_ms() / 1000)));
  }
  if (!status.automatic()) return "automatic GC is off (gc.automatic)\n";
  const std::string retention =
      toolkit::HumanSeconds(static_cast<int64_t>(status.retention_ms() / 1000));
  if (!status.has_txn_data()) {
    return FormatLine("automatic GC is idle, no store reports transactional data; retention {}",
                      retention);
  }
  if (status.application().yields_for_ms() != 0) {
    return FormatLine("automatic GC yields to an application; lag {}",
                      toolkit::HumanSeconds(static_cast<int64_t>(status.lag_ms() / 1000)));
  }
  return FormatLine("automatic GC is on; retention {}, lag {}", retention,
                    toolkit::HumanSeconds(static_cast<int64_t>(status.lag_ms() / 1000)));
}

// Appends to `result` what keeps old versions for longer than the retention.
void DescribeGcObstacles(client::Admin& admin, const Console& console, const GcStatus& status,
                         Result& result) {
  std::string text;
  const pdpb::GCBarrierInfo* const barrier = toolkit::BlockingBarrier(status);
  result.json["blocking_barrier"] = barrier == nullptr ? Json() : BarrierToJson(status, *barrier);
  result.json["blocking_reader"] = ReaderToJson(status);
  result.json["application"] = ApplicationToJson(status);
  result.json["notes"] = Json::array();
  for (const toolkit::GcNote& note : toolkit::FindGcNotes(status)) {
    result.json["notes"].push_back({{"cause", note.cause}, {"text", note.text}});
    text += FormatLine("{}", note.text);
  }
  result.json["held_keyspaces"] = Json::array();
  for (const gc::v1::Hold& hold : status.holds()) {
    Json json{{"id", hold.keyspace_id()}};
    toolkit::AddUint64(json, "txn_safe_point", hold.timestamp());
    result.json["held_keyspaces"].push_back(std::move(json));
    text += FormatLine("a barrier or reader holds the keyspace with id {} at {} ({})",
                       hold.keyspace_id(), hold.timestamp(),
                       toolkit::GcTimeText(hold.timestamp(), status.now()));
  }
  if (status.round_point() != 0) {
    text += FormatLine("waiting for locks before {} to be resolved in {}:", status.round_point(),
                       toolkit::Counted(status.unresolved_count(), "key range"));
  }
  Json ranges = Json::array();
  for (const gc::v1::Range& range : status.unresolved()) {
    ranges.push_back(DescribeUnresolved(admin, console, range, text));
  }
  result.json["unresolved"] = std::move(ranges);
  result.json["unresolved_count"] = status.unresolved_count();
  Json stores = Json::array();
  for (const GcStatus::Store& store : status.collecting()) {
    stores.push_back({{"store", store.id()},
                      {"regions_waiting", store.regions_waiting()},
                      {"stalled_ms", store.stalled_ms()}});
    text += FormatLine("store {} is collecting, {} waiting", store.id(),
                       toolkit::Counted(store.regions_waiting(), "region"));
  }
  result.json["collecting"] = std::move(stores);
  result.text += text.empty() ? "nothing holds garbage collection back\n" : text;
}

class GcStatusCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const GcStatus status, admin->gc().Status());
    const uint64_t collected = std::min(status.collected_point(), status.gc_safe_point());
    toolkit::Table table({"POINT", ">TIMESTAMP", "TIME"});
    for (const auto& [name, point] : {std::pair{"transaction safe point", status.txn_safe_point()},
                                      std::pair{"GC safe point", status.gc_safe_point()},
                                      std::pair{"collected by all stores", collected}}) {
      table.AddRow({name, std::to_string(point), toolkit::GcTimeText(point, status.now())});
    }
    Result result{{{"automatic", status.automatic()},
                   {"suspended_for_tidb", status.tidb_since_ms() != 0},
                   {"tidb_servers", status.tidb_servers()},
                   {"supported", status.supported()},
                   {"has_txn_data", status.has_txn_data()},
                   {"retention_ms", status.retention_ms()},
                   {"lag_ms", status.lag_ms()},
                   {"cause", status.cause()},
                   {"clock_lead_ms", status.clock_lead_ms()},
                   {"barriers", status.barriers_size()}},
                  GcModeText(status) + "\n" + table.Take() + "\n"};
    toolkit::AddUint64(result.json, "now", status.now());
    toolkit::AddUint64(result.json, "txn_safe_point", status.txn_safe_point());
    toolkit::AddUint64(result.json, "gc_safe_point", status.gc_safe_point());
    toolkit::AddUint64(result.json, "collected_point", collected);
    DescribeGcObstacles(*admin, context.console, status, result);
    return result;
  }
};

class GcRunCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    TakeTime(app.add_option("--retention", retention_seconds_,
                            "Keep the versions of this time, such as 30s or 1h; older transactions "
                            "fail unless they have a barrier or have read within it. Default: the "
                            "option gc.retention"),
             10, 3e8);
    patience_.Declare(app);
    AddExamples(app, {"gc run", "gc run --retention 30s"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    gc::v1::RunRequest request;
    request.set_retention_ms(static_cast<uint64_t>(ToMillis(retention_seconds_).count()));
    ASSIGN_OR_RETURN(const gc::v1::RunResponse run, admin->gc().Run(std::move(request)));
    const uint64_t point = run.txn_safe_point();
    if (!patience_.is_none()) RETURN_IF_ERROR(Await(context, admin->gc(), point));
    Result result{{{"done", !patience_.is_none()}},
                  FormatLine("{} up to {} ({} UTC)",
                             patience_.is_none() ? "collecting garbage" : "collected garbage",
                             point, toolkit::UtcText(client::UnixTimeOf(point).count()))};
    toolkit::AddUint64(result.json, "safe_point", point);
    if (!run.blocker().empty()) {
      result.json["blocker"] = run.blocker();
      result.text += FormatLine("held back by {}", run.blocker());
    }
    return result;
  }

  absl::Status Await(const CommandContext& context, client::GcAdmin& gc, uint64_t point) const {
    StatusLine line(context.console);
    return patience_.Await(
        context, "garbage collection (see `flotilla gc status`) has not finished",
        [&]() -> absl::StatusOr<bool> {
          ASSIGN_OR_RETURN(const GcStatus status, gc.Status());
          if (status.collect_point() >= point && status.collected_point() >= point) return true;
          line.Show(Progress(status, point));
          // Another member of PD leads now.
          if (status.requested_point() < point) {
            gc::v1::RunRequest again;
            again.set_resume(true);
            RETURN_IF_ERROR(gc.Run(std::move(again)).status());
          }
          return false;
        });
  }

  static std::string Progress(const GcStatus& status, uint64_t point) {
    if (status.collect_point() < point && status.round_point() == 0 && status.notice_ms() != 0) {
      return fmt::format("waiting for clients to read the new safe point: {} left (gc.notice)",
                         toolkit::HumanSeconds(static_cast<int64_t>(status.notice_ms() / 1000)));
    }
    if (status.collect_point() < point) {
      return fmt::format("resolving locks: {} left",
                         toolkit::Counted(status.unresolved_count(), "key range"));
    }
    uint64_t regions = 0;
    for (const GcStatus::Store& store : status.collecting()) regions += store.regions_waiting();
    return fmt::format("collecting: {} left on {}", toolkit::Counted(regions, "region"),
                       toolkit::Counted(static_cast<size_t>(status.collecting_size()), "store"));
  }

  double retention_seconds_ = 0;
  Patience patience_{600};
};

class GcResumeCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const gc::v1::ResumeResponse response, admin->gc().Resume());
    return Result{{{"resumed", response.resumed()}},
                  response.resumed() ? "automatic GC is no longer suspended for TiDB\n"
                                     : "automatic GC was not suspended for TiDB\n"};
  }
};

class BarrierListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const GcStatus status, admin->gc().Status());
    Json list = Json::array();
    toolkit::Table table({"BARRIER", ">TIMESTAMP", "TIME", "EXPIRES", "SET BY"});
    for (const pdpb::GCBarrierInfo& barrier : status.barriers()) {
      list.push_back(BarrierToJson(status, barrier));
      table.AddRow({BarrierName(barrier), std::to_string(barrier.barrier_ts()),
                    toolkit::GcTimeText(barrier.barrier_ts(), status.now()),
                    toolkit::BarrierExpiryText(barrier), toolkit::BarrierCaller(status, barrier)});
    }
    return Result{{{"barriers", std::move(list)}},
                  status.barriers().empty() ? "there are no GC barriers\n" : table.Take()};
  }
};

class BarrierSetCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("id", id_, "Name of the barrier; an existing one is replaced")->required();
    CLI::Option* const at =
        AddAtOption(app, timestamp_, "What stays readable, by default the present:");
    TakeTime(app.add_option("--ago", ago_seconds_,
                            "Age of the snapshot that stays readable, such as 5m"),
             0, 3e8)
        ->excludes(at);
    CLI::Option* const ttl =
        TakeTime(app.add_option("--ttl", ttl_seconds_,
                                "Time after which the barrier expires, such as 2h; default: 1d"),
                 1, 1e10, Seconds::kWhole);
    app.add_flag("--forever", forever_, "The barrier stays until it is deleted")->excludes(ttl);
    AddExamples(app, {"gc barrier set backup --ttl 2h", "gc barrier set audit --ago 5m --forever"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const GcStatus status, admin->gc().Status());
    const auto ago = static_cast<uint64_t>(ToMillis(ago_seconds_).count())
                     << pdclient::kTimestampLogicalBits;
    pdpb::GCBarrierInfo wanted;
    ASSIGN_OR_RETURN(*wanted.mutable_barrier_id(),
                     toolkit::FromText(id_, toolkit::ByteForm::kEscaped));
    wanted.set_barrier_ts(timestamp_ != 0 ? timestamp_
                                          : status.now() - std::min(ago, status.now()));
    wanted.set_ttl_seconds(forever_ ? kBarrierNeverExpires : ttl_seconds_);
    ASSIGN_OR_RETURN(const pdpb::GCBarrierInfo barrier, admin->gc().SetBarrier(wanted));
    return Result{
        BarrierToJson(barrier),
        FormatLine("barrier {} is at {} ({}) and expires {}", BarrierName(barrier),
                   barrier.barrier_ts(), toolkit::GcTimeText(barrier.barrier_ts(), status.now()),
                   toolkit::BarrierExpiryText(barrier))};
  }

  std::string id_;
  uint64_t timestamp_ = 0;
  double ago_seconds_ = 0;
  int64_t ttl_seconds_ = int64_t{24} * 3600;
  bool forever_ = false;
};

class BarrierDeleteCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("id", id_, "Name of the barrier, as in `flotilla gc barrier list`")->required();
    AddExamples(app, {"gc barrier delete backup"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::string id, toolkit::FromText(id_, toolkit::ByteForm::kEscaped));
    ASSIGN_OR_RETURN(const pdpb::GCBarrierInfo barrier, admin->gc().DeleteBarrier(id));
    return Result{BarrierToJson(barrier), FormatLine("deleted barrier {}, which was at {}",
                                                     BarrierName(barrier), barrier.barrier_ts())};
  }

  std::string id_;
};

}  // namespace

void DeclareGcCommands(CommandTree& tree) {
  CLI::App& gc = tree.AddGroup(tree.root(), "gc", "Garbage collection of transactional data");
  tree.Add<GcStatusCommand>(gc, "status", "Show the safe points and what holds them back");
  tree.Add<GcRunCommand>(gc, "run", "Collect garbage now and wait for it");
  tree.Add<GcResumeCommand>(gc, "resume", "Resume automatic GC after TiDB is gone");
  CLI::App& barrier = tree.AddGroup(gc, "barrier", "Barriers, which keep old versions readable");
  tree.Add<BarrierListCommand>(barrier, "list", "List the barriers");
  tree.Add<BarrierSetCommand>(barrier, "set", "Add, move or renew a barrier");
  tree.Add<BarrierDeleteCommand>(barrier, "delete", "Delete a barrier");
}

}  // namespace flotilla::cli
