// A view of the file with changes that are not committed yet. They can come from several SQLite
// transactions: Keep ends one, and Undo drops what was written since.
//
// Not thread-safe.
#ifndef FLOTILLA_CLIENT_SQL_DRAFT_H_
#define FLOTILLA_CLIENT_SQL_DRAFT_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "client/sql/database.h"
#include "common/base/units.h"

namespace flotilla::sql {

class Draft {
 public:
  static constexpr uint64_t kMaxChangedBytes = 256 * kMiB;

  explicit Draft(View view, uint64_t max_changed_bytes = kMaxChangedBytes);

  View& view() { return view_; }
  uint64_t file_bytes() const { return open_.file_bytes; }
  uint64_t changed_bytes() const { return (kept_.pages.size() + open_.pages.size()) * kPageBytes; }

  // The bytes beyond the end of the file are zero.
  absl::Status Read(uint64_t offset, std::span<char> out);
  // ResourceExhausted: too many pages have changed.
  absl::Status Write(uint64_t offset, std::string_view bytes);
  absl::Status Truncate(uint64_t file_bytes);
  void Keep();
  void Undo();

  // The changes on top of the layer below.
  struct Layer {
    absl::btree_map<uint64_t, std::string> pages;
    uint64_t file_bytes = 0;
    // The pages from this one on were cut off, so they are zero unless they are in `pages`.
    uint64_t cut_at = kMaxPages;
  };
  const Layer& kept() const { return kept_; }

 private:
  // `out` lies within one page.
  absl::Status ReadInPage(uint64_t number, size_t offset, std::span<char> out);

  View view_;
  uint64_t max_changed_bytes_;
  Layer kept_;
  Layer open_;
};

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_DRAFT_H_
