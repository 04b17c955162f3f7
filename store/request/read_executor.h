// How a read leaves the thread that has received it. A short one is tried there first, as far as
// the data are in memory. If it needs the disk, or turns out long or large, an executor begins it
// anew.
#ifndef FLOTILLA_STORE_REQUEST_READ_EXECUTOR_H_
#define FLOTILLA_STORE_REQUEST_READ_EXECUTOR_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "common/env/clock.h"
#include "common/rpc/in_flight.h"
#include "store/admission/ticket.h"
#include "store/range/range_job.h"
#include "store/range/region_snapshot.h"

namespace flotilla::store {

// An executor lets only few answers at a time grow beyond this.
inline constexpr uint64_t kLargeAnswerBytes = 4 << 20;

// What decides the order of a read.
struct ReadOrder {
  // The ticket lives until the read is answered.
  ReadOrder(env::Instant until, Ticket* of_request = nullptr)  // NOLINT: a deadline suffices.
      : deadline(until), ticket(of_request) {}

  env::Instant deadline;
  Ticket* ticket;
};

// Where work that may take milliseconds is done. Thread-safe.
class ReadExecutor {
 public:
  using Work = absl::AnyInvocable<void(absl::Status) &&>;

  virtual ~ReadExecutor() = default;
  // Runs `job`, which may be null, and then calls `work` exactly once: with the job's outcome, with
  // DeadlineExceeded when a turn came after the deadline, or at once with ServerIsBusy when too
  // much waits.
  virtual void Run(ReadOrder order, std::unique_ptr<RangeJob> job, Work work) = 0;
};

// A client's read of a range, raw or transactional.
struct RangeRead {
  ReadPermit permit;
  ReadOrder order;
  // False: it is tried on the caller's thread first.
  bool is_heavy = false;
  // Makes the job that fills in the response, from the beginning.
  absl::AnyInvocable<absl::StatusOr<std::unique_ptr<RangeJob>>(RegionSnapshot&)> open;
  ReadExecutor::Work done;
};
void ReadRange(const engine::KvEngine* engine, ReadExecutor* executor, RangeRead read);

// A read of single keys cannot pause, so it is repeated as a whole. `read` must therefore have no
// effect, and keep no values, when an engine read fails. In both functions the values that it gets
// must fit into `room`, unless that is null.
//
// Returns nothing if the read has to be repeated with ReadKeys.
std::optional<absl::Status> TryReadKeys(const rpc::InFlight* room,
                                        absl::FunctionRef<absl::Status()> read);
// `is_heavy`: the read has so many keys that it is not repeated for the sake of one.
std::unique_ptr<RangeJob> ReadKeys(const rpc::InFlight* room, bool is_heavy,
                                   absl::AnyInvocable<absl::Status()> read);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_READ_EXECUTOR_H_
