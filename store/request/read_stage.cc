#include "store/request/read_stage.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "common/base/status_macros.h"
#include "common/errors/region_error.h"

namespace flotilla::store {
namespace {

constexpr uint64_t kBackoffMs = 50;
// What a read may do on a thread for which other requests wait.
constexpr engine::Budget kBriefRead{1024, UINT64_MAX};

std::string NameOf(ReadStage::Purpose purpose, int number) {
  if (purpose == ReadStage::Purpose::kPlans) return fmt::format("plans-{}", number);
  return purpose == ReadStage::Purpose::kPieces ? "pieces" : "read";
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
    RETURN_IF_ERROR(snapshot_->ShareGaps());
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

}  // namespace

void ReadRange(const engine::KvEngine* engine, ReadExecutor* executor, RangeRead read) {
  const env::Instant deadline = read.deadline;
  const bool is_heavy = read.is_heavy;
  ReadExecutor::Work done = std::move(read.done);
  auto job = std::make_unique<SnapshotJob>(engine, std::move(read));
  if (!is_heavy) {
    engine::Budget budget = kBriefRead;
    absl::Status status = job->Step(budget);
    job->Rewind();
    if (!engine::IsPaused(status)) return std::move(done)(std::move(status));
  }
  executor->Run(deadline, std::move(job), std::move(done));
}

class ReadStage::Replier final : public env::Stage {
 public:
  explicit Replier(env::Scheduler& scheduler) { inbox_.SetWaker(scheduler.Add(this)); }
  ~Replier() override { Replier::RunOnce(); }

  void Push(Work work) {
    is_busy_ = true;
    inbox_.PushCompletion(std::move(work));
  }
  // An answer is on its way here, and does not count as in flight yet.
  bool is_busy() const { return is_busy_.load(); }

  std::string_view name() const override { return "read-reply"; }
  bool RunOnce() override {
    std::vector<Work> taken;
    inbox_.TakeAll(taken);
    for (Work& work : taken) std::move(work)(absl::OkStatus());
    if (!taken.empty()) is_busy_ = false;
    return false;
  }

 private:
  env::Inbox<Work> inbox_{0};
  std::atomic<bool> is_busy_{false};
};

ReadStage::ReadStage(const env::Clock* clock, const rpc::InFlight* in_flight,
                     env::Duration slow_after, metrics::Registry* registry, Purpose purpose,
                     int number)
    : purpose_(purpose),
      name_(NameOf(purpose, number)),
      clock_(clock),
      in_flight_(in_flight),
      slow_(slow_after),
      inbox_(0),
      figures_(registry, [this](metrics::Samples& samples) {
        const auto waiting = static_cast<double>(waiting_.load(std::memory_order_relaxed));
        if (purpose_ == Purpose::kPieces) {
          return samples.AddGauge("flotilla_store_pieces_waiting",
                                  "Queued pieces of queries and backups", waiting);
        }
        samples.AddGauge("flotilla_store_reads_waiting", "Queued long reads", waiting);
        samples.AddHistogram("flotilla_store_read_wait_seconds", "Queueing time of long reads",
                             wait_seconds_);
      }) {}

ReadStage::~ReadStage() {
  TakeInbox();
  const absl::Status stopping = absl::UnavailableError("the store is stopping");
  for (auto& [deadline, read] : queue_) std::move(read.work)(stopping);
  for (std::deque<Read>* line : {&begun_, &long_, &large_}) {
    for (Read& read : *line) Finish(read, stopping);
  }
}

void ReadStage::AddStages(env::Scheduler& scheduler) {
  inbox_.SetWaker(scheduler.Add(this));
  if (purpose_ == Purpose::kReads) replier_ = std::make_unique<Replier>(scheduler);
}

void ReadStage::Run(env::Instant deadline, std::unique_ptr<RangeJob> job, Work work) {
  if (waiting_.fetch_add(1, std::memory_order_relaxed) >= kMaxWaiting) {
    waiting_.fetch_sub(1, std::memory_order_relaxed);
    std::move(work)(errors::ServerIsBusy("too many long reads are queued", kBackoffMs));
    return;
  }
  inbox_.PushCompletion({deadline, clock_->Now(), {}, std::move(job), std::move(work)});
}

bool ReadStage::RunOnce() {
  TakeInbox();
  EndExpired(long_);
  EndExpired(large_);
  if (MayLargeGoOn() && !TakeTurn(large_.front())) large_.pop_front();
  TurnFirstOf(long_);
  TurnFirstOf(begun_);
  if (begun_.size() < kMaxBegun) BeginNext();
  return !queue_.empty() || !begun_.empty() || !long_.empty() || MayLargeGoOn();
}

void ReadStage::EndExpired(std::deque<Read>& line) {
  if (line.empty()) return;
  const env::Instant now = clock_->Now();
  for (auto read = line.begin(); read != line.end();) {
    // Its turn ends it.
    read = read->deadline <= now && !TakeTurn(*read) ? line.erase(read) : read + 1;
  }
}

void ReadStage::TurnFirstOf(std::deque<Read>& line) {
  if (line.empty()) return;
  Read read = std::move(line.front());
  line.pop_front();
  if (TakeTurn(read)) Requeue(std::move(read), &line);
}

std::optional<env::Instant> ReadStage::next_deadline() const {
  if (large_.empty()) return std::nullopt;
  return clock_->Now() + std::chrono::milliseconds(2);
}

bool ReadStage::MayLargeGoOn() const {
  return !large_.empty() && (replier_ == nullptr || !replier_->is_busy()) &&
         in_flight_->HasRoomFor(large_.front().job->held_bytes());
}

void ReadStage::BeginNext() {
  while (!queue_.empty()) {
    Read read = std::move(queue_.extract(queue_.begin()).mapped());
    waiting_.fetch_sub(1, std::memory_order_relaxed);
    read.begun = clock_->Now();
    if (read.deadline <= read.begun) {
      std::move(read.work)(
          absl::DeadlineExceededError("the read's deadline passed while it was queued"));
      continue;
    }
    wait_seconds_.Observe(env::Seconds(read.begun - read.came));
    if (absl::Status room = in_flight_->CheckBytes(); !room.ok() || read.job == nullptr) {
      Finish(read, std::move(room));
    } else if (TakeTurn(read)) {
      Requeue(std::move(read), nullptr);
    }
    return;
  }
}

bool ReadStage::TakeTurn(Read& read) {
  ++read.turns;
  engine::Budget budget = kTurn;
  absl::Status status = clock_->Now() < read.deadline
                            ? read.job->Step(budget)
                            : absl::DeadlineExceededError("the read's deadline has passed");
  if (engine::IsPaused(status)) return true;
  Finish(read, std::move(status));
  return false;
}

void ReadStage::Requeue(Read read, const std::deque<Read>* from) {
  const bool is_large = read.job->held_bytes() > kLargeAnswerBytes;
  if (!is_large && read.turns < kShortTurns) return begun_.push_back(std::move(read));
  if (long_.size() + large_.size() >= kMaxLong) {
    return Finish(read, errors::ServerIsBusy("too many long reads are running", kBackoffMs));
  }
  if (is_large) return large_.push_back(std::move(read));
  const size_t place = from == &long_ ? std::min(kMaxLongRunning - 1, long_.size()) : long_.size();
  long_.insert(long_.begin() + static_cast<ptrdiff_t>(place), std::move(read));
}

void ReadStage::Finish(Read& read, absl::Status status) {
  const bool is_large = read.job != nullptr && read.job->held_bytes() > kLargeAnswerBytes;
  // The job points into the request, which ends with `work`.
  read.job.reset();
  if (is_large && status.ok() && replier_ != nullptr) {
    replier_->Push(std::move(read.work));
  } else {
    std::move(read.work)(std::move(status));
  }
  const env::Instant end = clock_->Now();
  if (!slow_.IsSlow(end - read.came)) [[likely]]
    return;
  slow_.Write(end, [&] {
    return fmt::format("a long read took {:.3f} s: {:.3f} s queued, {:.3f} s reading",
                       env::Seconds(end - read.came), env::Seconds(read.begun - read.came),
                       env::Seconds(end - read.begun));
  });
}

void ReadStage::TakeInbox() {
  inbox_.TakeAll(taken_);
  for (Read& read : taken_) queue_.emplace(read.deadline, std::move(read));
  taken_.clear();
}

}  // namespace flotilla::store
