#include "common/engine/scrubber.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/engine/rocks_kv_engine.h"

namespace flotilla::engine {
namespace {

constexpr std::string_view kProgressMagic = "flotilla-scrub 1\n";

}  // namespace

Scrubber::Scrubber(Parts parts)
    : parts_(std::move(parts)),
      read_bytes_(parts_.metrics->AddCounter("flotilla_scrub_read_bytes_total",
                                             "Bytes of tables and blob files read by the scrub")),
      passes_(parts_.metrics->AddCounter("flotilla_scrub_passes_total",
                                         "Completed scrubs of all tables and blob files")),
      failures_(parts_.metrics->AddCounter(
          "flotilla_scrub_failures_total",
          "Scrub steps retried because a file could not be opened or the position not be saved")),
      pending_bytes_(parts_.metrics->AddGauge("flotilla_scrub_pending_bytes",
                                              "Bytes that the running scrub still has to read")),
      next_(parts_.clock->Now() + Pause()),
      saved_(parts_.clock->Now()),
      source_(parts_.metrics, [this](metrics::Samples& samples) { Describe(samples); }) {
  Load();
}

env::Duration Scrubber::Pause() const { return std::min(kPause, *parts_.interval); }

uint64_t Scrubber::WallMillis() const { return static_cast<uint64_t>(parts_.clock->WallMillis()); }

std::string Scrubber::Path() const { return parts_.engine->db().GetName() + "/SCRUB"; }

void Scrubber::Load() {
  const absl::StatusOr<std::string> data = env::ReadFile(*parts_.files, Path(), kKiB);
  std::string_view body = data.ok() ? Unseal(kProgressMagic, *data).value_or("") : "";
  if (!GetBigEndian64(body, progress_.begun_ms) || !GetBigEndian64(body, progress_.finished_ms) ||
      !GetBigEndian64(body, progress_.next_file) || !GetBigEndian64(body, progress_.end_file)) {
    if (!absl::IsNotFound(data.status())) LOG_WARN("scrub: {} is unreadable, restarting", Path());
    progress_ = {.finished_ms = WallMillis()};
  }
  // A clock that was ahead must not hide an overdue scrub.
  progress_.finished_ms = std::min(progress_.finished_ms, WallMillis());
  finished_ms_ = progress_.finished_ms;
}

void Scrubber::Save() {
  std::string body;
  for (const uint64_t field :
       {progress_.begun_ms, progress_.finished_ms, progress_.next_file, progress_.end_file}) {
    PutBigEndian64(body, field);
  }
  saved_ = parts_.clock->Now();
  const absl::Status status =
      env::WriteFileAtomically(*parts_.files, Path(), Seal(kProgressMagic, body));
  if (status.ok()) return;
  failures_.Increment();
  LOG_WARN("scrub: could not save the position: {}", status.ToString());
}

// A pass that began in the future is repeated: the clock was wrong then, or is wrong now.
bool Scrubber::IsDue() const {
  const uint64_t now_ms = WallMillis();
  return now_ms < progress_.begun_ms ||
         now_ms - progress_.begun_ms >= static_cast<uint64_t>(env::Millis(*parts_.interval));
}

std::optional<env::Instant> Scrubber::next_deadline() const {
  if (stopped_ || *parts_.interval == env::Duration::zero()) return std::nullopt;
  return next_;
}

bool Scrubber::RunOnce() {
  if (!next_deadline().has_value() || parts_.clock->Now() < next_) return false;
  if (progress_.end_file == 0) {
    if (!IsDue()) {
      next_ = parts_.clock->Now() + Pause();
      return false;
    }
    progress_.begun_ms = WallMillis();
    progress_.end_file = UINT64_MAX;
    ListRemaining();
    progress_.end_file = remaining_.empty() ? 1 : remaining_.front().number + 1;
    Save();
  } else if (remaining_.empty()) {
    ListRemaining();
  }
  const absl::Status status = remaining_.empty() ? Finish() : VerifyNext();
  if (status.ok()) return true;
  next_ = parts_.clock->Now() + Pause();
  if (absl::IsUnavailable(status)) {
    failures_.Increment();
    LOG_WARN("scrub: a file could not be opened, retrying: {}", status.ToString());
  } else if (!absl::IsCancelled(status)) {
    Stop();
    env::StopForDisk(parts_.fail_stop, {status.code(), absl::StrCat("scrub: ", status.message())});
  }
  return false;
}

// This holds up writes for a time that grows with the number of files, so it is not done for each.
void Scrubber::ListRemaining() {
  remaining_.clear();
  for (int cf = 0; cf < kColumnFamilyCount; ++cf) {
    ListDataFiles(parts_.engine->db(), parts_.engine->handle(static_cast<ColumnFamily>(cf)),
                  remaining_);
  }
  std::erase_if(remaining_, [this](const DataFile& file) {
    return file.number < progress_.next_file || file.number >= progress_.end_file;
  });
  std::ranges::sort(remaining_, std::greater(), &DataFile::number);
  uint64_t bytes = 0;
  for (const DataFile& file : remaining_) bytes += file.size_bytes;
  pending_bytes_.Set(static_cast<double>(bytes));
}

absl::Status Scrubber::VerifyNext() {
  const DataFile file = remaining_.back();
  const absl::Status status = VerifyDataFile(parts_.engine->db(), file, [this](uint64_t bytes) {
    read_bytes_.Increment(static_cast<double>(bytes));
    if (parts_.on_read != nullptr) parts_.on_read(bytes);
    return !stopped_;
  });
  if (absl::IsNotFound(status)) {
    // Usually a compaction has replaced the file, and has verified what it read of it.
    ListRemaining();
    const bool is_needed = !remaining_.empty() && remaining_.back().number == file.number;
    return is_needed ? absl::DataLossError(status.message()) : absl::OkStatus();
  }
  RETURN_IF_ERROR(status);
  remaining_.pop_back();
  pending_bytes_.Decrement(static_cast<double>(file.size_bytes));
  progress_.next_file = file.number + 1;
  if (parts_.clock->Now() - saved_ >= Pause()) Save();
  return absl::OkStatus();
}

absl::Status Scrubber::Finish() {
  rocksdb::DB& db = parts_.engine->db();
  const absl::Status status = VerifyRecordFiles(db.GetEnv(), db.GetName());
  if (absl::IsDataLoss(status)) return status;
  if (!status.ok()) return absl::UnavailableError(status.message());
  progress_ = {.begun_ms = progress_.begun_ms, .finished_ms = WallMillis()};
  finished_ms_ = progress_.finished_ms;
  Save();
  passes_.Increment();
  LOG_INFO("scrub: completed, no damage found in {}", db.GetName());
  return absl::OkStatus();
}

void Scrubber::Describe(metrics::Samples& samples) const {
  const uint64_t finished_ms = finished_ms_;
  const uint64_t age_ms = std::max(WallMillis(), finished_ms) - finished_ms;
  samples.AddGauge("flotilla_scrub_age_seconds",
                   "Time since the last completed scrub, or since the first start if there is none",
                   static_cast<double>(age_ms) / 1000);
  samples.AddGauge("flotilla_scrub_interval_seconds", "Configured time between scrubs; 0: disabled",
                   env::Seconds(*parts_.interval));
}

}  // namespace flotilla::engine
