#include "client/toolkit/json.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "common/base/bytes.h"

namespace flotilla::toolkit {
namespace {

// Whole numbers up to this one are exact as a double.
constexpr double kMaxExact = 1LL << 53;

void DropZeroFractions(Json& value) {
  if (value.is_structured()) {
    for (Json& one : value) DropZeroFractions(one);
  } else if (value.is_number_float()) {
    const double number = value.get<double>();
    if (number == std::trunc(number) && std::abs(number) <= kMaxExact) {
      value = static_cast<int64_t>(number);
    }
  }
}

// With its article.
std::string KindOf(const Json& value) {
  if (value.is_null()) return "null";
  if (value.is_boolean()) return "true or false";
  if (value.is_string()) return "a string";
  if (value.is_array()) return "a list";
  return value.is_object() ? "an object" : "a number";
}

absl::Status WrongKind(std::string_view name, const Json& value, std::string_view wanted) {
  const std::string found = value.is_number() ? DumpJson(value) : KindOf(value);
  return absl::InvalidArgumentError(
      fmt::format("\"{}\" is {}, but must be {}", name, found, wanted));
}

}  // namespace

bool IsJson(std::string_view text) { return ParseJson(text).ok(); }

std::string DumpJson(Json value, int indent) {
  DropZeroFractions(value);
  return value.dump(indent, ' ', /*ensure_ascii=*/false, Json::error_handler_t::replace);
}

std::vector<std::string_view> JsonParts(std::string_view text) {
  std::vector<std::string_view> parts;
  int depth = 0;
  bool in_string = false;
  size_t start = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '\\') ++i;
    if (c == '"') in_string = !in_string;
    if (in_string) continue;
    if (depth == 1 && (c == ',' || c == '}' || c == ']')) {
      const auto part = absl::StripAsciiWhitespace(ToAbsl(text.substr(start, i - start)));
      if (!part.empty()) parts.push_back(FromAbsl(part));
    }
    if (depth == 0 || (depth == 1 && (c == ':' || c == ','))) start = i + 1;
    depth += c == '{' || c == '[';
    depth -= c == '}' || c == ']';
  }
  return parts;
}

void AddUint64(Json& object, const std::string& name, uint64_t value) {
  object[name] = value;
  object[name + "_str"] = std::to_string(value);
}

absl::Status CheckObject(const Json& json) {
  if (!json.is_object()) {
    return absl::InvalidArgumentError(fmt::format("it is {}, not a JSON object", KindOf(json)));
  }
  std::vector<std::string_view> names;
  for (const auto& [name, value] : json.items()) names.push_back(name);
  std::sort(names.begin(), names.end());
  const auto twice = std::adjacent_find(names.begin(), names.end());
  if (twice == names.end()) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("\"{}\" is given twice", *twice));
}

absl::Status CheckObject(const Json& json, std::initializer_list<std::string_view> known) {
  if (!json.is_object()) return CheckObject(json);
  for (const auto& [name, value] : json.items()) {
    if (std::find(known.begin(), known.end(), name) != known.end()) continue;
    constexpr size_t kShown = 64;
    return absl::InvalidArgumentError(fmt::format("unknown member \"{}\"; the members are: {}",
                                                  name.substr(0, kShown), fmt::join(known, ", ")));
  }
  return CheckObject(json);
}

absl::StatusOr<std::string> StringIn(std::string_view name, const Json& value) {
  if (!value.is_string()) return WrongKind(name, value, "a string");
  return value.get<std::string>();
}

absl::StatusOr<bool> BooleanIn(std::string_view name, const Json& value) {
  if (!value.is_boolean()) return WrongKind(name, value, "true or false");
  return value.get<bool>();
}

absl::StatusOr<int64_t> IntegerIn(std::string_view name, const Json& value, int64_t min,
                                  int64_t max) {
  const std::string wanted = fmt::format("a whole number from {} to {}", min, max);
  // Also 60.0, as written by programs that have only one number type.
  const double number = value.is_number() ? value.get<double>() : 0.5;
  if (number != std::trunc(number)) return WrongKind(name, value, wanted);
  const bool is_in_range = number >= static_cast<double>(min) && number <= static_cast<double>(max);
  if (!is_in_range) return WrongKind(name, value, wanted);
  return value.get<int64_t>();
}

absl::StatusOr<std::vector<std::string>> StringsIn(std::string_view name, const Json& value) {
  if (!value.is_array()) return WrongKind(name, value, "a list of strings");
  for (const Json& one : value) {
    if (one.is_string()) continue;
    return absl::InvalidArgumentError(
        fmt::format("\"{}\" must be a list of strings, but holds {}", name, KindOf(one)));
  }
  return value.get<std::vector<std::string>>();
}

}  // namespace flotilla::toolkit
