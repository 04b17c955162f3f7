#include "tests/sim/plan.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

template <typename T>
T OneOf(env::Random& random, std::initializer_list<T> values) {
  return values.begin()[random.Uniform(values.size())];
}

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

void DrawStore(env::Random& random, StoreNodeOptions& store) {
  DrawHost(random, store.core.host);
  store.core.peer.heartbeat_interval = milliseconds(OneOf(random, {300, 2000, 20'000}));
  store.core.peer.leader_missing_timeout = seconds(random.Between(2, 10));
  store.core.peer.check_after_keys = 2;
  store.core.split.region_keys = OneOf<uint64_t>(random, {7, 20, 960'000});
  store.core.kv.max_inline_pairs = OneOf<uint32_t>(random, {64, 1});
  if (random.Chance(0.2)) store.core.in_flight = {.requests = 2, .bytes = 2000};
  if (random.Chance(0.3)) {
    // Hardly anything may be under way: clients hear ServerIsBusy all the time.
    store.core.writes = {.delay = milliseconds(10), .min_bytes = 600, .max_bytes = 1500};
  }
  // Every region is compared all the time, so that what is compared is caught in all states.
  store.core.consistency = {
      .interval = seconds(3), .timeout = seconds(5), .confirm_after = milliseconds(200)};
  store.core.expiry_interval = seconds(1);
  store.core.snapshot.registry.root = "snapshot";
  store.disk.flush_at_bytes = random.Chance(0.6) ? 64 << 20 : random.Between(500, 10'000);
  // Small segments are recycled often, but the flush that each starts leaves little to replay.
  env::Random segments = random.Fork("segments");
  store.disk.segment_bytes = OneOf<uint64_t>(segments, {4 << 10, 32 << 10, 512 << 10, 512 << 10});
}

void DrawPd(env::Random& random, PdNodeOptions& pd) {
  DrawHost(random, pd.replica.host);
  pd.replica.host.tick_interval = milliseconds(100);
  pd.replica.schedule.replica.max_replicas = OneOf<uint32_t>(random, {3, 3, 3, 5, 2});
  pd.replica.id_reservation = OneOf<uint64_t>(random, {pd::kIdReservation, 10, 3});
  pd.replica.tso_window_ms = OneOf<int64_t>(random, {pd::kTsoWindowMs, 600, 150});
  pd.replica.schedule.limits.resend_after = milliseconds(OneOf(random, {500, 2000}));
  pd.replica.schedule.balance_leaders = random.Chance(0.7);
  // Of the fifth edition.
  pd.replica.schedule.balance_regions = false;
  pd.replica.schedule.merge.enabled = false;
}

void DrawClient(env::Random& random, ClientNodeOptions& node) {
  node.replica_reads = OneOf(random, {0.0, 0.0, 0.1, 0.5});
  client::ClientOptions& client = node.library;
  client.transport = random.Chance(0.7) ? client::Transport::kBatch : client::Transport::kUnary;
  client.request_timeout = milliseconds(OneOf(random, {5000, 1000}));
  client.timeout = milliseconds(OneOf(random, {20'000, 4000}));
  client.batch_keys = OneOf<size_t>(random, {512, 3});
  client.scan_page_rows = OneOf<uint32_t>(random, {1024, 4});
}

void DrawNetwork(env::Random& random, double chance, Plan& plan) {
  if (random.Chance(chance)) {
    plan.network.drop = 0.15 * random.Fraction();
    plan.network.duplicate = 0.1 * random.Fraction();
  }
  if (random.Chance(chance)) plan.network.replay = 0.1 * random.Fraction();
  plan.network.max_delay = std::chrono::microseconds(random.Between(50, 20'000));
  plan.fabric.max_delay = std::chrono::microseconds(random.Between(100, 20'000));
  if (random.Chance(chance / 2)) plan.fabric.reset = 0.003 * random.Fraction();
  plan.fabric.lost_when_healed = random.Fraction();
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
};

// Of the second edition.
constexpr std::pair<std::string_view, double> kFaults2[] = {{"wipe", 0.4},     {"damage", 0.4},
                                                            {"split", 0.4},    {"swizzle", 0.25},
                                                            {"old-copy", 0.3}, {"empty-pd", 0.2}};

Plan DrawFirstEdition(uint64_t seed, Profile profile) {
  env::Random random = env::Random(seed).Fork("plan");
  Plan plan;
  plan.seed = seed;
  // Runs are short, and their clients do not cache the safe point.
  plan.pd.replica.schedule.gc.notice = seconds(0);
  plan.pd.replica.schedule.gc.lock_grace = seconds(2);
  plan.pd_members = OneOf(random, {1, 3, 3, 3, 5});
  plan.stores = 3 + static_cast<int>(random.Uniform(5));
  plan.clients = 1 + static_cast<int>(random.Uniform(6));
  plan.slots = 1 + static_cast<int>(random.Uniform(3));
  plan.keys = random.Between(5, 60);
  plan.max_client_pause = milliseconds(OneOf(random, {20, 100, 500}));
  plan.max_fault_pause = milliseconds(OneOf(random, {300, 1500, 4000}));
  DrawStore(random, plan.store);
  DrawPd(random, plan.pd);
  DrawClient(random, plan.client);
  if (profile == Profile::kQuiet) return plan;
  plan.max_drift_ppm = random.Chance(0.5) ? 0 : 45'000;
  plan.max_wall_skew_ms = random.Chance(0.5) ? 500 : 3'600'000;
  const bool storm = profile == Profile::kStorm;
  DrawNetwork(random, storm ? 1.0 : 0.5, plan);
  for (const auto& [name, chance] : kFaults) {
    if (!random.Chance(storm ? 1.0 : chance)) continue;
    plan.faults.push_back({std::string(name), random.Between(1, 4)});
  }
  return plan;
}

void DrawSecondEdition(env::Random random, Profile profile, Plan& plan) {
  // PD gives stores up that it does not hear of for a while, rightly and wrongly.
  const bool hasty = random.Chance(0.5);
  plan.store.core.heartbeat_interval = hasty ? seconds(1) : seconds(10);
  plan.pd.replica.schedule.store_down_after = hasty ? seconds(4) : seconds(15);
  if (profile == Profile::kQuiet) return;
  const bool storm = profile == Profile::kStorm;
  if (random.Chance(storm ? 0.5 : 0.15)) {
    plan.network.bytes_per_second = random.Between(5'000, 100'000);
    plan.fabric.bytes_per_second = random.Between(5'000, 100'000);
  }
  for (const auto& [name, chance] : kFaults2) {
    if (!random.Chance(storm ? 1.0 : chance)) continue;
    plan.faults.push_back({std::string(name), random.Between(1, 4)});
  }
}

void DrawFourthEdition(env::Random random, Profile profile, Plan& plan) {
  plan.store.core.peer.merge_timeout = milliseconds(OneOf(random, {300, 2000, 10'000}));
  if (profile == Profile::kQuiet || !random.Chance(profile == Profile::kStorm ? 1.0 : 0.6)) return;
  plan.faults.push_back({"merge", random.Between(2, 8)});
  plan.faults.push_back({"merge-and-strike", random.Between(2, 8)});
}

// What was merged is not split at once.
void FitMergesToSplits(Plan& plan) {
  pd::MergeConfig& merge = plan.pd.replica.schedule.merge;
  merge.max_joined_keys = *plan.store.core.split.region_keys * 3 / 4;
  merge.max_keys = merge.max_joined_keys / 2;
}

// PD moves replicas and merges regions of its own accord.
void DrawFifthEdition(env::Random random, Plan& plan) {
  pd::ScheduleConfig& schedule = plan.pd.replica.schedule;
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
  FitMergesToSplits(plan);
}

// Groups rest after a short time, so that faults meet them at rest, and on their way in and out.
void DrawSixthEdition(env::Random random, Plan& plan) {
  multiraft::HostConfig& host = plan.store.core.host;
  host.hibernate_after_ticks = OneOf<uint32_t>(random, {0, 1, 1, 3, 10, 30});
  host.max_hibernation_ticks = OneOf<uint32_t>(random, {20, 200, 600});
}

// A disk may be damaged only while no region lacks a copy, which is seldom so among other faults:
// more seeds try, and more often.
void DrawSeventhEdition(env::Random random, Profile profile, Plan& plan) {
  if (profile == Profile::kQuiet || !random.Chance(0.5)) return;
  std::erase_if(plan.faults, [](const WeightedName& fault) { return fault.name == "damage"; });
  plan.faults.push_back({"damage", random.Between(5, 15)});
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
  plan.store.core.host.max_hibernation_ticks = 200;
  plan.faults = {{"lose-pulses-and-cut", 6}, {"move-leader", 1}};
}

void DrawMoments(env::Random random, Plan& plan) {
  plan.stores = 3;
  plan.keys = 60;
  plan.store.core.split.region_keys = 7;
  plan.max_fault_pause = milliseconds(300);
  random.Chance(0.7) ? DrawMergeMoments(plan) : DrawHibernationMoments(plan);
}

void DrawTransactions(env::Random& random, Profile profile, Plan& plan) {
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

void DrawNinthEdition(env::Random random, Profile profile, Plan& plan) {
  const bool is_shared = profile == Profile::kSwarm || profile == Profile::kMoments;
  if (is_shared && !random.Chance(0.15)) return;
  DrawTransactions(random, profile, plan);
  if (profile == Profile::kTransactions || profile == Profile::kRecovery)
    ConcentrateOnTransactions(random, plan);
}

void ConcentrateOnRecovery(Plan& plan) {
  plan.store.core.in_flight = StoreNodeOptions().core.in_flight;
  plan.txn.clients = 1;
  plan.txn.max_pause = milliseconds(1000);
  plan.txn.has_feeds = true;
  plan.txn.mirror_chance = plan.txn.tables_chance = 1;
  plan.txn.erasures_chance = 0.2;
}

void DrawTenthEdition(env::Random random, multiraft::HostConfig& host) {
  host.gather_from = OneOf<size_t>(random, {16, 2});
  host.max_withheld_bytes = OneOf<uint64_t>(random, {256 << 10, 300, 0});
}

// Stores differ in their workers, catch up through tiny windows, and read their logs slowly.
void DrawThirteenthEdition(env::Random random, Profile profile, Plan& plan) {
  multiraft::HostConfig& host = plan.store.core.host;
  plan.store.max_workers = OneOf(random, {0, 4});
  host.max_catch_up_bytes = OneOf<uint64_t>(random, {16 << 20, 2000});
  host.max_apply_queue_bytes = OneOf<uint64_t>(random, {256 << 20, 256 << 20, 5000});
  if (random.Chance(0.3)) {
    host.max_grown_log_bytes = std::exchange(host.max_total_log_bytes, 20'000);
    host.max_absence = seconds(3);
  }
  if (profile == Profile::kStorm || (profile != Profile::kQuiet && random.Chance(0.3))) {
    plan.faults.push_back({"slow-log-reads", random.Between(1, 4)});
  }
}

void DrawDiskReads(env::Random random, StoreNodeOptions& store) {
  store.disk.miss_chance = OneOf<double>(random, {0, 0.02, 0.2, 1});
  store.disk.max_read_time = milliseconds(OneOf<int>(random, {0, 30, 600}));
  store.core.reads.keys = {OneOf<int>(random, {1, 2}), 3};
}

// Puts become tables, and commits wait for their region's next entry.
void DrawFourteenthEdition(env::Random random, Plan& plan) {
  if (random.Chance(0.25)) plan.store.core.min_table_bytes = 0;
  plan.txn.defers_commits = random.Chance(0.5);
}

// Grants and quotas change. Backups and feeds would give up at the first refusal.
void DrawFifteenthEdition(env::Random random, Profile profile, Plan& plan) {
  if (profile == Profile::kQuiet || plan.txn.has_feeds || !random.Chance(0.4)) return;
  plan.pd.has_users = plan.store.has_users = plan.txn.are_users = true;
  plan.faults.insert(plan.faults.end(), {{"grant", 4}, {"quota", 3}, {"neighbour", 1}});
}

// Only a few writes may be in progress, so that the others wait in the queue of writes.
void DrawSixteenthEdition(env::Random random, Profile profile, Plan& plan) {
  if (profile == Profile::kQuiet || !random.Chance(0.25)) return;
  plan.store.core.writes.min_bytes = random.Between(256, 1500);
  plan.store.core.writes.delay = milliseconds(random.Between(0, 5));
  plan.faults.push_back({"neighbour", 2});
}

void MonitorHealth(Plan& plan) {
  plan.store.core.pings_pd = true;
  plan.store.core.host.monitors_health = plan.pd.replica.host.monitors_health = true;
}

void DrawEighteenthEdition(env::Random random, Profile profile, Plan& plan) {
  plan.has_detours = true;
  if (random.Chance(0.3)) plan.client.library.zone = "store1";
  if (profile != Profile::kQuiet && profile != Profile::kLasting && random.Chance(0.3))
    plan.faults.push_back({"cut-clients", 2});
}

// The bound on an outage is promised for default options, so no limit is made tiny.
Plan DrawLasting(uint64_t seed) {
  env::Random random = env::Random(seed).Fork("lasting");
  Plan plan;
  plan.seed = seed;
  plan.has_lasting_fault = true;
  plan.stores = OneOf(random, {3, 3, 4, 5});
  plan.clients = 2;
  plan.keys = 10;
  plan.max_client_pause = milliseconds(OneOf(random, {100, 500}));
  plan.max_drift_ppm = OneOf<int64_t>(random, {0, 45'000});
  plan.network.max_delay = plan.fabric.max_delay = milliseconds(OneOf(random, {1, 10}));
  plan.pd.replica.schedule.merge.enabled = false;
  plan.pd.replica.schedule.gc.notice = seconds(0);
  plan.store.core.snapshot.registry.root = "snapshot";
  multiraft::HostConfig& host = plan.store.core.host;
  host.raft_workers = OneOf(random, {1, 2});
  host.apply_workers = OneOf(random, {1, 2});
  host.hibernate_after_ticks = OneOf<uint32_t>(random, {0, 3, 30});
  if (random.Chance(0.3)) plan.txn = {.clients = 1, .slots = 2, .max_pause = milliseconds(400)};
  MonitorHealth(plan);
  DrawEighteenthEdition(random, Profile::kLasting, plan);
  return plan;
}

}  // namespace

absl::StatusOr<Profile> ProfileOf(std::string_view name) {
  if (name == "swarm") return Profile::kSwarm;
  if (name == "storm") return Profile::kStorm;
  if (name == "quiet") return Profile::kQuiet;
  if (name == "moments") return Profile::kMoments;
  if (name == "transactions") return Profile::kTransactions;
  if (name == "recovery") return Profile::kRecovery;
  if (name == "lasting") return Profile::kLasting;
  return absl::InvalidArgumentError(
      fmt::format("there is no profile {}: take swarm, storm, quiet, moments, transactions, "
                  "recovery or lasting",
                  name));
}

Plan Plan::Draw(uint64_t seed, Profile profile, int edition) {
  if (profile == Profile::kLasting) return DrawLasting(seed);
  Plan plan = DrawFirstEdition(seed, profile);
  if (edition >= 2) DrawSecondEdition(env::Random(seed).Fork("plan 2"), profile, plan);
  plan.strikes_apart = edition >= 3;
  if (edition >= 4) DrawFourthEdition(env::Random(seed).Fork("plan 4"), profile, plan);
  if (edition >= 5) DrawFifthEdition(env::Random(seed).Fork("plan 5"), plan);
  if (edition >= 6) DrawSixthEdition(env::Random(seed).Fork("plan 6"), plan);
  if (edition >= 7) DrawSeventhEdition(env::Random(seed).Fork("plan 7"), profile, plan);
  if (profile == Profile::kMoments) DrawMoments(env::Random(seed).Fork("moments"), plan);
  // Of its own: regions of moments are small, and were joined and split for ever.
  if (edition >= 8) FitMergesToSplits(plan);
  if (edition >= 9) DrawNinthEdition(env::Random(seed).Fork("plan 9"), profile, plan);
  if (edition >= 10) DrawTenthEdition(env::Random(seed).Fork("plan 10"), plan.store.core.host);
  if (edition >= 11) plan.query_share = 0.5;
  // Feeds resolve locks and keep regions awake, which would hide faults if all runs had them.
  // A store that takes two requests at once would refuse nearly all others beside theirs.
  if (edition >= 12) plan.txn.has_feeds = seed % 2 == 1 && plan.store.core.in_flight.requests > 2;
  if (edition >= 12 && profile == Profile::kRecovery) ConcentrateOnRecovery(plan);
  if (edition >= 13) DrawThirteenthEdition(env::Random(seed).Fork("plan 13"), profile, plan);
  if (edition >= 13 && profile != Profile::kQuiet) {
    DrawDiskReads(env::Random(seed).Fork("disk reads"), plan.store);
  }
  if (edition >= 14) DrawFourteenthEdition(env::Random(seed).Fork("plan 14"), plan);
  if (edition >= 15) DrawFifteenthEdition(env::Random(seed).Fork("plan 15"), profile, plan);
  if (edition >= 16) DrawSixteenthEdition(env::Random(seed).Fork("plan 16"), profile, plan);
  // The others stand for releases before 0.5.0.
  if (edition >= 17 && env::Random(seed).Fork("plan 17").Chance(0.7)) MonitorHealth(plan);
  if (edition >= 18) DrawEighteenthEdition(env::Random(seed).Fork("plan 18"), profile, plan);
  if (edition >= 19) {
    env::Random random = env::Random(seed).Fork("plan 19");
    plan.store.core.host.max_replay_bytes = OneOf<uint64_t>(random, {0, 16 << 10, 128 << 10});
  }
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
