// Makes the seven casts to one kind. A target is a struct with an overload of `From(Call&, value)`
// for each kind, and with `Fit(Call&, converted)`, which applies the length, scale and flags of the
// cast's type.
//
// TiDB does not send sql_mode, so zero dates are valid and days beyond the month's end are not.
#ifndef FLOTILLA_STORE_TIDB_EXPR_CASTS_H_
#define FLOTILLA_STORE_TIDB_EXPR_CASTS_H_

#include <string>
#include <string_view>

#include "store/tidb/expr/function.h"

namespace flotilla::store::tidb {

template <typename Target, typename Source>
auto Cast(Call& call, const Source& value) {
  return Target::Fit(call, Target::From(call, value));
}

template <typename Target>
void AddCastsTo(FunctionTable& table) {
  ForEachKind([&table]<typename Source>(const std::string& source) {
    const Function function = PerRow<&Cast<Target, Source>>();
    table.Add("Cast" + source + "As" + NameOf(function.result), function);
  });
}

// To strings and JSON.
void AddTextCasts(FunctionTable& table);
// To dates and durations.
void AddTimeCasts(FunctionTable& table);

// Reports that a function's string would exceed max_allowed_packet. Its result is then null.
void OnOversizedResult(Context& context, std::string_view function);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_EXPR_CASTS_H_
