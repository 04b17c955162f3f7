// Sends snapshots to other stores: reads their files block by block and keeps a few blocks under
// way on each stream.
//
// Thread: the snapshot-send stage, which blocks on the disk; Send is thread-safe. Place in the
// snapshot pipeline: progress -> builder -> registry -> sender -> receiver -> installer.
#ifndef FLOTILLA_STORE_SNAPSHOT_SENDER_H_
#define FLOTILLA_STORE_SNAPSHOT_SENDER_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/tunable.h"
#include "common/env/clock.h"
#include "common/env/inbox.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/net/envelope.h"
#include "store/admission/pacer.h"
#include "store/snapshot/registry.h"
#include "store/snapshot/stream.h"

namespace flotilla::store {

struct SnapshotSenderOptions {
  // All snapshots together. 0: no limit, which must not change.
  Tunable<uint64_t> bytes_per_second = 0;
  // Sending slows down while this returns false (pacer.h). It needs a limit.
  Pacer::AreClientsWell are_clients_well;
};

class SnapshotSender final : public env::Stage {
 public:
  // Snapshots being sent concurrently, and snapshots queued.
  static constexpr size_t kMaxSending = 4;
  static constexpr size_t kMaxWaiting = 256;
  // Messages handed to one stream that have not left yet; each is at most a block.
  static constexpr size_t kMaxMessagesUnderWay = 64;
  // A stream that makes no progress for this long is closed.
  static constexpr env::Duration kStallTimeout = std::chrono::seconds(30);

  // Gets the outcome of a Send, once, on this stage's thread (or the caller's, when it is refused
  // at once). Must not block.
  using Done = absl::AnyInvocable<void(const absl::Status&) &&>;

  // All must outlive the sender.
  SnapshotSender(const SnapshotSenderOptions& options, env::FileSystem* files,
                 SnapshotConnector* connector, const env::Clock* clock, metrics::Registry* metrics);
  ~SnapshotSender() override;

  void SetWaker(env::Waker* waker);

  // Sends the snapshot and, with it, the message that offers it, to `envelope.to_store`.
  // ResourceExhausted when too many wait.
  void Send(StoredSnapshotPtr snapshot, net::Envelope envelope, Done done);

  std::string_view name() const override { return "snapshot-send"; }
  // Advances every stream by at most one block.
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override;

 private:
  struct Metrics;
  class Transfer;
  struct Task {
    StoredSnapshotPtr snapshot;
    net::Envelope envelope;
    Done done;
  };

  void StartWaiting();
  // Returns true when the transfer could do more at once.
  bool Advance(Transfer& transfer);
  // Reads the next block and gives it to the stream; returns its size.
  absl::StatusOr<uint64_t> SendBlock(Transfer& transfer);
  void Finish(Transfer& transfer, const absl::Status& status);

  env::FileSystem* const files_;
  SnapshotConnector* const connector_;
  const env::Clock* const clock_;
  const std::unique_ptr<Metrics> metrics_;
  env::Waker* waker_ = nullptr;
  env::Inbox<Task> inbox_;
  std::vector<Task> taken_;
  std::deque<Task> waiting_;
  std::vector<std::unique_ptr<Transfer>> transfers_;
  const Tunable<uint64_t> bytes_per_second_;
  Pacer pacer_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SNAPSHOT_SENDER_H_
