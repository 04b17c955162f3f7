#include "store/service/inspection_api.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "store/request/method.h"

namespace flotilla::store {
namespace {

using inspection::v1::GetLoadResponse;
using inspection::v1::GetReplicaResponse;

constexpr env::Duration kShortestLoadWindow = std::chrono::milliseconds(800);
// An average over a longer time would not describe the present.
constexpr env::Duration kLongestLoadWindow = std::chrono::seconds(10);

// In the order of raft::MessageBody.
constexpr const char* kMessageTypes[] = {"vote",
                                         "vote response",
                                         "append",
                                         "append response",
                                         "append rejection",
                                         "heartbeat",
                                         "heartbeat response",
                                         "snapshot",
                                         "timeout now",
                                         "transfer leader",
                                         "proposal",
                                         "read index",
                                         "read index response"};
static_assert(std::size(kMessageTypes) == std::variant_size_v<raft::MessageBody>);

uint64_t SumErrors(const std::vector<rpc::MethodMetrics>& methods, bool key_errors_only) {
  double sum = 0;
  for (const rpc::MethodMetrics& method : methods) {
    sum += method.key_errors.Value() + (key_errors_only ? 0 : method.errors.Value());
  }
  return static_cast<uint64_t>(sum);
}

void SumSuccesses(const std::vector<rpc::MethodMetrics>& methods,
                  google::protobuf::RepeatedField<uint64_t>& counts) {
  for (const rpc::MethodMetrics& method : methods) {
    const auto buckets = method.success_seconds.Collect().histogram.bucket;
    counts.Resize(static_cast<int>(buckets.size()), 0);
    uint64_t below = 0;
    for (size_t i = 0; i < buckets.size(); ++i) {
      counts[static_cast<int>(i)] += buckets[i].cumulative_count - below;
      below = buckets[i].cumulative_count;
    }
  }
}

void FillReplica(const multiraft::GroupStatus& status, GetReplicaResponse& replica) {
  const raft::NodeStatus& node = status.node;
  replica.set_peer_id(node.id.value());
  replica.set_role(NameOf(node.soft_state.role));
  replica.set_term(node.hard_state.term.value());
  replica.set_vote(node.hard_state.vote.value());
  replica.set_leader(node.soft_state.leader.value());
  replica.set_hibernated(status.hibernated);
  replica.set_truncated_index(status.log_truncated.index.value());
  replica.set_applied_index(node.applied.value());
  replica.set_commit_index(node.hard_state.commit.value());
  replica.set_last_index(node.last_index.value());
  replica.set_pending_proposals(status.pending_proposals);
  replica.set_pending_reads(status.pending_reads);
  for (const auto& [id, peer] : node.progress) {
    GetReplicaResponse::Progress* const progress = replica.add_progress();
    progress->set_peer_id(id.value());
    progress->set_state(NameOf(peer.state));
    progress->set_match_index(peer.match.value());
    progress->set_inflight_messages(peer.inflight_messages);
  }
  for (size_t type = 0; type < status.messages_sent.size(); ++type) {
    const uint64_t count = status.messages_sent[type];
    if (count > 0) (*replica.mutable_messages_sent())[std::string(kMessageTypes[type])] = count;
  }
}

}  // namespace

const char* NameOf(raft::Role role) {
  switch (role) {
    case raft::Role::kFollower:
      return "follower";
    case raft::Role::kPreCandidate:
      return "pre-candidate";
    case raft::Role::kCandidate:
      return "candidate";
    case raft::Role::kLeader:
      return "leader";
  }
  return "";
}

const char* NameOf(raft::ProgressState state) {
  switch (state) {
    case raft::ProgressState::kProbe:
      return "probe";
    case raft::ProgressState::kReplicate:
      return "replicate";
    case raft::ProgressState::kSnapshot:
      return "snapshot";
  }
  return "";
}

InspectionApi::InspectionApi(const RegionIndex* index, multiraft::Host* host,
                             metrics::Registry* metrics, const env::Clock* clock,
                             ApiVersion api_version, const Methods& methods)
    : index_(index),
      host_(host),
      clock_(clock),
      started_(clock->Now()),
      api_version_(api_version),
      reads_(methods.MetricsOf({WorkClass::kRead, WorkClass::kScan})),
      writes_(methods.MetricsOf(
          {WorkClass::kWrite, WorkClass::kLock, WorkClass::kErasure, WorkClass::kUrgent})),
      region_errors_(metrics, "store") {}

void InspectionApi::Bind(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.inspection.v1.Inspection/GetLoad", auth::kAllRoles},
              &InspectionApi::GetLoad, this);
  binder.Bind({"flotilla.inspection.v1.Inspection/GetReplica", auth::kAllRoles},
              &InspectionApi::GetReplica, this);
}

void InspectionApi::GetLoad(const inspection::v1::GetLoadRequest& request,
                            GetLoadResponse* response, rpc::Done done) {
  response->set_uptime_ms(env::Millis(clock_->Now() - started_));
  response->set_key_format(static_cast<uint32_t>(api_version_));
  for (const double bound : metrics::LatencyBounds()) response->add_bounds(bound);
  SumSuccesses(reads_, *response->mutable_reads());
  SumSuccesses(writes_, *response->mutable_writes());
  CountErrors(*response->mutable_errors());
  if (request.with_regions()) {
    MutexLock lock(mutex_);
    SurveyRegions();
    response->mutable_leaderless()->mutable_ids()->Assign(leaderless_.begin(), leaderless_.end());
    response->mutable_regions()->Assign(busy_.begin(), busy_.end());
  }
  std::move(done)(absl::OkStatus());
}

void InspectionApi::CountErrors(GetLoadResponse::Errors& counts) const {
  counts.set_reads(SumErrors(reads_, /*key_errors_only=*/false));
  counts.set_writes(SumErrors(writes_, /*key_errors_only=*/false));
  const auto add = [&counts](std::string_view kind, uint64_t count) {
    if (count > 0) (*counts.mutable_kinds())[std::string(kind)] = count;
  };
  add("key_error",
      SumErrors(reads_, /*key_errors_only=*/true) + SumErrors(writes_, /*key_errors_only=*/true));
  for (size_t kind = 0; kind < errors::kRegionErrorKinds; ++kind) {
    add(errors::KindName(kind), static_cast<uint64_t>(region_errors_.CountOf(kind)));
  }
}

void InspectionApi::SurveyRegions() {
  const env::Instant now = clock_->Now();
  const env::Duration window = counted_ ? now - *counted_ : env::Duration::max();
  if (window < kShortestLoadWindow) return;
  absl::flat_hash_map<uint64_t, KeyCounts> counts;
  counts.reserve(counts_.size());
  busy_.clear();
  leaderless_.clear();
  for (const RegionViewPtr& view : index_->All()) {
    if (view->peer->leader.load() == 0) leaderless_.push_back(view->region.id().value());
    const PeerTraffic& traffic = view->peer->traffic;
    const KeyCounts after{traffic.AllKeysRead(), traffic.keys_written.load()};
    if (after.read + after.written == 0) continue;
    const uint64_t id = view->region.id().value();
    counts[id] = after;
    if (window > kLongestLoadWindow) continue;
    const auto known = counts_.find(id);
    const KeyCounts before = known == counts_.end() ? KeyCounts() : known->second;
    // A replica that was created again counts from zero.
    const uint64_t read = after.read - std::min(after.read, before.read);
    const uint64_t written =
        view->IsLedHere() ? after.written - std::min(after.written, before.written) : 0;
    if (read + written == 0) continue;
    GetLoadResponse::RegionLoad& load = busy_.emplace_back();
    load.set_region_id(id);
    load.set_read_keys_per_second(static_cast<double>(read) / env::Seconds(window));
    load.set_written_keys_per_second(static_cast<double>(written) / env::Seconds(window));
  }
  const auto end = busy_.begin() + static_cast<ptrdiff_t>(std::min(busy_.size(), kMaxBusyRegions));
  std::partial_sort(busy_.begin(), end, busy_.end(), [](const auto& a, const auto& b) {
    return a.read_keys_per_second() + a.written_keys_per_second() >
           b.read_keys_per_second() + b.written_keys_per_second();
  });
  busy_.erase(end, busy_.end());
  counts_ = std::move(counts);
  counted_ = now;
}

void InspectionApi::GetReplica(const inspection::v1::GetReplicaRequest& request,
                               GetReplicaResponse* response, rpc::Done done) {
  response->set_uptime_ms(env::Millis(clock_->Now() - started_));
  const RegionId id(request.region_id());
  host_->Inspect(id, [id, response, done = std::move(done)](
                         absl::StatusOr<multiraft::GroupStatus> status) mutable {
    if (!status.ok()) {
      return std::move(done)(
          absl::NotFoundError(absl::StrCat("the store has no replica of region ", id.value())));
    }
    FillReplica(*status, *response);
    std::move(done)(absl::OkStatus());
  });
}

}  // namespace flotilla::store
