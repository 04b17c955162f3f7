#include "common/base/bytes.h"

#include <new>

#include "common/base/check.h"

namespace flotilla {

Bytes::Bytes(std::string_view data) {
  if (data.empty()) return;
  Allocate(data.size());
  data.copy(text(), size_);
}

Bytes Bytes::Join(std::initializer_list<std::string_view> parts) {
  size_t size = 0;
  for (const std::string_view part : parts) size += part.size();
  Bytes joined;
  if (size == 0) return joined;
  joined.Allocate(size);
  char* end = joined.text();
  for (const std::string_view part : parts) end += part.copy(end, part.size());
  return joined;
}

void Bytes::Allocate(size_t size) {
  CHECK_LE(size, UINT32_MAX);
  size_ = static_cast<uint32_t>(size);
  holders_ = new (::operator new(sizeof(Count) + size)) Count(1);
}

// The last holder must see the other holders' reads as finished.
void Bytes::Release() {
  if (holders_->fetch_sub(1, std::memory_order_acq_rel) == 1) ::operator delete(holders_);
}

}  // namespace flotilla
