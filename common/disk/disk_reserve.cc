#include "common/disk/disk_reserve.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/units.h"

namespace flotilla::disk {
namespace {

constexpr std::string_view kFile = "/RESERVE";

const char* Meaning(DiskLevel level) {
  switch (level) {
    case DiskLevel::kRoomy:
      return "writes are accepted again";
    case DiskLevel::kFull:
      return "writes that add data are refused; reads and deletions continue";
    case DiskLevel::kCritical:
      return "writes that add data are refused, and so are Raft entries of other leaders";
  }
  return "";
}

// At least, as disks go.
env::Duration TimeToWrite(uint64_t bytes) {
  constexpr uint64_t kMaxPerMilli = kMiB;
  return std::chrono::milliseconds(std::min(bytes, kGiB) / kMaxPerMilli);
}

}  // namespace

DiskReserve::DiskReserve(env::FileSystem* files, std::string dir, uint64_t reserve_bytes,
                         const env::Clock* clock, metrics::Registry* metrics)
    : files_(files),
      dir_(std::move(dir)),
      path_(dir_ + std::string(kFile)),
      reserve_(reserve_bytes),
      clock_(clock),
      level_gauge_(
          metrics->AddGauge("flotilla_disk_level",
                            "State of the data disk. 0: free space; 1: full, writes that add data "
                            "are refused; 2: critical, entries of other leaders are refused too")),
      available_gauge_(metrics->AddGauge("flotilla_disk_available_bytes",
                                         "Free bytes on the data disk, without the reserve")),
      capacity_gauge_(
          metrics->AddGauge("flotilla_disk_capacity_bytes", "Size of the data disk in bytes")) {
  // Only Allocate finds out whether a file holds its space.
  if (!files_->Remove(path_).ok()) held_ = files_->FileSize(path_).value_or(0);
  Look();
}

bool DiskReserve::RunOnce() {
  if (clock_->Now() >= next_look_) Look();
  return false;
}

void DiskReserve::Look() {
  const env::Instant now = clock_->Now();
  next_look_ = now + kInterval;
  const absl::StatusOr<env::DiskSpace> space = files_->Space(dir_);
  if (!space.ok()) {
    if (now < next_log_) return;
    next_log_ = now + kLogInterval;
    LOG_WARN("data disk: cannot read its free space: {}", space.status().ToString());
    return;
  }
  const uint64_t free_bytes = space->available + held_;
  capacity_ = space->capacity;
  available_ = free_bytes - std::min(free_bytes, reserve_);
  available_gauge_.Set(static_cast<double>(available()));
  capacity_gauge_.Set(static_cast<double>(capacity()));
  SetLevel(LevelAt(free_bytes), free_bytes);
  KeepFile(level() == DiskLevel::kRoomy);
  if (reserve_ > 0) {
    // The free space outside the file must not be used up between two checks.
    next_look_ = now + std::clamp(TimeToWrite(free_bytes - held_), kInterval / 100, kInterval);
  }
  // The file is released only when the disk is full, a second later: a quarter is free without
  // that.
  const uint64_t kept = reserve_ / 8 * (level() == DiskLevel::kRoomy ? 7 : 3);
  room_to_leave_ = free_bytes - std::min(free_bytes, kept);
}

DiskLevel DiskReserve::LevelAt(uint64_t free_bytes) const {
  const DiskLevel before = level();
  const uint64_t critical = reserve_ / (before == DiskLevel::kCritical ? 2 : 4);
  const uint64_t full = reserve_ + (before == DiskLevel::kRoomy ? 0 : reserve_ / 4);
  if (free_bytes < critical) return DiskLevel::kCritical;
  return free_bytes < full ? DiskLevel::kFull : DiskLevel::kRoomy;
}

void DiskReserve::SetLevel(DiskLevel level, uint64_t free_bytes) {
  const bool changed = level != level_.exchange(level);
  level_gauge_.Set(static_cast<double>(level));
  const bool repeats = level != DiskLevel::kRoomy && clock_->Now() >= next_log_;
  if (!changed && !repeats) return;
  next_log_ = clock_->Now() + kLogInterval;
  LOG_WARN("data disk {}: {} KiB free, including the reserve of {} KiB: {}", dir_,
           free_bytes / kKiB, reserve_ / kKiB, Meaning(level));
}

// A file of another size is of a start with another configuration.
void DiskReserve::KeepFile(bool wanted) {
  const uint64_t size = wanted ? reserve_ / 4 * 3 : 0;
  if (held_ == size) return;
  if (held_ > 0) {
    if (const absl::Status status = files_->Remove(path_); !status.ok()) {
      LOG_WARN("data disk: cannot release the reserve: {}", status.ToString());
      return;
    }
    held_ = 0;
  }
  if (size == 0) return;
  const absl::Status status = files_->Allocate(path_, size);
  if (status.ok()) {
    held_ = size;
    complained_ = false;
  } else if (!complained_) {
    complained_ = true;
    LOG_WARN("data disk: cannot allocate the reserve: {}", status.ToString());
  }
}

}  // namespace flotilla::disk
