// Finds the keys that cut a range into parts with equal numbers of keys.
#ifndef FLOTILLA_CLIENT_SDK_EVEN_SPLIT_H_
#define FLOTILLA_CLIENT_SDK_EVEN_SPLIT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "client/sdk/range/range_source.h"

namespace flotilla::client {

inline constexpr uint64_t kMaxSplitParts = 4096;

// Reads all keys of `range`, which is of request keys, in bounded memory, and blocks meanwhile.
// `on_progress` gets their number so far. Returns user keys that divide no key group.
// FailedPrecondition: there are fewer keys or groups than `parts`.
absl::StatusOr<std::vector<std::string>> FindEvenSplit(
    const RangeSource& source, KeyRange range, uint64_t parts,
    absl::FunctionRef<void(uint64_t)> on_progress);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_EVEN_SPLIT_H_
