// The stage that deletes old versions and rollback marks in the regions that this store leads, up
// to SafePoints::gc_point(). That is 0 until the cluster version allows the log entries
// (operation/collect.h).
//
// A pass sweeps the regions that are due, those with most garbage first. A sweep reads a region
// piece by piece without latches; where it finds garbage, it looks again under the latches of those
// keys and proposes the deletions. Then it counts the records that a later safe point will make
// garbage. These and the keys written since are the region's estimated garbage: with none, the
// region is not read again, and with little, only once in kLongestPause.
//
// One region at a time. Thread: its own; the accessors are thread-safe.
#ifndef FLOTILLA_STORE_GC_COLLECTOR_H_
#define FLOTILLA_STORE_GC_COLLECTOR_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "common/multiraft/proposal.h"
#include "store/format/key_codec.h"
#include "store/format/safe_points.h"
#include "store/range/paced_stage.h"
#include "store/region/leader_watch.h"
#include "store/region/region_index.h"
#include "store/txn/commands.h"

namespace flotilla::store {

class GarbageCollector final : public PacedStage {
 public:
  // Between two passes at one safe point, for new leaders and failed sweeps.
  static constexpr env::Duration kPassInterval = std::chrono::seconds(10);
  // A region is worth a sweep when one in so many of its records is estimated to be garbage.
  static constexpr uint64_t kWorthShare = 16;
  static constexpr env::Duration kLongestPause = std::chrono::hours(1);
  // Also bounds the latches that clients may have to wait for.
  static constexpr uint64_t kPieceRecords = 512;
  // Searches read no long values, so their cost depends on the number of records.
  static constexpr uint64_t kMinRecordsPerSecond = 100'000;
  static constexpr uint64_t kMaxRecordsPerSecond = 200'000;

  using Decide = absl::AnyInvocable<absl::StatusOr<std::string>()>;
  using Done = absl::AnyInvocable<void(absl::Status) &&>;

  // All must outlive the stage.
  struct Parts {
    const RegionIndex* index = nullptr;
    engine::KvEngine* engine = nullptr;
    const KeyCodec* codec = nullptr;
    Background background;
    const SafePoints* safe_points = nullptr;
    uint64_t max_entry_bytes = UINT64_MAX;
    // As TxnScheduler::RunInternal.
    std::function<void(RegionViewPtr, std::vector<std::string> keys, Decide, Done)> run_latched;
    // Null: a hibernated region notices only at its next report that it has shrunk.
    multiraft::Replicator* replicator = nullptr;
  };
  explicit GarbageCollector(Parts parts);
  ~GarbageCollector() override;

  // The safe point of the last pass in which no sweep failed.
  uint64_t collected() const { return collected_.load(); }
  uint64_t regions_waiting() const;

 private:
  struct Metrics;
  // What is known of a region that is led here. It holds until its range or its peer changes.
  struct Known {
    std::weak_ptr<PublishedPeer> peer;
    uint64_t generation = 0;
    // Keys written as of the last two passes. They are counted before they are visible, so a sweep
    // answers only for the earlier number.
    uint64_t written = 0;
    uint64_t written_before = 0;
    // These describe the last sweep; `point` is 0 if there was none.
    uint64_t point = 0;
    uint64_t written_at_sweep = 0;
    uint64_t left = 0;
    env::Instant swept_at{};

    uint64_t garbage() const { return left + (written - written_at_sweep); }
  };
  struct Sweep {
    RegionViewPtr view;
    // The keys with versions that have not been read.
    std::deque<KeyRange> ranges;
    // The second reading, which counts what is left.
    bool is_counting = false;
    uint64_t deleted = 0;
    uint64_t left = 0;
  };
  // What the search under latches has deleted of a piece.
  struct Outcome {
    uint64_t records = 0;
    uint64_t bytes = 0;
    std::optional<std::string> resume;
  };

  bool BeginJob(env::Instant now) override;
  absl::Status Step(engine::Budget& budget) override;
  void EndJob(const absl::Status& status) override;
  std::optional<env::Instant> next_search() const override;

  void BeginPass(env::Instant now);
  // 0: the region is not due.
  uint64_t Priority(const RegionView& view, const Known& known, env::Instant now) const;
  void Propose(txn::Garbage candidates);
  void OnProposed(const Outcome& outcome);
  void MoveOn(const std::optional<std::string>& resume);

  const Parts parts_;
  const std::unique_ptr<Metrics> metrics_;
  DeletionFlusher flusher_;
  LeaderWatch leaders_{parts_.index, LeaderWatch::Interest::kViewsAndWrites};
  absl::btree_map<RegionId, Known> known_;

  // These describe the present or the last pass.
  GcPoint point_;
  bool has_failed_ = false;
  std::vector<RegionViewPtr> due_;  // The next one last.
  std::optional<Sweep> sweep_;
  env::Instant next_pass_{};
  std::atomic<uint64_t> collected_{0};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_GC_COLLECTOR_H_
