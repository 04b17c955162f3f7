// The weights of each character in a collation. Each table is built at its first use, from a text
// in weights/ that lists the characters from U+0000 upwards in runs, each followed by a space:
//
//   0e330e4a    one character and its sort key in hexadecimal, which may be empty
//   0041*6      six characters with this key
//   0041+26     26 characters, of which each has a last weight one above that of the one before
//
// Thread-safe: constant.
#ifndef FLOTILLA_STORE_TIDB_VALUE_WEIGHT_TABLE_H_
#define FLOTILLA_STORE_TIDB_VALUE_WEIGHT_TABLE_H_

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

namespace flotilla::store::tidb {

struct CharacterWeights {
  bool operator==(const CharacterWeights&) const = default;

  std::array<uint16_t, 8> values = {};
  uint8_t size = 0;
};

class WeightTable {
 public:
  static const WeightTable& General();
  static const WeightTable& Uca400();
  static const WeightTable& Uca900();
  static const WeightTable& GbkChinese();

  CharacterWeights Of(char32_t character) const;

 private:
  struct Run {
    char32_t first = 0;
    CharacterWeights weights;
    bool counts_up = false;
  };
  // Characters beyond the runs have `other_weight`, or, if that is 0, the implicit weights of UCA.
  WeightTable(std::string_view runs, uint16_t other_weight);

  const uint16_t other_weight_;
  std::vector<Run> runs_;
  // By character.
  std::vector<uint16_t> run_indexes_;
};

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_WEIGHT_TABLE_H_
