// The functions of regular expressions. Each call keeps its last pattern in compiled form, so a
// constant one is compiled once. RE2 has the syntax of Go's package, which TiDB uses.
#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <bit>

#include "absl/strings/ascii.h"
#include "common/base/utf8.h"
#include "store/tidb/expr/function.h"
#include "store/tidb/expr/string_functions.h"
#include "store/tidb/value/charset.h"

namespace flotilla::store::tidb {
namespace {

using Text = std::string_view;

constexpr int kRegexpError = 1139;
constexpr size_t kMaxPatternBytes = 64 << 10;
constexpr int64_t kMaxRegexpMemory = 4 << 20;
// For one value, in the worst case: its bytes times the instructions of the pattern, plus the bytes
// that remain at each search. RE2 cannot be interrupted and does not report its work.
constexpr uint64_t kMaxRegexpSteps = uint64_t{1} << 34;
// Most searches end far before the worst case, so those after the first go on for this long.
constexpr int64_t kGraceNanoseconds = 5'000'000'000;

std::nullopt_t FailRegexp(Call& call, Text reason) {
  call.context().Fail(
      {kRegexpError, fmt::format("Got error '{}' from regexp", FirstCharacters(reason, 64))});
  return std::nullopt;
}

void FailAtLimit(Call& call, Text what, uint64_t limit, Text unit) {
  call.context().Fail(
      {kRegexpError, fmt::format("{} exceeds the limit of {} {}", what, limit, unit)});
}

// In the words of Go's parser, which TiDB passes on.
std::string SyntaxError(RE2::ErrorCode code, Text part) {
  constexpr std::pair<RE2::ErrorCode, Text> kReasons[] = {
      {RE2::ErrorBadEscape, "invalid escape sequence"},
      {RE2::ErrorBadCharClass, "invalid character class"},
      {RE2::ErrorBadCharRange, "invalid character class range"},
      {RE2::ErrorMissingBracket, "missing closing ]"},
      {RE2::ErrorMissingParen, "missing closing )"},
      {RE2::ErrorUnexpectedParen, "unexpected )"},
      {RE2::ErrorTrailingBackslash, "trailing backslash at end of expression"},
      {RE2::ErrorRepeatArgument, "missing argument to repetition operator"},
      {RE2::ErrorRepeatSize, "invalid repeat count"},
      {RE2::ErrorRepeatOp, "invalid nested repetition operator"},
      {RE2::ErrorBadPerlOp, "invalid or unsupported Perl syntax"},
      {RE2::ErrorBadUTF8, "invalid UTF-8"},
      {RE2::ErrorBadNamedCapture, "invalid named capture"},
  };
  Text reason = "internal error";
  for (const auto& [known, text] : kReasons) {
    if (known == code) reason = text;
  }
  return fmt::format("error parsing regexp: {}: `{}`", reason, part);
}

// The length of the escape, quotation or class of characters at the front, or else 1.
size_t TokenLength(Text pattern) {
  if (pattern.starts_with("\\Q")) return std::min(pattern.find("\\E"), pattern.size());
  if (pattern[0] != '[') return std::min<size_t>(pattern[0] == '\\' ? 2 : 1, pattern.size());
  // A bracket at the beginning stands for itself, and one after a colon may end a name.
  const size_t first = pattern.starts_with("[^") ? 2 : 1;
  bool is_in_name = false;
  for (size_t i = first; i < pattern.size(); ++i) {
    if (pattern[i] == '\\') {
      ++i;
    } else if (pattern.substr(i).starts_with("[:")) {
      is_in_name = true;
    } else if (pattern[i] == ']' && i > first) {
      if (!is_in_name || pattern[i - 1] != ':') return i + 1;
      is_in_name = false;
    }
  }
  return pattern.size();
}

// Unlike RE2, Go has groups of the form (?<name>...) and no \C. Null: the request has failed.
std::optional<std::string> InSyntaxOfRe2(Call& call, Text pattern) {
  for (Text rest = pattern; !rest.empty(); TakeCharacter(rest)) {
    if (Utf8Length(rest) == 0) return FailRegexp(call, SyntaxError(RE2::ErrorBadUTF8, rest));
  }
  std::string result;
  while (!pattern.empty()) {
    const Text token = pattern.substr(0, TokenLength(pattern));
    if (token == "\\C") return FailRegexp(call, SyntaxError(RE2::ErrorBadEscape, token));
    if (pattern.starts_with("(?<") && pattern.size() > 3) {
      const size_t end = std::min(pattern.find('>'), pattern.size());
      const Text name = pattern.substr(3, end - 3);
      const auto is_word = [](char c) { return absl::ascii_isalnum(c) || c == '_'; };
      if (end == pattern.size() || name.empty() ||
          !std::all_of(name.begin(), name.end(), is_word)) {
        return FailRegexp(call, SyntaxError(RE2::ErrorBadNamedCapture, pattern.substr(0, end + 1)));
      }
      result += "(?P";
      pattern.remove_prefix(2);
    } else {
      result += token;
      pattern.remove_prefix(token.size());
    }
  }
  return result;
}

// Null: the request has failed.
const RE2* Compile(Call& call, Text pattern, Text match_type) {
  struct Compiled {
    std::string pattern;
    std::string match_type;
    std::optional<RE2> regexp;
  };
  Compiled& last = call.State<Compiled>();
  if (last.regexp.has_value() && last.pattern == pattern && last.match_type == match_type) {
    return &*last.regexp;
  }
  last.regexp.reset();
  if (match_type.find_first_not_of("icms") != Text::npos) {
    // TiDB wraps this error twice.
    FailRegexp(call, "[expression:1139]Got error 'Invalid match type' from regexp");
    return nullptr;
  }
  if (pattern.size() > kMaxPatternBytes) {
    FailAtLimit(call, "the regular expression", kMaxPatternBytes, "bytes");
    return nullptr;
  }
  const std::optional<std::string> source = InSyntaxOfRe2(call, pattern);
  if (!source.has_value()) return nullptr;
  const size_t last_case = match_type.find_last_of("ic");
  const bool ignores_case = last_case == Text::npos ? call.type().collation->is_case_insensitive()
                                                    : match_type[last_case] == 'i';
  std::string flags = ignores_case ? "i" : "";
  for (const char flag : {'m', 's'}) {
    if (match_type.find(flag) != Text::npos) flags += flag;
  }
  RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(kMaxRegexpMemory);
  const RE2& regexp = last.regexp.emplace(
      flags.empty() ? *source : fmt::format("(?{}){}", flags, *source), options);
  if (regexp.ok()) {
    last.pattern = pattern;
    last.match_type = match_type;
    return &regexp;
  }
  if (regexp.error_code() == RE2::ErrorPatternTooLarge) {
    FailAtLimit(call, "the compiled regular expression", kMaxRegexpMemory, "bytes");
  } else {
    FailRegexp(call, SyntaxError(regexp.error_code(), regexp.error_arg()));
  }
  last.regexp.reset();
  return nullptr;
}

// The matches in a text that do not overlap, from left to right, as Go finds them.
class Matches {
 public:
  // `groups` includes the whole match. With 0, the first Next is all that can be asked.
  Matches(Call& call, const RE2& regexp, Text text, int groups)
      : call_(call),
        regexp_(regexp),
        text_(text.empty() ? "" : text),
        searched_(text_),
        group_count_(groups),
        steps_(text.size() * regexp.ProgramSize()) {
    if (IsAscii(text) || IsUtf8(text)) return;
    // Go reads an invalid byte as U+FFFD, whereas RE2 matches it with nothing.
    searched_ = repaired_ = Repaired(text);
    for (Text rest = text; !rest.empty(); TakeCharacter(rest)) {
      if (Utf8Length(rest) != 0) continue;
      repairs_.push_back(text.size() - rest.size() + kAddedByRepair * repairs_.size());
    }
  }

  // False also if the request has failed.
  bool Next() {
    while (from_ <= searched_.size()) {
      steps_ += searched_.size() - from_;
      if (steps_ > kMaxRegexpSteps && !HasGrace()) {
        FailAtLimit(call_, "matching the regular expression", kMaxRegexpSteps, "steps");
        return false;
      }
      const re2::StringPiece text(searched_.data(), searched_.size());
      if (!regexp_.Match(text, from_, text.size(), RE2::UNANCHORED, groups_, group_count_)) {
        return false;
      }
      if (group_count_ == 0) return true;
      const size_t end = groups_[0].data() + groups_[0].size() - searched_.data();
      // An empty match counts neither right after another match nor within a character.
      const bool is_within = end < searched_.size() && (searched_[end] & 0xC0) == 0x80;
      const bool counts = !groups_[0].empty() || (end != last_end_ && !is_within);
      from_ = groups_[0].empty() ? end + 1 : end;
      last_end_ = end;
      if (counts) return true;
    }
    return false;
  }

  bool Advance(int64_t count) {
    while (count > 0 && Next()) --count;
    return count == 0;
  }

  // Counts other work for this text towards the limit.
  void Charge(size_t steps) { steps_ += steps; }

  // A part of the text. It is empty if the group took no part in the match.
  Text Group(int i) const {
    if (groups_[i].data() == nullptr) return "";
    const size_t start = InText(groups_[i].data());
    return text_.substr(start, InText(groups_[i].data() + groups_[i].size()) - start);
  }
  size_t start() const { return InText(groups_[0].data()); }
  size_t end() const { return InText(groups_[0].data() + groups_[0].size()); }

 private:
  static constexpr size_t kAddedByRepair = 2;

  bool HasGrace() {
    const auto& nanoseconds = call_.context().settings().nanoseconds;
    if (from_ == 0 || nanoseconds == nullptr) return false;
    if (!grace_end_.has_value()) grace_end_ = nanoseconds() + kGraceNanoseconds;
    return nanoseconds() < *grace_end_;
  }

  size_t InText(const char* place) const {
    const size_t offset = place - searched_.data();
    const auto later = std::lower_bound(repairs_.begin(), repairs_.end(), offset);
    return offset - kAddedByRepair * (later - repairs_.begin());
  }

  Call& call_;
  const RE2& regexp_;
  const Text text_;
  Text searched_;
  std::string repaired_;
  // The offsets in repaired_ of what were invalid bytes.
  std::vector<uint32_t> repairs_;
  const int group_count_;
  re2::StringPiece groups_[10];
  uint64_t steps_;
  std::optional<int64_t> grace_end_;
  size_t from_ = 0;
  size_t last_end_ = Text::npos;
};

// The arguments of the four functions. TiDB checks each before it looks at the next, so an error
// precedes a later null. Each method returns false if the result is null or the request has failed.
class RegexpArguments {
 public:
  RegexpArguments(Call& call, const Arguments& arguments) : call_(call), arguments_(arguments) {}

  // An argument that is absent leaves `value` as it is.
  template <typename T>
  bool Read(T& value) {
    if (next_ == arguments_.size()) return true;
    const std::optional<T> argument = arguments_.Get<T>(next_++);
    value = argument.value_or(value);
    return argument.has_value();
  }

  bool ReadTextAndPattern() {
    if (!Read(text) || !Read(pattern_)) return false;
    if (pattern_.empty()) FailRegexp(call_, "Empty pattern is invalid");
    return !pattern_.empty();
  }

  // Moves what is before the position from `text` to `skipped`.
  bool ReadPosition(bool is_any_valid_if_empty = false) {
    if (!Read(position)) return false;
    if (position == 1 || (position > 1 && is_any_valid_if_empty && text.empty())) return true;
    if (position < 1 || static_cast<uint64_t>(position) > CountCharacters(text)) {
      FailRegexp(call_, "Index out of bounds in regular expression search");
      return false;
    }
    // Here TiDB takes the length of a character from its first byte, also if that is invalid.
    size_t bytes = 0;
    for (int64_t i = 1; i < position && bytes < text.size(); ++i) {
      bytes += std::max(1, std::countl_one(static_cast<uint8_t>(text[bytes])));
    }
    skipped = text.substr(0, bytes);
    text.remove_prefix(skipped.size());
    return true;
  }

  bool ReadMatchType() {
    Text match_type;
    if (Read(match_type)) regexp = Compile(call_, pattern_, match_type);
    return regexp != nullptr;
  }

  Text text;
  Text skipped;
  int64_t position = 1;
  const RE2* regexp = nullptr;

 private:
  Call& call_;
  const Arguments& arguments_;
  size_t next_ = 0;
  Text pattern_;
};

std::optional<bool> RegexpLike(Call& call, const Arguments& arguments) {
  RegexpArguments in(call, arguments);
  if (!in.ReadTextAndPattern() || !in.ReadMatchType()) return std::nullopt;
  // Only the place of a match shows whether it lies within a character.
  return Matches(call, *in.regexp, in.text, IsAscii(in.text) ? 0 : 1).Next();
}

std::optional<Text> RegexpSubstring(Call& call, const Arguments& arguments) {
  RegexpArguments in(call, arguments);
  int64_t occurrence = 1;
  if (!in.ReadTextAndPattern() || !in.ReadPosition() || !in.Read(occurrence) ||
      !in.ReadMatchType()) {
    return std::nullopt;
  }
  Matches matches(call, *in.regexp, in.text, 1);
  if (!matches.Advance(std::max<int64_t>(occurrence, 1))) return std::nullopt;
  return matches.Group(0);
}

std::optional<uint64_t> RegexpPosition(Call& call, const Arguments& arguments) {
  RegexpArguments in(call, arguments);
  int64_t occurrence = 1;
  int64_t wants_end = 0;
  if (!in.ReadTextAndPattern() || !in.ReadPosition(/*is_any_valid_if_empty=*/true) ||
      !in.Read(occurrence) || !in.Read(wants_end)) {
    return std::nullopt;
  }
  if (wants_end != 0 && wants_end != 1) {
    return FailRegexp(call, "Incorrect arguments to regexp_instr: return_option must be 1 or 0");
  }
  if (!in.ReadMatchType()) return std::nullopt;
  Matches matches(call, *in.regexp, in.text, 1);
  if (!matches.Advance(std::max<int64_t>(occurrence, 1))) return 0;
  const size_t offset = wants_end == 1 ? matches.end() : matches.start();
  return in.position + CountCharacters(in.text.substr(0, offset));
}

// In a replacement, a backslash before a digit stands for that group, and quotes any other byte.
class Replacement {
 public:
  explicit Replacement(Text text) : text_(text) {
    ForEachPart([](Text) {}, [this](int group) { last_group_ = std::max(last_group_, group); });
  }

  int last_group() const { return last_group_; }

  template <typename OnText, typename OnGroup>
  void ForEachPart(OnText on_text, OnGroup on_group) const {
    for (Text rest = text_; !rest.empty();) {
      const size_t backslash = std::min(rest.find('\\'), rest.size());
      on_text(rest.substr(0, backslash));
      if (backslash + 1 >= rest.size()) return;
      const char c = rest[backslash + 1];
      c >= '0' && c <= '9' ? on_group(c - '0') : on_text(rest.substr(backslash + 1, 1));
      rest.remove_prefix(backslash + 2);
    }
  }

 private:
  const Text text_;
  int last_group_ = 0;
};

std::optional<std::string> RegexpReplace(Call& call, const Arguments& arguments) {
  RegexpArguments in(call, arguments);
  Text replacement_text;
  // Zero stands for all.
  int64_t occurrence = 0;
  if (!in.ReadTextAndPattern() || !in.Read(replacement_text) || !in.ReadPosition() ||
      !in.Read(occurrence) || !in.ReadMatchType()) {
    return std::nullopt;
  }
  const Replacement replacement(replacement_text);
  const int last_group = std::min(replacement.last_group(), in.regexp->NumberOfCapturingGroups());
  Matches matches(call, *in.regexp, in.text, last_group + 1);
  std::string result;
  const auto append = [&](Text part) {
    if (call.context().failed()) return;
    if (FitsString(call, "regexp_replace", result.size() + part.size())) result += part;
  };
  append(in.skipped);
  size_t copied = 0;
  bool is_found = matches.Advance(std::max<int64_t>(occurrence, 1));
  for (; is_found && !call.context().failed(); is_found = occurrence == 0 && matches.Next()) {
    if (last_group < replacement.last_group()) {
      return FailRegexp(call, "Substitution number is out of range");
    }
    append(in.text.substr(copied, matches.start() - copied));
    replacement.ForEachPart(append, [&](int group) { append(matches.Group(group)); });
    // Empty groups take time, but add nothing to the result.
    matches.Charge(replacement_text.size());
    copied = matches.end();
  }
  append(in.text.substr(copied));
  return result;
}

}  // namespace

void AddPatternFunctions(FunctionTable& table) {
  constexpr Kind kString = Kind::kString;
  constexpr Kind kInt = Kind::kInt;
  table.Add("LikeSig", LikeFunction());
  table.Add("RegexpLikeSig", Variadic<RegexpLike>({kString, kString, kString}, 1, 0));
  table.Add("RegexpSubstrSig",
            Variadic<RegexpSubstring>({kString, kString, kInt, kInt, kString}, 3, 0));
  table.Add("RegexpInStrSig",
            Variadic<RegexpPosition>({kString, kString, kInt, kInt, kInt, kString}, 4, 0));
  table.Add("RegexpReplaceSig",
            Variadic<RegexpReplace>({kString, kString, kString, kInt, kInt, kString}, 3, 0));
}

}  // namespace flotilla::store::tidb
