#include "tests/sim/simulation.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "tests/sim/check/settled.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Of the phase in which all is well again.
constexpr env::Duration kAnswerLimit = seconds(60);
constexpr env::Duration kSettleLimit = seconds(180);
constexpr env::Duration kWait = milliseconds(200);
// Longer than any deadline of a request.
constexpr env::Duration kLongestWait = seconds(60);
constexpr env::Duration kLookInterval = milliseconds(10);
// Of a whole seed: who does more does the same over and over again.
constexpr uint64_t kMaxSteps = 3'000'000;

}  // namespace

Simulation::Simulation(const Plan& plan, env::Duration faulty, Watch watch)
    : plan_(plan),
      faulty_(faulty),
      random_(env::Random(plan.seed).Fork("simulation")),
      cluster_(plan_, watch.trace) {
  cluster_.SetListener(std::move(watch.listener));
  cluster_.SetRunner([this](env::Duration time) { RunFor(time); });
}

Report Simulation::Run() {
  report_.seed = plan_.seed;
  workloads_ = testing::MakeWorkloads({.keys = plan_.keys,
                                       .max_wall_skew = milliseconds(plan_.max_wall_skew_ms),
                                       .clock = &cluster_.world().clock(),
                                       .violations = &cluster_.violations(),
                                       .tallies = &report_.operations,
                                       .query_share = plan_.query_share});
  const absl::Status started = cluster_.Start();
  if (!started.ok()) {
    cluster_.violations().Add("the cluster does not start: " + started.ToString());
  } else {
    ResetRights();
    if (plan_.txn.clients > 0) StartTransactions();
    for (const auto& client : cluster_.clients()) {
      drivers_.push_back(
          std::make_unique<Driver>(client.get(), &workloads_, plan_, env::Random(random_.Next())));
    }
    Safety();
    Liveness();
  }
  report_.violations = cluster_.violations().all();
  report_.hash = cluster_.world().fingerprint();
  report_.simulated = cluster_.world().now().time_since_epoch();
  report_.steps = cluster_.world().steps();
  report_.regions = cluster_.Led().size();
  report_.damage_found = cluster_.damage_found();
  report_.plan = plan_.Describe();
  report_.notes = cluster_.notes();
  // The end of the cluster still counts in the report.
  return report_;
}

void Simulation::ResetRights() {
  if (plan_.txn.are_users && !MendRights(cluster_)) {
    cluster_.violations().Add("liveness: PD does not take a grant or a quota");
  }
}

void Simulation::StartTransactions() {
  txn_clients_ = std::make_unique<TxnClients>(&cluster_, &report_.operations);
  if (plan_.txn.has_feeds)
    feed_clients_ = std::make_unique<FeedClients>(&cluster_, &report_.operations);
  txn_clients_->Start();
}

void Simulation::Safety() {
  cluster_.BeginFaults();
  if (plan_.has_lasting_fault) {
    availability_ = std::make_unique<Availability>(&cluster_);
    ++report_.faults[availability_->Run(faulty_)];
    return availability_.reset();
  }
  const env::Instant end = cluster_.world().now() + faulty_;
  const auto longest = static_cast<uint64_t>(plan_.max_fault_pause.count());
  while (cluster_.world().now() < end && cluster_.violations().empty()) {
    RunFor(env::Duration(random_.Uniform(longest)));
    StrikeOnce();
  }
}

void Simulation::RunFor(env::Duration time) {
  const env::Instant end = cluster_.world().now() + time;
  while (cluster_.world().now() < end) {
    cluster_.world().RunFor(std::min(kLookInterval, end - cluster_.world().now()));
    cluster_.BuryTheDead();
    if (txn_clients_ != nullptr) txn_clients_->Look();
    if (feed_clients_ != nullptr) feed_clients_->Look();
    if (availability_ != nullptr) availability_->Look();
    if (cluster_.world().steps() > kMaxSteps) {
      cluster_.violations().Add(fmt::format("resources: more than {} steps", kMaxSteps));
      return;
    }
    // Each look goes through all regions.
    if (++looks_ % (1 + plan_.circumstances.idle_regions / 20) != 0) continue;
    for (const auto& check : checks_) check->Look(cluster_);
  }
}

void Simulation::StrikeOnce() {
  uint64_t total = 0;
  for (const WeightedName& fault : plan_.faults) total += fault.weight;
  if (total == 0) return;
  uint64_t left = random_.Uniform(total);
  auto drawn = plan_.faults.begin();
  for (; left >= drawn->weight; ++drawn) left -= drawn->weight;
  ++strikes_;
  if (plan_.strikes.has_value() && !plan_.strikes->contains(strikes_)) return;
  // What a strike draws does not depend on those before it, which therefore can be left out.
  env::Random random = random_.Fork(fmt::format("strike {}", strikes_));
  for (const auto& fault : faults_) {
    if (fault->name() != drawn->name) continue;
    if (fault->Strike(cluster_, random)) ++report_.faults[drawn->name];
  }
}

bool Simulation::Await(const std::string& what, const std::function<std::string()>& missing,
                       env::Duration limit) {
  const env::Instant end = cluster_.world().now() + limit;
  std::string left;
  while (!(left = missing()).empty()) {
    if (cluster_.world().steps() > kMaxSteps) return false;
    if (cluster_.world().now() >= end) {
      cluster_.violations().Add(fmt::format("liveness: {}: {}", what, left));
      return false;
    }
    RunFor(kWait);
  }
  return true;
}

void Simulation::Liveness() {
  if (!cluster_.violations().empty()) return;
  for (auto& driver : drivers_) driver->Finish();
  cluster_.Note("heal all");
  if (const absl::Status healed = cluster_.HealAll(); !healed.ok()) {
    cluster_.violations().Add("liveness: a process does not start: " + healed.ToString());
    return;
  }
  if (txn_clients_ != nullptr) txn_clients_->Finish();
  if (feed_clients_ != nullptr) feed_clients_->Finish();
  const auto unanswered = [this] {
    const auto busy = std::count_if(drivers_.begin(), drivers_.end(),
                                    [](const auto& driver) { return !driver->IsIdle(); });
    if (busy > 0) return fmt::format("{} clients wait for answers", busy);
    return txn_clients_ == nullptr ? std::string() : txn_clients_->WhoIsBusy();
  };
  if (!Await("operations", unanswered, kAnswerLimit)) return;
  const auto behind = [this] { return feed_clients_->WhoIsBusy(); };
  if (feed_clients_ != nullptr && !Await("feeds and backups", behind, kAnswerLimit)) return;
  if (txn_clients_ != nullptr) txn_clients_->CrashAll();
  ResetRights();
  const env::Instant half_time = cluster_.world().now() + kSettleLimit / 2;
  AppliedIndexes at_half_time;
  const auto unsettled = [&] {
    if (at_half_time.empty() && cluster_.world().now() >= half_time) {
      at_half_time = AppliedByLeaders(cluster_);
    }
    return WhatIsUnsettled(cluster_, at_half_time);
  };
  if (!Await("regions", unsettled, kSettleLimit)) return;
  for (const auto& check : checks_) check->AtRest(cluster_);
  for (auto& driver : drivers_) driver->BeginLastReads();
  if (!Await("the last reads", unanswered, kAnswerLimit)) return;
  for (auto& workload : workloads_) workload->Check();
  if (txn_clients_ != nullptr) CheckTransactions();
  CheckNothingWaits();
}

void Simulation::CheckTransactions() {
  const auto locked = [this] { return txn_clients_->WhatIsLocked(); };
  const auto busy = [this] { return txn_clients_->WhoIsBusy(); };
  if (!Await("locks without clients", locked, kAnswerLimit)) return;
  txn_clients_->BeginCrashProbe();
  if (!Await("a write after a client's crash", busy, kAnswerLimit)) return;
  txn_clients_->BeginLastRead();
  if (!Await("the last scan", busy, kAnswerLimit)) return;
  if (!Await("the last locks", locked, kAnswerLimit)) return;
  cluster_.transactions().Check();
  if (feed_clients_ != nullptr) feed_clients_->Check();
}

void Simulation::CheckNothingWaits() {
  const auto in_flight = [this]() -> std::string {
    for (auto& node : cluster_.stores()) {
      const rpc::InFlight& requests = node->core().in_flight();
      if (requests.requests() == 0 && requests.bytes() == 0) continue;
      return fmt::format("{} has {} requests of {} bytes", node->host(), requests.requests(),
                         requests.bytes());
    }
    return "";
  };
  Await("requests in flight", in_flight, kAnswerLimit);
  for (const std::string& method : cluster_.fabric().WaitingFor(kLongestWait)) {
    cluster_.violations().Add("resources: a request is not answered: " + method);
  }
}

}  // namespace flotilla::sim
