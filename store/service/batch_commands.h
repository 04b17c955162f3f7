// Many requests on one stream, each answered by its id when it is done, in any order and grouping
// (public protocol: tikvpb.Tikv/BatchCommands).
#ifndef FLOTILLA_STORE_SERVICE_BATCH_COMMANDS_H_
#define FLOTILLA_STORE_SERVICE_BATCH_COMMANDS_H_

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/multiraft/host.h"
#include "common/rpc/in_flight.h"
#include "common/rpc/method_metrics.h"
#include "common/rpc/stream.h"
#include "store/coprocessor/coprocessor_api.h"
#include "store/kv/kv_api.h"
#include "store/kv/txn_api.h"
#include "store/service/user_guard.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::store {

// Counts the commands that come in batches as if each had been a call of its own, so that a command
// has one name in all metrics however clients send it.
//
// Thread-safe.
class CommandMetrics {
 public:
  using Response = tikvpb::BatchCommandsResponse::Response;

  // Both must outlive it. `slow_after`: see rpc::ServerOptions.
  CommandMetrics(const env::Clock* clock, metrics::Registry* registry, env::Duration slow_after);

  env::Instant Now() const { return clock_->Now(); }
  // The answer to a command that came at `came` leaves `now`. `label` ends the line of a slow one.
  // Returns false if the answer is an error.
  bool OnAnswer(const Response& response, env::Instant came, env::Instant now,
                absl::FunctionRef<std::string()> label);

 private:
  struct Command {
    std::string name;
    rpc::MethodMetrics metrics;
    // Null: the answer holds none.
    const errorpb::Error* (*region_error)(const Response& answer);
    bool (*has_key_error)(const Response& answer);
  };

  const env::Clock* const clock_;
  rpc::RegionErrorCounters region_errors_;
  env::SlowLog slow_;
  std::map<Response::CmdCase, Command> commands_;  // Never changed once made.
};

// The histograms of the reads and writes of a few keys, by which background work is paced.
std::vector<const metrics::Histogram*> LatenciesOfClients(metrics::Registry& metrics);

// What the first bytes of a request in a batch (tikvpb.BatchCommandsRequest.Request) show, so that
// a write that is refused needs no parsing.
using BatchCommand = tikvpb::BatchCommandsRequest::Request::CmdCase;

// The write that it begins with; CMD_NOT_SET when it is anything else. A request with more than one
// command, which no client sends, may turn out to be another one.
BatchCommand WriteIn(std::string_view request);
// Likewise, for any command whose response can hold a refusal.
BatchCommand RefusableIn(std::string_view request);

// How long its client waits, by its context; 0: not specified.
uint64_t MaxExecutionMsIn(std::string_view request);

struct CommandApis {
  KvApi* raw = nullptr;
  TxnApi* txn = nullptr;
  env::BatchGates* gates = nullptr;
  CoprocessorApi* coprocessor = nullptr;
  // Both may be null where no caller is a user, and nothing is counted by keyspace.
  const UserGuard* users = nullptr;
  Tenants* tenants = nullptr;
};

// APIs and limit must outlive the server.
rpc::StreamAcceptor BatchCommandsAcceptor(CommandApis apis, rpc::InFlight* in_flight,
                                          std::shared_ptr<CommandMetrics> metrics);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_BATCH_COMMANDS_H_
