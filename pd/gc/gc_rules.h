// The rules of garbage collection's safe points (public protocol, pdpb GC calls).
//
// The transaction safe point is the oldest snapshot that transactions may still read; it moves
// first. The GC safe point follows behind it and is what stores collect by. Barriers hold the
// transaction safe point back until they are deleted or expire. Neither point ever goes back.
// All keyspaces share one pair, but the barriers of users and readers hold back single keyspaces.
//
// Pure functions: time comes in as `now_ms`, the proposing leader's wall clock.
#ifndef FLOTILLA_PD_GC_GC_RULES_H_
#define FLOTILLA_PD_GC_GC_RULES_H_

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/gc_point.h"
#include "flotilla/pd_meta.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::pd {

// Of one owner (FairShares).
inline constexpr size_t kMaxGcBarriers = 1000;
inline constexpr size_t kMaxGcBarrierIdBytes = 256;
// Beyond so many, all keys are held back: each log entry of a store's GC lists these keyspaces.
inline constexpr size_t kMaxHeldKeyspaces = 256;
// How far beyond PD's newest timestamp a safe point or barrier may lie: room for callers that
// compute it from a clock of their own. A safe point that lies in the future cannot be taken back.
inline constexpr int64_t kMaxSafePointLeadMs = 60'000;

// InvalidArgument: `timestamp` lies more than kMaxSafePointLeadMs beyond `newest_ms`.
absl::Status CheckNotAhead(uint64_t timestamp, int64_t newest_ms);

// InvalidArgument, with the entry: the configuration of a keyspace asks for safe points of its own.
absl::Status CheckSharesSafePoints(const google::protobuf::Map<std::string, std::string>& config);

inline GcPoint TxnPointOf(const meta::v1::GcState& state) {
  return {state.txn_safe_point(), state.holds()};
}
// The highest transaction safe point of these keyspaces, or of all keys if there are none.
uint64_t TxnPointIn(const meta::v1::GcState& state, std::span<const uint32_t> keyspaces);

// The id under which a barrier of `owner` is stored, and the name by which its owner knows one.
std::string PrivateBarrierId(const std::string& name, const std::string& owner);
std::string OwnNameOf(const meta::v1::GcBarrier& barrier);

bool IsBarrierExpired(const meta::v1::GcBarrier& barrier, int64_t now_ms);
// Of the active barriers that hold back all keys. Null: there is none.
const meta::v1::GcBarrier* LowestBarrier(const std::vector<meta::v1::GcBarrier>& barriers,
                                         int64_t now_ms);

// Moves `state` towards `target`, as far as the barriers allow. FailedPrecondition: the target lies
// behind.
absl::StatusOr<meta::v1::SafePointResult> AdvanceTxnSafePoint(
    meta::v1::GcState& state, const std::vector<meta::v1::GcBarrier>& barriers,
    const GcPoint& target, int64_t now_ms);

// FailedPrecondition: the target lies behind, or beyond the transaction safe point.
absl::StatusOr<meta::v1::SafePointResult> AdvanceGcSafePoint(meta::v1::GcState& state,
                                                             uint64_t target);

// Moves both points towards `target`, as far as the barriers allow; a target that lies behind
// changes nothing.
meta::v1::SafePointResult AdvanceBothSafePoints(meta::v1::GcState& state,
                                                const std::vector<meta::v1::GcBarrier>& barriers,
                                                uint64_t target, int64_t now_ms);

// FailedPrecondition: what the barrier is to protect may be collected already. InvalidArgument: no
// id, or too long. `before` is the active barrier that it replaces, or null.
absl::Status CheckBarrier(const meta::v1::GcState& state, const meta::v1::GcBarrier& barrier,
                          const meta::v1::GcBarrier* before = nullptr);

// Seconds until the barrier expires, as the protocol counts: rounded up, the largest number for
// never.
int64_t BarrierTtlSeconds(const meta::v1::GcBarrier& barrier, int64_t now_ms);
void DescribeBarrier(const meta::v1::GcBarrier& barrier, int64_t now_ms, pdpb::GCBarrierInfo* info);
// The time at which a barrier with this TTL expires; 0 for never.
int64_t BarrierExpiryMs(int64_t ttl_seconds, int64_t now_ms);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_GC_GC_RULES_H_
