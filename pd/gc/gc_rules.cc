#include "pd/gc/gc_rules.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "pd/tso/timestamp.h"

namespace flotilla::pd {
namespace {

constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

// Raises the point to `wanted`, apart from the keyspaces that it or the barriers hold back.
void RaiseTxnPoint(meta::v1::GcState& state, const std::vector<meta::v1::GcBarrier>& barriers,
                   GcPoint wanted, int64_t now_ms) {
  for (const meta::v1::GcBarrier& barrier : barriers) {
    if (IsBarrierExpired(barrier, now_ms)) continue;
    for (const uint32_t keyspace : barrier.keyspaces()) wanted.Hold(keyspace, barrier.barrier_ts());
  }
  wanted.Raise(TxnPointOf(state));
  wanted.Save(state.mutable_holds());
  if (wanted.held().size() > kMaxHeldKeyspaces) {
    std::vector<uint64_t> points;
    points.reserve(wanted.held().size());
    for (const auto& [keyspace, timestamp] : wanted.held()) points.push_back(timestamp);
    std::ranges::sort(points);
    // This is not below the former point, which had no more than the limit below it.
    wanted = GcPoint(points[kMaxHeldKeyspaces], state.holds());
    wanted.Save(state.mutable_holds());
  }
  state.set_txn_safe_point(wanted.highest());
}

}  // namespace

absl::Status CheckNotAhead(uint64_t timestamp, int64_t newest_ms) {
  const auto physical_ms = static_cast<int64_t>(timestamp >> kLogicalBits);
  if (physical_ms <= newest_ms + kMaxSafePointLeadMs) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "timestamp ", timestamp, " lies ", (physical_ms - newest_ms) / 1000,
      " s in the future, at most ", kMaxSafePointLeadMs / 1000, " s are accepted for safe points"));
}

absl::Status CheckSharesSafePoints(const google::protobuf::Map<std::string, std::string>& config) {
  // The second entry is how the older calls, such as UpdateGCSafePointV2, are switched on.
  for (const auto& [name, value] :
       {std::pair{"gc_management_type", "keyspace_level"}, std::pair{"safe_point_version", "v2"}}) {
    const auto entry = config.find(std::string(name));
    if (entry == config.end() || !absl::EqualsIgnoreCase(entry->second, value)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        name, "=", value, " is not supported, because all keyspaces share one GC safe point"));
  }
  return absl::OkStatus();
}

uint64_t TxnPointIn(const meta::v1::GcState& state, std::span<const uint32_t> keyspaces) {
  const GcPoint point = TxnPointOf(state);
  uint64_t highest = keyspaces.empty() ? point.highest() : 0;
  for (const uint32_t keyspace : keyspaces) highest = std::max(highest, point.Of(keyspace));
  return highest;
}

std::string PrivateBarrierId(const std::string& name, const std::string& owner) {
  return absl::StrCat(name, "~", owner);
}

std::string OwnNameOf(const meta::v1::GcBarrier& barrier) {
  const std::string& id = barrier.barrier_id();
  return barrier.is_private() ? id.substr(0, id.size() - barrier.owner().size() - 1) : id;
}

bool IsBarrierExpired(const meta::v1::GcBarrier& barrier, int64_t now_ms) {
  return barrier.expires_at_ms() != 0 && barrier.expires_at_ms() <= now_ms;
}

const meta::v1::GcBarrier* LowestBarrier(const std::vector<meta::v1::GcBarrier>& barriers,
                                         int64_t now_ms) {
  const meta::v1::GcBarrier* lowest = nullptr;
  for (const meta::v1::GcBarrier& barrier : barriers) {
    if (IsBarrierExpired(barrier, now_ms) || !barrier.keyspaces().empty()) continue;
    if (lowest == nullptr || barrier.barrier_ts() < lowest->barrier_ts()) lowest = &barrier;
  }
  return lowest;
}

absl::StatusOr<meta::v1::SafePointResult> AdvanceTxnSafePoint(
    meta::v1::GcState& state, const std::vector<meta::v1::GcBarrier>& barriers,
    const GcPoint& target, int64_t now_ms) {
  const uint64_t old_value = state.txn_safe_point();
  if (target.highest() < old_value) {
    return absl::FailedPreconditionError(absl::StrCat("transaction safe point cannot go back from ",
                                                      old_value, " to ", target.highest()));
  }
  meta::v1::SafePointResult result;
  result.set_old_value(old_value);
  uint64_t new_value = target.highest();
  const meta::v1::GcBarrier* lowest = LowestBarrier(barriers, now_ms);
  if (lowest != nullptr && lowest->barrier_ts() < new_value) {
    // A barrier is never set below the point, but what was set before stays where it is.
    new_value = std::max(old_value, lowest->barrier_ts());
    result.set_blocker(absl::StrCat("GC barrier \"", lowest->barrier_id(), "\" at ",
                                    lowest->barrier_ts(),
                                    lowest->caller().empty() ? "" : ", set by ", lowest->caller()));
  }
  if (new_value > old_value) {
    GcPoint wanted(new_value);
    for (const auto& [keyspace, timestamp] : target.held()) wanted.Hold(keyspace, timestamp);
    RaiseTxnPoint(state, barriers, std::move(wanted), now_ms);
  }
  result.set_new_value(state.txn_safe_point());
  return result;
}

absl::StatusOr<meta::v1::SafePointResult> AdvanceGcSafePoint(meta::v1::GcState& state,
                                                             uint64_t target) {
  const uint64_t old_value = state.gc_safe_point();
  if (target < old_value) {
    return absl::FailedPreconditionError(
        absl::StrCat("GC safe point cannot go back from ", old_value, " to ", target));
  }
  if (target > state.txn_safe_point()) {
    return absl::FailedPreconditionError(absl::StrCat("GC safe point ", target,
                                                      " would pass the transaction safe point ",
                                                      state.txn_safe_point()));
  }
  meta::v1::SafePointResult result;
  result.set_old_value(old_value);
  result.set_new_value(target);
  state.set_gc_safe_point(target);
  return result;
}

meta::v1::SafePointResult AdvanceBothSafePoints(meta::v1::GcState& state,
                                                const std::vector<meta::v1::GcBarrier>& barriers,
                                                uint64_t target, int64_t now_ms) {
  meta::v1::SafePointResult result;
  result.set_old_value(state.gc_safe_point());
  if (target > state.txn_safe_point()) {
    const auto moved = AdvanceTxnSafePoint(state, barriers, target, now_ms);
    CHECK_OK(moved.status());
    result.set_blocker(moved->blocker());
  }
  state.set_gc_safe_point(
      std::max(state.gc_safe_point(), std::min(target, state.txn_safe_point())));
  result.set_new_value(state.gc_safe_point());
  return result;
}

absl::Status CheckBarrier(const meta::v1::GcState& state, const meta::v1::GcBarrier& barrier,
                          const meta::v1::GcBarrier* before) {
  const std::string name = OwnNameOf(barrier);
  if (name.empty() || name.size() > kMaxGcBarrierIdBytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "GC barrier id of ", name.size(), " bytes, should be 1 to ", kMaxGcBarrierIdBytes));
  }
  // A feed that is behind must be able to advance after its user was granted another keyspace.
  const bool advances = before != nullptr && before->barrier_ts() <= barrier.barrier_ts() &&
                        (barrier.is_private() || !barrier.keyspaces().empty());
  const std::vector<uint32_t> keyspaces(barrier.keyspaces().begin(), barrier.keyspaces().end());
  const uint64_t point = TxnPointIn(state, keyspaces);
  if (barrier.barrier_ts() < point && !advances) {
    return absl::FailedPreconditionError(
        absl::StrCat("GC barrier \"", name, "\" at ", barrier.barrier_ts(),
                     " is below the transaction safe point ", point));
  }
  return absl::OkStatus();
}

int64_t BarrierTtlSeconds(const meta::v1::GcBarrier& barrier, int64_t now_ms) {
  if (barrier.expires_at_ms() == 0) return kNever;
  return std::max<int64_t>(0, (barrier.expires_at_ms() - now_ms + 999) / 1000);
}

void DescribeBarrier(const meta::v1::GcBarrier& barrier, int64_t now_ms,
                     pdpb::GCBarrierInfo* info) {
  info->set_barrier_id(barrier.barrier_id());
  info->set_barrier_ts(barrier.barrier_ts());
  info->set_ttl_seconds(BarrierTtlSeconds(barrier, now_ms));
}

int64_t BarrierExpiryMs(int64_t ttl_seconds, int64_t now_ms) {
  if (ttl_seconds >= (kNever - now_ms) / 1000) return 0;
  return now_ms + ttl_seconds * 1000;
}

}  // namespace flotilla::pd
