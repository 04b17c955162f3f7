#include "tests/sim/watcher.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>
#include <utility>

namespace flotilla::sim {
namespace {

using feed::v1::Event;
using Value = testing::SnapshotHistory::Value;

Value ValueAsOf(const Watcher::Changes& changes, const std::string& key, uint64_t timestamp) {
  const auto versions = changes.find(key);
  if (versions == changes.end()) return std::nullopt;
  const auto later = versions->second.upper_bound(timestamp);
  return later == versions->second.begin() ? std::nullopt : std::prev(later)->second;
}

std::vector<std::string> KeysOfEvent(const Event& event, std::vector<std::string> all) {
  if (event.kind() != Event::DELETE_RANGE) return {event.key()};
  const KeyRange range{event.key(), event.end_key()};
  std::erase_if(all, [&range](const std::string& key) { return !range.Contains(key); });
  return all;
}

Value ValueOfEvent(const Event& event) {
  return event.kind() == Event::PUT ? Value(event.value()) : std::nullopt;
}

}  // namespace

void WithTimestamp(client::Core& core, std::function<void(client::Timestamp)> use) {
  if (!core.BeginOperation().ok()) return;
  core.locator().pd().GetTimestamps(1, [&core, use](const absl::StatusOr<uint64_t>& timestamp) {
    core.executor().PostAfter(std::chrono::milliseconds(timestamp.ok() ? 0 : 100),
                              [&core, use, timestamp] {
                                if (core.closing()) return;
                                timestamp.ok() ? use(*timestamp) : WithTimestamp(core, use);
                              });
    core.EndOperation();
  });
}

// Checks one feed.
class Watcher::Checker {
 public:
  Checker(const Watcher& watcher, const feed::Options& options, const Changes& truth,
          Timestamp until)
      : watcher_(watcher), options_(options), truth_(truth), until_(until) {}

  void OnBatch(const feed::Batch& batch) {
    for (const Event& event : batch.events) {
      // Only a raw feed's contents can be hit by a deletion, and the test has no others.
      if (event.kind() == Event::GAP && options_.with_contents) {
        has_gap_ = true;
      } else if (event.kind() == Event::CURRENT) {
        const bool is_new = contents_.emplace(event.key(), event.value()).second;
        if (!is_new || resolved_ != 0 || !seen_.empty()) Report("has contents out of turn", event);
      } else {
        for (const std::string& key : KeysOfEvent(event, watcher_.keys_)) OnChange(key, event);
      }
    }
    if (batch.resolved < resolved_) Report(fmt::format("goes back to {}", batch.resolved));
    resolved_ = batch.resolved;
  }

  void OnEnd() const {
    if (resolved_ == 0 || options_.after > until_) return;
    std::map<std::string, std::string> contents;
    for (const auto& [key, versions] : truth_) {
      if (!options_.ranges.front().Contains(key)) continue;
      if (const Value value = ValueAsOf(truth_, key, options_.after)) contents[key] = *value;
      for (const auto& [timestamp, value] : versions) {
        if (timestamp <= options_.after || timestamp > std::min(resolved_, until_)) continue;
        if (!seen_.contains({key, timestamp}))
          Report(fmt::format("skips {} at {}", key, timestamp));
      }
    }
    if (!options_.with_contents) contents.clear();
    if (!has_gap_ && contents != contents_) Report("has other contents than the keys had");
  }

 private:
  void OnChange(const std::string& key, const Event& event) {
    const Timestamp timestamp = event.timestamp();
    if (timestamp <= std::max(resolved_, options_.after)) Report("has resolved an event", event);
    if (!options_.ranges.front().Contains(key)) Report("leaves its range", event);
    Timestamp& of_key = last_of_key_[key];
    if (timestamp <= of_key || (options_.by_commit && timestamp < last_)) {
      Report("is out of order", event);
    }
    of_key = last_ = timestamp;
    seen_.emplace(key, timestamp);
    if (timestamp > until_) return;
    if (!truth_.contains(key) || !truth_.at(key).contains(timestamp) ||
        truth_.at(key).at(timestamp) != ValueOfEvent(event)) {
      Report("has a change that did not happen", event);
    }
    const bool has_old = options_.with_old_values && event.kind() != Event::DELETE_RANGE;
    if ((event.has_old_value() ? Value(event.old_value()) : std::nullopt) !=
        (has_old ? ValueAsOf(truth_, key, timestamp - 1) : std::nullopt)) {
      Report("has a wrong old value", event);
    }
  }

  void Report(const std::string& what, const Event& event = {}) const {
    watcher_.context_.violations->Add(fmt::format("feed: the one after {} {} {:.200}",
                                                  options_.after, what, event.ShortDebugString()));
  }

  const Watcher& watcher_;
  const feed::Options& options_;
  const Changes& truth_;
  const Timestamp until_;
  Timestamp resolved_ = 0;
  Timestamp last_ = 0;
  std::map<std::string, Timestamp> last_of_key_;
  std::set<std::pair<std::string, Timestamp>> seen_;
  std::map<std::string, std::string> contents_;
  bool has_gap_ = false;
};

Watcher::Watcher(client::RangeSource source, std::vector<std::string> keys, bool is_reference,
                 const testing::WorkloadContext& context, const env::Random& random)
    : source_(source),
      keys_(std::move(keys)),
      is_reference_(is_reference),
      context_(context),
      random_(random) {}

feed::Options Watcher::DrawOptions(Timestamp after) {
  feed::Options options{.after = after, .with_old_values = true};
  options.progress_interval = std::chrono::milliseconds(random_.Between(100, 2000));
  if (is_reference_) return options;
  if (random_.Chance(0.5)) {
    const size_t first = random_.Uniform(keys_.size());
    const size_t last = random_.Between(first, keys_.size() - 1);
    options.ranges = {{keys_[first], keys_[last] + '\0'}};
  }
  options.with_contents = random_.Chance(0.3);
  options.with_old_values = random_.Chance(0.5);
  options.by_commit = random_.Chance(0.6);
  if (random_.Chance(0.5)) options.piece_bytes = random_.Between(1, 400);
  if (random_.Chance(0.5)) options.max_held_bytes = random_.Between(500, 3000);
  return options;
}

void Watcher::Begin(Timestamp after) {
  resolved_ = after;
  readings_.push_back({DrawOptions(after)});
  feed_ = feed::Feed::Open(source_, readings_.back().options).value();
  Take();
}

void Watcher::Take() {
  client::Core& core = *source_.core;
  if (core.closing()) return;
  const std::string name = source_.transactions == nullptr ? "raw feed" : "txn feed";
  absl::StatusOr<std::optional<feed::Batch>> batch = feed_->Take();
  if (!batch.ok()) {
    ++(*context_.tallies)[name].refused;
    has_lost_history_ = true;
    if (!client::IsSnapshotTooOld(batch.status())) {
      context_.violations->Add("feed: it ends with " + batch.status().ToString());
    }
    is_busy_ = !is_reference_;
    if (is_busy_) WithTimestamp(core, [this](Timestamp now) { Begin(now); });
    return;
  }
  if (batch->has_value()) {
    (*context_.tallies)[name].done += (*batch)->events.size();
    resolved_ = std::max(resolved_, (*batch)->resolved);
    readings_.back().batches.push_back(**std::move(batch));
  }
  if (resolved_ >= goal_) {
    is_busy_ = false;
    return feed_->Cancel();
  }
  const bool may_dawdle = !is_reference_ && goal_ == UINT64_MAX;
  if (may_dawdle && random_.Chance(0.03)) {
    feed_->Cancel();
    // It goes back now and then, so that it has a backlog.
    const Timestamp earlier = readings_[random_.Uniform(readings_.size())].options.after;
    return Begin(random_.Chance(0.3) ? earlier : resolved_);
  }
  const std::chrono::milliseconds pause(may_dawdle && random_.Chance(0.02) ? 1500 : 0);
  feed_->WhenReady([this, &core, pause] { core.executor().PostAfter(pause, [this] { Take(); }); });
}

void Watcher::Finish() {
  WithTimestamp(*source_.core, [this](Timestamp now) { goal_ = now; });
}

Watcher::Changes Watcher::FirstChanges() const {
  Changes changes;
  for (const feed::Batch& batch : readings_.front().batches) {
    for (const Event& event : batch.events) {
      for (const std::string& key : KeysOfEvent(event, keys_)) {
        changes[key][event.timestamp()] = ValueOfEvent(event);
      }
    }
  }
  return changes;
}

void Watcher::Check(const Changes& truth, Timestamp until) const {
  for (const Reading& reading : readings_) {
    Checker checker(*this, reading.options, truth, until);
    for (const feed::Batch& batch : reading.batches) checker.OnBatch(batch);
    checker.OnEnd();
  }
}

}  // namespace flotilla::sim
