// The scrub of a store's data engine, at the configured interval and rate.
//
// Stop is thread-safe.
#ifndef FLOTILLA_STORE_CONFIG_PACED_SCRUB_H_
#define FLOTILLA_STORE_CONFIG_PACED_SCRUB_H_

#include <cstdint>
#include <utility>

#include "common/engine/scrubber.h"
#include "store/admission/pacer.h"
#include "store/config/live_options.h"

namespace flotilla::store {

class PacedScrub {
 public:
  // `live` must not change after this object's end, or its scheduler's.
  PacedScrub(LiveOptions* live, engine::Scrubber::Parts parts)
      : live_(live),
        pace_(Pacer(live->Watch(&config::LiveStoreOptions::scrub_bytes_per_second,
                                [this](uint64_t rate) { pace_.SetMaxRate(rate); }),
                    /*are_clients_well=*/nullptr),
              parts.clock),
        scrubber_(Configured(std::move(parts))) {}

  void AddTo(env::Scheduler& scheduler) {
    live_->Watch(&config::LiveStoreOptions::scrub_interval,
                 [waker = scheduler.Add(&scrubber_)](env::Duration) { waker->Wake(); });
  }
  // The scrubber is stopped first, so that it reads nothing more when its pause ends.
  void Stop() {
    scrubber_.Stop();
    pace_.Stop();
  }

 private:
  engine::Scrubber::Parts Configured(engine::Scrubber::Parts parts) {
    live_->Bind(&config::LiveStoreOptions::scrub_interval, parts.interval);
    parts.on_read = [this](uint64_t bytes) { pace_.OnDone(bytes); };
    return parts;
  }

  LiveOptions* const live_;
  WorkPace pace_;
  engine::Scrubber scrubber_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONFIG_PACED_SCRUB_H_
