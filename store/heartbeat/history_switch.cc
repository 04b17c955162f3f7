#include "store/heartbeat/history_switch.h"

#include <algorithm>
#include <functional>

#include "common/base/history_keyspace.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/operation/switch_history.h"
#include "store/request/api_reply.h"
#include "store/request/method.h"

namespace flotilla::store {
namespace {

using HistoryMode = backup::HistoryState::Mode;

// Null: none of the ascending ranges overlaps `range`.
const KeyRange* FirstOverlapping(const std::vector<KeyRange>& ranges, const KeyRange& range) {
  const auto first = std::ranges::upper_bound(ranges, range.start, {}, &KeyRange::end);
  return first != ranges.end() && first->Overlaps(range) ? &*first : nullptr;
}

struct HeldUntilSettled final : multiraft::Settlement {
  std::shared_ptr<void> held;
};

}  // namespace

HistoryWish::HistoryWish(const KeyCodec& codec, const history::v1::GetWishResponse& wish) {
  if (wish.is_on_for_all()) on_.push_back(codec.RangeOfKeyspaces(0, kHistoryBit - 1));
  for (const uint32_t id : wish.on()) on_.push_back(codec.RangeOfKeyspaces(id, id));
  for (const uint32_t id : wish.off()) off_.push_back(codec.RangeOfKeyspaces(id, id));
}

HistoryMode HistoryWish::ModeFor(const KeyRange& raw) const {
  if (raw.IsEmpty()) return HistoryMode::kById;
  if (FirstOverlapping(on_, raw) != nullptr) return HistoryMode::kOn;
  // A region that reaches beyond the keyspace may get the keys of a new one.
  const KeyRange* const off = FirstOverlapping(off_, raw);
  return off != nullptr && off->ContainsRange(raw) ? HistoryMode::kOff : HistoryMode::kById;
}

void HistorySwitch::AddMethods(Methods& methods) {
  methods.Add(&HistorySwitch::Await, this,
              {"flotilla.history.v1.RegionHistory/Await", kApplications | auth::kPdMembers,
               WorkClass::kControl, ItsRange<auth::kRead>});
}

void HistorySwitch::Await(const history::v1::AwaitRequest& request,
                          history::v1::AwaitResponse* response, Responder done) {
  const kvrpcpb::Context& context = request.context();
  const std::string& start = request.range().start_key();
  absl::Status status = parts_.codec->CheckContext(context);
  status.Update(parts_.codec->CheckRawRange(context, start, request.range().end_key()));
  if (parts_.codec->version() != ApiVersion::kV2) {
    status.Update(errors::kNoHistory.Status("only the raw keys of keyspaces can have history"));
  }
  if (context.cluster_id() != 0 && context.cluster_id() != parts_.cluster_id.value()) {
    return std::move(done)(absl::InvalidArgumentError("cluster id mismatch"));
  }
  if (!status.ok()) return Reply(status, response, std::move(done));
  parts_.reader->Read(context, Access::kAny,
                      [this, &start, response,
                       done = std::move(done)](const absl::StatusOr<ReadPermit>& permit) mutable {
                        Reply(permit.ok() ? CheckBegun(*permit, start) : permit.status(), response,
                              std::move(done));
                      });
}

absl::Status HistorySwitch::CheckBegun(const ReadPermit& permit, std::string_view key) {
  const Region& region = permit.view->region;
  bool will_last = false;
  {
    MutexLock lock(mutex_);
    const backup::HistoryState wanted{wish_.ModeFor(parts_.codec->RawPartOf(region.range()))};
    const auto ending = ending_.find(region.id());
    will_last = wanted.Records(parts_.codec->HasHistoryBit(key)) &&
                (ending == ending_.end() || ending->second.expired());
  }
  if (will_last && HasHistory(*parts_.codec, region, key) && !region.history().is_pending()) {
    return permit.CheckAfterRead();
  }
  PollSoon();
  return absl::UnavailableError("the region has yet to turn history on");
}

void HistorySwitch::Poll() {
  auto follow = OnAnswer(std::bind_front(&HistorySwitch::Follow, this));
  if (parts_.codec->version() != ApiVersion::kV2 ||
      parts_.cluster_version->Get() < kNewestClusterVersion) {
    return follow(absl::StatusOr<Answer>(absl::CancelledError("history cannot be switched")));
  }
  pending_.clear();
  for (const auto& [id, view] : leaders_.Take()) {
    if (view == nullptr) continue;
    if (view->region.history().is_pending()) pending_.push_back(view);
    // PD's answer decides what else it needs.
    leaders_.LookAgain(id);
  }
  auto on_wish = [follow, pd = parts_.pd, needs_timestamp = !pending_.empty()](
                     absl::StatusOr<history::v1::GetWishResponse> wish) {
    if (!wish.ok()) return follow(absl::StatusOr<Answer>(wish.status()));
    if (!needs_timestamp) return follow(absl::StatusOr<Answer>(Answer{*std::move(wish)}));
    pd->GetTimestamps(1, [follow, wish = *std::move(wish)](const absl::StatusOr<uint64_t>& now) {
      follow(absl::StatusOr<Answer>(Answer{wish, now.value_or(0)}));
    });
  };
  parts_.pd->CallMethod<history::v1::GetWishRequest, history::v1::GetWishResponse>(
      "flotilla.history.v1.History/GetWish", {}, std::move(on_wish));
}

void HistorySwitch::Follow(const absl::StatusOr<Answer>& answer) {
  const std::vector<RegionViewPtr> pending = std::exchange(pending_, {});
  if (!answer.ok()) return;
  for (const RegionViewPtr& view : pending) {
    if (answer->timestamp == 0) break;
    Propose(*view, view->peer->term.load(), view->region.history().BegunAt(answer->timestamp),
            nullptr);
  }
  const HistoryWish wish(*parts_.codec, answer->wish);
  {
    MutexLock lock(mutex_);
    if (std::exchange(wish_, wish) != wish) leaders_.LookAtAll();
    std::erase_if(ending_, [](const auto& entry) { return entry.second.expired(); });
  }
  std::map<RegionId, Reign> was_unwanted = std::exchange(unwanted_, {});
  for (const auto& [id, view] : leaders_.Take()) {
    if (view == nullptr) continue;
    const Reign reign(view->peer->term.load(), view->region.version());
    // The term is one in which it leads only if it still does after that was read.
    if (!view->IsLedHere()) continue;
    const backup::HistoryState& state = view->region.history();
    const HistoryMode wanted = wish.ModeFor(parts_.codec->RawPartOf(view->region.range()));
    if (wanted != state.mode || state.is_pending()) leaders_.LookAgain(id);
    if (wanted == state.mode) continue;
    if (state.mode != HistoryMode::kOn && wanted != HistoryMode::kOff) {
      Propose(*view, reign.first, state.SwitchedTo(wanted), nullptr);
      continue;
    }
    unwanted_[id] = reign;
    if (was_unwanted[id] != reign) continue;
    const auto unsettled = std::make_shared<bool>();
    {
      MutexLock lock(mutex_);
      if (!ending_.try_emplace(id, unsettled).second) continue;
    }
    Propose(*view, reign.first, state.SwitchedTo(wanted), unsettled);
  }
}

// What fails is tried again after the next answer.
void HistorySwitch::Propose(const RegionView& view, uint64_t term,
                            const backup::HistoryState& state, std::shared_ptr<void> unsettled) {
  multiraft::Proposal proposal;
  proposal.command = EncodeSwitchHistory(view.region.version(), state);
  proposal.term = Term(term);
  proposal.deadline = parts_.clock->Now() + multiraft::kOwnProposalTimeout;
  proposal.epoch_version = view.region.version();
  proposal.callback = [](const absl::StatusOr<multiraft::Applied>&) {};
  auto settled = std::make_unique<HeldUntilSettled>();
  settled->held = std::move(unsettled);
  proposal.settled = std::move(settled);
  parts_.replicator->Propose(view.region.id(), std::move(proposal));
  if (state.is_pending()) PollWithin(kMinInterval);
}

}  // namespace flotilla::store
