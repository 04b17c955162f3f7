#include "client/web/data/cursor.h"

#include <optional>

#include "absl/strings/escaping.h"
#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"

namespace flotilla::web::data {
namespace {

// With the version of the format.
constexpr std::string_view kCursorMagic = "c1";

std::optional<Cursor> DecodeCursor(std::string_view text) {
  std::string sealed;
  if (!absl::WebSafeBase64Unescape(ToAbsl(text), &sealed)) return std::nullopt;
  std::optional<std::string_view> in = Unseal(kCursorMagic, sealed);
  Cursor cursor;
  uint64_t reverse = 0;
  std::string_view start;
  if (!in || !GetBigEndian64(*in, cursor.scope_hash) || !GetBigEndian64(*in, cursor.range_hash) ||
      !GetVarint64(*in, cursor.timestamp) || !GetVarint64(*in, reverse) ||
      !GetLengthPrefixed(*in, start)) {
    return std::nullopt;
  }
  cursor.rest = {std::string(start), std::string(*in)};
  cursor.reverse = reverse != 0;
  return cursor;
}

}  // namespace

bool Cursor::Pass(const std::string& key) {
  if (reverse) {
    rest.end = key;
  } else {
    rest.start = key + '\0';
  }
  return rest.end.empty() || rest.start < rest.end;
}

std::string Cursor::Encode() const {
  std::string body;
  PutBigEndian64(body, scope_hash);
  PutBigEndian64(body, range_hash);
  PutVarint64(body, timestamp);
  PutVarint64(body, reverse ? 1 : 0);
  PutLengthPrefixed(body, rest.start);
  return absl::WebSafeBase64Escape(Seal(kCursorMagic, body + rest.end));
}

absl::StatusOr<Cursor> CursorOf(const Arguments& arguments, Space space,
                                std::string_view keyspace) {
  const client::Range range = arguments.range.value_or(client::Range());
  Cursor first{.scope_hash = Xxh3(keyspace, static_cast<uint64_t>(space)),
               .range_hash = PairHash(range.start, range.end),
               .rest = range,
               .reverse = arguments.reverse.value_or(false)};
  if (arguments.cursor.empty()) return first;
  std::optional<Cursor> cursor = DecodeCursor(arguments.cursor);
  if (!cursor) {
    return absl::InvalidArgumentError(
        "the cursor is invalid; pass that of the previous page unchanged");
  }
  if (cursor->scope_hash != first.scope_hash) {
    return absl::InvalidArgumentError(
        "the cursor belongs to another keyspace, or to the other of /raw and /txn");
  }
  if ((arguments.range && cursor->range_hash != first.range_hash) ||
      (arguments.reverse && cursor->reverse != first.reverse)) {
    return absl::InvalidArgumentError(
        "the cursor belongs to another scan; omit prefix, start, end and reverse, or repeat "
        "those of the first page");
  }
  return *std::move(cursor);
}

}  // namespace flotilla::web::data
