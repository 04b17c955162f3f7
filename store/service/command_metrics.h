// Counts the commands that come in batches as if each had been a call of its own, so that a command
// has one name in all metrics however clients send it.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_SERVICE_COMMAND_METRICS_H_
#define FLOTILLA_STORE_SERVICE_COMMAND_METRICS_H_

#include <map>
#include <string>

#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/rpc/method_metrics.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::store {

class CommandMetrics {
 public:
  using Response = tikvpb::BatchCommandsResponse::Response;

  // Both must outlive it. `slow_after`: see rpc::ServerOptions.
  CommandMetrics(const env::Clock* clock, metrics::Registry* registry, env::Duration slow_after);

  env::Instant Now() const { return clock_->Now(); }
  // The answer to a command that came at `came` leaves `now`.
  void OnAnswer(const Response& response, env::Instant came, env::Instant now);

 private:
  struct Command {
    std::string name;
    rpc::MethodMetrics metrics;
    // Null: the answer holds none.
    const errorpb::Error* (*region_error)(const Response& answer);
  };

  const env::Clock* const clock_;
  rpc::RegionErrorCounters region_errors_;
  env::SlowLog slow_;
  std::map<Response::CmdCase, Command> commands_;  // Never changed once made.
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_COMMAND_METRICS_H_
