// The client of a Flotilla cluster: raw keys and values, linearizable.
//
//   flotilla::client::ClientOptions options;
//   options.pd_addresses = {"127.0.0.1:2379"};
//   auto client = flotilla::client::Connect(options);
//   if (!client.ok()) ...
//   absl::Status put = (*client)->Put("key", "value");
//
// Every call has a form that waits and a form that calls back. Callbacks run on the client's
// threads: they must not block, and so must not use the waiting forms or destroy the client.
// Futures and coroutines: flotilla/client/async_client.h.
//
// What a status means:
//   OK                 the operation took effect.
//   Undetermined       (IsUndetermined) a write may or may not have taken effect, and still may:
//                      the connection broke under it, or no answer came within
//                      ClientOptions::request_timeout. Not even a read can decide it, because a
//                      delayed copy of the request may arrive after the read.
//   DeadlineExceeded   it did not take effect within its time, and never will. Unavailable: the
//                      retry budget was used up; the message names the last refusal.
//   InvalidArgument    the request itself is wrong, as the message says.
//   ResourceExhausted  too many operations are in flight in this client.
//   Cancelled          the client is closing.
//
// A write is sent again only while it is certain that no store has executed it and none will: it
// was not sent yet, or it was refused. WriteOptions::resend_unanswered says otherwise.
#ifndef FLOTILLA_CLIENT_RAW_CLIENT_H_
#define FLOTILLA_CLIENT_RAW_CLIENT_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "flotilla/client/group.h"
#include "flotilla/client/internal/boundary.h"
#include "flotilla/client/internal/undetermined.h"
#include "flotilla/client/internal/wait.h"
#include "flotilla/client/options.h"
#include "flotilla/client/raw_types.h"

namespace flotilla::client {

// True when a write failed such that it may have taken effect.
inline bool IsUndetermined(const absl::Status& status) { return internal::IsUndetermined(status); }

// Thread-safe.
class RawClient {
 public:
  template <typename T>
  using Callback = absl::AnyInvocable<void(absl::StatusOr<T>) &&>;
  using StatusCallback = absl::AnyInvocable<void(absl::Status) &&>;
  using Value = std::optional<std::string>;  // Absent: no such key.
  using Pairs = std::vector<KeyValue>;

  // Ends operations in flight with Cancelled, or Undetermined, and waits for their callbacks.
  virtual ~RawClient() = default;

  virtual void GetAsync(std::string key, CallOptions options, Callback<Value> callback) = 0;
  virtual void PutAsync(std::string key, std::string value, WriteOptions options,
                        StatusCallback callback) = 0;
  virtual void DeleteAsync(std::string key, CallOptions options, StatusCallback callback) = 0;

  // The pairs that exist, ordered by key; absent keys are left out.
  virtual void BatchGetAsync(std::vector<std::string> keys, CallOptions options,
                             Callback<Pairs> callback) = 0;
  // Not atomic: after a failure some of the pairs may be written. If a key is given twice, the last
  // value wins.
  virtual void BatchPutAsync(Pairs pairs, WriteOptions options, StatusCallback callback) = 0;
  virtual void BatchDeleteAsync(std::vector<std::string> keys, CallOptions options,
                                StatusCallback callback) = 0;

  virtual void ScanAsync(Range range, ScanOptions options, Callback<Pairs> callback) = 0;
  // Not atomic across regions.
  virtual void DeleteRangeAsync(Range range, CallOptions options, StatusCallback callback) = 0;

  // Writes `value` if the key holds `expected` (absent: if there is no such key).
  virtual void CompareAndSwapAsync(std::string key, Value expected, std::string value,
                                   WriteOptions options, Callback<CasResult> callback) = 0;
  // The remaining TTL; zero: the key never expires. Absent: no such key.
  virtual void GetTtlAsync(std::string key, CallOptions options,
                           Callback<std::optional<std::chrono::seconds>> callback) = 0;
  virtual void ChecksumAsync(Range range, CallOptions options, Callback<Checksum> callback) = 0;

  // The blocking forms.
  absl::StatusOr<Value> Get(std::string key, CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<Value>>(
        core(), [&](auto done) { GetAsync(std::move(key), options, std::move(done)); });
  }
  absl::Status Put(std::string key, std::string value, WriteOptions options = {}) {
    return internal::WaitFor<absl::Status>(core(), [&](auto done) {
      PutAsync(std::move(key), std::move(value), options, std::move(done));
    });
  }
  absl::Status Delete(std::string key, CallOptions options = {}) {
    return internal::WaitFor<absl::Status>(
        core(), [&](auto done) { DeleteAsync(std::move(key), options, std::move(done)); });
  }
  absl::StatusOr<Pairs> BatchGet(std::vector<std::string> keys, CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<Pairs>>(
        core(), [&](auto done) { BatchGetAsync(std::move(keys), options, std::move(done)); });
  }
  absl::Status BatchPut(Pairs pairs, WriteOptions options = {}) {
    return internal::WaitFor<absl::Status>(
        core(), [&](auto done) { BatchPutAsync(std::move(pairs), options, std::move(done)); });
  }
  absl::Status BatchDelete(std::vector<std::string> keys, CallOptions options = {}) {
    return internal::WaitFor<absl::Status>(
        core(), [&](auto done) { BatchDeleteAsync(std::move(keys), options, std::move(done)); });
  }
  absl::StatusOr<Pairs> Scan(Range range, ScanOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<Pairs>>(
        core(), [&](auto done) { ScanAsync(std::move(range), options, std::move(done)); });
  }
  absl::Status DeleteRange(Range range, CallOptions options = {}) {
    return internal::WaitFor<absl::Status>(
        core(), [&](auto done) { DeleteRangeAsync(std::move(range), options, std::move(done)); });
  }
  absl::StatusOr<CasResult> CompareAndSwap(std::string key, Value expected, std::string value,
                                           WriteOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<CasResult>>(core(), [&](auto done) {
      CompareAndSwapAsync(std::move(key), std::move(expected), std::move(value), options,
                          std::move(done));
    });
  }
  absl::StatusOr<std::optional<std::chrono::seconds>> GetTtl(std::string key,
                                                             CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<std::optional<std::chrono::seconds>>>(
        core(), [&](auto done) { GetTtlAsync(std::move(key), options, std::move(done)); });
  }
  absl::StatusOr<Checksum> ComputeChecksum(Range range, CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<Checksum>>(
        core(), [&](auto done) { ChecksumAsync(std::move(range), options, std::move(done)); });
  }

  // The checksum of one pair as the cluster computes it, to compare what was written with what is
  // stored.
  virtual Checksum ChecksumOf(const KeyValue& pair) const = 0;

  // The client's metrics in Prometheus' text format.
  virtual std::string MetricsText() const = 0;

  // Atomic operations on the keys of one group (group.h). They have defaults, so that an
  // application's own implementation may omit them. The first returns a value for each key; the
  // second applies all mutations if all conditions hold, and otherwise none.
  // NOLINTBEGIN(performance-unnecessary-value-param): overrides move from them.
  virtual void GroupGetAsync(std::vector<std::string>, CallOptions,
                             Callback<std::vector<Value>> callback) {
    std::move(callback)(absl::UnimplementedError("this RawClient has no group operations"));
  }
  virtual void GroupCompareAndSwapAsync(std::vector<GroupCondition>, std::vector<GroupMutation>,
                                        CallOptions, Callback<GroupCasResult> callback) {
    std::move(callback)(absl::UnimplementedError("this RawClient has no group operations"));
  }
  // NOLINTEND(performance-unnecessary-value-param)
  void GroupWriteAsync(std::vector<GroupMutation> mutations, CallOptions options,
                       StatusCallback callback) {
    auto done = [to = std::move(callback)](const auto& got) mutable {
      std::move(to)(got.status());
    };
    GroupCompareAndSwapAsync({}, std::move(mutations), options, std::move(done));
  }
  absl::StatusOr<std::vector<Value>> GroupGet(std::vector<std::string> keys,
                                              CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<std::vector<Value>>>(
        core(), [&](auto done) { GroupGetAsync(std::move(keys), options, std::move(done)); });
  }
  absl::StatusOr<GroupCasResult> GroupCompareAndSwap(std::vector<GroupCondition> conditions,
                                                     std::vector<GroupMutation> mutations,
                                                     CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<GroupCasResult>>(core(), [&](auto done) {
      GroupCompareAndSwapAsync(std::move(conditions), std::move(mutations), options,
                               std::move(done));
    });
  }
  absl::Status GroupWrite(std::vector<GroupMutation> mutations, CallOptions options = {}) {
    return GroupCompareAndSwap({}, std::move(mutations), options).status();
  }

  // For RunQuery (query.h). Null: this RawClient runs no queries.
  virtual boundary::RawCore* core() { return nullptr; }

  // Deletes the key if it holds `expected`.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): overrides move from them.
  virtual void CompareAndDeleteAsync(std::string, std::string /*expected*/, CallOptions,
                                     Callback<CasResult> callback) {
    std::move(callback)(absl::UnimplementedError("this RawClient has no compare-and-delete"));
  }
  absl::StatusOr<CasResult> CompareAndDelete(std::string key, std::string expected,
                                             CallOptions options = {}) {
    return internal::WaitFor<absl::StatusOr<CasResult>>(core(), [&](auto done) {
      CompareAndDeleteAsync(std::move(key), std::move(expected), options, std::move(done));
    });
  }
};

// Reaches PD and learns the keyspace. Unavailable when no PD member answers within
// options.connect_timeout, NotFound when there is no such keyspace.
absl::StatusOr<std::unique_ptr<RawClient>> Connect(const ClientOptions& options);

}  // namespace flotilla::client

#include "flotilla/client/internal/bound_client.h"  // Connect

#endif  // FLOTILLA_CLIENT_RAW_CLIENT_H_
