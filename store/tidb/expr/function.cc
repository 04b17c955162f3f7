#include "store/tidb/expr/function.h"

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

std::string NameOf(Kind kind) {
  constexpr const char* kNames[] = {"Int", "Real", "Decimal", "String", "Time", "Duration", "Json"};
  return kNames[static_cast<size_t>(kind)];
}

}  // namespace flotilla::store::tidb
