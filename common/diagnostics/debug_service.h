// Serves proto/flotilla/debug.proto, and the same pages over HTTP.
//
// Thread-safe. It makes pages on threads of its own, and needs neither a stage nor the disk, so it
// answers while those hang.
#ifndef FLOTILLA_COMMON_DIAGNOSTICS_DEBUG_SERVICE_H_
#define FLOTILLA_COMMON_DIAGNOSTICS_DEBUG_SERVICE_H_

#include <functional>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/disk/disk_reserve.h"
#include "common/env/clock.h"
#include "common/http/server.h"
#include "common/http/workers.h"
#include "common/metrics/registry.h"
#include "common/rpc/method_binder.h"
#include "flotilla/debug.pb.h"

namespace flotilla::diagnostics {

class DebugService {
 public:
  static constexpr uint32_t kMaxProfileSeconds = 300;

  // What is pointed to must outlive the service.
  struct Parts {
    const env::Clock* clock = nullptr;
    metrics::Registry* metrics = nullptr;
    const disk::DiskReserve* disk = nullptr;
    // Those of this kind of server, by name.
    std::map<std::string, std::function<absl::StatusOr<std::string>()>> pages = {};
    uint64_t memory_budget_bytes = 0;
  };
  explicit DebugService(Parts parts);
  ~DebugService() { Stop(); }

  void Bind(rpc::MethodBinder& binder);
  // /debug/pprof/{profile,heap,stacks} and /debug/slow.
  void AddRoutes(http::Server& server);
  // Ends the calls in progress. Call it before the servers stop, which would wait for a profile.
  void Stop();

  void GetVitals(const debug::v1::GetVitalsRequest& request, debug::v1::Vitals* vitals,
                 rpc::Done done);
  void GetPage(const debug::v1::GetPageRequest& request, debug::v1::Page* page, rpc::Done done);
  void GetRelease(const debug::v1::GetReleaseRequest& request,
                  debug::v1::GetReleaseResponse* response, rpc::Done done);

 private:
  void AddSlowRequests(debug::v1::Vitals& vitals) const;
  absl::StatusOr<std::string> MakePage(const std::string& name, uint32_t seconds);
  http::Response ServePage(const std::string& name, const http::Request& request);
  bool Pause(env::Duration time);

  const Parts parts_;
  const env::Instant started_;
  const int cores_;
  const uint64_t memory_limit_bytes_;
  Mutex mutex_;
  CondVar stops_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  // One may be taking a profile.
  http::Workers workers_{2, 16};
};

}  // namespace flotilla::diagnostics

#endif  // FLOTILLA_COMMON_DIAGNOSTICS_DEBUG_SERVICE_H_
