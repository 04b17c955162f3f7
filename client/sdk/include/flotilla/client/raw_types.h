// Arguments and results of RawClient's operations (raw_client.h).
#ifndef FLOTILLA_CLIENT_RAW_TYPES_H_
#define FLOTILLA_CLIENT_RAW_TYPES_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace flotilla::client {

// Longer keys, and empty ones, are refused with InvalidArgument.
inline constexpr size_t kMaxKeyBytes = 8 * 1024;

struct KeyValue {
  std::string key;
  std::string value;

  bool operator==(const KeyValue&) const = default;
};

struct CallOptions {
  // Zero: ClientOptions::timeout.
  std::chrono::milliseconds timeout{0};
};

struct WriteOptions {
  // The key expires after this time. Zero: never.
  std::chrono::seconds ttl{0};
  std::chrono::milliseconds timeout{0};
  // For Put and BatchPut: send the write again when its answer did not come, instead of ending it
  // as undetermined. The first copy may be held back on its way (by a link that is down, a kernel
  // that retransmits, a proxy) and be executed late, after the second one was acknowledged and
  // after later writes to the same keys, which are then lost although they were acknowledged; a
  // late copy also restarts the TTL. Safe only if no client writes these keys afterwards, for as
  // long as the network may delay a request: for example, keys that are each loaded once.
  bool resend_unanswered = false;
};

struct ScanOptions {
  // Rows at most. Zero: no limit; the whole result is held in memory, so mind the range.
  uint64_t limit = 0;
  // From the end of the range down, rows in descending order.
  bool reverse = false;
  // Leaves the values out.
  bool key_only = false;
  // Limits the whole scan. Zero: ClientOptions::timeout applies to each of its steps.
  std::chrono::milliseconds timeout{0};
  // The scan ends with the row that brings the result's keys and values to this size, so that more
  // rows may follow. Zero: no limit. ScanIterator uses it to read a range of any size.
  uint64_t max_bytes = 0;
};

struct CasResult {
  bool swapped = false;
  // What the key held before: not there, or its value.
  std::optional<std::string> previous;
};

struct Checksum {
  // The XOR over all pairs of CRC-64/XZ(request key, value), so that the order and the cut into
  // regions do not matter.
  uint64_t crc64_xor = 0;
  uint64_t keys = 0;
  // The total size of request keys and values.
  uint64_t bytes = 0;

  bool operator==(const Checksum&) const = default;
};

// Half-open [start, end). An empty start is the keyspace's first key; an empty end, its end.
struct Range {
  std::string start;
  std::string end;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_RAW_TYPES_H_
