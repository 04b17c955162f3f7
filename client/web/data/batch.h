// A list of conditions and operations: its JSON, what it reads and writes, and its results. Pure
// functions; batch_run.h executes it.
#ifndef FLOTILLA_CLIENT_WEB_DATA_BATCH_H_
#define FLOTILLA_CLIENT_WEB_DATA_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/sdk/data_set.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/json.h"
#include "client/web/data/arguments.h"
#include "client/web/data/etag.h"
#include "common/base/key_range.h"

namespace flotilla::web::data {

// The scans and range deletions of one transaction read at most so many keys.
inline constexpr size_t kMaxRangeKeys = 10'000;

struct Found {
  std::string value;
  // The commit timestamp of a transactional key.
  uint64_t revision = 0;
};
// The keys that exist, of those that were read.
using Values = std::map<std::string, Found, std::less<>>;

// Null: the key does not exist.
const std::string* ValueIn(const Values& values, std::string_view key);

struct Condition {
  std::string key;
  Preconditions tags = {};
  std::optional<std::string> value = {};
  std::optional<uint64_t> revision = {};
};

struct Operation {
  enum class Kind { kGet, kPut, kDelete, kScan, kDeleteRange };

  bool has_range() const { return kind == Kind::kScan || kind == Kind::kDeleteRange; }
  bool writes() const { return kind != Kind::kGet && kind != Kind::kScan; }

  Kind kind = Kind::kGet;
  client::TimedPair pair = {};
  KeyRange range = {};
  // Of a scan.
  size_t limit = 0;
};
using Operations = std::vector<Operation>;

struct Batch {
  std::vector<Condition> conditions = {};
  Operations operations = {};
  // What is done if a condition fails.
  std::optional<Operations> otherwise = {};

  // Each once: those of conditions, and of gets that no write of their key precedes.
  std::vector<std::string> KeysToRead() const;
  bool MayWrite() const;

  // These take the values of KeysToRead, and those that follow also the keys of the ranges.
  // Indexes of the conditions that do not hold.
  std::vector<size_t> Failed(const Values& values) const;
  // Null: a condition fails, and there is no other branch.
  const Operations* Branch(const Values& values) const;
  // The last put or deletion of each key that the branch writes.
  std::map<std::string_view, const Operation*> Writes(const Values& values) const;
  // Adds up what the response may contain, each value as often as it is requested.
  size_t ResponseBytes(const Values& values) const;
  // An array with an object for each operation of the branch, or for each failed condition. The
  // batch's own writes have the revision `timestamp`; 0: the keys are raw.
  toolkit::Json ResultsToJson(const Values& values, toolkit::ByteForm form,
                              uint64_t timestamp = 0) const;
  toolkit::Json FailedToJson(const Values& values, toolkit::ByteForm form) const;
};

// InvalidArgument names the place, as in "operations[3]: the key is empty".
absl::StatusOr<Batch> ParseBatch(std::string_view text, const KeyRules& rules);

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_BATCH_H_
