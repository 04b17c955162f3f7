// The followers' side of frames (frame_sender.h): it collects the acknowledgement of a frame, and
// remembers the rows until their commits are told.
//
// Thread: the raft worker that owns it.
#ifndef FLOTILLA_COMMON_MULTIRAFT_FRAME_RECEIVER_H_
#define FLOTILLA_COMMON_MULTIRAFT_FRAME_RECEIVER_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "common/base/vector_pool.h"
#include "common/multiraft/frame_sender.h"
#include "common/net/frame.h"

namespace flotilla::multiraft {

class FrameReceiver {
 public:
  // The peers of rows whose commits were not told after so many ticks are watched. So are those of
  // a frame beyond so many.
  static constexpr uint64_t kPatienceTicks = 5;
  static constexpr size_t kMaxFrames = 4 * FrameSender::kMaxFrames;

  // Acknowledgements are added to `after_durable`. Both pointers must outlive the receiver.
  FrameReceiver(FramedPeers* peers, std::vector<net::Envelope>* after_durable)
      : peers_(peers), after_durable_(after_durable) {}

  // Passes each row of the appends to `step`, which lets the peer respond before it returns.
  void Receive(const net::Envelope& frame, net::FrameReader& rows,
               absl::FunctionRef<void(net::Envelope&)> step);
  // True: `response` accepts the row that is being stepped, and the acknowledgement replaces it.
  // REQUIRES: it is to be sent when this round's log write is durable.
  bool TryAcknowledge(const net::Envelope& response);
  // The row that is being stepped is accepted once this round's log write is durable.
  void Acknowledge() { acknowledgement_.AddToRun(present_id_, present_.rows.size() - 1); }
  void OnCommitted(StoreId by, const net::Run& run);
  void Tick();

 private:
  struct Frame {
    std::vector<net::Row> rows;
    uint64_t tick = 0;
    size_t told = 0;  // The commits of the rows before this one are.
  };

  void WatchRest(Frame& frame);

  FramedPeers* const peers_;
  std::vector<net::Envelope>* const after_durable_;
  uint64_t tick_ = 0;
  // By the sender and the id.
  absl::btree_map<std::pair<StoreId, uint64_t>, Frame> frames_;
  // The frame that is being received, whose last row is being stepped. It has no rows otherwise.
  Frame present_;
  uint64_t present_id_ = 0;
  net::FrameWriter acknowledgement_;
  VectorPool<net::Row> spare_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_FRAME_RECEIVER_H_
