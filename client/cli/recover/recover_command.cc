// `flotilla recover`: what to do when most replicas of some regions are permanently lost.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/admin/region_text.h"
#include "client/cli/admin/store_argument.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/cli/recover/recovery_plan.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

// Timeout of one request to a store. A store that times out is asked again by the next Look.
constexpr env::Duration kAnswerLimit = std::chrono::seconds(5);
// A store syncs its log for each.
constexpr int kRevivalsInOneCall = 200;

// Inspects the surviving replicas of regions without a quorum, and recovers them step by step.
//
// It keeps no state between two calls of Look: after an interruption, another run resumes from the
// cluster's state. Not thread-safe.
class Recovery {
 public:
  // `lost`: stores that are permanently lost. `context` must outlive it.
  Recovery(CommandContext& context, std::set<uint64_t> lost)
      : context_(context), lost_(std::move(lost)) {}

  // Asks PD, and every store that should be there.
  absl::StatusOr<RecoveryPlan> Look() {
    ASSIGN_OR_RETURN(client::Admin* const pd, admin());
    RETURN_IF_ERROR(FindStores(*pd));
    RecoveryView view;
    ASSIGN_OR_RETURN(view.regions, pd->Regions({}));
    view.lost = lost_;
    // Regions that PD does not know may still exist.
    for (const pdpb::Region& region : view.regions) {
      for (const metapb::Peer& peer : region.region().peers()) {
        const uint64_t store = peer.store_id();
        if (!stores_.contains(store) && !lost_.contains(store)) view.silent.insert(store);
      }
    }
    const std::vector<KeyRange> ranges = RangesInDoubt(view.regions, lost_);
    if (!ranges.empty()) {
      for (const auto& [id, store] : stores_) {
        const absl::Status answered = Survey(store, ranges, view.survivors);
        if (absl::IsUnavailable(answered) || absl::IsDeadlineExceeded(answered)) {
          view.silent.insert(id);
        } else {
          RETURN_IF_ERROR(answered);
        }
      }
    }
    return MakeRecoveryPlan(view);
  }

  // As Admin::GiveUpStores. Irreversible unless `check_only`.
  absl::Status GiveUpStores(bool check_only) {
    ASSIGN_OR_RETURN(client::Admin* const pd, admin());
    std::set<StoreId> ids;
    for (const uint64_t id : lost_) ids.insert(StoreId(id));
    return pd->GiveUpStores(ids, check_only);
  }

  // Starts the next step of every region that is not waiting; Look reports the outcome.
  void Revive(const RecoveryPlan& plan) {
    refusals_.clear();
    std::map<uint64_t, std::vector<recovery::v1::ReviveRequest>> requests;  // By store.
    for (const RegionPlan& region : plan.regions) {
      if (region.step != RecoveryStep::kRevive) continue;
      auto& of_store = requests[region.survivors.front().store];
      if (of_store.empty() || of_store.back().revivals_size() >= kRevivalsInOneCall) {
        of_store.emplace_back();
        for (const uint64_t id : lost_) of_store.back().add_lost_store_ids(id);
      }
      *of_store.back().add_revivals() = region.revival;
    }
    const auto pd = admin();
    if (!pd.ok()) return;
    for (auto& [store, of_store] : requests) {
      for (recovery::v1::ReviveRequest& request : of_store) {
        request.set_cluster_id((*pd)->cluster_id());
        const auto response =
            context_.session.probe().Revive(stores_[store].address, request, 6 * kAnswerLimit);
        if (response.ok()) {
          for (const auto& refusal : response->refusals()) {
            refusals_[refusal.region_id()] = refusal.reason();
          }
          continue;
        }
        for (const recovery::v1::Revival& revival : request.revivals()) {
          refusals_[revival.region_id()] = std::string(FromAbsl(response.status().message()));
        }
      }
    }
  }

  // Puts empty regions where nothing is left.
  void Create(const RecoveryPlan& plan) {
    const auto pd = admin();
    if (!pd.ok() || stores_.empty()) return;
    for (const RegionPlan& region : plan.regions) {
      if (region.step != RecoveryStep::kCreate) continue;
      const auto id = (*pd)->NewIds(2);
      if (!id.ok()) return;
      const auto by_peers = [](const auto& a, const auto& b) {
        return a.second.peers < b.second.peers;
      };
      Store& store = std::min_element(stores_.begin(), stores_.end(), by_peers)->second;
      recovery::v1::CreateEmptyRequest request;
      request.set_cluster_id((*pd)->cluster_id());
      metapb::Region& meta = *request.mutable_region();
      meta.set_id(*id);
      meta.set_start_key(region.range.start);
      meta.set_end_key(region.range.end);
      meta.mutable_region_epoch()->set_conf_ver(1);
      meta.mutable_region_epoch()->set_version(region.version);
      metapb::Peer& peer = *meta.add_peers();
      peer.set_id(*id + 1);
      peer.set_store_id(store.id);
      ++store.peers;
      const absl::Status created =
          context_.session.probe().CreateEmpty(store.address, request, kAnswerLimit);
      if (!created.ok()) refusals_[0] = std::string(FromAbsl(created.message()));
    }
  }

  // Why the last steps were refused, by region; 0: a region that was to be created.
  const std::map<uint64_t, std::string>& refusals() const { return refusals_; }

 private:
  struct Store {
    uint64_t id = 0;
    std::string address;
    uint64_t peers = 0;
  };

  absl::StatusOr<client::Admin*> admin() { return context_.session.admin(); }
  // Lists the stores; those that were declared lost earlier also count as lost.
  absl::Status FindStores(client::Admin& pd) {
    ASSIGN_OR_RETURN(const std::vector<steering::v1::StoreDetail> stores, pd.steering().Stores());
    stores_.clear();
    for (const steering::v1::StoreDetail& store : stores) {
      const uint64_t id = store.store().id();
      if (store.store().physically_destroyed()) lost_.insert(id);
      if (!lost_.contains(id)) stores_[id] = {id, store.store().address(), store.peers()};
    }
    return absl::OkStatus();
  }

  absl::Status Survey(const Store& store, std::vector<KeyRange> ranges,
                      std::vector<Survivor>& survivors) {
    ASSIGN_OR_RETURN(client::Admin* const pd, admin());
    while (!ranges.empty()) {
      recovery::v1::SurveyRequest request;
      request.set_cluster_id(pd->cluster_id());
      request.set_to_store_id(store.id);
      for (const KeyRange& range : ranges) {
        pdpb::KeyRange& one = *request.add_ranges();
        one.set_start_key(range.start);
        one.set_end_key(range.end);
      }
      ASSIGN_OR_RETURN(const recovery::v1::SurveyResponse response,
                       context_.session.probe().Survey(store.address, request, kAnswerLimit));
      for (const recovery::v1::Replica& replica : response.replicas()) {
        // Without a region: the replica has just been destroyed.
        if (replica.region().id() != 0) survivors.push_back({store.id, replica});
      }
      const std::string& more_from = response.more_from();
      if (more_from.empty()) break;
      std::erase_if(ranges, [&more_from](const KeyRange& range) {
        return !range.end.empty() && range.end <= more_from;
      });
      if (!ranges.empty()) ranges[0].start = std::max(ranges[0].start, more_from);
    }
    return absl::OkStatus();
  }

  CommandContext& context_;
  std::set<uint64_t> lost_;
  std::map<uint64_t, Store> stores_;
  std::map<uint64_t, std::string> refusals_;
};

constexpr env::Duration kHearingLimit = std::chrono::seconds(15);
constexpr env::Duration kPause = std::chrono::milliseconds(200);

using recovery::v1::Replica;

std::string_view StepName(RecoveryStep step) {
  constexpr std::array<std::string_view, 4> kNames = {"revive", "await leader", "wait",
                                                      "create empty"};
  return kNames[static_cast<size_t>(step)];
}

std::string_view LossName(PossibleLoss loss) {
  constexpr std::array<std::string_view, 4> kNames = {"nothing", "latest", "some", "everything"};
  return kNames[static_cast<size_t>(loss)];
}

// Entries that may never have been acknowledged, and are kept.
uint64_t Uncertain(const Replica& replica) {
  return replica.last_index() - std::min(replica.last_index(), replica.commit_index());
}

// "1: 7/120 (118)  2: 7/95 (95)".
std::string SurvivorsText(const RegionPlan& region) {
  std::string text;
  for (const Survivor& survivor : region.survivors) {
    const Replica& replica = survivor.replica;
    text += fmt::format("{}{}: {}/{} ({})", text.empty() ? "" : "  ", survivor.store,
                        replica.last_term(), replica.last_index(), replica.commit_index());
  }
  return text.empty() ? "none" : text;
}

std::string StepText(const RegionPlan& region) {
  switch (region.step) {
    case RecoveryStep::kRevive:
      return fmt::format("recovers from store {}", region.survivors.front().store);
    case RecoveryStep::kAwaitLeader:
      return "elects its leader";
    case RecoveryStep::kCreate:
      return "an empty region would take its place";
    case RecoveryStep::kWait:
      break;
  }
  return "waits: " + region.reason;
}

std::string LossText(const RegionPlan& region) {
  if (region.has_majority) return "nothing: it has a majority";
  switch (region.loss) {
    case PossibleLoss::kNothing:
      return "nothing: the last leader survives";
    case PossibleLoss::kLatest:
      return "the latest writes";
    case PossibleLoss::kSome:
      return "some writes, for certain";
    case PossibleLoss::kEverything:
      break;
  }
  return "everything";
}

Json RegionToJson(const client::KeyCodec& codec, const RegionPlan& region, const Console& console) {
  Json survivors = Json::array();
  for (const Survivor& survivor : region.survivors) {
    const Replica& replica = survivor.replica;
    survivors.push_back({{"store", survivor.store},
                         {"peer", replica.peer_id()},
                         {"last_term", replica.last_term()},
                         {"last_index", replica.last_index()},
                         {"commit_index", replica.commit_index()},
                         {"led_last", replica.led_last()}});
  }
  Json json{{"region", region.region_id},
            {"start_key", BoundaryText(codec, region.range.start, console)},
            {"end_key", BoundaryText(codec, region.range.end, console)},
            {"lost_stores", region.lost_stores},
            {"survivors", std::move(survivors)},
            {"step", StepName(region.step)},
            {"may_be_lost", LossName(region.loss)}};
  if (!region.reason.empty()) json["reason"] = region.reason;
  if (region.step == RecoveryStep::kRevive) {
    json["from_store"] = region.survivors.front().store;
    json["uncertain_entries"] = Uncertain(region.survivors.front().replica);
  }
  return json;
}

// A list of objects, and a table.
Result Describe(const client::KeyCodec& codec, const std::vector<RegionPlan>& regions,
                const Console& console) {
  Json list = Json::array();
  toolkit::Table table({">REGION", "FROM", "TO", "LOST ON", "LEFT: TERM/LAST (COMMITTED)", "ACTION",
                        "POSSIBLE LOSS"});
  for (const RegionPlan& region : regions) {
    list.push_back(RegionToJson(codec, region, console));
    table.AddRow({region.region_id == 0 ? "-" : std::to_string(region.region_id),
                  BoundaryLabel(codec, region.range.start, console),
                  BoundaryLabel(codec, region.range.end, console),
                  fmt::format("{}", fmt::join(region.lost_stores, " ")), SurvivorsText(region),
                  StepText(region), LossText(region)});
  }
  return {std::move(list), table.Take()};
}

class RecoverCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    AddStoreOption(app, "--lost-stores", lost_names_, "The stores that are permanently lost")
        ->delimiter(',')
        ->required();
    auto* plan = app.add_flag("--plan", plan_, "Only print the plan; the default");
    auto* apply =
        app.add_flag(
               "--apply", apply_,
               "Execute the plan: the stores are declared lost, and the regions continue on the "
               "remaining replicas")
            ->excludes(plan);
    app.add_flag("--create-empty", create_empty_,
                 "With --apply: create empty regions where no replica is left")
        ->needs(apply);
    app.add_flag("--yes", yes_, "Do not ask");
    TakeTime(app.add_option("--wait", wait_seconds_,
                            "Maximum duration; to continue after it, run the command again"),
             0)
        ->capture_default_str();
    AddExamples(app, {"recover --lost-stores 3,4", "recover --lost-stores 3,4 --apply"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    ASSIGN_OR_RETURN(client::RegionAdmin* const regions, context.regions());
    const client::KeyCodec& codec = regions->codec();
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    for (const std::string& name : lost_names_) {
      ASSIGN_OR_RETURN(lost_.emplace_back(), FindStoreId(*admin, name));
    }
    Recovery recovery(context, {lost_.begin(), lost_.end()});
    const absl::Status may_be_lost = recovery.GiveUpStores(/*check_only=*/true);
    // A plan may be made in advance; what it needs is that the stores are known.
    if (apply_ || absl::IsNotFound(may_be_lost)) RETURN_IF_ERROR(may_be_lost);
    ASSIGN_OR_RETURN(const RecoveryPlan plan, LookPatiently(context, recovery));
    Result planned = Describe(codec, plan.regions, console);
    if (!apply_ || plan.regions.empty()) return Announce(plan, std::move(planned), may_be_lost);
    if (!console.json) console.out << planned.text;
    RETURN_IF_ERROR(Confirm(console, yes_, Question(plan)));
    RETURN_IF_ERROR(recovery.GiveUpStores(/*check_only=*/false));
    return Apply(context, codec, recovery);
  }

  // A new leader of PD receives the reports of the regions' leaders within seconds. Such regions
  // need no recovery, nor do those that take longer.
  static absl::StatusOr<RecoveryPlan> LookPatiently(CommandContext& context, Recovery& recovery) {
    const env::Instant end = context.clock.Now() + kHearingLimit;
    while (true) {
      ASSIGN_OR_RETURN(RecoveryPlan plan, recovery.Look());
      if (!plan.IsEarly() || context.clock.Now() >= end || context.processes.Pause(kPause)) {
        plan.SetAsideLeaderless();
        return plan;
      }
    }
  }

  std::string Question(const RecoveryPlan& plan) const {
    const auto gone = static_cast<size_t>(std::count_if(
        plan.regions.begin(), plan.regions.end(),
        [](const RegionPlan& region) { return region.step == RecoveryStep::kCreate; }));
    std::string question =
        fmt::format("Permanently declared lost: {} {}, with any data of {} held only there.",
                    lost_.size() == 1 ? "store" : "stores", fmt::join(lost_, ", "),
                    toolkit::Counted(plan.regions.size(), "region"));
    if (create_empty_ && gone > 0) {
      question += fmt::format(" Recreated empty: {}.", toolkit::Counted(gone, "region"));
    }
    return question;
  }

  static Result Announce(const RecoveryPlan& plan, Result planned,
                         const absl::Status& may_be_lost) {
    std::string text = plan.regions.empty() ? "" : std::move(planned.text);
    text += fmt::format("{} without a majority of replicas, {} unchanged\n",
                        toolkit::Counted(plan.regions.size(), "region"),
                        toolkit::Counted(plan.sound, "region"));
    if (plan.regions.empty()) {
      text += "nothing to recover; `flotilla store declare-lost` declares a store lost\n";
    } else if (may_be_lost.ok()) {
      text += "nothing was changed; --apply does it\n";
    } else {
      text += FormatLine("--apply would be refused now: {}", FromAbsl(may_be_lost.message()));
    }
    return {{{"applied", false},
             {"sound_regions", plan.sound},
             {"may_apply", may_be_lost.ok()},
             {"regions", std::move(planned.json)}},
            std::move(text)};
  }

  // What there is to do for this run.
  bool IsOpen(const RegionPlan& region) const {
    return region.step != RecoveryStep::kCreate || create_empty_;
  }

  absl::StatusOr<Result> Apply(CommandContext& context, const client::KeyCodec& codec,
                               Recovery& recovery) {
    const env::Instant end = context.clock.Now() + ToMillis(wait_seconds_);
    // As they were first seen; a split in a log may bring more of them.
    std::map<std::string, RegionPlan> seen;
    std::vector<RegionPlan> left;
    while (true) {
      const auto plan = recovery.Look();
      if (plan.ok()) {
        left = plan->regions;
        for (const RegionPlan& region : left) {
          RegionPlan& first = seen.emplace(region.range.start, region).first->second;
          if (first.step == RecoveryStep::kWait) first = region;
        }
        if (std::none_of(left.begin(), left.end(), [this](const auto& r) { return IsOpen(r); })) {
          break;
        }
        recovery.Revive(*plan);
        if (create_empty_) recovery.Create(*plan);
        ShowProgress(context, seen.size(), left.size());
      } else if (!absl::IsUnavailable(plan.status()) && !absl::IsDeadlineExceeded(plan.status())) {
        return plan.status();
      }
      const bool is_interrupted = context.processes.Pause(kPause);
      if (is_interrupted || context.clock.Now() >= end) {
        return Unfinished(is_interrupted, left, recovery);
      }
    }
    std::vector<RegionPlan> done;
    for (auto& [start, region] : seen) {
      if (IsOpen(region)) done.push_back(std::move(region));
    }
    return Report(context.console, codec, done, left);
  }

  void ShowProgress(CommandContext& context, size_t seen, size_t left) {
    if (progress_ == nullptr) {
      progress_ = std::make_unique<ProgressBar>(context.console, context.clock, "regions", seen);
    }
    progress_->Update(seen - std::min(seen, left), seen - std::min(seen, left));
  }

  static absl::Status Unfinished(bool is_interrupted, const std::vector<RegionPlan>& left,
                                 const Recovery& recovery) {
    std::string what = fmt::format("not recovered yet: {}; run the same command again to resume",
                                   toolkit::Counted(left.size(), "region"));
    for (const RegionPlan& region : left) {
      const auto refusal = recovery.refusals().find(region.region_id);
      const std::string why =
          refusal != recovery.refusals().end() ? refusal->second : region.reason;
      if (why.empty()) continue;
      what += fmt::format(" (region {}: {})", region.region_id, why);
      break;
    }
    return is_interrupted ? absl::CancelledError(what) : absl::DeadlineExceededError(what);
  }

  // `left`: of which there is no replica, and which were not asked for.
  static Result Report(const Console& console, const client::KeyCodec& codec,
                       const std::vector<RegionPlan>& done, const std::vector<RegionPlan>& left) {
    Result recovered = Describe(codec, done, console);
    std::string text = done.empty() ? "" : "\nrecovered:\n" + recovered.text;
    text += fmt::format(
        "{} recovered; PD rebuilds the missing replicas if stores have space, and `flotilla "
        "status` shows when that is done\n",
        toolkit::Counted(done.size(), "region"));
    if (!left.empty()) {
      text += fmt::format(
          "{} without any replica, whose keys are unavailable; --create-empty recreates them "
          "without data\n",
          toolkit::Counted(left.size(), "region"));
    }
    return {{{"applied", true},
             {"regions", std::move(recovered.json)},
             {"without_replicas", Describe(codec, left, console).json}},
            std::move(text),
            left.empty() ? ExitCode::kOk : ExitCode::kFailed};
  }

  std::vector<std::string> lost_names_;
  std::vector<uint64_t> lost_;
  bool plan_ = false;
  bool apply_ = false;
  bool create_empty_ = false;
  bool yes_ = false;
  double wait_seconds_ = 600;
  std::unique_ptr<ProgressBar> progress_;
};

}  // namespace

void DeclareRecoverCommand(CommandTree& tree) {
  tree.Add<RecoverCommand>(tree.root(), "recover",
                           "Recover regions after most of their replicas were permanently lost");
}

}  // namespace flotilla::cli
