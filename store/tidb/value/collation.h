// How strings compare. Each collation maps a string to a sort key, and keys compare as bytes.
//
// Thread-safe: constant.
#ifndef FLOTILLA_STORE_TIDB_VALUE_COLLATION_H_
#define FLOTILLA_STORE_TIDB_VALUE_COLLATION_H_

#include <cstdint>
#include <string>
#include <string_view>

namespace flotilla::store::tidb {

class Collation {
 public:
  // Null: the id is unknown. Positive ids compare bytes, because TiDB sends them only if it does.
  static const Collation* Find(int id);
  static const Collation& Binary();

  // Negative, zero or positive.
  int Compare(std::string_view a, std::string_view b) const {
    if (is_padded_) {
      a = WithoutPadding(a);
      b = WithoutPadding(b);
    }
    return weights_ == Weights::kBytes ? a.compare(b) : CompareWeights(a, b);
  }
  void AppendKey(std::string_view text, std::string& key) const;
  // The sort key is the string itself.
  bool is_identity() const { return weights_ == Weights::kBytes && !is_padded_; }
  // The sort key is the string without its trailing spaces.
  bool is_padded_bytes() const { return weights_ == Weights::kBytes && is_padded_; }

  // The collation `binary`, whose strings are not text.
  bool is_binary() const;
  // What its name says, which regular expressions follow even if the id is positive.
  bool is_case_insensitive() const;
  // For LIKE, which compares one character with another and knows no padding.
  bool IsSameCharacter(char32_t a, char32_t b) const;
  // IsSameCharacter is a == b.
  bool distinguishes_all_characters() const {
    return weights_ == Weights::kBytes || weights_ == Weights::kGbkBytes;
  }

 private:
  enum class Weights : uint8_t { kBytes, kGeneral, kUca400, kUca900, kGbkBytes, kGbkChinese };
  class KeyReader;

  constexpr Collation(int id, Weights weights, bool is_padded)
      : id_(id), weights_(weights), is_padded_(is_padded) {}

  static std::string_view WithoutPadding(std::string_view text) {
    while (!text.empty() && text.back() == ' ') text.remove_suffix(1);
    return text;
  }
  int CompareWeights(std::string_view a, std::string_view b) const;

  int id_;
  Weights weights_;
  bool is_padded_;
};

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_COLLATION_H_
