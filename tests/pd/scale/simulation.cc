#include "tests/pd/scale/simulation.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/base/check.h"
#include "common/config/option_set.h"
#include "pd/keyspace/hash_ring.h"
#include "pd/keyspace/keyspace_rules.h"
#include "tests/cluster/process_usage.h"

namespace flotilla::pd {
namespace {

constexpr size_t kReportsAtOnce = 4096;
constexpr int kRegionsACommand = 1000;
constexpr env::Duration kQuiet = std::chrono::minutes(1);
constexpr env::Duration kRest = std::chrono::minutes(5);
constexpr env::Duration kMeasureInterval = std::chrono::milliseconds(500);
constexpr int kMeasuresATelling = 120;

// Parts of the processor time.
constexpr std::string_view kBegin = "begin";
constexpr std::string_view kFirstReports = "first region heartbeats";
constexpr std::string_view kRegionReports = "region heartbeats";
constexpr std::string_view kStoreReports = "store heartbeats";
constexpr std::string_view kScheduling = "scheduling";
constexpr std::string_view kSnapshot = "snapshot";

uint64_t ResidentBytes() { return cluster_test::ResidentBytesOf(getpid()); }

metapb::Store MetaOf(uint64_t store) {
  metapb::Store meta;
  meta.set_id(store);
  meta.set_address(absl::StrCat("store", store, ":20160"));
  meta.set_version("8.5.0");
  return meta;
}

metapb::Store MetaOf(const Plan& plan, uint64_t store) {
  metapb::Store meta = MetaOf(store);
  if (plan.zones == 0) return meta;
  metapb::StoreLabel* const label = meta.add_labels();
  label->set_key("zone");
  label->set_value(plan.ZoneOf(store));
  return meta;
}

Plan WithoutMerges(Plan plan) {
  plan.schedule.merge.enabled = false;
  // Of all that end in one step.
  plan.schedule.limits.history = 20'000;
  return plan;
}

void Follow(bool holds, env::Instant now, std::optional<env::Instant>& since) {
  if (!holds) {
    since.reset();
  } else if (!since.has_value()) {
    since = now;
  }
}

// Of what each store has for its weight.
Spread SpreadOf(const std::vector<std::pair<double, double>>& amounts_and_weights) {
  double amount = 0;
  double weight = 0;
  for (const auto& [its_amount, its_weight] : amounts_and_weights) {
    amount += its_amount;
    weight += its_weight;
  }
  if (amount == 0) return {};
  Spread spread{.min = 1e9, .max = 0};
  for (const auto& [its_amount, its_weight] : amounts_and_weights) {
    const double share = its_amount / its_weight * weight / amount;
    spread.min = std::min(spread.min, share);
    spread.max = std::max(spread.max, share);
  }
  return spread;
}

}  // namespace

env::Duration ProcessorTime() {
  rusage usage{};
  CHECK(getrusage(RUSAGE_SELF, &usage) == 0);
  const auto from = [](const timeval& time) {
    return std::chrono::seconds(time.tv_sec) + std::chrono::microseconds(time.tv_usec);
  };
  return from(usage.ru_utime) + from(usage.ru_stime);
}

Simulation::Simulation(const Plan& plan, Watch watch)
    : plan_(WithoutMerges(plan)),
      watch_(std::move(watch)),
      random_(env::Random(plan.seed).Fork("stores")),
      leader_(plan_.schedule, plan.seed),
      fleet_(LoneLeader::kClusterId, plan.speed,
             [this](uint32_t count) { return leader_.AllocateIds(count); }),
      instructions_(std::make_shared<Instructions>()) {
  report_.plan = plan;
}

// --- The beginning ------------------------------------------------------------------------------

void Simulation::SaveMetadata() {
  meta::v1::Command command;
  command.mutable_init_cluster()->set_cluster_id(LoneLeader::kClusterId);
  command.mutable_init_cluster()->set_cluster_version(std::string(config::ProductVersion()));
  leader_.Store(command);
  // Stores have the first ids.
  command.mutable_reserve_ids()->set_count(plan_.all_stores());
  CHECK_EQ(leader_.Store(command).first_id(), 1u);
  for (uint64_t id = 1; id <= plan_.stores; ++id) fleet_.AddStore(plan_.ZoneOf(id));
  SaveRegions(Starts());
  SaveStores();
}

void Simulation::SaveStores() {
  for (uint64_t id = 1; id <= plan_.stores; ++id) {
    leader_.SaveStore(MetaOf(plan_, id));
    if (plan_.WeightOf(id) == 1) continue;
    meta::v1::Command command;
    meta::v1::UpdateStoreSettings* const settings = command.mutable_update_store_settings();
    settings->set_store_id(id);
    settings->set_leader_weight(plan_.WeightOf(id));
    settings->set_region_weight(plan_.WeightOf(id));
    leader_.Store(command);
  }
}

std::vector<Simulation::Start> Simulation::Starts() {
  if (plan_.scenario == Scenario::kRing) return ArcStarts();
  const uint64_t count = plan_.scenario == Scenario::kGrowth ? plan_.regions / 2 : plan_.regions;
  std::vector<Start> starts = {{.key = "", .has_data = true}};
  for (uint64_t i = 1; i < count; ++i) starts.push_back({absl::StrFormat("%08d", i), true});
  // Keyspaces are created where nothing is yet.
  if (plan_.scenario == Scenario::kNewRings) starts.push_back({"m", false});
  return starts;
}

// As many keyspaces as it takes, cut into arcs already.
std::vector<Simulation::Start> Simulation::ArcStarts() {
  const uint64_t keyspaces = (plan_.regions + kMaxArcs - 1) / kMaxArcs;
  const auto arcs = static_cast<uint32_t>(plan_.regions / keyspaces);
  std::map<std::string, bool> has_data = {{"", false}};
  for (uint64_t i = 0; i < keyspaces; ++i) {
    meta::v1::Command command;
    command.mutable_create_keyspace()->set_name(absl::StrCat("ring", i));
    auto& config = *command.mutable_create_keyspace()->mutable_config();
    config["partitioning"] = "hash";
    config["arcs"] = absl::StrCat(arcs);
    const HashRing ring{KeyspaceId(leader_.Store(command).keyspace().id()), arcs};
    // Where one keyspace ends the next one may begin.
    for (const std::string& border : KeyspaceBoundaries(ring.keyspace)) has_data.emplace(border, 0);
    has_data[ring.range().start] = true;
    for (const std::string& border : ring.Borders()) has_data[border] = true;
  }
  std::vector<Start> starts;
  for (const auto& [key, data] : has_data) starts.push_back({key, data});
  return starts;
}

void Simulation::SaveRegions(const std::vector<Start>& starts) {
  Layout layout(plan_, random_.Fork("layout"));
  Layout layout_of_empty(plan_, random_.Fork("empty"));
  meta::v1::Command command;
  command.mutable_reserve_ids()->set_count(starts.size() * (1 + Plan::kReplicas));
  uint64_t id = leader_.Store(command).first_id();
  for (size_t i = 0; i < starts.size(); ++i) {
    metapb::Region region;
    region.set_id(id++);
    region.set_start_key(starts[i].key);
    if (i + 1 < starts.size()) region.set_end_key(starts[i + 1].key);
    region.mutable_region_epoch()->set_version(1);
    region.mutable_region_epoch()->set_conf_ver(Plan::kReplicas);
    const Layout::Place place = (starts[i].has_data ? layout : layout_of_empty).Next();
    for (const uint64_t store : place.stores) {
      metapb::Peer* const peer = region.add_peers();
      peer->set_id(id++);
      peer->set_store_id(store);
    }
    fleet_.AddRegion(region, starts[i].has_data ? place.bytes : 0);
    if (i == 0) {
      *command.mutable_bootstrap()->mutable_store() = MetaOf(plan_, 1);
      *command.mutable_bootstrap()->mutable_region() = region;
    } else {
      *command.mutable_update_regions()->add_put() = std::move(region);
    }
    const bool is_full = command.update_regions().put_size() == kRegionsACommand;
    if (i > 0 && !is_full && i + 1 < starts.size()) continue;
    leader_.Store(command);
    command.Clear();
  }
}

void Simulation::BeginToLead() {
  const uint64_t before = ResidentBytes();
  meter_.Run(kBegin, [this] { leader_.Lead(); });
  DeliverReports(kFirstReports);
  // Until each store has reported as well.
  const env::Instant end = leader_.now() + kStoreReportInterval;
  while (leader_.now() < end) Step();
  const uint64_t after = ResidentBytes();
  report_.cost.view_bytes = after > before ? after - before : 0;
  report_.cost.begin = meter_.of(kBegin);
  report_.cost.first_reports = meter_.of(kFirstReports);
}

// --- What happens -------------------------------------------------------------------------------

void Simulation::Happen() {
  event_ = leader_.now();
  busy_ = event_;
  if (plan_.joins()) {
    for (uint64_t id = plan_.stores + 1; id <= plan_.all_stores(); ++id) {
      fleet_.AddStore(plan_.ZoneOf(id));
      leader_.PutStore(MetaOf(plan_, id));
    }
  } else if (plan_.scenario == Scenario::kLoss) {
    // All of one zone.
    const uint64_t stride = std::max<uint64_t>(plan_.zones, 1);
    for (uint64_t i = 0; i < plan_.changed_stores; ++i) fleet_.Kill({1 + i * stride}, event_);
  } else if (plan_.scenario == Scenario::kGrowth) {
    grows_until_ = event_ + kGrowthTime;
  } else if (plan_.scenario == Scenario::kNewRings) {
    CreateRings();
  } else if (plan_.scenario == Scenario::kLeaders) {
    fleet_.CrowdLeaders();
    DeliverReports(kRegionReports);
  }
}

void Simulation::CreateRings() {
  for (uint64_t i = 0; i < plan_.rings; ++i) {
    keyspace::v1::CreateKeyspaceRequest request;
    request.set_name(absl::StrCat("ring", i));
    (*request.mutable_config())["partitioning"] = "hash";
    leader_.CreateKeyspace(std::move(request));
  }
}

void Simulation::DeliverReports(std::string_view part) {
  while (true) {
    const std::vector<std::string> reports =
        fleet_.TakeRegionReports(kReportsAtOnce, leader_.now());
    if (reports.empty()) break;
    region_reports_ += reports.size();
    meter_.Run(part, [&] {
      for (const std::string& report : reports) leader_.OnRegionReport(report, instructions_);
    });
  }
  std::vector<pdpb::StoreStats> reports = fleet_.TakeStoreReports();
  meter_.Run(kStoreReports, [&] {
    for (pdpb::StoreStats& report : reports) leader_.OnStoreReport(std::move(report));
  });
}

void Simulation::Step() {
  leader_.clock().Advance(kFleetStep);
  const env::Instant now = leader_.now();
  if (now <= grows_until_) Grow();
  fleet_.Step(now);
  DeliverReports(kRegionReports);
  meter_.Run(kScheduling, [this] { leader_.RunOnce(); });
  for (const pdpb::RegionHeartbeatResponse& told : instructions_->Take()) fleet_.Obey(told, now);
  CountOperators();
}

void Simulation::Grow() {
  growth_due_ += static_cast<double>(plan_.regions - plan_.regions / 2) * env::Seconds(kFleetStep) /
                 env::Seconds(kGrowthTime);
  const auto whole = static_cast<size_t>(growth_due_);
  fleet_.Grow(whole, random_);
  growth_due_ -= static_cast<double>(whole);
}

env::Duration Simulation::Patience() const {
  const ScheduleConfig& config = plan_.schedule;
  env::Duration patience = kQuiet;
  if (plan_.scenario == Scenario::kGrowth) patience += kGrowthTime;
  if (plan_.scenario == Scenario::kLoss) {
    const auto ticks = static_cast<int64_t>(fleet_.region_count() / config.patrol_batch + 1);
    patience += config.store_down_after + ticks * config.tick_interval;
  }
  return patience;
}

bool Simulation::RunUntilRest() {
  int measures = 0;
  while (leader_.now() - event_ < plan_.longest) {
    if (leader_.now() >= event_ + measures * kMeasureInterval) {
      FollowBalance();
      if (measures++ % kMeasuresATelling == 0) Tell();
    }
    Step();
    if (leader_.now() - event_ >= Patience() && leader_.now() - busy_ >= kQuiet) return true;
  }
  return false;
}

uint64_t Simulation::OperatorsSoFar() const {
  uint64_t count = leader_.state().operators.running_count();
  for (const auto& [name, tally] : report_.outcome.operators) count += tally.done + tally.given_up;
  return count;
}

void Simulation::WatchRest() {
  report_.outcome.came_to_rest = true;
  const uint64_t before = OperatorsSoFar();
  const env::Instant end = leader_.now() + kRest;
  while (leader_.now() < end) Step();
  report_.outcome.operators_at_rest = OperatorsSoFar() - before;
}

// --- What is measured ---------------------------------------------------------------------------

void Simulation::CountOperators() {
  const OperatorController& operators = leader_.state().operators;
  // All that ended in this step: time stands still in it.
  const auto ended =
      operators.Ended([now_ms = leader_.clock().WallMillis()](
                          const OperatorRecord& record) { return record.ended_at_ms == now_ms; },
                      plan_.schedule.limits.history);
  for (const OperatorRecord& record : ended) {
    OperatorTally& tally = report_.outcome.operators[record.desc];
    ++(record.status == pdpb::SUCCESS ? tally.done : tally.given_up);
  }
  if (!ended.empty() || operators.running_count() > 0) busy_ = leader_.now();
}

Balance Simulation::Measure() const {
  std::vector<std::pair<double, double>> leaders;
  std::vector<std::pair<double, double>> replicas;
  std::vector<std::pair<double, double>> bytes;
  leader_.state().cluster.WithView([&](const ClusterView& view) {
    for (uint64_t id = 1; id <= plan_.all_stores(); ++id) {
      if (!fleet_.IsAlive(id)) continue;
      const StoreRegions& regions = view.regions.On(StoreId(id));
      const double weight = plan_.WeightOf(id);
      leaders.emplace_back(regions.led.size(), weight);
      replicas.emplace_back(regions.led.size() + regions.followed.size(), weight);
      bytes.emplace_back(regions.bytes, weight);
    }
  });
  return {SpreadOf(leaders), SpreadOf(replicas), SpreadOf(bytes)};
}

void Simulation::FollowBalance() {
  const Balance balance = Measure();
  Follow(balance.IsEven(), leader_.now(), even_since_);
  Follow(balance.HasEvenLeaders(), leader_.now(), leaders_even_since_);
}

void Simulation::Tell() {
  if (watch_ == nullptr) return;
  const Balance balance = Measure();
  watch_(absl::StrFormat(
      "%5.0f s: %d operators under way, %d regions; a store has %.2f to %.2f of the leaders and "
      "%.2f to %.2f of the replicas that are due to it",
      env::Seconds(leader_.now() - event_), leader_.state().operators.running_count(),
      fleet_.region_count(), balance.leaders.min, balance.leaders.max, balance.replicas.min,
      balance.replicas.max));
}

void Simulation::Finish() {
  FollowBalance();
  report_.regions = fleet_.region_count();
  report_.simulated = leader_.now() - event_;
  Outcome& outcome = report_.outcome;
  if (even_since_.has_value()) outcome.even_after = *even_since_ - event_;
  if (leaders_even_since_.has_value()) {
    outcome.leaders_even_after = *leaders_even_since_ - event_;
  }
  outcome.balance = Measure();
  outcome.replicas_made = fleet_.ReplicasMadeOn(1, plan_.all_stores());
  outcome.made_on_old_stores = fleet_.ReplicasMadeOn(1, plan_.stores);
  outcome.health = fleet_.Check();

  Cost& cost = report_.cost;
  const double seconds = env::Seconds(report_.simulated);
  cost.region_reports = env::Seconds(meter_.of(kRegionReports)) / seconds;
  cost.store_reports = env::Seconds(meter_.of(kStoreReports)) / seconds;
  cost.scheduling = env::Seconds(meter_.of(kScheduling)) / seconds;
  cost.region_reports_a_second = static_cast<double>(region_reports_) / seconds;
  meter_.Run(kSnapshot, [&] { cost.snapshot_bytes = leader_.MakeSnapshot().data.size(); });
  cost.snapshot = meter_.of(kSnapshot);
}

Report Simulation::Run() {
  SaveMetadata();
  BeginToLead();
  // From here on costs and operators are those of the run.
  meter_ = Meter();
  region_reports_ = 0;
  Happen();
  const bool rests = RunUntilRest();
  report_.outcome.worked_for = busy_ - event_;
  if (rests) WatchRest();
  Finish();
  return report_;
}

}  // namespace flotilla::pd
