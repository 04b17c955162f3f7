#include "store/tidb/codec/chunk.h"

#include <algorithm>
#include <cstring>

namespace flotilla::store::tidb {
namespace {

constexpr size_t kDecimalBytes = 40;

template <typename Number>
void AppendNumber(Number number, std::string& out) {
  out.append(reinterpret_cast<const char*>(&number), sizeof number);
}

void AppendNulls(const Column& column, Rows rows, std::string& out) {
  const auto nulls = std::ranges::count_if(rows, [&](uint32_t row) { return column.IsNull(row); });
  AppendNumber(static_cast<uint32_t>(rows.size()), out);
  AppendNumber(static_cast<uint32_t>(nulls), out);
  if (nulls == 0) return;
  const size_t bitmap = out.size();
  out.append((rows.size() + 7) / 8, '\0');
  for (size_t i = 0; i < rows.size(); ++i) {
    char& byte = out[bitmap + i / 8];
    if (!column.IsNull(rows[i])) byte = static_cast<char>(byte | 1 << (i % 8));
  }
}

// `append(value)` adds `width` bytes.
template <typename T, typename Append>
void AppendFixed(const Column& column, Rows rows, size_t width, std::string& out, Append append) {
  for (const uint32_t row : rows) {
    if (column.IsNull(row)) {
      out.append(width, '\0');
    } else {
      append(column.At<T>(row));
    }
  }
}

// Where each value ends, and then the values.
template <typename T, typename Append>
void AppendVariable(const Column& column, Rows rows, std::string& out, Append append) {
  size_t offset = out.size();
  out.append((rows.size() + 1) * sizeof(uint64_t), '\0');
  const size_t data = out.size();
  for (const uint32_t row : rows) {
    if (!column.IsNull(row)) append(column.At<T>(row));
    const uint64_t end = out.size() - data;
    std::memcpy(&out[offset += sizeof end], &end, sizeof end);
  }
}

}  // namespace

void AppendChunkColumn(const Column& column, Rows rows, const Type& type, std::string& out) {
  AppendNulls(column, rows, out);
  if (type.is_hybrid()) {
    return AppendVariable<int64_t>(column, rows, out, [&](int64_t number) {
      if (type.code != TypeCode::kBit) AppendNumber(number, out);
      out += type.NameOf(static_cast<uint64_t>(number));
    });
  }
  if (type.code == TypeCode::kFloat) {
    return AppendFixed<double>(column, rows, 4, out,
                               [&](double value) { AppendNumber(static_cast<float>(value), out); });
  }
  const auto as_it_is = [&out](auto number) { AppendNumber(number, out); };
  switch (type.kind()) {
    case Kind::kInt:
      return AppendFixed<int64_t>(column, rows, 8, out, as_it_is);
    case Kind::kReal:
      return AppendFixed<double>(column, rows, 8, out, as_it_is);
    case Kind::kDecimal:
      return AppendFixed<Decimal>(column, rows, kDecimalBytes, out,
                                  [&](const Decimal& value) { value.AppendWords(out); });
    case Kind::kTime:
      return AppendFixed<Time>(column, rows, 8, out, [&](Time time) { as_it_is(time.bits()); });
    case Kind::kDuration:
      return AppendFixed<Duration>(column, rows, 8, out,
                                   [&](Duration value) { as_it_is(value.nanoseconds); });
    case Kind::kString:
      return AppendVariable<std::string_view>(column, rows, out,
                                              [&](std::string_view text) { out += text; });
    case Kind::kJson:
      return AppendVariable<Json>(column, rows, out, [&](Json json) { out += json.bytes; });
  }
}

}  // namespace flotilla::store::tidb
