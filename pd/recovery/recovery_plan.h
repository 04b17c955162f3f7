// What becomes of PD when one member continues alone after the majority was lost.
//
// Pure: depends only on this member's disk, the stores' reports and the operator's input. The
// latest state counts, whether it is on this disk or in the copy of a store. Ids and timestamps
// begin beyond everything that may have been given out since.
#ifndef FLOTILLA_PD_RECOVERY_RECOVERY_PLAN_H_
#define FLOTILLA_PD_RECOVERY_RECOVERY_PLAN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/env/clock.h"
#include "flotilla/pd_recovery.pb.h"

namespace flotilla::pd {

// Stores refresh their copy every 10 s. What PD gave out after the last time is less than this: ids
// are reserved by the thousand, timestamps run ahead of the clock by seconds.
inline constexpr uint64_t kIdMargin = 1'000'000;
inline constexpr int64_t kTimestampMarginMs = 60'000;
inline constexpr uint32_t kKeyspaceIdMargin = 1000;
inline constexpr int64_t kRevisionMargin = 1'000'000;
// A store that reached a leader of PD within this time may reach it again. It asks every 10 s.
inline constexpr env::Duration kLeaderSilence = std::chrono::seconds(30);
// Stores report at least every 10 s. From an older report nothing follows about PD's leader: the
// store may reach it, and this member no more.
inline constexpr env::Duration kFreshReport = std::chrono::seconds(20);

struct StoreReport {
  pdrecovery::v1::RefreshCopyRequest request;  // Without pairs.
  env::Duration age{};
};

struct RecoveryView {
  membership::v1::Member self;
  // The copy of the state on this member's disk, as of the end of its log.
  pdrecovery::v1::Copy disk;
  // Stores have used it. Else the disk is new, or as good as new.
  bool is_used = false;
  // PD's leader as far as this member knows; empty: none.
  std::string leader;
  // The latest one of each store.
  std::vector<StoreReport> reports;
  // The latest copy that a store has sent.
  std::optional<pdrecovery::v1::Copy> copy;
  int64_t wall_ms = 0;
  pdrecovery::v1::PlanRequest request;
  // For the recovered member: never used before.
  PeerId new_id;
};

struct Recovery {
  pdrecovery::v1::PlanResponse plan;
  // Only for a plan without a refusal.
  pdrecovery::v1::Order order;
  PeerId new_id;
};

Recovery PlanRecovery(const RecoveryView& view);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_RECOVERY_RECOVERY_PLAN_H_
