#include "tests/sim/availability.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>
#include <vector>

#include "common/base/status_macros.h"
#include "tests/sim/fault/circumstances.h"

namespace flotilla::sim {
namespace {

// No other workload uses it.
constexpr KeyspaceId kProbedKeyspace{900};
constexpr int kProbedRegions = 4;
constexpr env::Duration kProbeTurn = std::chrono::milliseconds(125);

}  // namespace

Availability::Availability(Cluster* cluster)
    : cluster_(*cluster), random_(env::Random(cluster->plan().seed).Fork("availability")) {}

std::string Availability::Run(env::Duration time) {
  // Consecutive seeds cover each fault at a store and at PD's leader.
  const uint64_t seed = cluster_.plan().seed;
  const LastingFault& fault = LastingFaults()[seed / 2 % LastingFaults().size()];
  const bool is_member = seed % 2 == 1;
  std::string name = fmt::format("{}:{}", is_member ? "pd" : "store", fault.name);
  if (const absl::Status status = Prepare(); !status.ok()) {
    cluster_.violations().Add("availability: cannot prepare: " + status.ToString());
    return name;
  }
  const Circumstances& circumstances = cluster_.plan().circumstances;
  const bool is_idle = circumstances.load == Circumstances::Load::kNoneAtFirst;
  used_regions_ = is_idle ? 0 : kProbedRegions - 1;
  cluster_.RunFor(std::chrono::milliseconds(random_.Between(8000, 10'000)));
  LastingFault::Verdict verdict = is_member ? fault.for_member : fault.for_store;
  if (fault.needs_writes && circumstances.load != Circumstances::Load::kMixed) {
    verdict = LastingFault::Verdict::kAny;
  }
  StoreNode* const store = is_member ? nullptr : &ChooseStore();
  // The resignations of an earlier fault would look like false alarms.
  const std::string recovered =
      verdict == LastingFault::Verdict::kNoAlarm ? "" : RunEarlierFault(cluster_, store, random_);
  if (const absl::Status status = BeginWork(cluster_, store, random_); !status.ok()) {
    cluster_.violations().Add("availability: cannot begin the work: " + status.ToString());
  }
  if (!is_idle) used_regions_ = kProbedRegions;
  const Victim victim = VictimOf(store);
  cluster_.Note(fmt::format("{} begins at {}", name, victim.host));
  fault.begin(cluster_, victim);
  // Flapping has ended by now, and its victim's probation may end after 30 s.
  if (fault.name == "flapping") time = std::min<env::Duration>(time, std::chrono::seconds(20));
  Endure(time, victim);
  CheckVerdict(verdict, victim, recovered);
  MaybeRestartAnother(cluster_, victim, random_);
  cluster_.Note(
      fmt::format("the longest gap of {} was {:.1f} s", name, env::Seconds(longest_gap_)));
  return name;
}

// The other queues have limits in bytes, which check/check.cc watches.
void Availability::Endure(env::Duration time, const Victim& victim) {
  StoreNode* const store = cluster_.StoreOf(victim.raft_id);
  const auto waiting_writes = [store] {
    return store == nullptr ? 0 : store->core().host().Queues().log_writes;
  };
  cluster_.RunFor(time / 4);
  used_regions_ = kProbedRegions;
  const uint64_t before = waiting_writes();
  cluster_.RunFor(time - time / 4);
  // Each replica that was at rest may add a write, and so may its vote.
  if (store != nullptr && waiting_writes() > before + 2 * store->core().index().size() + 10) {
    cluster_.violations().Add(
        fmt::format("resources: the queue of the log of {} grew from {} to {}", victim.host, before,
                    waiting_writes()));
  }
}

bool Availability::IsReplicated() {
  const std::vector<store::RegionViewPtr> led = cluster_.Led();
  return !led.empty() && std::ranges::all_of(led, [this](const auto& view) {
    std::set<std::string> zones;
    for (const PeerId voter : view->region.conf_state().voters)
      zones.insert(cluster_.StoreOf(view->region.addresses().StoreOf(voter))->zone());
    return zones.size() >= 3;
  });
}

absl::Status Availability::Prepare() {
  if (!Await(
          cluster_, [this] { return IsReplicated(); }, kSetupPatience))
    return absl::DeadlineExceededError("too few replicas");
  RETURN_IF_ERROR(AddIdleRegions(cluster_));
  pdpb::SplitRegionsRequest split;
  for (const auto& codec :
       {client::KeyCodec::V2(kProbedKeyspace), client::KeyCodec::TxnV2(kProbedKeyspace)}) {
    for (int region = 0; region < kProbedRegions; ++region)
      split.add_split_keys(codec.ToRegionKey(codec.ToRequestKey(std::to_string(region))));
  }
  RETURN_IF_ERROR(
      CallPdAndWait<pdpb::SplitRegionsResponse>(cluster_, "pdpb.PD/SplitRegions", split).status());
  // The rule would put two replicas into one of the larger zones.
  if (random_.Chance(0.3) && cluster_.plan().circumstances.zones.empty()) {
    RETURN_IF_ERROR(PinLeaders(cluster_.stores().front()->id()));
  }
  ClientNodeOptions options{.library = {}, .keyspace = kProbedKeyspace};
  options.library.pd_addresses.clear();
  options.library.zone = cluster_.plan().client.library.zone;
  for (const auto& member : cluster_.pd()) options.library.pd_addresses.push_back(member->host());
  if (random_.Chance(0.25)) options.library.transport = client::Transport::kUnary;
  const auto is_connected = std::make_shared<bool>(false);
  transactions_ = std::make_unique<TxnProcess>(
      &cluster_.world(), &cluster_.fabric(), "probe-txn", options.library, random_.Fork("txn"),
      [is_connected](TxnProcess&) { *is_connected = true; });
  transactions_->UseKeyspace(kProbedKeyspace);
  if (!Await(
          cluster_, [&] { return *is_connected; }, kSetupPatience))
    return absl::DeadlineExceededError("no connection");
  raw_ = std::make_unique<ClientNode>(&cluster_.world(), &cluster_.fabric(), "probe-raw", options,
                                      random_.Fork("raw"));
  return raw_->Connect();
}

absl::Status Availability::PinLeaders(StoreId store) {
  cluster_.Note(fmt::format("a rule puts all leaders on store {}", store));
  steering::v1::UpdateStoreRequest label;
  label.set_store_id(store.value());
  (*label.mutable_labels())["leads"] = "yes";
  RETURN_IF_ERROR(CallPdAndWait<steering::v1::UpdateStoreResponse>(
                      cluster_, "flotilla.steering.v1.Steering/UpdateStore", label)
                      .status());
  for (const bool leads : {true, false}) {
    steering::v1::SetPlacementRuleRequest request;
    steering::v1::PlacementRule& rule = *request.mutable_rule();
    rule.set_group(pd::kDefaultRuleGroup);
    rule.set_id(leads ? "leader" : "followers");
    rule.set_index(leads ? 2 : 1);
    rule.set_override(!leads);
    rule.set_role(leads ? pd::PlacementRule::LEADER : pd::PlacementRule::FOLLOWER);
    rule.set_count(leads ? 1 : 2);
    steering::v1::LabelConstraint& constraint = *rule.add_constraints();
    constraint.set_key("leads");
    constraint.set_op(leads ? steering::v1::LabelConstraint::EXISTS
                            : steering::v1::LabelConstraint::NOT_EXISTS);
    RETURN_IF_ERROR(CallPdAndWait<steering::v1::SetPlacementRuleResponse>(
                        cluster_, "flotilla.steering.v1.Steering/SetPlacementRule", request)
                        .status());
  }
  return absl::OkStatus();
}

StoreNode& Availability::ChooseStore() {
  const auto codec = client::KeyCodec::V2(kProbedKeyspace);
  const std::string key = codec.ToRegionKey(codec.ToRequestKey("0"));
  for (const store::RegionViewPtr& view : cluster_.Led()) {
    if (view->region.range().Contains(key))
      return *cluster_.StoreOf(StoreId(view->self.store_id()));
  }
  return *cluster_.stores().front();
}

Victim Availability::VictimOf(StoreNode* store) {
  if (store == nullptr) {
    Await(
        cluster_, [&] { return cluster_.PdLeader() != nullptr; }, kBound);
    PdNode* const node = cluster_.PdLeader();
    CHECK(node != nullptr) << "PD has no leader without a fault";
    return {node->host(), node->raft_id(), &node->scheduler(), [node] { node->Kill(); }};
  }
  return {store->host(), store->id(), &store->scheduler(),
          [store] { store->Kill(testing::CrashMoment::kBetweenSteps); }};
}

void Availability::Look() {
  const env::Instant now = cluster_.world().now();
  if (now < next_turn_) return;
  next_turn_ = now + kProbeTurn;
  if (const auto region = static_cast<int>(++turns_ % kProbedRegions); region < used_regions_)
    BeginOperations(region);
  for (const auto& [series, began] : unserved_) {
    if (began.empty() || longest_gap_ > kBound) continue;
    longest_gap_ = std::max(longest_gap_, now - began.front());
    if (longest_gap_ <= kBound) continue;
    cluster_.violations().Add(
        fmt::format("availability: no {} has succeeded in range {} for {:.1f} s", series.first,
                    series.second, env::Seconds(longest_gap_)));
  }
}

std::function<void(const absl::Status&)> Availability::Track(const Series& series) {
  std::deque<env::Instant>& unserved = unserved_[series];
  unserved.push_back(cluster_.world().now());
  return [&unserved, began = unserved.back()](const absl::Status& status) {
    while (status.ok() && !unserved.empty() && unserved.front() <= began) unserved.pop_front();
  };
}

void Availability::BeginOperations(int region) {
  const std::string key = std::to_string(region);
  raw_->raw().GetAsync(
      key, {}, [done = Track({"get", region})](const auto& value) { done(value.status()); });
  if (cluster_.plan().circumstances.load == Circumstances::Load::kReads) return;
  raw_->raw().PutAsync(key, "value", {}, Track({"put", region}));
  auto write = [region, other = (region + 1) % used_regions_, turn = turns_,
                done = Track({"transaction", region})](absl::StatusOr<client::Transaction> begun) {
    if (!begun.ok()) return;
    const auto txn = std::make_shared<client::Transaction>(*std::move(begun));
    for (const int each : {region, other})
      CHECK_OK(txn->Put(fmt::format("{}/{}", each, turn), "value"));
    txn->CommitAsync({}, [txn, done](const auto& commit) { done(commit.status()); });
  };
  transactions_->txn().BeginAsync({}, std::move(write));
}

void Availability::CheckVerdict(LastingFault::Verdict verdict, const Victim& victim,
                                const std::string& recovered) {
  using Verdict = LastingFault::Verdict;
  const auto complain = [&](const std::string& text) {
    cluster_.violations().Add("health: " + text);
  };
  if (!Await(
          cluster_, [&] { return cluster_.PdLeader() != nullptr; }, kBound))
    return complain("PD has no leader");
  if (verdict == Verdict::kSeveral) return;
  PdNode& leader = *cluster_.PdLeader();
  bool is_named = false;
  const liveness::v1::HealthReport report = leader.Leading()->cluster.Health();
  for (const auto& finding : report.findings()) {
    const bool is_of_victim = finding.text().find(victim.host) != std::string::npos ||
                              finding.other_store_id() == victim.raft_id.value();
    is_named |= is_of_victim;
    if (finding.cause() == "probation" && !recovered.empty() &&
        finding.text().find(recovered) != std::string::npos)
      continue;
    if (verdict == Verdict::kNoAlarm || !is_of_victim) complain("a false alarm: " + finding.text());
  }
  if (verdict == Verdict::kNoAlarm) {
    for (const auto& node : cluster_.stores()) {
      if (node->metrics().ToText().find("flotilla_raft_resignations_total 0") == std::string::npos)
        complain(node->host() + " has resigned");
    }
  } else if (verdict != Verdict::kAny && !is_named) {
    complain("the report does not name " + victim.host);
  }
  if (verdict != Verdict::kOutlier) return;
  const auto is_its = [&](const auto& view) {
    return view->self.store_id() == victim.raft_id.value();
  };
  if (leader.host() == victim.host || std::ranges::any_of(cluster_.Led(), is_its))
    complain(victim.host + " still leads");
}

}  // namespace flotilla::sim
