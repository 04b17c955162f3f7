#include "store/split/cpu_watch.h"

#include <algorithm>
#include <string>

namespace flotilla::store {
namespace {

// Other threads are busy with work on which no client waits, or which a split does not move.
bool ServesRequests(const std::string& thread) {
  const std::string kind = thread.substr(0, thread.find('-'));
  return kind == "rpc" || kind == "read" || kind == "keys" || kind == "txn" || kind == "raft" ||
         kind == "apply" || kind == "plans";
}

env::Duration MaxNeeded(const env::CpuTimes& before, const env::CpuTimes& now) {
  env::Duration max{};
  for (const auto& [thread, needed] : now.needed) {
    const auto earlier = before.needed.find(thread);
    if (!ServesRequests(thread) || earlier == before.needed.end()) continue;
    max = std::max(max, needed - earlier->second);
  }
  return max;
}

}  // namespace

bool CpuWatch::LacksCpu(double busy_share) {
  std::optional<Reading> now;
  if (auto times = probe_ ? probe_() : std::nullopt) now = {clock_->Now(), *std::move(times)};
  MutexLock lock(mutex_);
  const std::optional<Reading> before = std::exchange(last_, now);
  if (!before || !now || now->at <= before->at) return false;
  const env::Duration passed = now->at - before->at;
  const auto cores = [&](env::Duration time) { return env::Seconds(time) / env::Seconds(passed); };
  const bool is_busy = busy_share > 0 && cores(MaxNeeded(before->times, now->times)) >= busy_share;
  busy_for_ = is_busy ? busy_for_ + passed : env::Duration();
  if (is_busy || cores(now->times.idle - before->times.idle) < kSpareCores) return true;
  // A store with a small quota has room if most of the quota is unused.
  const std::optional<double> quota = now->times.quota;
  return quota &&
         *quota - cores(now->times.used - before->times.used) < kSpareCores * std::min(1.0, *quota);
}

void CpuWatch::OnOthers(bool lack_cpu) {
  MutexLock lock(mutex_);
  others_lack_cpu_ = lack_cpu;
}

bool CpuWatch::SplitHelps() const {
  MutexLock lock(mutex_);
  return !last_ || (busy_for_ >= kBusyFor && !others_lack_cpu_);
}

}  // namespace flotilla::store
