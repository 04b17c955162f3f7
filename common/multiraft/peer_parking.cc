// The part of Peer that hands its state to the fast path, and takes it back. See fast_path.h.
#include <algorithm>
#include <utility>
#include <variant>

#include "common/multiraft/peer.h"

namespace flotilla::multiraft {
namespace {

uint64_t Remainder(uint64_t limit, uint64_t used) { return limit - std::min(limit, used); }

template <typename Body>
size_t KindOf() {
  return raft::MessageBody(Body{}).index();
}

}  // namespace

bool Peer::TryPark(ParkedPeer& parked) {
  if (!IsQuiet() || listed_.has_reads || owed_commit_ > commit_.told() ||
      env_->health.handicap != nullptr || !proposer_->empty() || !node_->MayPark() ||
      !MayHibernate()) {
    return false;
  }
  parked = {.incarnation = incarnation_,
            .epoch = {},
            .shown_log = shown_log_.get(),
            .is_commit_unwritten = writes_.deferred.has_value(),
            .commit = commit_,
            .node = node_->Park()};
  // Only frames notice that an entry is stuck, and a leader without followers sends none.
  if (parked.node.partners().empty()) return false;
  for (raft::ParkedNode::Partner& partner : parked.node.partners()) {
    net::Envelope address;
    address.message = {.from = {}, .to = partner.id, .term = {}, .body = raft::AppendResponse{}};
    if (IsAbsent(partner.id) || !delegate_->AddressMessage(address)) return false;
    partner.store = address.to_store;
    parked.epoch = address.epoch;
  }
  // Until then, PlanDutiesAfterApply and ListLog would have nothing to do.
  if (listed_.with_entries && !delegate_->WouldWriteAdvanceTick()) {
    const HostConfig& config = *env_->config;
    uint64_t entries = UINT16_MAX;
    uint64_t bytes = Remainder(kBytesUntilDuties, ticks_.committed_bytes);
    if (ticks_.duties_at > env_->schedule.now() + env_->duty_ticks) {
      entries = std::min(entries, Remainder(config.min_truncated_entries, log_->entry_count()));
      bytes = std::min(bytes, Remainder(*config.max_log_bytes / 2, log_->footprint()));
    }
    parked.entries_until_duties = static_cast<uint16_t>(entries);
    parked.bytes_until_duties = static_cast<uint32_t>(bytes);
  }
  listed_.parked = true;
  return true;
}

void Peer::Resume(const ParkedPeer& parked, std::span<WaitingEntry* const> waiting) {
  listed_.parked = false;
  commit_ = parked.commit;
  const raft::ParkedNode& node = parked.node;
  const Index before = applied_.index;
  if (node.last().index == before) return;

  log_->SkipTo(node.appliable(), parked.handed_bytes);
  raft::EntryList entries;
  for (WaitingEntry* one : waiting) {
    const raft::Entry& entry = entries.emplace_back(std::move(one->entry));
    // The fast path has submitted this change.
    raft::LogAppend append;
    append.entries = {entry};
    append.token = {.term = entry.term, .last = {entry.term, entry.index}, .snapshot = {}};
    log_->Submit(append);
    if (entry.index <= node.durable()) log_->OnPersisted(append.token);
    if (node.leads()) proposer_->appended().Add(std::exchange(one->pending, {}));
  }
  node_->Resume(node, std::move(entries));

  applied_.index = node.applied();
  listed_.has_appended = !proposer_->appended().empty();
  listed_.framed = node.last().index;
  writes_.under_way = static_cast<uint32_t>(node.last().index - node.durable());
  writes_.deferred = parked.is_commit_unwritten ? std::optional(node.hard_state()) : std::nullopt;
  if (node.appliable() > before) writes_.unsaved = node.appliable();
  ticks_.committed_bytes += parked.handed_bytes + (node.appliable() - before) * sizeof(raft::Entry);
  if (!node.leads()) ticks_.since_leader = ticks_.withheld = 0;
  const size_t kind = node.leads() ? KindOf<raft::AppendRequest>() : KindOf<raft::AppendResponse>();
  messages_sent_[kind] += (node.last().index - before) * node.partners().size();
  ListLog();
}

}  // namespace flotilla::multiraft
