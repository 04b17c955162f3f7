#include "client/sdk/raw_client_impl.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "client/sdk/batch_op.h"
#include "client/sdk/range/range_calls.h"
#include "client/sdk/ring_scan.h"
#include "client/sdk/scan_op.h"
#include "common/base/status_macros.h"

namespace flotilla::client {
namespace {

absl::Status CheckKey(std::string_view key) {
  if (key.empty()) return absl::InvalidArgumentError("the key is empty");
  if (key.size() > kMaxKeyBytes) {
    return absl::InvalidArgumentError(
        fmt::format("the key is {} bytes, the limit is {}", key.size(), kMaxKeyBytes));
  }
  return absl::OkStatus();
}

absl::Status CheckRange(const Range& range) {
  if (!range.end.empty() && range.start > range.end) {
    return absl::InvalidArgumentError("the range's start is greater than its end");
  }
  return absl::OkStatus();
}

absl::Status CheckTtl(std::chrono::seconds ttl) {
  if (ttl.count() >= 0) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("the TTL is negative: {} s", ttl.count()));
}

absl::Status CheckWrite(std::string_view key, const WriteOptions& options) {
  RETURN_IF_ERROR(CheckKey(key));
  return CheckTtl(options.ttl);
}

constexpr auto kByKey = [](const auto& a, const auto& b) { return a.key < b.key; };

TimedPairs WithTtl(RawClient::Pairs pairs, uint64_t ttl) {
  TimedPairs timed;
  timed.reserve(pairs.size());
  for (KeyValue& pair : pairs) timed.push_back({std::move(pair.key), std::move(pair.value), ttl});
  return timed;
}

Effect EffectOf(const WriteOptions& options) {
  return options.resend_unanswered ? Effect::kRepeatableWrite : Effect::kOnceWrite;
}

bool IsEmpty(const Range& range) { return !range.end.empty() && range.start == range.end; }

// Counts a call in, unless `checked` or the client refuses it. False: `callback` got the reason.
template <typename Callback>
bool BeginCall(Core* core, absl::Status checked, Callback& callback) {
  if (checked.ok()) checked = core->BeginOperation();
  if (checked.ok()) return true;
  std::move(callback)(std::move(checked));
  return false;
}

// Returns a handler for the end of an operation that passes only its status to `callback`.
auto StatusTo(RawClient::StatusCallback callback) {
  return [callback = std::move(callback)](absl::Status status, const auto&) mutable {
    std::move(callback)(std::move(status));
  };
}

// Returns a handler for the end of an operation that passes its failure to `callback`, or else its
// result as `read` converts it.
template <typename Callback, typename Read = std::identity>
auto ResultTo(Callback callback, Read read = {}) {
  return [callback = std::move(callback), read](absl::Status status, auto&& result) mutable {
    if (!status.ok()) return std::move(callback)(std::move(status));
    // NOLINTNEXTLINE(bugprone-move-forwarding-reference): the operation has no more use for it.
    std::move(callback)(read(std::move(result)));
  };
}

struct CallKind {
  Operation operation;
  Effect effect;
  std::chrono::milliseconds timeout;
};

// An operation on one key: one request to the region that holds it. `OnDone` is called once, as
// OnDone(absl::Status, Response&), and then the operation is gone.
template <auto kMethod, typename OnDone>
class PointOp final : public TypedRegionOp<kMethod> {
 public:
  PointOp(Core* core, CallKind kind, typename StoreCall<kMethod>::Request request, OnDone on_done)
      : TypedRegionOp<kMethod>(core, kind.effect, core->BudgetFor(kind.timeout)),
        scope_(core, kind.operation),
        on_done_(std::move(on_done)) {
    this->request_ = std::move(request);
  }

 private:
  Locator::Position position() const override { return {this->request_.key()}; }
  void FitTo(const CachedRegion&) override {}
  absl::StatusOr<bool> Accept() override { return true; }

  void Finish(absl::Status status) override {
    const OperationScope scope = scope_;
    scope.Record(status);
    on_done_(std::move(status), this->response_);
    delete this;
    scope.End();
  }

  const OperationScope scope_;
  OnDone on_done_;
};

// `request`: all of it but the key.
template <auto kMethod, typename OnDone>
void StartPoint(Core* core, CallKind kind, std::string_view key, OnDone on_done,
                typename StoreCall<kMethod>::Request request = {}) {
  request.set_key(core->codec().ToRequestKey(key));
  (new PointOp<kMethod, OnDone>(core, kind, std::move(request), std::move(on_done)))->Start();
}

void StartSwap(Core* core, std::string_view key, kvrpcpb::RawCASRequest request,
               std::chrono::milliseconds timeout, RawClient::Callback<CasResult> callback) {
  const auto read = [](kvrpcpb::RawCASResponse&& response) {
    CasResult result;
    result.swapped = response.succeed();
    if (!response.previous_not_exist()) {
      result.previous = std::move(*response.mutable_previous_value());
    }
    return result;
  };
  StartPoint<&methods::kRawCompareAndSwap>(
      core, {Operation::kCompareAndSwap, Effect::kOnceWrite, timeout}, key,
      ResultTo(std::move(callback), read), std::move(request));
}

template <typename Spec>
void StartBatch(Core* core, CallKind kind, std::vector<typename Spec::Item> items,
                typename RawCall<typename Spec::Result>::OnDone on_done) {
  (new BatchOp<Spec>({{core, kind.operation}, std::move(on_done)}, kind.effect, std::move(items)))
      ->Start(core->BudgetFor(kind.timeout));
}

// A whole call on a list of user keys.
template <typename Spec, typename OnDone>
void CallOnKeys(Core* core, CallKind kind, std::vector<std::string> keys, OnDone on_done) {
  absl::Status status;
  for (const std::string& key : keys) status.Update(CheckKey(key));
  if (status.ok() && !keys.empty()) status = core->BeginOperation();
  if (!status.ok() || keys.empty()) return on_done(std::move(status), typename Spec::Result());
  // A batch is in the order of request keys, which on a ring is not that of user keys.
  for (std::string& key : keys) key = core->codec().ToRequestKey(key);
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  StartBatch<Spec>(core, kind, std::move(keys), std::move(on_done));
}

// A whole call on a range of user keys.
template <typename Result, typename OnDone>
void CallOnRange(Core* core, Operation operation, const Range& range, CallOptions options,
                 void (*call)(RawCall<Result>, std::vector<KeyRange>, std::chrono::milliseconds),
                 OnDone on_done) {
  absl::Status status = CheckRange(range);
  if (status.ok() && !IsEmpty(range)) status = core->BeginOperation();
  if (!status.ok() || IsEmpty(range)) return on_done(std::move(status), Result());
  call({{core, operation}, std::move(on_done)},
       core->codec().ToRequestRanges({range.start, range.end}), options.timeout);
}

template <typename Row>
void CallScan(Core* core, Range range, ScanOptions options,
              RawClient::Callback<std::vector<Row>> callback) {
  if (IsEmpty(range)) return std::move(callback)(std::vector<Row>());
  if (!BeginCall(core, CheckRange(range), callback)) return;
  const OperationScope scope(core, Operation::kScan);
  const RetryBudget budget = core->RangeBudgetFor(options.timeout);
  const KeyRange keys{std::move(range.start), std::move(range.end)};
  const bool is_hashed = core->codec().is_hashed();
  // A range that holds a single key lies on one arc.
  if (is_hashed && keys.end != keys.start + '\0') {
    auto* scan = new RingScan<Row>(scope, budget, keys, options, std::move(callback));
    return scan->Start();
  }
  const uint32_t arc = is_hashed ? core->codec().ArcOf(keys.start) : 0;
  auto* op = new ScanOp<Row>(core, scope, budget, core->codec().ToRequestRange(keys, arc), options,
                             std::move(callback));
  op->Start();
}

}  // namespace

RawClientImpl::~RawClientImpl() {
  core_->StartClosing();
  if (connector_ != nullptr) connector_->Shutdown();
  core_->Close();
}

void RawClientImpl::GetAsync(std::string key, CallOptions options, Callback<Value> callback) {
  if (!BeginCall(core_, CheckKey(key), callback)) return;
  const auto read = [](kvrpcpb::RawGetResponse&& response) {
    return response.not_found() ? Value() : Value(std::move(*response.mutable_value()));
  };
  StartPoint<&methods::kRawGet>(core_, {Operation::kGet, Effect::kRead, options.timeout}, key,
                                ResultTo(std::move(callback), read));
}

void RawClientImpl::PutAsync(std::string key, std::string value, WriteOptions options,
                             StatusCallback callback) {
  if (!BeginCall(core_, CheckWrite(key, options), callback)) return;
  kvrpcpb::RawPutRequest request;
  request.set_value(std::move(value));
  request.set_ttl(static_cast<uint64_t>(options.ttl.count()));
  StartPoint<&methods::kRawPut>(core_, {Operation::kPut, EffectOf(options), options.timeout}, key,
                                StatusTo(std::move(callback)), std::move(request));
}

void RawClientImpl::DeleteAsync(std::string key, CallOptions options, StatusCallback callback) {
  if (!BeginCall(core_, CheckKey(key), callback)) return;
  const CallKind kind{Operation::kDelete, Effect::kOnceWrite, options.timeout};
  StartPoint<&methods::kRawDelete>(core_, kind, key, StatusTo(std::move(callback)));
}

void RawClientImpl::CompareAndSwapAsync(std::string key, Value expected, std::string value,
                                        WriteOptions options, Callback<CasResult> callback) {
  if (!BeginCall(core_, CheckWrite(key, options), callback)) return;
  kvrpcpb::RawCASRequest request;
  request.set_value(std::move(value));
  request.set_previous_not_exist(!expected.has_value());
  if (expected) request.set_previous_value(*std::move(expected));
  request.set_ttl(static_cast<uint64_t>(options.ttl.count()));
  StartSwap(core_, key, std::move(request), options.timeout, std::move(callback));
}

void RawClientImpl::CompareAndDeleteAsync(std::string key, std::string expected,
                                          CallOptions options, Callback<CasResult> callback) {
  if (!BeginCall(core_, CheckKey(key), callback)) return;
  kvrpcpb::RawCASRequest request;
  request.set_previous_value(std::move(expected));
  request.set_delete_(true);
  StartSwap(core_, key, std::move(request), options.timeout, std::move(callback));
}

void RawClientImpl::GetTtlAsync(std::string key, CallOptions options,
                                Callback<std::optional<std::chrono::seconds>> callback) {
  if (!BeginCall(core_, CheckKey(key), callback)) return;
  const auto read = [](const kvrpcpb::RawGetKeyTTLResponse& response) {
    return response.not_found() ? std::nullopt
                                : std::optional(std::chrono::seconds(response.ttl()));
  };
  const CallKind kind{Operation::kGetTtl, Effect::kRead, options.timeout};
  StartPoint<&methods::kRawGetKeyTTL>(core_, kind, key, ResultTo(std::move(callback), read));
}

void RawClientImpl::BatchGetAsync(std::vector<std::string> keys, CallOptions options,
                                  Callback<Pairs> callback) {
  const auto sorted = [](Pairs pairs) {
    std::sort(pairs.begin(), pairs.end(), kByKey);
    return pairs;
  };
  CallOnKeys<BatchGetSpec>(core_, {Operation::kBatchGet, Effect::kRead, options.timeout},
                           std::move(keys), ResultTo(std::move(callback), sorted));
}

void RawClientImpl::BatchPutAsync(Pairs pairs, WriteOptions options, StatusCallback callback) {
  if (absl::Status status = CheckTtl(options.ttl); !status.ok()) {
    return std::move(callback)(std::move(status));
  }
  const auto ttl_seconds = static_cast<uint64_t>(options.ttl.count());
  BatchPutTimedAsync(WithTtl(std::move(pairs), ttl_seconds), options, std::move(callback));
}

void RawClientImpl::BatchPutTimedAsync(TimedPairs pairs, WriteOptions options,
                                       StatusCallback callback) {
  if (pairs.empty()) return std::move(callback)(absl::OkStatus());
  absl::Status status;
  for (const TimedPair& pair : pairs) status.Update(CheckKey(pair.key));
  if (!BeginCall(core_, std::move(status), callback)) return;
  for (TimedPair& pair : pairs) pair.key = core_->codec().ToRequestKey(pair.key);
  std::stable_sort(pairs.begin(), pairs.end(), kByKey);
  // Equal keys are neighbours now. Keep the last pair for each key.
  const auto same_key = [](const TimedPair& a, const TimedPair& b) { return a.key == b.key; };
  pairs.erase(pairs.begin(), std::unique(pairs.rbegin(), pairs.rend(), same_key).base());
  StartBatch<BatchPutSpec>(core_, {Operation::kBatchPut, EffectOf(options), options.timeout},
                           std::move(pairs), StatusTo(std::move(callback)));
}

void RawClientImpl::BatchDeleteAsync(std::vector<std::string> keys, CallOptions options,
                                     StatusCallback callback) {
  CallOnKeys<BatchDeleteSpec>(core_, {Operation::kBatchDelete, Effect::kOnceWrite, options.timeout},
                              std::move(keys), StatusTo(std::move(callback)));
}

void RawClientImpl::ScanAsync(Range range, ScanOptions options, Callback<Pairs> callback) {
  CallScan<KeyValue>(core_, std::move(range), options, std::move(callback));
}

void RawClientImpl::ScanTimedAsync(Range range, ScanOptions options,
                                   Callback<TimedPairs> callback) {
  CallScan<TimedPair>(core_, std::move(range), options, std::move(callback));
}

void RawClientImpl::DeleteRangeAsync(Range range, CallOptions options, StatusCallback callback) {
  CallOnRange(core_, Operation::kDeleteRange, range, options, &DeleteRawRanges,
              StatusTo(std::move(callback)));
}

void RawClientImpl::ChecksumAsync(Range range, CallOptions options, Callback<Checksum> callback) {
  CallOnRange(core_, Operation::kChecksum, range, options, &ChecksumRawRanges,
              ResultTo(std::move(callback)));
}

void RawClientImpl::SumAsync(Range range, CallOptions options, Callback<RangeSums> callback) {
  CallOnRange(core_, Operation::kChecksum, range, options, &SumRawRanges,
              ResultTo(std::move(callback)));
}

std::string RawClientImpl::MetricsText() const {
  core_->metrics().in_flight.Set(static_cast<double>(core_->in_flight()));
  return registry_->ToText();
}

Checksum RawClientImpl::ChecksumOf(const KeyValue& pair) const {
  return SumOf(pair.key, pair.value).checksum;
}

RangeSums RawClientImpl::SumOf(std::string_view key, std::string_view value) const {
  return SumOfPair(core_->codec(), key, value);
}

}  // namespace flotilla::client
