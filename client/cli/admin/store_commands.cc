// `flotilla store`: shows and administers stores.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/admin/cluster_wait.h"
#include "client/cli/admin/store_argument.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using steering::v1::StoreDetail;
using steering::v1::UpdateStoreRequest;

class StoreListCommand final : public ResultCommand {
  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const toolkit::ClusterState state, AwaitClusterState(context));
    toolkit::Table table({">STORE", "ADDRESS", "STATE", "HEALTH", ">PEERS", ">LEADERS", ">DATA",
                          "WEIGHT", "LABELS"});
    for (const toolkit::StoreState& store : state.stores) {
      table.AddRow({std::to_string(store.store.id()), store.store.address(),
                    toolkit::StateText(store), toolkit::HealthText(store.health),
                    std::to_string(store.peers), std::to_string(store.leaders),
                    toolkit::HumanBytes(store.detail.region_bytes()),
                    toolkit::WeightText(store.detail), toolkit::LabelsText(store.detail)});
    }
    return Result{{{"stores", toolkit::StoresToJson(state)}}, table.Take()};
  }
};

// A command about the store that is its first argument.
class OneStoreCommand : public ResultCommand {
 public:
  void Declare(CLI::App& app) final {
    AddStoreOption(app, "store", name_, "The store")->required();
    DeclareRest(app);
  }

 protected:
  virtual void DeclareRest(CLI::App&) {}
  virtual absl::StatusOr<Result> ExecuteOn(CommandContext& context, client::Admin* admin) = 0;
  uint64_t id() const { return id_; }

 private:
  absl::StatusOr<Result> Execute(CommandContext& context) final {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(id_, FindStoreId(*admin, name_));
    return ExecuteOn(context, admin);
  }

  std::string name_;
  uint64_t id_ = 0;
};

class DeclareLostCommand final : public OneStoreCommand {
  void DeclareRest(CLI::App& app) override { app.add_flag("--yes", yes_, "Do not ask"); }

  absl::StatusOr<Result> ExecuteOn(CommandContext& context, client::Admin* admin) override {
    RETURN_IF_ERROR(Confirm(
        context.console, yes_,
        fmt::format(
            "Store {} can never rejoin once it is declared lost, and its data cannot be reused.",
            id())));
    ASSIGN_OR_RETURN(const uint64_t replicas, admin->DeclareLost(StoreId(id())));
    return Result{
        {{"store", id()}, {"replicas", replicas}},
        fmt::format(
            "store {} is declared lost; {} being rebuilt on other stores if they have space\n"
            "`flotilla status` shows when that is done\n",
            id(), replicas == 1 ? "its replica is" : fmt::format("its {} replicas are", replicas))};
  }

  bool yes_ = false;
};

class StoreShowCommand final : public OneStoreCommand {
  absl::StatusOr<Result> ExecuteOn(CommandContext& context, client::Admin* admin) override {
    ASSIGN_OR_RETURN(const StoreDetail store, AwaitStore(context, *admin, StoreId(id())));
    return Result{ToJson(store), ToText(store)};
  }

  static Json ToJson(const StoreDetail& store) {
    Json json{{"id", store.store().id()},
              {"address", store.store().address()},
              {"state", store.state()},
              {"version", store.store().version()},
              {"release", toolkit::ReleaseOf(store.store())},
              {"peers", store.peers()},
              {"leaders", store.leaders()},
              {"capacity_bytes", store.stats().capacity()},
              {"available_bytes", store.stats().available()}};
    if (store.silent_ms() >= 0) json["heartbeat_age_ms"] = store.silent_ms();
    toolkit::AddDetail(json, store);
    return json;
  }

  static std::string ToText(const StoreDetail& store) {
    std::string text;
    const auto line = [&text](std::string_view name, const std::string& value) {
      text += FormatLine("{:<10}{}", name, value.empty() ? "none" : value);
    };
    const bool is_heard = store.silent_ms() >= 0;
    line("store", std::to_string(store.store().id()));
    line("address", store.store().address());
    line("state", toolkit::StateText(store));
    line("heard", is_heard ? toolkit::HumanSeconds(store.silent_ms() / 1000) + " ago" : "never");
    line("version",
         toolkit::VersionText(toolkit::ReleaseOf(store.store()), store.store().version()));
    line("weight", toolkit::WeightText(store));
    line("labels", toolkit::LabelsText(store));
    line("replicas", fmt::format("{}, of which it leads {}", toolkit::WithCommas(store.peers()),
                                 toolkit::WithCommas(store.leaders())));
    line("data", toolkit::HumanBytes(store.region_bytes()));
    line("disk", is_heard
                     ? fmt::format("{} free of {}", toolkit::HumanBytes(store.stats().available()),
                                   toolkit::HumanBytes(store.stats().capacity()))
                     : "not reported to this leader of PD yet");
    // In PD's own units: only to be compared with those of other stores.
    const auto score = [](double value, double weight) {
      return weight > 0 ? fmt::format("{:.4g}", value) : "weight 0";
    };
    line("fullness", fmt::format("{} by data, {} by leaders",
                                 score(store.region_score(), store.settings().region_weight()),
                                 score(store.leader_score(), store.settings().leader_weight())));
    return text;
  }
};

// A command that sets something of one store, at once.
class StoreUpdateCommand : public OneStoreCommand {
 protected:
  virtual absl::Status Fill(UpdateStoreRequest& request) const = 0;

 private:
  absl::StatusOr<Result> ExecuteOn(CommandContext&, client::Admin* admin) final {
    UpdateStoreRequest request;
    request.set_store_id(id());
    RETURN_IF_ERROR(Fill(request));
    ASSIGN_OR_RETURN(const StoreDetail before, admin->steering().StoreById(StoreId(id())));
    ASSIGN_OR_RETURN(const StoreDetail after, admin->steering().UpdateStore(std::move(request)));
    std::vector<Change> changes = {
        {"state", toolkit::StateText(before), toolkit::StateText(after)},
        {"weight", toolkit::WeightText(before), toolkit::WeightText(after)}};
    std::map<std::string, std::string> old_labels = toolkit::LabelsOf(before);
    for (const auto& [name, value] : toolkit::LabelsOf(after)) {
      changes.push_back({"label " + name, old_labels[name], value});
      old_labels.erase(name);
    }
    for (const auto& [name, value] : old_labels) changes.push_back({"label " + name, value, ""});
    return DescribeChanges({{"store", id()}}, fmt::format("store {}", id()), changes);
  }
};

class StoreWeightCommand final : public StoreUpdateCommand {
  void DeclareRest(CLI::App& app) override {
    const CLI::Range weights(0.0, 100.0);
    app.add_option("weight", both_, "Weight for data and leaders; default 1, 0 for none")
        ->check(weights);
    app.add_option("--data", data_, "Weight for data only")->check(weights);
    app.add_option("--leaders", leaders_, "Weight for leaders only")->check(weights);
    AddExamples(app, {"store weight 4 2", "store weight 4 --leaders 0.5"});
  }
  absl::Status Fill(UpdateStoreRequest& request) const override {
    if (!both_ && !data_ && !leaders_) {
      return absl::InvalidArgumentError("a weight is missing, such as `flotilla store weight 4 2`");
    }
    if (both_ && data_ && leaders_) {
      return absl::InvalidArgumentError("--data and --leaders override the weight: leave one out");
    }
    if (both_ || data_) request.set_region_weight(data_ ? *data_ : *both_);
    if (both_ || leaders_) request.set_leader_weight(leaders_ ? *leaders_ : *both_);
    return absl::OkStatus();
  }

  std::optional<double> both_;
  std::optional<double> data_;
  std::optional<double> leaders_;
};

class StoreLabelCommand final : public StoreUpdateCommand {
  void DeclareRest(CLI::App& app) override {
    app.add_option("labels", labels_,
                   "Labels as NAME=VALUE; an empty value hides the label that the store itself has "
                   "configured");
    app.add_option("--reset", reset_, "Labels to reset to the store's own configuration");
    AddExamples(app, {"store label 4 zone=east rack=7", "store label 4 --reset rack"});
  }
  absl::Status Fill(UpdateStoreRequest& request) const override {
    if (labels_.empty() && reset_.empty()) {
      return absl::InvalidArgumentError("a label is missing, such as zone=east");
    }
    ASSIGN_OR_RETURN(const auto labels, ParseAssignments(labels_));
    for (const auto& [name, value] : labels) (*request.mutable_labels())[name] = value;
    for (const std::string& name : reset_) {
      // It takes all names that follow it.
      if (name.find('=') != name.npos) {
        return absl::InvalidArgumentError(
            fmt::format("--reset takes names; '{}' must come before it", name));
      }
      if (labels.contains(name)) {
        return absl::InvalidArgumentError(fmt::format("the label {} is both set and reset", name));
      }
      request.add_reset_labels(name);
    }
    return absl::OkStatus();
  }

  std::vector<std::string> labels_;
  std::vector<std::string> reset_;
};

class StoreCordonCommand final : public StoreUpdateCommand {
 public:
  explicit StoreCordonCommand(bool cordoned) : cordoned_(cordoned) {}

 private:
  absl::Status Fill(UpdateStoreRequest& request) const override {
    request.set_cordoned(cordoned_);
    return absl::OkStatus();
  }

  const bool cordoned_;
};

std::string DrainText(uint64_t store, uint64_t left, uint64_t at_first, env::Duration elapsed) {
  std::string text =
      fmt::format("store {}: {} of {} left", store, left, toolkit::Counted(at_first, "replica"));
  if (left >= at_first || elapsed < std::chrono::seconds(5)) return text;
  const auto seconds = static_cast<int64_t>(env::Seconds(elapsed) * static_cast<double>(left) /
                                            static_cast<double>(at_first - left));
  return fmt::format("{}, about {}", text, toolkit::HumanSeconds(seconds));
}

class StoreDrainCommand final : public OneStoreCommand {
  // A new leader of PD needs some seconds before it moves anything.
  static constexpr env::Duration kStuckAfter = std::chrono::seconds(30);

  void DeclareRest(CLI::App& app) override {
    patience_.Declare(app);
    AddExamples(app, {"store drain 4", "store drain 10.0.0.2:20160 --no-wait"});
  }

  absl::StatusOr<Result> ExecuteOn(CommandContext& context, client::Admin* admin) override {
    client::Steering& steering = admin->steering();
    ASSIGN_OR_RETURN(const StoreDetail before, steering.StoreById(StoreId(id())));
    UpdateStoreRequest request;
    request.set_store_id(id());
    request.set_region_weight(0);
    request.set_leader_weight(0);
    RETURN_IF_ERROR(steering.UpdateStore(std::move(request)).status());
    const double weight = before.settings().region_weight();
    const double leaders = before.settings().leader_weight();
    const std::string undo = fmt::format(
        "`flotilla store weight {} {:g}{}` fills it again", id(), weight > 0 ? weight : 1,
        weight > 0 && leaders != weight ? fmt::format(" --leaders {:g}", leaders) : "");
    const bool waits = !patience_.is_none();
    if (const absl::Status status =
            waits ? AwaitEmpty(context, steering, before.peers()) : absl::OkStatus();
        !status.ok()) {
      return absl::Status(status.code(), fmt::format("{}. It keeps weight 0; {}",
                                                     std::string(status.message()), undo));
    }
    return Result{{{"store", id()}, {"done", waits}, {"replicas", before.peers()}},
                  FormatLine("store {} {} of {}, and stays in the cluster; {}", id(),
                             waits ? "is drained" : "is being drained",
                             toolkit::Counted(before.peers(), "replica"), undo)};
  }

  absl::Status AwaitEmpty(CommandContext& context, client::Steering& steering,
                          uint64_t at_first) const {
    StatusLine line(context.console);
    const env::Instant begun = context.clock.Now();
    env::Instant advanced_at = begun;
    uint64_t left = at_first;
    const auto look = [&]() -> absl::StatusOr<bool> {
      ASSIGN_OR_RETURN(const StoreDetail store, steering.StoreById(StoreId(id())));
      if (store.peers() == 0) return true;
      if (store.settings().region_weight() > 0) {
        return absl::CancelledError("the store has got another weight meanwhile");
      }
      const env::Instant now = context.clock.Now();
      if (std::exchange(left, store.peers()) != store.peers()) advanced_at = now;
      line.Show(DrainText(id(), left, at_first, now - begun));
      if (now - advanced_at < kStuckAfter) return false;
      liveness::v1::HealthReport health;
      RETURN_IF_ERROR(steering.Stores(&health).status());
      for (const auto& note : health.placement()) {
        if (note.cause() == "blocked" && note.text().starts_with("the drain") &&
            std::ranges::count(note.store_ids(), id()) > 0) {
          return absl::FailedPreconditionError(note.text());
        }
      }
      advanced_at = now;
      return false;
      advanced_at = now;
      return false;
    };
    return patience_.Await(context, fmt::format("store {} is not empty", id()), look);
  }

  Patience patience_{24 * 3600};
};

// Without the last store of a zone, PD must put two replicas of a region into another one.
absl::Status WarnOfLastInZone(Console& console, client::Steering& steering,
                              const StoreDetail& leaving) {
  ASSIGN_OR_RETURN(const std::vector<StoreDetail> stores, steering.Stores());
  ASSIGN_OR_RETURN(const auto rules, steering.PlacementRules());
  for (const steering::v1::PlacementRule& rule : rules) {
    if (rule.location_labels().empty() || leaving.peers() == 0) continue;
    const std::string& label = rule.location_labels(0);
    const auto zone_of = [&label](const StoreDetail& one) {
      const auto& labels = one.store().labels();
      const auto found = std::ranges::find(labels, label, &metapb::StoreLabel::key);
      return found == labels.end() ? "" : found->value();
    };
    std::set<std::string> others;
    for (const StoreDetail& one : stores) {
      if (one.store().id() != leaving.store().id() && one.state() != "removing" &&
          one.state() != "lost" && one.settings().region_weight() > 0) {
        others.insert(zone_of(one));
      }
    }
    if (others.contains(zone_of(leaving)) || others.size() >= rule.count()) continue;
    console.err << FormatLine(
        "warning: no other store with {0}={1} takes replicas, so regions will have several in one "
        "{0}, and may stop if that fails",
        label, zone_of(leaving));
    break;
  }
  return absl::OkStatus();
}

class StoreRemoveCommand final : public OneStoreCommand {
  void DeclareRest(CLI::App& app) override {
    auto* cancel = app.add_flag("--cancel", cancel_, "Cancel the removal of a store");
    app.add_flag("--yes", yes_, "Do not ask")->excludes(cancel);
    patience_.Declare(app);
    cancel->excludes("--wait", "--no-wait");
    AddExamples(app,
                {"store remove 4", "store remove 4 --yes --no-wait", "store remove 4 --cancel"});
  }

  absl::StatusOr<Result> ExecuteOn(CommandContext& context, client::Admin* admin) override {
    client::Steering& steering = admin->steering();
    ASSIGN_OR_RETURN(const StoreDetail before, steering.StoreById(StoreId(id())));
    if (!cancel_) {
      // It is only advice.
      const absl::Status checked = WarnOfLastInZone(context.console, steering, before);
      if (!checked.ok()) {
        context.console.err << "warning: cannot check whether it is the last store of its zone: "
                            << checked.message() << '\n';
      }
      RETURN_IF_ERROR(
          Confirm(context.console, yes_,
                  fmt::format("The {} of store {} at {} will be moved to other stores, and it "
                              "leaves the cluster permanently.",
                              toolkit::Counted(before.peers(), "replica"), id(),
                              before.store().address())));
    }
    ASSIGN_OR_RETURN(const uint64_t peers, steering.RemoveStore(StoreId(id()), cancel_));
    const bool waits = !cancel_ && !patience_.is_none();
    if (waits) RETURN_IF_ERROR(AwaitEmpty(context, steering, peers));
    const std::string replicas = toolkit::Counted(peers, "replica");
    return Result{
        {{"store", id()}, {"cancelled", cancel_}, {"done", cancel_ || waits}, {"replicas", peers}},
        cancel_ ? FormatLine("store {} is in service again, with {}", id(), replicas)
        : waits
            ? FormatLine("store {} has left the cluster; {} moved", id(), replicas)
            : FormatLine(
                  "store {} is being drained of {}; `flotilla store show {}` shows the progress",
                  id(), replicas, id())};
  }

  absl::Status AwaitEmpty(CommandContext& context, client::Steering& steering,
                          uint64_t at_first) const {
    StatusLine line(context.console);
    const env::Instant begun = context.clock.Now();
    return patience_.Await(
        context, fmt::format("store {} is not empty", id()), [&]() -> absl::StatusOr<bool> {
          const auto store = steering.StoreById(StoreId(id()));
          if (absl::IsNotFound(store.status())) return true;
          RETURN_IF_ERROR(store.status());
          if (store->state() == "tombstone") return true;
          // A store that is declared lost meanwhile is still drained.
          if (store->state() != "removing" && store->state() != "lost") {
            return absl::CancelledError("the removal of the store was cancelled meanwhile");
          }
          line.Show(DrainText(id(), store->peers(), at_first, context.clock.Now() - begun));
          return false;
        });
  }

  bool cancel_ = false;
  bool yes_ = false;
  Patience patience_{3600};
};

}  // namespace

void DeclareStoreCommands(CommandTree& tree) {
  CLI::App& store = tree.AddGroup(tree.root(), "store", "Stores, the servers that hold the data");
  tree.Add<StoreListCommand>(store, "list", "List the stores");
  tree.Add<DeclareLostCommand>(
      store, "declare-lost",
      "Declare a store permanently lost, so that PD recreates its replicas immediately");
  tree.Add<StoreShowCommand>(store, "show", "Show details of a store");
  tree.Add<StoreWeightCommand>(store, "weight", "Set a store's weight for data and leaders");
  tree.Add<StoreLabelCommand>(store, "label", "Set a store's labels, such as its location");
  tree.Add<StoreCordonCommand>(
      store, "cordon", "Cordon a store: it gets no new replicas or leaders, and keeps those it has",
      true);
  tree.Add<StoreCordonCommand>(store, "uncordon",
                               "Uncordon a store: it gets replicas and leaders again", false);
  tree.Add<StoreDrainCommand>(
      store, "drain", "Move all replicas off a store, which stays in the cluster with weight 0");
  tree.Add<StoreRemoveCommand>(store, "remove",
                               "Remove a store after moving its data to other stores");
}

}  // namespace flotilla::cli
