#include "pd/leader/gc_status.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "pd/gc/gc_rules.h"
#include "pd/meta/meta_commands.h"

namespace flotilla::pd {
namespace {

bool MayComeBack(const StoreInfo& store) {
  return !store.IsTombstone() && !store.meta.physically_destroyed();
}

void DescribeGcBarriers(const MetaReader& reader, int64_t now_ms,
                        gc::v1::GetStatusResponse& status) {
  std::vector<meta::v1::GcBarrier> barriers = AllBarriers(reader);
  std::stable_sort(barriers.begin(), barriers.end(),
                   [](const auto& a, const auto& b) { return a.barrier_ts() < b.barrier_ts(); });
  for (const meta::v1::GcBarrier& barrier : barriers) {
    if (IsBarrierExpired(barrier, now_ms)) continue;
    DescribeBarrier(barrier, now_ms, status.add_barriers());
    if (barrier.caller().empty()) continue;
    (*status.mutable_barrier_callers())[barrier.barrier_id()] = barrier.caller();
  }
}

}  // namespace

uint64_t TimestampAgo(const LeaderState& state, env::Duration age) {
  return state.timestamps.Ago(age, state.tso->PhysicalNow());
}

int64_t AgeMillis(const LeaderState& state, uint64_t timestamp) {
  return state.timestamps.AgeMillis(timestamp, state.tso->PhysicalNow());
}

std::optional<env::Duration> ReadersDelay(const LeaderState& state, const GcConfig& config) {
  if (config.reader_limit == env::Duration(0)) return env::Duration(0);
  std::vector<StoreId> stores;
  for (const StoreInfo& store : state.cluster.Stores()) {
    if (MayComeBack(store)) stores.emplace_back(store.meta.id());
  }
  return state.gc_readers.Delay(stores);
}

GcTarget FindGcTarget(const LeaderState& state, const GcConfig& config, env::Duration retention) {
  const uint64_t unhindered = TimestampAgo(state, retention);
  if (config.reader_limit == env::Duration(0)) return {unhindered};
  // A reader beyond the limit may hide younger ones of its store, so the target stays at the limit.
  const uint64_t limit = TimestampAgo(state, retention + config.reader_limit);
  GcTarget target{unhindered};
  // The one without a keyspace comes first.
  for (const auto& [keyspace, reader] : state.gc_readers.Oldest(retention)) {
    if (reader.timestamp() >= unhindered) continue;
    const uint64_t held = std::max(reader.timestamp(), limit);
    if (keyspace.has_value()) {
      target.point.Hold(*keyspace, held);
    } else {
      target.point = held;
    }
    if (!target.reader.has_value() || reader.timestamp() < target.reader->timestamp()) {
      target.reader = reader;
    }
  }
  return target;
}

int64_t YieldMillis(const LeaderState& state, const GcConfig& config,
                    const meta::v1::GcApplication& application) {
  // With about the same retention, automatic GC would overtake the application's rounds.
  const bool keeps_as_much = application.retention_ms() >= env::Millis(config.retention) / 10 * 9;
  if (application.called_at() == 0 || !keeps_as_much) return 0;
  return std::max<int64_t>(
      0, env::Millis(config.application_timeout) - AgeMillis(state, application.called_at()));
}

void DescribeGc(const LeaderState& state, const MetaReader& reader, const env::Clock& clock,
                gc::v1::GetStatusResponse& status) {
  const GcConfig config = state.directives.Get()->config.gc;
  const meta::v1::GcState points = MustRead(reader.Gc());
  status.set_now(TimestampAgo(state, env::Duration(0)));
  status.set_clock_lead_ms(state.tso->PhysicalNow() - clock.WallMillis());
  status.set_automatic(config.automatic);
  status.set_retention_ms(static_cast<uint64_t>(env::Millis(config.retention)));
  status.set_reader_limit_ms(static_cast<uint64_t>(env::Millis(config.reader_limit)));
  status.set_supported(true);
  state.gc.Describe(points, status);
  status.set_tidb_since_ms(points.tidb_since_ms());
  if (points.tidb_since_ms() != 0) status.set_tidb_servers(CountTidbServers(reader));
  DescribeGcBarriers(reader, clock.WallMillis(), status);
  GcTarget target = FindGcTarget(state, config, config.retention);
  if (target.reader.has_value() && target.reader->timestamp() >= TxnPointOf(points).Lowest()) {
    *status.mutable_reader() = *std::move(target.reader);
  }
  if (const meta::v1::GcApplication& last = points.application(); last.called_at() != 0) {
    gc::v1::GetStatusResponse::Application& application = *status.mutable_application();
    application.set_retention_ms(static_cast<uint64_t>(last.retention_ms()));
    application.set_silent_ms(static_cast<uint64_t>(AgeMillis(state, last.called_at())));
    application.set_caller(last.caller());
    if (config.automatic && points.tidb_since_ms() == 0) {
      application.set_yields_for_ms(static_cast<uint64_t>(YieldMillis(state, config, last)));
    }
  }
  for (const StoreInfo& store : state.cluster.Stores()) {
    if (MayComeBack(store) && store.IsDisconnected(clock.Now())) {
      status.add_silent_stores(store.meta.id());
    }
  }
}

}  // namespace flotilla::pd
