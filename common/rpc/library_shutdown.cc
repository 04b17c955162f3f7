#include "common/rpc/library_shutdown.h"

#include <grpc/grpc.h>
#include <grpc/support/time.h>
#include <grpcpp/grpcpp.h>

#include <memory>
#include <optional>

#include "common/base/mutex.h"

#if defined(GRPC_CPP_VERSION_MINOR) && \
    GRPC_CPP_VERSION_MAJOR * 1000 + GRPC_CPP_VERSION_MINOR >= 1071
#define FLOTILLA_GRPC_HAS_PUBLIC_ENGINE 1
#include <grpc/event_engine/event_engine.h>
#endif

namespace flotilla::rpc {
namespace {

struct ExpectedShutdown {
  gpr_timespec since;
  // The engine owns gRPC's threads, and can outlive the rest of the library.
  std::weak_ptr<void> engine;
};

struct LatestShutdown {
  Mutex mutex;
  std::optional<ExpectedShutdown> expected ABSL_GUARDED_BY(mutex);
};

// It is never destroyed, because it serves during the exit.
LatestShutdown& KnownShutdown() {
  static auto* const latest = new LatestShutdown;
  return *latest;
}

}  // namespace

void ExpectLibraryShutdown() {
  ExpectedShutdown expected{gpr_now(GPR_CLOCK_MONOTONIC), {}};
#ifdef FLOTILLA_GRPC_HAS_PUBLIC_ENGINE
  expected.engine = grpc_event_engine::experimental::GetDefaultEventEngine();
#endif
  LatestShutdown& latest = KnownShutdown();
  MutexLock lock(latest.mutex);
  latest.expected = expected;
}

void AwaitLibraryShutdown(env::Duration limit) {
  std::optional<ExpectedShutdown> expected;
  {
    LatestShutdown& latest = KnownShutdown();
    MutexLock lock(latest.mutex);
    expected = latest.expected;
  }
  if (!expected.has_value()) return;
  const gpr_timespec deadline =
      gpr_time_add(expected->since, gpr_time_from_millis(env::Millis(limit), GPR_TIMESPAN));
  // gRPC has no notification for it.
  while (gpr_time_cmp(gpr_now(GPR_CLOCK_MONOTONIC), deadline) < 0 &&
         (!expected->engine.expired() || grpc_is_initialized() != 0)) {
    gpr_sleep_until(
        gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_millis(1, GPR_TIMESPAN)));
  }
}

}  // namespace flotilla::rpc
