// `flotilla region`: how the key space is split into regions.
#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/admin/region_text.h"
#include "client/cli/admin/store_argument.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/sdk/optional_call.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

constexpr size_t kRegionsPerPage = 1000;

// Users see the regions of their keys, but only roles see sizes and the results of checks.
template <typename Facts>
absl::StatusOr<Facts> UnlessRefused(absl::StatusOr<Facts> facts) {
  if (absl::IsPermissionDenied(facts.status())) return Facts();
  return facts;
}

absl::StatusOr<toolkit::RegionChecks> LoadChecksIfAllowed(client::Admin& admin) {
  RETURN_IF_ERROR(client::CheckMayCall(admin.pd(), "flotilla.repair.v1.Repair/GetChecks"));
  return toolkit::LoadChecks(admin);
}

// `state` is a value of --state.
bool IsInState(const pdpb::Region& region, const RegionFacts& facts, const std::string& state) {
  const auto figures = facts.figures.find(region.region().id());
  const auto check = facts.checks.find(region.region().id());
  const std::pair<std::string_view, bool> troubles[] = {
      {"no-leader", region.leader().id() == 0},
      {"down", !region.down_peers().empty()},
      {"pending", !region.pending_peers().empty()},
      {"misplaced", figures != facts.figures.end() && !figures->second.violations().empty()},
      {"differs", check != facts.checks.end() && !check->second.differing().empty()}};
  const bool is_one = state != "healthy" && state != "unhealthy";
  const bool has_trouble = std::ranges::any_of(
      troubles, [&](const auto& one) { return one.second && (!is_one || one.first == state); });
  return has_trouble != (state == "healthy");
}

class ListCommand final : public Command {
 public:
  void Declare(CLI::App& app) override {
    range_.Declare(app);
    app.add_flag("--all", all_, "Include the regions of all keyspaces")
        ->excludes("--start", "--end", "--prefix");
    AddStoreOption(app, "--store", store_name_, "Only regions with a replica on this store");
    app.add_option("--state", state_,
                   "Only regions without a known leader; with a replica that is down, catching up, "
                   "against the placement rules or different from the others; with any of these; "
                   "or with none")
        ->check(CLI::IsMember(
            {"no-leader", "down", "pending", "misplaced", "differs", "unhealthy", "healthy"}));
    AddExamples(app,
                {"region list --prefix orders/", "region list --all --store 4 --state unhealthy"});
    app.add_option("--limit", limit_, "Maximum number of regions; 0: all")->capture_default_str();
  }
  ExitCode Run(CommandContext& context) override {
    JsonList list(&context.console, "regions");
    const absl::Status status = List(context, list);
    if (!status.ok()) return list.Fail(status);
    const Console& console = context.console;
    if (console.json) {
      Json rest = Json::object();
      if (is_cut_) rest["more"] = true;
      if (has_others_) rest["other_regions"] = true;
      list.End(std::move(rest));
      return ExitCode::kOk;
    }
    if (is_cut_) console.err << "flotilla: there are more regions than --limit " << limit_ << '\n';
    if (has_others_) {
      console.err << fmt::format(
          "flotilla: only regions with {} keys of keyspace {} are listed; --all lists all\n",
          context.transactional ? "transactional" : "raw", context.client_options.keyspace);
    }
    return ExitCode::kOk;
  }

 private:
  // A page at a time, so that memory does not grow with the cluster.
  absl::Status List(CommandContext& context, JsonList& list) {
    const Console& console = context.console;
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(client::RegionAdmin* const regions, context.regions());
    const client::KeyCodec& codec = regions->codec();
    ASSIGN_OR_RETURN(KeyRange rest, SelectedRange(codec, console));
    if (!store_name_.empty()) {
      ASSIGN_OR_RETURN(store_, FindStoreId(*admin, store_name_));
      RETURN_IF_ERROR(admin->StoreById(StoreId(store_)).status());
    }
    RegionFacts facts;
    ASSIGN_OR_RETURN(facts.checks, UnlessRefused(LoadChecksIfAllowed(*admin)));
    toolkit::Table table = MakeRegionTable();
    const bool selects = store_ != 0 || !state_.empty();
    size_t count = 0;
    for (bool is_first = true, has_more = true; has_more; is_first = false) {
      const size_t max =
          limit_ == 0 || selects ? kRegionsPerPage : std::min(kRegionsPerPage, limit_ - count);
      ASSIGN_OR_RETURN(const std::vector<pdpb::Region> page, admin->Regions(rest, max));
      const std::string end = page.empty() ? "" : page.back().region().end_key();
      ASSIGN_OR_RETURN(facts.figures,
                       UnlessRefused(toolkit::LoadFigures(*admin, {rest.start, end})));
      for (const pdpb::Region& region : page) {
        if (!IsSelected(region, facts)) continue;
        is_cut_ = limit_ != 0 && count == limit_;
        if (is_cut_) break;
        ++count;
        if (console.json) {
          list.Append(RegionToJson(codec, region, console, facts));
        } else {
          AddRegionRow(table, codec, region, console, facts);
        }
      }
      if (!console.json) console.out << table.Take();
      RETURN_IF_ERROR(console.CheckOutput());
      if (is_first && !page.empty()) has_others_ = !page.front().region().start_key().empty();
      rest.start = end;
      const bool is_at_end = end.empty() || rest.IsEmpty();
      if (is_at_end && !end.empty()) has_others_ = true;
      if (!selects) is_cut_ = limit_ != 0 && count == limit_ && !is_at_end;
      has_more = page.size() == max && !is_cut_ && !is_at_end;
    }
    if (all_ || !codec.is_v2() || range_.is_given()) has_others_ = false;
    return absl::OkStatus();
  }

  absl::StatusOr<KeyRange> SelectedRange(const client::KeyCodec& codec,
                                         const Console& console) const {
    if (all_) return KeyRange();
    ASSIGN_OR_RETURN(const client::Range range, range_.Read(console.form));
    const KeyRange keys{range.start, range.end};
    if (keys.IsEmpty()) return absl::InvalidArgumentError("--start must be below --end");
    // On a ring every arc has keys of the range.
    return codec.ToRegionRange(codec.is_hashed() ? codec.WholeRange() : codec.ToRequestRange(keys));
  }

  bool IsSelected(const pdpb::Region& region, const RegionFacts& facts) const {
    return (store_ == 0 || toolkit::PeerOn(region, store_) != nullptr) &&
           (state_.empty() || IsInState(region, facts, state_));
  }

  RangeArguments range_;
  std::string store_name_;
  uint64_t store_ = 0;
  std::string state_;
  bool all_ = false;
  size_t limit_ = 0;
  // What List left out: regions beyond the limit, and regions outside of the keyspace.
  bool is_cut_ = false;
  bool has_others_ = false;
};

// The one region that a command found.
absl::StatusOr<Result> Describe(CommandContext& context, const pdpb::Region& region) {
  ASSIGN_OR_RETURN(client::RegionAdmin* const regions, context.regions());
  ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
  const KeyRange range{region.region().start_key(), region.region().end_key()};
  RegionFacts facts;
  ASSIGN_OR_RETURN(facts.checks, UnlessRefused(LoadChecksIfAllowed(*admin)));
  ASSIGN_OR_RETURN(facts.figures, UnlessRefused(toolkit::LoadFigures(*admin, range)));
  toolkit::Table table = MakeRegionTable();
  AddRegionRow(table, regions->codec(), region, context.console, facts);
  return Result{RegionToJson(regions->codec(), region, context.console, facts), table.Take()};
}

class ShowCommand final : public ResultCommand {
  void Declare(CLI::App& app) override { app.add_option("id", id_, "Region id")->required(); }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const pdpb::Region region, admin->RegionById(RegionId(id_)));
    return Describe(context, region);
  }

  uint64_t id_ = 0;
};

class KeyCommand final : public ResultCommand {
  void Declare(CLI::App& app) override { app.add_option("key", key_, "Key")->required(); }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const std::string key, toolkit::FromText(key_, context.console.form));
    ASSIGN_OR_RETURN(client::RegionAdmin* const regions, context.regions());
    ASSIGN_OR_RETURN(const pdpb::Region region, regions->RegionOf(key));
    return Describe(context, region);
  }

  std::string key_;
};

}  // namespace

void DeclareRegionCommands(CommandTree& tree) {
  CLI::App& region =
      tree.AddGroup(tree.root(), "region", "Regions, the key ranges that are replicated together");
  tree.Add<ListCommand>(region, "list", "List the regions of the keyspace");
  tree.Add<ShowCommand>(region, "show", "Show a region by its id");
  tree.Add<KeyCommand>(region, "key", "Show the region that holds a key");
  DeclareSplitCommand(tree, region);
  DeclareRegionSteering(tree, region);
  DeclareRepairCommands(tree, region);
}

}  // namespace flotilla::cli
