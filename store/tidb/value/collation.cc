#include "store/tidb/value/collation.h"

#include <algorithm>
#include <cstdlib>

#include "store/tidb/value/charset.h"
#include "store/tidb/value/weight_table.h"

namespace flotilla::store::tidb {
namespace {

constexpr int kBinaryId = 63;

// TiDB's collations take the bits of a character without checking them. Bytes that are missing at
// the end of the string, which make TiDB's statement fail, count as zeros.
char32_t TakeUncheckedCharacter(std::string_view& text) {
  const auto first = static_cast<unsigned char>(text.front());
  if (first < 0x80) return TakeCharacter(text);
  const size_t length = 2 + (first >= 0xE0) + (first >= 0xF0);
  const std::string_view bytes = TakeUnchecked(text);
  char32_t character = first & (0x7F >> length);
  for (size_t i = 1; i < length; ++i) {
    character = character << 6 | (i < bytes.size() ? bytes[i] & 0x3F : 0);
  }
  return character;
}

uint16_t TakeGbkCode(std::string_view& text) {
  std::string_view bytes = TakeUnchecked(text);
  return Gbk::Get()->Encode(TakeCharacter(bytes)).value_or('?');
}

}  // namespace

// The weights of a string, one at a time. A character may have none or several.
class Collation::KeyReader {
 public:
  static constexpr int kEnd = -1;

  // Null: the weights are GBK's codes.
  static const WeightTable* TableOf(Weights weights) {
    if (weights == Weights::kGeneral) return &WeightTable::General();
    if (weights == Weights::kUca400) return &WeightTable::Uca400();
    if (weights == Weights::kUca900) return &WeightTable::Uca900();
    return weights == Weights::kGbkChinese ? &WeightTable::GbkChinese() : nullptr;
  }

  KeyReader(Weights weights, std::string_view text) : table_(TableOf(weights)), rest_(text) {}

  int Next() {
    while (next_ == character_.size) {
      if (rest_.empty()) return kEnd;
      if (table_ == nullptr) return TakeGbkCode(rest_);
      character_ = table_->Of(TakeUncheckedCharacter(rest_));
      next_ = 0;
    }
    return character_.values[next_++];
  }

 private:
  const WeightTable* const table_;
  std::string_view rest_;
  CharacterWeights character_;
  uint8_t next_ = 0;
};

const Collation* Collation::Find(int id) {
  constexpr Weights kBytes = Weights::kBytes;
  static constexpr Collation kAll[] = {
      {-kBinaryId, kBytes, false},
      {-46, kBytes, true},                // utf8mb4_bin
      {-83, kBytes, true},                // utf8_bin
      {-65, kBytes, true},                // ascii_bin
      {-47, kBytes, true},                // latin1_bin
      {-309, kBytes, false},              // utf8mb4_0900_bin
      {-45, Weights::kGeneral, true},     // utf8mb4_general_ci
      {-33, Weights::kGeneral, true},     // utf8_general_ci
      {-224, Weights::kUca400, true},     // utf8mb4_unicode_ci
      {-192, Weights::kUca400, true},     // utf8_unicode_ci
      {-255, Weights::kUca900, false},    // utf8mb4_0900_ai_ci
      {-87, Weights::kGbkBytes, true},    // gbk_bin
      {-28, Weights::kGbkChinese, true},  // gbk_chinese_ci
      // The positive ids whose names matter.
      {kBinaryId, kBytes, false},
      {45, kBytes, false},
      {33, kBytes, false},
      {224, kBytes, false},
      {192, kBytes, false},
      {255, kBytes, false},
      {28, kBytes, false},
  };
  static constexpr Collation kOtherPositive(46, kBytes, false);
  for (const Collation& collation : kAll) {
    if (collation.id_ != id) continue;
    return collation.weights_ == Weights::kGbkBytes && Gbk::Get() == nullptr ? nullptr : &collation;
  }
  return id >= 0 ? &kOtherPositive : nullptr;
}

const Collation& Collation::Binary() { return *Find(-kBinaryId); }

bool Collation::is_binary() const { return std::abs(id_) == kBinaryId; }

bool Collation::is_case_insensitive() const {
  return !Find(-std::abs(id_))->distinguishes_all_characters();
}

int Collation::CompareWeights(std::string_view a, std::string_view b) const {
  size_t same = 0;
  const size_t shorter = std::min(a.size(), b.size());
  while (same < shorter && a[same] == b[same] && (a[same] & 0x80) == 0) ++same;
  KeyReader first(weights_, a.substr(same));
  KeyReader second(weights_, b.substr(same));
  while (true) {
    const int x = first.Next();
    const int y = second.Next();
    if (x != y || x == KeyReader::kEnd) return x - y;
  }
}

void Collation::AppendKey(std::string_view text, std::string& key) const {
  if (is_padded_) text = WithoutPadding(text);
  if (weights_ == Weights::kBytes) {
    key += text;
    return;
  }
  const bool is_gbk = weights_ == Weights::kGbkBytes || weights_ == Weights::kGbkChinese;
  KeyReader reader(weights_, text);
  for (int weight = reader.Next(); weight != KeyReader::kEnd; weight = reader.Next()) {
    if (!is_gbk || weight > 0xFF) key += static_cast<char>(weight >> 8);
    key += static_cast<char>(weight);
  }
}

bool Collation::IsSameCharacter(char32_t a, char32_t b) const {
  if (a == b || distinguishes_all_characters()) return a == b;
  const WeightTable& table = *KeyReader::TableOf(weights_);
  const CharacterWeights weights = table.Of(a);
  // In TiDB's unicode_ci, characters beyond the table or with many weights match only themselves.
  if (weights_ == Weights::kUca400 && (std::max(a, b) > 0xFFFF || weights.size > 4)) return false;
  return weights == table.Of(b);
}

}  // namespace flotilla::store::tidb
