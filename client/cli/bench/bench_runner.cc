#include "client/cli/bench/bench_runner.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace flotilla::cli {
namespace {

// Values are slices of this many random bytes: generating each value would cost more than sending
// it.
constexpr size_t kValuePool = 1 << 20;
constexpr uint64_t kMaxScanRows = 100;
constexpr uint64_t kMaxTransfer = 100;
// How soon an interrupt is seen.
constexpr env::Duration kLook = std::chrono::milliseconds(50);

}  // namespace

std::string BenchKey(const std::string& prefix, uint64_t number) {
  return fmt::format("{}{:012}", prefix, number);
}

BenchResult::PerOperation BenchResult::Sum() const {
  PerOperation all;
  for (const PerOperation& one : operations) {
    all.latency.Merge(one.latency);
    all.errors += one.errors;
    all.undetermined += one.undetermined;
  }
  return all;
}

// One operation in flight. Its callbacks come one after another, on whichever thread.
class BenchRunner::Slot final : public BenchCall {
 public:
  Slot(BenchRunner* runner, WorkloadStream stream) : runner_(*runner), stream_(stream) {}

  // Begins operations until one is in flight: an answer that comes within the call does not nest.
  void Pump() {
    do {
      state_.store(State::kStarting);
      if (!Next()) return runner_.OnSlotDone();
      State expected = State::kStarting;
      if (state_.compare_exchange_strong(expected, State::kInFlight)) return;
    } while (true);
  }

  WorkloadStream& stream() { return stream_; }

 private:
  enum class State { kStarting, kInFlight, kAnswered };

  // If the operation completed inline, the running Pump continues; otherwise this callback pumps.
  void Finish(const absl::Status& status) override {
    runner_.Record(operation, begin_, status, counts);
    State expected = State::kStarting;
    if (state_.compare_exchange_strong(expected, State::kAnswered)) return;
    Pump();
  }

  // False when there is no further turn.
  bool Next() {
    if (!runner_.TakeTurn(begin_)) return false;
    const env::Duration wait = begin_ - runner_.clock_->Now();
    if (runner_.options_.rate > 0 && wait > env::Duration::zero()) {
      runner_.executor_->PostAfter(wait, [this] { Begin(); });
    } else {
      Begin();
    }
    return true;
  }

  void Begin() {
    // Interrupted while it waited for its turn.
    if (runner_.is_stopped_.load()) return runner_.OnSlotDone();
    const BenchOptions& options = runner_.options_;
    counts = {};
    operation = options.workload.is_load ? BenchOperation::kInsert : stream_.NextOperation();
    const uint64_t number = operation == BenchOperation::kInsert ? NewKey() : NextKey();
    key = runner_.KeyOf(number);
    if (operation == BenchOperation::kScan) {
      other_key = options.key_prefix + "~";
      amount = 1 + stream_.Uniform(kMaxScanRows);
    } else if (operation == BenchOperation::kTransfer) {
      uint64_t other = NextKey();
      if (other == number) other = (number + 1 + stream_.Uniform(options.keys - 1)) % options.keys;
      other_key = runner_.KeyOf(other);
      amount = 1 + stream_.Uniform(kMaxTransfer);
    } else if (operation != BenchOperation::kRead) {
      value = runner_.NextValue(*this);
    }
    runner_.client_->Start(*this);
  }

  uint64_t NewKey() {
    const uint64_t number = runner_.existing_keys_.fetch_add(1);
    return runner_.options_.workload.is_load ? number % runner_.options_.keys : number;
  }

  // The newest keys may not be written yet: as many as there are operations in flight.
  uint64_t NextKey() {
    const uint64_t begun = runner_.existing_keys_.load();
    const uint64_t in_flight = std::min<uint64_t>(runner_.options_.concurrency, begun);
    return stream_.NextKey(std::max(runner_.options_.keys, begun - in_flight));
  }

  BenchRunner& runner_;
  WorkloadStream stream_;
  std::atomic<State> state_{State::kStarting};
  env::Instant begin_;
};

BenchRunner::BenchRunner(BenchOptions options, BenchClient* client, client::Executor* executor,
                         const env::Clock* clock, env::Random random)
    : options_(std::move(options)), client_(client), executor_(executor), clock_(clock) {
  CHECK_GT(options_.keys, options_.workload.transfer > 0 ? 1u : 0u);
  if (options_.workload.distribution != KeyDistribution::kUniform) zipfian_.emplace(options_.keys);
  value_bytes_.resize(kValuePool + options_.value_size);
  for (char& c : value_bytes_) c = static_cast<char>(random.Next());
  for (size_t i = 0; i < options_.concurrency; ++i) {
    slots_.push_back(std::make_unique<Slot>(
        this, WorkloadStream(options_.workload, options_.keys, zipfian_ ? &*zipfian_ : nullptr,
                             random.Fork(fmt::format("slot {}", i)))));
  }
}

BenchRunner::~BenchRunner() = default;

BenchResult BenchRunner::Run() {
  existing_keys_.store(options_.workload.is_load ? 0 : options_.keys);
  start_ = clock_->Now();
  measure_from_ = start_ + options_.warm_up;
  {
    MutexLock lock(mutex_);
    active_slots_ = slots_.size();
    last_answer_ = measure_from_;
  }
  for (const auto& slot : slots_) slot->Pump();
  if (options_.interval > env::Duration::zero()) ReportIntervals();
  MutexLock lock(mutex_);
  while (active_slots_ > 0) AwaitSlot(env::Instant::max());
  result_.keys = options_.workload.is_load ? options_.keys : existing_keys_.load();
  result_.was_interrupted = is_stopped_.load();
  result_.seconds = std::chrono::duration<double>(last_answer_ - measure_from_).count();
  return std::move(result_);
}

void BenchRunner::AwaitSlot(env::Instant end) {
  slot_done_.WaitFor(mutex_, std::min<env::Duration>(end - clock_->Now(), kLook));
  if (is_stopped_.load() || !options_.is_interrupted()) return;
  is_stopped_.store(true);
  // Slots that wait for their turn need not.
  executor_->ExpireAll();
}

void BenchRunner::ReportIntervals() {
  // What is in flight at the end of a timed run is answered a little later: it belongs to the last
  // interval.
  const bool is_timed = options_.operations == 0 && !options_.workload.is_load;
  const env::Instant last_end = is_timed ? measure_from_ + options_.duration : env::Instant::max();
  bool is_last = false;
  for (env::Instant end = measure_from_ + options_.interval; !is_last; end += options_.interval) {
    BenchResult::PerOperation interval;
    {
      MutexLock lock(mutex_);
      while (active_slots_ > 0 && end >= last_end) AwaitSlot(env::Instant::max());
      for (env::Instant now = clock_->Now(); active_slots_ > 0 && now < end; now = clock_->Now()) {
        AwaitSlot(end);
      }
      is_last = active_slots_ == 0;
      interval = std::exchange(interval_, {});
    }
    const env::Instant until = std::clamp(clock_->Now(), measure_from_, end);
    options_.on_interval(std::chrono::duration<double>(until - measure_from_).count(), interval);
  }
}

// Gives out the right to begin one more operation, and, with a rate, when.
bool BenchRunner::TakeTurn(env::Instant& due) {
  if (is_stopped_.load()) return false;
  const uint64_t turn = turns_.fetch_add(1);
  if (options_.workload.is_load && turn / options_.versions >= options_.keys) return false;
  const bool is_timed = options_.operations == 0 && !options_.workload.is_load;
  const env::Instant now = clock_->Now();
  due = now;
  if (options_.rate > 0) {
    due = start_ +
          env::Duration(static_cast<int64_t>(static_cast<double>(turn) / options_.rate * 1e9));
  }
  if (options_.operations > 0) {
    return due < measure_from_ || measured_turns_.fetch_add(1) < options_.operations;
  }
  const env::Instant end = measure_from_ + options_.duration;
  return !is_timed || (now < end && due < end);
}

std::string_view BenchRunner::NextValue(Slot& slot) {
  return std::string_view(value_bytes_)
      .substr(slot.stream().Uniform(kValuePool), options_.value_size);
}

void BenchRunner::Record(BenchOperation operation, env::Instant begin, const absl::Status& status,
                         const BenchCall::Counts& counts) {
  const env::Instant now = clock_->Now();
  MutexLock lock(mutex_);
  // A counted run measures exactly the operations that TakeTurn has counted.
  if ((options_.operations > 0 ? begin : now) < measure_from_) return;
  last_answer_ = std::max(last_answer_, now);
  for (BenchResult::PerOperation* part :
       {&result_.operations[static_cast<size_t>(operation)], &interval_}) {
    if (status.ok()) {
      part->latency.Record(now - begin);
    } else {
      ++(client::IsUndetermined(status) ? part->undetermined : part->errors);
    }
  }
  result_.first_error.Update(status);
  result_.conflicts += counts.conflicts;
  if (!status.ok()) return;
  result_.not_found += counts.not_found;
  result_.rows_scanned += counts.rows;
  ++result_.commits[static_cast<size_t>(counts.commit_mode)];
}

void BenchRunner::OnSlotDone() {
  MutexLock lock(mutex_);
  --active_slots_;
  slot_done_.NotifyAll();
}

}  // namespace flotilla::cli
