#include "store/region/recent_writes.h"

#include <algorithm>
#include <deque>
#include <utility>

namespace flotilla::store {

struct RecentWrites::Log {
  struct Write {
    uint64_t index;
    std::string key;
  };

  Log(uint64_t its_generation, uint64_t index, std::shared_ptr<StoreBytes> of_store)
      : generation(its_generation), unknown_until(index), bytes(std::move(of_store)) {
    *bytes += sizeof(Log);
  }
  ~Log() {
    while (!writes.empty()) DropOldest();
    *bytes -= sizeof(Log);
  }

  void DropOldest() {
    unknown_until = std::max(unknown_until, writes.front().index);
    *bytes -= sizeof(Write) + writes.front().key.size();
    writes.pop_front();
  }
  void Notify() {
    if (on_next != nullptr) std::exchange(on_next, nullptr)();
  }

  const uint64_t generation;
  uint64_t unknown_until;
  const std::shared_ptr<StoreBytes> bytes;
  std::deque<Write> writes;
  uint64_t index_at_last_age = 0;
  int unread_ages = 0;
  std::function<void()> on_next;
};

RecentWrites::RecentWrites() = default;
RecentWrites::~RecentWrites() = default;

void RecentWrites::OnWrite(std::string_view key, uint64_t index) {
  MutexLock lock(mutex_);
  last_index_ = index;
  if (log_ == nullptr) [[likely]]
    return;
  *log_->bytes += sizeof(Log::Write) + key.size();
  log_->writes.push_back({index, std::string(key)});
  while (!log_->writes.empty() &&
         (log_->writes.size() > kMaxKeys || *log_->bytes > kMaxStoreBytes)) {
    log_->DropOldest();
  }
  log_->Notify();
}

void RecentWrites::OnUnknownWrites(uint64_t index) {
  MutexLock lock(mutex_);
  last_index_ = index;
  if (log_ == nullptr) return;
  log_->unknown_until = std::max(log_->unknown_until, index);
  log_->Notify();
}

void RecentWrites::OnErase(uint64_t index) {
  last_erasure_index_ = index;
  ++erasures_;
  MutexLock lock(mutex_);
  if (log_ != nullptr) log_->Notify();
}

void RecentWrites::Keep(uint64_t generation, uint64_t applied,
                        const std::shared_ptr<StoreBytes>& bytes) {
  MutexLock lock(mutex_);
  if (log_ != nullptr && log_->generation >= generation) return;
  if (log_ != nullptr) log_->Notify();
  // An entry may have passed OnWrite without being visible yet.
  log_ = std::make_unique<Log>(generation, std::max(applied, last_index_), bytes);
}

std::optional<std::vector<std::string>> RecentWrites::KeysAfter(uint64_t generation, uint64_t index,
                                                                const KeyRange& range,
                                                                std::function<void()> on_next) {
  std::vector<std::string> keys;
  {
    MutexLock lock(mutex_);
    if (log_ == nullptr || log_->generation != generation) return std::nullopt;
    log_->unread_ages = 0;
    if (index < log_->unknown_until) return std::nullopt;
    if (on_next != nullptr) log_->on_next = std::move(on_next);
    for (auto write = log_->writes.rbegin(); write != log_->writes.rend() && write->index > index;
         ++write) {
      if (range.Contains(write->key)) keys.push_back(write->key);
    }
  }
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  return keys;
}

bool RecentWrites::Age() {
  MutexLock lock(mutex_);
  if (log_ != nullptr && ++log_->unread_ages > kMaxUnreadAges) log_.reset();
  if (log_ == nullptr) return false;
  const uint64_t old = std::exchange(log_->index_at_last_age, last_index_);
  while (!log_->writes.empty() && log_->writes.front().index <= old) log_->DropOldest();
  return true;
}

}  // namespace flotilla::store
