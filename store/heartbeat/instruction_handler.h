// Does what PD asks for in the answers to region heartbeats: changes of members, transfers of
// leadership, splits, merges. Each is for one epoch of the region; a later region ignores it, and
// PD sees by the next heartbeat the outcome.
//
// Thread-safe; called on a thread of the PD client's.
#ifndef FLOTILLA_STORE_HEARTBEAT_INSTRUCTION_HANDLER_H_
#define FLOTILLA_STORE_HEARTBEAT_INSTRUCTION_HANDLER_H_

#include "common/env/clock.h"
#include "common/multiraft/host.h"
#include "common/pdclient/pd_client.h"
#include "store/heartbeat/store_heartbeat.h"
#include "store/peer/region_manager.h"
#include "store/split/region_splitter.h"
#include "store/split/split_checker.h"

namespace flotilla::store {

class InstructionHandler final : public pdclient::HeartbeatListener {
 public:
  // All must outlive the handler.
  struct Targets {
    multiraft::Host* host = nullptr;
    RegionManager* manager = nullptr;
    RegionSplitter* splitter = nullptr;
    SplitChecker* split_checker = nullptr;
    StoreHeartbeat* heartbeat = nullptr;
    const env::Clock* clock = nullptr;
  };
  explicit InstructionHandler(const Targets& targets) : targets_(targets) {}

  void OnInstruction(pdpb::RegionHeartbeatResponse instruction) override;
  void OnHeartbeatStreamUp() override;

 private:
  void ChangeMembers(const RegionView& view, const pdpb::ChangePeerV2& changes);
  void TransferLeader(const RegionView& view, const pdpb::TransferLeader& transfer);
  void Merge(const RegionView& view, metapb::Region target);
  void Split(const RegionViewPtr& view, const pdpb::SplitRegion& split);

  const Targets targets_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_INSTRUCTION_HANDLER_H_
