#include "store/tidb/codec/row.h"

#include <bit>
#include <cstring>

#include "store/tidb/codec/datum.h"

namespace flotilla::store::tidb {
namespace {

static_assert(std::endian::native == std::endian::little, "rows and chunks are little-endian");

// A VARCHAR holds no more.
constexpr int64_t kMaxSpaces = 65'535;

template <typename Number>
Number Load(const char* bytes) {
  Number number = 0;
  std::memcpy(&number, bytes, sizeof number);
  return number;
}

template <typename Unsigned>
int64_t LoadInt(std::string_view bytes, bool is_unsigned) {
  const auto bits = Load<Unsigned>(bytes.data());
  return is_unsigned ? static_cast<int64_t>(bits) : static_cast<std::make_signed_t<Unsigned>>(bits);
}

bool SetFromRow(std::string_view bytes, const Type& type, Context& context, Column& column,
                uint32_t row) {
  const Kind kind = type.kind();
  if (kind != Kind::kInt && kind != Kind::kTime && kind != Kind::kDuration) {
    return SetFromPayload(bytes, type, column, row);
  }
  const bool is_unsigned = kind == Kind::kTime || (kind == Kind::kInt && type.is_unsigned());
  const std::optional<int64_t> stored = IntInRow(bytes, is_unsigned);
  return stored.has_value() && SetFromInt(*stored, type, context, column, row);
}

}  // namespace

std::optional<int64_t> IntInRow(std::string_view bytes, bool is_unsigned) {
  switch (bytes.size()) {
    case 1:
      return LoadInt<uint8_t>(bytes, is_unsigned);
    case 2:
      return LoadInt<uint16_t>(bytes, is_unsigned);
    case 4:
      return LoadInt<uint32_t>(bytes, is_unsigned);
    case 8:
      return LoadInt<uint64_t>(bytes, is_unsigned);
    default:
      return std::nullopt;
  }
}

bool SetFromCell(const Cell& cell, const Type& type, Context& context, Column& column,
                 uint32_t row) {
  switch (cell.form) {
    case Cell::Form::kAbsent:
    case Cell::Form::kNull:
      return true;
    case Cell::Form::kInRow:
      return SetFromRow(cell.bytes, type, context, column, row);
    case Cell::Form::kNumber:
      return SetFromInt(cell.number, type, context, column, row);
    case Cell::Form::kMalformed:
      return false;
    case Cell::Form::kDatum:
      break;
  }
  if (!SetFromDatum(cell.bytes, type, context, column, row)) return false;
  if (cell.number == 0 || column.IsNull(row)) return true;
  if (type.kind() != Kind::kString || cell.number < 0 || cell.number > kMaxSpaces) return false;
  std::string text(column.At<std::string_view>(row));
  column.Set(row, context.Keep(std::move(text.append(cell.number, ' '))));
  return true;
}

std::optional<RowView> RowView::Parse(std::string_view value) {
  constexpr size_t kHeaderBytes = 6;
  if (value.size() < kHeaderBytes || !IsOfFormat2(value)) return std::nullopt;
  RowView row;
  row.is_large_ = (value[1] & 1) != 0;
  row.values_ = Load<uint16_t>(&value[2]);
  row.nulls_ = Load<uint16_t>(&value[4]);
  const size_t id_bytes = (row.values_ + row.nulls_) * (row.is_large_ ? 4 : 1);
  const size_t data_start = kHeaderBytes + id_bytes + row.values_ * (row.is_large_ ? 4 : 2);
  if (data_start > value.size()) return std::nullopt;
  row.ids_ = value.data() + kHeaderBytes;
  row.ends_ = row.ids_ + id_bytes;
  row.data_ = value.substr(data_start);
  return row;
}

uint32_t RowView::IdAt(size_t position) const {
  return is_large_ ? Load<uint32_t>(ids_ + 4 * position) : Load<uint8_t>(ids_ + position);
}

uint32_t RowView::EndOf(size_t position) const {
  return is_large_ ? Load<uint32_t>(ends_ + 4 * position) : Load<uint16_t>(ends_ + 2 * position);
}

std::optional<size_t> RowView::Search(int64_t id, size_t begin, size_t end) const {
  while (begin < end) {
    const size_t middle = (begin + end) / 2;
    if (IdAt(middle) == id) return middle;
    IdAt(middle) < id ? begin = middle + 1 : end = middle;
  }
  return std::nullopt;
}

Cell RowView::Find(int64_t id, size_t& hint) const {
  if (hint >= values_ || IdAt(hint) != id) [[unlikely]] {
    const std::optional<size_t> position = Search(id, 0, values_);
    if (!position.has_value()) {
      return {Search(id, values_, values_ + nulls_) ? Cell::Form::kNull : Cell::Form::kAbsent};
    }
    hint = *position;
  }
  const uint32_t begin = hint == 0 ? 0 : EndOf(hint - 1);
  const uint32_t end = EndOf(hint);
  if (begin > end || end > data_.size()) return {Cell::Form::kMalformed};
  return {Cell::Form::kInRow, data_.substr(begin, end - begin)};
}

}  // namespace flotilla::store::tidb
