#include "client/cli/bench/bench_client.h"

#include "common/base/check.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

class RawBenchClient final : public BenchClient {
 public:
  explicit RawBenchClient(client::RawClient* client) : client_(*client) {}

  void Start(BenchCall& call) override {
    switch (call.operation) {
      case BenchOperation::kRead:
        return client_.GetAsync(call.key, {}, [&call](absl::StatusOr<Value> value) {
          call.counts.not_found = value.ok() && !value->has_value();
          call.Finish(value.status());
        });
      case BenchOperation::kUpdate:
      case BenchOperation::kInsert:
        return Write(call);
      case BenchOperation::kScan:
        return client_.ScanAsync({call.key, call.other_key}, {.limit = call.amount},
                                 [&call](absl::StatusOr<client::RawClient::Pairs> pairs) {
                                   call.counts.rows = pairs.ok() ? pairs->size() : 0;
                                   call.Finish(pairs.status());
                                 });
      case BenchOperation::kReadModifyWrite:
        return client_.GetAsync(call.key, {}, [this, &call](absl::StatusOr<Value> value) {
          value.ok() ? Write(call) : call.Finish(value.status());
        });
      case BenchOperation::kTransfer:
      case BenchOperation::kCount:
        break;
    }
    CHECK(false) << "no operation on raw keys";
  }

  absl::StatusOr<bool> IsEmpty(const client::Range& range) override {
    ASSIGN_OR_RETURN(const auto found, client_.Scan(range, {.limit = 1, .key_only = true}));
    return found.empty();
  }
  absl::StatusOr<uint64_t> Count(const client::Range& range) override {
    ASSIGN_OR_RETURN(const client::Checksum checksum, client_.ComputeChecksum(range));
    return checksum.keys;
  }
  absl::Status DeleteRange(const client::Range& range) override {
    return client_.DeleteRange(range);
  }
  void SetLoading(bool is_loading) override { is_loading_ = is_loading; }

 private:
  using Value = client::RawClient::Value;

  void Write(BenchCall& call) {
    client::WriteOptions options;
    options.resend_unanswered = is_loading_;
    client_.PutAsync(call.key, std::string(call.value), options,
                     [&call](absl::Status status) { call.Finish(status); });
  }

  client::RawClient& client_;
  bool is_loading_ = false;
};

}  // namespace

std::unique_ptr<BenchClient> MakeRawBenchClient(client::RawClient* client) {
  return std::make_unique<RawBenchClient>(client);
}

}  // namespace flotilla::cli
