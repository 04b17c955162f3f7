// The real parts between a store's transport and its Raft groups, for tests that bring the groups.
#ifndef FLOTILLA_TESTS_STORE_REQUEST_PARTS_H_
#define FLOTILLA_TESTS_STORE_REQUEST_PARTS_H_

#include <memory>
#include <string_view>
#include <utility>

#include "store/kv/history_writer.h"
#include "store/kv/kv_api.h"
#include "store/service/entrance.h"

namespace flotilla::store {

// Issues timestamps of its clock's wall time, at once.
class TimestampPd final : public pdclient::PdClient {
 public:
  explicit TimestampPd(const env::Clock* clock) : clock_(clock) {}

  txn::Timestamp Now() const {
    return static_cast<uint64_t>(clock_->WallMillis()) << pdclient::kTimestampLogicalBits;
  }
  void GetTimestamps(uint32_t, pdclient::Callback<pdclient::Timestamp> done) override {
    ++calls;
    if (is_down) return std::move(done)(absl::UnavailableError("PD is down"));
    std::move(done)(Now());
  }
  ClusterId cluster_id() const override { return ClusterId(77); }
  void SendRegionHeartbeat(pdpb::RegionHeartbeatRequest) override {}
  void SetHeartbeatListener(pdclient::HeartbeatListener*) override {}
  void Call(std::string_view, std::unique_ptr<Message>, std::unique_ptr<Message>,
            absl::AnyInvocable<void(absl::Status, std::unique_ptr<Message>) &&> done) override {
    std::move(done)(absl::UnimplementedError("only timestamps"), nullptr);
  }

  int calls = 0;
  bool is_down = false;

 private:
  const env::Clock* const clock_;
};

struct RequestParts {
  // `on` lacks only the queue of writes, the tables and the history.
  RequestParts(const KvDependencies& on, multiraft::Replicator* groups, const KvLimits& limits = {},
               uint64_t min_table_bytes = TableMaker::kMinBytes)
      : tenants({}, on.clock, &metrics),
        limiter({.min_bytes = kMiB, .max_bytes = kMiB}, on.clock, &metrics),
        writes(&limiter, &sharing, groups, &gates, on.clock),
        tables({on.engine, on.codec, on.executor, &metrics, limits.max_entry_bytes},
               min_table_bytes),
        pd(on.clock),
        guard(&pd, on.clock),
        scheduler(Completed(on, nullptr), limits, &guard, &metrics),
        history(Completed(on, nullptr), {&scheduler, limits.max_entry_bytes}),
        dependencies(Completed(on, &history)),
        kv(dependencies, limits),
        entrance({on.codec, on.clock, &metrics, on.in_flight, &gates, &sharing, &tenants, &writes,
                  /*users=*/nullptr, [this] { return kv.NextHealthFeedback(); },
                  limits.max_entry_bytes}) {
    kv.AddMethods(entrance.methods());
  }

  KvDependencies Completed(KvDependencies on, HistoryWrites* with_history) {
    on.writes = &writes;
    on.tables = &tables;
    on.history = with_history;
    return on;
  }

  metrics::Registry metrics;
  env::BatchGates gates;
  Sharing sharing{std::chrono::milliseconds(2)};
  Tenants tenants;
  WriteLimiter limiter;
  WriteQueue writes;
  TableMaker tables;
  TimestampPd pd;
  ReadGuard guard;
  TxnScheduler scheduler;
  HistoryWriter history;
  const KvDependencies dependencies;
  KvApi kv;
  Entrance entrance;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_REQUEST_PARTS_H_
