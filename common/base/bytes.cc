#include "common/base/bytes.h"

#include <new>

#include "common/base/check.h"

namespace flotilla {

Bytes::Bytes(std::string_view data) : size_(static_cast<uint32_t>(data.size())) {
  CHECK_LE(data.size(), UINT32_MAX);
  if (data.empty()) return;
  holders_ = new (::operator new(sizeof(Count) + size_)) Count(1);
  data.copy(text(), size_);
}

// The last holder must see the other holders' reads as finished.
void Bytes::Release() {
  if (holders_->fetch_sub(1, std::memory_order_acq_rel) == 1) ::operator delete(holders_);
}

}  // namespace flotilla
