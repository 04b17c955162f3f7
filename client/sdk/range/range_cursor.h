// The place of one operation that reads a range in order, page after page and region after region,
// up or down. Unlike a RangeStream it asks for nothing ahead, so a short scan costs one request.
//
// A page ends at the border of the route under which the store accepted the request. If the region
// had changed meanwhile, the store would have refused the epoch.
#ifndef FLOTILLA_CLIENT_SDK_RANGE_RANGE_CURSOR_H_
#define FLOTILLA_CLIENT_SDK_RANGE_RANGE_CURSOR_H_

#include <cstddef>
#include <string>
#include <utility>

#include "client/sdk/locator.h"
#include "common/base/key_range.h"

namespace flotilla::client {

class RangeCursor {
 public:
  struct Options {
    bool reverse = false;
    // The operation may not need all regions, so fewer routes are loaded ahead.
    bool has_limit = false;
  };

  // `range` is of request keys, and not empty.
  RangeCursor(KeyRange range, Options options) : rest_(std::move(range)), options_(options) {}

  Locator::Position position() const {
    if (options_.reverse) return {rest_.end, /*before=*/true};
    return {rest_.start};
  }
  Locator::Reach reach() const {
    constexpr size_t kRegionsAhead = 4;
    if (options_.reverse) return {};
    // With a limit the next region may be the last that it needs. After many that were of no use
    // there will be more of them.
    return {options_.has_limit ? 1 + kRegionsAhead * regions_read_ : Locator::kAllRegions,
            rest_.end};
  }

  // The keys that the latest request covers.
  const KeyRange& page() const { return page_; }
  // Makes the page what remains in `region`, and sets the bounds of `request` to it.
  template <typename Request>
  void Fit(const CachedRegion& region, Request& request) {
    page_ = Intersection(rest_, region.range());
    is_page_cut_ = false;
    // A reverse scan's start is its exclusive upper bound.
    request.set_start_key(options_.reverse ? page_.end : page_.start);
    request.set_end_key(options_.reverse ? page_.start : page_.end);
  }
  // The response was full, so the page is complete only up to its last key.
  void EndPageWith(const std::string& key) {
    is_page_cut_ = true;
    if (options_.reverse) {
      page_.start = key;
    } else {
      page_.end = key + '\0';
    }
  }
  // Moves past the page. Returns true if nothing is left.
  bool Advance() {
    regions_read_ += !is_page_cut_;
    if (options_.reverse) {
      rest_.end = page_.start;
      return rest_.end <= rest_.start;
    }
    rest_.start = page_.end;
    return page_.end.empty() || rest_.IsEmpty();
  }

 private:
  KeyRange rest_;
  const Options options_;
  KeyRange page_;
  bool is_page_cut_ = false;
  size_t regions_read_ = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RANGE_RANGE_CURSOR_H_
