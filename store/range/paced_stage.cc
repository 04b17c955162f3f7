#include "store/range/paced_stage.h"

#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"

namespace flotilla::store {

PacedStage::PacedStage(std::string_view name, const Background& background, const Pace& pace)
    : name_(name),
      clock_(background.clock),
      pace_(pace),
      pacer_(*pace.max_rate, AfterShortWork(background.are_clients_well), pace.min_rate),
      records_(background.metrics->AddCounter("flotilla_store_background_records_total",
                                              "Records read by background work",
                                              {{"work", std::string(name)}})) {}

// ClientLatency learns what is usual only while it is not asked, so frequent short jobs must not
// ask.
Pacer::AreClientsWell PacedStage::AfterShortWork(Pacer::AreClientsWell are_clients_well) {
  if (are_clients_well == nullptr) return nullptr;
  return [this, ask = std::move(are_clients_well)] {
    return clock_->Now() - busy_since_.value_or(env::Instant()) < std::chrono::milliseconds(500) ||
           ask();
  };
}

void PacedStage::SetWaker(env::Waker* waker) {
  waker_ = waker;
  outcomes_->SetWaker(waker);
}

void PacedStage::Wake() const {
  if (waker_ != nullptr) waker_->Wake();
}

bool PacedStage::RunOnce() {
  TakeRequests();
  if (on_success_ != nullptr) {
    std::vector<absl::Status> outcomes;
    outcomes_->TakeAll(outcomes);
    if (outcomes.empty()) return false;
    auto on_success = std::exchange(on_success_, nullptr);
    outcomes.front().ok() ? std::move(on_success)() : Finish(outcomes.front());
  }
  const env::Instant now = clock_->Now();
  has_job_ = has_job_ || BeginJob(now);
  busy_since_ = has_job_ ? std::optional(busy_since_.value_or(now)) : std::nullopt;
  if (!has_job_ || now < pacer_.next()) return false;
  engine::Budget budget = pace_.step;
  const absl::Status status = Step(budget);
  pacer_.SetMaxRate(*pace_.max_rate);
  pacer_.OnPassed(budget.bytes() + budget.records() * pace_.record_cost, now);
  records_.Increment(static_cast<double>(budget.records()));
  if (!engine::IsPaused(status)) Finish(status);
  return true;
}

std::optional<env::Instant> PacedStage::next_deadline() const {
  if (on_success_ != nullptr) return std::nullopt;
  return has_job_ ? pacer_.next() : next_search();
}

absl::AnyInvocable<void(absl::Status) &&> PacedStage::Suspend(
    absl::AnyInvocable<void() &&> on_success) {
  on_success_ = std::move(on_success);
  return
      [outcomes = outcomes_](absl::Status status) { outcomes->PushCompletion(std::move(status)); };
}

void PacedStage::Finish(const absl::Status& status) {
  CHECK(on_success_ == nullptr) << name_ << ": a step that suspends its job must pause";
  has_job_ = false;
  EndJob(status);
}

void DeletionFlusher::MaybeFlush(engine::KvEngine& engine, env::Instant now) {
  constexpr uint64_t kRecordsForFlush = 10'000;
  if (unflushed_ < kRecordsForFlush || now < next_flush_) return;
  unflushed_ = 0;
  next_flush_ = now + std::chrono::minutes(1);
  CHECK_OK(engine.StartFlush());
}

}  // namespace flotilla::store
