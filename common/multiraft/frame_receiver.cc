#include "common/multiraft/frame_receiver.h"

#include <array>
#include <iterator>
#include <utility>

namespace flotilla::multiraft {

void FrameReceiver::Receive(const net::Envelope& frame, net::FrameReader& rows,
                            absl::FunctionRef<void(net::Envelope&)> step) {
  present_id_ = rows.head().id;
  present_.tick = tick_;
  spare_.Lend(present_.rows);
  acknowledgement_.Begin({net::FrameKind::kAcknowledgement});
  std::array<net::Envelope, 2> appends;
  for (bool has_row = rows.Next(appends[0]); has_row;) {
    net::Envelope& append = appends[present_.rows.size() % 2];
    present_.rows.emplace_back(append);
    net::Envelope& next = appends[present_.rows.size() % 2];
    has_row = rows.Next(next);
    if (has_row) peers_->Prefetch(next.region_id, /*as_leader=*/false);
    step(append);
  }
  if (!acknowledgement_.empty()) {
    after_durable_->push_back(
        acknowledgement_.Take(frame.to_store, frame.from_store, frame.region_id));
  }
  Frame received = std::exchange(present_, {});
  if (frames_.size() >= kMaxFrames) return WatchRest(received);
  frames_[{frame.from_store, present_id_}] = std::move(received);
}

bool FrameReceiver::TryAcknowledge(const net::Envelope& response) {
  if (present_.rows.empty() || !present_.rows.back().IsAcceptedBy(response)) return false;
  Acknowledge();
  return true;
}

void FrameReceiver::OnCommitted(StoreId by, const net::Run& run) {
  const auto at = frames_.find({by, run.frame});
  if (at == frames_.end() || run.first + run.count > at->second.rows.size()) return;
  Frame& frame = at->second;
  for (uint64_t row = run.first; row < run.first + run.count; ++row) {
    if (row + 1 < frame.rows.size())
      peers_->Prefetch(frame.rows[row + 1].region_id, /*as_leader=*/false);
    peers_->LearnCommit(frame.rows[row]);
  }
  if (run.first == frame.told) frame.told += run.count;
  if (frame.told < frame.rows.size()) return;
  spare_.Return(frame.rows);
  frames_.erase(at);
}

void FrameReceiver::Tick() {
  ++tick_;
  for (auto at = frames_.begin(); at != frames_.end();) {
    const bool is_late = tick_ >= at->second.tick + kPatienceTicks;
    if (is_late) WatchRest(at->second);
    at = is_late ? frames_.erase(at) : std::next(at);
  }
}

void FrameReceiver::WatchRest(Frame& frame) {
  for (size_t row = frame.told; row < frame.rows.size(); ++row)
    peers_->Watch(frame.rows[row].region_id);
  spare_.Return(frame.rows);
}

}  // namespace flotilla::multiraft
