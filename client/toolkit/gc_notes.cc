#include "client/toolkit/gc_notes.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <utility>

#include "absl/strings/str_join.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/table.h"

namespace flotilla::toolkit {
namespace {

using GcStatus = gc::v1::GetStatusResponse;

// Up to these, a hold, a round, a store's sweep and a difference of clocks are ordinary.
constexpr uint64_t kUsualHoldMs = 300'000;
constexpr uint64_t kUsualRoundMs = 30'000;
constexpr uint64_t kUsualSweepMs = 600'000;
constexpr int64_t kUsualClockLeadMs = 60'000;

std::string GcSpanText(uint64_t millis) {
  return HumanSeconds(static_cast<int64_t>(millis / 1000));
}

bool HoldsForLong(const GcStatus& status, uint64_t timestamp) {
  return std::cmp_greater(AgeMillis(timestamp, status.now()),
                          status.retention_ms() + std::min(status.retention_ms(), kUsualHoldMs));
}

GcNote BarrierNote(const GcStatus& status, const pdpb::GCBarrierInfo& barrier) {
  const std::string caller = BarrierCaller(status, barrier);
  return {"barrier",
          fmt::format("held back by barrier {} at {} ({}){}, which expires {}. End its transaction "
                      "or backup, or use `flotilla gc barrier delete`",
                      ToText(barrier.barrier_id(), ByteForm::kEscaped), barrier.barrier_ts(),
                      GcTimeText(barrier.barrier_ts(), status.now()),
                      caller.empty() ? "" : ", set by " + caller, BarrierExpiryText(barrier)),
          HoldsForLong(status, barrier.barrier_ts())};
}

GcNote ReaderNote(const GcStatus& status) {
  const gc::v1::Reader& reader = status.reader();
  const uint64_t max_ms = status.retention_ms() + status.reader_limit_ms();
  const uint64_t age_ms = AgeMillis(reader.timestamp(), status.now());
  return {"reader",
          fmt::format("held back by {} that read the snapshot {} ({}) on store {} {} ago. It can "
                      "keep it for another {} (gc.reader-limit)",
                      reader.caller().empty() ? "a client" : "the client at " + reader.caller(),
                      reader.timestamp(), GcTimeText(reader.timestamp(), status.now()),
                      reader.store_id(), GcSpanText(reader.idle_ms()),
                      GcSpanText(max_ms - std::min(max_ms, age_ms))),
          HoldsForLong(status, reader.timestamp())};
}

std::string ApplicationText(const GcStatus::Application& application) {
  return fmt::format("{}, which last called {} ago with a retention of {}",
                     application.caller().empty() ? "an application"
                                                  : "the application at " + application.caller(),
                     GcSpanText(application.silent_ms()), GcSpanText(application.retention_ms()));
}

GcNote TidbNote(const GcStatus& status) {
  if (status.tidb_servers() == 0) {
    return {"application",
            "automatic GC is suspended for TiDB, but no TiDB server is registered. If TiDB is gone "
            "for good, use `flotilla gc resume`"};
  }
  const std::string round = status.has_application()
                                ? fmt::format("its last call was {} ago, with a retention of {}",
                                              GcSpanText(status.application().silent_ms()),
                                              GcSpanText(status.application().retention_ms()))
                                : "it has not begun a round yet";
  return {"application",
          fmt::format("TiDB collects garbage by tidb_gc_life_time, with {}; {}",
                      Counted(status.tidb_servers(), "server"), round),
          status.lag_ms() != 0};
}

void AddDriverNote(const GcStatus& status, std::vector<GcNote>& notes) {
  const GcStatus::Application& application = status.application();
  if (status.tidb_since_ms() != 0) {
    notes.push_back(TidbNote(status));
  } else if (application.yields_for_ms() != 0) {
    notes.push_back(
        {"application",
         fmt::format("automatic GC yields to {}. Without another call it resumes in {} "
                     "(gc.application-timeout), with a retention of {}",
                     ApplicationText(application), GcSpanText(application.yields_for_ms()),
                     GcSpanText(status.retention_ms()))});
  } else if (!status.automatic() && status.has_txn_data()) {
    notes.push_back({"off", "gc.automatic is false, so old versions are left to " +
                                (status.has_application() ? ApplicationText(application)
                                                          : "`flotilla gc run`")});
  }
}

GcNote RoundNote(const GcStatus& status) {
  std::string text = fmt::format(
      "locks in {} have been unresolved for {}: a region there, or that of a lock's primary key, "
      "is unavailable",
      Counted(status.unresolved_count(), "key range"), GcSpanText(status.round_ms()));
  if (!status.silent_stores().empty()) {
    text += ". Stores that do not report: " + absl::StrJoin(status.silent_stores(), ", ");
  }
  return {"locks", text + ". See `flotilla gc status` and `flotilla lock list`"};
}

GcNote ClockNote(int64_t lead_ms) {
  const std::string lead = GcSpanText(static_cast<uint64_t>(std::abs(lead_ms)));
  return {
      "clock",
      lead_ms > 0
          ? fmt::format("timestamps are {} ahead of PD's clock, because a clock was ahead or is "
                        "behind, and run at half speed until it catches up. Automatic GC keeps "
                        "its retention; safe points that applications compute from a clock do "
                        "not",
                        lead)
          : fmt::format("PD's clock has jumped {} ahead of its timestamps, which run at double "
                        "speed until they catch up. Automatic GC keeps its retention, but "
                        "barriers may have expired early",
                        lead)};
}

}  // namespace

std::string WriteKindName(client::WriteKind kind) {
  constexpr const char* kNames[] = {"put", "delete", "lock", "rollback", "pessimistic"};
  static_assert(std::size(kNames) == static_cast<size_t>(client::WriteKind::kPessimisticLock) + 1);
  return kNames[static_cast<size_t>(kind)];
}

int64_t AgeMillis(uint64_t timestamp, uint64_t now) {
  return std::max<int64_t>(0, (client::UnixTimeOf(now) - client::UnixTimeOf(timestamp)).count());
}

std::string GcTimeText(uint64_t timestamp, uint64_t now) {
  const int64_t wall_ms = client::UnixTimeOf(timestamp).count();
  if (wall_ms == 0) return "-";
  return fmt::format("{} UTC, {} ago", UtcText(wall_ms), GcSpanText(AgeMillis(timestamp, now)));
}

std::string BarrierExpiryText(const pdpb::GCBarrierInfo& barrier) {
  if (barrier.ttl_seconds() == std::numeric_limits<int64_t>::max()) return "never";
  return "in " + HumanSeconds(barrier.ttl_seconds());
}

std::string BarrierCaller(const GcStatus& status, const pdpb::GCBarrierInfo& barrier) {
  const auto caller = status.barrier_callers().find(barrier.barrier_id());
  return caller == status.barrier_callers().end() ? "" : caller->second;
}

const pdpb::GCBarrierInfo* BlockingBarrier(const GcStatus& status) {
  if (status.barriers().empty()) return nullptr;
  const pdpb::GCBarrierInfo& lowest = status.barriers(0);
  const bool blocks =
      lowest.barrier_ts() <= status.txn_safe_point() ||
      std::cmp_greater(AgeMillis(lowest.barrier_ts(), status.now()), status.retention_ms());
  return blocks ? &lowest : nullptr;
}

std::vector<GcNote> FindGcNotes(const GcStatus& status) {
  std::vector<GcNote> notes;
  const pdpb::GCBarrierInfo* const barrier = BlockingBarrier(status);
  if (barrier != nullptr) notes.push_back(BarrierNote(status, *barrier));
  // A reader with a barrier of its own is named once.
  if (status.has_reader() &&
      (barrier == nullptr || status.reader().timestamp() != barrier->barrier_ts())) {
    notes.push_back(ReaderNote(status));
  }
  AddDriverNote(status, notes);
  if (status.round_ms() > kUsualRoundMs) notes.push_back(RoundNote(status));
  for (const GcStatus::Store& store : status.collecting()) {
    if (store.stalled_ms() <= kUsualSweepMs) continue;
    notes.push_back({"store", fmt::format("store {} has not finished collecting for {}, with {} "
                                          "waiting. See its log and its disk",
                                          store.id(), GcSpanText(store.stalled_ms()),
                                          Counted(store.regions_waiting(), "region"))});
  }
  if (status.has_txn_data() && std::abs(status.clock_lead_ms()) > kUsualClockLeadMs) {
    notes.push_back(ClockNote(status.clock_lead_ms()));
  }
  return notes;
}

std::vector<std::string> LoadGcNotes(client::Admin& admin) {
  const absl::StatusOr<GcStatus> status = admin.gc().Status();
  if (!status.ok()) {
    return {"the state of garbage collection is unknown: " +
            std::string(status.status().message())};
  }
  std::vector<std::string> texts;
  for (const GcNote& note : FindGcNotes(*status)) {
    if (note.needs_attention) texts.push_back("garbage collection: " + note.text);
  }
  return texts;
}

}  // namespace flotilla::toolkit
