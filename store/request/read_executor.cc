#include "store/request/read_executor.h"

#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/engine/read_attempt.h"

namespace flotilla::store {
namespace {

using engine::ReadAttempt;

// What a read may do on a thread for which other requests wait. Copying a MiB takes up to a
// millisecond.
constexpr uint64_t kBriefBytes = kMiB;
constexpr engine::Budget kBriefRead{1024, kBriefBytes};
// Values of this size are read even without room: their request has taken about as much.
constexpr uint64_t kSmallBytes = 4 * kKiB;

uint64_t Allowance(const rpc::InFlight* room, uint64_t max_bytes) {
  if (room == nullptr) return UINT64_MAX;
  return std::clamp<uint64_t>(room->free_bytes(), kSmallBytes, max_bytes);
}

// Takes the snapshot at the first step, so that a read in the queue holds nothing.
class SnapshotJob final : public RangeJob {
 public:
  SnapshotJob(const engine::KvEngine* engine, RangeRead read)
      : engine_(engine), read_(std::move(read)) {}

  absl::Status Step(engine::Budget& budget) override {
    if (job_ == nullptr) {
      ASSIGN_OR_RETURN(snapshot_, RegionSnapshot::Take(engine_, read_.permit));
      ASSIGN_OR_RETURN(job_, read_.open(*snapshot_));
    }
    absl::Status status = job_->Step(budget);
    if (!ReadAttempt::HasFailed()) RETURN_IF_ERROR(snapshot_->ShareGaps());
    return status;
  }
  uint64_t held_bytes() const override { return job_ == nullptr ? 0 : job_->held_bytes(); }

  void Rewind() {
    job_.reset();
    snapshot_.reset();
  }

 private:
  const engine::KvEngine* const engine_;
  RangeRead read_;
  std::optional<RegionSnapshot> snapshot_;
  std::unique_ptr<RangeJob> job_;
};

// The first step only starts the disk's read, and other reads have their turns meanwhile. A fast
// disk has then answered, so one thread overlaps many reads without sleeping for each.
//
// If the values exceed the allowance, the job counts as large. Its next step then comes when the
// executor has room for a large answer.
class KeysJob final : public RangeJob {
 public:
  KeysJob(const rpc::InFlight* room, ReadAttempt::Reach first_reach,
          absl::AnyInvocable<absl::Status()> read)
      : room_(room), read_(std::move(read)), reach_(first_reach) {}

  absl::Status Step(engine::Budget& budget) override {
    if (is_large_) return read_();
    const ReadAttempt attempt(std::exchange(reach_, ReadAttempt::Reach::kDisk),
                              Allowance(room_, 2 * kLargeAnswerBytes));
    absl::Status status = read_();
    budget.Spend(0, attempt.spent_bytes());
    is_large_ = attempt.has_failed() && !attempt.has_missed();
    return attempt.has_failed() ? engine::Paused() : status;
  }
  uint64_t held_bytes() const override { return is_large_ ? 2 * kLargeAnswerBytes : 0; }

 private:
  const rpc::InFlight* const room_;
  absl::AnyInvocable<absl::Status()> read_;
  ReadAttempt::Reach reach_;
  bool is_large_ = false;
};

std::optional<absl::Status> TryBriefly(SnapshotJob& job) {
  const ReadAttempt attempt(ReadAttempt::Reach::kMemory);
  engine::Budget budget = kBriefRead;
  absl::Status status = job.Step(budget);
  job.Rewind();
  if (attempt.has_failed() || engine::IsPaused(status)) return std::nullopt;
  return status;
}

}  // namespace

void ReadRange(const engine::KvEngine* engine, ReadExecutor* executor, RangeRead read) {
  const ReadOrder order = read.order;
  const bool is_heavy = read.is_heavy;
  ReadExecutor::Work done = std::move(read.done);
  auto job = std::make_unique<SnapshotJob>(engine, std::move(read));
  if (!is_heavy) {
    if (auto status = TryBriefly(*job)) return std::move(done)(*std::move(status));
  }
  executor->Run(order, std::move(job), std::move(done));
}

std::optional<absl::Status> TryReadKeys(const rpc::InFlight* room,
                                        absl::FunctionRef<absl::Status()> read) {
  const ReadAttempt attempt(ReadAttempt::Reach::kMemory, Allowance(room, kBriefBytes));
  absl::Status status = read();
  if (attempt.has_failed()) [[unlikely]]
    return std::nullopt;
  return status;
}

std::unique_ptr<RangeJob> ReadKeys(const rpc::InFlight* room, bool is_heavy,
                                   absl::AnyInvocable<absl::Status()> read) {
  return std::make_unique<KeysJob>(
      room, is_heavy ? ReadAttempt::Reach::kDisk : ReadAttempt::Reach::kPageCache, std::move(read));
}

}  // namespace flotilla::store
