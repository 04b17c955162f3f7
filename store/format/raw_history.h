// The changes of raw keys with history. Each is a record in the column family kWrite,
// which raw keys do not use otherwise: the engine key and the big-endian timestamp lead to the
// stored values after and before the change. So every record stands alone, and garbage collection
// deletes any that is old enough.
//
// Pure functions. Parsed records point into their bytes.
#ifndef FLOTILLA_STORE_FORMAT_RAW_HISTORY_H_
#define FLOTILLA_STORE_FORMAT_RAW_HISTORY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "store/format/value_format.h"

namespace flotilla::store {

struct RawChange {
  std::string_view engine_key;
  uint64_t timestamp = 0;
  // None: the key does not exist.
  std::optional<StoredValue> after = {};
  std::optional<StoredValue> before = {};
  // The key was deleted with its range, for which feeds have one event.
  bool is_of_range = false;
};

// In place of the value after a change, it marks a deletion with the key's range. No stored value
// has these flags.
inline constexpr std::string_view kDeletedWithRange = "\xff";

std::string RawChangeKey(std::string_view engine_key, uint64_t timestamp);
// Both are in the stored form, or empty if the key does not exist.
std::string EncodeRawChange(std::string_view after, std::string_view before);
// DataLoss if the record is malformed.
absl::StatusOr<RawChange> ParseRawChange(std::string_view key, std::string_view value);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_FORMAT_RAW_HISTORY_H_
