// The entrance of a store and its queues, for tests that bring their own handlers.
#ifndef FLOTILLA_TESTS_STORE_SERVICE_TEST_ENTRANCE_H_
#define FLOTILLA_TESTS_STORE_SERVICE_TEST_ENTRANCE_H_

#include "store/kv/kv_api.h"
#include "store/service/entrance.h"

namespace flotilla::store {

struct TestEntrance {
  TestEntrance(const KeyCodec* codec, multiraft::Replicator* groups, const env::Clock* clock,
               const rpc::InFlightLimits& limits = {.requests = 4096, .bytes = 1 << 20})
      : in_flight(limits, &metrics),
        tenants(limits, clock, &metrics),
        limiter({.min_bytes = kMiB, .max_bytes = kMiB}, clock, &metrics),
        writes(&limiter, &sharing, groups, &gates, clock),
        readers(clock, &safe_points),
        entrance({codec, clock, &metrics, &in_flight, &gates, &sharing, &tenants, &writes, &readers,
                  nullptr, [this] { return kv->NextHealthFeedback(); },
                  KvLimits().max_entry_bytes}) {}

  Entrance& With(KvApi* raw, auto*... others) {
    kv = raw;
    raw->AddMethods(entrance.methods());
    (others->AddMethods(entrance.methods()), ...);
    return entrance;
  }

  metrics::Registry metrics;
  env::BatchGates gates;
  Sharing sharing{std::chrono::milliseconds(2)};
  SafePoints safe_points;
  rpc::InFlight in_flight;
  Tenants tenants;
  WriteLimiter limiter;
  WriteQueue writes;
  SnapshotReaders readers;
  KvApi* kv = nullptr;
  Entrance entrance;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_SERVICE_TEST_ENTRANCE_H_
