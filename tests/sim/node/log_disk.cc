#include "tests/sim/node/log_disk.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <string_view>
#include <vector>

#include "common/base/check.h"
#include "common/raftlog/segment_format.h"

namespace flotilla::sim {
namespace {

constexpr char kLogDir[] = "log";

// The latest copy of an entry. Offsets are from the start of the file.
struct StoredEntry {
  std::string path;
  uint64_t sequence = 0;
  uint64_t frame_offset = 0;
  raftlog::EntryPlace place;
};
using StoredEntries = std::map<std::pair<RegionId, Index>, StoredEntry>;

void AddEntriesOf(const std::string& path, std::string_view data, uint64_t salt,
                  StoredEntries& entries) {
  uint64_t offset = 0;
  while (auto frame = raftlog::FrameReader::At(data.substr(offset), salt)) {
    raftlog::StoredChange change;
    while (frame->Next(change)) {
      for (size_t i = 0; i < change.entries.size(); ++i) {
        StoredEntry& entry = entries[{change.region_id, change.first + i}];
        if (entry.sequence > frame->head().sequence) continue;
        entry = {path, frame->head().sequence, offset, change.entries[i]};
        entry.place.offset += static_cast<uint32_t>(offset);
      }
    }
    offset = std::min<uint64_t>(offset + frame->size(), data.size());
  }
}

}  // namespace

LogDisk::LogDisk(uint64_t segment_bytes) {
  options_.segment_bytes = segment_bytes;
  options_.open = [this](const std::string& path) { return files_.OpenUpdatable(path); };
  options_.prepares_in_write = true;
  Open();
  CHECK_OK(status());
  options_.create = false;
}

void LogDisk::Close() {
  engine_ = absl::UnavailableError("the log is closed");
  FailNextSync(absl::OkStatus());
}

void LogDisk::Open() { engine_ = raftlog::SegmentLogEngine::Open(&files_, kLogDir, options_); }

void LogDisk::Crash(env::Random random) {
  Close();
  files_.CrashTorn(random);
  Open();
}

void LogDisk::CopyDurable(const LogDisk& other) {
  Close();
  files_.CopyDurable(other.files_);
  Open();
}

std::string LogDisk::Damage(env::Random& random) {
  if (!status().ok()) return "";
  const auto groups = engine().LoadAll();
  if (!groups.ok()) return "";
  StoredEntries entries;
  const std::vector<std::string> names = files_.List(kLogDir).value();
  for (const std::string& name : names) {
    const std::string path = fmt::format("{}/{}", kLogDir, name);
    AddEntriesOf(path, env::ReadFile(files_, path, kGiB).value(), options_.salt, entries);
  }
  std::erase_if(entries, [&](const auto& one) {
    const auto& [region, index] = one.first;
    const auto group = groups->find(region);
    // No format can tell damage in the last frame from a write that was torn.
    return one.second.sequence >= engine().DurablePosition() || group == groups->end() ||
           index <= group->second.truncated.index || index > group->second.last.index;
  });
  if (entries.empty()) return "";
  const auto& [id, entry] =
      *std::next(entries.begin(), static_cast<ptrdiff_t>(random.Uniform(entries.size())));
  const bool is_head = random.Chance(0.2);
  files_.Corrupt(entry.path, is_head
                                 ? entry.frame_offset + random.Uniform(raftlog::kFrameHeaderBytes)
                                 : entry.place.offset +
                                       random.Uniform(raftlog::kChecksumBytes + entry.place.bytes));
  return fmt::format("{}entry {} of region {}", is_head ? "the frame of " : "", id.second,
                     id.first);
}

}  // namespace flotilla::sim
