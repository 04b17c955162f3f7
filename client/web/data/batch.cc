#include "client/web/data/batch.h"

#include <spdlog/fmt/fmt.h>

#include <iterator>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "client/toolkit/record_reader.h"
#include "common/base/status_macros.h"

namespace flotilla::web::data {
namespace {

using toolkit::Json;

constexpr size_t kMaxBatchItems = 1000;

absl::StatusOr<std::string> ValueMember(const Json& json, std::string_view text) {
  // Stored as written, it would be the text "null", while its author probably means no value.
  if (json.contains("value") && json["value"].is_null()) {
    return absl::InvalidArgumentError(
        R"("value" is null; use the op "delete", or the condition "exists": false)");
  }
  return toolkit::ValueOfRecord(json, text);
}

absl::StatusOr<Operation> ParseOperation(const Json& json, std::string_view text,
                                         const KeyRules& rules) {
  RETURN_IF_ERROR(toolkit::CheckObject(json));
  const auto name = json.find("op");
  if (name == json.end() || (*name != "get" && *name != "put" && *name != "delete")) {
    return absl::InvalidArgumentError(R"("op" must be "get", "put" or "delete")");
  }
  Operation operation;
  if (*name == "put") {
    RETURN_IF_ERROR(
        toolkit::CheckObject(json, {"op", "key", "key_hex", "value", "value_hex", "ttl_seconds"}));
    operation.kind = Operation::Kind::kPut;
    ASSIGN_OR_RETURN(operation.pair.value, ValueMember(json, text));
    ASSIGN_OR_RETURN(operation.pair.ttl_seconds, toolkit::TtlOfRecord(json));
  } else {
    RETURN_IF_ERROR(toolkit::CheckObject(json, {"op", "key", "key_hex"}));
    operation.kind = *name == "get" ? Operation::Kind::kGet : Operation::Kind::kDelete;
  }
  ASSIGN_OR_RETURN(operation.pair.key, toolkit::TakeBytes(json, "key"));
  RETURN_IF_ERROR(rules.CheckPair(operation.pair));
  return operation;
}

absl::StatusOr<Condition> ParseCondition(const Json& json, std::string_view text,
                                         const KeyRules& rules) {
  RETURN_IF_ERROR(
      toolkit::CheckObject(json, {"key", "key_hex", "value", "value_hex", "etag", "exists"}));
  Condition condition;
  ASSIGN_OR_RETURN(condition.key, toolkit::TakeBytes(json, "key"));
  RETURN_IF_ERROR(rules.CheckKey(condition.key));
  if (json.size() != 2) {
    return absl::InvalidArgumentError(
        R"(a condition has exactly one of "value", "value_hex", "etag" and "exists")");
  }
  if (json.contains("exists")) {
    ASSIGN_OR_RETURN(const bool exists, toolkit::BooleanIn("exists", json["exists"]));
    (exists ? condition.tags.if_match : condition.tags.if_none_match) = TagList{.is_any = true};
  } else if (json.contains("etag")) {
    ASSIGN_OR_RETURN(const std::string tag, toolkit::StringIn("etag", json["etag"]));
    ASSIGN_OR_RETURN(condition.tags.if_match, ParseTagList("\"etag\"", tag));
    condition.tags.if_match->MakeStrong();
  } else {
    ASSIGN_OR_RETURN(condition.value, ValueMember(json, text));
  }
  return condition;
}

// The member `name` of the request, which may be missing. `parse` gets each element also as text,
// because values that are not strings are stored as written.
template <typename Item, typename Parse>
absl::StatusOr<std::vector<Item>> ParseList(const Json& request, std::string_view text,
                                            const char* name, const KeyRules& rules, Parse parse) {
  std::vector<Item> items;
  const auto list = request.find(name);
  if (list == request.end()) return items;
  if (!list->is_array()) {
    return absl::InvalidArgumentError(fmt::format("\"{}\" must be a list", name));
  }
  if (list->size() > kMaxBatchItems) {
    return absl::InvalidArgumentError(
        fmt::format("there are {} {}, the limit is {}", list->size(), name, kMaxBatchItems));
  }
  const auto position = static_cast<size_t>(std::distance(request.begin(), list));
  const std::vector<std::string_view> texts =
      toolkit::JsonParts(toolkit::JsonParts(text)[position]);
  for (size_t i = 0; i < texts.size(); ++i) {
    absl::StatusOr<Item> item = parse((*list)[i], texts[i], rules);
    if (!item.ok()) return InvalidAt(fmt::format("{}[{}]", name, i), item.status());
    items.push_back(*std::move(item));
  }
  return items;
}

// For each operation, the value that it returns; null if it is not a get, or finds nothing.
std::vector<const std::string*> ValuesOfGets(const Batch& batch, const Values& values) {
  std::map<std::string_view, const std::string*> written;
  std::vector<const std::string*> got;
  for (const auto& [kind, pair] : batch.operations) {
    got.push_back(nullptr);
    if (kind != Operation::Kind::kGet) {
      written[pair.key] = kind == Operation::Kind::kPut ? &pair.value : nullptr;
      continue;
    }
    const auto own = written.find(pair.key);
    got.back() = own != written.end() ? own->second : ValueIn(values, pair.key);
  }
  return got;
}

void AddState(Json& json, std::string_view key, const std::string* value, toolkit::ByteForm form) {
  toolkit::AddBytes(json, "key", key, form);
  json["found"] = value != nullptr;
  if (value == nullptr) return;
  toolkit::AddBytes(json, "value", *value, form);
  json["etag"] = ETagOf(*value);
}

}  // namespace

const std::string* ValueIn(const Values& values, std::string_view key) {
  const auto it = values.find(key);
  return it == values.end() ? nullptr : &it->second;
}

std::vector<std::string> Batch::KeysToRead() const {
  std::set<std::string_view> read;
  std::set<std::string_view> written;
  for (const Condition& condition : conditions) read.insert(condition.key);
  for (const auto& [kind, pair] : operations) {
    if (kind != Operation::Kind::kGet) written.insert(pair.key);
    if (!written.contains(pair.key)) read.insert(pair.key);
  }
  return {read.begin(), read.end()};
}

std::vector<const Operation*> Batch::Writes() const {
  std::set<std::string_view> seen;
  std::vector<const Operation*> writes;
  for (auto it = operations.rbegin(); it != operations.rend(); ++it) {
    if (it->kind == Operation::Kind::kGet) continue;
    if (seen.insert(it->pair.key).second) writes.push_back(&*it);
  }
  return writes;
}

std::vector<size_t> Batch::Failed(const Values& values) const {
  std::vector<size_t> failed;
  for (size_t i = 0; i < conditions.size(); ++i) {
    const Condition& condition = conditions[i];
    const std::string* const value = ValueIn(values, condition.key);
    const bool differs = condition.value && (value == nullptr || *value != *condition.value);
    if (differs || condition.tags.Evaluate(value) != Preconditions::Result::kHold) {
      failed.push_back(i);
    }
  }
  return failed;
}

size_t Batch::ResponseBytes(const Values& values) const {
  std::vector<const std::string*> all = ValuesOfGets(*this, values);
  for (const Condition& condition : conditions) all.push_back(ValueIn(values, condition.key));
  size_t bytes = 0;
  for (const std::string* value : all) bytes += value == nullptr ? 0 : value->size();
  return bytes;
}

Json Batch::ResultsToJson(const Values& values, toolkit::ByteForm form) const {
  const std::vector<const std::string*> got = ValuesOfGets(*this, values);
  Json results = Json::array();
  for (size_t i = 0; i < operations.size(); ++i) {
    const auto& [kind, pair] = operations[i];
    Json result = Json::object();
    if (kind == Operation::Kind::kGet) AddState(result, pair.key, got[i], form);
    if (kind == Operation::Kind::kPut) result["etag"] = ETagOf(pair.value);
    results.push_back(std::move(result));
  }
  return results;
}

Json Batch::FailedToJson(const Values& values, toolkit::ByteForm form) const {
  Json all = Json::array();
  for (const size_t i : Failed(values)) {
    Json one = Json::object();
    one["condition"] = i;
    AddState(one, conditions[i].key, ValueIn(values, conditions[i].key), form);
    all.push_back(std::move(one));
  }
  return all;
}

absl::StatusOr<Batch> ParseBatch(std::string_view text, const KeyRules& rules) {
  ASSIGN_OR_RETURN(const Json json, toolkit::ParseJson(text));
  if (!json.is_object() || json.empty()) {
    return absl::InvalidArgumentError(R"(the body must be an object: {"operations": [...]})");
  }
  RETURN_IF_ERROR(toolkit::CheckObject(json, {"conditions", "operations"}));
  Batch batch;
  ASSIGN_OR_RETURN(batch.conditions,
                   ParseList<Condition>(json, text, "conditions", rules, ParseCondition));
  if (rules.space == Space::kRaw && !batch.conditions.empty()) {
    return absl::InvalidArgumentError(
        "a batch of raw keys is not atomic and takes no conditions; use If-Match for one key, or "
        "transactional keys (POST /txn)");
  }
  ASSIGN_OR_RETURN(batch.operations,
                   ParseList<Operation>(json, text, "operations", rules, ParseOperation));
  return batch;
}

}  // namespace flotilla::web::data
