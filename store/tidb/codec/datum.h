// Datums: a flag byte and a value. They make up index keys, common handles, rows of format 1, and
// responses of the default encoding. Keys use forms that keep the order, and values shorter ones;
// readers accept both.
#ifndef FLOTILLA_STORE_TIDB_CODEC_DATUM_H_
#define FLOTILLA_STORE_TIDB_CODEC_DATUM_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/tidb/value/column.h"
#include "store/tidb/value/context.h"

namespace flotilla::store::tidb {

// Eight bytes whose order is that of the numbers. None: `in` is too short.
std::optional<int64_t> TakeOrderedInt(std::string_view& in);
std::optional<double> TakeOrderedDouble(std::string_view& in);

// The datum at the front, with its flag. None: it is malformed.
std::optional<std::string_view> TakeDatum(std::string_view& in);
// None: it is no integer.
std::optional<int64_t> IntOfDatum(std::string_view datum);

// Both set one value of a column of that type, and return false if the stored form does not fit it.
// An integer stands for a number, a date in UTC, or a duration.
bool SetFromInt(int64_t stored, const Type& type, const Context& context, Column& column,
                uint32_t row);
// Of a datum's bytes after the flag, for the kinds that have only one form, and of plain strings.
bool SetFromPayload(std::string_view payload, const Type& type, Column& column, uint32_t row);
// Strings point into `datum` or the context.
bool SetFromDatum(std::string_view datum, const Type& type, Context& context, Column& column,
                  uint32_t row);

// In the form for values. A TIMESTAMP is converted from `zone` to UTC.
void AppendDatum(const Column& column, uint32_t row, const Type& type, absl::TimeZone zone,
                 std::string& out);
// Gives a date or duration the form in which rows store it, a varint.
void Flatten(std::string& datum);
void AppendBytesDatum(std::string_view bytes, std::string& out);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_CODEC_DATUM_H_
