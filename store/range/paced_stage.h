// A stage that reads regions in the background, one job at a time. It slows down while clients are
// slower than usual, but never below its minimum rate. Its thread has the usual priority: with a
// lower one, a busy machine would not give it that minimum.
//
// A subclass chooses the jobs and does their steps. Thread: its own, unless noted.
#ifndef FLOTILLA_STORE_RANGE_PACED_STAGE_H_
#define FLOTILLA_STORE_RANGE_PACED_STAGE_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "common/base/tunable.h"
#include "common/env/clock.h"
#include "common/env/inbox.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "store/admission/pacer.h"
#include "store/range/range_job.h"

namespace flotilla::store {

// What all paced stages of a store share. It must outlive them.
struct Background {
  const env::Clock* clock = nullptr;
  metrics::Registry* metrics = nullptr;
  // Null: the stages run at their maximum rates.
  Pacer::AreClientsWell are_clients_well = nullptr;
};

class PacedStage : public env::Stage, protected RangeJob {
 public:
  // Rates are costs a second. A step costs its bytes, and `record_cost` for each record.
  struct Pace {
    uint64_t min_rate = 0;
    Tunable<uint64_t> max_rate = 0;  // 0: no limit, which must not change.
    uint64_t record_cost = 0;
    engine::Budget step;
  };

  void SetWaker(env::Waker* waker);
  // There may be a new job. Thread-safe.
  void Wake() const;

  std::string_view name() const final { return name_; }
  bool RunOnce() final;
  std::optional<env::Instant> next_deadline() const final;

 protected:
  PacedStage(std::string_view name, const Background& background, const Pace& pace);

  // Takes what other threads have left for the subclass, also while a job is running.
  virtual void TakeRequests() {}
  // False: there is no job now.
  virtual bool BeginJob(env::Instant now) = 0;
  virtual void EndJob(const absl::Status& status) = 0;
  // When BeginJob should be asked again without a wake.
  virtual std::optional<env::Instant> next_search() const { return std::nullopt; }

  // Holds the job until the result is called, on any thread and also after the stage's end. An
  // error ends the job. Otherwise `on_success` runs before the next step.
  absl::AnyInvocable<void(absl::Status) &&> Suspend(absl::AnyInvocable<void() &&> on_success);
  const env::Clock& clock() const { return *clock_; }

 private:
  Pacer::AreClientsWell AfterShortWork(Pacer::AreClientsWell are_clients_well);
  void Finish(const absl::Status& status);

  const std::string_view name_;
  const env::Clock* const clock_;
  const Pace pace_;
  Pacer pacer_;
  metrics::Counter& records_;
  env::Waker* waker_ = nullptr;
  bool has_job_ = false;
  std::optional<env::Instant> busy_since_;
  // It is set while the job is suspended.
  absl::AnyInvocable<void() &&> on_success_;
  const std::shared_ptr<env::Inbox<absl::Status>> outcomes_ =
      std::make_shared<env::Inbox<absl::Status>>(1);
};

// Scans pass deleted records one by one as long as record and deletion are in one memtable. This
// starts a flush after many deletions, at most once a minute.
class DeletionFlusher {
 public:
  void OnDeleted(uint64_t records) { unflushed_ += records; }
  void MaybeFlush(engine::KvEngine& engine, env::Instant now);

 private:
  uint64_t unflushed_ = 0;
  env::Instant next_flush_{};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RANGE_PACED_STAGE_H_
