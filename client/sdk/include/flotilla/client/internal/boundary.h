// The binary interface between an application and the compiled client library: C functions and
// plain data. Everything else in these headers is inline and compiled by the application, with its
// own abseil, so no type of abseil crosses this boundary. For these headers only: applications use
// RawClient.
//
// All pointers are valid only during the call to which they are passed. A function whose signature
// or whose structures change gets a new name (v2), so that a mismatch fails to link.
#ifndef FLOTILLA_CLIENT_INTERNAL_BOUNDARY_H_
#define FLOTILLA_CLIENT_INTERNAL_BOUNDARY_H_

#include <cstddef>
#include <cstdint>

namespace flotilla::client::boundary {

struct Bytes {
  const char* data = nullptr;
  size_t size = 0;
};

struct Pair {
  Bytes key;
  Bytes value;
};

// ClientOptions, field by field. Times are in milliseconds.
struct SettingsV3 {
  const Bytes* pd_addresses = nullptr;
  size_t pd_address_count = 0;
  Bytes tls_ca;
  Bytes tls_cert;
  Bytes tls_key;
  Bytes keyspace;
  int32_t api_version = 0;
  int32_t transport = 0;
  int64_t timeout = 0;
  int64_t request_timeout = 0;
  int64_t retry_budget = 0;
  int64_t connect_timeout = 0;
  uint64_t max_in_flight = 0;
  uint64_t batch_keys = 0;
  uint64_t batch_bytes = 0;
  uint64_t batch_parallel = 0;
  uint64_t scan_page_rows = 0;
  uint32_t threads = 1;
  Bytes token = {};
  Bytes token_file = {};
  bool forwarding = true;
  Bytes zone = {};
};

enum Command : int32_t {
  kGet,
  kPut,
  kDelete,
  kBatchGet,
  kBatchPut,
  kBatchDelete,
  kScan,
  kDeleteRange,
  kCompareAndSwap,
  kGetTtl,
  kChecksum,
  kCompareAndDelete,
};

struct Request {
  Command command = kGet;
  // Keys and values. A range is one pair: start and end.
  const Pair* pairs = nullptr;
  size_t pair_count = 0;
  // The value that compare-and-swap expects. Null: it expects that the key does not exist.
  const Bytes* expected = nullptr;
  int64_t timeout_ms = 0;
  int64_t ttl_s = 0;
  uint64_t limit = 0;
  uint64_t max_bytes = 0;
  bool reverse = false;
  bool key_only = false;
  bool resend_unanswered = false;
};

// A key of a group. `value.data` is null where there is no value, here and in the answer's pairs.
struct GroupItem {
  Bytes key;
  Bytes value;
  int64_t ttl_s = 0;
};

struct GroupRequest {
  // Otherwise it is a compare-and-swap.
  bool is_read = false;
  // The keys to read, or the conditions.
  const GroupItem* reads = nullptr;
  size_t read_count = 0;
  const GroupItem* writes = nullptr;
  size_t write_count = 0;
  int64_t timeout_ms = 0;
};

struct Answer {
  // The number of an absl::StatusCode, the same in all versions of abseil. 0: OK.
  int32_t code = 0;
  bool is_undetermined = false;
  bool swapped = false;
  Bytes message;
  // Rows. kGet and kCompareAndSwap return the key's (previous) value, or no row if it had none.
  const Pair* pairs = nullptr;
  size_t pair_count = 0;
  // Negative: no such key.
  int64_t ttl_s = -1;
  uint64_t crc64_xor = 0;
  uint64_t keys = 0;
  uint64_t bytes = 0;
};

// OperationInfo, field by field.
struct OperationStart {
  Bytes name;
  Bytes keyspace;
  Bytes key;
  size_t key_count = 0;
  uint64_t start_ts = 0;
};

// `end` gets what `begin` has returned, once.
struct Hook {
  void* context = nullptr;
  void* (*begin)(void* context, const OperationStart* operation) = nullptr;
  void (*end)(void* span, const Answer* answer) = nullptr;
};

struct Client;
// What the operations on raw keys of a client share.
struct RawCore;
// The transactional part of a client.
struct TxnEngine;
// A transaction or a snapshot.
struct TxnHandle;
using Done = void (*)(void* context, const Answer* answer);

extern "C" {

// Null after a failure, which `done` gets before the function returns.
Client* flotilla_client_v3_connect(const SettingsV3* settings, Done done, void* context);
// The same without a keyspace. The result serves only metrics and connection_boundary.h.
Client* flotilla_client_v1_open(const SettingsV3* settings, const Hook* hook, Done done,
                                void* context);
// Ends all operations and waits until their `done` have returned.
void flotilla_client_v1_close(Client* client);
// Calls `done` exactly once, maybe before it returns. Thread-safe.
void flotilla_client_v1_start(Client* client, const Request* request, Done done, void* context);
// The same for an operation on a group.
void flotilla_client_v1_start_group(Client* client, const GroupRequest* request, Done done,
                                    void* context);
// Fills crc64_xor, keys and bytes of `answer`.
void flotilla_client_v1_checksum_of(Client* client, const Pair* pair, Answer* answer);
// Calls `done` with the text as the answer's message, before it returns.
void flotilla_client_v1_metrics(Client* client, Done done, void* context);
// Lives as long as `client`.
RawCore* flotilla_client_v1_core(Client* client);
// Whether the caller is a thread of the client to which the first non-null argument belongs.
bool flotilla_client_v1_is_own_thread(const RawCore* raw, const TxnHandle* handle,
                                      const TxnEngine* engine);

}  // extern "C"

}  // namespace flotilla::client::boundary

#endif  // FLOTILLA_CLIENT_INTERNAL_BOUNDARY_H_
