// What a region makes of its committed entries: the replicated state, which is its range of the
// data engine plus the region's own metadata.
//
// Thread: the group's apply worker; the constructor runs before it. Place in the pipeline:
// ApplyWorker -> RegionStateMachine -> operation/*.
#ifndef FLOTILLA_STORE_PEER_REGION_STATE_MACHINE_H_
#define FLOTILLA_STORE_PEER_REGION_STATE_MACHINE_H_

#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "common/base/prefetch.h"
#include "common/engine/kv_engine.h"
#include "common/multiraft/state_machine.h"
#include "store/format/command.h"
#include "store/format/key_codec.h"
#include "store/format/safe_points.h"
#include "store/operation/hash.h"
#include "store/region/region.h"
#include "store/region/region_index.h"

namespace flotilla::store {

// Replaces the data of a region by those of a received snapshot. Repeatable after a crash.
class StateInstaller {
 public:
  virtual ~StateInstaller() = default;
  // Returns the region as of the snapshot, whose state and applied position are then in the engine.
  virtual absl::StatusOr<metapb::Region> Install(const raft::Snapshot& snapshot, PeerId self) = 0;
};

class SnapshotInstalledEffect final : public multiraft::AppliedEffect {
 public:
  SnapshotInstalledEffect(Region region, Index at) : region(std::move(region)), at(at) {}
  const Region region;
  const Index at;
};

class alignas(64) RegionStateMachine final : public multiraft::StateMachine {
 public:
  // `region` is unset for a peer that waits for its first snapshot. The pointers must outlive the
  // machine; `hashes` may be null: then none is ever computed here.
  RegionStateMachine(PeerIdentity self, std::optional<Region> region, engine::KvEngine* engine,
                     StateInstaller* installer, HashSink* hashes,
                     std::shared_ptr<PublishedPeer> published);

  // Before the first entry, or never: its GC point is raised before collected records disappear.
  void SetSafePoints(SafePoints* safe_points) { safe_points_ = safe_points; }
  // The same: it refuses the keys of deleted keyspaces before they disappear.
  void SetCodec(const KeyCodec* codec) { codec_ = codec; }

  void Prefetch() const override { PrefetchRange(&published_->log, &published_->traffic.scans); }
  multiraft::CommandResult Apply(multiraft::ApplyContext& context,
                                 std::string_view command) override;
  bool NeedsIngestion(std::string_view command) const override;
  void Ingest(raft::EntryId at, std::string_view command) override;
  multiraft::CommandResult ApplyConfChange(multiraft::ApplyContext& context,
                                           const raft::ConfChange& change) override;
  void PersistApplied(multiraft::ApplyContext& context, raft::EntryId applied) override;
  void DeferApplied(raft::EntryId applied) override;
  multiraft::CommandResult InstallSnapshot(const raft::Snapshot& snapshot) override;
  absl::Status PrepareForLossOfLog() override;

 private:
  // Takes the header from the front of `command`, or refuses it.
  absl::StatusOr<CommandHeader> Admit(std::string_view& command) const;
  // `command` is without its header, whose version is the region's.
  multiraft::CommandResult Execute(multiraft::ApplyContext& context, CommandHeader header,
                                   std::string_view command);
  // The same for the kinds that take ranges of keys away.
  multiraft::CommandResult ExecuteOnRanges(multiraft::ApplyContext& context, CommandKind kind,
                                           std::string_view command);

  // A run of writes needs only these, which share a cache line.
  const std::shared_ptr<PublishedPeer> published_;
  // The version of the last command, if that was a write and was admitted. A write does not
  // change the region, so the next one of this version is admitted too.
  std::optional<uint64_t> write_version_;
  // A crash would replay nothing but ingestions here. At first that is unknown: the split that has
  // made the region may not be flushed.
  bool replays_only_ingestions_ = false;

  const PeerIdentity self_;
  engine::KvEngine* const engine_;
  StateInstaller* const installer_;
  HashSink* const hashes_;
  SafePoints* safe_points_ = nullptr;
  const KeyCodec* codec_ = nullptr;
  // This peer was removed: its data are deleted and must not come back by what follows in the log.
  bool removed_ = false;
  std::optional<Region> region_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_PEER_REGION_STATE_MACHINE_H_
