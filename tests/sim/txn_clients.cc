#include "tests/sim/txn_clients.h"

#include <spdlog/fmt/fmt.h>

#include <utility>

#include "common/base/check.h"
#include "store/txn/records.h"

namespace flotilla::sim {
namespace {

// Up to 260 ms, and every order of magnitude as often: the steps of a commit take as long as the
// plan's network makes them.
env::Duration DrawStrikeDelay(env::Random& random, uint64_t max_doublings = 10) {
  return std::chrono::microseconds(
      random.Uniform(uint64_t{256} << random.Between(1, max_doublings)));
}

// Changes when a region splits, merges or moves, or gets another leader.
std::string RegionLayoutOf(Cluster& cluster) {
  std::string layout;
  for (const store::RegionViewPtr& view : cluster.Led()) {
    layout += fmt::format("{} term {}; ", view->region.meta().ShortDebugString(),
                          view->peer->term.load());
  }
  return layout;
}

}  // namespace

TxnClients::TxnClients(Cluster* cluster, testing::Tallies* tallies)
    : cluster_(*cluster),
      plan_(cluster->plan().txn),
      tallies_(*tallies),
      random_(env::Random(cluster->plan().seed).Fork("transactions")),
      workload_({.keys = plan_.keys,
                 .clock = &cluster->world().clock(),
                 .violations = &cluster->violations(),
                 .tallies = tallies,
                 .query_share = cluster->plan().query_share},
                &cluster->transactions()) {}

void TxnClients::Start() {
  for (int i = 0; i < plan_.clients; ++i)
    StartWorker(*seats_.emplace_back(std::make_unique<Seat>()));
}

TxnClients::Seat& TxnClients::AddSeat() {
  Seat& seat = *seats_.emplace_back(std::make_unique<Seat>());
  seat.busy = 1;
  return seat;
}

void TxnClients::StartProcess(Seat& seat, TxnProcess::Hook on_connected) {
  client::ClientOptions options = cluster_.plan().client.library;
  options.pd_addresses.clear();
  for (auto& member : cluster_.pd()) options.pd_addresses.push_back(member->host());
  seat.process = std::make_unique<TxnProcess>(
      &cluster_.world(), &cluster_.fabric(),
      fmt::format("{}{}", plan_.are_users && !is_finishing_ ? "user-app." : "txn", ++processes_),
      options, env::Random(random_.Next()), std::move(on_connected));
}

void TxnClients::StartWorker(Seat& seat) {
  StartProcess(seat, [this, &seat](TxnProcess& process) {
    process.SetLockingHook([this, &seat](TxnProcess&) { MaybeStrike(seat); });
    if (plan_.defers_commits) process.DeferCommits();
    for (int slot = 0; slot < plan_.slots; ++slot) Work(seat);
  });
}

void TxnClients::Work(Seat& seat) {
  const env::Duration pause(random_.Uniform(static_cast<uint64_t>(plan_.max_pause.count())));
  seat.process->After(pause, [this, &seat] {
    if (is_finishing_) return;
    ++seat.busy;
    workload_.Begin(*seat.process, [this, &seat] {
      --seat.busy;
      Work(seat);
    });
  });
}

void TxnClients::MaybeStrike(Seat& seat) {
  if (!random_.Chance(plan_.strike_chance)) return;
  seat.process->After(DrawStrikeDelay(random_), [this, &seat] {
    if (random_.Chance(0.7)) {
      cluster_.Note(seat.process->host() + " crashes");
      ++tallies_["txn client crash"].done;
      return seat.process->Crash();
    }
    // Others may roll its transactions back meanwhile, and then it goes on with them.
    cluster_.Note(seat.process->host() + " is paused");
    ++tallies_["txn client pause"].done;
    seat.resume_at = cluster_.world().now() + std::chrono::milliseconds(random_.Between(100, 3000));
    seat.process->scheduler().Pause();
  });
}

void TxnClients::Look() {
  for (const auto& seat : seats_) {
    if (seat->process == nullptr) continue;
    if (seat->resume_at <= cluster_.world().now()) seat->process->scheduler().Resume();
    if (!seat->process->has_crashed()) continue;
    *seat = {};
    if (!is_finishing_) StartWorker(*seat);
  }
}

void TxnClients::Finish() {
  is_finishing_ = true;
  workload_.Finish();
  // Locks expire in PD's time, which is slow while the clocks are behind an earlier leader's.
  for (auto& store : cluster_.stores()) store->SetWallSkew(cluster_.plan().max_wall_skew_ms);
  for (auto& member : cluster_.pd()) member->SetWallSkew(cluster_.plan().max_wall_skew_ms);
}

std::string TxnClients::WhoIsBusy() const {
  for (const auto& seat : seats_) {
    if (seat->busy > 0) return seat->process->host() + " waits for answers";
  }
  return "";
}

std::string TxnClients::WhatIsLocked() {
  for (auto& node : cluster_.stores()) {
    const auto locks = node->disk().engine.NewIterator(engine::ColumnFamily::kLock);
    locks->SeekToFirst();
    CHECK_OK(locks->status());
    if (!locks->Valid()) continue;
    const auto lock = store::txn::ParseLock(locks->key(), locks->value());
    CHECK_OK(lock.status());
    return fmt::format("{} has a lock {} of transaction {} on {}", node->host(),
                       static_cast<char>(lock->kind), lock->start_ts, QuotedKey(locks->key()));
  }
  return "";
}

void TxnClients::BeginCrashProbe() {
  layout_ = RegionLayoutOf(cluster_);
  victim_ = workload_.DrawWriter(random_);
  // One phase leaves no locks.
  victim_.options.commit_mode =
      random_.Chance(0.5) ? client::CommitMode::kAsync : client::CommitMode::kTwoPhase;
  successor_ = workload_.DrawWriter(random_);
  successor_.keys = victim_.keys;
  Seat* const survivor = &AddSeat();
  Seat* const victim = seats_.emplace_back(std::make_unique<Seat>()).get();
  const auto crash = [this, survivor](TxnProcess& process) {
    process.After(DrawStrikeDelay(random_, 6), [this, survivor, &process] {
      cluster_.Note(process.host() + " crashes in a healthy cluster");
      process.Crash();
      WriteAfterCrash(*survivor, std::chrono::duration_cast<std::chrono::milliseconds>(
                                     cluster_.world().now() - victim_.began));
    });
  };
  StartProcess(*survivor, [this, crash, victim](TxnProcess&) {
    StartProcess(*victim, [this, crash](TxnProcess& process) {
      process.SetLockingHook(crash);
      workload_.BeginWriter(process, victim_, [] {});
    });
  });
}

void TxnClients::WriteAfterCrash(Seat& seat, std::chrono::milliseconds age) {
  workload_.BeginWriter(*seat.process, successor_, [this, &seat, age] {
    if (successor_.commit_ts == 0) {
      return seat.process->After(std::chrono::milliseconds(50),
                                 [this, &seat, age] { WriteAfterCrash(seat, age); });
    }
    seat.busy = 0;
    // PD may be merging regions, and requests wait for that too.
    if (RegionLayoutOf(cluster_) != layout_) return;
    ++tallies_["txn crash probe"].done;
    // PD's time runs faster than real time while it catches up with a clock that has jumped.
    const std::chrono::milliseconds ttl = victim_.options.lock_ttl;
    const env::Duration blocked = cluster_.world().now() - victim_.began - age;
    if (blocked <= ttl + testing::SnapshotHistory::kBlockingMargin) return;
    cluster_.transactions().CheckBlocking(victim_.id, age, ttl, successor_.commit_ts);
  });
}

void TxnClients::BeginLastRead() {
  Seat& seat = AddSeat();
  StartProcess(seat, [this, &seat](TxnProcess& process) {
    workload_.BeginLastRead(process, [&seat] { seat.busy = 0; });
  });
}

}  // namespace flotilla::sim
