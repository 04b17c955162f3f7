// PD's members in one simulated world: virtual time, a faulty network, engines in memory whose
// crash loses what was not durable, and wall clocks that jump.
#ifndef FLOTILLA_TESTS_PD_SIM_PD_CLUSTER_H_
#define FLOTILLA_TESTS_PD_SIM_PD_CLUSTER_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "pd/member/last_state.h"
#include "pd/meta/member_commands.h"
#include "tests/pd/sim/pd_process.h"
#include "tests/support/fault_network.h"

namespace flotilla::pd {

class PdCluster {
 public:
  PdCluster(uint64_t seed, int members)
      : random_(env::Random(seed).Fork("pd")),
        world_(seed),
        network_process_(&world_),
        network_(&network_process_, random_.Fork("network")) {
    network_.SetWaker(network_process_.Add(&network_));
    network_process_.Start();
    for (int i = 0; i < members; ++i) {
      const std::string name = absl::StrCat("pd", i);
      members_.push_back({name, absl::StrCat("127.0.0.1:", 2379 + i), MemberId(name)});
    }
    for (int i = 0; i < members; ++i) {
      nodes_.push_back(std::make_unique<PdNode>(members_, members_[i].name, /*is_joining=*/false));
      Start(i);
    }
  }
  // A process with an empty disk, which Enrol lets take part. Returns its number. With `replaced`,
  // it has the name and address of that member, as after the loss of its disk.
  size_t AddMember(std::optional<size_t> replaced = std::nullopt) {
    const size_t i = nodes_.size();
    const size_t place = replaced.value_or(i);
    const std::string name = absl::StrCat("pd", place);
    members_.push_back({name, absl::StrCat("127.0.0.1:", 2379 + place), PeerId(random_.Next())});
    nodes_.push_back(std::make_unique<PdNode>(std::vector{members_[i]}, name, /*is_joining=*/true));
    nodes_[i]->replaces = replaced.has_value();
    Start(i);
    return i;
  }
  ~PdCluster() {
    for (size_t i = 0; i < nodes_.size(); ++i) {
      if (IsUp(i)) Crash(i);
    }
  }

  testing::SimWorld& world() { return world_; }
  testing::FaultNetwork& network() { return network_; }
  env::Random& random() { return random_; }
  size_t size() const { return nodes_.size(); }
  bool IsUp(size_t i) const { return nodes_[i]->process != nullptr; }
  bool joins(size_t i) const { return nodes_[i]->joins; }
  PdProcess& process(size_t i) { return *nodes_[i]->process; }
  StoreId store_id(size_t i) const { return StoreId(members_[i].id.value()); }
  engine::MemoryKvEngine& kv_engine(size_t i) { return nodes_[i]->kv_engine; }
  raftlog::MemoryLogEngine& log_engine(size_t i) { return nodes_[i]->log_engine; }
  const Member& member(size_t i) const { return members_[i]; }
  // Gives the member, which is down, another disk with this first state, and an id that is new.
  void ReplaceDisk(size_t i, PeerId id, const meta::v1::Snapshot& state) {
    CHECK(!IsUp(i));
    members_[i].id = id;
    nodes_[i] = std::make_unique<PdNode>(std::vector{members_[i]}, members_[i].name, true);
    CHECK_OK(WriteFirstState(nodes_[i]->kv_engine, state, {id}));
  }

  void Crash(size_t i) {
    PdNode& node = *nodes_[i];
    network_.SetHandler(store_id(i), nullptr);
    node.process->scheduler.Stop();
    node.process.reset();
    node.kv_engine.Crash();
    node.log_engine.Crash();
  }
  void Start(size_t i) { CHECK_OK(TryStart(i)); }
  // Fails for a member that knows that it was removed.
  absl::Status TryStart(size_t i) {
    PdNode& node = *nodes_[i];
    CHECK(node.process == nullptr);
    node.process = std::make_unique<PdProcess>(&world_, node.skew_ms);
    PdProcess& process = *node.process;
    const ReplicaOptions options{.host = host_config, .joins = node.joins};
    ReplicaDependencies dependencies;
    dependencies.clock = &process.clock;
    dependencies.random = env::Random(random_.Next());
    dependencies.scheduler = &process.scheduler;
    dependencies.log_engine = &node.log_engine;
    dependencies.kv_engine = &node.kv_engine;
    dependencies.transport = network_.TransportOf(store_id(i));
    dependencies.metrics = &process.metrics;
    dependencies.on_removed = [&process] { process.is_removed = true; };
    auto replica = Replica::Open(options, std::move(dependencies), *node.configured);
    if (!replica.ok()) {
      node.process.reset();
      return replica.status();
    }
    process.replica = *std::move(replica);
    if (!node.joins || process.replica->HasState()) TakePart(i);
    process.guard = std::make_unique<RequestGuard>(&process.replica->leadership());
    process.tso = std::make_unique<TsoApi>(process.guard.get(), &process.clock, &process.metrics);
    process.cluster = std::make_unique<ClusterApi>(process.guard.get(), &process.replica->store());
    process.membership = std::make_unique<MembershipApi>(
        process.guard.get(), &process.replica->leadership(), &process.replica->store(),
        &process.replica->members(), &process.replica->membership(), &process.clock);
    network_.SetHandler(store_id(i), [replica = process.replica.get()](net::Envelope envelope) {
      replica->Step(std::move(envelope));
    });
    process.scheduler.Start();
    return absl::OkStatus();
  }
  // The member's wall clock jumps, and stays so over restarts.
  void SetSkew(size_t i, int64_t skew_ms) {
    nodes_[i]->skew_ms = skew_ms;
    if (IsUp(i)) nodes_[i]->process->clock.set_skew_ms(skew_ms);
  }

  // The member that answers as leader now.
  std::optional<size_t> Leader() {
    for (size_t i = 0; i < nodes_.size(); ++i) {
      if (IsUp(i) && !process(i).is_removed &&
          process(i).replica->leadership().Current() != nullptr) {
        return i;
      }
    }
    return std::nullopt;
  }
  std::optional<size_t> WaitForLeader() {
    world_.RunUntil([this] { return Leader().has_value(); }, std::chrono::seconds(30));
    return Leader();
  }
  uint64_t ClusterId(size_t i) {
    return process(i).replica->store().reader().Cluster()->cluster_id();
  }

  // Asks member `i`, which may refuse or never answer before it is crashed.
  absl::StatusOr<Timestamp> Tso(size_t i, env::Duration patience = std::chrono::seconds(10)) {
    pdpb::TsoRequest request;
    request.mutable_header()->set_cluster_id(ClusterId(i));
    request.set_count(1);
    const auto response = Call(*process(i).tso, &TsoApi::Tso, std::move(request), patience);
    if (!response.ok()) return response.status();
    return Timestamp{response->timestamp().physical(), response->timestamp().logical()};
  }
  // The first of `count` ids.
  absl::StatusOr<uint64_t> AllocIds(size_t i, uint32_t count) {
    pdpb::AllocIDRequest request;
    request.mutable_header()->set_cluster_id(ClusterId(i));
    request.set_count(count);
    const auto response =
        Call(*process(i).cluster, &ClusterApi::AllocID, std::move(request), patience_);
    if (!response.ok()) return response.status();
    return response->id() - count + 1;
  }

  // What member `i` says when `asker` asks whether it is a member, or to become one.
  absl::StatusOr<membership::v1::JoinResponse::Standing> AskToJoin(size_t i, size_t asker) {
    membership::v1::JoinRequest request;
    *request.mutable_member() = ToProto(nodes_[asker]->configured->self());
    request.set_is_new(nodes_[asker]->joins && !process(asker).replica->HasState());
    request.set_replaces(nodes_[asker]->replaces);
    const auto response =
        Call(*process(i).membership, &MembershipApi::Join, std::move(request), patience_);
    if (!response.ok()) return response.status();
    return response->standing();
  }
  // As the process of a new member does: asks until it is one, and then takes part.
  bool Enrol(size_t i) {
    for (int attempt = 0; attempt < 100 && !process(i).takes_part; ++attempt) {
      world_.RunFor(std::chrono::milliseconds(100));
      const auto leader = Leader();
      if (!leader.has_value()) continue;
      const auto standing = AskToJoin(*leader, i);
      if (!standing.ok() || *standing != membership::v1::JoinResponse::MEMBER) continue;
      TakePart(i);
    }
    return process(i).takes_part;
  }
  // Asks whoever leads, once.
  absl::Status RemoveMember(size_t i) {
    const auto leader = WaitForLeader();
    if (!leader.has_value()) return absl::UnavailableError("no leader");
    membership::v1::RemoveMemberRequest request;
    request.mutable_header()->set_cluster_id(ClusterId(*leader));
    request.set_member_id(members_[i].id.value());
    const auto response = Call(*process(*leader).membership, &MembershipApi::RemoveMember,
                               std::move(request), patience_);
    if (!response.ok() || !response->header().has_error()) return response.status();
    return absl::FailedPreconditionError(response->header().error().message());
  }
  // Of a configuration that is complete; 0: there is no leader, or it is not.
  size_t Voters() {
    const auto leader = Leader();
    if (!leader.has_value()) return 0;
    const raft::ConfState conf_state = process(*leader).replica->members().conf_state();
    return conf_state.voters_outgoing.empty() ? conf_state.voters.size() : 0;
  }
  // Calls a handler that may answer later. DeadlineExceeded: not within `patience`.
  template <typename Api, typename Request, typename Response, typename Reply>
  absl::StatusOr<Response> Call(Api& api, void (Api::*method)(const Request&, Response*, Reply),
                                std::type_identity_t<Request> request, env::Duration patience) {
    struct Pending {
      Request request;
      Response response;
      std::optional<absl::Status> status;
    };
    auto call = std::make_shared<Pending>();
    call->request = std::move(request);
    (api.*method)(call->request, &call->response,
                  Reply{[call](absl::Status status) { call->status = std::move(status); }});
    world_.RunUntil([&] { return call->status.has_value(); }, patience);
    if (!call->status.has_value()) return absl::DeadlineExceededError("no answer");
    if (!call->status->ok()) return *call->status;
    return call->response;
  }

  multiraft::HostConfig host_config;  // Of members that start from now on.

 private:
  void TakePart(size_t i) {
    CHECK_OK(process(i).replica->Join());
    process(i).takes_part = true;
  }

  const env::Duration patience_ = std::chrono::seconds(10);
  env::Random random_;
  testing::SimWorld world_;
  testing::SimScheduler network_process_;
  testing::FaultNetwork network_;
  std::vector<Member> members_;
  std::vector<std::unique_ptr<PdNode>> nodes_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_SIM_PD_CLUSTER_H_
