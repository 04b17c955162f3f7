#include "pd/meta/key_history.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace flotilla::pd {
namespace {

bool Concerns(const meta::v1::EtcdEvents& events, const KeyRange& range) {
  return std::any_of(events.events().begin(), events.events().end(),
                     [&range](const auto& event) { return range.Contains(event.pair().key()); });
}

}  // namespace

void KeyHistory::Reset(int64_t revision, const std::vector<meta::v1::EtcdEvents>& kept) {
  const int64_t forgotten = kept.empty() ? revision : kept.front().revision() - 1;
  MutexLock lock(mutex_);
  // Without a gap after the changes seen so far, watchers of quiet keys have missed nothing.
  const bool has_gap = forgotten > Last();
  while (!changes_.empty() && forgotten_ < forgotten) DropOldest();
  changes_.clear();
  events_ = 0;
  bytes_ = 0;
  forgotten_ = forgotten;
  for (const meta::v1::EtcdEvents& events : kept) Append(events);
  for (auto& [watcher, interest] : watchers_) {
    if (has_gap) interest.missed = forgotten_;
    watcher->OnKeysChanged();
  }
}

void KeyHistory::OnApplied(const KeysChanged& effect) {
  if (effect.all) return Reset(effect.events.revision(), effect.kept);
  MutexLock lock(mutex_);
  while (!changes_.empty() && forgotten_ < effect.events.compacted()) DropOldest();
  if (effect.events.events().empty()) return;
  Append(effect.events);
  for (const auto& [watcher, interest] : watchers_) {
    if (Concerns(effect.events, interest.range)) watcher->OnKeysChanged();
  }
}

void KeyHistory::Append(const meta::v1::EtcdEvents& events) {
  changes_.push_back({std::make_shared<const meta::v1::EtcdEvents>(events), events.ByteSizeLong()});
  events_ += static_cast<size_t>(events.events_size());
  bytes_ += changes_.back().bytes;
  while (changes_.size() > 1 && (events_ > kMaxEvents || bytes_ > kMaxBytes)) DropOldest();
}

void KeyHistory::DropOldest() {
  const Change& oldest = changes_.front();
  forgotten_ = oldest.events->revision();
  for (auto& [watcher, interest] : watchers_) {
    if (Concerns(*oldest.events, interest.range)) interest.missed = forgotten_;
  }
  events_ -= static_cast<size_t>(oldest.events->events_size());
  bytes_ -= oldest.bytes;
  changes_.pop_front();
}

absl::StatusOr<KeyHistory::Page> KeyHistory::Read(int64_t revision, const KeyRange& range,
                                                  KeyWatcher* watcher) const {
  std::vector<std::shared_ptr<const meta::v1::EtcdEvents>> found;
  Page page{.changes = {}, .next = revision};
  {
    MutexLock lock(mutex_);
    const auto added = watchers_.find(watcher);
    if (revision <= (added == watchers_.end() ? forgotten_ : added->second.missed)) {
      return absl::OutOfRangeError(absl::StrCat("changes up to revision ", forgotten_,
                                                " are not kept any more, asked for ", revision));
    }
    page.next = std::max(revision, forgotten_ + 1);
    auto at = std::lower_bound(
        changes_.begin(), changes_.end(), revision,
        [](const Change& change, int64_t wanted) { return change.events->revision() < wanted; });
    for (size_t bytes = 0; at != changes_.end() && bytes < kPageBytes; ++at) {
      page.next = at->events->revision() + 1;
      if (!Concerns(*at->events, range)) continue;
      found.push_back(at->events);
      bytes += at->bytes;
    }
  }
  for (const auto& events : found) {
    meta::v1::EtcdEvents& change = page.changes.emplace_back();
    change.set_revision(events->revision());
    for (const auto& event : events->events()) {
      if (range.Contains(event.pair().key())) *change.add_events() = event;
    }
  }
  return page;
}

int64_t KeyHistory::first() const {
  MutexLock lock(mutex_);
  return forgotten_ + 1;
}

int64_t KeyHistory::Last() const {
  return changes_.empty() ? forgotten_ : changes_.back().events->revision();
}

int64_t KeyHistory::last() const {
  MutexLock lock(mutex_);
  return Last();
}

size_t KeyHistory::watchers() const {
  MutexLock lock(mutex_);
  return watchers_.size();
}

absl::Status KeyHistory::Add(KeyWatcher* watcher, const KeyRange& range,
                             const std::string& caller) {
  std::unique_ptr<FairShares::Slot> slot = shares_.Take(caller);
  if (slot == nullptr) {
    return absl::ResourceExhaustedError(
        absl::StrCat("more than ", kMaxWatchers, " clients watch keys at this member of PD"));
  }
  MutexLock lock(mutex_);
  watchers_[watcher] = {range, forgotten_, std::move(slot)};
  return absl::OkStatus();
}

void KeyHistory::Remove(KeyWatcher* watcher) {
  MutexLock lock(mutex_);
  watchers_.erase(watcher);
}

}  // namespace flotilla::pd
