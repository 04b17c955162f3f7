// Operations on ranges that the stores do in place, so that no rows travel. The ranges are as for
// StreamPlan. Each function calls back once, maybe before it returns.
#ifndef FLOTILLA_CLIENT_SDK_RANGE_RANGE_CALLS_H_
#define FLOTILLA_CLIENT_SDK_RANGE_RANGE_CALLS_H_

#include <chrono>
#include <cstddef>
#include <string_view>
#include <vector>

#include "client/sdk/data_set.h"
#include "client/sdk/fanout.h"
#include "client/sdk/range/range_source.h"

namespace flotilla::client {

// These three end the operation `call`. Without a `timeout`, each region has that of the client.
void DeleteRawRanges(RawCall<NoResult> call, std::vector<KeyRange> ranges,
                     std::chrono::milliseconds timeout);
void ChecksumRawRanges(RawCall<Checksum> call, std::vector<KeyRange> ranges,
                       std::chrono::milliseconds timeout);
void SumRawRanges(RawCall<RangeSums> call, std::vector<KeyRange> ranges,
                  std::chrono::milliseconds timeout);

// Sums the user keys of `range` in a snapshot, `concurrency` regions at a time.
void SumSnapshot(const RangeSource& snapshot, const KeyRange& range, size_t concurrency,
                 RawClient::Callback<RangeSums> callback);
// What one pair adds to the sums that the stores compute.
RangeSums SumOfPair(const KeyCodec& codec, std::string_view user_key, std::string_view value);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RANGE_RANGE_CALLS_H_
