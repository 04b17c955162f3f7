#include "tests/sim/plan.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "tests/sim/default_plans.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// A storm has every fault, and a quiet run has none.
bool Suffers(env::Random& random, Profile profile, double chance) {
  return profile == Profile::kStorm || (profile != Profile::kQuiet && random.Chance(chance));
}

void DrawSizes(env::Random random, Plan& plan) {
  plan.pd_members = OneOf(random, {1, 3, 3, 3, 5});
  plan.stores = 3 + static_cast<int>(random.Uniform(5));
  plan.clients = 1 + static_cast<int>(random.Uniform(6));
  plan.slots = 1 + static_cast<int>(random.Uniform(3));
  plan.keys = random.Between(5, 60);
  plan.max_client_pause = milliseconds(OneOf(random, {20, 100, 500}));
  plan.max_fault_pause = milliseconds(OneOf(random, {300, 1500, 4000}));
}

// These limits apply to stores and to PD.
void DrawHost(env::Random& random, multiraft::HostConfig& host) {
  host.raft_workers = 1 + static_cast<int>(random.Uniform(2));
  host.apply_workers = 1 + static_cast<int>(random.Uniform(2));
  host.tick_interval = milliseconds(OneOf(random, {100, 100, 50}));
  host.max_append_bytes = OneOf<uint64_t>(random, {1 << 20, 64});
  host.max_inflight_messages = OneOf<uint32_t>(random, {256, 3});
  host.max_merged_bytes = OneOf<uint64_t>(random, {256 << 10, 50});
  host.max_log_entries = OneOf<uint64_t>(random, {100'000, 30, 10});
  host.min_truncated_entries = OneOf<uint64_t>(random, {128, 5});
  host.truncate_interval = milliseconds(random.Between(200, 2000));
  host.entry_cache_bytes = OneOf<uint64_t>(random, {64 << 20, 500});
  host.max_round_read_bytes = OneOf<uint64_t>(random, {2 << 20, 100});
  host.max_log_queue_bytes = OneOf<uint64_t>(random, {64 << 20, 64 << 20, 2000});
  // Lists that clients append to grow, and whole ones are written: a store whose follower is down
  // has to cut its log, or Resources (check/check.cc) will tell.
  host.max_total_log_bytes = 4 << 20;
  // Heartbeats of some dozen groups fit; of more, each in its turn.
  host.max_received_bytes = OneOf<uint64_t>(random, {64 << 20, 64 << 20, 20'000});
}

// Stores differ in their workers, gather small rounds, and catch up through tiny windows.
void DrawReplication(env::Random random, StoreNodeOptions& store) {
  multiraft::HostConfig& host = store.core.host;
  DrawHost(random, host);
  store.max_workers = OneOf(random, {0, 4});
  host.gather_from = OneOf<size_t>(random, {16, 2});
  host.max_withheld_bytes = OneOf<uint64_t>(random, {256 << 10, 300, 0});
  host.max_catch_up_bytes = OneOf<uint64_t>(random, {16 << 20, 2000});
  host.max_apply_queue_bytes = OneOf<uint64_t>(random, {256 << 20, 256 << 20, 5000});
  host.max_replay_bytes = OneOf<uint64_t>(random, {0, 16 << 10, 128 << 10});
  if (random.Chance(0.3)) {
    host.max_grown_log_bytes = std::exchange(host.max_total_log_bytes, 20'000);
    host.max_absence = seconds(3);
  }
}

// Groups rest after a short time, so that faults meet them at rest, and on their way in and out.
void DrawHibernation(env::Random random, multiraft::HostConfig& host) {
  host.hibernate_after_ticks = OneOf<uint32_t>(random, {0, 1, 1, 3, 10, 30});
  host.max_hibernation_ticks = OneOf<uint32_t>(random, {20, 200, 600});
}

// Every region is compared and swept all the time, so that this work meets it in all states.
void HurryBackgroundWork(Plan& plan) {
  plan.store.core.consistency = {
      .interval = seconds(3), .timeout = seconds(5), .confirm_after = milliseconds(200)};
  plan.store.core.expiry_interval = seconds(1);
  plan.store.core.peer.check_after_keys = 2;
  plan.pd.replica.schedule.gc.lock_grace = seconds(2);
}

void DrawRegions(env::Random random, store::StoreCoreOptions& core) {
  core.peer.heartbeat_interval = milliseconds(OneOf(random, {300, 2000, 20'000}));
  core.peer.leader_missing_timeout = seconds(random.Between(2, 10));
  core.peer.merge_timeout = milliseconds(OneOf(random, {300, 2000, 10'000}));
  core.split.region_keys = OneOf<uint64_t>(random, {7, 20, 960'000});
}

void DrawAdmission(env::Random random, store::StoreCoreOptions& core) {
  core.kv.max_inline_pairs = OneOf<uint32_t>(random, {64, 1});
  if (random.Chance(0.2)) core.in_flight = {.requests = 2, .bytes = 2000};
  // Hardly anything may be under way, so clients get ServerIsBusy all the time.
  if (random.Chance(0.3))
    core.writes = {.delay = milliseconds(10), .min_bytes = 600, .max_bytes = 1500};
}

void DrawStorage(env::Random random, StoreNodeOptions& store) {
  store.disk.flush_at_bytes = random.Chance(0.6) ? 64 << 20 : random.Between(500, 10'000);
  // Small segments are recycled often, but the flush that each starts leaves little to replay.
  store.disk.segment_bytes = OneOf<uint64_t>(random, {4 << 10, 32 << 10, 512 << 10, 512 << 10});
  // Then puts become tables.
  if (random.Chance(0.25)) store.core.min_table_bytes = 0;
}

void DrawPd(env::Random random, pd::ReplicaOptions& replica) {
  DrawHost(random, replica.host);
  replica.host.tick_interval = milliseconds(100);
  replica.id_reservation = OneOf<uint64_t>(random, {pd::kIdReservation, 10, 3});
  replica.tso_window_ms = OneOf<int64_t>(random, {pd::kTsoWindowMs, 600, 150});
}

// PD replaces and moves replicas, and merges regions, of its own accord.
void DrawScheduling(env::Random random, Plan& plan) {
  pd::ScheduleConfig& schedule = plan.pd.replica.schedule;
  schedule.replica.max_replicas = OneOf<uint32_t>(random, {3, 3, 3, 5, 2});
  // PD gives up stores that are silent for a while, rightly and wrongly.
  const bool is_hasty = random.Chance(0.5);
  plan.store.core.heartbeat_interval = is_hasty ? seconds(1) : seconds(10);
  schedule.store_down_after = is_hasty ? seconds(4) : seconds(15);
  schedule.limits.resend_after = milliseconds(OneOf(random, {500, 2000}));
  schedule.balance_leaders = random.Chance(0.7);
  schedule.balance_regions = random.Chance(0.7);
  schedule.region_balance.tolerance_ratio = OneOf(random, {0.0, 0.03, 0.3});
  schedule.balance_interval = milliseconds(OneOf(random, {100, 500}));
  schedule.patrol_batch = OneOf<size_t>(random, {256, 2});
  schedule.limits.region = OneOf<size_t>(random, {64, 1});
  schedule.limits.leader = OneOf<size_t>(random, {4, 1});
  schedule.limits.merge = OneOf<size_t>(random, {16, 1});
  // Empty replicas cost a 64th of one.
  schedule.limits.store_adds = OneOf<uint32_t>(random, {120, 4});
  schedule.merge.enabled = random.Chance(0.5);
  schedule.merge.interval = milliseconds(OneOf(random, {0, 1000, 5000}));
}

// What was merged is not split at once.
void FitMergesToSplits(Plan& plan) {
  pd::MergeConfig& merge = plan.pd.replica.schedule.merge;
  merge.max_joined_keys = *plan.store.core.split.region_keys * 3 / 4;
  merge.max_keys = merge.max_joined_keys / 2;
}

void DrawClient(env::Random random, ClientNodeOptions& node) {
  node.replica_reads = OneOf(random, {0.0, 0.0, 0.1, 0.5});
  client::ClientOptions& client = node.library;
  client.transport = random.Chance(0.7) ? client::Transport::kBatch : client::Transport::kUnary;
  client.request_timeout = milliseconds(OneOf(random, {5000, 1000}));
  client.timeout = milliseconds(OneOf(random, {20'000, 4000}));
  client.batch_keys = OneOf<size_t>(random, {512, 3});
  client.scan_page_rows = OneOf<uint32_t>(random, {1024, 4});
  if (random.Chance(0.3)) client.zone = "store1";
}

void DrawClocks(env::Random random, Plan& plan) {
  plan.max_drift_ppm = random.Chance(0.5) ? 0 : 45'000;
  plan.max_wall_skew_ms = random.Chance(0.5) ? 500 : 3'600'000;
  plan.has_wrong_clock = plan.max_wall_skew_ms == 500;
}

void DrawNetwork(env::Random random, Profile profile, Plan& plan) {
  const bool is_storm = profile == Profile::kStorm;
  const double chance = is_storm ? 1.0 : 0.5;
  if (random.Chance(chance)) {
    plan.network.drop = 0.15 * random.Fraction();
    plan.network.duplicate = 0.1 * random.Fraction();
  }
  if (random.Chance(chance)) plan.network.replay = 0.1 * random.Fraction();
  plan.network.max_delay = std::chrono::microseconds(random.Between(50, 20'000));
  plan.fabric.max_delay = std::chrono::microseconds(random.Between(100, 20'000));
  if (random.Chance(chance / 2)) plan.fabric.reset = 0.003 * random.Fraction();
  plan.fabric.lost_when_healed = random.Fraction();
  if (random.Chance(is_storm ? 0.5 : 0.15)) {
    plan.network.bytes_per_second = random.Between(5'000, 100'000);
    plan.fabric.bytes_per_second = random.Between(5'000, 100'000);
  }
}

// What a swarm's seed may suffer, and how likely it does.
constexpr std::pair<std::string_view, double> kFaults[] = {
    {"kill-store", 0.8},    {"kill-pd", 0.5},         {"power-loss", 0.2},
    {"isolate", 0.5},       {"cut-one-way", 0.4},     {"bridge", 0.2},
    {"reset", 0.4},         {"pause", 0.4},           {"slow-stage", 0.3},
    {"flush", 0.3},         {"wall-clock", 0.3},      {"move-pd-leader", 0.4},
    {"move-leader", 0.5},   {"truncate-log", 0.3},    {"change-members", 0.4},
    {"full-disk", 0.2},     {"halves", 0.5},          {"move-and-cut", 0.4},
    {"restart-store", 0.3}, {"cut-and-restart", 0.4}, {"stall-pd", 0.3},
    {"fail-sync", 0.4},     {"remove-and-kill", 0.3}, {"remove-under-reads", 0.3},
    {"wipe", 0.4},          {"damage", 0.4},          {"split", 0.4},
    {"swizzle", 0.25},      {"old-copy", 0.3},        {"empty-pd", 0.2},
};

void DrawFaults(env::Random random, Profile profile, std::vector<WeightedName>& faults) {
  for (const auto& [name, chance] : kFaults) {
    if (Suffers(random, profile, chance))
      faults.push_back({std::string(name), random.Between(1, 4)});
  }
  if (Suffers(random, profile, 0.6)) {
    faults.push_back({"merge", random.Between(2, 8)});
    faults.push_back({"merge-and-strike", random.Between(2, 8)});
  }
  // A disk may be damaged only while no region lacks a copy, which is seldom so among other faults.
  // So more seeds try it, and more often.
  if (random.Chance(0.5)) {
    std::erase_if(faults, [](const WeightedName& fault) { return fault.name == "damage"; });
    faults.push_back({"damage", random.Between(5, 15)});
  }
}

// On three stores any two neighbours have their members together, so that they can merge. Clients
// that are always there see what is wrong for a moment.
void DrawMergeMoments(Plan& plan) {
  plan.clients = 6;
  plan.max_client_pause = milliseconds(20);
  plan.faults = {
      {"merge-and-strike", 2}, {"merge-and-strike-late", 6}, {"move-and-cut", 1}, {"split", 2}};
}

// Many regions that rest and wake all the time.
void DrawHibernationMoments(Plan& plan) {
  plan.clients = 2;
  plan.max_client_pause = milliseconds(500);
  plan.store.core.host.hibernate_after_ticks = 1;
  plan.store.core.host.max_hibernation_ticks = 20;
  plan.faults = {{"lose-probes-and-cut", 4}, {"lose-all-but-probes", 3}, {"move-leader", 1}};
}

void DrawMoments(env::Random random, Plan& plan) {
  plan.stores = 3;
  plan.keys = 60;
  plan.store.core.split.region_keys = 7;
  plan.max_fault_pause = milliseconds(300);
  random.Chance(0.7) ? DrawMergeMoments(plan) : DrawHibernationMoments(plan);
}

// Lost messages and moving replicas would keep the regions awake.
void DrawParked(Plan& plan) {
  plan.clients = 4;
  plan.keys = 40;
  plan.max_client_pause = milliseconds(50);
  plan.max_fault_pause = milliseconds(3000);
  plan.store.core.host.hibernate_after_ticks = 1;
  plan.store.core.host.max_hibernation_ticks = 600;
  plan.network = {.max_delay = plan.network.max_delay};
  pd::ScheduleConfig& schedule = plan.pd.replica.schedule;
  schedule.balance_leaders = schedule.balance_regions = schedule.merge.enabled = false;
  plan.faults.insert(plan.faults.end(), {{"isolate", 12}, {"split", 6}, {"mend", 30}});
}

// Few raw keys, so that the faults of regions hit transactional ones.
void ConcentrateOnTransactions(env::Random& random, Plan& plan) {
  plan.stores = OneOf(random, {3, 3, 4});
  plan.clients = 1;
  plan.slots = 1;
  plan.keys = 5;
  plan.max_client_pause = milliseconds(2000);
  plan.max_fault_pause = milliseconds(OneOf(random, {300, 1000}));
  plan.txn.clients = 4;
  plan.txn.max_pause = milliseconds(OneOf(random, {30, 200}));
  // Rounds of garbage collection advance with heartbeats.
  plan.store.core.heartbeat_interval = seconds(1);
  // With all of them the cluster is unavailable for most of the time.
  const double kept = OneOf(random, {0.0, 0.15, 0.4});
  std::erase_if(plan.faults, [&](const WeightedName&) { return !random.Chance(kept); });
  plan.faults.insert(plan.faults.end(), {{"split", 4}, {"merge", 2}, {"move-leader", 6}});
  plan.faults.insert(plan.faults.end(), {{"restart-store", 1}, {"mend", 5}});
  if (random.Chance(0.5)) plan.faults.push_back({"move-and-cut", 2});
}

void ConcentrateOnRecovery(Plan& plan) {
  plan.store.core.in_flight = StoreNodeOptions().core.in_flight;
  plan.txn.clients = 1;
  plan.txn.max_pause = milliseconds(1000);
  plan.txn.has_feeds = true;
  plan.txn.mirror_chance = plan.txn.tables_chance = plan.txn.history_chance = 1;
  plan.txn.erasures_chance = 0.2;
}

void DrawTransactions(env::Random random, Profile profile, Plan& plan) {
  const bool is_mostly_raw =
      profile == Profile::kSwarm || profile == Profile::kMoments || profile == Profile::kParked;
  if (is_mostly_raw && !random.Chance(0.15)) return;
  plan.txn = {.clients = 2,
              .slots = 2,
              .keys = OneOf<uint64_t>(random, {6, 15, 40}),
              .max_pause = milliseconds(400)};
  if (profile != Profile::kQuiet) plan.txn.strike_chance = OneOf(random, {0.0, 0.03, 0.1});
  // Below the least that operators can set, so that a short run collects garbage.
  pd::GcConfig& gc = plan.pd.replica.schedule.gc;
  gc.retention = seconds(OneOf(random, {2, 5, 600}));
  // In these runs, garbage collection overtakes readers that have no barrier.
  if (gc.retention == seconds(2)) gc.reader_limit = seconds(0);
  plan.txn.defers_commits = random.Chance(0.5);
  if (profile == Profile::kTransactions || profile == Profile::kRecovery)
    ConcentrateOnTransactions(random, plan);
}

void DrawFeeds(Profile profile, Plan& plan) {
  // Feeds resolve locks and keep regions awake, which would hide faults if all runs had them.
  // A store that takes two requests at once would refuse nearly all others beside theirs.
  plan.txn.has_feeds = plan.seed % 2 == 1 && plan.store.core.in_flight.requests > 2;
  if (profile == Profile::kRecovery) ConcentrateOnRecovery(plan);
}

// Reads miss the cache, and logs are read slowly.
void DrawDiskReads(env::Random random, Profile profile, Plan& plan) {
  StoreNodeOptions& store = plan.store;
  store.disk.miss_chance = OneOf<double>(random, {0, 0.02, 0.2, 1});
  store.disk.max_read_time = milliseconds(OneOf<int>(random, {0, 30, 600}));
  store.core.reads.keys = {OneOf<int>(random, {1, 2}), 3};
  if (Suffers(random, profile, 0.3))
    plan.faults.push_back({"slow-log-reads", random.Between(1, 4)});
}

// Grants and quotas change. Backups and feeds would give up at the first refusal.
void DrawUsers(env::Random random, Plan& plan) {
  if (plan.txn.has_feeds || !random.Chance(0.4)) return;
  plan.pd.has_users = plan.store.has_users = plan.txn.are_users = true;
  plan.faults.insert(plan.faults.end(), {{"grant", 4}, {"quota", 3}, {"neighbour", 1}});
}

// Only a few writes may be in progress, so that the others wait in the queue of writes.
void DrawWriteQueue(env::Random random, Plan& plan) {
  if (!random.Chance(0.25)) return;
  plan.store.core.writes.min_bytes = random.Between(256, 1500);
  plan.store.core.writes.delay = milliseconds(random.Between(0, 5));
  plan.faults.push_back({"neighbour", 2});
}

// Clients lose their links to single servers, and reach those through others.
void DrawDetours(env::Random random, Plan& plan) {
  if (random.Chance(0.3)) plan.faults.push_back({"cut-clients", 2});
}

// Replicas are taken for ones that differ, and are rebuilt amid the other faults.
void DrawQuarantines(env::Random random, Plan& plan) {
  if (random.Chance(0.15)) plan.faults.push_back({"quarantine", 2});
}

// Tombstones go within seconds, unless the network repeats messages that are older than that.
void DrawTombstones(env::Random random, Plan& plan) {
  if (plan.network.replay == 0 && random.Chance(0.7)) {
    plan.store.core.tombstone_interval = seconds(OneOf(random, {2, 5}));
  }
}

}  // namespace

absl::StatusOr<Profile> ProfileOf(std::string_view name) {
  if (name == "swarm") return Profile::kSwarm;
  if (name == "storm") return Profile::kStorm;
  if (name == "quiet") return Profile::kQuiet;
  if (name == "moments") return Profile::kMoments;
  if (name == "parked") return Profile::kParked;
  if (name == "transactions") return Profile::kTransactions;
  if (name == "recovery") return Profile::kRecovery;
  if (name == "lasting") return Profile::kLasting;
  return absl::InvalidArgumentError(
      fmt::format("there is no profile {}: take swarm, storm, quiet, moments, parked, "
                  "transactions, recovery or lasting",
                  name));
}

// Each subject has a generator of its own, so that a change to one leaves the others' draws alone.
Plan Plan::Draw(uint64_t seed, Profile profile) {
  const env::Random random = env::Random(seed).Fork("plan");
  if (profile == Profile::kLasting) {
    Plan plan = DrawLasting(seed);
    DrawCircumstances(random.Fork("circumstances"), plan);
    return plan;
  }
  const bool has_faults = profile != Profile::kQuiet;
  Plan plan = DefaultPlan(seed);
  plan.query_share = 0.5;
  HurryBackgroundWork(plan);
  DrawSizes(random.Fork("sizes"), plan);
  DrawReplication(random.Fork("replication"), plan.store);
  DrawHibernation(random.Fork("hibernation"), plan.store.core.host);
  DrawRegions(random.Fork("regions"), plan.store.core);
  DrawAdmission(random.Fork("admission"), plan.store.core);
  DrawStorage(random.Fork("storage"), plan.store);
  DrawPd(random.Fork("pd"), plan.pd.replica);
  DrawScheduling(random.Fork("scheduling"), plan);
  DrawClient(random.Fork("client"), plan.client);
  if (has_faults) {
    DrawClocks(random.Fork("clocks"), plan);
    DrawNetwork(random.Fork("network"), profile, plan);
    DrawFaults(random.Fork("faults"), profile, plan.faults);
  }
  // The profiles replace some of the sizes and faults above.
  if (profile == Profile::kMoments) DrawMoments(random.Fork("moments"), plan);
  if (profile == Profile::kParked) DrawParked(plan);
  DrawTransactions(random.Fork("transactions"), profile, plan);
  DrawFeeds(profile, plan);
  FitMergesToSplits(plan);
  if (has_faults) {
    DrawDiskReads(random.Fork("disk reads"), profile, plan);
    DrawUsers(random.Fork("users"), plan);
    DrawWriteQueue(random.Fork("write queue"), plan);
    DrawDetours(random.Fork("detours"), plan);
    DrawQuarantines(random.Fork("quarantines"), plan);
    DrawTombstones(random.Fork("tombstones"), plan);
  }
  return plan;
}

Plan Plan::WithDefaults(uint64_t seed) {
  Plan plan = DrawLasting(seed);
  plan.stores = 3;
  return plan;
}

Plan Plan::ForScenario(int pd_members, int stores) {
  Plan plan = DefaultPlan(1);
  plan.pd_members = pd_members;
  plan.stores = stores;
  plan.clients = 1;
  HurryBackgroundWork(plan);
  store::StoreCoreOptions& core = plan.store.core;
  core.host.hibernate_after_ticks = 0;
  core.heartbeat_interval = seconds(1);
  core.peer.heartbeat_interval = core.peer.leader_missing_timeout = seconds(2);
  pd::ScheduleConfig& schedule = plan.pd.replica.schedule;
  schedule.store_down_after = seconds(4);
  schedule.limits.resend_after = milliseconds(500);
  schedule.merge.enabled = false;
  return plan;
}

std::string Plan::Describe() const {
  const multiraft::HostConfig& host = store.core.host;
  const auto ms = [](env::Duration time) {
    return std::chrono::duration_cast<milliseconds>(time).count();
  };
  std::string text = fmt::format(
      "{} PD, {} stores, {} clients of {} operations, {} keys; pauses of clients {} ms, of faults "
      "{} "
      "ms; drift {} ppm, wall clocks {} ms off\n",
      pd_members, stores, clients, slots, keys, ms(max_client_pause), ms(max_fault_pause),
      max_drift_ppm, max_wall_skew_ms);
  text += fmt::format(
      "split at {} keys, {} replicas, stores lost after {} ms, heartbeats {} ms and {} ms; flush "
      "at "
      "{} bytes; in flight {}, writes {} bytes, {} pairs at once; leaders balanced: {}\n",
      *store.core.split.region_keys, pd.replica.schedule.replica.max_replicas,
      ms(pd.replica.schedule.store_down_after), ms(store.core.heartbeat_interval),
      ms(*store.core.peer.heartbeat_interval), store.disk.flush_at_bytes,
      store.core.in_flight.requests, store.core.writes.max_bytes, store.core.kv.max_inline_pairs,
      pd.replica.schedule.balance_leaders);
  const pd::ScheduleConfig& schedule = pd.replica.schedule;
  text += fmt::format(
      "regions balanced: {}, tolerance {:.2f}, every {} ms, {} looked at, {} moves; merged: {}, up "
      "to {} keys after {} ms\n",
      schedule.balance_regions, schedule.region_balance.tolerance_ratio,
      ms(schedule.balance_interval), schedule.patrol_batch, schedule.limits.region,
      schedule.merge.enabled, schedule.merge.max_joined_keys, ms(schedule.merge.interval));
  text += fmt::format(
      "raft: {} + {} workers, tick {} ms, appends {} x {} bytes, merged {}, logs of {} entries "
      "less "
      "{} every {} ms, cache {}, reads {}, log queue {}, received {}; rest after {} ticks for {}; "
      "gathered from {}, withheld {}\n",
      host.raft_workers, host.apply_workers, ms(host.tick_interval), host.max_inflight_messages,
      host.max_append_bytes, host.max_merged_bytes, *host.max_log_entries,
      host.min_truncated_entries, ms(host.truncate_interval), host.entry_cache_bytes,
      host.max_round_read_bytes, host.max_log_queue_bytes, host.max_received_bytes,
      host.hibernate_after_ticks, host.max_hibernation_ticks, host.gather_from,
      host.max_withheld_bytes);
  text += fmt::format(
      "workers drawn at each start up to {}; catch-up {}, apply queue {}, logs of {} grow to {}; "
      "tables from {}\n",
      store.max_workers, host.max_catch_up_bytes, host.max_apply_queue_bytes,
      host.max_total_log_bytes, host.max_grown_log_bytes, store.core.min_table_bytes);
  text += fmt::format(
      "clients: {}, {} ms a request, {} ms in all, batches of {}, pages of {}, {:.2f} of reads to "
      "any replica\n",
      client.library.transport == client::Transport::kBatch ? "batch streams" : "unary",
      ms(client.library.request_timeout), ms(client.library.timeout), client.library.batch_keys,
      client.library.scan_page_rows, client.replica_reads);
  if (txn.clients > 0) {
    text += fmt::format(
        "transactions: {} clients of {}, {} keys, pauses {} ms, struck in {:.2f} of locking calls; "
        "retention {} ms{}{}\n",
        txn.clients, txn.slots, txn.keys, ms(txn.max_pause), txn.strike_chance,
        ms(schedule.gc.retention), txn.has_feeds ? "; feeds and backups" : "",
        txn.defers_commits ? "; deferred commits" : "");
  }
  text += fmt::format(
      "raft messages: drop {:.3f}, double {:.3f}, repeat {:.3f}, delay {} us, {} bytes/s; rpc: "
      "reset {:.4f}, delay {} us, {} bytes/s, held ones lost {:.2f}\nfaults:",
      network.drop, network.duplicate, network.replay, network.max_delay.count() / 1000,
      network.bytes_per_second, fabric.reset, fabric.max_delay.count() / 1000,
      fabric.bytes_per_second, fabric.lost_when_healed);
  for (const WeightedName& fault : faults) text += fmt::format(" {}:{}", fault.name, fault.weight);
  return text + "\n";
}

}  // namespace flotilla::sim
