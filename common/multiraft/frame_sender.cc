#include "common/multiraft/frame_sender.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace flotilla::multiraft {

bool FrameSender::TryAdd(const net::Envelope& envelope) {
  if (!std::holds_alternative<raft::AppendRequest>(envelope.message.body)) return false;
  if (net::FitsRow(envelope)) {
    Add(envelope.to_store, net::Row(envelope), net::RowBody::Of(envelope));
    return true;
  }
  if (const auto at = partners_.find(envelope.to_store); at != partners_.end())
    Close(envelope.to_store, at->second);
  return false;
}

void FrameSender::Add(StoreId to, const net::Row& row, const net::RowBody& body) {
  const auto [at, is_new] = partners_.try_emplace(to);
  Partner& partner = at->second;
  if (is_new) partner.first_id = 1 + random_.Uniform(net::kMaxRaftNumber / 2);
  if (partner.writer.bytes() >= kMaxFrameBytes) Close(to, partner);
  if (partner.writer.empty()) {
    partner.writer.Begin(
        {net::FrameKind::kAppends, workers_, partner.first_id + partner.frames.size()});
    partner.frames.push_back({.rows = {}, .tick = tick_});
    spare_.Lend(partner.frames.back().rows);
  }
  partner.writer.AddRow(row, body);
  partner.frames.back().rows.push_back(row);
  ++partner.rows_since_notice;
}

void FrameSender::Close(StoreId store, Partner& partner) {
  if (partner.writer.empty()) return;
  out_->push_back(partner.writer.Take(self_, store, partner.frames.back().rows.front().region_id));
}

void FrameSender::EndRound() {
  for (auto& [store, partner] : partners_) {
    if (partner.writer.empty()) continue;
    Close(store, partner);
    if (partner.rows_since_notice >= kRowsOfNotice) TellCommits(store, partner);
    ForgetOld(partner);
  }
}

void FrameSender::OnAcknowledged(StoreId by, const net::Run& run) {
  const auto at = partners_.find(by);
  if (at == partners_.end()) return;
  Partner& partner = at->second;
  if (run.frame - partner.first_id >= partner.frames.size()) return;
  Frame& frame = partner.frames[run.frame - partner.first_id];
  if (run.first + run.count > frame.rows.size()) return;
  // Runs mostly come in order. Otherwise the frame counts as unfinished, which is only slower.
  if (run.first == frame.acknowledged) frame.acknowledged += run.count;
  for (uint64_t row = run.first; row < run.first + run.count; ++row) {
    if (row + 1 < frame.rows.size())
      peers_->Prefetch(frame.rows[row + 1].region_id, /*as_leader=*/true);
    peers_->OnAccepted(frame.rows[row], by);
  }
}

void FrameSender::TellCommits(StoreId store, Partner& partner) {
  partner.rows_since_notice = 0;
  partner.writer.Begin({net::FrameKind::kCommits, workers_});
  RegionId route;
  for (; partner.told < partner.frames.size(); ++partner.told) {
    const Frame& frame = partner.frames[partner.told];
    // The rows of a round are nearly always committed and applied together.
    if (tick_ < frame.tick + kPatienceTicks && !peers_->HasApplied(frame.rows.back())) break;
    route = frame.rows.front().region_id;
    for (size_t row = 0; row < frame.rows.size(); ++row) {
      if (peers_->TryTellCommit(frame.rows[row])) {
        partner.writer.AddToRun(partner.first_id + partner.told, row);
      } else {
        peers_->Watch(frame.rows[row].region_id);
      }
    }
  }
  if (!partner.writer.empty()) out_->push_back(partner.writer.Take(self_, store, route));
}

void FrameSender::Tick() {
  ++tick_;
  std::erase_if(partners_, [](const auto& item) { return item.second.frames.empty(); });
  for (auto& [store, partner] : partners_) {
    Close(store, partner);
    TellCommits(store, partner);
    for (Frame& frame : partner.frames) {
      if (tick_ < frame.tick + kPatienceTicks) break;
      if (frame.acknowledged < frame.rows.size()) Watch(frame);
    }
    ForgetOld(partner);
  }
}

void FrameSender::Watch(Frame& frame) {
  if (std::exchange(frame.is_watched, true)) return;
  for (const net::Row& row : frame.rows) peers_->Watch(row.region_id);
}

void FrameSender::ForgetOld(Partner& partner) {
  while (!partner.frames.empty()) {
    Frame& frame = partner.frames.front();
    if (partner.told == 0 || frame.acknowledged < frame.rows.size()) {
      if (tick_ < frame.tick + kMemoryTicks && partner.frames.size() <= kMaxFrames) return;
      Watch(frame);
    }
    spare_.Return(frame.rows);
    partner.frames.pop_front();
    ++partner.first_id;
    partner.told -= std::min<size_t>(partner.told, 1);
  }
}

}  // namespace flotilla::multiraft
