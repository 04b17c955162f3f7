#include "pd/schedule/progress.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "common/base/bytes.h"
#include "pd/schedule/checker/checker.h"
#include "pd/schedule/scheduler/balance.h"

namespace flotilla::pd {
namespace {

constexpr env::Duration kRateWindow = std::chrono::minutes(2);
// A round of a large cluster sees only some of the stores.
constexpr env::Duration kLackMemory = std::chrono::seconds(5);
// Stores begin with a burst, and brief work needs no report.
constexpr env::Duration kFirstEstimateAfter = std::chrono::seconds(6);
constexpr env::Duration kStuckAfter = std::chrono::seconds(20);
// A store is reported if it has less than this part of its share, and lacks so many regions.
constexpr double kStarvedShare = 0.5;
constexpr double kStarvedRegions = 10;
constexpr size_t kMaxStoresNamed = 3;
constexpr size_t kRegionsAsked = 8;

std::string NameStores(const std::vector<uint64_t>& ids) {
  if (ids.size() > kMaxStoresNamed) return absl::StrCat(ids.size(), " stores");
  return absl::StrCat(ids.size() == 1 ? "store " : "stores ", absl::StrJoin(ids, ", "));
}

void AddNote(const char* cause, const std::vector<uint64_t>& stores, std::string text,
             Progress::Notes& notes) {
  auto& note = notes.emplace_back();
  note.set_cause(cause);
  if (stores.size() == 1) note.set_store_id(stores[0]);
  note.mutable_store_ids()->Assign(stores.begin(), stores.end());
  note.set_text(std::move(text));
}

bool IsPaused(const ScheduleView& view, const char* scheduler) {
  return !view.directives.SwitchOf(scheduler, true).IsOn(view.cluster.wall_ms);
}

// These two return what keeps a replica on its store; empty: it only waits for its turn.
std::string WhyNotReplaced(const ScheduleView& view, const RegionInfo& region) {
  if (IsPaused(view, "replica-checker")) return "replica-checker is paused";
  Postponed repair;
  return CheckReplicas(view, region, &repair).has_value() || repair.is_brief ? "" : repair.blocker;
}

std::string WhyNotBalanced(const ScheduleView& view, const RegionInfo& region,
                           const StoreInfo& from) {
  if (!view.config().balance_regions) return "schedule.balance-regions is false";
  const char* const scheduler = view.RingOf(region) != nullptr ? "balance-ring" : "balance-region";
  if (IsPaused(view, scheduler)) return absl::StrCat(scheduler, " is paused");
  if (!from.IsAlive(view.now()) || !region.down_peers.empty())
    return "regions do not move while one of their replicas is down";
  const MovableReplica replica(view, region, from.id());
  if (!replica.IsValid()) return "its regions lack the replicas that the placement rules want";
  Refusals refusals;
  for (const auto& [id, store] : view.cluster.stores) {
    if (id == from.id()) continue;
    Obstacle obstacle = replica.WhyNot(store, KeptFreeByBalance(view, store));
    if (!obstacle.Lasts() && store.settings.region_weight <= 0) obstacle = {"of weight 0"};
    if (!obstacle.Lasts()) return "";
    refusals.Add(obstacle.why);
  }
  return absl::StrCat("no store can take a replica: ", refusals.ToString());
}

// Checkers empty a store that is lost or being removed, and balance empties one of weight 0.
std::string WhyStaying(const ScheduleView& view, const StoreInfo& store) {
  const StoreRegions& regions = view.cluster.regions.On(store.id());
  const RegionSet& set = regions.followed.size() > 0 ? regions.followed : regions.led;
  std::string why;
  for (size_t i = 0; i < set.size(); i += 1 + set.size() / kRegionsAsked) {
    const RegionPtr region = view.cluster.regions.Find(set.at(i));
    if (view.influence.regions.contains(region->id())) return "";
    why = store.IsLost(view.now()) ? WhyNotReplaced(view, *region)
                                   : WhyNotBalanced(view, *region, store);
    if (why.empty()) break;
  }
  return why;
}

std::string WhyStarved(const ScheduleView& view, const StoreInfo& store, uint64_t region_bytes) {
  if (!view.config().balance_regions) return "schedule.balance-regions is false";
  for (const char* name : {"balance-region", "balance-ring"}) {
    if (IsPaused(view, name)) return absl::StrCat(name, " is paused");
  }
  const Obstacle obstacle = WhyNoReplica(view, store, region_bytes, KeptFreeByBalance(view, store));
  if (!obstacle.IsNone()) return absl::StrCat("it is ", ToAbsl(obstacle.why));
  if (store.is_outlier) return "it is an outlier in health";
  for (const auto& [id, other] : view.cluster.stores) {
    if (!other.IsAlive(view.now()) && view.cluster.regions.PeerCount(id) > 0)
      return absl::StrCat("regions do not move while their replica on store ", id.value(),
                          " is down");
  }
  return "the fuller stores cannot give it any without breaking a placement rule or bringing "
         "replicas closer together";
}

}  // namespace

void Progress::OnLacking(const Lacking& lacking, env::Instant now) {
  for (const auto& [ring, stores] : lacking) {
    for (const auto& [store, bytes] : stores) lacks_[{store, ring}] = {bytes, now};
  }
}

void Progress::AddTo(Influence& influence) const {
  for (const auto& [key, lack] : lacks_)
    influence.stores[key.first].awaits_ring |= key.second.has_value();
}

const Progress::Task& Progress::Track(const std::string& name, double left, env::Instant now) {
  Task& task = tasks_[name];
  if (task.history.empty() || left < task.history.back().second) task.advanced_at = now;
  // More work has come, so the history says nothing about the rate.
  if (!task.history.empty() && left > task.history.front().second) task.history.clear();
  task.most_left = std::max(task.most_left, left);
  task.history.emplace_back(now, left);
  while (now - task.history.front().first > kRateWindow) task.history.pop_front();
  return task;
}

std::string Progress::Estimate(const Task& task) {
  const auto [then, left_then] = task.history.front();
  const auto [now, left] = task.history.back();
  std::string done = absl::StrFormat("%.0f %% done", std::floor(100 - 100 * left / task.most_left));
  if (now - then < kFirstEstimateAfter || left >= left_then) return done;
  const double seconds = std::ceil(left / (left_then - left) * env::Seconds(now - then));
  if (seconds < 120) return absl::StrFormat("%s, about %.0f s left", done, seconds);
  if (seconds < 7200) return absl::StrFormat("%s, about %.0f min left", done, seconds / 60);
  return absl::StrFormat("%s, about %.1f h left", done, seconds / 3600);
}

void Progress::DescribeLeaving(const ScheduleView& view, bool drains, Notes& notes) {
  const char* const kind = drains ? "drain" : "repair";
  std::vector<uint64_t> moving;
  std::vector<uint64_t> stuck;
  std::string why_stuck;
  double left = 0;
  int replicas = 0;
  for (const auto& [id, store] : view.cluster.stores) {
    const int count = view.cluster.regions.PeerCount(id);
    const bool is_concerned = store.IsLost(view.now())
                                  ? store.IsAlive(view.now()) == drains
                                  : drains && store.settings.region_weight <= 0;
    if (count == 0 || !is_concerned) continue;
    const bool moves = view.InfluenceOn(id).peers < 0;
    if (!moves && stuck.size() <= kMaxStoresNamed) {
      if (std::string why = WhyStaying(view, store); !why.empty()) {
        why_stuck = std::move(why);
        stuck.push_back(id.value());
        continue;
      }
    } else if (!moves) {
      stuck.push_back(id.value());
      continue;
    }
    moving.push_back(id.value());
    replicas += count;
    left += static_cast<double>(view.cluster.regions.On(id).bytes + count * kMiB);
  }
  if (!stuck.empty())
    AddNote("blocked", stuck,
            absl::StrCat("the ", kind, " of ", NameStores(stuck), " cannot go on: ", why_stuck),
            notes);
  if (moving.empty()) return;
  AddNote(kind, moving,
          absl::StrCat("the ", kind, " of ", NameStores(moving), " has ", replicas,
                       replicas == 1 ? " replica" : " replicas",
                       " to go: ", Estimate(Track(kind, left, view.now()))),
          notes);
}

void Progress::DescribeGrowth(const ScheduleView& view, Notes& notes) {
  std::erase_if(lacks_,
                [&](const auto& one) { return view.now() - one.second.seen_at > kLackMemory; });
  std::vector<uint64_t> stores;
  double left = 0;
  for (const auto& [key, lack] : lacks_) {
    if (lack.bytes < 0) continue;
    left += lack.bytes;
    if (stores.empty() || stores.back() != key.first.value()) stores.push_back(key.first.value());
  }
  // The stores also lack what drains and repairs are bringing.
  if (stores.empty() || tasks_.contains("drain") || tasks_.contains("repair")) return;
  const Task& task = Track("growth", left, view.now());
  if (view.now() - task.history.front().first < kFirstEstimateAfter) return;
  AddNote("growth", stores,
          absl::StrCat("balance is filling ", NameStores(stores), ": ", Estimate(task)), notes);
}

void Progress::DescribeImbalance(const ScheduleView& view, Notes& notes) {
  const StoreInfo* emptiest = nullptr;
  double costs = 0;
  double weights = 0;
  double replicas = 0;
  for (const auto& [id, store] : view.cluster.stores) {
    if (!store.IsServing(view.now()) || store.settings.cordoned ||
        store.settings.region_weight <= 0)
      continue;
    costs += RegionCostOn(view, id);
    weights += RegionWeight(store);
    replicas += view.cluster.regions.PeerCount(id);
    const auto lack = lacks_.lower_bound({id, std::nullopt});
    if (lack != lacks_.end() && lack->first.first == id) continue;
    if (emptiest == nullptr || RegionScore(view, store) < RegionScore(view, *emptiest))
      emptiest = &store;
  }
  if (emptiest == nullptr || replicas == 0) return;
  const uint64_t id = emptiest->id().value();
  const double due = costs / weights * RegionWeight(*emptiest);
  const double held = RegionCostOn(view, emptiest->id());
  const double missing =
      replicas / weights * RegionWeight(*emptiest) - view.cluster.regions.PeerCount(emptiest->id());
  if (held >= kStarvedShare * due || missing < kStarvedRegions) return;
  if (view.now() - Track(absl::StrCat("store ", id), missing, view.now()).advanced_at < kStuckAfter)
    return;
  AddNote("blocked", {id},
          absl::StrFormat("store %d has %.0f %% of its share of the data, and gets no more: %s", id,
                          100 * held / due,
                          WhyStarved(view, *emptiest, static_cast<uint64_t>(costs / replicas))),
          notes);
}

Progress::Notes Progress::Describe(const ScheduleView& view) {
  Notes notes;
  DescribeLeaving(view, /*drains=*/false, notes);
  DescribeLeaving(view, /*drains=*/true, notes);
  DescribeGrowth(view, notes);
  if (WhyTooEarly(view).empty()) DescribeImbalance(view, notes);
  std::erase_if(tasks_,
                [&](const auto& one) { return one.second.history.back().first != view.now(); });
  return notes;
}

}  // namespace flotilla::pd
