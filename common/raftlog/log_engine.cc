#include "common/raftlog/log_engine.h"

#include "common/base/status_macros.h"
#include "common/base/units.h"

namespace flotilla::raftlog {
namespace {

// The approximate size of the checksum and header of a stored entry or state.
constexpr size_t kOverheadBytes = 40;

}  // namespace

size_t LogChange::ByteSize() const {
  size_t bytes = kOverheadBytes;
  for (const raft::Entry& entry : entries) bytes += kOverheadBytes + entry.data.size();
  for (const auto& [name, value] : records) bytes += kOverheadBytes + name.size() + value.size();
  return bytes;
}

size_t LogBatch::ByteSize() const {
  size_t bytes = 0;
  for (const LogChange& change : changes) bytes += change.ByteSize();
  return bytes;
}

absl::StatusOr<bool> LogEngine::HasConfChange(RegionId region_id, Index low, Index high) const {
  while (low < high) {
    ASSIGN_OR_RETURN(const raft::EntryList page, Entries(region_id, low, high, kMiB));
    for (const raft::Entry& entry : page) {
      if (entry.type == raft::EntryType::kConfChange) return true;
    }
    low += page.size();
  }
  return false;
}

}  // namespace flotilla::raftlog
