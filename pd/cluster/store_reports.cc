#include "pd/cluster/store_reports.h"

#include <algorithm>

#include "absl/container/btree_set.h"

namespace flotilla::pd {

void HotKeys::OnReport(const registry::v1::SyncRequest& request) {
  const StoreId store(request.store_id());
  MutexLock lock(mutex_);
  if (request.hot_keys().empty()) {
    reports_.erase(store);
    return;
  }
  Report& report = reports_[store];
  report.at = clock_->Now();
  const int count = std::min(request.hot_keys_size(), kMaxPerStore);
  report.keys.assign(request.hot_keys().begin(), request.hot_keys().begin() + count);
}

std::vector<registry::v1::HotKey> HotKeys::Get() const {
  const env::Instant now = clock_->Now();
  std::vector<registry::v1::HotKey> keys;
  {
    MutexLock lock(mutex_);
    for (const auto& [store, report] : reports_) {
      if (now - report.at >= kForgetAfter) continue;
      keys.insert(keys.end(), report.keys.begin(), report.keys.end());
    }
  }
  std::sort(keys.begin(), keys.end(), [](const auto& a, const auto& b) {
    return a.requests_per_second() > b.requests_per_second();
  });
  // A region that has moved: the store that led it before reports it for some seconds more.
  absl::btree_set<uint64_t> regions;
  std::erase_if(keys, [&](const auto& key) { return !regions.insert(key.region_id()).second; });
  return keys;
}

void SpareCpu::OnReport(StoreId store, bool has_spare) {
  MutexLock lock(mutex_);
  if (has_spare) {
    reports_[store] = clock_->Now();
  } else {
    reports_.erase(store);
  }
}

bool SpareCpu::AnyBesides(StoreId store) const {
  const env::Instant now = clock_->Now();
  MutexLock lock(mutex_);
  return std::any_of(reports_.begin(), reports_.end(), [&](const auto& report) {
    return report.first != store && now - report.second < kForgetAfter;
  });
}

}  // namespace flotilla::pd
