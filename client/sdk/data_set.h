// What tools need beyond RawClient: the TTLs of pairs, and a checksum that differs between any two
// data sets.
#ifndef FLOTILLA_CLIENT_SDK_DATA_SET_H_
#define FLOTILLA_CLIENT_SDK_DATA_SET_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "flotilla/client/raw_client.h"

namespace flotilla::client {

// A pair with its remaining TTL.
struct TimedPair {
  std::string key;
  std::string value;
  uint64_t ttl_seconds = 0;  // 0: it never expires.

  bool operator==(const TimedPair&) const = default;
};

using TimedPairs = std::vector<TimedPair>;

// Both sums of a range. RawClient's depends on the keyspace, and does not see that two keys have
// swapped their values.
struct RangeSums {
  Checksum checksum;
  // The sum of the pairs' hashes (common/base/checksum.h), modulo 2^64. Equal data sets have equal
  // sums, whichever keyspaces and clusters hold them.
  uint64_t hash_sum = 0;

  RangeSums& operator+=(const RangeSums& other) {
    checksum.crc64_xor ^= other.checksum.crc64_xor;
    checksum.keys += other.checksum.keys;
    checksum.bytes += other.checksum.bytes;
    hash_sum += other.hash_sum;
    return *this;
  }
  bool operator==(const RangeSums&) const = default;
};

// Thread-safe. Calls end as those of RawClient do.
class DataSetClient {
 public:
  virtual ~DataSetClient() = default;

  // RawClient::ScanAsync with TTLs.
  virtual void ScanTimedAsync(Range range, ScanOptions options,
                              RawClient::Callback<TimedPairs> callback) = 0;
  // RawClient::BatchPutAsync with a TTL for each pair; that of `options` does not count.
  virtual void BatchPutTimedAsync(TimedPairs pairs, WriteOptions options,
                                  RawClient::StatusCallback callback) = 0;
  // Computed by the stores.
  virtual void SumAsync(Range range, CallOptions options,
                        RawClient::Callback<RangeSums> callback) = 0;
  // Computes the sums of one pair in the same way as the stores.
  virtual RangeSums SumOf(std::string_view key, std::string_view value) const = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_DATA_SET_H_
