// A worked example of a tenant of the multi-Raft host: a number that three members agree on.
// docs/internals/state_machine.md walks through it.
#ifndef FLOTILLA_TESTS_COMMON_MULTIRAFT_EXAMPLE_COUNTER_H_
#define FLOTILLA_TESTS_COMMON_MULTIRAFT_EXAMPLE_COUNTER_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "common/multiraft/host.h"

namespace flotilla::example {

// What the data engine holds: the number, and the entry up to which everything is in it.
struct CounterState {
  raft::EntryId applied;
  int64_t value = 0;
};

// How it lies there: the number beside other data, the position among the metadata.
class CounterStorage {
 public:
  explicit CounterStorage(engine::KvEngine* engine) : engine_(engine) {}

  void PutValue(engine::WriteBatch& batch, int64_t value) const;
  void PutApplied(engine::WriteBatch& batch, raft::EntryId applied) const;
  // Both as of one moment.
  CounterState Load() const;
  // What a crash right now would leave of the position.
  Index FlushedApplied() const;
  // Replaces everything, in one batch.
  void Install(const CounterState& state) const;

 private:
  engine::KvEngine* const engine_;
};

// Thread: the apply worker's.
class CounterStateMachine final : public multiraft::StateMachine {
 public:
  explicit CounterStateMachine(const CounterStorage& storage)
      : storage_(storage), value_(storage.Load().value) {}

  multiraft::CommandResult Apply(multiraft::ApplyContext& context,
                                 std::string_view command) override;
  multiraft::CommandResult ApplyConfChange(multiraft::ApplyContext& context,
                                           const raft::ConfChange& change) override;
  void PersistApplied(multiraft::ApplyContext& context, raft::EntryId applied) override;
  multiraft::CommandResult InstallSnapshot(const raft::Snapshot& snapshot) override;

 private:
  const CounterStorage storage_;
  int64_t value_;
};

// Thread: the raft worker's.
class CounterDelegate final : public multiraft::PeerDelegate {
 public:
  explicit CounterDelegate(const CounterStorage& storage) : storage_(storage) {}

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
  Index FlushedApplied() const override { return storage_.FlushedApplied(); }

  // Nobody here needs to know these.
  void OnRoleChange(const raft::SoftState&, Term) override {}
  void OnLeaderReady(Term) override {}
  void OnApplied(std::unique_ptr<multiraft::AppliedEffect>) override {}
  void OnConfChanged(const raft::ConfState&) override {}
  void OnTick() override {}
  void OnStop() override {}

 private:
  const CounterStorage storage_;
  multiraft::PeerHandle* handle_ = nullptr;
};

// One member: a host with a single group. Its store and its peer have the same id.
//
// Thread-safe.
class Counter final : public multiraft::Tenant {
 public:
  static constexpr RegionId kGroup{1};
  using Callback = absl::AnyInvocable<void(absl::StatusOr<int64_t>) &&>;

  // The members are those with ids 1 to `members`. What `dependencies` names must outlive the
  // counter; nothing runs before Scheduler::Start.
  Counter(const multiraft::HostConfig& config, multiraft::HostDependencies dependencies,
          uint64_t members);

  // Adds `change`, if the sum is not below 0, and tells the sum. At the leader.
  void Add(int64_t change, Callback done);
  // What the number is now, with all that was ever acknowledged. At any member.
  void Read(Callback done);
  void Step(net::Envelope envelope) { host_->Step(std::move(envelope)); }

  // multiraft::Tenant: there is no other group.
  absl::Status GroupNotFound(RegionId region_id) const override;
  absl::Status Busy() const override;
  void OnMessageToUnknownGroup(net::Envelope) override {}

 private:
  const CounterStorage storage_;
  std::unique_ptr<multiraft::Host> host_;
};

}  // namespace flotilla::example

#endif  // FLOTILLA_TESTS_COMMON_MULTIRAFT_EXAMPLE_COUNTER_H_
