#include "client/backup/cluster_feed.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>
#include <utility>

#include "client/backup/archive.h"
#include "client/backup/cluster_keys.h"
#include "common/base/bytes.h"
#include "common/base/history_keyspace.h"
#include "common/base/status_macros.h"

namespace flotilla::backup {
namespace {

constexpr env::Duration kListingInterval = std::chrono::seconds(1);
constexpr env::Duration kShortestIdlePause = std::chrono::milliseconds(2);
constexpr env::Duration kLongestIdlePause = std::chrono::milliseconds(50);

}  // namespace

std::string IdOf(const v1::KeySet& set) {
  const char* const kind = set.transactional() ? "transactional" : "raw";
  return set.keyspace().empty() ? kind : fmt::format("{} {}", set.keyspace_id(), kind);
}

std::vector<KeyRange> RangesOf(const v1::KeySet& set, bool has_keyspaces) {
  if (has_keyspaces && set.keyspace().empty()) return PlainRangesBesideKeyspaces();
  return {KeyRange()};
}

TaskOr<std::map<std::string, v1::KeySet>> ListSetsWithFeeds(Cluster& cluster, const Scope& scope) {
  CO_ASSIGN_OR_RETURN(const v1::Contents contents, co_await cluster.ListSets(scope));
  co_return SetsWithFeeds(contents);
}

absl::StatusOr<std::map<std::string, v1::KeySet>> SetsWithFeeds(const v1::Contents& contents) {
  // Each has a feed, with its requests and the events that it has read ahead.
  constexpr size_t kMaxSets = 1024;
  std::map<std::string, v1::KeySet> sets;
  for (const v1::KeySet& set : contents.sets()) {
    if (HasFeed(set, contents.has_raw_history())) (sets[IdOf(set)] = set).clear_parts();
  }
  if (!sets.empty() && sets.size() <= kMaxSets) return sets;
  return absl::FailedPreconditionError(
      sets.empty()
          ? "these keys have no feeds: raw keys need a keyspace with history"
          : fmt::format("one command follows at most {} sets of keys; choose one with --keyspace",
                        kMaxSets));
}

std::string HistoryNotice(const char* job) {
  return fmt::format("the raw keys have history for this {}, so their writes cost more and need PD",
                     job);
}

Followed::~Followed() {
  if (feed != nullptr) feed->Cancel();
}

StatusTask Followed::Open(Cluster& cluster, feed::Options options) {
  CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await cluster.HasKeyspaces());
  CO_ASSIGN_OR_RETURN(const ClusterKeys listed, co_await cluster.OpenListed(set));
  keys = cluster.WithoutRing(listed);
  options.ranges = RangesOf(set, has_keyspaces);
  // A set is that of one keyspace, whichever had its name before.
  options.follows_name = false;
  options.had_history = true;
  resolved = options.after;
  CO_ASSIGN_OR_RETURN(feed, feed::Feed::Open(keys->client().source(), options));
  co_return absl::OkStatus();
}

absl::StatusOr<std::optional<feed::Batch>> Followed::Take(Runtime& runtime) {
  ASSIGN_OR_RETURN(std::optional<feed::Batch> batch, feed->Take());
  if (batch.has_value() && std::exchange(delay, batch->delay).ok() && !delay.ok()) {
    runtime.Notify(fmt::format("waiting for the {}: {}", NameOf(set), FromAbsl(delay.message())));
  }
  return batch;
}

env::Duration LongerPause(env::Duration pause) {
  return std::clamp(2 * pause, kShortestIdlePause, kLongestIdlePause);
}

ClusterFeed::ClusterFeed(Cluster* cluster, Scope scope, bool has_raw_history, feed::Options options,
                         OnBatch on_batch)
    : cluster_(*cluster),
      runtime_(cluster->runtime()),
      scope_(std::move(scope)),
      has_raw_history_(has_raw_history),
      options_(std::move(options)),
      on_batch_(std::move(on_batch)) {}

uint64_t ClusterFeed::resolved() const {
  uint64_t least = has_listed_ ? options_.after : 0;
  for (const auto& [id, followed] : sets_) least = std::min(least, followed.resolved);
  return least;
}

void ClusterFeed::CatchUpWith(uint64_t timestamp) {
  next_listing_ = {};
  for (const auto& [id, followed] : sets_) followed.feed->CatchUpWith(timestamp);
}

StatusTask ClusterFeed::Refresh() {
  CO_ASSIGN_OR_RETURN(const uint64_t now, co_await cluster_.NewTimestamp());
  CO_ASSIGN_OR_RETURN(const uint32_t created, co_await cluster_.LastKeyspaceNumber());
  CO_ASSIGN_OR_RETURN(const v1::Contents contents, co_await cluster_.ListSets(scope_));
  if (contents.has_raw_history() != has_raw_history_) {
    co_return absl::AbortedError("the cluster now has feeds for all raw keys");
  }
  CO_ASSIGN_OR_RETURN(const auto listed, SetsWithFeeds(contents));
  for (const auto& entry : listed) {
    Followed& followed = sets_[entry.first];
    followed.set = entry.second;
    if (followed.feed != nullptr) continue;
    const absl::Status opened = co_await followed.Open(cluster_, options_);
    if (!opened.ok()) sets_.erase(entry.first);
    // Its keyspace may have been deleted after the listing.
    if (!absl::IsNotFound(opened) || scope_.keyspace.has_value()) CO_RETURN_IF_ERROR(opened);
  }
  std::erase_if(sets_, [&](const auto& entry) {
    if (listed.contains(entry.first)) return false;
    runtime_.Notify(fmt::format("the {} are deleted or archived", NameOf(entry.second.set)));
    return true;
  });
  // PD of the previous release does not report the last number.
  if (has_raw_history_ && !scope_.keyspace.has_value()) {
    CO_RETURN_IF_ERROR(co_await NoteMissed(std::max(created, contents.last_keyspace_number())));
  }
  has_listed_ = true;
  options_.after = now;
  co_return absl::OkStatus();
}

StatusTask ClusterFeed::NoteMissed(uint32_t last_number) {
  const uint32_t known = std::min(last_number, last_number_.value_or(last_number));
  std::set<uint32_t> found;
  for (const auto& [id, followed] : sets_) {
    const uint32_t number = KeyspaceNumber(followed.set.keyspace_id());
    if (number > known) found.insert(number);
  }
  if (known + found.size() < last_number) {
    CO_ASSIGN_OR_RETURN(const uint64_t after_deletion, co_await cluster_.NewTimestamp());
    if (!missed_.has_value()) missed_.emplace().set_first(options_.after + 1);
    missed_->set_last(after_deletion);
  }
  last_number_ = last_number;
  co_return absl::OkStatus();
}

StatusTask ClusterFeed::Poll() {
  if (runtime_.clock().Now() >= next_listing_) {
    const absl::Status listed = co_await Refresh();
    next_listing_ = runtime_.clock().Now() + kListingInterval;
    const bool is_away = absl::IsUnavailable(listed) || absl::IsDeadlineExceeded(listed);
    if (!is_away || !has_listed_) CO_RETURN_IF_ERROR(listed);
    if (is_away) runtime_.Notify(fmt::format("waiting for PD: {}", FromAbsl(listed.message())));
  }
  CO_RETURN_IF_ERROR(co_await runtime_.Sleep(pause_));
  pause_ = LongerPause(pause_);
  for (auto& entry : sets_) {
    Followed& followed = entry.second;
    absl::StatusOr<std::optional<feed::Batch>> batch = followed.Take(runtime_);
    if (!batch.ok()) {
      // Stores refuse the keys of a deleted keyspace, which the listing then lacks.
      const std::string failed = entry.first;
      CO_RETURN_IF_ERROR(co_await Refresh());
      co_return sets_.contains(failed) ? batch.status() : absl::OkStatus();
    }
    if (!batch->has_value()) continue;
    feed::Batch& taken = **batch;
    if (!taken.events.empty()) pause_ = {};
    CO_RETURN_IF_ERROR(co_await on_batch_(followed, taken));
    followed.resolved = std::max(followed.resolved, taken.resolved);
  }
  co_return absl::OkStatus();
}

}  // namespace flotilla::backup
