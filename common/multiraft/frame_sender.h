// Hibernated groups replicate by frames (common/net/frame.h), so that a write needs no message and
// no tick of its own.
//
//  1. The appends that one round has for a store are the rows of one frame.
//  2. The follower's store answers the rows that it has accepted with one acknowledgement, once
//  they
//     are durable. Each becomes an AppendResponse here. Other responses travel as usual.
//  3. After some dozen rows, or with the next tick, one notice tells that store which rows have
//     been committed and applied here.
//
// Frames add nothing to Raft: each row, acknowledged row and committed row says what an ordinary
// message would, and may be lost, late or doubled like one. A frame's id is never used again, also
// after a restart, so a run always means the rows that its author saw.
//
// A peer whose row does not pass these steps soon is watched: it gets ticks, as after an ordinary
// append, and finds out by itself what was lost (hibernation.h).
//
// Thread: the raft worker that owns it.
#ifndef FLOTILLA_COMMON_MULTIRAFT_FRAME_SENDER_H_
#define FLOTILLA_COMMON_MULTIRAFT_FRAME_SENDER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "common/base/vector_pool.h"
#include "common/env/random.h"
#include "common/net/frame.h"

namespace flotilla::multiraft {

// The peers of a raft worker, as frames need them. Unknown groups are ignored.
class FramedPeers {
 public:
  virtual ~FramedPeers() = default;
  // Whether the row's last entry is applied here.
  virtual bool HasApplied(const net::Row& row) = 0;
  // Likewise. If so, the peer counts its commit as told.
  virtual bool TryTellCommit(const net::Row& row) = 0;
  virtual void LearnCommit(const net::Row& row) = 0;
  virtual void OnAccepted(const net::Row& row, StoreId by) = 0;
  virtual void Watch(RegionId region_id) = 0;
  virtual void Prefetch(RegionId region_id, bool as_leader) = 0;
};

class FrameSender {
 public:
  // Followers apply so many rows at once, while these are still in the CPU's cache.
  static constexpr size_t kRowsOfNotice = 64;
  // After so many ticks, the peers of unfinished rows are watched.
  static constexpr uint64_t kPatienceTicks = 2;
  // A frame is forgotten after so many ticks, or beyond so many for its store.
  static constexpr uint64_t kMemoryTicks = 20;
  static constexpr size_t kMaxFrames = 4096;
  // A cached entry keeps its whole frame in the follower's memory.
  static constexpr size_t kMaxFrameBytes = 64 << 10;

  // What is to be sent is added to `out`. Both pointers must outlive the sender.
  FrameSender(StoreId self, int raft_workers, env::Random random, FramedPeers* peers,
              std::vector<net::Envelope>* out)
      : self_(self), workers_(raft_workers), random_(random), peers_(peers), out_(out) {}

  // False: the message is to be sent as it is. It will not overtake earlier rows.
  bool TryAdd(const net::Envelope& envelope);
  void Add(StoreId to, const net::Row& row, const net::RowBody& body);
  void EndRound();
  void OnAcknowledged(StoreId by, const net::Run& run);
  void Tick();

 private:
  struct Frame {
    std::vector<net::Row> rows;
    uint64_t tick = 0;
    size_t acknowledged = 0;  // The rows before this one are.
    bool is_watched = false;
  };
  struct Partner {
    // The last frame is being written unless `writer` is empty.
    std::deque<Frame> frames;
    net::FrameWriter writer;
    uint64_t first_id = 0;
    // The commits of so many of the frames have been told.
    size_t told = 0;
    size_t rows_since_notice = 0;
  };

  void Close(StoreId store, Partner& partner);
  void TellCommits(StoreId store, Partner& partner);
  void Watch(Frame& frame);
  void ForgetOld(Partner& partner);

  const StoreId self_;
  const uint64_t workers_;
  env::Random random_;
  FramedPeers* const peers_;
  std::vector<net::Envelope>* const out_;
  uint64_t tick_ = 0;
  std::map<StoreId, Partner> partners_;
  VectorPool<net::Row> spare_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_FRAME_SENDER_H_
