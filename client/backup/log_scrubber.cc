#include "client/backup/log_scrubber.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "client/backup/log_choice.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"

namespace flotilla::backup {

void LogScrubber::Add(SegmentName segment) {
  // An idle log writes so many in three days.
  constexpr size_t kMaxSegments = 100'000;
  if (!segments_.empty() && segments_.back().number + 1 != segment.number) {
    // A gap needs no reading, so it is judged first.
    next_ = segments_.size() - 1;
    writer_.reset();
  }
  segments_.push_back(std::move(segment));
  if (segments_.size() <= kMaxSegments) return;
  segments_.pop_front();
  if (next_ == 0) writer_.reset();
  next_ -= std::min<size_t>(next_, 1);
}

absl::Status LogScrubber::Step() {
  // The log waits meanwhile, and pays for the traffic.
  constexpr int kSegmentsOfStep = 8;
  constexpr uint64_t kBytesOfStep = kMiB;
  uint64_t bytes = 0;
  // The last segment waits, because only its successor shows which backups need it.
  for (int i = 0; i < kSegmentsOfStep && bytes < kBytesOfStep && next_ + 1 < segments_.size();
       ++i) {
    bytes += segments_[next_].bytes;
    RETURN_IF_ERROR(CheckNext());
  }
  if (next_ + 1 < segments_.size()) return absl::OkStatus();
  next_ = 0;
  writer_.reset();
  return absl::OkStatus();
}

absl::Status LogScrubber::CheckNext() {
  const SegmentName name = segments_[next_];
  const auto damaged = [&](uint64_t number, const char* how) {
    return Judge(archive_.Damaged(name.log, fmt::format("segment {} {}", number, how)), number + 1);
  };
  if (segments_[next_ + 1].number != name.number + 1) return damaged(name.number + 1, "is missing");
  const absl::StatusOr<Segment> segment = ReadSegment(archive_, name);
  if (absl::IsNotFound(segment.status())) return damaged(name.number, "is missing");
  if (absl::IsDataLoss(segment.status())) return Judge(segment.status(), name.number + 1);
  RETURN_IF_ERROR(segment.status());
  const v1::SegmentHeader& header = segment->header;
  if (header.writer_since() < name.number && writer_.value_or(header.writer()) != header.writer()) {
    return damaged(name.number - 1, "was overwritten by a second process");
  }
  writer_ = header.writer();
  ++next_;
  return absl::OkStatus();
}

absl::Status LogScrubber::Judge(const absl::Status& damage, uint64_t first) {
  absl::StatusOr<std::vector<Log>> logs = ListLogs(archive_);
  if (absl::IsNotFound(logs.status())) return damage;
  RETURN_IF_ERROR(logs.status());
  const auto log = std::ranges::find(*logs, segments_.front().log,
                                     [](const Log& one) { return one.last.log(); });
  if (log == logs->end()) return damage;
  std::erase_if(log->segments, [first](const SegmentName& one) { return one.number < first; });
  if (log->segments.empty()) return damage;
  // Retention deletes segments too, but none that the newest backup needs.
  ASSIGN_OR_RETURN(const uint64_t unbroken_since, UnbrokenSince(archive_, *log));
  ASSIGN_OR_RETURN(const Manifest base, FindBase(archive_, log->last, keyspace_, UINT64_MAX));
  if (base.summary.timestamp() < unbroken_since) return damage;
  while (segments_.size() > 1 && segments_.front().number < log->segments.front().number) {
    segments_.pop_front();
  }
  next_ = 0;
  writer_.reset();
  return absl::OkStatus();
}

}  // namespace flotilla::backup
