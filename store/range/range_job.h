// Work on a range that is done in steps, so that others get their turn in between. ReadLane runs
// the jobs of clients, and a PacedStage those in the background.
#ifndef FLOTILLA_STORE_RANGE_RANGE_JOB_H_
#define FLOTILLA_STORE_RANGE_RANGE_JOB_H_

#include <cstdint>

#include "absl/status/status.h"
#include "common/engine/cursor.h"

namespace flotilla::store {

class RangeJob {
 public:
  virtual ~RangeJob() = default;
  // Returns engine::Paused() to be called again, as cursors do. Any other status ends the job.
  virtual absl::Status Step(engine::Budget& budget) = 0;
  // The memory of the result that the job has collected so far.
  virtual uint64_t held_bytes() const { return 0; }
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RANGE_RANGE_JOB_H_
