// Tells which ordinary messages a frame stands for, so that taps and filters need not know frames.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SUPPORT_FRAME_OPENER_H_
#define FLOTILLA_TESTS_SUPPORT_FRAME_OPENER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "common/net/frame.h"

namespace flotilla::testing {

class FrameOpener {
 public:
  // A committed row becomes an append without entries. REQUIRES: it has seen all earlier frames.
  std::vector<net::Envelope> Open(const net::Envelope& frame);

 private:
  // The leader's store and the frame's id.
  using Key = std::pair<StoreId, uint64_t>;
  static constexpr size_t kMaxFrames = 1 << 16;

  std::map<Key, std::vector<net::Row>> rows_;
  std::deque<Key> by_age_;
};

}  // namespace flotilla::testing

#endif  // FLOTILLA_TESTS_SUPPORT_FRAME_OPENER_H_
