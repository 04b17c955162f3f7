// What a store knows of garbage collection. Both timestamps only grow.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_FORMAT_SAFE_POINTS_H_
#define FLOTILLA_STORE_FORMAT_SAFE_POINTS_H_

#include <atomic>
#include <cstdint>

namespace flotilla::store {

class SafePoints {
 public:
  // Transactions that started at or below it are rolled back, whatever their TTL.
  uint64_t txn() const { return txn_.load(); }
  // Old versions and rollback marks up to it may be gone from the engine. It is raised before they
  // go, so a command checks it after it has read.
  uint64_t gc() const { return gc_.load(); }

  // How long after its TTL a lock that blocks no request is rolled back. PD sets it.
  uint64_t lock_grace_ms() const { return lock_grace_ms_.load(); }
  void set_lock_grace_ms(uint64_t grace_ms) { lock_grace_ms_ = grace_ms; }

  void RaiseTxn(uint64_t timestamp) { Raise(txn_, timestamp); }
  void RaiseGc(uint64_t timestamp) { Raise(gc_, timestamp); }

 private:
  static void Raise(std::atomic<uint64_t>& point, uint64_t timestamp) {
    uint64_t before = point.load();
    while (before < timestamp && !point.compare_exchange_weak(before, timestamp)) {
    }
  }

  std::atomic<uint64_t> txn_{0};
  std::atomic<uint64_t> gc_{0};
  std::atomic<uint64_t> lock_grace_ms_{45'000};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_FORMAT_SAFE_POINTS_H_
