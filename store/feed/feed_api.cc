#include "store/feed/feed_api.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/auth/caller.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/feed/change_job.h"
#include "store/operation/switch_history.h"
#include "store/request/method.h"

namespace flotilla::store {
namespace {

// A busy region's waiters are looked at no more often than this.
constexpr env::Duration kExaminationInterval = std::chrono::milliseconds(2);
// The resolution of timeouts, and the time in which a waiter learns of a new leader or version.
constexpr env::Duration kWaitSweepInterval = std::chrono::milliseconds(50);
constexpr env::Duration kAgingInterval = std::chrono::seconds(5);

}  // namespace

FeedApi::FeedApi(const KvDependencies& store, Parts parts)
    : store_(store),
      parts_(std::move(parts)),
      recent_bytes_(std::make_shared<RecentWrites::StoreBytes>(0)),
      events_(parts_.metrics->AddCounter("flotilla_store_feed_events_total",
                                         "Events that change feeds have read")),
      figures_(parts_.metrics, [this](metrics::Samples& samples) {
        samples.AddGauge("flotilla_store_feed_waiters", "Ranges for whose changes feeds wait",
                         static_cast<double>(waiter_count_.load()));
        samples.AddGauge("flotilla_store_feed_bytes",
                         "Memory of the recently written keys that are kept for feeds",
                         static_cast<double>(recent_bytes_->load()));
      }) {}

void FeedApi::SetWaker(env::Waker* waker) {
  waker_ = waker;
  arrived_.SetWaker(waker);
  written_.SetWaker(waker);
}

void FeedApi::AddMethods(Methods& methods) {
  // A feed ignores those keys of a bookmark that lie outside its range.
  methods.Add(&FeedApi::Read, this,
              {.name = "flotilla.feed.v1.Feeds/Read",
               .callers = kApplications | auth::kPdMembers,
               .work = WorkClass::kCopy,
               .keys = ItsRange<auth::kRead>,
               .is_thread_safe = false});
  methods.Add(&FeedApi::Wait, this,
              {.name = "flotilla.feed.v1.Feeds/Wait",
               .callers = kApplications | auth::kPdMembers,
               .work = WorkClass::kWait,
               .keys = ItsRange<auth::kRead>,
               .is_thread_safe = false});
}

absl::Status FeedApi::Prepare(const feed::v1::ReadRequest& request, TxnRead& read) const {
  const kvrpcpb::Context& context = request.context();
  if (request.after() > request.version() || request.version() == txn::kMaxTimestamp ||
      context.isolation_level() != kvrpcpb::SI ||
      (request.contents() && request.after() != request.version())) {
    return errors::kInvalidFeed.Status(
        "it needs the isolation level SI, and two timestamps in order");
  }
  read.version = request.version();
  read.is_heavy = true;
  read.checks_erasures = false;
  const std::string& start = request.range().start_key();
  const std::string& end = request.range().end_key();
  if (request.transactional()) return parts_.txn->SetScanRanges(context, start, end, read);
  RETURN_IF_ERROR(store_.codec->CheckContext(context));
  RETURN_IF_ERROR(store_.codec->CheckRawRange(context, start, end));
  RETURN_IF_ERROR(CheckHistory(*store_.codec, read.view->region, start, request.after()));
  read.ranges = {read.view->region.Clip(store_.codec->EncodeRange(start, end))};
  if (read.ranges.front().IsEmpty()) read.ranges.clear();
  return absl::OkStatus();
}

void FeedApi::Read(const feed::v1::ReadRequest& request, feed::v1::ReadResponse* response,
                   Responder done) {
  // A feed that is catching up keeps the versions that it still needs, as a snapshot does.
  parts_.txn->readers()->OnRead(request.after(), request.range().start_key());
  const auto prepare = [&, call = &done.call()](TxnRead& read) {
    read.call = call;
    return Prepare(request, read);
  };
  auto count = [&events = events_, response, done = std::move(done)](absl::Status status) mutable {
    events.Increment(response->events_size());
    std::move(done)(std::move(status));
  };
  const auto open = [this, &request, response](
                        const TxnRead& read,
                        RegionSnapshot& snapshot) -> absl::StatusOr<std::unique_ptr<RangeJob>> {
    // The point is raised before versions go, and the snapshot is taken already.
    const txn::Timestamp collected = parts_.safe_points->GcOf(request.after(), {}, read.ranges);
    if (request.after() < collected) {
      return errors::kHistoryLost.Status("timestamp ", request.after(),
                                         " is below the GC safe point ", collected);
    }
    const bool had_none = recent_bytes_->load() == 0;
    auto job = ChangeJob::Open({&request, response, &snapshot, &read.ranges, store_.codec,
                                store_.clock->WallMillis(), recent_bytes_});
    if (had_none && waker_ != nullptr) waker_->Wake();
    MutexLock lock(aging_.mutex);
    aging_.regions.insert(snapshot.view().region.id());
    return job;
  };
  parts_.txn->Read(request, response, std::move(count), prepare, open);
}

void FeedApi::Wait(const feed::v1::WaitRequest& request, feed::v1::WaitResponse* response,
                   Responder done) {
  // Whatever is wrong, the Read that follows an empty response names it.
  const absl::StatusOr<RegionViewPtr> view = store_.reader->Admit(request.context(), Access::kRead);
  if (!view.ok() || request.context().cluster_id() != store_.cluster_id.value() ||
      !IsBookmarkOf(request.bookmark(), (*view)->region)) {
    return std::move(done)(absl::OkStatus());
  }
  // The keys of a deleted keyspace vanish without a record.
  if (const std::string& start = request.range().start_key();
      !store_.codec->CheckRawRange(request.context(), start, request.range().end_key()).ok() &&
      !store_.codec->TxnRanges(request.context(), start, request.range().end_key()).ok()) {
    return std::move(done)(absl::OkStatus());
  }
  const auth::CallerPtr& caller = done.call().caller;
  auto slot = shares_.Take(caller == nullptr ? "" : caller->name);
  if (slot == nullptr) {
    return std::move(done)(absl::ResourceExhaustedError(
        absl::StrCat("feeds wait for ", kMaxWaiters, " ranges here, which is the limit")));
  }
  ++waiter_count_;
  const PublishedPeer& peer = *(*view)->peer;
  const uint64_t wait_ms = std::min<uint64_t>(request.wait_ms(), env::Millis(kLongestWait));
  arrived_.PushCompletion(
      {*view, store_.codec->EncodeRange(request.range().start_key(), request.range().end_key()),
       request.after(), request.bookmark().index(), peer.generation.load(), peer.recent.erasures(),
       store_.clock->Now() + std::chrono::milliseconds(wait_ms), response, std::move(done),
       std::move(slot)});
  if (is_stopped_) Stop();
}

std::function<void()> FeedApi::CallBackFor(RegionId region_id) {
  return [this, region_id] { written_.PushCompletion(RegionId(region_id)); };
}

bool FeedApi::IsQuiet(Waiter& waiter) {
  PublishedPeer& peer = *waiter.view->peer;
  // Read first: the keys of all entries up to it are noted already.
  const uint64_t index = peer.applying.load();
  const auto keys = peer.recent.KeysAfter(waiter.generation, waiter.index, waiter.range,
                                          CallBackFor(waiter.view->region.id()));
  if (!keys.has_value() || !keys->empty()) return false;
  // The engine may not have its record yet.
  if (peer.recent.last_erasure_index() > waiter.index) return false;
  const absl::StatusOr<Erasures> erasures =
      LoadErasures(*store_.engine, waiter.range, waiter.after);
  if (!erasures.ok() || !erasures->empty()) return false;
  waiter.index = std::max(waiter.index, index);
  // A split or a snapshot changes the data without a write.
  return peer.generation.load() == waiter.generation &&
         peer.applied_version.load() == waiter.view->region.version();
}

void FeedApi::End(Waiter& waiter) {
  --waiter_count_;
  waiter.slot.reset();
  std::exchange(waiter.done, nullptr)(absl::OkStatus());
}

void FeedApi::Examine(RegionId region_id) {
  const auto found = waiters_.find(region_id);
  if (found == waiters_.end()) return;
  std::vector<Waiter>& waiters = found->second;
  const Waiter& oldest = *std::ranges::min_element(waiters, {}, &Waiter::index);
  const std::shared_ptr<PublishedPeer> peer = oldest.view->peer;
  const uint64_t index = peer->applying.load();
  const auto keys =
      peer->recent.KeysAfter(oldest.generation, oldest.index, {}, CallBackFor(region_id));
  const auto has_key_in = [&keys](const KeyRange& range) {
    const auto key = std::ranges::lower_bound(*keys, range.start);
    return key != keys->end() && range.Contains(*key);
  };
  for (Waiter& waiter : waiters) {
    if (!keys || waiter.view->peer != peer || waiter.erasures != peer->recent.erasures() ||
        has_key_in(waiter.range)) {
      End(waiter);
    } else {
      waiter.index = std::max(waiter.index, index);
    }
  }
  std::erase_if(waiters, [](const Waiter& waiter) { return waiter.done == nullptr; });
  if (waiters.empty()) waiters_.erase(found);
}

void FeedApi::Sweep(env::Instant now) {
  for (auto& [region_id, waiters] : waiters_) {
    for (Waiter& waiter : waiters) {
      const RegionView& view = *waiter.view;
      if (cuts_waits_ || !view.IsLedHere() || view.peer->generation.load() != waiter.generation) {
        End(waiter);
      } else if (waiter.until <= now) {
        // Read first: all commits up to it are applied, so IsQuiet sees them.
        waiter.response->set_safe_ts(parts_.safe_ts(view));
        waiter.response->set_is_quiet(IsQuiet(waiter));
        waiter.response->set_index(waiter.index);
        End(waiter);
      }
    }
    std::erase_if(waiters, [](const Waiter& waiter) { return waiter.done == nullptr; });
  }
  std::erase_if(waiters_, [](const auto& entry) { return entry.second.empty(); });
}

void FeedApi::AgeRecentWrites() {
  MutexLock lock(aging_.mutex);
  std::erase_if(aging_.regions, [this](RegionId region_id) {
    const RegionViewPtr view = parts_.index->Find(region_id);
    return view == nullptr || !view->peer->recent.Age();
  });
}

bool FeedApi::RunOnce() {
  std::vector<Waiter> arrived;
  arrived_.TakeAll(arrived);
  for (Waiter& waiter : arrived) {
    if (!IsQuiet(waiter)) {
      End(waiter);
      continue;
    }
    const RegionId region_id = waiter.view->region.id();
    waiters_[region_id].push_back(std::move(waiter));
  }
  std::vector<RegionId> written;
  written_.TakeAll(written);
  unexamined_.insert(written.begin(), written.end());
  const env::Instant now = store_.clock->Now();
  if (!unexamined_.empty() && now >= next_examination_) {
    next_examination_ = now + kExaminationInterval;
    for (const RegionId region_id : std::exchange(unexamined_, {})) Examine(region_id);
  }
  if (now >= next_sweep_) {
    next_sweep_ = now + kWaitSweepInterval;
    Sweep(now);
  }
  if (now >= aging_.next && recent_bytes_->load() != 0) {
    aging_.next = now + kAgingInterval;
    AgeRecentWrites();
  }
  return false;
}

std::optional<env::Instant> FeedApi::next_deadline() const {
  if (!unexamined_.empty()) return next_examination_;
  if (!waiters_.empty()) return next_sweep_;
  return recent_bytes_->load() == 0 ? std::nullopt : std::optional(aging_.next);
}

void FeedApi::Stop() {
  std::vector<Waiter> waiters;
  if (!is_stopped_.exchange(true)) {
    for (auto& [region_id, of_region] : std::exchange(waiters_, {})) {
      for (Waiter& waiter : of_region) End(waiter);
    }
  }
  arrived_.TakeAll(waiters);
  for (Waiter& waiter : waiters) End(waiter);
}

}  // namespace flotilla::store
