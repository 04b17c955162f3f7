#include "client/sql/file_layout.h"

#include <algorithm>
#include <string>
#include <vector>

#include "common/base/checksum.h"
#include "common/base/status_macros.h"

namespace flotilla::sql {
namespace {

// In the header of the file, and in that of a page of a tree.
constexpr size_t kPageSizeOffset = 16, kFreePagesOffset = 36;
constexpr size_t kCellCountOffset = 3;

uint32_t NumberAt(std::string_view bytes, size_t offset, size_t width) {
  uint32_t number = 0;
  for (const char byte : bytes.substr(std::min(offset, bytes.size()), width)) {
    number = number << 8 | static_cast<uint8_t>(byte);
  }
  return number;
}

uint64_t SqlitePageBytes(std::string_view header) {
  const uint32_t size = NumberAt(header, kPageSizeOffset, 2);
  return size == 1 ? 65536 : std::max<uint32_t>(size, 512);
}

uint64_t BytesInUse(std::string_view header, uint64_t file_bytes) {
  return file_bytes - NumberAt(header, kFreePagesOffset, 4) * SqlitePageBytes(header);
}

// The rows and index entries of SQLite's pages that begin within our page `number`.
int64_t RowsIn(std::string_view page, uint64_t number, uint64_t sqlite_page_bytes) {
  constexpr std::string_view kTypesWithRows = "\x02\x0a\x0d";
  if (number * kPageBytes % sqlite_page_bytes != 0) return 0;
  int64_t rows = 0;
  for (size_t offset = 0; offset < page.size(); offset += sqlite_page_bytes) {
    const size_t start = number == 0 && offset == 0 ? kFileHeaderBytes : offset;
    if (kTypesWithRows.find(page[start]) == std::string_view::npos) continue;
    rows += NumberAt(page, start + kCellCountOffset, 2);
  }
  return rows;
}

}  // namespace

absl::StatusOr<uint64_t> HashOfSchema(Draft& draft, std::string_view header) {
  constexpr char kInteriorPage = 5;
  constexpr size_t kRightChildOffset = 8, kCellsOffset = 12;
  std::string page(SqlitePageBytes(header), '\0');
  uint64_t hash = 0;
  std::vector<uint64_t> numbers = {1};
  for (uint64_t left = draft.file_bytes() / page.size(); !numbers.empty() && left > 0; --left) {
    const uint64_t number = std::max<uint64_t>(numbers.back(), 1);
    numbers.pop_back();
    RETURN_IF_ERROR(draft.Read((number - 1) * page.size(), page));
    const size_t start = number == 1 ? kFileHeaderBytes : 0;
    if (page[start] != kInteriorPage) {
      hash += Xxh3(std::string_view(page).substr(start));
      continue;
    }
    numbers.push_back(NumberAt(page, start + kRightChildOffset, 4));
    const size_t cells = std::min<size_t>(NumberAt(page, start + kCellCountOffset, 2), left);
    for (size_t i = 0; i < cells && numbers.size() < left; ++i) {
      numbers.push_back(NumberAt(page, NumberAt(page, start + kCellsOffset + 2 * i, 2), 4));
    }
  }
  return hash;
}

absl::StatusOr<bool> FreesSpace(Draft& draft) {
  View& view = draft.view();
  const Draft::Layer& kept = draft.kept();
  const uint64_t file_bytes = view.head().file_bytes;
  if (kept.file_bytes != file_bytes) return kept.file_bytes < file_bytes;
  const auto first = kept.pages.find(0);
  if (first == kept.pages.end()) return false;
  ASSIGN_OR_RETURN(const Bytes header, view.Page(0));
  const uint64_t before = BytesInUse(header.view(), file_bytes);
  const uint64_t after = BytesInUse(first->second, file_bytes);
  if (after != before) return after < before;
  // The first pages stand for those of a large commit.
  std::vector<uint64_t> numbers;
  for (const auto& [number, page] : kept.pages) {
    if (numbers.size() < Database::kMaxPatchedPages) numbers.push_back(number);
  }
  RETURN_IF_ERROR(view.Prefetch(numbers));
  const uint64_t size = SqlitePageBytes(first->second);
  int64_t added = 0;
  for (const uint64_t number : numbers) {
    ASSIGN_OR_RETURN(const Bytes page, view.Page(number));
    added += RowsIn(kept.pages.at(number), number, size) - RowsIn(page.view(), number, size);
  }
  return added < 0;
}

}  // namespace flotilla::sql
