#include "pd/schedule/split_queue.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace flotilla::pd {
namespace {

SplitOutcome OutcomeOf(const Cluster& cluster, const std::vector<std::string>& keys) {
  SplitOutcome outcome;
  for (const std::string& key : keys) {
    const RegionPtr region = cluster.GetRegionByKey(key);
    if (region == nullptr || region->start() != key) continue;
    ++outcome.finished_keys;
    outcome.regions.push_back(region->id());
  }
  return outcome;
}

}  // namespace

void SplitQueue::AddBorders(const std::vector<std::string>& keys) {
  MutexLock lock(mutex_);
  borders_.insert(keys.begin(), keys.end());
  uncut_.insert(keys.begin(), keys.end());
}

void SplitQueue::RemoveBorders(const std::vector<std::string>& keys) {
  MutexLock lock(mutex_);
  for (const std::string& key : keys) borders_.erase(key);
  has_removals_ = true;
}

bool SplitQueue::TakeRemovals() {
  MutexLock lock(mutex_);
  return std::exchange(has_removals_, false);
}

void SplitQueue::CollectKeys() {
  asked_for_.clear();
  waiting_keys_ = 0;
  for (const Wait& wait : waits_) {
    asked_for_.insert(wait.keys.begin(), wait.keys.end());
    waiting_keys_ += wait.keys.size();
  }
}

void SplitQueue::SplitAt(std::vector<std::string> keys, env::Instant deadline, SplitCallback done) {
  absl::Status refused;
  {
    MutexLock lock(mutex_);
    if (!closed_.ok()) {
      refused = closed_;
    } else if (waiting_keys_ + keys.size() > kMaxWaitingSplitKeys) {
      refused = absl::ResourceExhaustedError(
          absl::StrCat("more than ", kMaxWaitingSplitKeys, " split keys are pending"));
    } else {
      asked_for_.insert(keys.begin(), keys.end());
      uncut_.insert(keys.begin(), keys.end());
      waiting_keys_ += keys.size();
      waits_.push_back({std::move(keys), deadline, std::move(done)});
    }
  }
  // It was moved only where it waits. NOLINTNEXTLINE(bugprone-use-after-move)
  if (!refused.ok()) std::move(done)(refused);
}

std::vector<RegionPtr> SplitQueue::RegionsToCut(const Cluster& cluster, size_t limit) {
  std::vector<RegionPtr> regions;
  MutexLock lock(mutex_);
  auto it = uncut_.lower_bound(next_uncut_);
  for (size_t i = 0; i < limit && it != uncut_.end(); ++i) {
    RegionPtr region = cluster.GetRegionByKey(*it);
    const bool is_wanted = borders_.contains(*it) || asked_for_.contains(*it);
    if (!is_wanted || (region != nullptr && region->start() == *it)) {
      it = uncut_.erase(it);
    } else if (region == nullptr) {
      ++it;
    } else {
      it = region->end().empty() ? uncut_.end() : uncut_.lower_bound(region->end());
      regions.push_back(std::move(region));
    }
  }
  next_uncut_ = it == uncut_.end() ? "" : *it;
  return regions;
}

void SplitQueue::Answer(const Cluster& cluster, env::Instant now) {
  std::vector<std::pair<SplitCallback, SplitOutcome>> answers;
  {
    MutexLock lock(mutex_);
    std::erase_if(waits_, [&](Wait& wait) {
      SplitOutcome outcome = OutcomeOf(cluster, wait.keys);
      if (outcome.finished_keys < wait.keys.size() && now < wait.deadline) return false;
      answers.emplace_back(std::move(wait.done), std::move(outcome));
      return true;
    });
    if (!answers.empty()) CollectKeys();
  }
  for (auto& [done, outcome] : answers) std::move(done)(std::move(outcome));
}

void SplitQueue::Close(const absl::Status& reason) {
  std::vector<Wait> waits;
  {
    MutexLock lock(mutex_);
    closed_ = reason;
    waits.swap(waits_);
  }
  for (Wait& wait : waits) std::move(wait.done)(reason);
}

void SplitQueue::WithKeys(
    absl::FunctionRef<void(const SplitBoundaries&, const SplitBoundaries&)> look) const {
  MutexLock lock(mutex_);
  look(borders_, asked_for_);
}

}  // namespace flotilla::pd
