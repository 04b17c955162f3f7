#include "pd/http/json_body.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::pd {
namespace {

// From 2^53 on, a double may be a rounded neighbour of the number that was written.
bool IsExactlyWhole(double number) {
  return std::trunc(number) == number && std::abs(number) < 0x1p53;
}

absl::Status Missing(const std::string& name) {
  return absl::InvalidArgumentError(absl::StrCat("missing field \"", name, "\""));
}

absl::Status Mistyped(const std::string& name, const char* wanted) {
  return absl::InvalidArgumentError(absl::StrCat("field \"", name, "\" should be ", wanted));
}

}  // namespace

std::optional<std::string> TextOf(const Json& value) {
  if (value.is_string()) return value.get<std::string>();
  if (value.is_boolean() || value.is_number_integer()) return value.dump();
  if (!value.is_number()) return std::nullopt;
  const double number = value.get<double>();
  return IsExactlyWhole(number) ? absl::StrCat(static_cast<int64_t>(number)) : absl::StrCat(number);
}

std::optional<uint64_t> WholeNumberOf(const Json& value) {
  if (value.is_number_unsigned()) return value.get<uint64_t>();
  // Programs with only one type of numbers write 60.0 or 1e3.
  const double number = value.is_number() ? value.get<double>() : -1;
  if (number < 0 || !IsExactlyWhole(number)) return std::nullopt;
  return static_cast<uint64_t>(number);
}

absl::StatusOr<JsonBody> JsonBody::Parse(const std::string& text, Known known) {
  ASSIGN_OR_RETURN(const Json value, ParseJson(text));
  return From(value, known);
}

absl::StatusOr<JsonBody> JsonBody::From(const Json& value, Known known) {
  if (!value.is_object()) {
    return absl::InvalidArgumentError("expected a JSON object");
  }
  JsonBody body;
  for (const auto& [name, field] : value.get_ref<const Json::object_t&>()) {
    if (body.fields_.emplace(name, field).second) continue;
    return absl::InvalidArgumentError(absl::StrCat("field \"", name, "\" is given twice"));
  }
  if (known.has_value()) RETURN_IF_ERROR(body.CheckFields(*known));
  return body;
}

absl::Status JsonBody::CheckFields(std::string_view known) const {
  const std::vector<std::string> names = absl::StrSplit(ToAbsl(known), ' ', absl::SkipEmpty());
  for (const auto& [name, value] : fields()) {
    if (value.is_null() || std::ranges::count(names, name) > 0) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("unsupported field \"", name, "\"; the fields are: ", ToAbsl(known)));
  }
  return absl::OkStatus();
}

const Json* JsonBody::Find(const std::string& name) const {
  const auto it = fields_.find(name);
  return it == fields_.end() || it->second.is_null() ? nullptr : &it->second;
}

absl::StatusOr<std::string> JsonBody::String(const std::string& name) const {
  const Json* const value = Find(name);
  if (value == nullptr) return Missing(name);
  if (!value->is_string()) return Mistyped(name, "a string");
  return value->get<std::string>();
}

absl::StatusOr<double> JsonBody::Number(const std::string& name) const {
  const Json* const value = Find(name);
  if (value == nullptr) return Missing(name);
  if (!value->is_number()) return Mistyped(name, "a number");
  return value->get<double>();
}

absl::StatusOr<uint64_t> JsonBody::Id(const std::string& name) const {
  const Json* const value = Find(name);
  if (value == nullptr) return Missing(name);
  if (const std::optional<uint64_t> number = WholeNumberOf(*value)) return *number;
  return Mistyped(name, "a whole number from 0 to 2^64 - 1");
}

absl::StatusOr<std::string> JsonBody::String(const std::string& name,
                                             std::string_view missing) const {
  if (Find(name) == nullptr) return std::string(missing);
  return String(name);
}

absl::StatusOr<uint64_t> JsonBody::Id(const std::string& name, uint64_t missing) const {
  if (Find(name) == nullptr) return missing;
  return Id(name);
}

absl::StatusOr<bool> JsonBody::Bool(const std::string& name, bool missing) const {
  const Json* const value = Find(name);
  if (value == nullptr) return missing;
  if (!value->is_boolean()) return Mistyped(name, "true or false");
  return value->get<bool>();
}

absl::StatusOr<std::vector<Json>> JsonBody::List(const std::string& name) const {
  const Json* const value = Find(name);
  if (value == nullptr) return std::vector<Json>();
  if (!value->is_array()) return Mistyped(name, "a list");
  return value->get<std::vector<Json>>();
}

absl::StatusOr<std::vector<std::string>> JsonBody::Strings(const std::string& name) const {
  ASSIGN_OR_RETURN(const std::vector<Json> values, List(name));
  std::vector<std::string> strings;
  for (const Json& value : values) {
    if (!value.is_string()) return Mistyped(name, "a list of strings");
    strings.push_back(value.get<std::string>());
  }
  return strings;
}

}  // namespace flotilla::pd
