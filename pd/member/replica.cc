#include "pd/member/replica.h"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/multiraft/transferee.h"
#include "common/raft/membership.h"
#include "pd/member/last_state.h"
#include "pd/member/meta_delegate.h"
#include "pd/meta/member_commands.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_state_machine.h"

namespace flotilla::pd {
namespace {

raft::EntryId PositionOf(const meta::v1::AppliedState& applied) {
  return {Term(applied.term()), Index(applied.index())};
}

}  // namespace

absl::StatusOr<std::unique_ptr<Replica>> Replica::Open(const ReplicaOptions& options,
                                                       ReplicaDependencies dependencies,
                                                       const MemberList& configured) {
  std::unique_ptr<Replica> replica(new Replica(options, std::move(dependencies), configured));
  RETURN_IF_ERROR(replica->PrepareState(options.joins));
  return replica;
}

Replica::Replica(const ReplicaOptions& options, ReplicaDependencies dependencies,
                 const MemberList& configured)
    : deps_(std::move(dependencies)), clocks_(deps_.clock), members_(configured, deps_.kv_engine) {
  members_.OnFloor(members_.self().id, deps_.floor);
  multiraft::HostConfig host_config = options.host;
  host_config.store_id = StoreId(members_.self().id.value());
  // A follower's state is what `pd recover` looks at first, and PD writes too little for batches.
  host_config.max_withheld_bytes = 0;
  multiraft::HostDependencies host_dependencies;
  host_dependencies.clock = deps_.clock;
  host_dependencies.random = deps_.random.Fork("host");
  host_dependencies.scheduler = deps_.scheduler;
  host_dependencies.log_engine = deps_.log_engine;
  host_dependencies.kv_engine = deps_.kv_engine;
  host_dependencies.transport = deps_.transport;
  host_dependencies.tenant = this;
  host_dependencies.metrics = deps_.metrics;
  host_dependencies.fail_stop = deps_.fail_stop;
  host_ = std::make_unique<multiraft::Host>(host_config, host_dependencies);
  store_ = std::make_unique<RaftMetaStore>(&clock(), host_.get(), deps_.kv_engine, &members_);
  membership_ = std::make_unique<Membership>(deps_.clock, host_.get(), &members_);
  leadership_ = std::make_unique<Leadership>(
      &clock(), deps_.random.Fork("leadership"),
      LeadershipOptions{options.schedule, options.tso_window_ms, options.id_reservation},
      store_.get(), lease_);
  leadership_->SetMembers({[this] { TransferLeadershipAway(); }, [this] { return JudgeMembers(); },
                           &clocks_, [this] { CountClocks(host_->Health()); }});
  leadership_->SetWaker(deps_.scheduler->Add(leadership_.get()));
}

Replica::~Replica() = default;

absl::Status Replica::PrepareState(bool joins) {
  const MetaReader reader(deps_.kv_engine);
  const absl::StatusOr<raftlog::GroupState> log = deps_.log_engine->Load(kMetaGroup);
  if (log.ok()) {
    RETURN_IF_ERROR(FinishInstallation(*deps_.kv_engine, *log));
  } else if (!absl::IsNotFound(log.status())) {
    return log.status();
  }
  ASSIGN_OR_RETURN(const auto applied, reader.Applied());
  if (!applied.has_value()) {
    if (log.ok() && log->last.index > kFirstPosition.index) {
      return absl::DataLossError(absl::StrCat("the Raft log goes up to index ",
                                              log->last.index.value(),
                                              ", but the metadata are missing"));
    }
    return joins ? absl::OkStatus() : MakeFirstState();
  }
  if (!log.ok() && PositionOf(*applied) != kFirstPosition) {
    return absl::DataLossError(absl::StrCat("the metadata are as of index ", applied->index(),
                                            ", but the Raft log is missing"));
  }
  if (raft::IsMember(ConfStateOf(*applied), members_.self().id)) return absl::OkStatus();
  return RemovedStatus(members_.self());
}

absl::Status Replica::MakeFirstState() {
  std::vector<PeerId> voters;
  for (const Member& member : members_.configured().all()) voters.push_back(member.id);
  return WriteFirstState(*deps_.kv_engine, {}, voters);
}

absl::Status Replica::Join() {
  ASSIGN_OR_RETURN(const auto applied, MetaReader(deps_.kv_engine).Applied());
  multiraft::GroupSpec spec;
  spec.region_id = kMetaGroup;
  spec.peer_id = members_.self().id;
  // Without a state it waits for the leader's.
  if (applied.has_value()) {
    spec.conf_state = ConfStateOf(*applied);
    spec.applied = PositionOf(*applied);
  }
  spec.init_log_if_absent = spec.applied == kFirstPosition;
  spec.campaign_at_start = spec.conf_state.voters.size() == 1;
  ASSIGN_OR_RETURN(const auto cluster, MetaReader(deps_.kv_engine).Cluster());
  ASSIGN_OR_RETURN(const auto changes, MetaReader(deps_.kv_engine).EtcdChanges(0));
  keys_.Reset(cluster.etcd_revision(), changes);
  MetaDelegate::Parts parts{deps_.clock,       &members_, deps_.kv_engine,
                            leadership_.get(), &keys_,    deps_.refuse_older};
  if (const auto log = deps_.log_engine->Load(kMetaGroup);
      log.ok() && log->records.contains(std::string(kInstallingRecord))) {
    parts.installing = log->truncated.index;
  }
  spec.delegate = std::make_unique<MetaDelegate>(parts, [on_removed = deps_.on_removed] {
    if (on_removed) on_removed();
  });
  spec.state_machine = std::make_unique<MetaStateMachine>(deps_.kv_engine, spec.conf_state);
  spec.lease = lease_;
  host_->AddGroup(std::move(spec));
  return absl::OkStatus();
}

void Replica::Step(net::Envelope envelope) {
  if (net::IsProbe(envelope)) {
    const std::string_view bytes = envelope.context.view();
    liveness::v1::Probe probe;
    if (probe.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      members_.OnProbe(PeerId(envelope.from_store.value()), std::move(probe));
    }
  }
  host_->Step(std::move(envelope));
}

void Replica::TransferLeadershipAway() {
  Inspect([this](absl::StatusOr<multiraft::GroupStatus> status) {
    if (!status.ok() || status->node.soft_state.role != raft::Role::kLeader) return;
    const auto best = multiraft::BestTransferee(status->node);
    if (!best) return;
    const std::optional<Member> next = members_.Find(*best);
    LOG_INFO("PD leader: transferring leadership to member {}",
             next.has_value() ? next->name : "without a name");
    if (const auto state = leadership_->Current()) state->tso->ExpectHandOver();
    host_->TransferLeadership(kMetaGroup, *best, [](absl::Status started) {
      if (!started.ok()) LOG_WARN("PD leader: leadership transfer failed: {}", started.ToString());
    });
  });
}

std::vector<ClockVote::Dissent> Replica::CountClocks(const liveness::v1::ServerHealth& health) {
  for (const liveness::v1::Link& link : health.links()) {
    clocks_.Hear({.is_store = false, .id = link.to()}, link.symptoms().wall_ms());
  }
  return clocks_.Count([this] {
    const auto is_in_use = [](const metapb::Store& store) {
      return store.state() != metapb::Tombstone;
    };
    return members_.conf_state().voters.size() +
           std::ranges::count_if(MustRead(store_->reader().Stores()), is_in_use);
  });
}

std::vector<HealthFinding> Replica::JudgeClocks(const liveness::v1::ServerHealth& health,
                                                std::map<uint64_t, Ailment>& outliers) {
  // A delayed report looks like a wrong clock, so these findings must last, as those on slowness.
  const auto ailment = [](std::string text) {
    return Ailment{.cause = "wrong_clock", .text = std::move(text), .is_slowness = true};
  };
  const env::Instant now = deps_.clock->Now();
  const uint64_t self = members_.self().id.value();
  std::vector<HealthFinding> findings;
  for (const auto& [server, ahead_ms] : CountClocks(health)) {
    const Ailment wrong =
        ailment(absl::StrCat("has a clock that is ", (std::abs(ahead_ms) + 500) / 1000,
                             ahead_ms > 0 ? " s ahead of" : " s behind", " most others; set it"));
    if (!server.has_value() || !server->is_store) {
      outliers[server.has_value() ? server->id : self] = wrong;
    } else if (wrong_clocks_.Counts(wrong, now, server->id)) {
      findings.push_back(wrong.Of(absl::StrCat("store ", server->id), ""));
      findings.back().set_store_id(server->id);
    }
  }
  const Ailment split = ailment(
      "finds no majority of servers whose clocks agree, so nothing is deleted by age; set them");
  if (clocks_.outcome() == ClockVote::Outcome::kNoMajority && wrong_clocks_.Counts(split, now, 0)) {
    findings.push_back(split.Of("PD member " + members_.self().name, members_.self().address));
  }
  return findings;
}

std::vector<HealthFinding> Replica::JudgeMembers() {
  constexpr env::Duration kHandOverInterval = std::chrono::seconds(5);
  const liveness::v1::ServerHealth health = host_->Health();
  const uint64_t self = members_.self().id.value();
  std::map<uint64_t, const liveness::v1::Symptoms*> servers = {{self, &health.symptoms()}};
  for (const liveness::v1::Link& link : health.links()) {
    if (link.has_symptoms()) servers[link.to()] = &link.symptoms();
  }
  std::map<uint64_t, Ailment> outliers = FindOutliers(servers);
  std::vector<HealthFinding> findings = JudgeClocks(health, outliers);
  MaybeYield(health, outliers);
  const env::Instant now = deps_.clock->Now();
  std::erase_if(outliers,
                [&](const auto& one) { return !slowness_.Counts(one.second, now, one.first); });
  std::set<PeerId> failing;
  const auto report = [&](uint64_t id, const Ailment& ailment) {
    const std::optional<Member> member = members_.Find(PeerId(id));
    if (!member.has_value()) return;
    findings.push_back(ailment.Of("PD member " + member->name, member->address));
    if (ailment.is_failure) failing.insert(member->id);
  };
  for (const auto& [id, ailment] : outliers) {
    servers.erase(id);
    report(id, ailment);
  }
  for (const auto& [id, symptoms] : servers) {
    const std::optional<Ailment> grave = FindGraveAilment(*symptoms);
    if (grave.has_value() && slowness_.Counts(*grave, now, id, id)) report(id, *grave);
    // The leader works without a link between two followers, but they could not replace it.
    for (auto other = servers.upper_bound(id); other != servers.end(); ++other) {
      const std::optional<Member> member = members_.Find(PeerId(other->first));
      if (id == self || other->first == self || !member.has_value()) continue;
      const auto broken = FindBrokenLink(
          members_.LinkOf(PeerId(id), member->id), members_.LinkOf(member->id, PeerId(id)),
          absl::StrCat("PD member ", member->name, " at ", member->address));
      if (broken.has_value()) report(id, *broken);
    }
  }
  members_.SetFailing(std::move(failing));
  if (!outliers.contains(self) || servers.empty() || now < next_hand_over_) return findings;
  next_hand_over_ = now + kHandOverInterval;
  LOG_WARN("PD leader: handing over, because this member {}", outliers.at(self).text);
  // One of them may decline, so they are asked in turn.
  const auto successor =
      std::next(servers.begin(), now.time_since_epoch() / kHandOverInterval % std::ssize(servers));
  host_->TransferLeadership(kMetaGroup, PeerId(successor->first), nullptr);
  return findings;
}

void Replica::MaybeYield(const liveness::v1::ServerHealth& health,
                         const std::map<uint64_t, Ailment>& outliers) {
  constexpr uint64_t kTroubleMs = 2000;
  std::map<uint64_t, uint32_t> healthy;
  for (const liveness::v1::Link& link : health.links()) {
    if (link.symptoms().leader_priority() > 0 && !outliers.contains(link.to()) &&
        std::max(link.silent_ms(), link.blocked_ms()) < kTroubleMs &&
        std::ranges::count(members_.conf_state().voters, PeerId(link.to())) > 0) {
      healthy[link.to()] = link.symptoms().leader_priority();
    }
  }
  const auto chosen =
      preference_.Choose(health.symptoms().leader_priority(), healthy, deps_.clock->Now());
  if (!chosen.has_value()) return;
  LOG_INFO("PD leader: handing over to a member with leader-priority {}", healthy.at(*chosen));
  if (const auto state = leadership_->Current()) state->tso->ExpectHandOver();
  host_->TransferLeadership(kMetaGroup, PeerId(*chosen), nullptr);
}

absl::Status Replica::GroupNotFound(RegionId region_id) const {
  return absl::NotFoundError(absl::StrCat("PD has no Raft group ", region_id.value()));
}

absl::Status Replica::Busy() const {
  return absl::ResourceExhaustedError("too many requests wait for PD's Raft group");
}

// There is only one group here.
void Replica::OnMessageToUnknownGroup(net::Envelope) {}

}  // namespace flotilla::pd
