#include "store/format/raw_history.h"

#include "common/base/coding.h"
#include "common/base/status_macros.h"

namespace flotilla::store {

std::string RawChangeKey(std::string_view engine_key, uint64_t timestamp) {
  std::string key(engine_key);
  PutBigEndian64(key, timestamp);
  return key;
}

std::string EncodeRawChange(std::string_view after, std::string_view before) {
  std::string record;
  PutLengthPrefixed(record, after);
  return record.append(before);
}

absl::StatusOr<RawChange> ParseRawChange(std::string_view key, std::string_view value) {
  RawChange change;
  std::string_view after;
  if (key.size() <= sizeof(uint64_t) || !GetLengthPrefixed(value, after)) {
    return absl::DataLossError("a malformed change of a raw key");
  }
  change.engine_key = key.substr(0, key.size() - sizeof(uint64_t));
  key.remove_prefix(change.engine_key.size());
  if (!GetBigEndian64(key, change.timestamp)) return absl::DataLossError("a malformed timestamp");
  change.is_of_range = after == kDeletedWithRange;
  if (!after.empty() && !change.is_of_range) {
    ASSIGN_OR_RETURN(change.after, ParseStoredValue(after));
  }
  if (!value.empty()) {
    ASSIGN_OR_RETURN(change.before, ParseStoredValue(value));
  }
  return change;
}

}  // namespace flotilla::store
