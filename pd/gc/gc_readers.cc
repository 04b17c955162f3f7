#include "pd/gc/gc_readers.h"

#include <algorithm>

#include "pd/gc/gc_rounds.h"

namespace flotilla::pd {

void GcReaders::OnReport(StoreId store, const gc::v1::Report& report, uint64_t txn_safe_point) {
  const env::Instant now = clock_->Now();
  const uint64_t first = report.readers().empty() ? UINT64_MAX : report.readers(0).timestamp();
  MutexLock lock(mutex_);
  Store& known = stores_[store];
  known.reported_at = now;
  // Older ones stay, because a store that has restarted no longer knows them.
  std::erase_if(known.entries, [&](const Entry& entry) {
    return entry.reader.timestamp() >= first || entry.reader.timestamp() < txn_safe_point;
  });
  for (const gc::v1::Reader& reader : report.readers()) {
    known.entries.push_back({reader, now});
    known.entries.back().reader.set_store_id(store.value());
  }
  if (known.entries.size() <= kMaxPerStore) return;
  // The oldest entries become one, which protects at least as much as they did.
  const auto last = known.entries.end() - static_cast<ptrdiff_t>(kMaxPerStore);
  known.entries.front().reader.set_idle_ms(last->reader.idle_ms());
  known.entries.front().reported_at = last->reported_at;
  known.entries.erase(known.entries.begin() + 1, last + 1);
}

std::optional<env::Duration> GcReaders::Delay(const std::vector<StoreId>& stores) const {
  const env::Instant now = clock_->Now();
  env::Duration delay{0};
  MutexLock lock(mutex_);
  for (const StoreId id : stores) {
    const auto known = stores_.find(id);
    const env::Duration age = now - (known == stores_.end() ? begun_ : known->second.reported_at);
    if (age > GcRounds::kForgetStoreAfter) continue;
    if (known == stores_.end()) return std::nullopt;
    delay = std::max(delay, age);
  }
  return delay;
}

std::optional<gc::v1::Reader> GcReaders::Oldest(env::Duration idle) const {
  std::optional<gc::v1::Reader> oldest;
  MutexLock lock(mutex_);
  const env::Instant now = clock_->Now();
  for (const auto& [id, store] : stores_) {
    for (const auto& [reader, reported_at] : store.entries) {
      const uint64_t idle_ms =
          reader.idle_ms() + static_cast<uint64_t>(env::Millis(now - reported_at));
      if (idle_ms >= static_cast<uint64_t>(env::Millis(idle))) continue;
      if (oldest.has_value() && oldest->timestamp() <= reader.timestamp()) continue;
      oldest = reader;
      oldest->set_idle_ms(idle_ms);
    }
  }
  return oldest;
}

}  // namespace flotilla::pd
