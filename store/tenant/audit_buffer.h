// The entries for the audit log that PD has not confirmed yet. What one connection does in one
// keyspace between two reports is gathered in few entries.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_TENANT_AUDIT_BUFFER_H_
#define FLOTILLA_STORE_TENANT_AUDIT_BUFFER_H_

#include <atomic>
#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <tuple>

#include "common/base/mutex.h"
#include "flotilla/audit.pb.h"

namespace flotilla::store {

class AuditBuffer {
 public:
  // From then on, requests that would add entries must be refused.
  static constexpr size_t kFullBytes = 4 << 20;
  static constexpr size_t kMaxReportBytes = 1 << 20;
  static constexpr int kMaxChanges = 256;

  using Entries = google::protobuf::RepeatedPtrField<audit::v1::Entry>;

  size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  bool is_full() const { return bytes() >= kFullBytes; }

  void Add(audit::v1::Entry entry);
  // Copies the oldest entries, for one report. They stay until Confirm.
  void Peek(Entries& entries, size_t max_bytes = kMaxReportBytes);
  void Confirm(int count);

 private:
  struct Kept {
    audit::v1::Entry entry;
    size_t bytes = 0;
  };
  // Caller, address, action and subject.
  using Key = std::tuple<std::string, std::string, std::string, std::string>;

  std::atomic<size_t> bytes_{0};
  Mutex mutex_;
  std::deque<Kept> entries_ ABSL_GUARDED_BY(mutex_);
  // Those that may still grow, because they came after the last Peek.
  std::map<Key, Kept*> open_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TENANT_AUDIT_BUFFER_H_
