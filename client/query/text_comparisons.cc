#include "client/query/text_comparisons.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/query/sql_list.h"
#include "common/sqlite/statement.h"

namespace flotilla::query {
namespace {

constexpr std::string_view kTextFunctions[] = {
    "COALESCE", "CSV",   "FORMAT",   "IFNULL", "IIF",       "JSON_EXTRACT",
    "LOWER",    "LTRIM", "NULLIF",   "PART",   "PRINTF",    "REGEXP_EXTRACT",
    "REPLACE",  "RTRIM", "STRFTIME", "SUBSTR", "SUBSTRING", "TRIM",
    "UPPER"};
constexpr std::string_view kNumericWords[] = {"ABS",   "JULIANDAY", "LENGTH", "NUMBER",   "POW",
                                              "ROUND", "SIZE",      "TTL",    "UNIXEPOCH"};
// A parenthesis after one of these begins no call, or one that passes its argument on.
constexpr std::string_view kPassingWords[] = {"AND", "ELSE", "HAVING", "MAX",  "MIN",  "NOT",
                                              "ON",  "OR",   "SELECT", "THEN", "WHEN", "WHERE"};
constexpr std::string_view kAfterOrderTerm[] = {"",        ")",    ",",     ";",    "ASC",
                                                "COLLATE", "DESC", "LIMIT", "NULLS"};
constexpr std::string_view kArithmetic = "+-*/%&|";

class Finder {
 public:
  explicit Finder(std::string_view sql) : tokens_(TokensOf(sql)) {}

  std::vector<TextComparison> Comparisons() const {
    std::vector<TextComparison> found;
    for (ptrdiff_t at = 0; at < std::ssize(tokens_); ++at) {
      const ptrdiff_t begin = Is(at - 1, ".") && Is(at - 2, "KV") ? at - 2 : at;
      if (Is(begin - 1, ".")) continue;
      std::string path;
      const ptrdiff_t end = EndOfOperand(at, path);
      // Equality with a column converts the number to text, which gives the expected result.
      const bool is_column = end == at + 1;
      if (end == at || !IsCompared(begin, end, /*counts_equality=*/!is_column)) continue;
      found.push_back({Text(begin, end), is_column, std::move(path)});
    }
    return found;
  }

  std::set<std::string> OrderedNames() const {
    std::set<std::string> names;
    const auto add = [&](ptrdiff_t begin, ptrdiff_t end) {
      if (Is(begin + 1, ".")) begin += 2;
      if (begin < end) names.insert(NormalName(Text(begin, end)));
    };
    for (ptrdiff_t at = 0; at < std::ssize(tokens_); ++at) {
      if (!IsNumber(at) && IsCompared(at, at + 1, /*counts_equality=*/false)) add(at, at + 1);
      if ((Is(at, "MIN") || Is(at, "MAX")) && Is(at + 1, "(")) {
        const ptrdiff_t end = After(at + 1);
        if (AsksForText(Text(at, end))) continue;
        add(at, end);
        add(at + 2, end - 1);
        const ptrdiff_t alias = Is(end, "AS") ? end + 1 : end;
        if (alias < std::ssize(tokens_)) add(alias, alias + 1);
      }
      if (!Is(at, "ORDER") || !Is(at + 1, "BY")) continue;
      for (ptrdiff_t next = at + 1; next == at + 1 || Is(next, ",");) {
        const ptrdiff_t begin = ++next;
        while (std::ranges::count(kAfterOrderTerm, Word(next)) == 0) next = After(next);
        add(begin, next);
        if (Is(next, "ASC") || Is(next, "DESC")) ++next;
        if (Is(next, "NULLS")) next += 2;
      }
    }
    return names;
  }

 private:
  std::string Word(ptrdiff_t at) const {
    return at < 0 || at >= std::ssize(tokens_) ? "" : NormalOf(tokens_[at]);
  }
  bool Is(ptrdiff_t at, std::string_view word) const { return Word(at) == word; }
  bool IsAny(ptrdiff_t at, std::string_view characters) const {
    return Word(at).size() == 1 && characters.find(Word(at)) != characters.npos;
  }
  bool IsNumber(ptrdiff_t at) const { return absl::ascii_isdigit(Word(at)[0]); }
  bool IsArrow(ptrdiff_t at) const { return Is(at, "-") && Is(at + 1, ">"); }
  bool IsCall(ptrdiff_t parenthesis) const {
    const std::string word = Word(parenthesis - 1);
    return absl::ascii_isalnum(word[0]) && std::ranges::count(kPassingWords, word) == 0;
  }
  bool IsBeforeOperand(ptrdiff_t at) const {
    return at < 0 || IsAny(at, "(,<>=") || std::ranges::count(kPassingWords, Word(at)) > 0;
  }
  // REQUIRES: there is a token between them.
  std::string_view Text(ptrdiff_t begin, ptrdiff_t end) const {
    return {tokens_[begin].data(), tokens_[end - 1].data() + tokens_[end - 1].size()};
  }

  // The position after a token, or after all that a parenthesis encloses.
  ptrdiff_t After(ptrdiff_t at) const {
    for (ptrdiff_t depth = 0; at < std::ssize(tokens_);) {
      depth += tokens_[at] == "(" ? 1 : tokens_[at] == ")" ? -1 : 0;
      ++at;
      if (depth <= 0) return at;
    }
    return std::ssize(tokens_);
  }

  // `at` itself if no operand begins there.
  ptrdiff_t EndOfOperand(ptrdiff_t at, std::string& path) const {
    const bool is_call = Is(at + 1, "(") && std::ranges::count(kTextFunctions, Word(at)) > 0;
    if (!is_call && !Is(at, "VALUE") && !Is(at, "KEY")) return at;
    ptrdiff_t end = is_call ? After(at + 1) : at + 1;
    if (Is(at, "JSON_EXTRACT") && Is(at + 2, "VALUE")) path = Unquoted(Word(at + 4));
    while (IsArrow(end)) {
      const bool is_member = Is(end + 2, ">");
      path = is_member ? Unquoted(Word(end + 3)) : "";
      end = After(end + (is_member ? 3 : 2));
    }
    return end;
  }

  // Arithmetic makes a number of the operand.
  bool IsCompared(ptrdiff_t first, ptrdiff_t end, bool counts_equality) const {
    while (Is(first - 1, "(") && Is(end, ")") && !IsCall(first - 1)) {
      first -= Is(first - 2, "MIN") || Is(first - 2, "MAX") ? 2 : 1;
      ++end;
    }
    // A unary plus changes nothing.
    if (Is(first - 1, "+") && IsBeforeOperand(first - 2)) --first;
    if (IsAny(first - 1, kArithmetic) || IsAny(end, kArithmetic)) return false;
    if (IsArrow(first - 2) || (IsArrow(first - 3) && Is(first - 1, ">"))) return false;
    return IsComparedAfter(end, counts_equality) || IsComparedBefore(first - 1, counts_equality);
  }

  // Moves `at` over an operator, in the direction `step`.
  bool TakeOperator(ptrdiff_t& at, int step, bool counts_equality) const {
    std::string text;
    for (; IsAny(at, "<>=!"); at += step) text += Word(at);
    if (text.empty() || text == "<<" || text == ">>") return false;
    const bool is_order = (text.find('<') == text.npos) != (text.find('>') == text.npos);
    return is_order || counts_equality;
  }

  bool IsComparedAfter(ptrdiff_t at, bool counts_equality) const {
    if (Is(at, "NOT")) ++at;
    if (counts_equality && Is(at, "IN") && Is(at + 1, "(")) {
      for (at += 2; IsNumber(at) || IsAny(at, ",+-.");) ++at;
      return Is(at, ")");
    }
    if (Is(at, "BETWEEN")) {
      ++at;
    } else if (!TakeOperator(at, 1, counts_equality)) {
      return false;
    }
    while (IsAny(at, "(+-.") || Is(at, "SELECT")) ++at;
    if (!IsNumber(at) && std::ranges::count(kNumericWords, Word(at)) == 0) return false;
    for (++at; IsNumber(at) || IsAny(at, ".(");) at = After(at);
    // A concatenation is text.
    return !Is(at, "|");
  }

  bool IsComparedBefore(ptrdiff_t at, bool counts_equality) const {
    if (!TakeOperator(at, -1, counts_equality)) return false;
    if (!IsNumber(at) && !Is(at, "SIZE") && !Is(at, "TTL")) return false;
    for (--at; IsNumber(at) || Is(at, ".");) --at;
    // The number is a part of a concatenation, or the index of a JSON array.
    return !IsAny(at, "|>");
  }

  const std::vector<std::string_view> tokens_;
};

}  // namespace

std::vector<TextComparison> FindTextComparisons(std::string_view sql) {
  return Finder(sql).Comparisons();
}

absl::Status CheckComparisons(std::string_view sql) {
  for (const TextComparison& comparison : FindTextComparisons(sql)) {
    if (!comparison.is_column) continue;
    return sql::WithOffset(absl::InvalidArgumentError(fmt::format(
                               "{0} is text, in which 9 is greater than 10: write "
                               "number({0}), or CAST({0} AS TEXT) for the order of text",
                               comparison.operand)),
                           comparison.operand.data() - sql.data());
  }
  return absl::OkStatus();
}

std::string WithNumericComparisons(std::string_view sql) {
  // One operand may contain another.
  std::map<const char*, std::string> insertions;
  for (const TextComparison& comparison : FindTextComparisons(sql)) {
    insertions[comparison.operand.data()] += "number(";
    insertions[comparison.operand.data() + comparison.operand.size()] += ")";
  }
  std::string result;
  const char* copied = sql.data();
  for (const auto& [place, text] : insertions) {
    result.append(std::exchange(copied, place), place).append(text);
  }
  return result.append(copied, sql.data() + sql.size());
}

std::set<std::string> OrderedNames(std::string_view sql) { return Finder(sql).OrderedNames(); }

std::string NormalName(std::string_view name) {
  std::string normal;
  const std::string bare = Unquoted(name);
  for (const std::string_view token : TokensOf(bare)) normal += token;
  return absl::AsciiStrToUpper(normal);
}

bool AsksForText(std::string_view expression) {
  return NormalName(expression).find("ASTEXT)") != std::string::npos;
}

absl::Status ComparedAsText(std::string_view expression) {
  return absl::InvalidArgumentError(
      fmt::format("{0} has numbers as text, in which 9 is greater than 10: write number({0}), or "
                  "CAST({0} AS TEXT) for the order of text",
                  expression));
}

}  // namespace flotilla::query
