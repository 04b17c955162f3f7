// A merge: the source's range becomes a part of its neighbour, the target, without moving a byte.
// Lifecycle:
//
// Both have their voters, and their learners, on the same stores: what one of them must know of the
// other it reads from the peer beside it. Each step is an entry in the log of one of the two.
//
//   1. PD names source and target (in the answer to the source's heartbeat).
//   2. Prepare, in the source: its version grows, and from here on it serves no requests and
//      applies no writes. The merge can still be rolled back.
//   3. Accept, in the target: a promise to keep its range and its members until the source has
//      decided. It serves all the while.
//   4. Each replica of the source flushes what it holds, and reports to the source's leader: no
//      crash takes it back to before the first step, and nothing of its log has to be replayed.
//   5. Yield, in the source, once all replicas have done so and the target has accepted: it is over
//      permanently. Or Cancel, when that takes too long: a new version, and it serves again.
//   6. Commit, in the target: its range grows, its version is greater than both were. Or Cancel.
//   7. OnApplied, on each store: the index shows the joined region in the place of both. The
//      source's peer is destroyed once the merge is in the flushed data; its keys stay.
//
// store/peer/merge_driver.h drives it. merge.cc explains why the source decides.
#ifndef FLOTILLA_STORE_OPERATION_MERGE_H_
#define FLOTILLA_STORE_OPERATION_MERGE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "common/multiraft/state_machine.h"
#include "common/net/envelope.h"
#include "store/region/region.h"

namespace flotilla::store {

// In the log of every replica: they keep their numbers permanently.
enum class MergeStep : uint8_t { kPrepare = 1, kAccept = 2, kYield = 3, kCommit = 4, kCancel = 5 };

struct MergeCommand {
  MergeStep step = MergeStep::kPrepare;
  // The epoch of the region whose log holds the command.
  net::Epoch epoch;
  // The region on the other side, as it is in MergeState.
  metapb::Region other;
};

std::string EncodeMerge(const MergeCommand& command);
// `body` follows the header, whose version is `version`.
absl::StatusOr<MergeCommand> DecodeMerge(uint64_t version, std::string_view body);

// May the step be proposed, or applied, to the region as it is? Pure.
absl::Status CheckMerge(const Region& region, const MergeCommand& command);
// What the region becomes. REQUIRES: CheckMerge is OK.
Region AfterMergeStep(const Region& region, const MergeCommand& command);

class MergeEffect final : public multiraft::AppliedEffect {
 public:
  MergeEffect(MergeStep step, RegionId other, Region region)
      : step(step), other(other), region(std::move(region)) {}
  const MergeStep step;
  const RegionId other;
  const Region region;
};

// Writes the new state of the region, whose peer here is `self`, and replaces `region`.
multiraft::CommandResult ApplyMerge(multiraft::ApplyContext& context,
                                    const engine::KvEngine& engine, PeerId self,
                                    const MergeCommand& command, Region& region);

// The record that a store keeps of a merged source: it has no members, and stores that still ask
// get that answer.
metapb::Region BuriedSource(const metapb::Region& source);
// True if the notice that a peer was removed comes from there.
bool IsBuriedSource(const metapb::Region& region);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_MERGE_H_
