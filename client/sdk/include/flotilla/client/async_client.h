// The operations of a RawClient for futures and for C++20 coroutines.
//
//   AsyncClient async(*client);
//   std::future<absl::Status> put = async.Put("key", "value").Future();
//   absl::StatusOr<RawClient::Value> value = co_await async.Get("key");
//
// async_call.h says on which thread a coroutine resumes and how it is cancelled; task.h has a
// coroutine type for applications that have none.
//
// GCC 12 rejects a list of unknown length inside a co_await expression ("array used as
// initializer"): give BatchGet and its like a vector that has a name.
#ifndef FLOTILLA_CLIENT_ASYNC_CLIENT_H_
#define FLOTILLA_CLIENT_ASYNC_CLIENT_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "flotilla/client/async_call.h"
#include "flotilla/client/counter.h"
#include "flotilla/client/prefix_range.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/client/scan_iterator.h"

namespace flotilla::client {

// A range as an argument: {"a", "b"}, PrefixRange("a"), or a Range that has a name. GCC 12 destroys
// a temporary Range{"a", "b"} inside a co_await expression twice, so that it is not accepted.
class RangeArgument {
 public:
  RangeArgument(std::string start, std::string end) : range_{std::move(start), std::move(end)} {}
  RangeArgument(PrefixRange range) : range_(std::move(range)) {}
  RangeArgument(const Range& range) : range_(range) {}
  RangeArgument(Range&& range) = delete;

  Range Take() && { return std::move(range_); }

 private:
  Range range_;
};

// Thread-safe. Nothing is sent before the operation is awaited or its future taken.
class AsyncClient {
 public:
  using Value = RawClient::Value;
  using Pairs = RawClient::Pairs;
  template <typename T>
  using Result = AsyncCall<absl::StatusOr<T>>;

  // `client` must outlive all operations. `executor` resumes coroutines; without it the client's
  // threads do.
  explicit AsyncClient(RawClient& client, CoroutineExecutor executor = {})
      : client_(&client), executor_(std::move(executor)) {}

  Result<Value> Get(std::string key, CallOptions options = {}) const {
    return Read<Value>([client = client_, key = std::move(key), options](auto done) mutable {
      client->GetAsync(std::move(key), options, std::move(done));
    });
  }
  AsyncCall<absl::Status> Put(std::string key, std::string value, WriteOptions options = {}) const {
    return Write<absl::Status>([client = client_, key = std::move(key), value = std::move(value),
                                options](auto done) mutable {
      client->PutAsync(std::move(key), std::move(value), options, std::move(done));
    });
  }
  AsyncCall<absl::Status> Delete(std::string key, CallOptions options = {}) const {
    return Write<absl::Status>(
        [client = client_, key = std::move(key), options](auto done) mutable {
          client->DeleteAsync(std::move(key), options, std::move(done));
        });
  }
  Result<Pairs> BatchGet(std::vector<std::string> keys, CallOptions options = {}) const {
    return Read<Pairs>([client = client_, keys = std::move(keys), options](auto done) mutable {
      client->BatchGetAsync(std::move(keys), options, std::move(done));
    });
  }
  AsyncCall<absl::Status> BatchPut(Pairs pairs, WriteOptions options = {}) const {
    return Write<absl::Status>(
        [client = client_, pairs = std::move(pairs), options](auto done) mutable {
          client->BatchPutAsync(std::move(pairs), options, std::move(done));
        });
  }
  AsyncCall<absl::Status> BatchDelete(std::vector<std::string> keys,
                                      CallOptions options = {}) const {
    return Write<absl::Status>(
        [client = client_, keys = std::move(keys), options](auto done) mutable {
          client->BatchDeleteAsync(std::move(keys), options, std::move(done));
        });
  }
  Result<Pairs> Scan(RangeArgument range, ScanOptions options = {}) const {
    return Read<Pairs>(
        [client = client_, range = std::move(range).Take(), options](auto done) mutable {
          client->ScanAsync(std::move(range), options, std::move(done));
        });
  }
  // The next page of a scan in bounded memory; no rows at the end. A pager reads one page at a
  // time, and is not used any more once a call was stopped.
  Result<Pairs> NextPage(ScanPager& pager) const {
    return Read<Pairs>([&pager](auto done) { pager.NextPageAsync(std::move(done)); });
  }
  AsyncCall<absl::Status> DeleteRange(RangeArgument range, CallOptions options = {}) const {
    return Write<absl::Status>(
        [client = client_, range = std::move(range).Take(), options](auto done) mutable {
          client->DeleteRangeAsync(std::move(range), options, std::move(done));
        });
  }
  Result<CasResult> CompareAndSwap(std::string key, Value expected, std::string value,
                                   WriteOptions options = {}) const {
    return Write<absl::StatusOr<CasResult>>([client = client_, key = std::move(key),
                                             expected = std::move(expected),
                                             value = std::move(value), options](auto done) mutable {
      client->CompareAndSwapAsync(std::move(key), std::move(expected), std::move(value), options,
                                  std::move(done));
    });
  }
  Result<CasResult> CompareAndDelete(std::string key, std::string expected,
                                     CallOptions options = {}) const {
    return Write<absl::StatusOr<CasResult>>([client = client_, key = std::move(key),
                                             expected = std::move(expected),
                                             options](auto done) mutable {
      client->CompareAndDeleteAsync(std::move(key), std::move(expected), options, std::move(done));
    });
  }
  // Counter::Add. The counter may be destroyed before the operation ends.
  Result<int64_t> Add(const Counter& counter, int64_t delta, WriteOptions options = {}) const {
    return Write<absl::StatusOr<int64_t>>([counter, delta, options](auto done) mutable {
      counter.AddAsync(delta, options, std::move(done));
    });
  }
  Result<std::optional<std::chrono::seconds>> GetTtl(std::string key,
                                                     CallOptions options = {}) const {
    return Read<std::optional<std::chrono::seconds>>(
        [client = client_, key = std::move(key), options](auto done) mutable {
          client->GetTtlAsync(std::move(key), options, std::move(done));
        });
  }
  Result<Checksum> ComputeChecksum(RangeArgument range, CallOptions options = {}) const {
    return Read<Checksum>(
        [client = client_, range = std::move(range).Take(), options](auto done) mutable {
          client->ChecksumAsync(std::move(range), options, std::move(done));
        });
  }
  Result<std::vector<Value>> GroupGet(std::vector<std::string> keys,
                                      CallOptions options = {}) const {
    return Read<std::vector<Value>>(
        [client = client_, keys = std::move(keys), options](auto done) mutable {
          client->GroupGetAsync(std::move(keys), options, std::move(done));
        });
  }
  AsyncCall<absl::Status> GroupWrite(std::vector<GroupMutation> mutations,
                                     CallOptions options = {}) const {
    return Write<absl::Status>(
        [client = client_, mutations = std::move(mutations), options](auto done) mutable {
          client->GroupWriteAsync(std::move(mutations), options, std::move(done));
        });
  }
  Result<GroupCasResult> GroupCompareAndSwap(std::vector<GroupCondition> conditions,
                                             std::vector<GroupMutation> mutations,
                                             CallOptions options = {}) const {
    return Write<absl::StatusOr<GroupCasResult>>(
        [client = client_, conditions = std::move(conditions), mutations = std::move(mutations),
         options](auto done) mutable {
          client->GroupCompareAndSwapAsync(std::move(conditions), std::move(mutations), options,
                                           std::move(done));
        });
  }

 private:
  template <typename T, typename Start>
  Result<T> Read(Start start) const {
    return {CallKind::kRead, std::move(start), executor_};
  }
  template <typename T, typename Start>
  AsyncCall<T> Write(Start start) const {
    return {CallKind::kWrite, std::move(start), executor_};
  }

  RawClient* client_;
  CoroutineExecutor executor_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ASYNC_CLIENT_H_
