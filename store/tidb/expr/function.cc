#include "store/tidb/expr/function.h"

#include <algorithm>

#include "common/base/check.h"

namespace flotilla::store::tidb {

const FunctionTable::Entries& FunctionTable::All() {
  static const Entries kEntries = [] {
    FunctionTable table;
    for (const auto add :
         {AddComparisons, AddLogic, AddArithmetic, AddCasts, AddMathematics, AddStringFunctions,
          AddPatternFunctions, AddDateFunctions, AddJsonFunctions}) {
      add(table);
    }
    return std::move(table.entries_);
  }();
  return kEntries;
}

void FunctionTable::Add(std::string name, Function function) {
  const auto [entry, is_new] = entries_.emplace(std::move(name), std::move(function));
  CHECK(is_new) << entry->first;
}

const Column& function_internal::EvaluateArgument(Call& call, size_t i, bool drops_nulls,
                                                  Rows& rows, std::vector<uint32_t>& open) {
  const Column& values = call.Evaluate(i, rows);
  const auto is_null = [&values](uint32_t row) { return values.IsNull(row); };
  if (drops_nulls && i + 1 < call.argument_count() && std::ranges::any_of(rows, is_null)) {
    if (open.empty()) open.assign(rows.begin(), rows.end());
    std::erase_if(open, is_null);
    rows = open;
  }
  return values;
}

std::string NameOf(Kind kind) {
  constexpr const char* kNames[] = {"Int", "Real", "Decimal", "String", "Time", "Duration", "Json"};
  return kNames[static_cast<size_t>(kind)];
}

}  // namespace flotilla::store::tidb
