// The transactional handlers on a DirectRegion.
#ifndef FLOTILLA_TESTS_STORE_KV_DIRECT_TXNS_H_
#define FLOTILLA_TESTS_STORE_KV_DIRECT_TXNS_H_

#include <utility>

#include "store/kv/txn_api.h"
#include "tests/store/kv/direct_region.h"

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
  ClusterId cluster_id() const override { return ClusterId(DirectRegion::kCluster); }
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

struct DirectTxns {
  explicit DirectTxns(DirectRegion* on)
      : region(on),
        pd(&on->clock),
        tables({&on->engine, on->codec.get(), &version, &on->executor, &on->metrics,
                on->limits.max_entry_bytes},
               /*min_bytes=*/100'000),
        guard(&pd, &on->clock),
        scheduler(WithTables(on->dependencies), on->limits, &guard, &on->metrics),
        reader(on->dependencies, on->limits,
               {&guard, &scheduler, &safe_points, [](const RegionView&) { return uint64_t{0}; },
                [](const TxnRead&, rpc::Done done) { std::move(done)(errors::StaleCommand()); }}),
        api(on->dependencies, on->limits,
            {&reader, &scheduler, &version, &safe_points, &on->metrics,
             [](const KeyRange&) { return uint64_t{0}; }}) {
    on->published->ready_term = on->published->term.load();
  }

  KvDependencies WithTables(KvDependencies dependencies) const {
    dependencies.tables = &tables;
    return dependencies;
  }
  // Lets time pass until all waits are over.
  void Drain() {
    for (int i = 0; i < 8; ++i) {
      scheduler.RunOnce();
      if (!scheduler.next_deadline().has_value()) continue;
      region->clock.Advance(TxnApi::kMaxLockWait);
      region->published->lease.Extend(Term(6), region->clock.Now() + std::chrono::seconds(1));
    }
  }

  DirectRegion* const region;
  TimestampPd pd;
  ClusterVersion version{kRelease0_2};
  SafePoints safe_points;
  TableMaker tables;
  ReadGuard guard;
  TxnScheduler scheduler;
  TxnReader reader;
  TxnApi api;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_KV_DIRECT_TXNS_H_
