// The changes that commands make to one key, as engine writes. Pure functions.
#ifndef FLOTILLA_STORE_TXN_COMMAND_KEY_WRITES_H_
#define FLOTILLA_STORE_TXN_COMMAND_KEY_WRITES_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "store/txn/reader.h"

namespace flotilla::store::txn {

void PutLock(const KeyState& state, const Lock& lock, Writes* writes);
// Leaves a long value in place.
void RemoveLock(const KeyState& state, Writes* writes);
// Removes the transaction's lock and value, if it has them, and marks it as rolled back.
void RollBackKey(const KeyState& state, Timestamp start_ts, Writes* writes);
// Commits what `lock` holds, without removing it. REQUIRES: state.newest is loaded.
absl::Status AddRecord(Reader& reader, const KeyState& state, const Lock& lock, Timestamp commit_ts,
                       Writes* writes);

// Returns the keys sorted and without duplicates. A command does not see its own writes, so it must
// not decide a key twice.
std::vector<std::string_view> DistinctKeys(
    const google::protobuf::RepeatedPtrField<std::string>& keys);

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_STORE_TXN_COMMAND_KEY_WRITES_H_
