#include "client/web/sql/request.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/json.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/config/value.h"

namespace flotilla::web::rqlite {
namespace {

using toolkit::Json;

// The first two select the database. The others steer how an rqlite node forwards or rewrites
// statements, and neither happens here.
constexpr std::string_view kCommonParameters[] = {"db",       "keyspace", "timeout",    "retries",
                                                  "redirect", "noparse",  "norwrandom", "norwtime"};

// rqlite takes a string in the form of SQL's blob literal for a blob.
std::optional<Blob> BlobLiteralIn(std::string_view text) {
  if (text.size() < 3 || text.size() % 2 == 0 || !text.ends_with('\'') ||
      !absl::StartsWithIgnoreCase(ToAbsl(text), "x'")) {
    return std::nullopt;
  }
  auto bytes = toolkit::FromText(text.substr(2, text.size() - 3), toolkit::ByteForm::kHex);
  if (!bytes.ok()) return std::nullopt;
  return Blob{*std::move(bytes)};
}

absl::StatusOr<Value> ValueOf(Json& json) {
  if (json.is_null()) return Value(nullptr);
  if (json.is_boolean()) return Value(int64_t{json.get<bool>()});
  if (json.is_number_float() || (json.is_number_unsigned() && json.get<uint64_t>() > INT64_MAX)) {
    return Value(json.get<double>());
  }
  if (json.is_number()) return Value(json.get<int64_t>());
  if (json.is_string()) {
    auto& text = json.get_ref<std::string&>();
    if (std::optional<Blob> blob = BlobLiteralIn(text)) return Value(*std::move(blob));
    return Value(std::move(text));
  }
  const auto is_byte = [](const Json& one) {
    return one.is_number_unsigned() && one.get<uint64_t>() <= UINT8_MAX;
  };
  if (!json.is_array() || !std::all_of(json.begin(), json.end(), is_byte)) {
    return absl::InvalidArgumentError(
        "a value must be a number, a string, a boolean, null, or an array of bytes");
  }
  Blob blob;
  for (const Json& byte : json) blob.bytes += static_cast<char>(byte.get<uint8_t>());
  return Value(std::move(blob));
}

absl::StatusOr<Script> ScriptIn(Json& json) {
  if (json.is_string()) return Script{std::move(json.get_ref<std::string&>())};
  if (!json.is_array() || json.empty() || !json[0].is_string()) {
    return absl::InvalidArgumentError(
        "it must be a string of SQL, or an array that begins with one");
  }
  ASSIGN_OR_RETURN(Script script, ScriptIn(json[0]));
  for (size_t i = 1; i < json.size(); ++i) {
    if (!json[i].is_object()) {
      ASSIGN_OR_RETURN(script.values.emplace_back(), ValueOf(json[i]));
      continue;
    }
    RETURN_IF_ERROR(toolkit::CheckObject(json[i]));
    for (auto member = json[i].begin(); member != json[i].end(); ++member) {
      ASSIGN_OR_RETURN(Value value, ValueOf(*member));
      script.named_values.emplace_back(member.key(), std::move(value));
    }
  }
  return script;
}

}  // namespace

absl::StatusOr<env::Duration> ParseDuration(std::string_view name, std::string_view text) {
  const absl::StatusOr<env::Duration> duration = config::ParseDuration(text);
  if (duration.ok()) return *duration;
  return absl::InvalidArgumentError(
      fmt::format("{} must be a duration such as 500ms or 1m30s", name));
}

absl::Status CheckParameters(const http::Parameters& query,
                             std::initializer_list<std::string_view> known) {
  for (const auto& [name, value] : query) {
    if (std::ranges::count(known, name) + std::ranges::count(kCommonParameters, name) == 0) {
      return absl::InvalidArgumentError(
          fmt::format("this route has no parameter '{}'", absl::CHexEscape(name.substr(0, 100))));
    }
    if (name == "timeout") RETURN_IF_ERROR(ParseDuration(name, value).status());
  }
  return absl::OkStatus();
}

absl::StatusOr<Options> ParseOptions(const http::Parameters& query) {
  RETURN_IF_ERROR(CheckParameters(
      query, {"q", "transaction", "timings", "pretty", "associative", "blob_array",
              "qualify_columns", "queue", "wait", "raft_index", "level", "freshness",
              "freshness_strict", "linearizable_timeout", "db_timeout"}));
  // As in rqlite, a flag counts whatever its value.
  const auto find = [&query](std::string_view name) { return http::FindParameter(query, name); };
  Options options{.transaction = find("transaction") != nullptr,
                  .timings = find("timings") != nullptr,
                  .pretty = find("pretty") != nullptr,
                  .associative = find("associative") != nullptr,
                  .blob_array = find("blob_array") != nullptr,
                  .qualify_columns = find("qualify_columns") != nullptr,
                  .queue = find("queue") != nullptr,
                  .raft_index = find("raft_index") != nullptr};
  // All other levels are linearizable, so an unknown one is safe too.
  if (const std::string* level = find("level")) {
    options.allows_stale = absl::EqualsIgnoreCase(*level, "none");
  }
  if (const std::string* text = find("freshness")) {
    ASSIGN_OR_RETURN(const env::Duration freshness, ParseDuration("freshness", *text));
    if (freshness.count() > 0) options.freshness = freshness;
  }
  if (const std::string* text = find("db_timeout")) {
    ASSIGN_OR_RETURN(const env::Duration timeout, ParseDuration("db_timeout", *text));
    if (timeout > kMaxTimeout) return absl::InvalidArgumentError("db_timeout can be at most 10m");
    if (timeout.count() > 0) options.timeout = timeout;
  }
  return options;
}

size_t BytesOf(const std::vector<Script>& scripts) {
  const auto bytes_of = [](const Value& value) {
    if (const auto* text = std::get_if<std::string>(&value)) return sizeof(Value) + text->size();
    const auto* blob = std::get_if<Blob>(&value);
    return sizeof(Value) + (blob == nullptr ? 0 : blob->bytes.size());
  };
  size_t bytes = 0;
  for (const Script& script : scripts) {
    bytes += sizeof(Script) + script.sql.size();
    for (const Value& value : script.values) bytes += bytes_of(value);
    for (const auto& [name, value] : script.named_values) bytes += name.size() + bytes_of(value);
  }
  return bytes;
}

absl::StatusOr<std::vector<Script>> ParseScripts(std::string_view json) {
  ASSIGN_OR_RETURN(Json list, toolkit::ParseJson(json));
  if (!list.is_array()) {
    return absl::InvalidArgumentError(
        R"(the body must be a JSON array of statements, such as ["SELECT 1"], or text/plain)");
  }
  std::vector<Script> scripts;
  for (Json& element : list) {
    absl::StatusOr<Script> script = ScriptIn(element);
    if (!script.ok()) {
      return absl::InvalidArgumentError(
          fmt::format("statement {}: {}", scripts.size() + 1, FromAbsl(script.status().message())));
    }
    scripts.push_back(*std::move(script));
  }
  return scripts;
}

}  // namespace flotilla::web::rqlite
