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
constexpr env::Duration kIdlePause = std::chrono::milliseconds(50);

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

ClusterFeed::ClusterFeed(const Cluster& cluster, client::Admin* admin, Scope scope,
                         feed::Options options, const env::Clock* clock, Notice notice)
    : cluster_(cluster),
      admin_(*admin),
      scope_(std::move(scope)),
      options_(std::move(options)),
      clock_(*clock),
      notice_(std::move(notice)) {}

uint64_t ClusterFeed::resolved() const {
  uint64_t least = has_listed_ ? options_.after : 0;
  for (const auto& [id, followed] : sets_) least = std::min(least, followed.resolved);
  return least;
}

absl::Status ClusterFeed::Open(Followed& followed) const {
  followed.session = cluster_.open_session(OptionsFor(cluster_, followed.set.keyspace()));
  feed::Source source;
  if (followed.set.transactional()) {
    ASSIGN_OR_RETURN(client::TxnClient* const client, followed.session->transactions());
    source = feed::Source::Of(client->engine());
  } else {
    ASSIGN_OR_RETURN(client::RawClient* const client, followed.session->raw());
    source = feed::Source::Of(client->core());
  }
  feed::Options options = options_;
  options.ranges = RangesOf(followed.set, has_keyspaces_);
  followed.resolved = options.with_contents ? 0 : options.after;
  ASSIGN_OR_RETURN(followed.feed, feed::Feed::Open(source, options));
  return absl::OkStatus();
}

absl::Status ClusterFeed::Refresh(const std::function<absl::Status(const Followed&)>& on_set) {
  if (!has_listed_) {
    ASSIGN_OR_RETURN(has_keyspaces_, HasKeyspaces(cluster_));
  }
  ASSIGN_OR_RETURN(const uint64_t now, NewTimestamp(admin_));
  ASSIGN_OR_RETURN(v1::Contents contents, ListSets(admin_, scope_, has_keyspaces_));
  std::set<std::string> listed;
  for (v1::KeySet& set : *contents.mutable_sets()) {
    const std::string id = IdOf(set);
    if (!HasFeed(set) || !listed.insert(id).second || sets_.contains(id)) continue;
    if (listed.size() > kMaxSets) {
      return absl::FailedPreconditionError(fmt::format(
          "one command follows at most {} sets of keys; choose one with --keyspace", kMaxSets));
    }
    set.clear_parts();
    Followed& followed = sets_[id];
    followed.set = std::move(set);
    absl::Status status = Open(followed);
    if (status.ok()) status = on_set(followed);
    if (!status.ok()) sets_.erase(id);
    RETURN_IF_ERROR(status);
  }
  std::erase_if(sets_, [&](const auto& entry) {
    if (listed.contains(entry.first)) return false;
    notice_(fmt::format("the {} are deleted or disabled", NameOf(entry.second.set)));
    return true;
  });
  if (listed.empty()) {
    return absl::FailedPreconditionError(
        "these keys have no feeds: raw keys need a keyspace that was created with --history");
  }
  has_listed_ = true;
  options_.after = now;
  options_.with_contents = false;
  return absl::OkStatus();
}

absl::Status ClusterFeed::Poll(const OnBatch& on_batch,
                               const std::function<absl::Status(const Followed&)>& on_set) {
  if (clock_.Now() >= next_listing_) {
    const absl::Status listed = Refresh(on_set);
    next_listing_ = clock_.Now() + kListingInterval;
    const bool is_away = absl::IsUnavailable(listed) || absl::IsDeadlineExceeded(listed);
    if (!is_away || !has_listed_) RETURN_IF_ERROR(listed);
    if (is_away) notice_(fmt::format("waiting for PD: {}", FromAbsl(listed.message())));
  }
  if (std::exchange(was_idle_, true) && !sets_.empty()) {
    sets_.begin()->second.feed->Await(kIdlePause);
  }
  for (auto& [id, followed] : sets_) {
    absl::StatusOr<std::optional<feed::Batch>> batch = followed.feed->Take();
    if (!batch.ok()) {
      // Stores refuse the keys of a deleted keyspace, which the listing then lacks.
      const std::string failed = id;
      RETURN_IF_ERROR(Refresh(on_set));
      return sets_.contains(failed) ? batch.status() : absl::OkStatus();
    }
    if (!batch->has_value()) continue;
    feed::Batch& taken = **batch;
    was_idle_ &= taken.events.empty();
    if (std::exchange(followed.delay, taken.delay).ok() && !taken.delay.ok()) {
      notice_(fmt::format("waiting for the {}: {}", NameOf(followed.set),
                          FromAbsl(taken.delay.message())));
    }
    RETURN_IF_ERROR(on_batch(followed, taken));
    followed.resolved = std::max(followed.resolved, taken.resolved);
  }
  return absl::OkStatus();
}

}  // namespace flotilla::backup
