// Splits regions at given keys.
#ifndef FLOTILLA_STORE_SPLIT_REGION_SPLITTER_H_
#define FLOTILLA_STORE_SPLIT_REGION_SPLITTER_H_

#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/env/clock.h"
#include "common/multiraft/proposal.h"
#include "common/pdclient/pd_client.h"
#include "store/region/region_index.h"
#include "store/split/key_groups.h"

namespace flotilla::store {

using SplitCallback = absl::AnyInvocable<void(absl::StatusOr<std::vector<metapb::Region>>) &&>;

// Splits a region at engine keys; called back with the resulting regions once the split is applied
// here.
class RegionSplitter {
 public:
  virtual ~RegionSplitter() = default;
  virtual void Split(RegionViewPtr view, std::vector<std::string> keys, SplitCallback done) = 0;
};

// New regions of one step.
inline constexpr size_t kMaxStepKeys = 512;
// One request may name at most this many keys.
inline constexpr size_t kMaxSplitKeys = 10'000;

// Does what a client asks for: keys in no order, with some twice, more than one log entry should
// hold. Splits the region of `view` at engine keys, from the left, one step after the other; keys
// that bound it already are skipped. `done` gets all the pieces in key order; InvalidArgument when
// there are too many keys. What the steps before a failed one did stays. `splitter` must outlive
// the steps.
void SplitInSteps(RegionSplitter* splitter, RegionViewPtr view, std::vector<std::string> keys,
                  SplitCallback done);

// Splits regions: ids from PD, then the command to the region's group.
//
// Thread-safe; never blocks.
class PdRegionSplitter final : public RegionSplitter {
 public:
  // All must outlive the splitter and what it has under way. `reason`: PD has splits that clients
  // ask for in its audit log (ADMIN).
  PdRegionSplitter(pdclient::PdClient* pd, multiraft::Replicator* replicator, KeyGroups* groups,
                   const env::Clock* clock, pdpb::SplitReason reason = pdpb::SIZE);

  // InvalidArgument, KeyNotInRegion for unfit keys, such as one inside a key group; what PD and the
  // group refuse otherwise.
  void Split(RegionViewPtr view, std::vector<std::string> keys, SplitCallback done) override;

 private:
  void AskForIds(RegionViewPtr view, std::vector<std::string> keys, SplitCallback done);
  void Propose(RegionViewPtr view, std::vector<std::string> keys,
               const std::vector<pdpb::SplitID>& ids, SplitCallback done);

  pdclient::PdClient* const pd_;
  multiraft::Replicator* const replicator_;
  KeyGroups* const groups_;
  const env::Clock* const clock_;
  const pdpb::SplitReason reason_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SPLIT_REGION_SPLITTER_H_
