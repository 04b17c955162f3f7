// The stage that finds expired keys in the regions that this store leads, and has them removed.
//
// A sweep reads a region piece by piece. Where an eighth of a piece has expired it proposes to
// remove that (operation/remove_expired.h); less would cost more than it gives back. It also
// estimates when the next piece will be worth it, so that a region is read again then, or when many
// new values that expire have been written, and not at all if it has none. A region without such an
// estimate is read once.
//
// Time is the earlier one of the store's wall clock and PD's timestamps: a store whose clock is far
// ahead must not remove what others still serve. Without PD nothing is removed.
//
// One region at a time. Thread: its own.
#ifndef FLOTILLA_STORE_EXPIRY_EXPIRY_SWEEPER_H_
#define FLOTILLA_STORE_EXPIRY_EXPIRY_SWEEPER_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "common/engine/kv_engine.h"
#include "common/multiraft/proposal.h"
#include "common/pdclient/pd_client.h"
#include "store/format/key_codec.h"
#include "store/range/paced_stage.h"
#include "store/region/leader_watch.h"
#include "store/region/region_index.h"

namespace flotilla::store {

class ExpirySweeper final : public PacedStage {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(60);
  // What has expired for so long is removed: other stores' clocks may be behind.
  static constexpr env::Duration kClockMargin = std::chrono::seconds(5);
  // Keys and values count with their size, and each key with kRowBytes for the work that it makes.
  static constexpr uint64_t kMinBytesPerSecond = 8 << 20;
  static constexpr uint64_t kMaxBytesPerSecond = 16 << 20;
  static constexpr uint64_t kRowBytes = 64;

  // All must outlive the stage.
  struct Parts {
    const RegionIndex* index = nullptr;
    engine::KvEngine* engine = nullptr;
    multiraft::Replicator* replicator = nullptr;
    pdclient::PdClient* pd = nullptr;
    Background background;
    const KeyCodec* codec = nullptr;
    // Between two sweeps of a region, at least.
    env::Duration interval = kInterval;
  };
  explicit ExpirySweeper(const Parts& parts);
  ~ExpirySweeper() override;

 private:
  struct Metrics;
  struct Piece;
  // The progress in the region that is being read.
  struct Sweep {
    RegionViewPtr view;
    // The raw keys that have not been read.
    std::optional<KeyRange> rest;
    uint64_t keys = 0;
    uint64_t removed = 0;
    int64_t due_ms = PeerExpiry::kNever;
  };

  bool BeginJob(env::Instant now) override;
  absl::Status Step(engine::Budget& budget) override;
  void EndJob(const absl::Status& status) override;
  std::optional<env::Instant> next_search() const override { return next_look_; }

  // By the time of the last question to PD, and the monotonic clock since then.
  int64_t Millis() const;
  int64_t UntilMillis() const;
  void AskForTime(env::Instant now);
  // False: PD has not answered yet.
  bool TakeTime();
  bool IsDue(const RegionView& view) const;
  void LookForWork(env::Instant now);
  void Propose(const Piece& piece);

  const Parts parts_;
  const std::unique_ptr<Metrics> metrics_;
  DeletionFlusher flusher_;

  // Where the PD client leaves an answer, which may come after the end of this stage; 0: none.
  const std::shared_ptr<std::atomic<int64_t>> pd_millis_ =
      std::make_shared<std::atomic<int64_t>>(0);
  struct {
    env::Instant at;
    int64_t wall_ms = 0;
  } asked_;
  // It was `millis` at `at`.
  struct {
    env::Instant at;
    int64_t millis = 0;
  } time_;

  LeaderWatch leaders_{parts_.index, LeaderWatch::Interest::kViewsAndWrites};
  env::Instant next_look_{};
  std::deque<RegionId> due_;
  std::optional<Sweep> sweep_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_EXPIRY_EXPIRY_SWEEPER_H_
