#include "common/multiraft/hibernation_keeper.h"

#include <algorithm>

#include "common/base/check.h"

namespace flotilla::multiraft {

std::vector<StoreId> PulseBook::Due() const {
  std::vector<StoreId> stores;
  if (now_ % interval_ticks_ != 0) return stores;
  for (const auto& [worker, record] : records_) {
    if (stores.empty() || stores.back() != worker.store) stores.push_back(worker.store);
  }
  return stores;
}

void PulseBook::OnPulse(const Worker& from) {
  const auto it = records_.find(from);
  if (it != records_.end()) it->second.heard_at = now_;
}

const PulseBook::Record* PulseBook::CountOn(const Worker& worker) {
  const auto it = records_.try_emplace(worker, Record{.heard_at = now_}).first;
  ++it->second.groups;
  return &it->second;
}

void PulseBook::LetGo(const Worker& worker) {
  const auto it = records_.find(worker);
  CHECK(it != records_.end()) << "no group depends on worker " << worker.id;
  if (--it->second.groups == 0) records_.erase(it);
}

HibernationKeeper::~HibernationKeeper() {
  if (hibernated_) End();
}

void HibernationKeeper::OnUse(uint32_t forget_after) {
  const uint64_t now = book_->now();
  if (!use_ || now - use_->last > forget_after) use_ = {now, now};
  use_->last = now;
}

uint32_t HibernationKeeper::QuietNeeded(uint32_t min, uint32_t max) const {
  const uint64_t in_use = use_ ? use_->last - use_->first : 0;
  return static_cast<uint32_t>(std::min<uint64_t>(max, std::max<uint64_t>(in_use, min)));
}

void HibernationKeeper::OnBusy() {
  quiet_ticks_ = 0;
  offered_ = Index();
  if (!hibernated_) others_.clear();
}

bool HibernationKeeper::OnQuietTick(uint32_t after) {
  if (quiet_ticks_ < after) ++quiet_ticks_;
  return quiet_ticks_ >= after;
}

void HibernationKeeper::Offer(Index last, uint64_t round) {
  CHECK(!hibernated_ && last != Index());
  offered_ = last;
  offered_after_round_ = round;
  others_.clear();
}

void HibernationKeeper::OnAgreed(PeerId peer, const PulseBook::Worker& worker, uint64_t round) {
  CHECK(!hibernated_);
  if (offered_ == Index() || round <= offered_after_round_) return;
  const auto it = std::find_if(others_.begin(), others_.end(),
                               [peer](const Other& other) { return other.peer == peer; });
  if (it == others_.end()) {
    others_.push_back({peer, worker});
  } else {
    it->worker = worker;
  }
}

bool HibernationKeeper::AllAgree(const raft::ConfState& members, PeerId self) const {
  const auto agrees = [this, self](PeerId peer) {
    return peer == self || std::any_of(others_.begin(), others_.end(),
                                       [peer](const Other& other) { return other.peer == peer; });
  };
  return std::all_of(members.voters.begin(), members.voters.end(), agrees) &&
         std::all_of(members.learners.begin(), members.learners.end(), agrees);
}

void HibernationKeeper::BeginAsFollower(PeerId leader, const PulseBook::Worker& worker,
                                        uint64_t max_ticks) {
  others_ = {{leader, worker}};
  Begin(max_ticks);
}

void HibernationKeeper::Begin(uint64_t max_ticks) {
  CHECK(!hibernated_);
  hibernated_ = true;
  since_ = book_->now();
  ends_at_ = book_->now() + max_ticks;
  for (Other& other : others_) other.record = book_->CountOn(other.worker);
}

uint64_t HibernationKeeper::Silence() const {
  uint64_t silence = 0;
  for (const Other& other : others_) {
    silence = std::max(silence, book_->now() - std::max(since_, other.record->heard_at));
  }
  return silence;
}

void HibernationKeeper::End() {
  CHECK(hibernated_);
  hibernated_ = false;
  offered_ = Index();
  for (const Other& other : others_) book_->LetGo(other.worker);
  others_.clear();
}

}  // namespace flotilla::multiraft
