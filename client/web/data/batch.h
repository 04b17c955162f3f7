// A list of conditions and operations: its JSON, what it reads and writes, and its results. Pure
// functions; batch_run.h executes it.
#ifndef FLOTILLA_CLIENT_WEB_DATA_BATCH_H_
#define FLOTILLA_CLIENT_WEB_DATA_BATCH_H_

#include <cstddef>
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

namespace flotilla::web::data {

// The keys that exist, of those that were read.
using Values = std::map<std::string, std::string, std::less<>>;

// Null: the key does not exist.
const std::string* ValueIn(const Values& values, std::string_view key);

struct Condition {
  std::string key;
  Preconditions tags = {};
  std::optional<std::string> value = {};
};

struct Operation {
  enum class Kind { kGet, kPut, kDelete };

  Kind kind = Kind::kGet;
  client::TimedPair pair = {};
};

struct Batch {
  std::vector<Condition> conditions = {};
  std::vector<Operation> operations = {};

  // Each once: those of conditions, and of gets that no write of their key precedes.
  std::vector<std::string> KeysToRead() const;
  // The last put or delete of each key.
  std::vector<const Operation*> Writes() const;

  // These take the values of KeysToRead.
  // Indexes of the conditions that do not hold.
  std::vector<size_t> Failed(const Values& values) const;
  // Adds up the values that the response may contain, each as often as it is requested.
  size_t ResponseBytes(const Values& values) const;
  // An array with an object for each operation, or for each failed condition.
  toolkit::Json ResultsToJson(const Values& values, toolkit::ByteForm form) const;
  toolkit::Json FailedToJson(const Values& values, toolkit::ByteForm form) const;
};

// InvalidArgument names the place, as in "operations[3]: the key is empty".
absl::StatusOr<Batch> ParseBatch(std::string_view text, const KeyRules& rules);

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_BATCH_H_
