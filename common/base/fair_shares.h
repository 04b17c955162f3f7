// Admission to a bounded table that many callers share, so that none can fill it for the others.
//
// A caller alone gets `limit` entries. The table has room for a third more, and every caller gets
// at most three quarters of what the others have left.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_BASE_FAIR_SHARES_H_
#define FLOTILLA_COMMON_BASE_FAIR_SHARES_H_

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "common/base/mutex.h"

namespace flotilla {

class FairShares {
 public:
  // One entry, until it is destroyed.
  class Slot {
   public:
    Slot(FairShares* shares, std::map<std::string, size_t>::iterator holder)
        : shares_(shares), holder_(holder) {}
    ~Slot() {
      MutexLock lock(shares_->mutex_);
      --shares_->taken_;
      if (--holder_->second == 0) shares_->held_.erase(holder_);
    }
    Slot(const Slot&) = delete;
    Slot& operator=(const Slot&) = delete;

   private:
    FairShares* const shares_;
    const std::map<std::string, size_t>::iterator holder_;
  };

  // Whether a caller that has `held` of the `taken` entries gets another one.
  static constexpr bool Allows(size_t limit, size_t held, size_t taken) {
    const size_t room = limit + limit / 3;
    return taken < room && held < 3 * (room - taken);
  }

  explicit FairShares(size_t limit) : limit_(limit) {}

  // Null: the holder has its share. A slot must not outlive this object.
  std::unique_ptr<Slot> Take(const std::string& holder) {
    MutexLock lock(mutex_);
    const auto known = held_.find(holder);
    if (!Allows(limit_, known == held_.end() ? 0 : known->second, taken_)) return nullptr;
    const auto entry = held_.try_emplace(known, holder);
    ++entry->second;
    ++taken_;
    return std::make_unique<Slot>(this, entry);
  }

 private:
  const size_t limit_;
  Mutex mutex_;
  std::map<std::string, size_t> held_ ABSL_GUARDED_BY(mutex_);
  size_t taken_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_FAIR_SHARES_H_
