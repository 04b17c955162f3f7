// `flotilla region move`, `merge` and their like: what PD's schedulers do, on command.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "client/cli/admin/region_text.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using steering::v1::GetOperatorsResponse;
using steering::v1::Operator;
using steering::v1::StartOperatorRequest;

// A leader reports within a second that its followers have caught up, and after 5 s those that are
// down.
constexpr double kCatchUpSeconds = 6;

bool HasSettled(const pdpb::Region& region) {
  return absl::c_all_of(region.region().peers(), [](const metapb::Peer& peer) {
    return peer.role() == metapb::Voter || peer.role() == metapb::Learner;
  });
}

Json MembersToJson(const pdpb::Region& region) {
  Json stores = Json::array();
  for (const metapb::Peer& peer : region.region().peers()) stores.push_back(peer.store_id());
  return {{"region", region.region().id()},
          {"leader_store", region.leader().store_id()},
          {"stores", std::move(stores)}};
}

// What PD will undo by itself, in a sentence; empty: nothing.
absl::StatusOr<std::string> FindSurplus(const pdpb::Region& region, client::Admin& admin) {
  const metapb::Region& meta = region.region();
  ASSIGN_OR_RETURN(const toolkit::RegionFigures figures,
                   toolkit::LoadFigures(admin, {meta.start_key(), meta.end_key()}));
  const auto it = figures.find(meta.id());
  const auto wanted = it == figures.end() ? 0 : static_cast<int64_t>(it->second.wanted_voters());
  const int64_t voters = absl::c_count_if(
      meta.peers(), [](const metapb::Peer& peer) { return peer.role() != metapb::Learner; });
  if (wanted == 0 || voters <= wanted) return "";
  return fmt::format(
      "the placement rules ask for {}, so PD removes {} again; a rule or schedule.max-replicas "
      "keeps it",
      toolkit::Counted(wanted, "replica"),
      voters == wanted + 1 ? "one" : std::to_string(voters - wanted));
}

// One change of a region: asked of PD, and followed until the region is as it was wanted.
//
// When its leader changes, PD drops its operators and restarts their ids. A new term indicates
// this; the region itself then shows whether the change was made, and if it was not, the change is
// requested again.
class RegionChange {
 public:
  // Whether a region is as it was wanted; null: there is no such region any more.
  using IsGranted = std::function<bool(const pdpb::Region* now)>;

  // `request`: its region_id and what. `context` and `admin` must outlive it.
  RegionChange(CommandContext* context, client::Admin* admin, StartOperatorRequest request,
               IsGranted is_granted)
      : context_(context),
        admin_(admin),
        request_(std::move(request)),
        is_granted_(std::move(is_granted)),
        begun_(context->clock.Now()) {}

  // Asks PD to begin.
  absl::Status Begin() {
    // The term first: if the leader changes afterwards, the operator's id is detected as stale.
    ASSIGN_OR_RETURN(const GetOperatorsResponse before, AskForOperator());
    leadership_term_ = before.leadership_term();
    ASSIGN_OR_RETURN(operator_, admin_->steering().Start(request_));
    return absl::OkStatus();
  }
  // No steps: the region is already in the requested state.
  const Operator& op() const { return operator_; }

  // After Begin: until the change is made. Unknown, with PD's reason: it gave up.
  absl::Status Await(const Patience& patience) {
    if (operator_.steps().empty()) return absl::OkStatus();
    StatusLine line(context_->console);
    return patience.Await(*context_, fmt::format("region {} is not changed", request_.region_id()),
                          [&] { return Look(line); });
  }

  // After Await: the region once it was changed, before anything else changes it again. nullopt:
  // there was nothing to do, or this PD is older than the answer.
  const std::optional<pdpb::Region>& result() const { return result_; }

 private:
  absl::StatusOr<GetOperatorsResponse> AskForOperator() const {
    steering::v1::GetOperatorsRequest request;
    request.set_region_id(request_.region_id());
    request.set_operator_id(operator_.id());
    request.set_history(1);
    return admin_->steering().Operators(std::move(request));
  }

  absl::StatusOr<bool> Look(StatusLine& line) {
    ASSIGN_OR_RETURN(const GetOperatorsResponse known, AskForOperator());
    if (known.leadership_term() != leadership_term_) {
      ASSIGN_OR_RETURN(const bool is_done, LookAtRegion());
      leadership_term_ = known.leadership_term();
      return is_done;
    }
    for (const Operator& op : known.running()) {
      if (op.id() != operator_.id()) continue;
      const auto waited =
          std::chrono::duration_cast<std::chrono::seconds>(context_->clock.Now() - begun_);
      line.Show(fmt::format("region {}: {} ({})", op.region_id(), toolkit::ProgressText(op),
                            toolkit::HumanSeconds(waited.count())));
      return false;
    }
    for (const Operator& op : known.ended()) {
      if (op.id() != operator_.id()) continue;
      if (op.status() == pdpb::SUCCESS) {
        if (op.has_result()) result_ = op.result();
        return true;
      }
      return absl::UnknownError(fmt::format("region {}: {} after {} of {}{}", op.region_id(),
                                            toolkit::StatusText(op.status()), op.steps_done(),
                                            toolkit::Counted(op.steps_size(), "step"),
                                            op.end_reason().empty() ? "" : ": " + op.end_reason()));
    }
    return LookAtRegion();
  }

  // For when PD does not know the operator any more.
  absl::StatusOr<bool> LookAtRegion() {
    // Another one may have its number by now.
    operator_.clear_id();
    const absl::StatusOr<pdpb::Region> region = admin_->RegionById(RegionId(request_.region_id()));
    if (!region.ok() && !absl::IsNotFound(region.status())) return region.status();
    if (is_granted_(region.ok() ? &*region : nullptr)) {
      if (region.ok()) result_ = *region;
      return true;
    }
    if (!region.ok()) return region.status();
    absl::StatusOr<Operator> again = admin_->steering().Start(request_);
    if (absl::IsAlreadyExists(again.status())) {
      // Another operator comes first, maybe one that repairs the region; or a replica is in the
      // way.
      ASSIGN_OR_RETURN(const GetOperatorsResponse others, AskForOperator());
      if (!others.running().empty()) return false;
    }
    if (excuse_.Covers(again.status(), context_->clock.Now())) return false;
    RETURN_IF_ERROR(again.status());
    operator_ = *std::move(again);
    return operator_.steps().empty();
  }

  CommandContext* const context_;
  client::Admin* const admin_;
  const StartOperatorRequest request_;
  const IsGranted is_granted_;
  Operator operator_;
  std::optional<pdpb::Region> result_;
  uint64_t leadership_term_ = 0;
  env::Instant begun_;
  NewLeaderExcuse excuse_;
};

// A command that changes the region whose id is its first argument. The rest is its own.
class SteerCommand : public ResultCommand {
 public:
  void Declare(CLI::App& app) final {
    app.add_option("id", id_, "Region id")->required();
    DeclareRest(app);
    patience_.Declare(app);
  }

 protected:
  struct Goal {
    // What is done, as a sentence says it: "store 4 leads region 7".
    std::string outcome;
    RegionChange::IsGranted is_granted;
  };

  virtual void DeclareRest(CLI::App& app) = 0;
  // Fills in what is asked for. `before` outlives the goal.
  virtual Goal Ask(StartOperatorRequest& request, const pdpb::Region& before) const = 0;
  // Asks the user, or waits for the region, where that is due.
  virtual absl::Status MayBegin(const CommandContext&, client::Admin&, const pdpb::Region&) const {
    return absl::OkStatus();
  }

  uint64_t id() const { return id_; }

 private:
  absl::StatusOr<Result> Execute(CommandContext& context) final {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const pdpb::Region before, admin->RegionById(RegionId(id_)));
    StartOperatorRequest request;
    request.set_region_id(id_);
    const Goal goal = Ask(request, before);
    RETURN_IF_ERROR(MayBegin(context, *admin, before));
    RegionChange change(&context, admin, std::move(request), goal.is_granted);
    RETURN_IF_ERROR(change.Begin());
    if (patience_.is_none()) return DescribeBegun(change.op());
    const env::Instant start = context.clock.Now();
    RETURN_IF_ERROR(change.Await(patience_));
    const auto seconds =
        std::chrono::duration_cast<std::chrono::seconds>(context.clock.Now() - start).count();
    ASSIGN_OR_RETURN(const pdpb::Region after, ResultOf(change, before, *admin));
    ASSIGN_OR_RETURN(const std::string note, FindSurplus(after, *admin));
    return Describe(goal.outcome, before, after, note, change.op().steps().empty() ? -1 : seconds);
  }

  static Result DescribeBegun(const Operator& op) {
    const bool is_done = op.steps().empty();
    std::string text = is_done ? "nothing to do: already in that state\n"
                               : fmt::format("PD started operator {}:\n", op.id());
    for (const std::string& step : op.steps()) text += "  " + step + "\n";
    return {{{"region", op.region_id()},
             {"operator", op.id()},
             {"done", is_done},
             {"steps", op.steps()}},
            std::move(text)};
  }

  // As the change left the region; what PD's checkers do afterwards is another change.
  static absl::StatusOr<pdpb::Region> ResultOf(const RegionChange& change,
                                               const pdpb::Region& before, client::Admin& admin) {
    if (change.result().has_value()) return *change.result();
    // The region that has its first key now: a merged one is its neighbour's.
    ASSIGN_OR_RETURN(
        const std::vector<pdpb::Region> found,
        admin.Regions({before.region().start_key(), before.region().end_key()}, /*limit=*/1));
    if (found.empty()) return absl::NotFoundError("PD does not know the region now");
    return found.front();
  }

  // `seconds`: that it took; -1: there was nothing to do. `note` may be empty.
  Result Describe(const std::string& outcome, const pdpb::Region& before, const pdpb::Region& after,
                  const std::string& note, int64_t seconds) const {
    Json json{{"region", id_},
              {"done", true},
              {"changed", seconds >= 0},
              {"before", MembersToJson(before)},
              {"after", MembersToJson(after)}};
    if (!note.empty()) json["note"] = note;
    if (seconds < 0) return {std::move(json), "nothing to do: " + outcome + " already\n"};
    std::string text = fmt::format("{}, after {}\n", outcome, toolkit::HumanSeconds(seconds));
    for (const auto& [when, region] : {std::pair("before", &before), std::pair("after", &after)}) {
      text += fmt::format("  {:<6}  region {} on stores {}\n", when, region->region().id(),
                          PeersText(*region));
    }
    if (!note.empty()) text += "note: " + note + "\n";
    return {std::move(json), std::move(text)};
  }

  uint64_t id_ = 0;
  Patience patience_{600};
};

class TransferLeaderCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    app.add_option("store,--to", store_, "Store of the new leader")->required();
    AddExamples(app, {"region transfer-leader 7 4"});
  }
  Goal Ask(StartOperatorRequest& request, const pdpb::Region&) const override {
    request.mutable_transfer_leader()->set_to_store(store_);
    const auto is_granted = [this](const pdpb::Region* now) {
      return now != nullptr && now->leader().store_id() == store_;
    };
    return {fmt::format("store {} leads region {}", store_, id()), is_granted};
  }

  uint64_t store_ = 0;
};

class AddPeerCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    app.add_option("store,--store", store_, "Store for the new replica")->required();
    app.add_flag("--learner", learner_, "Add a learner, a replica without a vote");
    AddExamples(app, {"region add-peer 7 4", "region add-peer 7 4 --learner"});
  }
  Goal Ask(StartOperatorRequest& request, const pdpb::Region&) const override {
    request.mutable_add_peer()->set_store(store_);
    request.mutable_add_peer()->set_learner(learner_);
    const auto is_granted = [this](const pdpb::Region* now) {
      const metapb::Peer* const peer = now == nullptr ? nullptr : toolkit::PeerOn(*now, store_);
      return peer != nullptr && peer->role() == (learner_ ? metapb::Learner : metapb::Voter);
    };
    return {fmt::format("store {} has a replica of region {}", store_, id()), is_granted};
  }

  uint64_t store_ = 0;
  bool learner_ = false;
};

class RemovePeerCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    app.add_option("store,--store", store_, "Store of the replica to remove")->required();
    app.add_flag("--yes", yes_, "Do not ask");
    AddExamples(app, {"region remove-peer 7 4 --yes"});
  }
  Goal Ask(StartOperatorRequest& request, const pdpb::Region&) const override {
    request.mutable_remove_peer()->set_store(store_);
    const auto is_granted = [this](const pdpb::Region* now) {
      return now != nullptr && toolkit::PeerOn(*now, store_) == nullptr && HasSettled(*now);
    };
    return {fmt::format("store {} has no replica of region {}", store_, id()), is_granted};
  }
  absl::Status MayBegin(const CommandContext& context, client::Admin&,
                        const pdpb::Region& before) const override {
    return Confirm(context.console, yes_,
                   fmt::format("Region {} on stores {} will have one replica fewer until PD adds "
                               "one according to the placement rules.",
                               id(), PeersText(before)));
  }

  uint64_t store_ = 0;
  bool yes_ = false;
};

class MoveCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    app.add_option("from,--from", from_, "Store of the replica to move")->required();
    app.add_option("to,--to", to_, "Store to move the replica to")->required();
    AddExamples(app, {"region move 7 --from 1 --to 4"});
  }
  Goal Ask(StartOperatorRequest& request, const pdpb::Region&) const override {
    request.mutable_move_peer()->set_from_store(from_);
    request.mutable_move_peer()->set_to_store(to_);
    const auto is_granted = [this](const pdpb::Region* now) {
      return now != nullptr && toolkit::PeerOn(*now, from_) == nullptr &&
             toolkit::PeerOn(*now, to_) != nullptr && HasSettled(*now);
    };
    return {fmt::format("region {} is on store {} instead of store {}", id(), to_, from_),
            is_granted};
  }

  uint64_t from_ = 0;
  uint64_t to_ = 0;
};

class MergeCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    TakeNumberFrom(
        app.add_option("--into", into_, "Neighbour to merge into; default: the smaller one"), 1);
    AddExamples(app, {"region merge 7", "region merge 7 --into 8"});
  }
  Goal Ask(StartOperatorRequest& request, const pdpb::Region&) const override {
    request.mutable_merge()->set_into_region(into_);
    const auto is_granted = [](const pdpb::Region* now) { return now == nullptr; };
    return {fmt::format("region {} is a part of its neighbour", id()), is_granted};
  }
  // PD refuses to merge a region whose followers are catching up, as they are right after a split.
  // If they still are after this wait, its refusal names the region.
  absl::Status MayBegin(const CommandContext& context, client::Admin& admin,
                        const pdpb::Region& before) const override {
    const absl::Status waited =
        Patience(kCatchUpSeconds).Await(context, "replicas have not caught up", [&] {
          return absl::c_none_of(Involved(admin, before.region()), IsCatchingUp);
        });
    return absl::IsCancelled(waited) ? absl::CancelledError("interrupted; nothing was merged")
                                     : absl::OkStatus();
  }

  // The region and those that may absorb it, as far as PD knows them.
  std::vector<pdpb::Region> Involved(client::Admin& admin, const metapb::Region& region) const {
    std::vector<pdpb::Region> involved =
        admin.Regions({region.start_key(), ""}, /*limit=*/2).value_or(std::vector<pdpb::Region>());
    if (auto left = admin.RegionBefore(region.start_key()); left.ok()) involved.push_back(*left);
    std::erase_if(involved, [&](const pdpb::Region& one) {
      return into_ != 0 && one.region().id() != into_ && one.region().id() != id();
    });
    return involved;
  }

  static bool IsCatchingUp(const pdpb::Region& region) {
    return !region.pending_peers().empty() && region.down_peers().empty();
  }

  uint64_t into_ = 0;
};

class ScatterCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override { AddExamples(app, {"region scatter 7"}); }
  Goal Ask(StartOperatorRequest& request, const pdpb::Region& before) const override {
    request.mutable_scatter();
    const auto is_granted = [&before](const pdpb::Region* now) {
      const uint64_t leader = now == nullptr ? 0 : now->leader().store_id();
      return leader != 0 && leader != before.leader().store_id();
    };
    return {fmt::format("region {} is led by its store with the fewest leaders", id()), is_granted};
  }
};

}  // namespace

void DeclareRegionSteering(CommandTree& tree, CLI::App& region) {
  tree.Add<TransferLeaderCommand>(region, "transfer-leader",
                                  "Transfer the leadership of a region to another store");
  tree.Add<MoveCommand>(region, "move", "Move a replica of a region from one store to another");
  tree.Add<AddPeerCommand>(region, "add-peer", "Add a replica to a region");
  tree.Add<RemovePeerCommand>(region, "remove-peer", "Remove a replica of a region");
  tree.Add<ScatterCommand>(
      region, "scatter", "Move a region's leader to the one of its stores with the fewest leaders");
  tree.Add<MergeCommand>(region, "merge", "Merge a region into a neighbour");
}

}  // namespace flotilla::cli
