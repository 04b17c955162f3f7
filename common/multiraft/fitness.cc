#include "common/multiraft/fitness.h"

#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "common/raft/quorum.h"

namespace flotilla::multiraft {
namespace {

using Cause = Unfitness::Cause;

// A voter whose host is a living partner.
struct OtherVoter {
  PeerId id;
  StoreId store;
  const Handicap::Partner* partner = nullptr;
};
using OtherVoters = absl::InlinedVector<OtherVoter, 6>;

// What a successor and its quorum must be better than.
struct Trouble {
  Cause cause = Cause::kStalled;
  std::string_view reason;
  uint64_t lasted_ms = 0;
  // 0: the delays of links do not matter.
  uint64_t delay_ms = 0;
};

// `counts` gets null for this host and for dead ones.
bool HasQuorum(const raft::ConfState& conf, const OtherVoters& others,
               absl::FunctionRef<bool(const OtherVoter*)> counts) {
  const auto vote_of = [&](PeerId voter) {
    const auto* const other = std::ranges::find(others, voter, &OtherVoter::id);
    return std::optional<bool>(counts(other == others.end() ? nullptr : other));
  };
  return raft::JointVote(conf.voters, conf.voters_outgoing, vote_of) == raft::VoteResult::kWon;
}

std::vector<PeerId> SuccessorsFor(const Trouble& trouble, const Handicap& handicap,
                                  const raft::ConfState& conf, const OtherVoters& others) {
  const auto is_better_off = [&](const Handicap::Partner& partner) {
    return partner.stall_ms <= trouble.lasted_ms / kClearlyBetter && partner.has_synced &&
           (trouble.cause != Cause::kWithoutPd || partner.reaches_pd);
  };
  const auto is_bad = [&](const liveness::v1::Link& link) {
    return std::max(link.blocked_ms(), link.silent_ms()) >= handicap.election_timeout_ms ||
           (trouble.delay_ms != 0 && link.delay_ms() > trouble.delay_ms / kClearlyBetter);
  };
  std::vector<PeerId> successors;
  for (const OtherVoter& candidate : others) {
    const auto supports = [&](const OtherVoter* voter) {
      return voter != nullptr && is_better_off(*voter->partner) &&
             std::ranges::none_of(candidate.partner->bad_links, [&](const auto& link) {
               return link.to() == voter->store.value() && is_bad(link);
             });
    };
    if (std::ranges::count(conf.voters, candidate.id) > 0 && supports(&candidate) &&
        HasQuorum(conf, others, supports)) {
      successors.push_back(candidate.id);
    }
  }
  return successors;
}

}  // namespace

std::optional<Unfitness> FindUnfitness(const Handicap& handicap, const raft::ConfState& conf,
                                       absl::FunctionRef<StoreId(PeerId)> store_of,
                                       uint64_t patience_ms) {
  OtherVoters others;
  uint64_t blocked_ms = 0;
  uint64_t congestion_ms = 0;
  for (const std::vector<PeerId>* voters : {&conf.voters, &conf.voters_outgoing}) {
    for (const PeerId voter : *voters) {
      const auto found = handicap.partners.find(store_of(voter));
      if (found == handicap.partners.end() || std::ranges::count(others, voter, &OtherVoter::id))
        continue;
      others.push_back({voter, found->first, &found->second});
      blocked_ms = std::max(blocked_ms, found->second.blocked_ms);
      congestion_ms = std::max(congestion_ms, found->second.congestion_ms);
    }
  }
  const auto gets_entries = [&](const OtherVoter* voter) {
    return voter == nullptr || voter->partner->blocked_ms <= patience_ms;
  };
  const auto gets_them_soon = [&](const OtherVoter* voter) {
    return gets_entries(voter) && (voter == nullptr || voter->partner->congestion_ms == 0);
  };
  absl::InlinedVector<Trouble, 4> troubles;
  if (!handicap.stall.empty()) {
    troubles.push_back({Cause::kStalled, handicap.stall, handicap.stall_ms});
  }
  const bool is_blocked = !HasQuorum(conf, others, gets_entries);
  if (is_blocked)
    troubles.push_back({Cause::kBlocked, "its entries reach no majority", blocked_ms});
  // A leader needs timestamps for transactions and feeds, and PD cannot tell it to hand over.
  if (handicap.without_pd_ms != 0) {
    troubles.push_back({Cause::kWithoutPd, "it does not reach PD", handicap.without_pd_ms});
  }
  // PD's transfers fail behind a full link, because no successor catches up in time.
  if (!is_blocked && !HasQuorum(conf, others, gets_them_soon)) {
    troubles.push_back({Cause::kCongested, "its links are congested", handicap.election_timeout_ms,
                        congestion_ms});
  }
  for (const Trouble& trouble : troubles) {
    std::vector<PeerId> successors = SuccessorsFor(trouble, handicap, conf, others);
    if (!successors.empty()) return Unfitness{trouble.cause, trouble.reason, std::move(successors)};
  }
  return std::nullopt;
}

}  // namespace flotilla::multiraft
