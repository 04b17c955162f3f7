#include "client/sql/format.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/coding.h"

namespace flotilla::sql {
namespace {

constexpr uint64_t kHeadFormat = 1;
// Patches compare words, because a range costs a few bytes itself.
constexpr size_t kWordBytes = 8;

// A patch is a list of ranges, each with its distance from the previous one. False: it is
// malformed.
template <typename Visitor>
bool VisitRanges(std::string_view patch, Visitor visit) {
  for (uint64_t offset = 0; !patch.empty();) {
    uint64_t gap = 0;
    std::string_view bytes;
    if (!GetVarint64(patch, gap) || !GetLengthPrefixed(patch, bytes)) return false;
    if (gap > kPageBytes || offset + gap + bytes.size() > kPageBytes) return false;
    visit(offset + gap, bytes);
    offset += gap + bytes.size();
  }
  return true;
}

}  // namespace

Keys::Keys(std::string_view name) : prefix_(PrefixOfDatabase(name)) {}

std::string Keys::Record(uint64_t version) const {
  return fmt::format("{}log/{:016x}", prefix_, ~version);
}

std::string Keys::PagesOf(uint64_t generation) const {
  return fmt::format("{}page/{:016x}/", prefix_, generation);
}

std::string Keys::Page(uint64_t generation, uint64_t number) const {
  return fmt::format("{}{:08x}", PagesOf(generation), number);
}

Head Head::AfterCheckpoint(uint64_t next_id, uint64_t bytes) const {
  return {.version = version + 1,
          .id = next_id,
          .generation = exists() ? generation : next_id,
          .file_bytes = bytes,
          .checkpoint_version = version + 1,
          .checkpoint_id = next_id,
          .stored_pages = PagesOf(bytes)};
}

std::string EncodeHead(const Head& head) {
  std::string bytes;
  for (const uint64_t field : {kHeadFormat, head.version, head.id, head.generation, head.file_bytes,
                               head.checkpoint_version, head.checkpoint_id, head.stored_pages}) {
    PutVarint64(bytes, field);
  }
  return bytes;
}

absl::StatusOr<Head> DecodeHead(std::string_view bytes) {
  Head head;
  uint64_t format = 0;
  bool is_valid = GetVarint64(bytes, format);
  if (is_valid && format > kHeadFormat) {
    return absl::FailedPreconditionError(fmt::format(
        "its head has format {}, but this program reads only {}: a later release wrote it, or it "
        "was overwritten",
        format, kHeadFormat));
  }
  for (uint64_t* field : {&head.version, &head.id, &head.generation, &head.file_bytes,
                          &head.checkpoint_version, &head.checkpoint_id, &head.stored_pages}) {
    is_valid = is_valid && GetVarint64(bytes, *field);
  }
  if (!is_valid || format != kHeadFormat || !bytes.empty() || !head.exists() ||
      head.checkpoint_version > head.version || head.version == UINT64_MAX ||
      head.version - head.checkpoint_version > kMaxLogRecords ||
      head.file_bytes > kMaxPages * kPageBytes || head.stored_pages > PagesOf(head.file_bytes)) {
    return absl::DataLossError("its head is damaged");
  }
  return head;
}

std::string EncodeRecord(const Record& record) {
  std::string bytes;
  PutBigEndian64(bytes, record.id);
  PutBigEndian64(bytes, record.parent_id);
  uint64_t next = 0;
  for (const Record::Change& change : record.changes) {
    PutVarint64(bytes, change.page - next);
    PutLengthPrefixed(bytes, change.patch);
    next = change.page + 1;
  }
  return bytes;
}

absl::StatusOr<Record> DecodeRecord(std::string_view bytes) {
  Record record;
  bool is_valid = GetBigEndian64(bytes, record.id) && GetBigEndian64(bytes, record.parent_id);
  for (uint64_t next = 0; is_valid && !bytes.empty(); ++next) {
    uint64_t gap = 0;
    std::string_view patch;
    is_valid = GetVarint64(bytes, gap) && gap < kMaxPages - next &&
               GetLengthPrefixed(bytes, patch) && VisitRanges(patch, [](size_t, auto) {});
    next += gap;
    record.changes.push_back({next, std::string(patch)});
  }
  if (!is_valid) return absl::DataLossError("a record of its log is damaged");
  return record;
}

std::string MakePatch(std::string_view before, std::string_view after) {
  CHECK(before.size() == kPageBytes && after.size() == kPageBytes);
  const auto differs = [&](size_t at) {
    return std::memcmp(&before[at], &after[at], kWordBytes) != 0;
  };
  std::string patch;
  size_t covered = 0;
  for (size_t at = 0; at < kPageBytes; at += kWordBytes) {
    if (!differs(at)) continue;
    const size_t begin = at;
    while (at < kPageBytes && differs(at)) at += kWordBytes;
    PutVarint64(patch, begin - covered);
    PutLengthPrefixed(patch, after.substr(begin, at - begin));
    covered = at;
  }
  return patch;
}

void ApplyPatch(std::string_view patch, std::string& page) {
  CHECK(page.size() == kPageBytes);
  const bool is_valid = VisitRanges(patch, [&page](size_t offset, std::string_view bytes) {
    bytes.copy(page.data() + offset, bytes.size());
  });
  CHECK(is_valid);
}

}  // namespace flotilla::sql
