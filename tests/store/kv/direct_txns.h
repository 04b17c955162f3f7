// The transactional handlers on a DirectRegion.
#ifndef FLOTILLA_TESTS_STORE_KV_DIRECT_TXNS_H_
#define FLOTILLA_TESTS_STORE_KV_DIRECT_TXNS_H_

#include <utility>

#include "store/kv/txn_api.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {

struct DirectTxns {
  explicit DirectTxns(DirectRegion* on)
      : region(on),
        pd(on->parts->pd),
        guard(on->parts->guard),
        scheduler(on->parts->scheduler),
        readers(&on->clock, &safe_points),
        reader(on->dependencies, on->limits,
               {&guard, &scheduler, &safe_points, [](const RegionView&) { return uint64_t{0}; },
                [](const TxnRead&, rpc::Done done) { std::move(done)(errors::StaleCommand()); },
                &readers}),
        api(on->dependencies, on->limits,
            {&reader, &scheduler, &safe_points, &on->metrics,
             [](const KeyRange&) { return uint64_t{0}; },
             [](const auto&, rpc::Done done) { std::move(done)(absl::OkStatus()); }}) {
    on->published->ready_term = on->published->term.load();
    api.AddMethods(on->parts->entrance.methods());
  }
  // What still waits there refers to the handlers.
  ~DirectTxns() { scheduler.Stop(); }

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
  TimestampPd& pd;
  ReadGuard& guard;
  TxnScheduler& scheduler;
  SafePoints safe_points;
  SnapshotReaders readers;
  TxnReader reader;
  TxnApi api;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_KV_DIRECT_TXNS_H_
