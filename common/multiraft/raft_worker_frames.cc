// The part of RaftWorker that connects frames and peers, and loads the peer of the next row into
// the CPU's cache. See raft_worker.h.
#include <utility>

#include "common/base/log.h"
#include "common/base/prefetch.h"
#include "common/multiraft/raft_worker.h"
#include "common/net/region_shard.h"

namespace flotilla::multiraft {

void RaftWorker::OnFrame(const net::Envelope& frame) {
  net::FrameReader reader(frame);
  net::Run run;
  switch (reader.head().kind) {
    case net::FrameKind::kAppends:
      frame_receiver_.Receive(frame, reader, [this, overloaded = IsBehind(2)](net::Envelope& row) {
        ParkedPeer* const parked = FindParked(row.region_id);
        if (parked != nullptr && !overloaded && fast_path_.TryAppend(*parked, row)) return;
        if (Peer* peer = Find(row.region_id)) {
          peer->StepRow(std::move(row), overloaded);
        } else if (net::ShardOf(row.region_id, env_.config->raft_workers) == number_) {
          OnMessageToAbsent(net::Envelope(row));
        }
      });
      break;
    case net::FrameKind::kAcknowledgement:
      env_.health.contacts.answered_appends.insert(frame.from_store);
      while (reader.Next(run)) frame_sender_.OnAcknowledged(frame.from_store, run);
      break;
    case net::FrameKind::kCommits:
      while (reader.Next(run)) frame_receiver_.OnCommitted(frame.from_store, run);
      break;
  }
  if (!reader.is_malformed()) return;
  env_.metrics->messages_dropped.Increment();
  LOG_WARN("a frame of Raft messages from store {} is malformed, and its rest is dropped",
           frame.from_store);
}

bool RaftWorker::HasApplied(const net::Row& row) {
  if (const ParkedPeer* parked = FindParked(row.region_id))
    return parked->node.HasApplied(row.last);
  const Peer* const peer = Find(row.region_id);
  return peer != nullptr && peer->HasApplied(row.last);
}

bool RaftWorker::TryTellCommit(const net::Row& row) {
  if (ParkedPeer* parked = FindParked(row.region_id)) {
    if (!parked->node.HasApplied(row.last)) return false;
    parked->commit.OnNotice(row.last.index, parked->node.applied());
    return true;
  }
  Peer* const peer = Find(row.region_id);
  return peer != nullptr && peer->TryTellCommit(row.last);
}

void RaftWorker::LearnCommit(const net::Row& row) {
  ParkedPeer* const parked = FindParked(row.region_id);
  if (parked != nullptr && fast_path_.TryLearnCommit(*parked, row)) return;
  if (Peer* peer = Find(row.region_id)) peer->LearnCommit(row.last);
}

void RaftWorker::OnAccepted(const net::Row& row, StoreId by) {
  ParkedPeer* const parked = FindParked(row.region_id);
  if (parked != nullptr && fast_path_.TryAcknowledge(*parked, row)) return;
  if (Peer* peer = Find(row.region_id))
    peer->Step(row.Acceptance(by, env_.config->store_id), /*overloaded=*/false);
}

void Peer::Prefetch() const {
  constexpr size_t kHotBytesOfHibernation = 32;
  PrefetchRange(this, reinterpret_cast<const char*>(&hibernation_) + kHotBytesOfHibernation);
  log_->Prefetch();
  node_->Prefetch();
}

void Peer::PrefetchLeadership() const {
  node_->PrefetchLeadership();
  flotilla::Prefetch(&*proposer_);
}

void RaftWorker::Prefetch(RegionId region_id, bool as_leader) {
  constexpr size_t kHotBytesOfDelegate = 256;
  const auto found = peers_.find(region_id);
  if (found == peers_.end()) return;
  if (const ParkedPeer* parked = found->second.parked.get())
    return flotilla::Prefetch(parked, ParkedPeer::kHotBytes);
  flotilla::Prefetch(found->second.delegate, kHotBytesOfDelegate);
  found->second.peer->Prefetch();
  if (as_leader) found->second.peer->PrefetchLeadership();
}

void RaftWorker::Watch(RegionId region_id) {
  if (Peer* peer = Find(region_id)) peer->Watch();
}

}  // namespace flotilla::multiraft
