// PD's side of its Raft group: addresses of members, snapshots inside messages, and leader changes.
//
// Thread: the raft worker's.
#ifndef FLOTILLA_PD_MEMBER_META_DELEGATE_H_
#define FLOTILLA_PD_MEMBER_META_DELEGATE_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/multiraft/peer_delegate.h"
#include "pd/leader/leadership.h"
#include "pd/member/members.h"
#include "pd/member/membership.h"
#include "pd/meta/key_history.h"

namespace flotilla::pd {

// The log engine's record of a snapshot that is being installed: the log starts after it already,
// the data engine may not have it flushed yet. The snapshot itself, by EncodeInstalling.
inline constexpr std::string_view kInstallingRecord = "installing";
std::string EncodeInstalling(const raft::Snapshot& snapshot);
absl::StatusOr<raft::Snapshot> DecodeInstalling(std::string_view record);

class MetaDelegate final : public multiraft::PeerDelegate {
 public:
  // All must outlive the delegate.
  struct Parts {
    const env::Clock* clock = nullptr;
    Members* members = nullptr;
    const engine::KvEngine* engine = nullptr;
    Leadership* leadership = nullptr;
    KeyHistory* keys = nullptr;
    // As ReplicaDependencies has it.
    std::function<absl::Status(Release)> refuse_older = {};
    // If the log has a kInstallingRecord at the start: the log's first position, else 0.
    Index installing = Index();
  };
  // `on_removed` is called when this member has applied its own removal.
  MetaDelegate(const Parts& parts, absl::AnyInvocable<void()> on_removed);

  void OnStart(multiraft::PeerHandle* handle) override { handle_ = handle; }
  absl::Status CheckProposal(const multiraft::Proposal& proposal) override;
  absl::Status NotLeader(PeerId leader) const override;
  bool AcceptMessage(const net::Envelope& envelope) override;
  bool AddressMessage(net::Envelope& envelope) override;
  absl::StatusOr<raft::Snapshot> SnapshotFor(PeerId to, Index min_index) override;
  bool SendSnapshot(net::Envelope& envelope) override;
  absl::Status CheckSnapshot(const raft::Snapshot& snapshot) override;
  std::vector<std::pair<std::string, std::string>> SnapshotRecords(
      const raft::Snapshot& snapshot) override;
  Index FlushedApplied() const override;
  void OnRoleChange(const raft::SoftState& state, Term term) override;
  void OnLeaderReady(Term term) override;
  void OnApplied(std::unique_ptr<multiraft::AppliedEffect> effect) override;
  void OnConfChanged(const raft::ConfState& conf_state) override;
  void OnTick() override;
  void OnStop() override;

 private:
  // Persists the release that this member's data now require.
  void FollowFloor();
  void DropInstalledRecord();

  const Parts parts_;
  // Sent with each message, so that members that do not know this one yet can answer it.
  Bytes who_;
  env::Instant next_look_;  // When to check the floor next.
  absl::AnyInvocable<void()> on_removed_;
  MemberKeeper keeper_;
  env::Instant next_old_member_log_;
  multiraft::PeerHandle* handle_ = nullptr;
  Term ready_term_;
  // The kInstallingRecord is needed until the metadata are flushed up to here; 0: there is none.
  Index installing_ = parts_.installing;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_MEMBER_META_DELEGATE_H_
