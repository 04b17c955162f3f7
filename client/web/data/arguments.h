// The query parameters of the data API, and the limits of keys.
#ifndef FLOTILLA_CLIENT_WEB_DATA_ARGUMENTS_H_
#define FLOTILLA_CLIENT_WEB_DATA_ARGUMENTS_H_

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/sdk/data_set.h"
#include "client/toolkit/byte_text.h"
#include "client/web/router.h"

namespace flotilla::web::data {

enum class Space { kRaw, kTxn };

// The keys that a request may name.
struct KeyRules {
  Space space;
  // Without the keyspace's prefix, which counts against the stores' limit.
  size_t max_bytes;

  absl::Status CheckKey(std::string_view key) const;
  // Also its TTL.
  absl::Status CheckPair(const client::TimedPair& pair) const;
};

struct Arguments {
  // kHex or kLiteral: of keys in the URL, and of bytes in the response.
  toolkit::ByteForm form = toolkit::ByteForm::kLiteral;
  uint64_t ttl_seconds = 0;
  bool as_json = false;
  // The range that prefix, start and end select together; unset if none of them is given.
  std::optional<client::Range> range;
  uint64_t limit = 100;
  std::optional<bool> reverse;
  bool keys_only = false;
  std::string cursor;
  bool revisions = false;
  // These are for feeds. 0: from now on.
  uint64_t after = 0;
  bool contents = false;
  bool old_values = false;
  bool by_commit = true;
};

// InvalidArgument: a parameter is malformed, given twice, or neither `known` nor `keyspace`.
absl::StatusOr<Arguments> ParseArguments(const http::Parameters& query,
                                         std::initializer_list<std::string_view> known);

// InvalidArgument, which names `name`, unless `text` is a timestamp in decimal.
absl::StatusOr<uint64_t> ParseRevision(std::string_view name, std::string_view text);
// The range that these select together. InvalidArgument: `start` is greater than `end`.
absl::StatusOr<client::Range> JoinBounds(std::string prefix, client::Range range);

// For messages: the start of a text that may be long.
std::string Excerpt(std::string_view text);
// `status` with "`place`: " before its message, as InvalidArgument.
absl::Status InvalidAt(std::string_view place, const absl::Status& status);

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_ARGUMENTS_H_
