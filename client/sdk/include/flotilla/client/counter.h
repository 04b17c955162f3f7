// A counter in one key that any number of clients change at once, by compare-and-swap.
//
//   Counter visits(*client, "visits");
//   absl::StatusOr<int64_t> now = visits.Add(1);
//
// The key's value is the number as decimal text, such as "42", as `flotilla kv get` shows it.
#ifndef FLOTILLA_CLIENT_COUNTER_H_
#define FLOTILLA_CLIENT_COUNTER_H_

#include <charconv>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "flotilla/client/raw_client.h"

namespace flotilla::client {

// Thread-safe.
class Counter {
 public:
  // Additions that lose against others' so often in a row fail with Aborted.
  static constexpr int kMaxAttempts = 256;

  // `client` must outlive the counter and its operations.
  Counter(RawClient& client, std::string key) : client_(&client), key_(std::move(key)) {}

  // Adds `delta` and returns the sum. A key that is not there counts as 0.
  //
  // Undetermined (IsUndetermined): `delta` may have been added, once, or still may be, as with any
  // write. It is not added again, so nothing is ever counted twice. After any other error it was
  // not added: FailedPrecondition if the key holds no number, OutOfRange if the sum does not fit
  // into 64 bits, Aborted after kMaxAttempts.
  //
  // `options.timeout` is the time of each attempt. With `options.ttl` the key expires so long after
  // its latest addition.
  absl::StatusOr<int64_t> Add(int64_t delta, WriteOptions options = {}) const {
    return internal::WaitFor<absl::StatusOr<int64_t>>(
        client_->core(), [&](auto done) { AddAsync(delta, options, std::move(done)); });
  }
  void AddAsync(int64_t delta, WriteOptions options, RawClient::Callback<int64_t> callback) const {
    auto addition =
        std::make_unique<Addition>(Addition{client_, key_, delta, options, std::move(callback)});
    client_->GetAsync(key_, CallOptions{options.timeout},
                      [addition = std::move(addition)](auto value) mutable {
                        if (!value.ok()) return std::move(addition->callback)(value.status());
                        Try(std::move(addition), *std::move(value));
                      });
  }

  // The current number.
  absl::StatusOr<int64_t> Get(CallOptions options = {}) const {
    const absl::StatusOr<RawClient::Value> value = client_->Get(key_, options);
    if (!value.ok()) return value.status();
    return NumberIn(key_, *value);
  }

 private:
  struct Addition {
    RawClient* client;
    std::string key;
    int64_t delta;
    WriteOptions options;
    RawClient::Callback<int64_t> callback;
    int attempts = 0;
  };

  static absl::StatusOr<int64_t> NumberIn(const std::string& key, const RawClient::Value& value) {
    if (!value) return 0;
    int64_t number = 0;
    const char* const end = value->data() + value->size();
    const auto [parsed, error] = std::from_chars(value->data(), end, number);
    if (error == std::errc() && parsed == end) return number;
    return absl::FailedPreconditionError("the value of key '" + key + "' is not a 64-bit number");
  }

  static absl::StatusOr<int64_t> Sum(const Addition& addition, const RawClient::Value& value) {
    const absl::StatusOr<int64_t> number = NumberIn(addition.key, value);
    int64_t sum = 0;
    if (!number.ok() || !__builtin_add_overflow(*number, addition.delta, &sum)) {
      return number.ok() ? absl::StatusOr<int64_t>(sum) : number;
    }
    return absl::OutOfRangeError("the counter in key '" + addition.key + "' is " +
                                 std::to_string(*number) + ": adding " +
                                 std::to_string(addition.delta) + " exceeds 64 bits");
  }

  // Swaps the sum in if the key still holds `value`.
  static void Try(std::unique_ptr<Addition> addition, RawClient::Value value) {
    const absl::StatusOr<int64_t> sum = Sum(*addition, value);
    if (!sum.ok()) return std::move(addition->callback)(sum.status());
    if (++addition->attempts > kMaxAttempts) {
      return std::move(addition->callback)(
          absl::AbortedError("the counter in key '" + addition->key + "' changed during each of " +
                             std::to_string(kMaxAttempts) + " attempts"));
    }
    Addition& a = *addition;
    a.client->CompareAndSwapAsync(
        a.key, std::move(value), std::to_string(*sum), a.options,
        [addition = std::move(addition), sum = *sum](absl::StatusOr<CasResult> result) mutable {
          if (!result.ok()) return std::move(addition->callback)(result.status());
          if (result->swapped) return std::move(addition->callback)(sum);
          Try(std::move(addition), std::move(result->previous));
        });
  }

  RawClient* client_;
  std::string key_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_COUNTER_H_
