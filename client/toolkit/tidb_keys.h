// Shows the keys that TiDB writes as its tables, indexes and rows, in text for people.
#ifndef FLOTILLA_CLIENT_TOOLKIT_TIDB_KEYS_H_
#define FLOTILLA_CLIENT_TOOLKIT_TIDB_KEYS_H_

#include <optional>
#include <string>
#include <string_view>

#include "client/toolkit/byte_text.h"

namespace flotilla::toolkit {

// Such as `table 104 row 17`, `table 104 index 2 ('abc', 5)` or `metadata ('DB:2', 'Table:104')`;
// nothing if the key does not have one of TiDB's forms. Keys do not carry the columns' types, so
// dates appear as numbers, and strings as their collation's sort keys. Bytes after the last whole
// value, which boundaries of regions can have, follow in hexadecimal.
std::optional<std::string> TidbKeyText(std::string_view key);

// Like ToText, but TiDB's keys are explained unless the user has asked for another form.
std::string KeyText(std::string_view key, ByteForm form = ByteForm::kEscaped);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_TIDB_KEYS_H_
