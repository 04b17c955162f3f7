// The commands of MetaCommands that append to the audit log, and drop its oldest entries.
#include <algorithm>
#include <array>

#include "pd/meta/meta_commands.h"
#include "pd/meta/meta_keys.h"

namespace flotilla::pd {

void MetaCommands::Record(audit::v1::Entry entry) {
  meta::v1::AuditHead head = MustRead(reader_->AuditHead());
  head.set_last_id(head.last_id() + 1);
  entry.set_id(head.last_id());
  entry.set_at_ms(now_ms_);
  Put(AuditKey(entry.id()), entry);
  const uint64_t changes = head.last_id() - head.activities();
  if (changes > kMaxAuditEntries) {
    uint64_t oldest = changes - kMaxAuditEntries;
    if (head.activities() > 0) {
      meta::v1::AuditHead::Kept& kept = *head.mutable_trails(audit::v1::CHANGES);
      CHECK_OK(reader_->VisitAudit(audit::v1::CHANGES, std::max(oldest, kept.dropped_id()),
                                   head.last_id(), [&oldest](const audit::v1::Entry& first) {
                                     oldest = first.id();
                                     return false;
                                   }));
      kept.set_dropped_id(oldest);
    }
    batch_->Delete(kMeta, AuditKey(oldest));
  }
  Put(kAuditHeadKey, head);
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::RecordAudit&) { return meta::v1::Result(); }

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::RecordActivity& command) {
  meta::v1::AuditHead head = MustRead(reader_->AuditHead());
  if (head.trails().empty()) {
    const uint64_t dropped = DroppedAuditId(head, audit::v1::CHANGES);
    while (head.trails_size() < audit::v1::Trail_ARRAYSIZE) head.add_trails();
    head.mutable_trails(audit::v1::CHANGES)->set_dropped_id(dropped);
  }
  std::array<uint64_t, audit::v1::Trail_ARRAYSIZE> added{};
  for (audit::v1::Entry entry : command.entries()) {
    if (entry.trail() != audit::v1::WRITES) entry.set_trail(audit::v1::EVENTS);
    head.set_last_id(head.last_id() + 1);
    head.set_activities(head.activities() + 1);
    entry.set_id(head.last_id());
    // A store has noted the time, and may have waited for PD since.
    if (entry.at_ms() == 0) entry.set_at_ms(now_ms_);
    Put(AuditKey(entry.id(), entry.trail()), entry);
    added[entry.trail()] += entry.ByteSizeLong();
  }
  for (const audit::v1::Trail trail : {audit::v1::EVENTS, audit::v1::WRITES}) {
    meta::v1::AuditHead::Kept& kept = *head.mutable_trails(trail);
    uint64_t bytes = kept.bytes() + added[trail];
    if (bytes > kMaxTrailBytes) {
      CHECK_OK(reader_->VisitAudit(trail, kept.dropped_id() + 1, head.last_id(),
                                   [&](const audit::v1::Entry& oldest) {
                                     batch_->Delete(kMeta, AuditKey(oldest.id(), trail));
                                     kept.set_dropped_id(oldest.id());
                                     bytes -= std::min<uint64_t>(bytes, oldest.ByteSizeLong());
                                     return bytes > kMaxTrailBytes;
                                   }));
    }
    // A recovery from the stores' copy keeps the head without these trails.
    kept.set_bytes(bytes > kMaxTrailBytes ? added[trail] : bytes);
  }
  Put(kAuditHeadKey, head);
  return meta::v1::Result();
}

uint64_t DroppedAuditId(const meta::v1::AuditHead& head, audit::v1::Trail trail) {
  if (!head.trails().empty()) return head.trails(trail).dropped_id();
  if (trail != audit::v1::CHANGES) return 0;
  return head.last_id() - std::min(head.last_id(), kMaxAuditEntries);
}

}  // namespace flotilla::pd
