#include "client/feed/follow.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "client/feed/succession.h"
#include "common/base/feed_name.h"
#include "common/base/status_macros.h"
#include "common/pdclient/waiter.h"

namespace flotilla::feed {
namespace {

// The readers of a named feed trust that its position is a revision of this cluster.
absl::Status CheckFirstPosition(pdclient::PdClient& pd, Timestamp after) {
  keyspace::v1::GetSuccessionRequest request;
  request.set_keys(request.ANY);
  pdclient::Waiter<Succession> waiter;
  client::AskSuccession(pd, request, waiter.callback());
  ASSIGN_OR_RETURN(const Succession succession, waiter.Wait());
  std::string problem(CheckSameCluster(succession, pd.cluster_id(), after).message());
  if (problem.empty() && succession.is_standby() &&
      OriginOf(pd.cluster_id(), after) == Origin::kUnknown) {
    problem = fmt::format("this is a standby, and revision {} may be from another cluster", after);
  }
  if (problem.empty()) return absl::OkStatus();
  return absl::OutOfRangeError(problem +
                               "; create the feed without --after, and watch it with --contents");
}

}  // namespace

absl::StatusOr<Timestamp> PresentPosition(pdclient::PdClient& pd) {
  // PD passes the next position within two milliseconds.
  constexpr int kMaxRequests = 1000;
  Timestamp position = 0;
  for (int i = 0; i < kMaxRequests; ++i) {
    pdclient::Waiter<Timestamp> waiter;
    pd.GetTimestamps(1, waiter.callback());
    ASSIGN_OR_RETURN(const Timestamp present, waiter.Wait());
    if (position == 0) position = PositionFrom(pd.cluster_id(), present);
    if (present >= position) return position;
  }
  return absl::UnavailableError("PD's clock stands still; try again");
}

absl::StatusOr<Timestamp> LoadPosition(client::GcAdmin& gc, const std::string& name) {
  ASSIGN_OR_RETURN(const gc::v1::GetStatusResponse status, gc.Status());
  for (const pdpb::GCBarrierInfo& barrier : status.barriers()) {
    if (barrier.barrier_id() == BarrierOfFeed(name)) return barrier.barrier_ts();
  }
  return absl::NotFoundError(fmt::format(
      "there is no feed {}: create it with `flotilla feed create`; one that was not read for a day "
      "has expired, and lost changes",
      name));
}

absl::Status SavePosition(client::GcAdmin& gc, const std::string& name, Timestamp position) {
  pdpb::GCBarrierInfo barrier;
  barrier.set_barrier_id(BarrierOfFeed(name));
  barrier.set_barrier_ts(position);
  barrier.set_ttl_seconds(kPositionTtl.count());
  return gc.SetBarrier(barrier).status();
}

absl::Status CheckName(const std::string& name) {
  constexpr size_t kMaxNameBytes = 64;
  const auto is_allowed = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; };
  if (!name.empty() && name.size() <= kMaxNameBytes && std::ranges::all_of(name, is_allowed)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("a feed's name has 1 to 64 letters, digits, '-' and '_'");
}

absl::StatusOr<Timestamp> CreateNamed(pdclient::PdClient& pd, const std::string& name,
                                      Timestamp after) {
  RETURN_IF_ERROR(CheckName(name));
  client::GcAdmin gc(&pd);
  const absl::Status found = LoadPosition(gc, name).status();
  if (found.ok()) return absl::AlreadyExistsError(fmt::format("feed {} exists already", name));
  if (!absl::IsNotFound(found)) return found;
  if (after == 0) {
    ASSIGN_OR_RETURN(after, PresentPosition(pd));
  } else {
    RETURN_IF_ERROR(CheckFirstPosition(pd, after));
  }
  RETURN_IF_ERROR(SavePosition(gc, name, after));
  return after;
}

absl::Status DeleteNamed(client::GcAdmin& gc, const std::string& name) {
  const absl::Status status = gc.DeleteBarrier(BarrierOfFeed(name)).status();
  return absl::IsNotFound(status) ? absl::NotFoundError("there is no feed " + name) : status;
}

absl::Status Follow(const client::RangeSource& source, Options options, const std::string& name,
                    const std::function<bool(Batch&)>& on_batch) {
  constexpr env::Duration kLongestSilence = std::chrono::milliseconds(200);
  constexpr env::Duration kSaveInterval = std::chrono::seconds(1);
  if (source.core == nullptr) return absl::FailedPreconditionError("this client has no feeds");
  client::GcAdmin gc(&source.core->locator().pd());
  if (!name.empty()) {
    if (options.after != 0) {
      return absl::InvalidArgumentError("a named feed begins at its position, not at a timestamp");
    }
    ASSIGN_OR_RETURN(options.after, LoadPosition(gc, name));
    options.is_own_revision = true;
  }
  Timestamp saved = options.after;
  ASSIGN_OR_RETURN(const std::shared_ptr<Feed> feed, Feed::Open(source, options));
  const absl::Cleanup cancel = [&feed] { feed->Cancel(); };
  const env::Clock& clock = source.core->clock();
  env::Instant next_save = clock.Now() + kSaveInterval;
  // What the reader has accepted, without its events.
  Batch last;
  const auto save = [&]() -> absl::Status {
    if (name.empty() || last.resolved <= saved) return absl::OkStatus();
    // Saving would create a feed again that somebody has deleted.
    RETURN_IF_ERROR(LoadPosition(gc, name).status());
    RETURN_IF_ERROR(SavePosition(gc, name, last.resolved));
    saved = last.resolved;
    return absl::OkStatus();
  };
  while (true) {
    feed->Await(kLongestSilence);
    absl::StatusOr<std::optional<Batch>> taken = feed->Take();
    if (!taken.ok()) {
      save().IgnoreError();
      return taken.status();
    }
    Batch& batch = taken->has_value() ? **taken : last;
    if (!on_batch(batch)) return save();
    last = {{}, batch.resolved, batch.delay};
    if (clock.Now() < next_save) continue;
    // After another failure the next attempt follows. Until then more is repeated after a crash.
    if (absl::Status status = save(); absl::IsNotFound(status)) return status;
    next_save = clock.Now() + kSaveInterval;
  }
}

}  // namespace flotilla::feed
