#include "client/sql/draft.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"

namespace flotilla::sql {

Draft::Draft(View view, uint64_t max_changed_bytes)
    : view_(std::move(view)), max_changed_bytes_(max_changed_bytes) {
  kept_.file_bytes = open_.file_bytes = view_.head().file_bytes;
}

absl::Status Draft::ReadInPage(uint64_t number, size_t offset, std::span<char> out) {
  for (const Layer* layer : {&open_, &kept_}) {
    if (const auto found = layer->pages.find(number); found != layer->pages.end()) {
      found->second.copy(out.data(), out.size(), offset);
      return absl::OkStatus();
    }
    if (number >= layer->cut_at || number >= PagesOf(layer->file_bytes)) {
      std::fill(out.begin(), out.end(), '\0');
      return absl::OkStatus();
    }
  }
  ASSIGN_OR_RETURN(const Bytes page, view_.Page(number));
  page.view().copy(out.data(), out.size(), offset);
  return absl::OkStatus();
}

absl::Status Draft::Read(uint64_t offset, std::span<char> out) {
  while (!out.empty()) {
    const size_t size = std::min(out.size(), kPageBytes - offset % kPageBytes);
    RETURN_IF_ERROR(ReadInPage(offset / kPageBytes, offset % kPageBytes, out.first(size)));
    offset += size;
    out = out.subspan(size);
  }
  return absl::OkStatus();
}

absl::Status Draft::Write(uint64_t offset, std::string_view bytes) {
  while (!bytes.empty()) {
    const uint64_t number = offset / kPageBytes;
    const size_t size = std::min(bytes.size(), kPageBytes - offset % kPageBytes);
    auto page = open_.pages.find(number);
    if (page == open_.pages.end()) {
      if (changed_bytes() >= max_changed_bytes_ || number >= kMaxPages) {
        return absl::ResourceExhaustedError(
            fmt::format("a transaction can change at most {} KiB of a database: divide it, or "
                        "import a file",
                        max_changed_bytes_ / kKiB));
      }
      std::string before(kPageBytes, '\0');
      if (size < kPageBytes) RETURN_IF_ERROR(ReadInPage(number, 0, before));
      page = open_.pages.emplace(number, std::move(before)).first;
    }
    bytes.copy(page->second.data() + offset % kPageBytes, size);
    offset += size;
    bytes.remove_prefix(size);
    open_.file_bytes = std::max(open_.file_bytes, offset);
  }
  return absl::OkStatus();
}

absl::Status Draft::Truncate(uint64_t file_bytes) {
  const uint64_t pages = PagesOf(file_bytes);
  if (file_bytes < open_.file_bytes) {
    RETURN_IF_ERROR(Write(file_bytes, std::string(pages * kPageBytes - file_bytes, '\0')));
    open_.pages.erase(open_.pages.lower_bound(pages), open_.pages.end());
    open_.cut_at = std::min(open_.cut_at, pages);
  }
  open_.file_bytes = file_bytes;
  return absl::OkStatus();
}

void Draft::Keep() {
  kept_.pages.erase(kept_.pages.lower_bound(open_.cut_at), kept_.pages.end());
  for (auto& [number, page] : open_.pages) kept_.pages[number] = std::move(page);
  kept_.cut_at = std::min(kept_.cut_at, open_.cut_at);
  kept_.file_bytes = open_.file_bytes;
  Undo();
}

void Draft::Undo() {
  open_ = Layer();
  open_.file_bytes = kept_.file_bytes;
}

}  // namespace flotilla::sql
