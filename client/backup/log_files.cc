#include "client/backup/log_files.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"

namespace flotilla::backup {
namespace {

constexpr std::string_view kLogPrefix = "log-";

// Two processes that continue a log choose the same name, so that only one succeeds.
std::string PathOf(const SegmentName& name) {
  return fmt::format("{}/{:010}-{}.changes", name.log, name.number, name.after);
}

absl::StatusOr<std::string> Fetch(const Archive& archive, const SegmentName& name) {
  return archive.location().Get(PathOf(name), kGiB);
}

absl::Status Unpack(const Archive& archive, const SegmentName& name, std::string_view bytes,
                    v1::SegmentHeader& header, v1::SegmentBody* body) {
  const std::string path = PathOf(name);
  absl::Status status = DecodeSegment(bytes, std::nullopt, header, nullptr);
  if (status.ok()) RETURN_IF_ERROR(CheckFormat(name.log, header.format()));
  if (status.ok() && PathOf({header.log(), header.number(), header.after()}) != path) {
    status = absl::DataLossError("it is not the segment of this name");
  }
  if (status.ok() && body != nullptr) {
    RETURN_IF_ERROR(archive.CheckKey(name.log, header.key_id()));
    status = DecodeSegment(bytes, archive.cipher(), header, body);
  }
  return status.ok() ? status : archive.Damaged(path, FromAbsl(status.message()));
}

absl::Status LoadSegment(const Archive& archive, const SegmentName& name, v1::SegmentHeader& header,
                         v1::SegmentBody* body) {
  ASSIGN_OR_RETURN(const std::string bytes, Fetch(archive, name));
  return Unpack(archive, name, bytes, header, body);
}

// Loads the header of the first segment from `index` on that is not damaged.
absl::Status LoadNextIntact(const Archive& archive, const Log& log, size_t index,
                            v1::SegmentHeader& header) {
  while (true) {
    absl::Status status = LoadSegment(archive, log.segments[index], header, nullptr);
    if (!absl::IsDataLoss(status) || ++index == log.segments.size()) return status;
  }
}

// The first of the segments before `end` that are fetched together. Those from before the backup
// are rarely needed, so they go alone.
size_t StartOfBatch(const Log& log, size_t end, uint64_t backup_timestamp) {
  constexpr uint64_t kBatchBytes = 64 * kMiB;
  size_t start = end - 1;
  for (uint64_t bytes = log.segments[start].bytes; start > 0 && end - start < kSegmentsAtOnce &&
                                                   bytes < kBatchBytes &&
                                                   log.segments[start].after > backup_timestamp;) {
    bytes += log.segments[--start].bytes;
  }
  return start;
}

v1::Gap GapOf(uint64_t first, uint64_t last) {
  v1::Gap gap;
  gap.set_first(first);
  gap.set_last(last);
  return gap;
}

// Sorts the gaps, and joins those that touch.
std::vector<v1::Gap> JoinGaps(std::vector<v1::Gap> gaps) {
  std::ranges::sort(gaps, {}, &v1::Gap::first);
  std::vector<v1::Gap> joined;
  for (const v1::Gap& gap : gaps) {
    if (joined.empty() || joined.back().last() + 1 < gap.first()) joined.push_back(gap);
    joined.back().set_last(std::max(joined.back().last(), gap.last()));
  }
  return joined;
}

}  // namespace

std::string NewLogName(int64_t wall_ms, uint64_t random) {
  return std::string(kLogPrefix) + NewBackupId(wall_ms, random);
}

std::string EncodeSegment(const Segment& segment, const std::optional<Cipher>& cipher) {
  const std::string header = segment.header.SerializeAsString();
  const std::string body = Compress(segment.body.SerializeAsString());
  std::string bytes;
  PutLengthPrefixed(bytes, header);
  bytes += cipher ? cipher->Encrypt(body, header) : body;
  PutBigEndian64(bytes, Xxh3(bytes));
  return bytes;
}

absl::Status DecodeSegment(std::string_view bytes, const std::optional<Cipher>& cipher,
                           v1::SegmentHeader& header, v1::SegmentBody* body) {
  std::string_view tail = bytes.substr(bytes.size() - std::min(bytes.size(), sizeof(uint64_t)));
  bytes.remove_suffix(tail.size());
  uint64_t checksum = 0;
  if (!GetBigEndian64(tail, checksum) || checksum != Xxh3(bytes)) {
    return absl::DataLossError("its checksum is wrong");
  }
  std::string_view head;
  if (!GetLengthPrefixed(bytes, head) || !header.ParseFromString(std::string(head))) {
    return absl::DataLossError("its header is malformed");
  }
  if (body == nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::string frame, cipher
                                                ? cipher->Decrypt(bytes, head)
                                                : absl::StatusOr<std::string>(std::string(bytes)));
  ASSIGN_OR_RETURN(const std::string plain, Decompress(frame));
  return body->ParseFromString(plain) ? absl::OkStatus()
                                      : absl::DataLossError("its changes are malformed");
}

absl::Status WriteSegment(const Archive& archive, const v1::SegmentHeader& header,
                          std::string_view encoded) {
  return archive.location().Put(PathOf({header.log(), header.number(), header.after()}), encoded,
                                Location::IfExists::kFail);
}

absl::StatusOr<Segment> ReadSegment(const Archive& archive, const SegmentName& name) {
  Segment segment;
  RETURN_IF_ERROR(LoadSegment(archive, name, segment.header, &segment.body));
  return segment;
}

absl::StatusOr<std::vector<Log>> ListLogs(const Archive& archive,
                                          std::vector<UnreadableLog>* unreadable) {
  ASSIGN_OR_RETURN(std::vector<std::string> folders, archive.location().Folders());
  std::ranges::sort(folders);
  std::vector<Log> logs;
  for (const std::string& folder : folders) {
    if (!folder.starts_with(kLogPrefix) || folder.size() != NewLogName(0, 0).size()) continue;
    ASSIGN_OR_RETURN(const Location::Sizes files, archive.location().FilesIn(folder));
    Log log;
    for (const auto& [file, size] : files) {
      const std::vector<absl::string_view> parts = absl::StrSplit(file, absl::ByAnyChar("-."));
      SegmentName name{.log = folder, .bytes = size};
      if (parts.size() == 3 && absl::SimpleAtoi(parts[0], &name.number) &&
          absl::SimpleAtoi(parts[1], &name.after) && PathOf(name).ends_with('/' + file)) {
        log.segments.push_back(std::move(name));
      }
    }
    if (log.segments.empty()) continue;
    const SegmentName last = log.segments.back();
    for (; !log.segments.empty(); log.segments.pop_back()) {
      const absl::Status status = LoadSegment(archive, log.segments.back(), log.last, nullptr);
      if (status.ok()) break;
      if (!absl::IsDataLoss(status)) return status;
      log.damage = status;
    }
    if (!log.segments.empty()) {
      logs.push_back(std::move(log));
    } else if (unreadable != nullptr) {
      unreadable->push_back({last, log.damage});
    }
  }
  return logs;
}

absl::StatusOr<uint64_t> UnbrokenSince(const Archive& archive, const Log& log) {
  size_t first = log.segments.size() - 1;
  while (first > 0 && log.segments[first - 1].number + 1 == log.segments[first].number) --first;
  if (log.segments[first].number == 0) return 0;
  v1::SegmentHeader header;
  RETURN_IF_ERROR(LoadNextIntact(archive, log, first, header));
  return header.newest();
}

StatusTask VisitSegments(Runtime& runtime, const Archive& archive, const Log& log,
                         uint64_t backup_timestamp, uint64_t until,
                         const std::function<absl::Status(Segment&)>& visit) {
  // What the next segment that is read must reach, and its number and writer if they are known.
  uint64_t reach = until;
  std::optional<uint64_t> number, writer;
  const auto missing = [&] {
    return archive.Damaged(log.last.log(),
                           fmt::format("the segment that reaches timestamp {} is missing", reach));
  };
  // Returns false if no earlier segment is needed.
  const auto take = [&](const SegmentName& name,
                        const absl::StatusOr<std::string>& bytes) -> absl::StatusOr<bool> {
    RETURN_IF_ERROR(bytes.status());
    Segment segment;
    RETURN_IF_ERROR(Unpack(archive, name, *bytes, segment.header, &segment.body));
    const v1::SegmentHeader header = segment.header;
    if (header.resolved() < reach || header.number() != number.value_or(header.number())) {
      return missing();
    }
    if (header.writer() != writer.value_or(header.writer())) {
      return archive.Damaged(PathOf(name), "a second process has overwritten it");
    }
    if (header.newest() <= backup_timestamp) return false;
    RETURN_IF_ERROR(visit(segment));
    reach = header.after();
    number = header.number() - 1;
    writer.reset();
    if (header.writer_since() < header.number()) writer = header.writer();
    return header.number() > 0;
  };
  const auto is_before = [until](const SegmentName& one) { return one.after < until; };
  for (size_t end = std::ranges::partition_point(log.segments, is_before) - log.segments.begin();
       end > 0;) {
    const size_t start = StartOfBatch(log, end, backup_timestamp);
    std::vector<absl::StatusOr<std::string>> files(end - start);
    const std::function<StatusTask(size_t)> fetch = [&](size_t i) -> StatusTask {
      files[i] = co_await runtime.Offload([&] { return Fetch(archive, log.segments[start + i]); });
      co_return absl::OkStatus();
    };
    CO_RETURN_IF_ERROR(co_await runtime.ForEach(files.size(), kSegmentsAtOnce, fetch));
    for (; end > start; --end) {
      CO_ASSIGN_OR_RETURN(const bool needs_more, co_await runtime.Offload([&] {
        return take(log.segments[end - 1], files[end - 1 - start]);
      }));
      if (!needs_more) co_return absl::OkStatus();
    }
  }
  co_return missing();
}

void RecordGap(const feed::v1::Event& event, v1::SegmentHeader& header) {
  if (event.until() <= event.timestamp()) return;
  *header.add_gaps() = GapOf(event.timestamp(), event.until() - 1);
  const std::vector<v1::Gap> joined = JoinGaps({header.gaps().begin(), header.gaps().end()});
  header.mutable_gaps()->Assign(joined.begin(), joined.end());
}

void AdvanceHeader(v1::SegmentHeader& header) {
  if (!header.gaps().empty()) header.set_previous_with_gaps(header.number());
  if (header.gaps_since() == 0) header.set_gaps_since(header.newest());
  header.clear_gaps();
  header.set_number(header.number() + 1);
  header.set_after(header.resolved());
}

absl::StatusOr<Gaps> ListGaps(const Archive& archive, const Log& log) {
  // They are fetched one after the other.
  constexpr int kMaxSegmentsWithGaps = 100;
  Gaps gaps;
  v1::SegmentHeader header = log.last;
  gaps.unknown_until = header.gaps_since() == 0 ? header.resolved() : header.gaps_since();
  for (int count = 1;; ++count) {
    gaps.erased.insert(gaps.erased.end(), header.gaps().begin(), header.gaps().end());
    const uint64_t number = header.previous_with_gaps();
    if (!header.has_previous_with_gaps() || number < log.segments.front().number) break;
    if (count == kMaxSegmentsWithGaps) {
      gaps.unknown_until = header.after();
      break;
    }
    // No backup can be continued across a missing segment, so the gaps before it do not matter.
    const auto previous = std::ranges::lower_bound(log.segments, number, {}, &SegmentName::number);
    if (previous == log.segments.end() || previous->number != number) break;
    RETURN_IF_ERROR(LoadSegment(archive, *previous, header, nullptr));
  }
  gaps.erased = JoinGaps(std::move(gaps.erased));
  for (size_t i = 1; i < log.segments.size(); ++i) {
    if (log.segments[i - 1].number + 1 == log.segments[i].number) continue;
    RETURN_IF_ERROR(LoadSegment(archive, log.segments[i - 1], header, nullptr));
    const uint64_t first = header.resolved() + 1;
    gaps.missing.push_back(GapOf(first, std::max(first, log.segments[i].after)));
  }
  return gaps;
}

absl::Status PruneLog(const Archive& archive, const Log& log, uint64_t oldest) {
  // The last segment that is not needed stays, because a restore reads back until it finds one, and
  // the log may continue from it.
  size_t kept = 0;
  for (size_t needed = log.segments.size(); kept + 1 < needed;) {
    const size_t middle = (kept + needed) / 2;
    // A damaged segment has no newer change than the next intact one.
    v1::SegmentHeader header;
    RETURN_IF_ERROR(LoadNextIntact(archive, log, middle, header));
    (header.newest() > oldest ? needed : kept) = middle;
  }
  for (size_t i = 0; i < kept; ++i) {
    RETURN_IF_ERROR(archive.location().Delete(PathOf(log.segments[i])));
  }
  return absl::OkStatus();
}

absl::Status PruneLogs(const Archive& archive) {
  ASSIGN_OR_RETURN(const std::vector<Log> logs, ListLogs(archive));
  ASSIGN_OR_RETURN(const std::vector<Listed> backups, archive.List());
  for (const Log& log : logs) {
    uint64_t oldest = UINT64_MAX;
    for (const Listed& backup : backups) {
      // It may need anything.
      if (!backup.summary.ok() && !absl::IsNotFound(backup.summary.status()))
        return absl::OkStatus();
      if (backup.summary.ok() && backup.summary->cluster_id() == log.last.cluster_id()) {
        oldest = std::min(oldest, backup.summary->timestamp());
      }
    }
    if (oldest != UINT64_MAX) RETURN_IF_ERROR(PruneLog(archive, log, oldest));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::backup
