// A named feed is a GC barrier: its timestamp is the feed's position, and keeps the later changes.
#ifndef FLOTILLA_COMMON_BASE_FEED_NAME_H_
#define FLOTILLA_COMMON_BASE_FEED_NAME_H_

#include <string>
#include <string_view>

namespace flotilla {

inline constexpr std::string_view kFeedBarrierPrefix = "feed-";
// The target's cluster id follows in the name of a mirror's feed.
inline constexpr std::string_view kMirrorFeedPrefix = "mirror-";

inline std::string BarrierOfFeed(std::string_view name) {
  return std::string(kFeedBarrierPrefix).append(name);
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_FEED_NAME_H_
