#include "client/web/cluster/monitor.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "common/base/mutex.h"

namespace flotilla::web {
namespace {

// With the timeout of a check, a second, a server that hangs is shown within 1.5 s.
constexpr env::Duration kHealthInterval = std::chrono::milliseconds(400);
constexpr env::Duration kSampleInterval = std::chrono::seconds(1);
// Without viewers: enough for the charts of a page that opens later.
constexpr env::Duration kIdleSampleInterval = std::chrono::seconds(5);
// A page that reloads finds the state still there.
constexpr env::Duration kLinger = std::chrono::seconds(10);
constexpr uint32_t kRegionOperatorHistory = 20;

}  // namespace

// Holds one task for each call in flight and for each new request, and both are bounded. Callbacks
// share it, because they may outlive the monitor.
class Monitor::Inbox {
 public:
  using Task = absl::AnyInvocable<void() &&>;

  void Open(env::Waker* waker) {
    MutexLock lock(mutex_);
    waker_ = waker;
  }
  void Push(Task task) {
    MutexLock lock(mutex_);
    if (waker_ == nullptr) return;
    tasks_.push_back(std::move(task));
    waker_->Wake();
  }
  std::vector<Task> Take() {
    MutexLock lock(mutex_);
    return std::exchange(tasks_, {});
  }

 private:
  Mutex mutex_;
  env::Waker* waker_ ABSL_GUARDED_BY(mutex_) = nullptr;
  std::vector<Task> tasks_ ABSL_GUARDED_BY(mutex_);
};

template <typename Answer, typename Handle>
auto Monitor::OnOwnThread(Handle handle) {
  return [inbox = inbox_, handle = std::move(handle)](Answer answer) {
    inbox->Push([handle, answer = std::move(answer)]() mutable { handle(std::move(answer)); });
  };
}

template <typename Answer, typename Handle>
auto Monitor::ForRegion(const std::shared_ptr<WatchedRegion>& region, Handle handle) {
  return OnOwnThread<absl::StatusOr<Answer>>(
      [weak = std::weak_ptr(region), handle = std::move(handle)](absl::StatusOr<Answer> answer) {
        const std::shared_ptr<WatchedRegion> watched = weak.lock();
        if (watched == nullptr) return;
        watched->has_news = true;
        handle(watched, std::move(answer));
      });
}

Monitor::Monitor(Parts parts)
    : parts_(std::move(parts)),
      inbox_(std::make_shared<Inbox>()),
      viewers_(parts_.metrics->AddGauge("flotilla_web_console_viewers",
                                        "Pages that follow the state of the cluster")),
      resyncs_(parts_.metrics->AddCounter(
          "flotilla_web_console_resyncs_total",
          "Pages that fell behind their updates and were sent a new snapshot")),
      reader_(parts_.admin, parts_.has_keyspaces, parts_.clock,
              [this](absl::StatusOr<PdReport> report) {
                inbox_->Push([this, report = std::move(report)]() mutable {
                  overview_.OnReport(std::move(report));
                });
              }),
      overview_(parts_.deployment),
      feed_(&resyncs_) {}

Monitor::~Monitor() { Close(); }

void Monitor::AddStages(env::Scheduler& scheduler) {
  reader_.SetWaker(scheduler.Add(&reader_));
  inbox_->Open(scheduler.Add(this));
}

void Monitor::Close() {
  inbox_->Open(nullptr);
  inbox_->Take();
  feed_.Clear();
  regions_.clear();
}

void Monitor::Watch(Viewer viewer) {
  inbox_->Push([this, viewer = std::move(viewer)]() mutable { feed_.Add(std::move(viewer)); });
}

void Monitor::WatchRegion(RegionId id, Viewer viewer) {
  inbox_->Push([this, id, viewer = std::move(viewer)]() mutable {
    std::shared_ptr<WatchedRegion>& region = regions_[id];
    if (region == nullptr) {
      region = std::make_shared<WatchedRegion>(&resyncs_);
      AskPd(id, region);
    } else {
      region->has_news = true;
    }
    region->feed.Add(std::move(viewer));
  });
}

void Monitor::GetSamples(uint64_t store, pdclient::Callback<std::string> done) {
  inbox_->Push([this, store, done = std::move(done)]() mutable {
    std::move(done)(overview_.SamplesOf(store));
  });
}

bool Monitor::IsWatched(env::Instant now) {
  std::erase_if(regions_, [](const auto& region) { return region.second->feed.Prune() == 0; });
  const size_t viewers = feed_.Prune();
  viewers_.Set(static_cast<double>(viewers));
  if (viewers > 0 || !regions_.empty()) last_viewed_ = now;
  return last_viewed_.has_value() && now - *last_viewed_ < kLinger;
}

void Monitor::GetHeatMap(pdclient::Callback<std::string> done) {
  inbox_->Push(
      [this, done = std::move(done)]() mutable { std::move(done)(overview_.HeatMapJson()); });
}

bool Monitor::RunOnce() {
  for (Inbox::Task& task : inbox_->Take()) std::move(task)();
  const env::Instant now = parts_.clock->Now();
  const bool was_watched = std::exchange(is_watched_, IsWatched(now));
  reader_.SetWatched(is_watched_);
  if (is_watched_ && !was_watched) next_sample_ = std::min(next_sample_, now + kSampleInterval);
  const toolkit::ClusterState& state = overview_.report().state;
  if (is_watched_ && now >= next_check_) {
    next_check_ = now + kHealthInterval;
    for (const toolkit::MemberState& member : state.members) CheckHealth(member.address);
    for (const toolkit::StoreState& store : state.stores) CheckHealth(store.store.address());
    if (overview_.awaits_pd()) reader_.Refresh();
  }
  const bool is_sample_due = now >= next_sample_;
  if (is_sample_due) {
    next_sample_ = now + (is_watched_ ? kSampleInterval : kIdleSampleInterval);
    if (state.summary.has_value()) reader_.SetWanted(overview_.outages().NextScope().regions);
    overview_.AddSample(now, parts_.clock->WallMillis());
    for (const toolkit::StoreState& store : state.stores) AskForLoad(store.store);
  }
  if (is_watched_ || was_watched) {
    feed_.Publish(overview_.TakeUpdate(now), [this] { return overview_.Snapshot(); });
  }
  for (const auto& [id, region] : regions_) {
    // A store that hangs holds the others' news back until the next round at most.
    if (region->has_news && (is_sample_due || region->watch.is_complete())) Publish(*region);
    if (!is_sample_due) continue;
    AskReplicas(id, region);
    AskPd(id, region);
  }
  return false;
}

std::optional<env::Instant> Monitor::next_deadline() const {
  return is_watched_ ? std::min(next_check_, next_sample_) : next_sample_;
}

void Monitor::CheckHealth(const std::string& address) {
  if (!checking_.insert(address).second) return;
  parts_.probe->CheckHealthAsync(address,
                                 OnOwnThread<absl::Status>([this, address](absl::Status health) {
                                   checking_.erase(address);
                                   overview_.OnHealth(address, std::move(health));
                                 }));
}

void Monitor::AskForLoad(const metapb::Store& store) {
  using Answer = absl::StatusOr<inspection::v1::GetLoadResponse>;
  if (!measuring_.insert(store.id()).second) return;
  inspection::v1::GetLoadRequest request;
  // The heat map needs them also while no page is open.
  request.set_with_regions(true);
  parts_.probe->GetLoad(store.address(), request,
                        OnOwnThread<Answer>([this, id = store.id()](Answer load) {
                          measuring_.erase(id);
                          overview_.OnLoad(id, std::move(load));
                        }));
}

void Monitor::AskPd(RegionId id, const std::shared_ptr<WatchedRegion>& region) {
  using steering::v1::GetOperatorsRequest;
  using steering::v1::GetOperatorsResponse;
  const absl::StatusOr<client::Admin*> admin = parts_.admin();
  if (!admin.ok() || region->calls_to_pd > 0) return;
  region->calls_to_pd = 2;
  (*admin)->pd().GetRegionById(
      id, ForRegion<pdpb::Region>(region, [this, id](const auto& watched, auto answer) {
        --watched->calls_to_pd;
        const bool is_first = !watched->watch.has_region();
        watched->watch.OnRegion(std::move(answer));
        if (is_first) AskReplicas(id, watched);
      }));
  GetOperatorsRequest request;
  request.set_region_id(id.value());
  request.set_history(kRegionOperatorHistory);
  (*admin)->pd().CallMethod<GetOperatorsRequest, GetOperatorsResponse>(
      "flotilla.steering.v1.Steering/GetOperators", std::move(request),
      ForRegion<GetOperatorsResponse>(region, [](const auto& watched, auto answer) {
        --watched->calls_to_pd;
        watched->watch.OnOperators(std::move(answer));
      }));
}

void Monitor::AskReplicas(RegionId id, const std::shared_ptr<WatchedRegion>& region) {
  const std::vector<toolkit::StoreState>& stores = overview_.report().state.stores;
  for (const uint64_t store : region->watch.TakeStoresToAsk()) {
    const auto found = std::find_if(stores.begin(), stores.end(),
                                    [store](const auto& one) { return one.store.id() == store; });
    if (found == stores.end()) {
      region->watch.OnReplica(store, absl::NotFoundError("PD has not listed the store yet"));
      continue;
    }
    parts_.probe->GetReplica(
        found->store.address(), id,
        ForRegion<RegionWatch::Report>(region, [store](const auto& watched, auto answer) {
          watched->watch.OnReplica(store, std::move(answer));
        }));
  }
}

void Monitor::Publish(WatchedRegion& region) const {
  region.has_news = false;
  const std::string json = toolkit::DumpJson(region.watch.ToJson(overview_.report().spaces));
  region.feed.Publish(json, [&json] { return std::string(json); });
}

}  // namespace flotilla::web
