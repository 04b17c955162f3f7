#include "store/split/region_splitter.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/errors/region_error.h"
#include "store/operation/split.h"

namespace flotilla::store {
namespace {

struct Steps {
  RegionSplitter* splitter;
  std::vector<std::string> keys;
  size_t next = 0;
  std::vector<metapb::Region> pieces;
  SplitCallback done;
};

void Begin(std::unique_ptr<Steps> steps, RegionViewPtr view);

void OnSplit(std::unique_ptr<Steps> steps, const RegionView& before,
             absl::StatusOr<std::vector<metapb::Region>> regions) {
  if (!regions.ok()) return std::move(steps->done)(std::move(regions));
  const bool is_last = steps->next == steps->keys.size();
  steps->pieces.insert(steps->pieces.end(), std::make_move_iterator(regions->begin()),
                       std::make_move_iterator(regions->end()));
  if (is_last) return std::move(steps->done)(std::move(steps->pieces));
  // The rightmost piece is the region itself, and has the other keys.
  Region rest(std::move(steps->pieces.back()));
  steps->pieces.pop_back();
  Begin(std::move(steps),
        std::make_shared<const RegionView>(RegionView{std::move(rest), before.self, before.peer}));
}

void Begin(std::unique_ptr<Steps> steps, RegionViewPtr view) {
  const auto from = steps->keys.begin() + static_cast<ptrdiff_t>(steps->next);
  const size_t count = std::min(kMaxStepKeys, steps->keys.size() - steps->next);
  steps->next += count;
  std::vector<std::string> keys(from, from + static_cast<ptrdiff_t>(count));
  RegionSplitter* const splitter = steps->splitter;
  splitter->Split(view, std::move(keys),
                  [steps = std::move(steps),
                   view](absl::StatusOr<std::vector<metapb::Region>> regions) mutable {
                    OnSplit(std::move(steps), *view, std::move(regions));
                  });
}

}  // namespace

void SplitInSteps(RegionSplitter* splitter, RegionViewPtr view, std::vector<std::string> keys,
                  SplitCallback done) {
  if (keys.size() > kMaxSplitKeys) {
    std::move(done)(absl::InvalidArgumentError(
        absl::StrCat(keys.size(), " split keys, the limit is ", kMaxSplitKeys)));
    return;
  }
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  // With nothing else to do it is a fault, which the splitter names.
  if (keys.size() > 1 && keys.front() == view->region.range().start) keys.erase(keys.begin());
  Begin(std::make_unique<Steps>(Steps{splitter, std::move(keys), 0, {}, std::move(done)}),
        std::move(view));
}

PdRegionSplitter::PdRegionSplitter(pdclient::PdClient* pd, multiraft::Replicator* replicator,
                                   KeyGroups* groups, const env::Clock* clock,
                                   pdpb::SplitReason reason)
    : pd_(pd), replicator_(replicator), groups_(groups), clock_(clock), reason_(reason) {}

void PdRegionSplitter::Split(RegionViewPtr view, std::vector<std::string> keys,
                             SplitCallback done) {
  if (auto status = CheckSplitKeys(view->region, groups_->codec(), keys); !status.ok()) {
    std::move(done)(std::move(status));
    return;
  }
  if (view->peer->leader.load() != view->self.id()) {
    const metapb::Peer* leader = view->region.FindPeer(PeerId(view->peer->leader.load()));
    std::move(done)(errors::NotLeader(view->region.id(), leader));
    return;
  }
  groups_->CheckSplit(std::move(keys),
                      [this, view = std::move(view), done = std::move(done)](
                          absl::StatusOr<std::vector<std::string>> checked) mutable {
                        if (!checked.ok()) return std::move(done)(checked.status());
                        AskForIds(std::move(view), *std::move(checked), std::move(done));
                      });
}

void PdRegionSplitter::AskForIds(RegionViewPtr view, std::vector<std::string> keys,
                                 SplitCallback done) {
  const metapb::Region& meta = view->region.meta();
  const auto count = static_cast<uint32_t>(keys.size());
  pd_->AskBatchSplit(meta, count, reason_,
                     [this, view, keys = std::move(keys), done = std::move(done)](
                         absl::StatusOr<std::vector<pdpb::SplitID>> ids) mutable {
                       if (ids.ok() && ids->size() != keys.size()) {
                         ids = absl::InternalError(absl::StrCat(
                             "PD gave ", ids->size(), " ids for ", keys.size(), " new regions"));
                       }
                       if (!ids.ok()) {
                         // An unavailable PD is not the request's fault.
                         std::move(done)(absl::UnavailableError(absl::StrCat(
                             "no ids for a split from PD: ", ids.status().ToString())));
                         return;
                       }
                       Propose(std::move(view), std::move(keys), *ids, std::move(done));
                     });
}

void PdRegionSplitter::Propose(RegionViewPtr view, std::vector<std::string> keys,
                               const std::vector<pdpb::SplitID>& ids, SplitCallback done) {
  SplitCommand command;
  command.epoch = view->region.epoch();
  for (size_t i = 0; i < keys.size(); ++i) {
    SplitPiece piece{std::move(keys[i]), RegionId(ids[i].new_region_id()), {}};
    for (const uint64_t peer : ids[i].new_peer_ids()) piece.peer_ids.push_back(PeerId(peer));
    command.pieces.push_back(std::move(piece));
  }
  multiraft::Proposal proposal;
  proposal.command = EncodeSplit(command);
  // So that it is seen for what it is when it is committed (PeerDelegate::OutlivesSnapshots).
  proposal.own_entry = true;
  proposal.epoch_version = command.epoch.version;
  proposal.deadline = clock_->Now() + multiraft::kOwnProposalTimeout;
  proposal.callback = [pd = pd_,
                       done = std::move(done)](absl::StatusOr<multiraft::Applied> applied) mutable {
    if (!applied.ok()) {
      std::move(done)(std::move(applied).status());
      return;
    }
    auto regions = DecodeRegions(applied->payload);
    CHECK_OK(regions.status());
    pd->ReportBatchSplit(*regions, [](absl::Status status) {
      if (!status.ok()) LOG_DEBUG("could not report a split to PD: {}", status.ToString());
    });
    std::move(done)(*std::move(regions));
  };
  replicator_->Propose(view->region.id(), std::move(proposal));
}

}  // namespace flotilla::store
