// LIKE. In a collation of bytes, a pattern without '_' is a search for its literal parts. Other
// patterns are matched character by character.
#include <fmt/format.h>

#include "store/tidb/expr/function.h"
#include "store/tidb/expr/string_functions.h"
#include "store/tidb/value/charset.h"

namespace flotilla::store::tidb {
namespace {

using Text = std::string_view;

class LikePattern {
 public:
  bool Is(Text pattern, uint8_t escape) const { return escape == escape_ && pattern == source_; }
  bool is_compiled() const { return escape_.has_value(); }

  void Compile(Text pattern, uint8_t escape, const Collation& collation) {
    source_ = pattern;
    escape_ = escape;
    symbols_.clear();
    while (!pattern.empty()) {
      char32_t symbol = TakeCharacter(pattern);
      if (symbol == escape) {
        if (!pattern.empty()) symbol = TakeCharacter(pattern);
      } else if (symbol == '_' || symbol == '%') {
        symbol = symbol == '_' ? kOne : kAny;
      }
      if (symbol != kAny || !symbols_.ends_with(kAny)) symbols_ += symbol;
    }
    // U+FFFD also matches each invalid byte.
    compares_bytes_ = collation.distinguishes_all_characters() &&
                      symbols_.find(kOne) == symbols_.npos &&
                      symbols_.find(kReplacementCharacter) == symbols_.npos;
    if (!compares_bytes_) return;
    literals_.clear();
    ends_.clear();
    for (const char32_t symbol : symbols_) {
      symbol == kAny ? ends_.push_back(literals_.size()) : AppendCharacter(symbol, literals_);
    }
  }

  bool Matches(Call& call, Text text) const {
    return compares_bytes_ ? MatchesBytes(text) : MatchesCharacters(call, text);
  }

 private:
  // The wildcards, beyond all characters.
  static constexpr char32_t kOne = 0x110000;
  static constexpr char32_t kAny = 0x110001;
  // A pattern with fewer than kStepsForByte characters between two '%' never reaches the limit.
  static constexpr size_t kStepsForByte = 256;
  static constexpr size_t kFreeSteps = 1 << 22;

  bool MatchesBytes(Text text) const {
    const Text literals = literals_;
    if (ends_.empty()) return text == literals;
    const Text suffix = literals.substr(ends_.back());
    if (text.size() < literals.size() || !text.starts_with(literals.substr(0, ends_.front())) ||
        !text.ends_with(suffix)) {
      return false;
    }
    text.remove_suffix(suffix.size());
    size_t at = ends_.front();
    for (size_t i = 1; i < ends_.size(); ++i) {
      const Text part = literals.substr(ends_[i - 1], ends_[i] - ends_[i - 1]);
      at = FindBytes(text, part, at);
      if (at == Text::npos) return false;
      at += part.size();
    }
    return true;
  }

  // After a mismatch, only the last '%' takes one more character: earlier ones have nothing to
  // gain.
  bool MatchesCharacters(Call& call, Text text) const {
    const Collation& collation = *call.type().collation;
    const size_t limit = kFreeSteps + kStepsForByte * text.size();
    size_t next = 0;
    size_t after_any = 0;
    Text retry;
    for (size_t steps = 0; steps < limit; ++steps) {
      const bool has_symbol = next < symbols_.size();
      if (has_symbol && symbols_[next] == kAny) {
        after_any = ++next;
        if (next == symbols_.size()) return true;
        retry = text;
      } else if (text.empty()) {
        return !has_symbol;
      } else if (const char32_t character = TakeCharacter(text);
                 has_symbol &&
                 (symbols_[next] == kOne || collation.IsSameCharacter(symbols_[next], character))) {
        ++next;
      } else if (after_any == 0) {
        return false;
      } else {
        TakeCharacter(retry);
        text = retry;
        next = after_any;
      }
    }
    call.context().Fail({SqlError::kOther,
                         fmt::format("LIKE exceeds the limit of {} steps for this value", limit)});
    return false;
  }

  std::string source_;
  std::optional<uint8_t> escape_;
  std::u32string symbols_;
  bool compares_bytes_ = false;
  // For MatchesBytes: the pattern without its '%', and the places of those.
  std::string literals_;
  std::vector<size_t> ends_;
};

void Like(Call& call, Rows rows, Column& result) {
  const std::vector<const Column*> columns = EvaluateArguments(call, rows, Deciding::kAll);
  const Column& texts = *columns[0];
  const Column& patterns = *columns[1];
  const Column& escapes = *columns[2];
  const bool is_constant = call.argument(1).is_constant() && call.argument(2).is_constant();
  LikePattern& compiled = call.State<LikePattern>();
  for (const uint32_t row : rows) {
    if (call.context().failed()) return;
    if (texts.IsNull(row) || patterns.IsNull(row) || escapes.IsNull(row)) continue;
    const Text pattern = patterns.At<Text>(row);
    const auto escape = static_cast<uint8_t>(escapes.At<int64_t>(row));
    if (!(is_constant ? compiled.is_compiled() : compiled.Is(pattern, escape))) {
      compiled.Compile(pattern, escape, *call.type().collation);
    }
    result.Set<int64_t>(row, compiled.Matches(call, texts.At<Text>(row)) ? 1 : 0);
  }
}

}  // namespace

Function LikeFunction() { return {Like, Kind::kInt, {Kind::kString, Kind::kString, Kind::kInt}}; }

}  // namespace flotilla::store::tidb
