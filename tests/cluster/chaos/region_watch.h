// Looks at PD's regions while they are split, merged and moved: no two of them overlap, epochs only
// grow, and what no region covers for a moment is reported by one soon.
#ifndef FLOTILLA_TESTS_CLUSTER_CHAOS_REGION_WATCH_H_
#define FLOTILLA_TESTS_CLUSTER_CHAOS_REGION_WATCH_H_

#include <cstdint>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "client/sdk/admin.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "tests/support/violations.h"

namespace flotilla::chaos {

// What was seen so far, held against what is seen now. Not thread-safe.
class RegionLedger {
 public:
  // Beyond this a hole is an anomaly. A leader that is cut off from PD cannot report its region.
  static constexpr env::Duration kLongestHole = std::chrono::seconds(60);

  explicit RegionLedger(testing::Violations* violations) : violations_(violations) {}

  // `regions`: all of them, in key order, as they were at one moment.
  void See(env::Instant now, const std::vector<metapb::Region>& regions);
  // Another leader of PD answers, who may not have heard of the latest changes.
  void Forget();

  uint64_t looks() const { return looks_; }

 private:
  struct Epoch {
    uint64_t conf_ver = 0;
    uint64_t version = 0;
  };

  void CheckTiling(env::Instant now, const std::vector<metapb::Region>& regions);
  void CheckEpochs(const std::vector<metapb::Region>& regions);
  void CheckVersions(const std::vector<metapb::Region>& regions);

  testing::Violations* const violations_;
  uint64_t looks_ = 0;
  // By the key where they begin: since when.
  std::map<std::string, env::Instant> holes_;
  std::map<uint64_t, Epoch> epochs_;
  // The highest version that was seen of each key: from this one on, up to the next entry.
  std::map<std::string, uint64_t> versions_;
};

// Keeps a ledger, with a look every quarter of a second, on a thread of its own.
class RegionWatch {
 public:
  // `admin` must outlive it.
  explicit RegionWatch(client::Admin* admin);
  ~RegionWatch() { Stop(); }
  RegionWatch(const RegionWatch&) = delete;
  RegionWatch& operator=(const RegionWatch&) = delete;

  // Idempotent.
  void Stop();
  // REQUIRES: stopped.
  uint64_t looks() const { return ledger_.looks(); }
  const std::vector<std::string>& violations() const { return violations_.all(); }

 private:
  void Live();
  void Look();
  // 0: nobody knows.
  uint64_t PdLeader();

  client::Admin* const admin_;
  const env::SystemClock clock_;
  // Of the thread while it runs.
  testing::Violations violations_;
  RegionLedger ledger_{&violations_};
  uint64_t pd_leader_ = 0;
  Mutex mutex_;
  CondVar changed_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_TESTS_CLUSTER_CHAOS_REGION_WATCH_H_
