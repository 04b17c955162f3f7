#include "pd/gc/gc_readers.h"

#include <algorithm>

#include "pd/gc/gc_rounds.h"

namespace flotilla::pd {

void GcReaders::OnReport(StoreId store, const gc::v1::Report& report,
                         const GcPoint& txn_safe_point) {
  const env::Instant now = clock_->Now();
  MutexLock lock(mutex_);
  Store& known = stores_[store];
  known.reported_at = now;
  for (auto& one : known.keyspaces) {
    const uint64_t point = txn_safe_point.Of(one.first);
    std::erase_if(one.second,
                  [point](const Entry& entry) { return entry.reader.timestamp() < point; });
  }
  std::erase_if(known.keyspaces, [](const auto& one) { return one.second.empty(); });
  for (const gc::v1::Reader& reader : report.readers()) {
    std::vector<Entry>& entries =
        known.keyspaces[reader.has_keyspace_id() ? std::optional(reader.keyspace_id())
                                                 : std::nullopt];
    // Older ones stay, because a store that has restarted no longer knows them.
    while (!entries.empty() && entries.back().reader.timestamp() >= reader.timestamp()) {
      entries.pop_back();
    }
    entries.push_back({reader, now});
    entries.back().reader.set_store_id(store.value());
    if (entries.size() <= kMaxPerStore) continue;
    // The two oldest entries become one, which protects at least as much as they did.
    entries[0].reader.set_idle_ms(entries[1].reader.idle_ms());
    entries[0].reported_at = entries[1].reported_at;
    entries.erase(entries.begin() + 1);
  }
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

std::map<std::optional<uint32_t>, gc::v1::Reader> GcReaders::Oldest(env::Duration idle) const {
  std::map<std::optional<uint32_t>, gc::v1::Reader> oldest;
  MutexLock lock(mutex_);
  const env::Instant now = clock_->Now();
  for (const auto& [id, store] : stores_) {
    for (const auto& [keyspace, entries] : store.keyspaces) {
      for (const auto& [reader, reported_at] : entries) {
        const uint64_t idle_ms =
            reader.idle_ms() + static_cast<uint64_t>(env::Millis(now - reported_at));
        if (idle_ms >= static_cast<uint64_t>(env::Millis(idle))) continue;
        const auto [found, is_new] = oldest.try_emplace(keyspace);
        if (!is_new && found->second.timestamp() <= reader.timestamp()) continue;
        found->second = reader;
        found->second.set_idle_ms(idle_ms);
      }
    }
  }
  return oldest;
}

}  // namespace flotilla::pd
