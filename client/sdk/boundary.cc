// The compiled side of flotilla/client/internal/boundary.h: a cluster connection behind C
// functions.
#include "flotilla/client/internal/boundary.h"

#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/sdk/boundary_client.h"
#include "client/sdk/cluster_connection.h"
#include "client/sdk/txn/engine.h"
#include "common/base/bytes.h"
#include "common/base/check.h"

namespace flotilla::client::boundary {
namespace {

using std::chrono::milliseconds;

std::string Copy(const Bytes& bytes) { return std::string(bytes.data, bytes.size); }
Bytes View(std::string_view text) { return {text.data(), text.size()}; }

// Where an answer goes.
class Caller {
 public:
  Caller(Done done, void* context) : done_(done), context_(context) {}

  void Answer(const boundary::Answer& answer) const {
    const env::ApplicationCode application;
    done_(context_, &answer);
  }
  void operator()(const absl::Status& status) const { Answer(AnswerOf(status)); }
  void operator()(const absl::StatusOr<CasResult>& result) const {
    if (!result.ok()) return (*this)(result.status());
    boundary::Answer answer;
    answer.swapped = result->swapped;
    AnswerValue(answer, result->previous);
  }
  // `fill(value, answer)` makes the answer of an operation that returned a value.
  template <typename T, typename Fill>
  RawClient::Callback<T> Filling(Fill fill) const {
    return [caller = *this, fill](absl::StatusOr<T> value) {
      if (!value.ok()) return caller(value.status());
      boundary::Answer answer;
      fill(*value, answer);
      caller.Answer(answer);
    };
  }
  RawClient::Callback<RawClient::Pairs> FillingPairs() const {
    return [caller = *this](absl::StatusOr<RawClient::Pairs> pairs) {
      if (!pairs.ok()) return caller(pairs.status());
      std::vector<Pair> views;
      views.reserve(pairs->size());
      for (const KeyValue& pair : *pairs) views.push_back({View(pair.key), View(pair.value)});
      boundary::Answer answer;
      answer.pairs = views.data();
      answer.pair_count = views.size();
      caller.Answer(answer);
    };
  }
  // Answers an operation that returns a key's value, or that the key does not exist.
  void AnswerValue(boundary::Answer answer, const RawClient::Value& value) const {
    const Pair pair{{}, value ? View(*value) : Bytes()};
    answer.pairs = &pair;
    answer.pair_count = value ? 1 : 0;
    Answer(answer);
  }
  // Answers an operation on a key group.
  void AnswerValues(boundary::Answer answer, const std::vector<RawClient::Value>& values) const {
    std::vector<Pair> views;
    views.reserve(values.size());
    for (const RawClient::Value& value : values)
      views.push_back({{}, value ? View(*value) : Bytes()});
    answer.pairs = views.data();
    answer.pair_count = views.size();
    Answer(answer);
  }

 private:
  Done done_;
  void* context_;
};

void FillChecksum(const Checksum& checksum, Answer& answer) {
  answer.crc64_xor = checksum.crc64_xor;
  answer.keys = checksum.keys;
  answer.bytes = checksum.bytes;
}

ClientOptions OptionsOf(const SettingsV3& settings) {
  ClientOptions options;
  options.pd_addresses.clear();
  for (size_t i = 0; i < settings.pd_address_count; ++i) {
    options.pd_addresses.push_back(Copy(settings.pd_addresses[i]));
  }
  options.tls = {Copy(settings.tls_ca), Copy(settings.tls_cert), Copy(settings.tls_key)};
  options.keyspace = Copy(settings.keyspace);
  options.api_version = static_cast<ApiVersion>(settings.api_version);
  options.transport = static_cast<Transport>(settings.transport);
  options.timeout = milliseconds(settings.timeout);
  options.request_timeout = milliseconds(settings.request_timeout);
  options.retry_budget = milliseconds(settings.retry_budget);
  options.connect_timeout = milliseconds(settings.connect_timeout);
  options.max_in_flight = settings.max_in_flight;
  options.batch_keys = settings.batch_keys;
  options.batch_bytes = settings.batch_bytes;
  options.batch_parallel = settings.batch_parallel;
  options.scan_page_rows = static_cast<uint32_t>(settings.scan_page_rows);
  options.threads = settings.threads;
  options.token = Copy(settings.token);
  options.token_file = Copy(settings.token_file);
  options.forwarding = settings.forwarding;
  options.zone = Copy(settings.zone);
  return options;
}

std::vector<std::string> KeysOf(const Request& request) {
  std::vector<std::string> keys;
  keys.reserve(request.pair_count);
  for (size_t i = 0; i < request.pair_count; ++i) keys.push_back(Copy(request.pairs[i].key));
  return keys;
}

RawClient::Pairs PairsOf(const Request& request) {
  RawClient::Pairs pairs;
  pairs.reserve(request.pair_count);
  for (size_t i = 0; i < request.pair_count; ++i) {
    pairs.push_back({Copy(request.pairs[i].key), Copy(request.pairs[i].value)});
  }
  return pairs;
}

Range RangeOf(const Request& request) {
  return {Copy(request.pairs->key), Copy(request.pairs->value)};
}

WriteOptions WriteOptionsOf(const Request& request) {
  return {.ttl = std::chrono::seconds(request.ttl_s),
          .timeout = milliseconds(request.timeout_ms),
          .resend_unanswered = request.resend_unanswered};
}

ScanOptions ScanOptionsOf(const Request& request) {
  return {.limit = request.limit,
          .reverse = request.reverse,
          .key_only = request.key_only,
          .timeout = milliseconds(request.timeout_ms),
          .max_bytes = request.max_bytes};
}

void StartPoint(RawClient& client, const Request& request, const Caller& caller) {
  const CallOptions options{milliseconds(request.timeout_ms)};
  std::string key = Copy(request.pairs->key);
  switch (request.command) {
    case kGet:
      return client.GetAsync(std::move(key), options,
                             [caller](absl::StatusOr<RawClient::Value> value) {
                               if (!value.ok()) return caller(value.status());
                               caller.AnswerValue({}, *value);
                             });
    case kPut:
      return client.PutAsync(std::move(key), Copy(request.pairs->value), WriteOptionsOf(request),
                             caller);
    case kDelete:
      return client.DeleteAsync(std::move(key), options, caller);
    case kCompareAndDelete:
      return client.CompareAndDeleteAsync(std::move(key), Copy(request.pairs->value), options,
                                          caller);
    case kGetTtl:
      return client.GetTtlAsync(
          std::move(key), options,
          caller.Filling<std::optional<std::chrono::seconds>>([](const auto& ttl, Answer& answer) {
            if (ttl) answer.ttl_s = ttl->count();
          }));
    default: {
      CHECK(request.command == kCompareAndSwap) << request.command;
      RawClient::Value expected;
      if (request.expected != nullptr) expected = Copy(*request.expected);
      return client.CompareAndSwapAsync(std::move(key), std::move(expected),
                                        Copy(request.pairs->value), WriteOptionsOf(request),
                                        caller);
    }
  }
}

RawClient::Value ValueOf(const GroupItem& item) {
  return item.value.data == nullptr ? RawClient::Value() : Copy(item.value);
}

void StartGroupGet(RawClient& client, const GroupRequest& request, const Caller& caller) {
  std::vector<std::string> keys;
  keys.reserve(request.read_count);
  for (size_t i = 0; i < request.read_count; ++i) keys.push_back(Copy(request.reads[i].key));
  client.GroupGetAsync(std::move(keys), {milliseconds(request.timeout_ms)},
                       [caller](const absl::StatusOr<std::vector<RawClient::Value>>& values) {
                         if (!values.ok()) return caller(values.status());
                         caller.AnswerValues({}, *values);
                       });
}

void StartGroupSwap(RawClient& client, const GroupRequest& request, const Caller& caller) {
  std::vector<GroupCondition> conditions;
  for (const GroupItem& item : std::span(request.reads, request.read_count)) {
    conditions.push_back({Copy(item.key), ValueOf(item)});
  }
  std::vector<GroupMutation> mutations;
  for (const GroupItem& item : std::span(request.writes, request.write_count)) {
    mutations.push_back({Copy(item.key), ValueOf(item), std::chrono::seconds(item.ttl_s)});
  }
  client.GroupCompareAndSwapAsync(std::move(conditions), std::move(mutations),
                                  {milliseconds(request.timeout_ms)},
                                  [caller](const absl::StatusOr<GroupCasResult>& result) {
                                    if (!result.ok()) return caller(result.status());
                                    Answer answer;
                                    answer.swapped = result->swapped;
                                    caller.AnswerValues(answer, result->current);
                                  });
}

// By Command.
constexpr std::string_view kCommandNames[] = {
    "get",  "put",          "delete",           "batch_get", "batch_put", "batch_delete",
    "scan", "delete_range", "compare_and_swap", "get_ttl",   "checksum",  "compare_and_delete"};

// False: the call is refused, and has been answered.
bool AdmitCall(Client& client, std::string_view name, Bytes key, size_t keys, Done& done,
               void*& context) {
  const RawCore& raw = *client.raw->core();
  if (raw.guard == nullptr) return true;
  if (const absl::Status status = CallGuard::CheckCall(raw.guard); !status.ok()) {
    Report(status, done, context);
    return false;
  }
  if (raw.guard->has_hook()) {
    raw.guard->Trace({View(name), View(raw.keyspace), key, keys}, done, context);
  }
  return true;
}

Client* OpenClient(const SettingsV3& settings, const Hook* hook, Done done, void* context) {
  const env::LibraryCode library;
  const auto guard = CallGuard::Open(OptionsOf(settings), hook == nullptr ? Hook() : *hook);
  absl::Status status = guard.status();
  if (status.ok()) {
    ClusterConnection& connection = (*guard)->connection();
    status = hook == nullptr ? connection.OpenKeyspace() : connection.ReachPd();
    if (status.ok()) return new Client{*guard, hook == nullptr ? &connection.raw() : nullptr};
    (*guard)->Close();
  }
  Report(status, done, context);
  return nullptr;
}

}  // namespace

Answer AnswerOf(const absl::Status& status) {
  Answer answer;
  answer.code = static_cast<int32_t>(status.code());
  answer.is_undetermined = internal::IsUndetermined(status);
  answer.message = View(FromAbsl(status.message()));
  return answer;
}

void Report(const absl::Status& status, Done done, void* context) { Caller{done, context}(status); }

extern "C" {

Client* flotilla_client_v1_open(const SettingsV3* settings, const Hook* hook, Done done,
                                void* context) {
  return OpenClient(*settings, hook, done, context);
}

Client* flotilla_client_v3_connect(const SettingsV3* settings, Done done, void* context) {
  return OpenClient(*settings, nullptr, done, context);
}

void flotilla_client_v1_close(Client* client) {
  const env::LibraryCode library;
  // Callbacks may use the handle until the connection has ended.
  if (client->guard != nullptr) client->guard->Close();
  delete client;
}

void flotilla_client_v1_start(Client* client, const Request* request, Done done, void* context) {
  const env::LibraryCode library;
  const Bytes key = request->pair_count == 0 ? Bytes() : request->pairs->key;
  const std::string_view name = kCommandNames[request->command];
  if (!AdmitCall(*client, name, key, request->pair_count, done, context)) return;
  RawClient& raw = *client->raw;
  const Caller caller(done, context);
  const CallOptions options{milliseconds(request->timeout_ms)};
  switch (request->command) {
    case kBatchGet:
      return raw.BatchGetAsync(KeysOf(*request), options, caller.FillingPairs());
    case kBatchPut:
      return raw.BatchPutAsync(PairsOf(*request), WriteOptionsOf(*request), caller);
    case kBatchDelete:
      return raw.BatchDeleteAsync(KeysOf(*request), options, caller);
    case kScan:
      return raw.ScanAsync(RangeOf(*request), ScanOptionsOf(*request), caller.FillingPairs());
    case kDeleteRange:
      return raw.DeleteRangeAsync(RangeOf(*request), options, caller);
    case kChecksum:
      return raw.ChecksumAsync(RangeOf(*request), options, caller.Filling<Checksum>(FillChecksum));
    default:
      return StartPoint(raw, *request, caller);
  }
}

void flotilla_client_v1_start_group(Client* client, const GroupRequest* request, Done done,
                                    void* context) {
  const env::LibraryCode library;
  const size_t keys = request->read_count + request->write_count;
  const GroupItem* const first = request->read_count > 0 ? request->reads : request->writes;
  const std::string_view name = request->is_read ? "group_get" : "group_compare_and_swap";
  if (!AdmitCall(*client, name, keys == 0 ? Bytes() : first->key, keys, done, context)) return;
  if (request->is_read) return StartGroupGet(*client->raw, *request, {done, context});
  StartGroupSwap(*client->raw, *request, {done, context});
}

void flotilla_client_v1_checksum_of(Client* client, const Pair* pair, Answer* answer) {
  FillChecksum(client->raw->ChecksumOf({Copy(pair->key), Copy(pair->value)}), *answer);
}

void flotilla_client_v1_metrics(Client* client, Done done, void* context) {
  const env::LibraryCode library;
  std::string text;
  if (client->raw == nullptr) {
    if (CallGuard::CheckCall(client->guard.get()).ok())
      text = client->guard->connection().MetricsText();
  } else if (CallGuard::CheckCall(client->raw->core()->guard).ok()) {
    text = client->raw->MetricsText();
  }
  Answer answer;
  answer.message = View(text);
  Caller{done, context}.Answer(answer);
}

RawCore* flotilla_client_v1_core(Client* client) { return client->raw->core(); }

bool flotilla_client_v1_is_own_thread(const RawCore* raw, const TxnHandle* handle,
                                      const TxnEngine* engine) {
  const CallGuard* guard = engine == nullptr ? nullptr : engine->guard;
  if (handle != nullptr) guard = handle->guard.get();
  if (raw != nullptr) guard = raw->guard;
  return guard != nullptr && guard->IsOwnThread();
}

}  // extern "C"

}  // namespace flotilla::client::boundary
