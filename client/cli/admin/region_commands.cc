// `flotilla region`: how the key space is split into regions.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/admin/region_text.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/sdk/optional_call.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

constexpr size_t kRegionsPerPage = 1000;
// A new region reports to PD once it has elected a leader.
constexpr double kSplitReportSeconds = 5;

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

class ListCommand final : public Command {
 public:
  void Declare(CLI::App& app) override {
    app.add_flag("--all", all_, "Include the regions of all keyspaces");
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
    KeyRange rest = all_ ? KeyRange() : codec.ToRegionRange(codec.WholeRange());
    RegionFacts facts;
    ASSIGN_OR_RETURN(facts.checks, UnlessRefused(LoadChecksIfAllowed(*admin)));
    toolkit::Table table = MakeRegionTable();
    size_t count = 0;
    bool has_more = true;
    while (has_more) {
      const size_t max = limit_ == 0 ? kRegionsPerPage : std::min(kRegionsPerPage, limit_ - count);
      ASSIGN_OR_RETURN(const std::vector<pdpb::Region> page, admin->Regions(rest, max));
      const std::string end = page.empty() ? "" : page.back().region().end_key();
      ASSIGN_OR_RETURN(facts.figures,
                       UnlessRefused(toolkit::LoadFigures(*admin, {rest.start, end})));
      for (const pdpb::Region& region : page) {
        if (console.json) {
          list.Append(RegionToJson(codec, region, console, facts));
        } else {
          AddRegionRow(table, codec, region, console, facts);
        }
      }
      if (!console.json) console.out << table.Take();
      RETURN_IF_ERROR(console.CheckOutput());
      if (count == 0 && !page.empty()) has_others_ = !page.front().region().start_key().empty();
      count += page.size();
      rest.start = end;
      const bool is_at_end = end.empty() || rest.IsEmpty();
      if (is_at_end && !end.empty()) has_others_ = true;
      is_cut_ = limit_ != 0 && count == limit_ && !is_at_end;
      has_more = page.size() == max && count != limit_ && !is_at_end;
    }
    if (all_ || !codec.is_v2()) has_others_ = false;
    return absl::OkStatus();
  }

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

class SplitCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("keys,--key", keys_,
                   "Keys at which to split; each becomes the start of a region")
        ->required();
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    std::vector<std::string> keys;
    for (const std::string& text : keys_) {
      ASSIGN_OR_RETURN(keys.emplace_back(), toolkit::FromText(text, context.console.form));
      if (keys.back().empty()) return absl::InvalidArgumentError("a split key is empty");
    }
    ASSIGN_OR_RETURN(client::RegionAdmin* const regions, context.regions());
    ASSIGN_OR_RETURN(const std::vector<metapb::Region> parts, regions->Split(keys));
    // So that the next command finds the parts. The split has succeeded even if this wait fails.
    if (!parts.empty()) AwaitReports(context, parts).IgnoreError();
    Json list = Json::array();
    toolkit::Table table = MakeRegionTable();
    for (const metapb::Region& part : parts) {
      pdpb::Region region;
      *region.mutable_region() = part;
      list.push_back(RegionToJson(regions->codec(), region, context.console));
      AddRegionRow(table, regions->codec(), region, context.console);
    }
    return Result{
        {{"regions", std::move(list)}},
        parts.empty() ? "nothing to split: a region starts at each of these keys\n" : table.Take()};
  }

  // `parts`: in key order.
  static absl::Status AwaitReports(CommandContext& context, std::vector<metapb::Region> parts) {
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    const auto look = [&]() -> absl::StatusOr<bool> {
      ASSIGN_OR_RETURN(const std::vector<pdpb::Region> known,
                       admin->Regions({parts.front().start_key(), parts.back().end_key()}));
      std::map<uint64_t, uint64_t> versions;
      for (const pdpb::Region& one : known) {
        versions[one.region().id()] = one.region().region_epoch().version();
      }
      std::erase_if(parts, [&](const metapb::Region& part) {
        return versions[part.id()] >= part.region_epoch().version();
      });
      return parts.empty();
    };
    return Patience(kSplitReportSeconds).Await(context, "PD does not know the parts", look);
  }

  std::vector<std::string> keys_;
};

}  // namespace

void DeclareRegionCommands(CommandTree& tree) {
  CLI::App& region =
      tree.AddGroup(tree.root(), "region", "Regions, the key ranges that are replicated together");
  tree.Add<ListCommand>(region, "list", "List the regions of the keyspace");
  tree.Add<ShowCommand>(region, "show", "Show a region by its id");
  tree.Add<KeyCommand>(region, "key", "Show the region that holds a key");
  tree.Add<SplitCommand>(region, "split", "Split regions at keys");
  DeclareRegionSteering(tree, region);
  DeclareRepairCommands(tree, region);
}

}  // namespace flotilla::cli
