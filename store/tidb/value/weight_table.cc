#include "store/tidb/value/weight_table.h"

#include <charconv>

#include "common/base/check.h"

namespace flotilla::store::tidb {
namespace {

constexpr char kGeneral[] =
#include "store/tidb/value/weights/general.inc"
    ;
constexpr char kUca400[] =
#include "store/tidb/value/weights/uca400.inc"
    ;
constexpr char kUca900[] =
#include "store/tidb/value/weights/uca900.inc"
    ;
constexpr char kGbkChinese[] =
#include "store/tidb/value/weights/gbk_chinese.inc"
    ;

uint32_t NumberOf(std::string_view digits, int base) {
  uint32_t number = 0;
  const char* const end = digits.data() + digits.size();
  CHECK(std::from_chars(digits.data(), end, number, base).ptr == end) << digits;
  return number;
}

}  // namespace

const WeightTable& WeightTable::General() {
  static const WeightTable kTable(kGeneral, 0xFFFD);
  return kTable;
}

const WeightTable& WeightTable::Uca400() {
  static const WeightTable kTable(kUca400, 0xFFFD);
  return kTable;
}

const WeightTable& WeightTable::Uca900() {
  static const WeightTable kTable(kUca900, 0);
  return kTable;
}

const WeightTable& WeightTable::GbkChinese() {
  static const WeightTable kTable(kGbkChinese, '?');
  return kTable;
}

WeightTable::WeightTable(std::string_view runs, uint16_t other_weight)
    : other_weight_(other_weight) {
  while (!runs.empty()) {
    const std::string_view text = runs.substr(0, runs.find(' '));
    runs.remove_prefix(text.size() + 1);
    const std::string_view key = text.substr(0, text.find_first_of("*+"));
    const bool is_single = key.size() == text.size();
    Run run;
    run.first = run_indexes_.size();
    run.counts_up = !is_single && text[key.size()] == '+';
    for (size_t i = 0; i < key.size(); i += 4) {
      run.weights.values.at(run.weights.size++) = NumberOf(key.substr(i, 4), 16);
    }
    CHECK(runs_.size() <= UINT16_MAX);
    const size_t count = is_single ? 1 : NumberOf(text.substr(key.size() + 1), 10);
    run_indexes_.insert(run_indexes_.end(), count, static_cast<uint16_t>(runs_.size()));
    runs_.push_back(run);
  }
}

CharacterWeights WeightTable::Of(char32_t character) const {
  if (character >= run_indexes_.size()) {
    if (other_weight_ != 0) return {{other_weight_}, 1};
    return {{static_cast<uint16_t>(0xFBC0 + (character >> 15)),
             static_cast<uint16_t>(character | 0x8000)},
            2};
  }
  const Run& run = runs_[run_indexes_[character]];
  CharacterWeights weights = run.weights;
  if (run.counts_up && weights.size != 0) weights.values[weights.size - 1] += character - run.first;
  return weights;
}

}  // namespace flotilla::store::tidb
