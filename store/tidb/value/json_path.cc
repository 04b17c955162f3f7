#include "store/tidb/value/json_path.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "store/tidb/value/json_text.h"

namespace flotilla::store::tidb {
namespace {

using Form = JsonLeg::Form;

constexpr int kInvalidPath = 3143;
// What stays in memory costs more, so that the budget bounds the memory too.
constexpr size_t kStepsOfMatch = 16;
constexpr size_t kStepsOfMark = 32;

// TiDB looks at single bytes, and so it takes two of Latin-1 for spaces.
bool IsSpace(char c) { return absl::ascii_isspace(c) || c == '\x85' || c == '\xA0'; }

bool IsIdentifier(std::string_view name) {
  return !name.empty() && !absl::ascii_isdigit(name[0]) && std::ranges::all_of(name, [](char c) {
    return absl::ascii_isalnum(c) || c == '_' || c == '$' || !absl::ascii_isascii(c);
  });
}

// After a failure, position() is the one that TiDB reports.
class PathParser {
 public:
  explicit PathParser(std::string_view text) : text_(text) {}

  bool Parse() {
    SkipSpaces();
    if (!Take("$")) {
      position_ = 1;
      return false;
    }
    for (SkipSpaces(); !at_end() && path_.legs.size() <= JsonPath::kMaxLegs; SkipSpaces()) {
      JsonLeg& leg = path_.legs.emplace_back();
      const bool is_valid = Take(".")   ? ParseMember(leg)
                            : Take("[") ? ParseElements(leg)
                                        : Take("*") && ParseDescendants(leg);
      if (!is_valid) return false;
      path_.is_multiple |= leg.form != Form::kMember && leg.form != Form::kElement;
    }
    return path_.legs.empty() || path_.legs.back().form != Form::kDescendants;
  }

  JsonPath& path() { return path_; }
  size_t position() const { return position_; }

 private:
  bool at_end() const { return position_ >= text_.size(); }
  char next() const { return at_end() ? '\0' : text_[position_]; }

  bool SkipSpaces() {
    const size_t start = position_;
    while (IsSpace(next())) ++position_;
    return position_ != start;
  }

  bool Take(std::string_view token) {
    if (at_end() || !text_.substr(position_).starts_with(token)) return false;
    position_ += token.size();
    return true;
  }

  // A word or a number does not count if it ends the text.
  bool TakeWord(std::string_view word) {
    return position_ + word.size() < text_.size() && Take(word);
  }

  bool TakeNumber(int64_t& number) {
    uint32_t value = 0;
    const char* end = text_.data() + text_.size();
    const auto [stop, error] = std::from_chars(text_.data() + position_, end, value);
    if (error != std::errc() || stop == end) return false;
    position_ = stop - text_.data();
    number = value;
    return true;
  }

  // Passes one character, even a wrong one.
  bool Expect(char c) { return !at_end() && text_[position_++] == c; }

  bool ParseDescendants(JsonLeg& leg) {
    leg.form = Form::kDescendants;
    return Expect('*') && !at_end() && next() != '*';
  }

  bool ParseMember(JsonLeg& leg) {
    SkipSpaces();
    if (Take("*")) {
      leg.name = '*';
      path_.is_multiple = true;
      return true;
    }
    const bool is_quoted = Take("\"");
    const size_t start = position_;
    const auto ends_name = [is_quoted](char c) {
      return is_quoted ? c == '"' : IsSpace(c) || c == '.' || c == '[' || c == '*';
    };
    while (!at_end() && !ends_name(next())) position_ += is_quoted && next() == '\\' ? 2 : 1;
    const std::string quoted = fmt::format("\"{}\"", text_.substr(start, position_ - start));
    if ((is_quoted && !Take("\"")) || !IsJsonText(quoted)) return false;
    const std::optional<std::string> name = UnquoteJson(quoted);
    leg.name = name.value_or("");
    return name.has_value() && (is_quoted || IsIdentifier(leg.name));
  }

  bool ParsePosition(int64_t& position) {
    const size_t start = position_;
    if (!TakeWord("last")) return TakeNumber(position);
    SkipSpaces();
    int64_t distance = 0;
    if (Take("-")) {
      SkipSpaces();
      if (!TakeNumber(distance)) {
        position_ = start;
        return false;
      }
    }
    position = -1 - distance;
    return true;
  }

  bool ParseElements(JsonLeg& leg) {
    SkipSpaces();
    if (Take("*")) {
      leg.form = Form::kAllElements;
    } else {
      if (!ParsePosition(leg.first)) return false;
      leg.form = Form::kElement;
      leg.last = leg.first;
      if (SkipSpaces() && TakeWord("to") && SkipSpaces()) {
        leg.form = Form::kRange;
        if (!ParsePosition(leg.last)) return false;
        if ((leg.first < 0) == (leg.last < 0) && leg.first > leg.last) return false;
      }
    }
    SkipSpaces();
    return Expect(']');
  }

  const std::string_view text_;
  size_t position_ = 0;
  JsonPath path_;
};

class Walk {
 public:
  Walk(JsonBudget& budget, std::span<const JsonLeg> legs, std::vector<JsonView>& matches)
      : budget_(budget),
        legs_(legs),
        matches_(matches),
        first_descent_(std::ranges::find(legs, Form::kDescendants, &JsonLeg::form) - legs.begin()) {
  }

  // Applies the legs from `index` on.
  void Visit(JsonView value, size_t index) {
    if (!budget_.Spend(1) || IsRepeated(value, index)) return;
    if (index == legs_.size()) {
      if (budget_.Spend(kStepsOfMatch)) matches_.push_back(value);
      return;
    }
    const JsonLeg& leg = legs_[index];
    const auto size = static_cast<int64_t>(value.size());
    if (leg.form == Form::kDescendants) {
      Visit(value, index + 1);
      VisitChildren(value, 0, size, index);
    } else if (leg.form == Form::kMember && leg.name == "*") {
      if (value.is_object()) VisitChildren(value, 0, size, index + 1);
    } else if (leg.form == Form::kMember) {
      if (const std::optional<size_t> i = value.Find(leg.name)) Visit(value[*i], index + 1);
    } else if (value.is_array()) {
      const int64_t first = leg.first < 0 ? size + leg.first : leg.first;
      const int64_t last = leg.last < 0 ? size + leg.last : leg.last;
      if (first >= 0) VisitChildren(value, first, std::min(last + 1, size), index + 1);
    } else if (leg.form != Form::kAllElements && leg.first == 0 && leg.last >= -1) {
      // Any other value is its own element 0.
      Visit(value, index + 1);
    }
  }

 private:
  void VisitChildren(JsonView value, int64_t begin, int64_t end, size_t index) {
    for (int64_t i = begin; i < end && !budget_.context().failed(); ++i) Visit(value[i], index);
  }

  // After a **, several routes can lead to one value. Without these marks they would multiply at
  // each further **.
  bool IsRepeated(JsonView value, size_t index) {
    if (index <= first_descent_) return false;
    if (index < legs_.size() && legs_[index].form != Form::kDescendants) return false;
    return !budget_.Spend(kStepsOfMark) || !marks_.emplace(value.payload().data(), index).second;
  }

  JsonBudget& budget_;
  const std::span<const JsonLeg> legs_;
  std::vector<JsonView>& matches_;
  const size_t first_descent_;
  std::set<std::pair<const char*, size_t>> marks_;
};

}  // namespace

bool JsonBudget::Spend(size_t steps) {
  spent_ += steps;
  if (spent_ > limit_ && !context_.failed()) [[unlikely]] {
    context_.Fail({SqlError::kOther,
                   fmt::format("a JSON function exceeds the limit of {} steps for a row", limit_)});
  }
  return !context_.failed();
}

std::optional<JsonPath> JsonPath::Parse(Context& context, std::string_view text) {
  PathParser parser(text);
  const bool is_valid = parser.Parse();
  if (parser.path().legs.size() > kMaxLegs) {
    context.Fail(
        {SqlError::kOther, fmt::format("a JSON path exceeds the limit of {} legs", kMaxLegs)});
    return std::nullopt;
  }
  if (is_valid) return std::move(parser.path());
  context.Fail(
      {kInvalidPath,
       fmt::format("Invalid JSON path expression. The error is around character position {}.",
                   parser.position())});
  return std::nullopt;
}

void Select(JsonBudget& budget, JsonView document, std::span<const JsonLeg> legs,
            std::vector<JsonView>& matches) {
  Walk(budget, legs, matches).Visit(document, 0);
}

}  // namespace flotilla::store::tidb
