// The stage that reads what a replica holds, as of one entry, and hashes it: slowly, so that
// requests do not wait for its disk.
//
// Thread: its own. Reserve and Take are thread-safe. Place: RegionStateMachine -> operation/hash ->
// ReplicaHasher -> the checker of the leader's store (checker.h).
#ifndef FLOTILLA_STORE_CONSISTENCY_REPLICA_HASHER_H_
#define FLOTILLA_STORE_CONSISTENCY_REPLICA_HASHER_H_

#include <atomic>
#include <deque>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/engine/kv_engine.h"
#include "common/env/inbox.h"
#include "store/operation/hash.h"
#include "store/range/paced_stage.h"
#include "store/region/message_context.h"

namespace flotilla::store {

class ReplicaHasher final : public PacedStage, public HashSink {
 public:
  // Views that may be held at a time: each keeps what is overwritten meanwhile on disk.
  static constexpr int kMaxTasks = 16;
  // At this rate, all tasks of full regions end within ConsistencyOptions::timeout.
  static constexpr uint64_t kMinBytesPerSecond = 8 << 20;
  // Reports to the store that asked (task.command.reply_to). Called by the stage, also
  // with a task that names no store, whose view is then not hashed.
  using Answer = absl::AnyInvocable<void(const HashTask& task, const HashReport& report) const>;

  // All must outlive the hasher.
  ReplicaHasher(const engine::KvEngine* engine, const Background& background,
                const Tunable<uint64_t>& max_bytes_per_second, Answer answer);
  ~ReplicaHasher() override;

  bool Reserve() override;
  void Take(HashTask task) override;

 private:
  struct Metrics;
  struct Run;

  void TakeRequests() override;
  bool BeginJob(env::Instant now) override;
  absl::Status Step(engine::Budget& budget) override;
  void EndJob(const absl::Status& status) override;

  const engine::KvEngine* const engine_;
  const std::unique_ptr<Metrics> metrics_;
  const Answer answer_;
  env::Inbox<HashTask> inbox_;
  std::atomic<int> reserved_{0};

  std::vector<HashTask> taken_;
  std::deque<HashTask> waiting_;
  std::unique_ptr<Run> run_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONSISTENCY_REPLICA_HASHER_H_
