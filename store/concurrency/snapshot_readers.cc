#include "store/concurrency/snapshot_readers.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/pdclient/pd_client.h"
#include "store/txn/commands.h"

namespace flotilla::store {
namespace {

void TrimReaders(std::vector<SnapshotReaders::Reader>& readers, uint64_t safe_point, size_t limit) {
  // The last one below the safe point stays: it stands for younger readers of its windows.
  while (readers.size() > 1 && readers[1].version <= safe_point) readers.erase(readers.begin());
  if (readers.size() <= limit) return;
  // The two that were read closest in time become one, which protects at least as much.
  const auto gap = [](auto at) { return at[1].read_at - at->read_at; };
  auto closest = readers.begin();
  for (auto at = closest; at + 1 != readers.end(); ++at) {
    if (gap(at) < gap(closest)) closest = at;
  }
  closest->read_at = closest[1].read_at;
  readers.erase(closest + 1);
}

}  // namespace

bool SnapshotReaders::AddToKeyspace(uint64_t version, std::string_view key) {
  const std::optional<uint32_t> keyspace = GcKeyspaceOf(key);
  if (!keyspace.has_value()) return false;
  MutexLock lock(mutex_);
  if (version <= point_.Of(keyspace)) return true;
  // A keyspace that is held back always gets a lane, because the point of all keys has passed it.
  if (lanes_.size() > kMaxKeyspaces && !lanes_.contains(keyspace) && version > point_.highest()) {
    return false;
  }
  Lane& lane = lanes_[keyspace];
  lane.oldest = std::min(lane.oldest, version);
  return true;
}

void SnapshotReaders::SetCaller(uint64_t version, std::string caller) {
  MutexLock lock(mutex_);
  for (auto& [keyspace, lane] : lanes_) {
    if (lane.readers.empty() || lane.readers.back().version != version) continue;
    if (!lane.readers.back().caller.empty()) continue;
    lane.readers.back().caller = std::move(caller);
    anonymous_ = 0;
    return;
  }
}

void SnapshotReaders::SetTime(uint64_t now, bool by_keyspace) {
  MutexLock lock(mutex_);
  pd_ms_ = static_cast<int64_t>(txn::MillisOf(now));
  pd_at_ = clock_->Now();
  constexpr uint64_t kNew = uint64_t{kNewMs} << pdclient::kTimestampLogicalBits;
  new_from_ = by_keyspace ? now - std::min(now, kNew) : 0;
}

void SnapshotReaders::EndWindow() {
  MutexLock lock(mutex_);
  const env::Instant now = clock_->Now();
  const int64_t now_ms = pd_ms_ + env::Millis(now - pd_at_);
  const auto age_ms = [now_ms](uint64_t version) {
    return now_ms - static_cast<int64_t>(txn::MillisOf(version));
  };
  point_ = safe_points_->txn();
  lanes_[std::nullopt].oldest = oldest_.exchange(UINT64_MAX);
  uint64_t anonymous = UINT64_MAX;
  for (auto at = lanes_.begin(); at != lanes_.end();) {
    const std::optional<uint32_t> keyspace = at->first;
    std::vector<Reader>& readers = at->second.readers;
    const uint64_t version = std::exchange(at->second.oldest, UINT64_MAX);
    // Without PD's time, every version counts as old.
    if (version != UINT64_MAX && (pd_ms_ == 0 || age_ms(version) >= kNewMs)) {
      Reader reader{version, now, "", keyspace};
      // What protects this reader also protects younger snapshots that were read earlier.
      for (; !readers.empty() && readers.back().version >= version; readers.pop_back()) {
        if (readers.back().version == version) reader.caller = readers.back().caller;
      }
      if (reader.caller.empty()) anonymous = std::min(anonymous, version);
      anonymous_ = anonymous == UINT64_MAX ? 0 : anonymous;
      readers.push_back(std::move(reader));
    }
    const uint64_t point = point_.Of(keyspace);
    TrimReaders(readers, point, keyspace.has_value() ? kMaxReadersOfKeyspace : kMaxReaders);
    // Once the safe point has passed the last read, it has passed all versions that were read.
    const bool is_over =
        readers.empty() || env::Millis(now - readers.back().read_at) > age_ms(point);
    at = keyspace.has_value() && is_over ? lanes_.erase(at) : std::next(at);
  }
}

std::vector<SnapshotReaders::Reader> SnapshotReaders::List() const {
  std::vector<Reader> all;
  MutexLock lock(mutex_);
  for (const auto& [keyspace, lane] : lanes_) {
    all.insert(all.end(), lane.readers.begin(), lane.readers.end());
  }
  return all;
}

}  // namespace flotilla::store
