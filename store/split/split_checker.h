// The stage that measures regions which grew and finds keys at which they should be split.
//
// Thread: its own. Check is thread-safe. Place: RegionPeer (leader, by growth) or PD's instruction
// -> SplitChecker -> RegionSplitter -> operation/split.
#ifndef FLOTILLA_STORE_SPLIT_SPLIT_CHECKER_H_
#define FLOTILLA_STORE_SPLIT_SPLIT_CHECKER_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/tunable.h"
#include "common/config/live_store_options.h"
#include "common/engine/kv_engine.h"
#include "common/env/inbox.h"
#include "store/range/paced_stage.h"
#include "store/range/region_snapshot.h"
#include "store/split/key_groups.h"
#include "store/split/region_splitter.h"

namespace flotilla::store {

struct SplitLimits {
  // A region is cut into pieces of this size, or with so many keys, whichever comes first ...
  Tunable<uint64_t> region_bytes = config::LiveStoreOptions().split_bytes;
  Tunable<uint64_t> region_keys = config::LiveStoreOptions().split_keys;
  // ... once it is larger by this factor, so that pieces are not split again at once.
  static constexpr double kSlack = 1.5;
  // A region is measured again after this much was written to it.
  static uint64_t StepOf(uint64_t limit) { return std::max<uint64_t>(1, limit / 8); }
};

struct RegionMeasure {
  uint64_t bytes = 0;
  uint64_t keys = 0;                    // Each version of a transactional key counts.
  uint64_t live_keys = 0;               // Each key counts once, unless it is deleted.
  std::vector<std::string> split_keys;  // Empty: small enough.
};

// Counts the keys of a region in all data column families. No split key lies between the records of
// one key or inside a known group.
class RegionMeasurer final : public RangeJob {
 public:
  // `force`: a region that is small enough gets the split key next to its middle, if there is one.
  RegionMeasurer(RegionSnapshot snapshot, const KeyGroups* groups, const SplitLimits& limits,
                 bool force);

  absl::Status Step(engine::Budget& budget) override;
  // It is complete when Step has returned OK.
  const RegionMeasure& measure() const { return measure_; }

 private:
  struct Family {
    engine::Cursor cursor;
    const engine::Cursor::Record* record = nullptr;
  };

  // Starts a reading of the region from its first key.
  absl::Status Rewind();
  // Reads all records of the next key. False: there is none.
  absl::StatusOr<bool> NextKey(engine::Budget& budget);
  // Whether the key whose records come next has a value.
  bool IsLive() const;
  // The split key between the last two keys; empty: they are of one group, or there is only one.
  std::string Boundary() const;
  absl::Status Measure(engine::Budget& budget);
  absl::Status FindMiddle(engine::Budget& budget);

  const RegionSnapshot snapshot_;
  const KeyGroups* const groups_;
  const SplitLimits limits_;
  const bool force_;
  enum class Phase : uint8_t { kNew, kMeasuring, kFindingMiddle } phase_ = Phase::kNew;
  std::deque<Family> families_;
  std::string previous_key_;
  std::string key_;
  RegionMeasure of_key_;
  // The keys since the last split key, or in the second reading all so far.
  RegionMeasure piece_;
  RegionMeasure measure_;
};

class SplitChecker final : public PacedStage {
 public:
  // Regions that may wait; more are forgotten until they grow again.
  static constexpr size_t kMaxWaiting = 1 << 16;
  // New regions of one split. What is left is looked at again when they are there.
  static constexpr size_t kMaxNewRegions = 10;

  // Splits must keep up with writes. A key costs its size and kRecordCost.
  static constexpr uint64_t kMinBytesPerSecond = 128 << 20;
  static constexpr uint64_t kMaxBytesPerSecond = 1 << 30;
  static constexpr uint64_t kRecordCost = 64;

  // All must outlive the checker.
  SplitChecker(const engine::KvEngine* engine, const Background& background,
               const KeyGroups* groups, RegionSplitter* splitter, const SplitLimits& limits);
  ~SplitChecker() override;

  // `force`: split in the middle even if the region is small.
  void Check(RegionViewPtr view, bool force = false);

 private:
  struct Request {
    RegionViewPtr view;
    bool force = false;
  };

  // The regions that are being split, by what this asked for: from the request until its outcome.
  // Each with the last check that came meanwhile, which is made afterwards: one split of a region
  // at a time. Thread-safe; outlives the checker for callbacks that still come.
  class UnderWay;

  void TakeRequests() override;
  bool BeginJob(env::Instant now) override;
  absl::Status Step(engine::Budget& budget) override;
  void EndJob(const absl::Status& status) override;

  const engine::KvEngine* const engine_;
  const KeyGroups* const groups_;
  RegionSplitter* const splitter_;
  const SplitLimits limits_;
  const std::shared_ptr<UnderWay> under_way_;
  env::Inbox<Request> inbox_;
  // A region that grows faster than it is measured waits only once.
  std::deque<RegionId> order_;
  std::map<RegionId, Request> waiting_;
  Request running_;
  // Its PeerTraffic::bytes_written before the snapshot was taken.
  uint64_t written_ = 0;
  std::optional<RegionMeasurer> measurer_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SPLIT_SPLIT_CHECKER_H_
