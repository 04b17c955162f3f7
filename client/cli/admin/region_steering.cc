// `flotilla region move`, `merge` and their like: what PD's schedulers do, on command.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "client/cli/admin/region_text.h"
#include "client/cli/admin/store_argument.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/sdk/region_change.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using client::RegionChange;
using steering::v1::Operator;
using steering::v1::StartOperatorRequest;

// A leader reports within a second that its followers have caught up, and after 5 s those that are
// down.
constexpr double kCatchUpSeconds = 6;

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

// For how long balance leaves a changed region alone; empty: it does not.
absl::StatusOr<std::string> FindHold(client::Admin& admin) {
  ASSIGN_OR_RETURN(const auto options, admin.steering().Options());
  for (const steering::v1::Option& option : options) {
    if (option.name() == "schedule.manual-hold" && option.value() != "0s") return option.value();
  }
  return "";
}

// A command that changes the region whose id is its first argument. The rest is its own.
class SteerCommand : public ResultCommand {
 public:
  void Declare(CLI::App& app) final {
    app.add_option("id", id_, "Region id")->required();
    DeclareRest(app);
    patience_.Declare(app);
  }

 protected:
  virtual void DeclareRest(CLI::App& app) = 0;
  // Fills in what is asked for. Returns what is then done, as a sentence says it: "store 4 leads
  // region 7".
  virtual absl::StatusOr<std::string> Ask(client::Admin& admin,
                                          StartOperatorRequest& request) const = 0;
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
    ASSIGN_OR_RETURN(const std::string outcome, Ask(*admin, request));
    RETURN_IF_ERROR(MayBegin(context, *admin, before));
    RegionChange change(&context.clock, admin, request, before);
    RETURN_IF_ERROR(change.Begin());
    if (patience_.is_none()) return DescribeBegun(change.op());
    const env::Instant start = context.clock.Now();
    const auto seconds = [&] { return env::Millis(context.clock.Now() - start) / 1000; };
    const bool has_steps = !change.op().steps().empty();
    {
      StatusLine line(context.console);
      RETURN_IF_ERROR(patience_.Await(context, fmt::format("region {} is not changed", id_), [&] {
        absl::StatusOr<bool> is_done = change.Look();
        if (!is_done.value_or(true)) {
          line.Show(fmt::format("region {}: {} ({})", id_, toolkit::ProgressText(change.op()),
                                toolkit::HumanSeconds(seconds())));
        }
        return is_done;
      }));
    }
    const int64_t took = has_steps ? seconds() : -1;
    ASSIGN_OR_RETURN(const pdpb::Region after, ResultOf(change, before, *admin));
    ASSIGN_OR_RETURN(const std::string note, FindSurplus(after, *admin));
    Result result = Describe(outcome, before, after, note, took);
    if (request.has_merge()) return result;
    // The change is made even if this call fails.
    if (const std::string hold = FindHold(*admin).value_or(""); !hold.empty()) {
      result.json["held_for"] = hold;
      result.text +=
          fmt::format("balance leaves the region alone for {}; a placement rule lasts\n", hold);
    }
    return result;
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
    if (!note.empty()) text += FormatLine("note: {}", note);
    return {std::move(json), std::move(text)};
  }

  uint64_t id_ = 0;
  Patience patience_{600};
};

class TransferLeaderCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    AddStoreOption(app, "store,--to", store_, "Store of the new leader")->required();
    AddExamples(app, {"region transfer-leader 7 4"});
  }
  absl::StatusOr<std::string> Ask(client::Admin& admin,
                                  StartOperatorRequest& request) const override {
    ASSIGN_OR_RETURN(const uint64_t store, FindStoreId(admin, store_));
    request.mutable_transfer_leader()->set_to_store(store);
    return fmt::format("store {} leads region {}", store, id());
  }

  std::string store_;
};

class AddPeerCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    AddStoreOption(app, "store,--store", store_, "Store for the new replica")->required();
    app.add_flag("--learner", learner_, "Add a learner, a replica without a vote");
    AddExamples(app, {"region add-peer 7 4", "region add-peer 7 4 --learner"});
  }
  absl::StatusOr<std::string> Ask(client::Admin& admin,
                                  StartOperatorRequest& request) const override {
    ASSIGN_OR_RETURN(const uint64_t store, FindStoreId(admin, store_));
    request.mutable_add_peer()->set_store(store);
    request.mutable_add_peer()->set_learner(learner_);
    return fmt::format("store {} has a replica of region {}", store, id());
  }

  std::string store_;
  bool learner_ = false;
};

class RemovePeerCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    AddStoreOption(app, "store,--store", store_, "Store of the replica to remove")->required();
    app.add_flag("--yes", yes_, "Do not ask");
    AddExamples(app, {"region remove-peer 7 4 --yes"});
  }
  absl::StatusOr<std::string> Ask(client::Admin& admin,
                                  StartOperatorRequest& request) const override {
    ASSIGN_OR_RETURN(const uint64_t store, FindStoreId(admin, store_));
    request.mutable_remove_peer()->set_store(store);
    return fmt::format("store {} has no replica of region {}", store, id());
  }
  absl::Status MayBegin(const CommandContext& context, client::Admin&,
                        const pdpb::Region& before) const override {
    return Confirm(context.console, yes_,
                   fmt::format("Region {} on stores {} will have one replica fewer until PD adds "
                               "one according to the placement rules.",
                               id(), PeersText(before)));
  }

  std::string store_;
  bool yes_ = false;
};

class MoveCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    AddStoreOption(app, "from,--from", from_, "Store of the replica to move")->required();
    AddStoreOption(app, "to,--to", to_, "Store to move the replica to")->required();
    AddExamples(app, {"region move 7 --from 1 --to 4"});
  }
  absl::StatusOr<std::string> Ask(client::Admin& admin,
                                  StartOperatorRequest& request) const override {
    ASSIGN_OR_RETURN(const uint64_t from, FindStoreId(admin, from_));
    ASSIGN_OR_RETURN(const uint64_t to, FindStoreId(admin, to_));
    request.mutable_move_peer()->set_from_store(from);
    request.mutable_move_peer()->set_to_store(to);
    return fmt::format("region {} is on store {} instead of store {}", id(), to, from);
  }

  std::string from_;
  std::string to_;
};

class MergeCommand final : public SteerCommand {
  void DeclareRest(CLI::App& app) override {
    TakeNumberFrom(
        app.add_option("--into", into_, "Neighbour to merge into; default: the smaller one"), 1);
    AddExamples(app, {"region merge 7", "region merge 7 --into 8"});
  }
  absl::StatusOr<std::string> Ask(client::Admin&, StartOperatorRequest& request) const override {
    request.mutable_merge()->set_into_region(into_);
    return fmt::format("region {} is a part of its neighbour", id());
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
  absl::StatusOr<std::string> Ask(client::Admin&, StartOperatorRequest& request) const override {
    request.mutable_scatter();
    return fmt::format("region {} is led by its store with the fewest leaders", id());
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
