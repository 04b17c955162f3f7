#include "common/json/parse_json.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

namespace flotilla {
namespace {

constexpr size_t kMaxDepth = 256;
constexpr size_t kMaxKeptMembers = 100'000;

// Makes a value of what nlohmann's parser finds.
class Builder final : public nlohmann::json_sax<Json> {
 public:
  Builder(std::string_view text, JsonDetail detail)
      : text_(text), keeps_all_(detail == JsonDetail::kAll) {}

  bool null() override { return Add(nullptr); }
  bool boolean(bool value) override { return Add(value); }
  bool number_integer(int64_t value) override { return Add(value); }
  bool number_unsigned(uint64_t value) override { return Add(value); }
  bool number_float(double value, const std::string&) override { return Add(value); }
  bool string(std::string& value) override { return Add(std::move(value)); }
  bool binary(Json::binary_t&) override { return false; }
  bool start_object(size_t) override { return Open(Json::object()); }
  bool start_array(size_t) override { return Open(Json::array()); }
  bool end_object() override { return Close(); }
  bool end_array() override { return Close(); }
  bool key(std::string& name) override {
    if (!Keeps()) return true;
    if (!keeps_all_ && open_.back().second.size() == kMaxKeptMembers) {
      return Fail(fmt::format("a JSON object with more than {} members", kMaxKeptMembers));
    }
    open_.back().second.emplace_back(std::move(name), nullptr);
    return true;
  }
  bool parse_error(size_t position, const std::string&,
                   const nlohmann::detail::exception& error) override {
    constexpr int kNumberOverflow = 406;
    found_overflow_ = error.id == kNumberOverflow;
    // "[...] parse error at line 1, column 5: WHAT; last read: ...", which may be long.
    const std::string_view message = error.what();
    const size_t start = message.find(": ") + 2;
    const std::string_view what = message.substr(start, message.find("; last read", start) - start);
    const std::string_view before = text_.substr(0, position - 1);
    const auto lines = std::count(before.begin(), before.end(), '\n');
    const size_t column = lines == 0 ? before.size() : before.size() - before.rfind('\n');
    const std::string line = lines == 0 ? "" : fmt::format("line {}, ", lines + 1);
    return Fail(fmt::format("JSON, at {}byte {}: {}", line, column, what));
  }

  const absl::Status& status() const { return status_; }
  // The error was a number that no double can hold.
  bool found_overflow() const { return found_overflow_; }
  Json Take() { return std::move(value_); }

 private:
  using Members = std::vector<std::pair<std::string, Json>>;

  // Is the content of the innermost open value kept?
  bool Keeps() const { return keeps_all_ || (open_.size() == 1 && open_.back().first.is_object()); }
  bool Fail(const std::string& message) {
    status_ = absl::InvalidArgumentError(message);
    return false;
  }
  bool Open(Json value) {
    if (open_.size() > kMaxDepth) {
      return Fail(fmt::format("JSON that is nested deeper than {}", kMaxDepth));
    }
    open_.emplace_back(std::move(value), Members());
    return true;
  }
  bool Close() {
    auto [value, members] = std::move(open_.back());
    open_.pop_back();
    if (value.is_object()) {
      // As a vector, which takes a name twice. If it grew, it would copy the values.
      auto& object = value.get_ref<Json::object_t&>();
      object.reserve(members.size());
      for (auto& [name, member] : members) object.emplace_back(std::move(name), std::move(member));
    }
    return Add(std::move(value));
  }
  bool Add(Json value) {
    if (open_.empty()) {
      value_ = std::move(value);
    } else if (!Keeps()) {
      return true;
    } else if (auto& [parent, members] = open_.back(); parent.is_array()) {
      parent.push_back(std::move(value));
    } else {
      members.back().second = std::move(value);
    }
    return true;
  }

  const std::string_view text_;
  const bool keeps_all_;
  Json value_;
  // Objects and arrays that have not ended, the objects with their members so far.
  std::vector<std::pair<Json, Members>> open_;
  absl::Status status_;
  bool found_overflow_ = false;
};

bool IsNumber(std::string_view text) {
  const auto skip_digits = [&text] {
    const size_t count = std::min(text.find_first_not_of("0123456789"), text.size());
    text.remove_prefix(count);
    return count;
  };
  if (text.starts_with('-')) text.remove_prefix(1);
  const bool has_zero = text.starts_with('0');
  const size_t digits = skip_digits();
  if (digits == 0 || (has_zero && digits > 1)) return false;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    if (skip_digits() == 0) return false;
  }
  if (text.starts_with('e') || text.starts_with('E')) {
    text.remove_prefix(1);
    if (text.starts_with('+') || text.starts_with('-')) text.remove_prefix(1);
    if (skip_digits() == 0) return false;
  }
  return text.empty();
}

// Numbers that overflow a double are still valid JSON. They are replaced by smaller ones of the
// same length, so that errors name the right position.
std::string WithoutOverflows(std::string text) {
  bool in_string = false;
  for (size_t at = 0; at < text.size();) {
    if (text[at] == '"') in_string = !in_string;
    const size_t end = in_string || text[at] == '"'
                           ? at
                           : std::min(text.find_first_not_of("0123456789+-.eE", at), text.size());
    if (end == at) {
      at += in_string && text[at] == '\\' ? 2 : 1;
      continue;
    }
    const std::string number = text.substr(at, end - at);
    if (IsNumber(number) && std::isinf(std::strtod(number.c_str(), nullptr))) {
      text.replace(at, number.size(), "1e99" + std::string(number.size() - 4, ' '));
    }
    at = end;
  }
  return text;
}

}  // namespace

absl::StatusOr<Json> ParseJson(std::string_view text, JsonDetail detail) {
  // The library would skip a byte-order mark and stop at a NUL.
  if (text.starts_with("\xef\xbb\xbf") || text.find('\0') != text.npos) {
    return absl::InvalidArgumentError("JSON has no byte-order mark and no NUL");
  }
  Builder builder(text, detail);
  if (Json::sax_parse(text, &builder)) return builder.Take();
  if (!builder.found_overflow()) return builder.status();
  const std::string changed = WithoutOverflows(std::string(text));
  Builder second(changed, detail);
  if (Json::sax_parse(changed, &second)) return second.Take();
  return second.status();
}

}  // namespace flotilla
