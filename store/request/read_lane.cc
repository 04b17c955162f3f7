#include "store/request/read_lane.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/fair_shares.h"
#include "common/base/status_macros.h"
#include "common/engine/read_attempt.h"
#include "common/errors/region_error.h"

namespace flotilla::store {
namespace {

constexpr uint64_t kBackoffMs = 50;
// Gathered answers do not count as in flight yet.
constexpr uint64_t kSmallAnswerBytes = 32 << 10;
// While a large answer waits for room.
constexpr env::Duration kLookInterval = std::chrono::milliseconds(2);

absl::Status Stopping() { return absl::UnavailableError("the store is stopping"); }

void WakeIfAny(env::Waker* waker) {
  if (waker != nullptr) waker->Wake();
}

}  // namespace

class ReadLane::Worker final : public env::Stage, public engine::DiskWait::Listener {
 public:
  enum class State { kIdle, kSearching, kComputing, kOnDisk, kInLargeTurn };

  Worker(ReadLane* lane, int number)
      : lane_(lane), name_(fmt::format("{}-{}", lane->options_.name, number)) {
    if (lane->options_.are_clients_well != nullptr) pauses.emplace(lane->options_.are_clients_well);
  }

  std::string_view name() const override { return name_; }
  bool in_background() const override { return lane_->options_.in_background; }
  bool RunOnce() override { return pauses ? lane_->RunPacedTurn(*this) : lane_->RunTurn(*this); }
  std::optional<env::Instant> next_deadline() const override { return lane_->NextLook(*this); }
  void OnWaitBegun(bool is_large) override { lane_->OnWaitBegun(*this, is_large); }
  void OnWaitEnded() override { lane_->OnWaitEnded(*this); }

  env::Waker* waker = nullptr;
  std::optional<DutyCycle> pauses;
  // The lane's mutex guards these two.
  State state = State::kIdle;
  bool has_large_value = false;

 private:
  ReadLane* const lane_;
  const std::string name_;
};

ReadLane::ReadLane(const env::Clock* clock, const rpc::InFlight* in_flight, Options options)
    : options_(std::move(options)), clock_(clock), in_flight_(in_flight), queue_(in_flight) {
  for (int i = 0; i < options_.threads; ++i) {
    idle_.insert(idle_.begin(), workers_.emplace_back(std::make_unique<Worker>(this, i)).get());
  }
}

ReadLane::~ReadLane() { Stop(); }

void ReadLane::AddStages(env::Scheduler& scheduler) {
  for (const auto& worker : workers_) worker->waker = scheduler.Add(worker.get());
}

void ReadLane::Stop() {
  SendGathered();
  std::vector<Read> unfinished;
  {
    MutexLock lock(mutex_);
    is_stopped_ = true;
    unfinished = queue_.TakeAll();
  }
  for (Read& read : unfinished) {
    read.job.reset();
    std::move(read.work)(Stopping());
  }
}

void ReadLane::Run(ReadOrder order, std::unique_ptr<RangeJob> job, Work work) {
  const env::Instant now = clock_->Now();
  EndStage(order.ticket, Ticket::kHandler, now);
  Read read{order.deadline, now, order.ticket, std::move(job), std::move(work)};
  absl::Status refusal;
  env::Waker* waker = nullptr;
  {
    MutexLock lock(mutex_);
    if (is_stopped_) {
      refusal = Stopping();
    } else if (!FairShares::Allows(kMaxWaiting, queue_.NewReadsOf(FlowOf(read.ticket)),
                                   queue_.new_reads())) {
      refusal = errors::ServerIsBusy("too many reads are queued", kBackoffMs);
    } else {
      ++load_.unfinished;
      queue_.Add(std::exchange(read, {}));
      waker = Summon();
    }
  }
  refusal.ok() ? WakeIfAny(waker) : Finish(read, std::move(refusal));
}

ReadLane::Load ReadLane::load() const {
  MutexLock lock(mutex_);
  return {queue_.new_reads(), load_.unfinished, load_.on_disk, load_.turns, load_.disk_reads};
}

ReadQueue::Cores ReadLane::FreeCores() const {
  return {busy_.computing < options_.cores,
          busy_.in_large_turns < std::min(options_.cores, options_.large_waits)};
}

// One worker searches at a time, and summons the next when it has found a turn.
env::Waker* ReadLane::Summon() {
  if (busy_.searching > 0 || idle_.empty()) return nullptr;
  // Gathered answers must not wait for the disk, as all other workers may do.
  const bool are_answers_left = !gathered_.empty() && busy_.computing == 0;
  if (!are_answers_left && !queue_.HasTurn(FreeCores())) return nullptr;
  Worker* const worker = idle_.back();
  idle_.pop_back();
  worker->state = Worker::State::kSearching;
  ++busy_.searching;
  return worker->waker;
}

std::optional<ReadLane::Read> ReadLane::TakeTurn(Worker& worker) {
  const env::Instant now = clock_->Now();
  std::optional<Read> read;
  env::Waker* next = nullptr;
  {
    MutexLock lock(mutex_);
    const bool was_idle = worker.state == Worker::State::kIdle;
    if (!was_idle) --busy_.searching;
    read = queue_.Take(now, FreeCores());
    if (!read.has_value()) {
      if (!was_idle) idle_.push_back(&worker);
      worker.state = Worker::State::kIdle;
      return read;
    }
    if (was_idle) std::erase(idle_, &worker);
    const bool is_large = read->line == ReadQueue::Line::kLarge;
    worker.state = is_large ? Worker::State::kInLargeTurn : Worker::State::kComputing;
    ++(is_large ? busy_.in_large_turns : busy_.computing);
    next = Summon();
  }
  WakeIfAny(next);
  return read;
}

// A worker that pauses counts as searching, so it is not replaced by another.
bool ReadLane::RunPacedTurn(Worker& worker) {
  const env::Instant start = clock_->Now();
  if (start < worker.pauses->next() || !RunTurn(worker)) return false;
  worker.pauses->OnWorked(start, clock_->Now());
  return true;
}

bool ReadLane::RunTurn(Worker& worker) {
  std::optional<Read> read = TakeTurn(worker);
  if (!read.has_value()) {
    SendGathered();
    return false;
  }
  const engine::DiskWait::Watch watch(&worker);
  engine::Budget budget = ReadQueue::kTurn;
  absl::Status status = Step(*read, budget);
  if (engine::IsPaused(status)) {
    if (Requeue(worker, *read, budget)) return true;
    status = errors::ServerIsBusy("too many long reads are running", kBackoffMs);
  }
  if (options_.gates != nullptr && read->job != nullptr && read->job->held_bytes() == 0 &&
      budget.bytes() <= kSmallAnswerBytes) {
    Gather(worker, *std::move(read), std::move(status), budget);
    return true;
  }
  SendGathered();
  // The turn includes the answer: a large one is serialized here, and then counts as in flight.
  Finish(*read, std::move(status));
  MutexLock lock(mutex_);
  --load_.unfinished;
  if (read->turns == 1) queue_.OnShortRead(budget);
  EndTurn(worker);
  return true;
}

absl::Status ReadLane::Step(Read& read, engine::Budget& budget) {
  const env::Instant now = clock_->Now();
  const bool is_new = ++read.turns == 1;
  if (is_new) EndStage(read.ticket, Ticket::kReadQueue, now);
  if (now >= read.deadline) {
    return absl::DeadlineExceededError(is_new ? "the read's deadline passed while it was queued"
                                              : "the read's deadline has passed");
  }
  if (is_new) {
    wait_seconds_.Observe(env::Seconds(now - read.came));
    if (!options_.has_only_keys) RETURN_IF_ERROR(in_flight_->CheckBytes());
  }
  return read.job == nullptr ? absl::OkStatus() : read.job->Step(budget);
}

bool ReadLane::Requeue(Worker& worker, Read& read, const engine::Budget& spent) {
  const auto is_long = [](ReadQueue::Line line) {
    return line == ReadQueue::Line::kLong || line == ReadQueue::Line::kLarge;
  };
  const bool becomes_long = !is_long(read.line) && is_long(ReadQueue::LineFor(read));
  MutexLock lock(mutex_);
  const size_t max_long = options_.has_only_keys ? kMaxWaiting : kMaxLong;
  if (becomes_long && queue_.long_or_large_reads() >= max_long) return false;
  if (options_.has_only_keys && read.turns == 1) queue_.OnShortRead(spent);
  queue_.Requeue(std::move(read));
  EndTurn(worker);
  return true;
}

void ReadLane::Finish(Read& read, absl::Status status) {
  // The job points into the request, which ends with `work`.
  read.job.reset();
  EndStage(read.ticket, Ticket::kRead, clock_->Now());
  std::exchange(read.work, nullptr)(std::move(status));
}

void ReadLane::Gather(Worker& worker, Read read, absl::Status status, const engine::Budget& spent) {
  bool is_full = false;
  {
    MutexLock lock(mutex_);
    if (read.turns == 1) queue_.OnShortRead(spent);
    gathered_.emplace_back(std::move(read), std::move(status));
    is_full = gathered_.size() >= kMaxAnswers;
    EndTurn(worker);
  }
  if (is_full) SendGathered();
}

void ReadLane::SendGathered() {
  if (options_.gates == nullptr) return;
  Answers answers;
  {
    MutexLock lock(mutex_);
    answers.swap(gathered_);
    load_.unfinished -= answers.size();
  }
  const env::WakeGate::Hold responses(answers.size() > 1 ? &options_.gates->responses : nullptr);
  const env::WakeGate::Hold requests(answers.size() > 1 ? &options_.gates->requests : nullptr);
  for (auto& [read, status] : answers) Finish(read, std::move(status));
}

void ReadLane::EndTurn(Worker& worker) {
  ++load_.turns;
  --(worker.state == Worker::State::kInLargeTurn ? busy_.in_large_turns : busy_.computing);
  if (std::exchange(worker.has_large_value, false)) --busy_.with_large_values;
  worker.state = Worker::State::kSearching;
  ++busy_.searching;
}

void ReadLane::OnWaitBegun(Worker& worker, bool is_large) {
  env::Waker* next = nullptr;
  {
    MutexLock lock(mutex_);
    ++load_.on_disk;
    if (worker.state != Worker::State::kComputing) return;
    if (is_large && !worker.has_large_value) {
      if (busy_.with_large_values >= options_.large_waits) return;
      worker.has_large_value = true;
      ++busy_.with_large_values;
    }
    worker.state = Worker::State::kOnDisk;
    --busy_.computing;
    next = Summon();
  }
  WakeIfAny(next);
}

// The worker goes on without a free core: it may hold a lock of the engine that others need.
void ReadLane::OnWaitEnded(Worker& worker) {
  MutexLock lock(mutex_);
  --load_.on_disk;
  ++load_.disk_reads;
  if (worker.state != Worker::State::kOnDisk) return;
  worker.state = Worker::State::kComputing;
  ++busy_.computing;
}

std::optional<env::Instant> ReadLane::NextLook(const Worker& worker) const {
  MutexLock lock(mutex_);
  if (worker.pauses && worker.state == Worker::State::kSearching) return worker.pauses->next();
  if (!queue_.has_large_reads() || idle_.empty() || idle_.back() != &worker) return std::nullopt;
  return clock_->Now() + kLookInterval;
}

}  // namespace flotilla::store
