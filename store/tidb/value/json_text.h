// Parses JSON text as TiDB does. ToString, which writes it, is declared in json.h.
#ifndef FLOTILLA_STORE_TIDB_VALUE_JSON_TEXT_H_
#define FLOTILLA_STORE_TIDB_VALUE_JSON_TEXT_H_

#include <optional>
#include <string>
#include <string_view>

#include "store/tidb/value/context.h"
#include "store/tidb/value/json.h"

namespace flotilla::store::tidb {

// The result is kept by the context. None: the request has failed with TiDB's error.
std::optional<Json> ParseJson(Context& context, std::string_view text);

// The syntax alone, without the limits of depth, keys and numbers.
bool IsJsonText(std::string_view text);
// TiDB's error for all texts that are not.
SqlError JsonSyntaxError();

// Resolves the escapes of a string that begins and ends with a quote, and leaves others as they
// are. None: an escape is incomplete, or is half of a surrogate pair.
std::optional<std::string> UnquoteJson(std::string_view text);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_JSON_TEXT_H_
