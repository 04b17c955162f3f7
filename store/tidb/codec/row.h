// Rows of format 2: sorted column ids, offsets and values, so that one column is found without
// reading the others. Index entries use it too, for strings that their keys hold as sort keys.
#ifndef FLOTILLA_STORE_TIDB_CODEC_ROW_H_
#define FLOTILLA_STORE_TIDB_CODEC_ROW_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "store/tidb/value/column.h"
#include "store/tidb/value/context.h"

namespace flotilla::store::tidb {

// A stored value that has been found, but not decoded.
struct Cell {
  enum class Form : uint8_t { kAbsent, kNull, kDatum, kInRow, kNumber, kMalformed };

  Form form = Form::kAbsent;
  std::string_view bytes = {};
  // The value of kNumber. For a kDatum, the trailing spaces that the string has lost.
  int64_t number = 0;
};

// False: it is malformed, or no value of that type.
bool SetFromCell(const Cell& cell, const Type& type, Context& context, Column& column,
                 uint32_t row);
// Of the bytes of a kInRow cell.
std::optional<int64_t> IntInRow(std::string_view bytes, bool is_unsigned);

class RowView {
 public:
  static bool IsOfFormat2(std::string_view value) { return value.starts_with('\x80'); }
  // None: it is malformed. The view points into `value`.
  static std::optional<RowView> Parse(std::string_view value);

  // `hint` is where the column was in another row, which is mostly where it is in this one.
  Cell Find(int64_t id, size_t& hint) const;

 private:
  uint32_t IdAt(size_t position) const;
  uint32_t EndOf(size_t position) const;
  std::optional<size_t> Search(int64_t id, size_t begin, size_t end) const;

  bool is_large_ = false;
  // The ids of the columns with values come first, then those of the null ones.
  size_t values_ = 0;
  size_t nulls_ = 0;
  const char* ids_ = nullptr;
  const char* ends_ = nullptr;
  std::string_view data_;
};

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_CODEC_ROW_H_
