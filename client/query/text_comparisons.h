// Finds where SQL compares text with a number, or sorts by text. SQLite then compares two texts, or
// takes any text for the greater, and neither is what the user meant. Pure functions.
#ifndef FLOTILLA_CLIENT_QUERY_TEXT_COMPARISONS_H_
#define FLOTILLA_CLIENT_QUERY_TEXT_COMPARISONS_H_

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace flotilla::query {

struct TextComparison {
  // A part of the SQL.
  std::string_view operand;
  // It is `key` or `value` itself.
  bool is_column = false;
  // If it is not empty, the operand is this member of a JSON value, which may also be a number.
  std::string path = {};
};

// It knows `key`, `value`, the JSON members of `value` and the functions that may return text, each
// next to a number.
std::vector<TextComparison> FindTextComparisons(std::string_view sql);

// InvalidArgument, with an offset, if `key` or `value` is compared with a number. That may be meant
// as text, as in key >= 2024, so the user has to decide.
absl::Status CheckComparisons(std::string_view sql);

// Puts number() around the operands that are compared with a number.
std::string WithNumericComparisons(std::string_view sql);

// What a statement passes to min() or max(), sorts by or compares with a number, and what it calls
// the results of the first two. Each is spelt as NormalName does.
std::set<std::string> OrderedNames(std::string_view sql);
// Without space and quotes, and in upper case.
std::string NormalName(std::string_view name);

// With a CAST to TEXT, the user asks for the order of text.
bool AsksForText(std::string_view expression);

// The InvalidArgument for an expression whose numbers would be compared as text.
absl::Status ComparedAsText(std::string_view expression);

}  // namespace flotilla::query

#endif  // FLOTILLA_CLIENT_QUERY_TEXT_COMPARISONS_H_
