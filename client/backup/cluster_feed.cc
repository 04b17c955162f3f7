#include "client/backup/cluster_feed.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>
#include <utility>

#include "client/backup/archive.h"
#include "client/backup/cluster_keys.h"
#include "common/base/bytes.h"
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

ClusterFeed::Followed::~Followed() {
  if (feed != nullptr) feed->Cancel();
}

ClusterFeed::ClusterFeed(Cluster* cluster, Scope scope, feed::Options options, OnBatch on_batch,
                         OnSet on_set)
    : cluster_(*cluster),
      runtime_(cluster->runtime()),
      scope_(std::move(scope)),
      options_(std::move(options)),
      on_batch_(std::move(on_batch)),
      on_set_(std::move(on_set)) {}

uint64_t ClusterFeed::resolved() const {
  uint64_t least = has_listed_ ? options_.after : 0;
  for (const auto& [id, followed] : sets_) least = std::min(least, followed.resolved);
  return least;
}

void ClusterFeed::CatchUpWith(uint64_t timestamp) {
  next_listing_ = {};
  for (const auto& [id, followed] : sets_) followed.feed->CatchUpWith(timestamp);
}

StatusTask ClusterFeed::Add(const v1::KeySet& set) {
  CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await cluster_.HasKeyspaces());
  absl::StatusOr<ClusterKeys> keys = co_await cluster_.OpenListed(set);
  // Its keyspace was deleted after the listing.
  if (absl::IsNotFound(keys.status()) && !scope_.keyspace.has_value()) co_return absl::OkStatus();
  CO_RETURN_IF_ERROR(keys.status());
  feed::Options options = options_;
  options.ranges = RangesOf(set, has_keyspaces);
  CO_ASSIGN_OR_RETURN(auto feed, feed::Feed::Open(keys->client().source(), options));
  const std::string id = IdOf(set);
  Followed& followed = sets_[id];
  followed.set = set;
  followed.set.clear_parts();
  followed.resolved = options.with_contents ? 0 : options.after;
  followed.keys = *std::move(keys);
  followed.feed = std::move(feed);
  absl::Status status;
  if (on_set_) status = co_await on_set_(followed);
  if (!status.ok()) sets_.erase(id);
  co_return status;
}

StatusTask ClusterFeed::Refresh() {
  CO_ASSIGN_OR_RETURN(const uint64_t now, co_await cluster_.NewTimestamp());
  CO_ASSIGN_OR_RETURN(const v1::Contents contents, co_await cluster_.ListSets(scope_));
  std::set<std::string> listed;
  for (const v1::KeySet& set : contents.sets()) {
    const std::string id = IdOf(set);
    if (!HasFeed(set) || !listed.insert(id).second || sets_.contains(id)) continue;
    if (listed.size() > kMaxSets) {
      co_return absl::FailedPreconditionError(fmt::format(
          "one command follows at most {} sets of keys; choose one with --keyspace", kMaxSets));
    }
    CO_RETURN_IF_ERROR(co_await Add(set));
  }
  std::erase_if(sets_, [&](const auto& entry) {
    if (listed.contains(entry.first)) return false;
    runtime_.Notify(fmt::format("the {} are deleted or disabled", NameOf(entry.second.set)));
    return true;
  });
  if (listed.empty()) {
    co_return absl::FailedPreconditionError(
        "these keys have no feeds: raw keys need a keyspace that was created with --history");
  }
  has_listed_ = true;
  options_.after = now;
  options_.with_contents = false;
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
  pause_ = std::clamp(2 * pause_, kShortestIdlePause, kLongestIdlePause);
  for (auto& entry : sets_) {
    Followed& followed = entry.second;
    absl::StatusOr<std::optional<feed::Batch>> batch = followed.feed->Take();
    if (!batch.ok()) {
      // Stores refuse the keys of a deleted keyspace, which the listing then lacks.
      const std::string failed = entry.first;
      CO_RETURN_IF_ERROR(co_await Refresh());
      co_return sets_.contains(failed) ? batch.status() : absl::OkStatus();
    }
    if (!batch->has_value()) continue;
    feed::Batch& taken = **batch;
    if (!taken.events.empty()) pause_ = {};
    if (std::exchange(followed.delay, taken.delay).ok() && !taken.delay.ok()) {
      runtime_.Notify(fmt::format("waiting for the {}: {}", NameOf(followed.set),
                                  FromAbsl(taken.delay.message())));
    }
    CO_RETURN_IF_ERROR(co_await on_batch_(followed, taken));
    followed.resolved = std::max(followed.resolved, taken.resolved);
  }
  co_return absl::OkStatus();
}

}  // namespace flotilla::backup
