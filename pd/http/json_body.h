// The body of a request, a JSON object: its fields with their types checked, so that one of another
// type is an error that names it and never counts as missing.
#ifndef FLOTILLA_PD_HTTP_JSON_BODY_H_
#define FLOTILLA_PD_HTTP_JSON_BODY_H_

#include <cstdint>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/json/parse_json.h"

namespace flotilla::pd {

// A number or a word as an option of the configuration is written; nullopt: neither.
std::optional<std::string> TextOf(const Json& value);
// nullopt: it is no whole number from 0 to 2^64 - 1.
std::optional<uint64_t> WholeNumberOf(const Json& value);

class JsonBody {
 public:
  // The names of the fields, separated by spaces. Unset for objects whose names are data, such as
  // labels.
  using Known = std::optional<std::string_view>;

  // InvalidArgument: `text` is not a JSON object, or has a field twice or one that is not `known`.
  static absl::StatusOr<JsonBody> Parse(const std::string& text, Known known = {});
  static absl::StatusOr<JsonBody> From(const Json& value, Known known = {});
  absl::Status CheckFields(std::string_view known) const;

  // InvalidArgument, naming the field, when it is missing or of another type. A field that is null
  // counts as missing.
  absl::StatusOr<std::string> String(const std::string& name) const;
  absl::StatusOr<double> Number(const std::string& name) const;
  // A whole number, not negative.
  absl::StatusOr<uint64_t> Id(const std::string& name) const;
  // Missing: the default.
  absl::StatusOr<std::string> String(const std::string& name, std::string_view missing) const;
  absl::StatusOr<uint64_t> Id(const std::string& name, uint64_t missing) const;
  absl::StatusOr<bool> Bool(const std::string& name, bool missing) const;
  // Missing: empty.
  absl::StatusOr<std::vector<Json>> List(const std::string& name) const;
  absl::StatusOr<std::vector<std::string>> Strings(const std::string& name) const;

  const std::map<std::string, Json>& fields() const { return fields_; }

 private:
  // Null: missing.
  const Json* Find(const std::string& name) const;

  std::map<std::string, Json> fields_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_HTTP_JSON_BODY_H_
