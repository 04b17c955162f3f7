#include "client/web/data/batch.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>
#include <set>
#include <span>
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

absl::StatusOr<Operation> ParseRangeOperation(const Json& json, const KeyRules& rules) {
  constexpr int64_t kDefaultLimit = 100;
  if (rules.space == Space::kRaw) {
    return absl::InvalidArgumentError("only transactions (POST /txn) take operations on ranges");
  }
  const bool is_scan = json["op"] == "scan";
  RETURN_IF_ERROR(toolkit::CheckObject(
      json, {"op", "prefix", "prefix_hex", "start", "start_hex", "end", "end_hex", "limit"}));
  std::string prefix;
  client::Range range;
  for (const auto& [name, bound] :
       {std::pair("prefix", &prefix), {"start", &range.start}, {"end", &range.end}}) {
    const absl::StatusOr<std::string> bytes = toolkit::TakeBytes(json, name);
    if (absl::IsNotFound(bytes.status())) continue;
    ASSIGN_OR_RETURN(*bound, bytes);
    // One more than a key, for the bound that follows a key.
    if (bound->size() > rules.max_bytes + 1) return InvalidAt(name, rules.CheckKey(*bound));
    // A variable that is empty by mistake must not widen the range.
    if (bound->empty()) {
      return absl::InvalidArgumentError(
          fmt::format("\"{}\" of {} is empty", name, is_scan ? "scan" : "delete_range"));
    }
  }
  if (!is_scan && (json.contains("limit") || (prefix + range.start + range.end).empty())) {
    return absl::InvalidArgumentError("delete_range needs a prefix or a bound, and takes no limit");
  }
  ASSIGN_OR_RETURN(range, JoinBounds(std::move(prefix), std::move(range)));
  ASSIGN_OR_RETURN(
      const int64_t limit,
      toolkit::IntegerIn("limit", json.value("limit", Json(kDefaultLimit)), 1, kMaxRangeKeys - 1));
  return Operation{is_scan ? Operation::Kind::kScan : Operation::Kind::kDeleteRange,
                   {},
                   {std::move(range.start), std::move(range.end)},
                   static_cast<size_t>(limit)};
}

absl::StatusOr<Operation> ParseOperation(const Json& json, std::string_view text,
                                         const KeyRules& rules) {
  RETURN_IF_ERROR(toolkit::CheckObject(json));
  const auto name = json.find("op");
  if (name != json.end() && (*name == "scan" || *name == "delete_range")) {
    return ParseRangeOperation(json, rules);
  }
  if (name == json.end() || (*name != "get" && *name != "put" && *name != "delete")) {
    return absl::InvalidArgumentError(R"("op" must be "get", "put" or "delete", )"
                                      R"(or in a transaction "scan" or "delete_range")");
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
  RETURN_IF_ERROR(toolkit::CheckObject(
      json, {"key", "key_hex", "value", "value_hex", "etag", "exists", "revision"}));
  Condition condition;
  ASSIGN_OR_RETURN(condition.key, toolkit::TakeBytes(json, "key"));
  RETURN_IF_ERROR(rules.CheckKey(condition.key));
  if (json.size() != 2) {
    return absl::InvalidArgumentError(
        R"(a condition has exactly one of "value", "value_hex", "etag", "exists" and "revision")");
  }
  if (json.contains("exists")) {
    ASSIGN_OR_RETURN(const bool exists, toolkit::BooleanIn("exists", json["exists"]));
    (exists ? condition.tags.if_match : condition.tags.if_none_match) = TagList{.is_any = true};
  } else if (json.contains("revision")) {
    ASSIGN_OR_RETURN(const std::string digits, toolkit::StringIn("revision", json["revision"]));
    ASSIGN_OR_RETURN(condition.revision, ParseRevision("revision", digits));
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

// The keys as the operations of a branch see them, one after another.
class Evaluation {
 public:
  struct Item {
    std::string_view key;
    const std::string* value = nullptr;
    // 0: the batch has written it, or the keys are raw.
    uint64_t revision = 0;
  };

  explicit Evaluation(const Values& values) {
    for (const auto& [key, found] : values) items_[key] = {key, &found.value, found.revision};
  }

  // Returns what it has read or deleted: for a scan one more than its limit, if there is one.
  std::vector<Item> Apply(const Operation& operation) {
    const std::string& key = operation.pair.key;
    std::vector<Item> items;
    if (operation.kind == Operation::Kind::kGet) {
      const auto found = items_.find(key);
      items.push_back(found == items_.end() ? Item{key} : found->second);
    } else if (!operation.has_range()) {
      items_.erase(key);
      if (operation.kind == Operation::Kind::kPut) items_[key] = {key, &operation.pair.value};
      writes[key] = &operation;
    }
    if (!operation.has_range()) return items;
    const bool is_scan = operation.kind == Operation::Kind::kScan;
    auto next = items_.lower_bound(operation.range.start);
    while (next != items_.end() && operation.range.Contains(next->first) &&
           (!is_scan || items.size() <= operation.limit)) {
      items.push_back(next->second);
      if (!is_scan) writes[next->first] = &operation;
      next = is_scan ? std::next(next) : items_.erase(next);
    }
    return items;
  }

  std::map<std::string_view, const Operation*> writes;

 private:
  std::map<std::string_view, Item> items_;
};

void AddValue(Json& json, const Evaluation::Item& item, toolkit::ByteForm form,
              uint64_t timestamp) {
  toolkit::AddBytes(json, "value", *item.value, form);
  json["etag"] = ETagOf(*item.value);
  const uint64_t revision = item.revision != 0 ? item.revision : timestamp;
  if (revision != 0) json["revision"] = std::to_string(revision);
}

void AddState(Json& json, const Evaluation::Item& item, toolkit::ByteForm form,
              uint64_t timestamp) {
  toolkit::AddBytes(json, "key", item.key, form);
  json["found"] = item.value != nullptr;
  if (item.value != nullptr) AddValue(json, item, form, timestamp);
}

std::span<const Operation> OperationsOf(const Operations* branch) {
  return branch == nullptr ? std::span<const Operation>() : *branch;
}

}  // namespace

const std::string* ValueIn(const Values& values, std::string_view key) {
  const auto it = values.find(key);
  return it == values.end() ? nullptr : &it->second.value;
}

std::vector<std::string> Batch::KeysToRead() const {
  std::set<std::string_view> read;
  for (const Condition& condition : conditions) read.insert(condition.key);
  for (const Operations* branch : {&operations, otherwise ? &*otherwise : &operations}) {
    std::set<std::string_view> written;
    for (const Operation& operation : *branch) {
      if (operation.has_range()) continue;
      if (operation.writes()) written.insert(operation.pair.key);
      if (!written.contains(operation.pair.key)) read.insert(operation.pair.key);
    }
  }
  return {read.begin(), read.end()};
}

bool Batch::MayWrite() const {
  return std::ranges::any_of(operations, &Operation::writes) ||
         (otherwise && std::ranges::any_of(*otherwise, &Operation::writes));
}

std::vector<size_t> Batch::Failed(const Values& values) const {
  std::vector<size_t> failed;
  for (size_t i = 0; i < conditions.size(); ++i) {
    const Condition& condition = conditions[i];
    const auto found = values.find(condition.key);
    const std::string* const value = found == values.end() ? nullptr : &found->second.value;
    const bool differs =
        (condition.value && (value == nullptr || *value != *condition.value)) ||
        (condition.revision && (value == nullptr || found->second.revision != *condition.revision));
    if (differs || condition.tags.Evaluate(value) != Preconditions::Result::kHold) {
      failed.push_back(i);
    }
  }
  return failed;
}

const Operations* Batch::Branch(const Values& values) const {
  if (Failed(values).empty()) return &operations;
  return otherwise ? &*otherwise : nullptr;
}

std::map<std::string_view, const Operation*> Batch::Writes(const Values& values) const {
  Evaluation evaluation(values);
  for (const Operation& operation : OperationsOf(Branch(values))) {
    if (operation.writes()) evaluation.Apply(operation);
  }
  return std::move(evaluation.writes);
}

size_t Batch::ResponseBytes(const Values& values) const {
  constexpr size_t kBytesOfItem = 128;
  size_t bytes = 0;
  for (const Condition& condition : conditions) {
    if (const std::string* const value = ValueIn(values, condition.key)) bytes += value->size();
  }
  Evaluation evaluation(values);
  for (const Operation& operation : OperationsOf(Branch(values))) {
    for (const Evaluation::Item& item : evaluation.Apply(operation)) {
      if (item.value != nullptr && !operation.writes()) bytes += item.value->size();
      if (operation.kind == Operation::Kind::kScan) bytes += kBytesOfItem + item.key.size();
    }
  }
  return bytes;
}

Json Batch::ResultsToJson(const Values& values, toolkit::ByteForm form, uint64_t timestamp) const {
  Evaluation evaluation(values);
  Json results = Json::array();
  for (const Operation& operation : OperationsOf(Branch(values))) {
    const std::vector<Evaluation::Item> items = evaluation.Apply(operation);
    Json result = Json::object();
    if (operation.kind == Operation::Kind::kGet) AddState(result, items.front(), form, timestamp);
    if (operation.kind == Operation::Kind::kPut) result["etag"] = ETagOf(operation.pair.value);
    if (operation.kind == Operation::Kind::kDeleteRange) result["deleted"] = items.size();
    if (operation.kind == Operation::Kind::kScan) {
      Json list = Json::array();
      for (size_t i = 0; i < std::min(items.size(), operation.limit); ++i) {
        Json& item = list.emplace_back(Json::object());
        toolkit::AddBytes(item, "key", items[i].key, form);
        AddValue(item, items[i], form, timestamp);
      }
      result = {{"items", std::move(list)}, {"more", items.size() > operation.limit}};
    }
    results.push_back(std::move(result));
  }
  return results;
}

Json Batch::FailedToJson(const Values& values, toolkit::ByteForm form) const {
  Json all = Json::array();
  for (const size_t i : Failed(values)) {
    Evaluation::Item item{conditions[i].key};
    if (const auto found = values.find(item.key); found != values.end()) {
      item = {item.key, &found->second.value, found->second.revision};
    }
    Json one = Json::object();
    one["condition"] = i;
    AddState(one, item, form, 0);
    all.push_back(std::move(one));
  }
  return all;
}

absl::StatusOr<Batch> ParseBatch(std::string_view text, const KeyRules& rules) {
  ASSIGN_OR_RETURN(const Json json, toolkit::ParseJson(text));
  if (!json.is_object() || json.empty()) {
    return absl::InvalidArgumentError(R"(the body must be an object: {"operations": [...]})");
  }
  RETURN_IF_ERROR(toolkit::CheckObject(json, {"conditions", "operations", "else"}));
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
  if (!json.contains("else")) return batch;
  if (batch.conditions.empty()) return absl::InvalidArgumentError(R"("else" needs conditions)");
  ASSIGN_OR_RETURN(batch.otherwise,
                   ParseList<Operation>(json, text, "else", rules, ParseOperation));
  return batch;
}

}  // namespace flotilla::web::data
