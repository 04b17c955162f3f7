#include "pd/leader/leadership.h"

#include <cstdlib>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "pd/meta/cluster_version.h"
#include "pd/meta/member.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {
namespace {

// Each election causes only a few events.
constexpr size_t kInboxCapacity = 1024;
constexpr env::Duration kRetryInterval = std::chrono::milliseconds(200);
// A leader that has no lease for this long hands on. Elections and lost heartbeats take less.
constexpr env::Duration kSilentLimit = std::chrono::seconds(3);
constexpr env::Duration kHandOnInterval = std::chrono::milliseconds(700);

Release HighestVersion(const ScheduleConfig& config) {
  return config.raise_cluster_version ? kNewestClusterVersion : kOldestClusterVersion;
}

// Feeds take a timestamp from before the founding for one of another cluster.
int64_t TimestampFloorOf(const meta::v1::ClusterMeta& cluster) {
  return std::max(cluster.tso_limit_ms(), cluster.created_at_ms() - 1);
}

}  // namespace

void VersionKeeper::Tick(const std::shared_ptr<LeaderState>& state) {
  if (clock_->Now() < next_) return;
  next_ = clock_->Now() + kInterval;
  const MetaReader reader = store_->reader();
  const Release version = VersionOf(MustRead(reader.Cluster()));
  state->version = version;
  if (version >= HighestVersion(state->directives.Get()->config)) return;
  const Release possible =
      FindOldest(reader, {kNewestClusterVersion, "this member of PD"}).release.Line();
  if (possible <= version) return;
  if (const absl::Status refused = store_->RefuseOlder(possible); !refused.ok()) {
    std::string why(refused.message());
    if (absl::IsFailedPrecondition(refused) && why != told_) {
      LOG_WARN("PD leader: cluster version stays {}: {}", version.ToString(), why);
      told_ = std::move(why);
    }
    return;
  }
  meta::v1::Command command;
  command.mutable_raise_cluster_version()->set_version(possible.ToString());
  store_->Propose(
      state->term, std::move(command),
      [state, possible](const absl::StatusOr<meta::v1::Result>& result) {
        if (!result.ok()) {
          // It is tried again.
          LOG_INFO("PD leader: could not raise the cluster version, retrying: {}",
                   result.status().ToString());
          return;
        }
        state->version = possible;
        LOG_INFO(
            "PD leader: cluster version raised to {}, older releases cannot be started any more",
            possible.ToString());
      });
}

absl::Status NotLeaderStatus() { return absl::UnavailableError("not leader"); }

absl::Status CheckHasRegions(const LeaderState& state) {
  if (state.has_regions) return absl::OkStatus();
  return absl::UnavailableError("PD's new leader is still loading the regions");
}

Leadership::Leadership(const env::Clock* clock, env::Random random,
                       const LeadershipOptions& options, MetaStore* store,
                       std::shared_ptr<const multiraft::LeaderLease> lease)
    : clock_(clock),
      random_(random),
      options_(options),
      store_(store),
      lease_(std::move(lease)),
      inbox_(kInboxCapacity),
      version_keeper_(clock, store),
      gc_driver_(clock, store) {}

Leadership::~Leadership() { OnStepDown(); }

void Leadership::OnLeaderReady(Term term) {
  {
    MutexLock lock(mutex_);
    ready_term_ = term;
  }
  inbox_.PushCompletion(Elected{term});
}

void Leadership::OnStepDown() {
  std::shared_ptr<LeaderState> withdrawn;
  {
    MutexLock lock(mutex_);
    if (ready_term_ == Term()) return;
    ready_term_ = Term();
    withdrawn.swap(published_);
  }
  if (withdrawn != nullptr) {
    LOG_INFO("PD member: stepped down, its term as leader was {}", withdrawn->term);
    withdrawn->tso->Close(NotLeaderStatus());
    withdrawn->ids->Close(NotLeaderStatus());
    withdrawn->coordinator->splits().Close(NotLeaderStatus());
    withdrawn->streams.Close(NotLeaderStatus());
    // Freeing many regions takes long, so the stage must hold the last reference.
    withdrawn.reset();
  }
  inbox_.PushCompletion(SteppedDown{});
}

std::shared_ptr<LeaderState> Leadership::Current() const {
  std::shared_ptr<LeaderState> state;
  {
    MutexLock lock(mutex_);
    state = published_;
  }
  if (state == nullptr || !StillLeads(*state)) return nullptr;
  return state;
}

bool Leadership::StillLeads(const LeaderState& state) const {
  return lease_->ValidAt(clock_->Now()) && lease_->term() == state.term;
}

bool Leadership::RunOnce() {
  taken_.clear();
  inbox_.TakeAll(taken_);
  for (const Event& event : taken_) {
    std::visit([this](const auto& one) { Handle(one); }, event);
  }
  if (!term_.has_value()) {
    next_run_.reset();
    return false;
  }
  if (state_ != nullptr && !state_->has_regions) {
    LoadPageOfRegions(*state_);
    HandOnIfSilent(clock_->Now());
    return true;
  }
  const env::Instant now = clock_->Now();
  if (next_run_.has_value() && now < *next_run_) return false;
  if (state_ == nullptr) {
    next_run_ = now + kRetryInterval;
    Begin();
  } else {
    next_run_ = now + options_.schedule.tick_interval;
    // A leader without a lease may be deposed already: it must not schedule anything.
    if (StillLeads(*state_)) {
      state_->directive_source.FollowTime();
      state_->directive_source.FollowStores(state_->cluster);
      state_->cluster.JudgeHealth(members_.judge());
      MaybeReleaseTimestamps();
      state_->coordinator->Tick();
      version_keeper_.Tick(state_);
      gc_driver_.Tick(state_);
      state_->leases.Tick(*store_, state_->term);
    }
    HandOnIfSilent(now);
  }
  return state_ != nullptr && !state_->has_regions;
}

void Leadership::HandOnIfSilent(env::Instant now) {
  if (StillLeads(*state_)) {
    hand_on_at_ = now + kSilentLimit;
  } else if (now >= hand_on_at_) {
    LOG_WARN("PD leader: no lease in term {}, transferring leadership", state_->term);
    hand_on_at_ = now + kHandOnInterval;
    members_.hand_on();
  }
}

// Timestamps never go back, so a first one from a wrong clock would misdate all later commits.
void Leadership::HoldTimestampsIfUnconfirmed(LeaderState& state,
                                             const meta::v1::ClusterMeta& cluster) {
  if (state.clocks == nullptr || state.clocks->time().is_set() || state.cluster.Stores().empty())
    return;
  const int64_t floor_ms = TimestampFloorOf(cluster);
  if (std::abs(clock_->WallMillis() - floor_ms) > ClockVote::kToleranceMs)
    state.tso->Hold(floor_ms);
}

void Leadership::MaybeReleaseTimestamps() {
  // Stores that run have reached a new leader by then.
  constexpr env::Duration kPatience = std::chrono::seconds(5);
  const std::optional<env::Duration> waited = state_->tso->LongestHeld();
  if (!waited.has_value()) return;
  const ClockVote& clocks = *state_->clocks;
  if (clocks.time().is_set() ||
      (*waited >= kPatience && clocks.outcome() != ClockVote::Outcome::kOutvoted)) {
    state_->tso->Release();
  }
}

void Leadership::Handle(const Elected& event) {
  term_ = event.term;
  hand_on_at_ = clock_->Now() + kSilentLimit;
  state_.reset();
  next_run_.reset();
}

void Leadership::Handle(const SteppedDown&) {
  term_.reset();
  state_.reset();
}

void Leadership::Handle(const Prepared& event) {
  if (term_ != event.term || state_ != nullptr) return;
  if (event.status.ok()) {
    next_run_.reset();
  } else {
    LOG_WARN("PD leader: could not prepare the cluster, retrying: {}", event.status.ToString());
  }
}

void Leadership::Begin() {
  if (members_.clocks != nullptr) {
    members_.count_clocks();
    // If no other member takes over, this one leads with the majority's time in a moment.
    if (members_.clocks->outcome() == ClockVote::Outcome::kOutvoted) return members_.hand_on();
  }
  const meta::v1::ClusterMeta cluster = MustRead(store_->reader().Cluster());
  if (cluster.cluster_id() != 0) {
    Lead(cluster);
    return;
  }
  meta::v1::Command command;
  uint64_t id = 0;
  while (id == 0) id = random_.Next();
  command.mutable_init_cluster()->set_cluster_id(id);
  command.mutable_init_cluster()->set_cluster_version(HighestVersion(options_.schedule).ToString());
  Prepare(std::move(command));
}

void Leadership::Prepare(meta::v1::Command command) {
  store_->Propose(*term_, std::move(command),
                  [this, term = *term_](absl::StatusOr<meta::v1::Result> result) {
                    inbox_.PushCompletion(Prepared{term, result.status()});
                  });
}

void Leadership::Lead(const meta::v1::ClusterMeta& cluster) {
  auto state = std::make_shared<LeaderState>(*term_, clock_, options_.schedule, store_);
  state->cluster_id = ClusterId(cluster.cluster_id());
  state->clocks = members_.clocks;
  state->bootstrapped = cluster.bootstrapped();
  state->version = VersionOf(cluster);
  const MetaReader reader = store_->reader();
  for (const metapb::Store& store : MustRead(reader.Stores())) {
    state->cluster.PutStore(store);
    state->cluster.PutSettings(StoreId(store.id()),
                               FromProto(MustRead(reader.StoreSettings(store.id()))));
  }
  AddCallbacks(state, cluster);
  HoldTimestampsIfUnconfirmed(*state, cluster);
  // The last leader saved its limit at most one window ahead of its timestamps.
  const int64_t now_ms = state->tso->PhysicalNow();
  state->timestamps.Begin(
      cluster.tso_limit_ms() == 0 ? now_ms : cluster.tso_limit_ms() - options_.tso_window_ms,
      now_ms);
  // The default keyspace is not cut out: it shares the first regions with whatever has no keyspace.
  for (const keyspacepb::KeyspaceMeta& keyspace : MustRead(reader.Keyspaces(0, 0))) {
    const std::vector<std::string> borders = state->directive_source.AddKeyspace(keyspace);
    if (keyspace.id() != 0) state->coordinator->splits().AddBorders(borders);
  }
  state->directive_source.Refresh();
  if (VersionOf(cluster) < kOldestClusterVersion) {
    // A hold would keep no way back open, because the data are migrated.
    const std::string version = kNewestClusterVersion.ToString();
    LOG_INFO("PD leader: raising the cluster version to {} after a full stop", version);
    meta::v1::Command command;
    command.mutable_raise_cluster_version()->set_version(version);
    command.mutable_raise_cluster_version()->set_after_full_stop(true);
    return Prepare(std::move(command));
  }
  // Rings are counted as their regions are loaded, rather than later under the cluster's lock.
  state->cluster.WithView([directives = state->directives.Get()](const ClusterView& view) {
    for (const auto& [keyspace, ring] : directives->rings) view.regions.CensusOf(ring);
  });
  next_region_ = 0;
  LoadPageOfRegions(*state);
  {
    MutexLock lock(mutex_);
    if (ready_term_ != state->term) return;
    published_ = state;
  }
  state_ = state;
}

void Leadership::LoadPageOfRegions(LeaderState& state) {
  std::vector<metapb::Region> page =
      MustRead(store_->reader().Regions(next_region_, kRegionsLoadedAtOnce));
  for (metapb::Region& region : page) {
    next_region_ = region.id() + 1;
    state.cluster.LoadRegion(RegionFromMeta(std::move(region)));
  }
  if (page.size() == kRegionsLoadedAtOnce && next_region_ != 0) return;
  state.has_regions = true;
  state.streams.WakeAll();
  LOG_INFO("PD leader: leads cluster {} in term {}: {} stores, {} regions", state.cluster_id,
           state.term, state.cluster.Stores().size(), state.cluster.region_count());
}

void Leadership::AddCallbacks(const std::shared_ptr<LeaderState>& state,
                              const meta::v1::ClusterMeta& cluster) {
  // The parts live in the state, so their callbacks must not keep it alive; what they start does,
  // until it ends.
  const std::weak_ptr<LeaderState> weak = state;
  state->tso = std::make_unique<TsoOracle>(
      clock_, TimestampFloorOf(cluster),
      [store = store_, weak](int64_t limit_ms, absl::AnyInvocable<void(absl::Status) &&> done) {
        std::shared_ptr<LeaderState> held = weak.lock();
        CHECK(held != nullptr) << "a timestamp was requested after the leadership ended";
        meta::v1::Command command;
        command.mutable_save_tso_limit()->set_limit_ms(limit_ms);
        if (held->version.load() >= kNewestClusterVersion) {
          command.mutable_save_tso_limit()->set_agreed_ms(held->AgreedMillis());
        }
        store->Propose(
            held->term, std::move(command),
            [held, done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
              std::move(done)(result.status());
            });
      },
      options_.tso_window_ms);
  state->ids = std::make_unique<IdAllocator>(
      [store = store_, weak](uint64_t count, IdAllocator::Callback done) {
        std::shared_ptr<LeaderState> held = weak.lock();
        CHECK(held != nullptr) << "an id was requested after the leadership ended";
        meta::v1::Command command;
        command.mutable_reserve_ids()->set_count(count);
        store->Propose(
            held->term, std::move(command),
            [held, done = std::move(done)](absl::StatusOr<meta::v1::Result> result) mutable {
              if (result.ok()) {
                std::move(done)(result->first_id());
              } else {
                std::move(done)(result.status());
              }
            });
      },
      options_.id_reservation);
  state->coordinator = std::make_unique<Coordinator>(
      Coordinator::Parts{&state->cluster, &state->operators, &state->streams, &state->directives},
      random_.Fork("coordinator"),
      [weak](uint32_t count, absl::AnyInvocable<void(absl::StatusOr<uint64_t>) &&> done) {
        const std::shared_ptr<LeaderState> held = weak.lock();
        CHECK(held != nullptr) << "the coordinator outlived its leadership";
        held->ids->Allocate(count, std::move(done));
      },
      [store = store_, weak](StoreId id) {
        const std::shared_ptr<LeaderState> held = weak.lock();
        CHECK(held != nullptr) << "the coordinator outlived its leadership";
        meta::v1::Command command;
        command.mutable_bury_store()->set_store_id(id.value());
        store->Propose(held->term, std::move(command),
                       [store, held, id](const absl::StatusOr<meta::v1::Result>& result) {
                         if (!result.ok()) return;
                         held->ReloadStore(store->reader(), id.value()).IgnoreError();
                         LOG_INFO("store {}: no replicas left, now a tombstone", id);
                       });
      });
}

}  // namespace flotilla::pd
