#include "tests/sim/scenarios/txn_cluster.h"

#include <algorithm>
#include <optional>

#include "common/base/coding.h"
#include "common/base/log.h"
#include "tests/sim/fault/fault.h"

namespace flotilla::sim {

Plan TxnClusterTest::MakePlan() {
  Plan plan;
  // --gtest_random_seed=N runs the scenarios with other interleavings.
  plan.seed += static_cast<uint64_t>(::testing::GTEST_FLAG(random_seed));
  plan.pd_members = 1;
  plan.stores = 3;
  plan.clients = 1;
  plan.store.core.snapshot.registry.root = "snapshot";
  plan.store.core.host.hibernate_after_ticks = 3;
  pd::ScheduleConfig& schedule = plan.pd.replica.schedule;
  schedule.balance_leaders = false;
  schedule.balance_regions = false;
  schedule.merge.enabled = false;
  schedule.gc.notice = std::chrono::seconds(0);
  schedule.gc.lock_grace = std::chrono::seconds(2);
  return plan;
}

void TxnClusterTest::SetUp() {
  CHECK_OK(base::SetLogLevel("error"));
  Plan plan = MakePlan();
  Adjust(plan);
  cluster_ = std::make_unique<Cluster>(std::move(plan));
  CHECK_OK(cluster_->Start());
  const auto is_ready = [this] {
    return std::ranges::all_of(cluster_->stores(), [this](const auto& store) {
      const store::RegionViewPtr view = ViewOn(*store, left_);
      if (view == nullptr) return false;
      const raft::ConfState members = view->region.conf_state();
      return members.voters.size() == 3 && members.voters_outgoing.empty();
    });
  };
  ASSERT_TRUE(RunUntil(is_ready, std::chrono::minutes(2)));
  Split(Key(""));
  Split(Key("m"));
  MoveLeader("a", node(0));
  MoveLeader(left_, node(1));
  MoveLeader(right_, node(2));
  // PD learns of the leaders.
  RunFor(std::chrono::milliseconds(500));
}

void TxnClusterTest::TearDown() { EXPECT_TRUE(cluster_->violations().empty()); }

void TxnClusterTest::Address(StoreNode& node, const std::string& key,
                             kvrpcpb::Context& context) const {
  const store::RegionViewPtr view = ViewOn(node, key);
  CHECK(view != nullptr);
  context.set_region_id(view->region.id().value());
  *context.mutable_region_epoch() = view->region.meta().region_epoch();
  *context.mutable_peer() = view->self;
  if (!key.starts_with(Key("").substr(0, 3))) return;
  context.set_api_version(kvrpcpb::V2);
  context.set_keyspace_id(static_cast<uint8_t>(key[3]));
}

Timestamp TxnClusterTest::Now() {
  std::optional<absl::StatusOr<Timestamp>> answer;
  cluster_->clients().front()->pd().GetTimestamps(
      1, [&answer](absl::StatusOr<Timestamp> timestamp) { answer = std::move(timestamp); });
  RunUntil([&] { return answer.has_value(); }, std::chrono::minutes(5));
  const absl::StatusOr<Timestamp> timestamp = answer.value_or(absl::UnknownError("no answer"));
  CHECK_OK(timestamp.status());
  return *timestamp;
}

Txn TxnClusterTest::Begin(const std::string& primary, uint64_t ttl_ms) {
  const Timestamp start_ts = Now();
  return {start_ts, primary, ttl_ms, start_ts};
}

Timestamp TxnClusterTest::Put(const std::string& key, const std::string& value) {
  const kvrpcpb::PrewriteResponse response = Do(Begin(key).OnePhase({key}, value));
  EXPECT_NE(response.one_pc_commit_ts(), 0u) << response.ShortDebugString();
  return response.one_pc_commit_ts();
}

std::string TxnClusterTest::ValueIn(const kvrpcpb::GetResponse& response) {
  if (response.error().has_locked()) return kLocked;
  if (!IsOk(response)) return response.ShortDebugString();
  return response.not_found() ? kAbsent : response.value();
}

kvrpcpb::MvccInfo TxnClusterTest::Records(const std::string& key) {
  kvrpcpb::MvccGetByKeyRequest request;
  request.set_key(key);
  const kvrpcpb::MvccGetByKeyResponse response = Do(request);
  EXPECT_TRUE(IsOk(response));
  return response.info();
}

size_t TxnClusterTest::LocksOn(StoreNode& node) {
  size_t locks = 0;
  CHECK_OK(store::txn::VisitLocks(node.disk().engine, {}, [&locks](kvrpcpb::LockInfo&) {
    ++locks;
    return true;
  }));
  return locks;
}

bool TxnClusterTest::HasNoLocks() {
  for (int look = 0; look < 100; ++look) {
    if (LocksOn(node(0)) + LocksOn(node(1)) + LocksOn(node(2)) == 0) return true;
    RunFor(std::chrono::milliseconds(100));
  }
  return false;
}

store::RegionViewPtr TxnClusterTest::ViewOn(StoreNode& node, const std::string& key) {
  return node.IsServing() ? node.core().index().FindByKey(EncodeMemcomparable(key)) : nullptr;
}

Timestamp TxnClusterTest::SafeTs(StoreNode& node, const std::string& key) {
  return node.core().txns().SafeTs(*ViewOn(node, key));
}

double TxnClusterTest::Metric(StoreNode& node, const std::string& name) {
  const std::string text = node.metrics().ToText();
  const size_t at = text.find("\n" + name + " ");
  CHECK(at != std::string::npos) << name;
  return std::stod(text.substr(at + name.size() + 2, 32));
}

StoreNode& TxnClusterTest::Leader(const std::string& key, const StoreNode* but) {
  StoreNode* leader = nullptr;
  const auto is_found = [&] {
    uint64_t term = 0;
    for (const auto& store : cluster_->stores()) {
      const store::RegionViewPtr view = ViewOn(*store, key);
      if (store.get() == but || view == nullptr || view->peer->ready_term <= term) continue;
      term = view->peer->ready_term;
      leader = store.get();
    }
    return leader != nullptr;
  };
  const bool has_leader = RunUntil(is_found);
  CHECK(has_leader);
  return *leader;
}

void TxnClusterTest::OfferLeadership(StoreNode& from, StoreNode& to, const std::string& key) {
  const store::RegionViewPtr view = ViewOn(to, key);
  from.core().host().TransferLeadership(view->region.id(), PeerId(view->self.id()),
                                        [](const absl::Status&) {});
}

void TxnClusterTest::MoveLeader(const std::string& key, StoreNode& to) {
  for (int attempt = 0; &Leader(key) != &to; ++attempt) {
    CHECK_LT(attempt, 100);
    const uint64_t term = ViewOn(Leader(key), key)->peer->ready_term;
    OfferLeadership(Leader(key), to, key);
    RunUntil([&] { return ViewOn(to, key)->peer->ready_term > term; },
             std::chrono::milliseconds(200));
  }
}

void TxnClusterTest::BeginSplit(const std::string& key) {
  pdpb::RegionHeartbeatResponse instruction;
  instruction.mutable_split_region()->set_policy(pdpb::USEKEY);
  instruction.mutable_split_region()->add_keys(EncodeMemcomparable(key));
  Instruct(*cluster_, *ViewOn(Leader(key), key), std::move(instruction));
}

void TxnClusterTest::Split(const std::string& key) {
  BeginSplit(key);
  const auto is_split = [&](const auto& store) {
    return ViewOn(*store, key)->region.range().start == EncodeMemcomparable(key);
  };
  ASSERT_TRUE(RunUntil([&] { return std::ranges::all_of(cluster_->stores(), is_split); }));
}

void TxnClusterTest::BeginMerge(const std::string& source, const std::string& target) {
  // A new leader refuses to merge until it has looked at its followers again. PD would repeat the
  // instruction; this gives it once.
  RunFor(std::chrono::milliseconds(1100));
  pdpb::RegionHeartbeatResponse instruction;
  *instruction.mutable_merge()->mutable_target() = ViewOn(Leader(target), target)->region.meta();
  Instruct(*cluster_, *ViewOn(Leader(source), source), std::move(instruction));
}

bool TxnClusterTest::IsOneRegion(const std::string& key, const std::string& other) {
  return std::ranges::all_of(cluster_->stores(), [&](const auto& store) {
    return ViewOn(*store, key) == ViewOn(*store, other);
  });
}

client::ClientOptions TxnClusterTest::LibraryOptions() const {
  client::ClientOptions options;
  for (const auto& member : cluster_->pd()) options.pd_addresses.push_back(member->host());
  return options;
}

void TxnClusterTest::DeleteKeyspaceInPd(const std::string& name) {
  using Request = keyspace::v1::DeleteKeyspaceRequest;
  using Response = keyspace::v1::DeleteKeyspaceResponse;
  Request request;
  request.set_name(name);
  std::optional<absl::Status> status;
  cluster_->clients().front()->pd().CallMethod<Request, Response>(
      "flotilla.keyspace.v1.KeyspaceAdmin/DeleteKeyspace", std::move(request),
      [&status](const absl::StatusOr<Response>& answer) { status = answer.status(); });
  RunUntil([&] { return status.has_value(); }, std::chrono::minutes(5));
  CHECK_OK(status.value_or(absl::UnknownError("no answer")));
}

void TxnClusterTest::HoldApply(StoreNode& node, bool hold) {
  node.scheduler().HoldStage("apply-0", hold);
}

void TxnClusterTest::HoldLogsBeside(const StoreNode& leader, bool hold) {
  for (const auto& store : cluster_->stores()) {
    if (store.get() != &leader) store->scheduler().HoldStage("log-writer", hold);
  }
}

void TxnClusterTest::HoldRounds(StoreNode& node) {
  node.scheduler().HoldStage("resolved-ts", true);
}

void TxnClusterTest::CutOff(StoreNode& node) { CutFromOtherStores(*cluster_, node.host()); }

void TxnClusterTest::Kill(StoreNode& node) { node.Kill(testing::CrashMoment::kBetweenSteps); }

void TxnClusterTest::Restart(StoreNode& node) {
  if (node.IsUp()) Kill(node);
  CHECK_OK(cluster_->StartStore(node));
}

}  // namespace flotilla::sim
