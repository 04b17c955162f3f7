// Reads ranges of any size in bounded memory, page by page.
//
//   ScanIterator rows(*client, PrefixRange("user/"));
//   while (rows.Next()) std::cout << rows->key << '\n';
//   if (!rows.status().ok()) ...
//
// Works upwards and downwards (ScanOptions::reverse), and in keyspaces that are partitioned by
// hash. A page is a consistent read of each region it touches. The scan as a whole is not atomic:
// writes made meanwhile are seen in the part that was not read yet. On a Snapshot or a
// Transaction all pages are of one snapshot.
#ifndef FLOTILLA_CLIENT_SCAN_ITERATOR_H_
#define FLOTILLA_CLIENT_SCAN_ITERATOR_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

// A RawClient, a Snapshot or a Transaction.
template <typename Source>
concept Scannable = requires(Source& source) {
  source.ScanAsync(Range(), ScanOptions(), RawClient::Callback<RawClient::Pairs>());
};

// The pages of a scan. Not thread-safe: one page is read at a time.
class ScanPager {
 public:
  using Pairs = RawClient::Pairs;

  // The size of a page when ScanOptions::max_bytes is not set.
  static constexpr uint64_t kPageBytes = 1 << 20;

  // `client` must outlive the pager. In `options`, `limit` is the number of rows in all pages
  // together, `timeout` the time for one page, and `max_bytes` the size of a page.
  template <Scannable Source>
  ScanPager(Source& client, Range range, ScanOptions options = {})
      : scan_(
            [&client](const Range& rest, const ScanOptions& next, RawClient::Callback<Pairs> done) {
              client.ScanAsync(rest, next, std::move(done));
            }),
        place_(std::make_shared<Place>(std::move(range), options)) {
    if constexpr (requires { client.core(); }) raw_ = client.core();
    if constexpr (requires { client.handle(); }) snapshot_ = client.handle();
  }
  ScanPager(ScanPager&&) = default;
  ScanPager& operator=(ScanPager&&) = default;

  // The next rows, at least one; none at the end. After a failure the same page can be read again.
  absl::StatusOr<Pairs> NextPage() {
    if (internal::IsOwnThread(snapshot_)) return internal::BlockingInCallback();
    return internal::WaitFor<absl::StatusOr<Pairs>>(
        raw_, [this](auto done) { NextPageAsync(std::move(done)); });
  }
  // The pager may be destroyed before `callback` is called.
  void NextPageAsync(RawClient::Callback<Pairs> callback) {
    if (place_->is_at_end) return std::move(callback)(Pairs());
    const ScanOptions options = place_->NextOptions();
    scan_(place_->rest, options,
          [place = place_, asked = options.limit,
           callback = std::move(callback)](absl::StatusOr<Pairs> page) mutable {
            if (page.ok()) place->Advance(*page, asked);
            std::move(callback)(std::move(page));
          });
  }

 private:
  // Nothing is known of the rows at first, and a few small ones must not make the next page huge.
  static constexpr uint64_t kFirstRows = 64;
  static constexpr uint64_t kMaxGrowth = 8;
  static constexpr uint64_t kMaxRows = 4096;

  // How far the scan has come. The answer to a request keeps it alive.
  struct Place {
    Place(Range range, const ScanOptions& scan_options)
        : rest(std::move(range)), options(scan_options), rows_left(scan_options.limit) {
      if (options.max_bytes == 0) options.max_bytes = kPageBytes;
    }

    ScanOptions NextOptions() const {
      ScanOptions next = options;
      next.limit = options.limit > 0 ? std::min(page_rows, rows_left) : page_rows;
      return next;
    }
    void Advance(const Pairs& page, uint64_t asked) {
      uint64_t bytes = 0;
      for (const KeyValue& row : page) bytes += row.key.size() + row.value.size();
      rows_left -= std::min<uint64_t>(rows_left, page.size());
      const bool is_full = page.size() >= asked || bytes >= options.max_bytes;
      is_at_end = !is_full || (options.limit > 0 && rows_left == 0);
      if (is_at_end) return;
      if (options.reverse) {
        rest.end = page.back().key;
        is_at_end = rest.end <= rest.start;
      } else {
        rest.start = page.back().key + '\0';
        is_at_end = !rest.end.empty() && rest.start >= rest.end;
      }
      const uint64_t fitting = options.max_bytes * page.size() / std::max<uint64_t>(bytes, 1);
      page_rows = std::clamp<uint64_t>(fitting, 1, std::min(kMaxRows, page.size() * kMaxGrowth));
    }

    Range rest;  // What was not read yet.
    ScanOptions options;
    uint64_t rows_left;  // With a limit.
    uint64_t page_rows = kFirstRows;
    bool is_at_end = false;
  };

  std::function<void(const Range&, const ScanOptions&, RawClient::Callback<Pairs>)> scan_;
  std::shared_ptr<Place> place_;
  const boundary::RawCore* raw_ = nullptr;
  const boundary::TxnHandle* snapshot_ = nullptr;
};

// The rows of a scan. Not thread-safe.
class ScanIterator {
 public:
  // As of ScanPager.
  template <Scannable Source>
  ScanIterator(Source& client, Range range, ScanOptions options = {})
      : pager_(client, std::move(range), options) {}

  // Moves to the next row, which may wait for a page. False at the end and after a failure:
  // status() tells which. After a failure another call tries again and misses nothing.
  bool Next() {
    if (next_ == page_.size()) {
      absl::StatusOr<RawClient::Pairs> page = pager_.NextPage();
      status_ = page.status();
      if (!page.ok()) return false;
      page_ = *std::move(page);
      next_ = 0;
      if (page_.empty()) return false;
    }
    ++next_;
    return true;
  }

  // The current row, until Next is called. REQUIRES: Next returned true.
  const KeyValue& operator*() const { return page_[next_ - 1]; }
  const KeyValue* operator->() const { return &page_[next_ - 1]; }

  // OK unless the latest Next failed.
  const absl::Status& status() const { return status_; }

 private:
  ScanPager pager_;
  RawClient::Pairs page_;
  size_t next_ = 0;  // Rows of page_ that were returned.
  absl::Status status_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SCAN_ITERATOR_H_
