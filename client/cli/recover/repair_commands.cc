// `flotilla region check` and `flotilla region repair`: replicas that differ, and a replica that is
// rebuilt.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/cleanup/cleanup.h"
#include "client/cli/admin/store_argument.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/sdk/pd_call.h"
#include "client/sdk/region_change.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/http/workers.h"
#include "common/pdclient/quarantine.h"
#include "flotilla/quarantine.pb.h"

namespace flotilla::cli {
namespace {

using repair::v1::CheckRegionRequest;
using repair::v1::Comparison;

constexpr env::Duration kRepairPause = std::chrono::milliseconds(500);
// A store runs 16 checks at a time, and one of them may be its own.
constexpr size_t kConcurrentChecks = 12;

std::string_view AgreementText(Comparison::Agreement agreement) {
  switch (agreement) {
    case Comparison::EQUAL:
      return "equal";
    case Comparison::INCOMPLETE:
      return "incomplete";
    case Comparison::DIFFERS:
      return "differs";
    default:
      return "unknown";
  }
}

std::string_view VerdictText(Comparison::Verdict verdict) {
  switch (verdict) {
    case Comparison::AGREES:
      return "agrees";
    case Comparison::DISAGREES:
      return "differs";
    default:
      return "not compared";
  }
}

std::string StoresThat(const Comparison& comparison, Comparison::Verdict verdict) {
  std::string text;
  for (const Comparison::Replica& replica : comparison.replicas()) {
    if (replica.verdict() != verdict) continue;
    text += fmt::format("{}{}", text.empty() ? "" : " ", replica.peer().store_id());
  }
  return text;
}

absl::StatusOr<Comparison> Compare(client::ServerProbe* probe, const metapb::Store& store,
                                   const CheckRegionRequest& request, env::Duration limit) {
  // The store answers in the end, whatever it found; it may look twice.
  const auto answer =
      probe->CompareReplicas(store.address(), request, limit + std::chrono::seconds(5));
  if (!answer.ok()) {
    if (!absl::IsUnavailable(answer.status())) return answer.status();
    return absl::UnavailableError(
        absl::StrCat("store ", store.id(), " does not answer: ", answer.status().message()));
  }
  if (answer->has_region_error()) {
    return absl::UnavailableError(absl::StrCat(
        "store ", store.id(), " refused the check: ", answer->region_error().message()));
  }
  if (!answer->error().empty()) return absl::FailedPreconditionError(answer->error());
  return answer->comparison();
}

// Unavailable, now or later: a retry may succeed.
using Attempt = absl::StatusOr<std::future<absl::StatusOr<Comparison>>>;

// Asks the leader of a region to compare its replicas. NotFound: no such region.
Attempt Begin(CommandContext& context, http::Workers& workers, RegionId id, env::Duration limit) {
  ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
  ASSIGN_OR_RETURN(const pdpb::Region region, admin->RegionById(id));
  if (region.leader().id() == 0) return absl::UnavailableError("no leader known to PD");
  ASSIGN_OR_RETURN(const metapb::Store store,
                   admin->StoreById(StoreId(region.leader().store_id())));
  CheckRegionRequest request;
  request.mutable_context()->set_cluster_id(admin->cluster_id());
  request.set_region_id(id.value());
  request.set_timeout_ms(static_cast<uint64_t>(env::Millis(limit)));
  const auto task = std::make_shared<std::packaged_task<absl::StatusOr<Comparison>()>>(
      std::bind_front(Compare, &context.session.probe(), store, request, limit));
  if (!workers.Add([task] { (*task)(); })) return absl::UnavailableError("too many checks");
  return task->get_future();
}

// Waits for `attempt`, and repeats it wherever the leader is by then. DeadlineExceeded: no leader
// has compared the replicas within `limit`.
absl::StatusOr<Comparison> Finish(CommandContext& context, http::Workers& workers, RegionId region,
                                  Attempt attempt, env::Duration limit) {
  const env::Instant end = context.clock.Now() + limit;
  while (true) {
    absl::StatusOr<Comparison> outcome = attempt.ok() ? attempt->get() : attempt.status();
    if (outcome.ok() || !absl::IsUnavailable(outcome.status())) return outcome;
    if (context.clock.Now() + kRepairPause >= end) {
      return absl::DeadlineExceededError(fmt::format(
          "region {} was not compared: {}", region.value(), FromAbsl(outcome.status().message())));
    }
    if (context.processes.Pause(kRepairPause)) return absl::CancelledError("interrupted");
    attempt =
        Begin(context, workers, region,
              std::max<env::Duration>(end - context.clock.Now(), std::chrono::milliseconds(1)));
  }
}

// The result of the check of one region.
struct CheckedRegion {
  uint64_t id = 0;
  absl::StatusOr<Comparison> outcome = absl::UnknownError("");

  bool Is(Comparison::Agreement agreement) const {
    return outcome.ok() && outcome->agreement() == agreement;
  }
};

Json CheckToJson(const CheckedRegion& region) {
  if (!region.outcome.ok()) {
    return {{"region", region.id},
            {"result", "not compared"},
            {"error", std::string(FromAbsl(region.outcome.status().message()))}};
  }
  const Comparison& comparison = *region.outcome;
  Json replicas = Json::array();
  for (const Comparison::Replica& replica : comparison.replicas()) {
    replicas.push_back({{"store", replica.peer().store_id()},
                        {"peer", replica.peer().id()},
                        {"verdict", VerdictText(replica.verdict())}});
    if (replica.verdict() == Comparison::NOT_COMPARED) continue;
    replicas.back()["hash"] = fmt::format("{:016x}", replica.hash());
    replicas.back()["keys"] = replica.keys();
  }
  return {{"region", region.id},
          {"result", AgreementText(comparison.agreement())},
          {"at_index", comparison.at_index()},
          {"has_majority", comparison.has_majority()},
          {"replicas", std::move(replicas)}};
}

std::vector<std::string> CheckToRow(const CheckedRegion& region) {
  const std::string id = std::to_string(region.id);
  if (!region.outcome.ok()) {
    const std::string error(FromAbsl(region.outcome.status().message()));
    return {id, "not compared", "", "", "", "", error};
  }
  const Comparison& comparison = *region.outcome;
  uint64_t keys = 0;
  for (const Comparison::Replica& one : comparison.replicas()) keys = std::max(keys, one.keys());
  return {id,
          std::string(AgreementText(comparison.agreement())),
          std::to_string(comparison.at_index()),
          std::to_string(keys),
          StoresThat(comparison, Comparison::AGREES),
          StoresThat(comparison, Comparison::DISAGREES),
          StoresThat(comparison, Comparison::NOT_COMPARED)};
}

class CheckCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("id", id_, "Region id");
    app.add_flag("--all", all_, "Check all regions of the cluster");
    TakeTime(app.add_option("--wait", wait_seconds_,
                            "Maximum time to wait for the replicas of one region"),
             0)
        ->capture_default_str();
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (all_ == id_.has_value()) return Misuse("region check: a region's id or --all");
    ASSIGN_OR_RETURN(const std::vector<uint64_t> ids, RegionIds(context));
    std::vector<CheckedRegion> regions;
    ProgressBar progress(context.console, context.clock, "regions", ids.size());
    RETURN_IF_ERROR(CheckEach(context, ids, progress, regions));
    if (all_) {
      // A split since the listing has moved keys into a region that was not on it.
      ASSIGN_OR_RETURN(std::vector<uint64_t> added, RegionIds(context));
      const std::set<uint64_t> listed(ids.begin(), ids.end());
      std::erase_if(added, [&listed](uint64_t id) { return listed.contains(id); });
      RETURN_IF_ERROR(CheckEach(context, added, progress, regions));
    }
    progress.Finish(regions.size());
    return Describe(regions);
  }

  absl::Status CheckEach(CommandContext& context, const std::vector<uint64_t>& ids,
                         ProgressBar& progress, std::vector<CheckedRegion>& regions) const {
    const auto limit = ToMillis(wait_seconds_);
    http::Workers workers(kConcurrentChecks, kConcurrentChecks);
    const absl::Cleanup stop = [&workers] { workers.Stop(); };
    std::deque<std::pair<Attempt, env::Instant>> running;
    std::vector<size_t> refused;
    auto next = ids.begin();
    for (const uint64_t id : ids) {
      for (; next != ids.end() && running.size() < kConcurrentChecks; ++next) {
        const env::Instant end = context.clock.Now() + limit;
        running.emplace_back(Begin(context, workers, RegionId(*next), limit), end);
      }
      auto [attempt, end] = std::move(running.front());
      running.pop_front();
      CheckedRegion region{id, Finish(context, workers, RegionId(id), std::move(attempt), limit)};
      const bool is_gone = absl::IsNotFound(region.outcome.status());
      if (absl::IsCancelled(region.outcome.status()) || (is_gone && !all_)) {
        return region.outcome.status();
      }
      // A region that has disappeared since the listing was merged into another.
      if (is_gone) continue;
      if (ids.size() > 1 && region.Is(Comparison::INCOMPLETE) && context.clock.Now() < end) {
        refused.push_back(regions.size());
      }
      regions.push_back(std::move(region));
      progress.Update(regions.size(), regions.size());
    }
    // A store that is busy with other checks refuses to hash a replica, so these run again alone.
    for (const size_t index : refused) {
      const RegionId id(regions[index].id);
      auto outcome = Finish(context, workers, id, Begin(context, workers, id, limit), limit);
      if (absl::IsCancelled(outcome.status())) return outcome.status();
      if (outcome.ok()) regions[index].outcome = std::move(outcome);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<uint64_t>> RegionIds(CommandContext& context) const {
    if (id_.has_value()) return std::vector<uint64_t>{*id_};
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const std::vector<pdpb::Region> regions, admin->Regions({}));
    std::vector<uint64_t> ids;
    ids.reserve(regions.size());
    for (const pdpb::Region& region : regions) ids.push_back(region.region().id());
    return ids;
  }

  static Result Describe(const std::vector<CheckedRegion>& regions) {
    Json list = Json::array();
    toolkit::Table table({">REGION", "RESULT", ">ENTRY", ">RECORDS", "STORES THAT AGREE",
                          "THAT DIFFER", "NOT COMPARED"});
    uint64_t equal = 0;
    uint64_t differ = 0;
    for (const CheckedRegion& region : regions) {
      list.push_back(CheckToJson(region));
      table.AddRow(CheckToRow(region));
      equal += region.Is(Comparison::EQUAL);
      differ += region.Is(Comparison::DIFFERS);
    }
    const uint64_t rest = regions.size() - equal - differ;
    return {{{"regions", std::move(list)},
             {"equal", equal},
             {"differ", differ},
             {"not_compared", rest}},
            fmt::format("{}{}: {} equal, {} differ, {} not fully compared\n", table.Take(),
                        toolkit::Counted(regions.size(), "region"), equal, differ, rest),
            differ > 0 ? ExitCode::kFailed
            : rest > 0 ? ExitCode::kUnavailable
                       : ExitCode::kOk};
  }

  std::optional<uint64_t> id_;
  bool all_ = false;
  double wait_seconds_ = 300;
};

class RepairCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("id", id_, "Region id")->required();
    CLI::Option* const store =
        AddStoreOption(app, "--store", store_name_, "Store of the replica to rebuild");
    AddStoreOption(app, "--trust", trusted_name_,
                   "If no majority agrees: store of the replica from which all others are rebuilt")
        ->excludes(store);
    app.add_flag("--yes", yes_, "Do not ask");
    patience_.Declare(app);
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    const bool trusts = !trusted_name_.empty();
    if (!trusts && store_name_.empty())
      return Misuse("region repair: --store or --trust is required");
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(store_, FindStoreId(*admin, trusts ? trusted_name_ : store_name_));
    ASSIGN_OR_RETURN(const pdpb::Region region, admin->RegionById(RegionId(id_)));
    if (trusts) return Trust(context, *admin, region);
    RETURN_IF_ERROR(Confirm(
        console, yes_,
        fmt::format(
            "The replica of region {} on store {} will be deleted and rebuilt from the others.",
            id_, store_)));
    ASSIGN_OR_RETURN(const auto begun, admin->Rebuild(RegionId(id_), StoreId(store_)));
    if (!console.json) {
      for (const std::string& step : begun.steps()) console.err << "  " << step << '\n';
    }
    const bool waits = !patience_.is_none();
    if (waits) RETURN_IF_ERROR(Await(context, *admin, region, begun.old_peer_id()));
    return Result{{{"region", id_}, {"store", store_}, {"done", waits}, {"steps", begun.steps()}},
                  fmt::format("the replica of region {} on store {} {}\n", id_, store_,
                              waits ? "was rebuilt" : "is being rebuilt")};
  }

  absl::StatusOr<Result> Trust(CommandContext& context, client::Admin& admin,
                               const pdpb::Region& before) const {
    RETURN_IF_ERROR(Confirm(
        context.console, yes_,
        fmt::format("All other replicas of region {} will be rebuilt from the one on store {}.",
                    id_, store_)));
    quarantine::v1::TrustReplicaRequest request;
    request.set_region_id(id_);
    request.set_store_id(store_);
    RETURN_IF_ERROR(client::CallPd<quarantine::v1::TrustReplicaResponse>(
                        &admin.pd(), "flotilla.quarantine.v1.Quarantine/TrustReplica", request)
                        .status());
    const bool waits = !patience_.is_none();
    const auto is_done = [&]() -> absl::StatusOr<bool> {
      ASSIGN_OR_RETURN(const pdpb::Region now, admin.RegionById(RegionId(id_)));
      return !HasQuarantined(now.region()) && IsDone(now, before, /*old_peer=*/0);
    };
    const std::string replicas = fmt::format("the other replicas of region {}", id_);
    if (waits) RETURN_IF_ERROR(patience_.Await(context, replicas + " are not rebuilt", is_done));
    return Result{{{"region", id_}, {"trusted_store", store_}, {"done", waits}},
                  fmt::format("{} {} from store {}\n", replicas,
                              waits ? "were rebuilt" : "are being rebuilt", store_)};
  }

  static auto Voters(const pdpb::Region& region) {
    return absl::c_count_if(region.region().peers(),
                            [](const metapb::Peer& peer) { return peer.role() == metapb::Voter; });
  }

  // All voters are there again, none of them is catching up, and the old peer is none of them.
  static bool IsDone(const pdpb::Region& now, const pdpb::Region& before, uint64_t old_peer) {
    for (const metapb::Peer& peer : now.region().peers()) {
      if (peer.id() == old_peer || peer.role() != metapb::Voter) return false;
    }
    return Voters(now) >= Voters(before) && now.pending_peers().empty();
  }

  static bool HasPeer(const pdpb::Region& region, uint64_t id) {
    return std::any_of(region.region().peers().begin(), region.region().peers().end(),
                       [id](const metapb::Peer& peer) { return peer.id() == id; });
  }

  absl::Status Await(CommandContext& context, client::Admin& admin, const pdpb::Region& before,
                     uint64_t old_peer) const {
    const std::string unfinished =
        fmt::format("the replica of region {} on store {} is not rebuilt", id_, store_);
    client::NewLeaderExcuse excuse;
    return patience_.Await(context, unfinished, [&]() -> absl::StatusOr<bool> {
      const auto now = admin.RegionById(RegionId(id_));
      // PD may be electing a leader.
      if (!now.ok()) return false;
      if (IsDone(*now, before, old_peer)) return true;
      if (!HasPeer(*now, old_peer)) return false;
      // A new PD leader, or one that gave up, has no record of the request.
      const absl::Status again = admin.Rebuild(RegionId(id_), StoreId(store_)).status();
      if (absl::IsAlreadyExists(again) || absl::IsNotFound(again)) return false;
      if (excuse.Covers(again, context.clock.Now())) return false;
      RETURN_IF_ERROR(again);
      return false;
    });
  }

  uint64_t id_ = 0;
  std::string store_name_;
  std::string trusted_name_;
  uint64_t store_ = 0;
  bool yes_ = false;
  Patience patience_{600};
};

}  // namespace

void DeclareRepairCommands(CommandTree& tree, CLI::App& region) {
  tree.Add<CheckCommand>(region, "check", "Compare the replicas of a region");
  tree.Add<RepairCommand>(region, "repair", "Rebuild a replica of a region from the others");
}

}  // namespace flotilla::cli
