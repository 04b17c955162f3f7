#include "tests/sim/default_plans.h"

#include <chrono>

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// The first three stores are in the three zones, and the first zone gets most of the others.
void DrawZones(env::Random random, Plan& plan) {
  if (random.Chance(0.5)) return;
  plan.stores = static_cast<int>(random.Between(4, 9));
  plan.circumstances.zones = {"store1", "zone2", "zone3"};
  while (std::ssize(plan.circumstances.zones) < plan.stores) {
    plan.circumstances.zones.emplace_back(OneOf(random, {"store1", "store1", "zone2"}));
  }
}

}  // namespace

Plan DefaultPlan(uint64_t seed) {
  Plan plan;
  plan.seed = seed;
  plan.store.core.snapshot.registry.root = "snapshot";
  // Runs are short, and their clients do not cache the safe point.
  plan.pd.replica.schedule.gc.notice = seconds(0);
  return plan;
}

Plan DrawLasting(uint64_t seed) {
  env::Random random = env::Random(seed).Fork("lasting");
  Plan plan = DefaultPlan(seed);
  plan.has_lasting_fault = true;
  plan.stores = OneOf(random, {3, 3, 4, 5});
  plan.clients = 2;
  plan.keys = 10;
  plan.max_client_pause = milliseconds(OneOf(random, {100, 500}));
  plan.max_drift_ppm = OneOf<int64_t>(random, {0, 45'000});
  plan.network.max_delay = plan.fabric.max_delay = milliseconds(OneOf(random, {1, 10}));
  plan.pd.replica.schedule.merge.enabled = false;
  multiraft::HostConfig& host = plan.store.core.host;
  host.raft_workers = OneOf(random, {1, 2});
  host.apply_workers = OneOf(random, {1, 2});
  host.hibernate_after_ticks = OneOf<uint32_t>(random, {0, 3, 30});
  if (random.Chance(0.3)) plan.txn = {.clients = 1, .slots = 2, .max_pause = milliseconds(400)};
  if (random.Chance(0.3)) plan.client.library.zone = "store1";
  return plan;
}

void DrawCircumstances(env::Random random, Plan& plan) {
  using Load = Circumstances::Load;
  using Earlier = Circumstances::EarlierFault;
  using Work = Circumstances::Work;
  Circumstances& drawn = plan.circumstances;
  DrawZones(random.Fork("zones"), plan);
  drawn.load = OneOf(random, {Load::kMixed, Load::kMixed, Load::kReads, Load::kNoneAtFirst});
  if (drawn.load != Load::kMixed) {
    plan.txn = {};
    plan.max_client_pause = std::chrono::hours(1);
  }
  if (drawn.load == Load::kReads || random.Chance(0.3)) plan.store.disk.miss_chance = 1;
  drawn.idle_regions = random.Chance(0.002) ? 2000 : random.Chance(0.1) ? 60 : 0;
  // Awake, so many would take most of the run's time.
  if (drawn.idle_regions > 0) plan.store.core.host.hibernate_after_ticks = 3;
  if (random.Chance(0.4)) {
    drawn.earlier = OneOf(random, {Earlier::kOtherDiskHangs, Earlier::kAllDisksPause,
                                   Earlier::kOtherStoreDies, Earlier::kPdPauses});
  }
  if (random.Chance(0.5)) {
    drawn.work = OneOf(random, {Work::kMerges, Work::kDrain, Work::kRollingRestart});
  }
}

}  // namespace flotilla::sim
