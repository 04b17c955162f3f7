#include "common/http/workers.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/fair_shares.h"

namespace flotilla::http {

Workers::Workers(int threads, size_t max_waiting, Sharing sharing, const char* thread_name)
    // FairShares multiplies the limit.
    : max_running_(threads), max_waiting_(std::min(max_waiting, SIZE_MAX / 8)) {
  CHECK(threads > 0);
  if (sharing == Sharing::kByTeam) threads += threads / 3;
  for (int i = 0; i < threads; ++i) {
    threads_.emplace_back([this] { Run(); });
    pthread_setname_np(threads_.back().native_handle(), thread_name);
  }
}

Workers::~Workers() { CHECK(threads_.empty()); }

bool Workers::Add(Task task, const std::string& team) {
  MutexLock lock(mutex_);
  const auto known = teams_.find(team);
  const size_t own =
      known == teams_.end() ? 0 : known->second.running + known->second.waiting.size();
  if (stopped_ || !FairShares::Allows(max_running_ + max_waiting_, own, running_ + waiting_))
    return false;
  teams_[team].waiting.emplace_back(++arrivals_, std::move(task));
  ++waiting_;
  changed_.NotifyOne();
  return true;
}

void Workers::Hold(bool held) {
  MutexLock lock(mutex_);
  held_ = held;
  if (!held) changed_.NotifyAll();
}

void Workers::Stop() {
  {
    // They are destroyed after the lock is released, because a dropped call responds.
    Teams dropped;
    MutexLock lock(mutex_);
    stopped_ = true;
    for (auto& [name, team] : teams_) dropped[name].waiting.swap(team.waiting);
  }
  changed_.NotifyAll();
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

Workers::Teams::iterator Workers::NextTeam() {
  const auto rank = [](const Team& team) {
    return std::pair(team.running, team.waiting.front().first);
  };
  auto next = teams_.end();
  for (auto at = teams_.begin(); at != teams_.end(); ++at) {
    const Team& team = at->second;
    if (team.waiting.empty() || !FairShares::Allows(max_running_, team.running, running_)) continue;
    if (next == teams_.end() || rank(team) < rank(next->second)) next = at;
  }
  return next;
}

void Workers::Run() {
  while (true) {
    Task task;
    Teams::iterator team;
    {
      MutexLock lock(mutex_);
      while (!stopped_ && (held_ || NextTeam() == teams_.end())) changed_.Wait(mutex_);
      if (stopped_) return;
      team = NextTeam();
      task = std::move(team->second.waiting.front().second);
      team->second.waiting.pop_front();
      ++team->second.running;
      ++running_;
      --waiting_;
      // The end of one task may have allowed those of several teams.
      if (NextTeam() != teams_.end()) changed_.NotifyOne();
    }
    std::move(task)();
    MutexLock lock(mutex_);
    --running_;
    if (--team->second.running == 0 && team->second.waiting.empty()) teams_.erase(team);
  }
}

}  // namespace flotilla::http
