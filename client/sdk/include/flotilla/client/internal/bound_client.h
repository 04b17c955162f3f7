// RawClient over the compiled client library (boundary.h). Included by raw_client.h only.
#ifndef FLOTILLA_CLIENT_INTERNAL_BOUND_CLIENT_H_
#define FLOTILLA_CLIENT_INTERNAL_BOUND_CLIENT_H_

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "flotilla/client/internal/bound_answer.h"
#include "flotilla/client/internal/bound_group.h"
#include "flotilla/client/internal/boundary.h"
#include "flotilla/client/options.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client::internal {

class BoundClient final : public RawClient {
 public:
  explicit BoundClient(boundary::Client* client) : client_(client) {}
  ~BoundClient() override { boundary::flotilla_client_v1_close(client_); }
  BoundClient(const BoundClient&) = delete;
  BoundClient& operator=(const BoundClient&) = delete;

  void GetAsync(std::string key, CallOptions options, Callback<Value> callback) override {
    const boundary::Pair pair{View(key), {}};
    Start(Ask(boundary::kGet, options, &pair), std::move(callback), ValueIn);
  }
  void PutAsync(std::string key, std::string value, WriteOptions options,
                StatusCallback callback) override {
    const boundary::Pair pair{View(key), View(value)};
    Start(Ask(boundary::kPut, options, &pair), std::move(callback));
  }
  void DeleteAsync(std::string key, CallOptions options, StatusCallback callback) override {
    const boundary::Pair pair{View(key), {}};
    Start(Ask(boundary::kDelete, options, &pair), std::move(callback));
  }
  void BatchGetAsync(std::vector<std::string> keys, CallOptions options,
                     Callback<Pairs> callback) override {
    const std::vector<boundary::Pair> views = Views(keys);
    Start(Ask(boundary::kBatchGet, options, views.data(), views.size()), std::move(callback),
          PairsIn);
  }
  void BatchPutAsync(Pairs pairs, WriteOptions options, StatusCallback callback) override {
    std::vector<boundary::Pair> views;
    views.reserve(pairs.size());
    for (const KeyValue& pair : pairs) views.push_back({View(pair.key), View(pair.value)});
    Start(Ask(boundary::kBatchPut, options, views.data(), views.size()), std::move(callback));
  }
  void BatchDeleteAsync(std::vector<std::string> keys, CallOptions options,
                        StatusCallback callback) override {
    const std::vector<boundary::Pair> views = Views(keys);
    Start(Ask(boundary::kBatchDelete, options, views.data(), views.size()), std::move(callback));
  }
  void ScanAsync(Range range, ScanOptions options, Callback<Pairs> callback) override {
    const boundary::Pair bounds{View(range.start), View(range.end)};
    boundary::Request request = Ask(boundary::kScan, CallOptions{options.timeout}, &bounds);
    request.limit = options.limit;
    request.max_bytes = options.max_bytes;
    request.reverse = options.reverse;
    request.key_only = options.key_only;
    Start(request, std::move(callback), PairsIn);
  }
  void DeleteRangeAsync(Range range, CallOptions options, StatusCallback callback) override {
    const boundary::Pair bounds{View(range.start), View(range.end)};
    Start(Ask(boundary::kDeleteRange, options, &bounds), std::move(callback));
  }
  void CompareAndSwapAsync(std::string key, Value expected, std::string value, WriteOptions options,
                           Callback<CasResult> callback) override {
    const boundary::Pair pair{View(key), View(value)};
    const boundary::Bytes old = expected ? View(*expected) : boundary::Bytes();
    boundary::Request request = Ask(boundary::kCompareAndSwap, options, &pair);
    if (expected) request.expected = &old;
    Start(request, std::move(callback), SwapIn);
  }
  void CompareAndDeleteAsync(std::string key, std::string expected, CallOptions options,
                             Callback<CasResult> callback) override {
    const boundary::Pair pair{View(key), View(expected)};
    Start(Ask(boundary::kCompareAndDelete, options, &pair), std::move(callback), SwapIn);
  }
  void GetTtlAsync(std::string key, CallOptions options,
                   Callback<std::optional<std::chrono::seconds>> callback) override {
    const boundary::Pair pair{View(key), {}};
    Start(Ask(boundary::kGetTtl, options, &pair), std::move(callback),
          [](const boundary::Answer& answer) {
            std::optional<std::chrono::seconds> ttl;
            if (answer.ttl_s >= 0) ttl.emplace(answer.ttl_s);
            return ttl;
          });
  }
  void ChecksumAsync(Range range, CallOptions options, Callback<Checksum> callback) override {
    const boundary::Pair bounds{View(range.start), View(range.end)};
    Start(Ask(boundary::kChecksum, options, &bounds), std::move(callback), ChecksumIn);
  }
  Checksum ChecksumOf(const KeyValue& pair) const override {
    const boundary::Pair view{View(pair.key), View(pair.value)};
    boundary::Answer answer;
    boundary::flotilla_client_v1_checksum_of(client_, &view, &answer);
    return ChecksumIn(answer);
  }
  std::string MetricsText() const override { return MetricsOf(client_); }
  void GroupGetAsync(std::vector<std::string> keys, CallOptions options,
                     Callback<std::vector<Value>> callback) override {
    GroupCall(keys).Start(client_, options.timeout,
                          AnswerTo(std::move(callback), GroupCall::ValuesIn));
  }
  void GroupCompareAndSwapAsync(std::vector<GroupCondition> conditions,
                                std::vector<GroupMutation> mutations, CallOptions options,
                                Callback<GroupCasResult> callback) override {
    GroupCall(conditions, mutations)
        .Start(client_, options.timeout, AnswerTo(std::move(callback), GroupCall::ResultIn));
  }
  boundary::RawCore* core() override { return boundary::flotilla_client_v1_core(client_); }

 private:
  static Value ValueIn(const boundary::Answer& answer) {
    if (answer.pair_count == 0) return std::nullopt;
    return Copy(answer.pairs->value);
  }
  static CasResult SwapIn(const boundary::Answer& answer) {
    return {answer.swapped, ValueIn(answer)};
  }
  static Pairs PairsIn(const boundary::Answer& answer) {
    Pairs pairs;
    pairs.reserve(answer.pair_count);
    for (size_t i = 0; i < answer.pair_count; ++i) {
      pairs.push_back({Copy(answer.pairs[i].key), Copy(answer.pairs[i].value)});
    }
    return pairs;
  }
  static Checksum ChecksumIn(const boundary::Answer& answer) {
    return {answer.crc64_xor, answer.keys, answer.bytes};
  }
  static std::vector<boundary::Pair> Views(const std::vector<std::string>& keys) {
    std::vector<boundary::Pair> views;
    views.reserve(keys.size());
    for (const std::string& key : keys) views.push_back({View(key), {}});
    return views;
  }

  static boundary::Request Ask(boundary::Command command, CallOptions options,
                               const boundary::Pair* pairs, size_t pair_count = 1) {
    boundary::Request request;
    request.command = command;
    request.pairs = pairs;
    request.pair_count = pair_count;
    request.timeout_ms = options.timeout.count();
    return request;
  }
  static boundary::Request Ask(boundary::Command command, const WriteOptions& options,
                               const boundary::Pair* pairs, size_t pair_count = 1) {
    boundary::Request request = Ask(command, CallOptions{options.timeout}, pairs, pair_count);
    request.ttl_s = options.ttl.count();
    request.resend_unanswered = options.resend_unanswered;
    return request;
  }

  // `done`, called with the answer, is kept until then.
  template <typename Done>
  void Send(const boundary::Request& request, Done done) {
    auto* const kept = new Done(std::move(done));
    const boundary::Done call = [](void* context, const boundary::Answer* answer) {
      const std::unique_ptr<Done> called(static_cast<Done*>(context));
      (*called)(*answer);
    };
    boundary::flotilla_client_v1_start(client_, &request, call, kept);
  }
  void Start(const boundary::Request& request, StatusCallback callback) {
    Send(request, [callback = std::move(callback)](const boundary::Answer& answer) mutable {
      std::move(callback)(StatusOf(answer));
    });
  }
  template <typename T, typename Convert>
  void Start(const boundary::Request& request, Callback<T> callback, Convert convert) {
    Send(request, AnswerTo(std::move(callback), convert));
  }

  boundary::Client* const client_;
};

// With a `hook`, which may be empty, it opens no keyspace.
inline absl::StatusOr<boundary::Client*> OpenConnection(const ClientOptions& options,
                                                        const boundary::Hook* hook = nullptr) {
  std::vector<boundary::Bytes> pd_addresses;
  for (const std::string& address : options.pd_addresses) {
    pd_addresses.push_back(View(address));
  }
  boundary::SettingsV3 settings;
  settings.pd_addresses = pd_addresses.data();
  settings.pd_address_count = pd_addresses.size();
  settings.tls_ca = View(options.tls.ca);
  settings.tls_cert = View(options.tls.cert);
  settings.tls_key = View(options.tls.key);
  settings.keyspace = View(options.keyspace);
  settings.api_version = static_cast<int32_t>(options.api_version);
  settings.transport = static_cast<int32_t>(options.transport);
  settings.timeout = options.timeout.count();
  settings.request_timeout = options.request_timeout.count();
  settings.retry_budget = options.retry_budget.count();
  settings.connect_timeout = options.connect_timeout.count();
  settings.max_in_flight = options.max_in_flight;
  settings.batch_keys = options.batch_keys;
  settings.batch_bytes = options.batch_bytes;
  settings.batch_parallel = options.batch_parallel;
  settings.scan_page_rows = options.scan_page_rows;
  settings.threads = options.threads;
  settings.token = View(options.token);
  settings.token_file = View(options.token_file);
  settings.forwarding = options.forwarding;
  settings.zone = View(options.zone);
  absl::Status failure;
  boundary::Client* const client =
      hook == nullptr ? boundary::flotilla_client_v3_connect(&settings, KeepStatus, &failure)
                      : boundary::flotilla_client_v1_open(&settings, hook, KeepStatus, &failure);
  if (client == nullptr) return failure;
  return client;
}

}  // namespace flotilla::client::internal

namespace flotilla::client {

inline absl::StatusOr<std::unique_ptr<RawClient>> Connect(const ClientOptions& options) {
  const absl::StatusOr<boundary::Client*> client = internal::OpenConnection(options);
  if (!client.ok()) return client.status();
  return std::make_unique<internal::BoundClient>(*client);
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_INTERNAL_BOUND_CLIENT_H_
