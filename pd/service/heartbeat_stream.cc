#include "pd/service/heartbeat_stream.h"

#include <utility>

#include "common/base/log.h"

namespace flotilla::pd {

HeartbeatStream::HeartbeatStream(HeartbeatApi* api, std::shared_ptr<rpc::StreamControl> control)
    : api_(api), control_(std::move(control)) {}

// A store reports all its regions whenever a stream opens. So while a new leader loads the regions,
// the stream waits instead of being closed again and again.
bool HeartbeatStream::ReadyToRead() {
  has_begun_ = has_begun_ || !api_->IsLoadingRegions();
  return has_begun_ && reports_left_ > 0;
}

void HeartbeatStream::OnMessage(pdpb::RegionHeartbeatRequest* message) {
  // Before the instructions that the report may trigger.
  cluster_id_ = message->header().cluster_id();
  absl::Status status = api_->OnHeartbeat(*message, shared_from_this());
  if (!status.ok()) {
    control_->Close(std::move(status));
    return;
  }
  unacknowledged_.store(true);
  if (--reports_left_ > 0) return;
  // gRPC reads only one connection between two turns, so no other stream shares this one.
  control_->AwaitTurn({}, rpc::kRequestsOfTurn, [self = shared_from_this()] {
    self->reports_left_ = kReportsOfTurn;
    self->control_->Wake();
  });
}

void HeartbeatStream::Send(pdpb::RegionHeartbeatResponse instruction) {
  instruction.mutable_header()->set_cluster_id(cluster_id_);
  const size_t bytes = instruction.ByteSizeLong();
  if (waiting_.TryPush(std::move(instruction), bytes)) {
    control_->Wake();
  } else {
    LOG_DEBUG("{}: too many queued instructions, dropped one", control_->peer());
  }
}

void HeartbeatStream::Acknowledge() {
  if (!unacknowledged_.exchange(false)) return;
  acknowledges_next_.store(true);
  control_->Wake();
}

void HeartbeatStream::OnClosed(const absl::Status&) { waiting_.Clear(); }

bool HeartbeatStream::Fill(pdpb::RegionHeartbeatResponse* message) {
  // However many instructions wait.
  if (acknowledges_next_.exchange(false)) {
    message->mutable_header()->set_cluster_id(cluster_id_);
    return true;
  }
  return waiting_.TakeUpTo(1, kMaxWaitingBytes, [message](pdpb::RegionHeartbeatResponse&& one) {
    *message = std::move(one);
  }) != 0;
}

}  // namespace flotilla::pd
