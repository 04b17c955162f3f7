// The keys that a benchmark works on, raw or transactional, behind one interface.
#ifndef FLOTILLA_CLIENT_CLI_BENCH_BENCH_CLIENT_H_
#define FLOTILLA_CLIENT_CLI_BENCH_BENCH_CLIENT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/bench/workload.h"
#include "client/toolkit/json.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::cli {

using toolkit::Json;

// One operation. It is unchanged until Finish, so callbacks need no copies of it.
struct BenchCall {
  struct Counts {
    uint64_t not_found = 0;
    uint64_t rows = 0;
    uint64_t conflicts = 0;
    client::CommitMode commit_mode = client::CommitMode::kAuto;
  };

  virtual ~BenchCall() = default;
  // Called once, on any thread, after `counts` was set.
  virtual void Finish(const absl::Status& status) = 0;

  BenchOperation operation = BenchOperation::kRead;
  std::string key;
  // The end of a scan, or the account that receives a transfer.
  std::string other_key;
  std::string_view value;
  // The rows of a scan, or the money of a transfer.
  uint64_t amount = 0;
  Counts counts;
};

// Start is thread-safe and does not block. The other calls are made while nothing is in flight.
class BenchClient {
 public:
  virtual ~BenchClient() = default;

  virtual void Start(BenchCall& call) = 0;

  virtual absl::StatusOr<bool> IsEmpty(const client::Range& range) = 0;
  virtual absl::StatusOr<uint64_t> Count(const client::Range& range) = 0;
  virtual absl::Status DeleteRange(const client::Range& range) = 0;

  // The writes that follow fill the keys, and nothing else writes them.
  virtual void SetLoading(bool is_loading) = 0;
  // Between the load and the measurement.
  virtual absl::Status Prepare() { return absl::OkStatus(); }
  // After the measurement; adds its findings to the report. DataLoss: the data is wrong.
  virtual absl::Status Verify(Json& /*json*/, std::string& /*text*/) { return absl::OkStatus(); }
};

// `client` must outlive it.
std::unique_ptr<BenchClient> MakeRawBenchClient(client::RawClient* client);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_BENCH_BENCH_CLIENT_H_
