#include "common/multiraft/health_monitor.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <chrono>
#include <functional>

#include "common/base/coding.h"
#include "common/env/random.h"

namespace flotilla::multiraft {
namespace {

constexpr uint64_t kPdPatienceMs = 3000;
constexpr uint64_t kCongestedMs = 300;
constexpr uint64_t kLateMs = kCongestedMs / kClearlyBetter;
constexpr int kMaxBadLinks = 64;
constexpr size_t kPaddingBytes = 1600;
// It is counted in election timeouts. A host that seldom writes must forget its fast syncs before
// PD blames a busier one for a slowness that all disks have.
constexpr uint64_t kSyncMemory = 8;
constexpr size_t kMinSyncSamples = 5;
constexpr size_t kMaxSyncSamples = 7;
// A link's delay is the third longest of its last round trips. That shows a steady loss of packets,
// but not a single pause.
constexpr size_t kRoundTrips = 80;
constexpr size_t kPresentRoundTrips = 10;
constexpr size_t kIgnoredRoundTrips = 2;
constexpr size_t kPendingRoundTrips = 2;
// A tick that is so late shows that threads wait for a core.
constexpr env::Duration kLateTick = std::chrono::milliseconds(30);
constexpr env::Duration kBacklogMemory = std::chrono::seconds(2);

int64_t WholeMicros(env::Duration time) {
  return std::chrono::duration_cast<std::chrono::microseconds>(time).count();
}

// More than half of the values are at least as large as the result.
uint64_t LowerMedian(std::vector<uint64_t>& values) {
  if (values.empty()) return 0;
  const auto middle = values.begin() + (std::ssize(values) - 1) / 2;
  std::nth_element(values.begin(), middle, values.end());
  return *middle;
}

// It then needs a full packet, also between zones, where it is compressed. So a wrong MTU shows
// before a leader depends on the link, and for as long as it lasts.
void Pad(liveness::v1::Probe& probe) {
  constexpr int kPaddingField = 15;
  env::Random random(static_cast<uint64_t>(probe.sent_us()));
  std::string& padding =
      *probe.GetReflection()->MutableUnknownFields(&probe)->AddLengthDelimited(kPaddingField);
  while (padding.size() < kPaddingBytes) PutBigEndian64(padding, random.Next());
}

}  // namespace

uint64_t HealthMonitor::Stall::Update(const StageState& now) {
  ticks = last.has_work && now.has_work && now.steps == last.steps ? ticks + 1 : 0;
  last = now;
  return ticks;
}

uint64_t HealthMonitor::RecentMaximum::Update(uint64_t value, size_t count) {
  values.push_back(value);
  if (values.size() > count) values.pop_front();
  return std::ranges::max(values);
}

// A link is compared with its own best time, because a distant zone is no fault.
void HealthMonitor::Partner::AddRoundTrip(int64_t micros) {
  fastest_us = std::min(fastest_us, micros);
  round_trips_us.push_back(std::max(micros, std::exchange(support_wait_us, 0)));
  if (round_trips_us.size() > kRoundTrips) round_trips_us.pop_front();
  if (round_trips_us.size() <= kIgnoredRoundTrips + kPendingRoundTrips) return;
  delay_ms = DelayOfLast(kRoundTrips);
  present_delay_ms = DelayOfLast(kPresentRoundTrips);
}

uint64_t HealthMonitor::Partner::DelayOfLast(size_t count) const {
  const auto end = round_trips_us.end();
  std::array<int64_t, kIgnoredRoundTrips + 1> longest = {};
  // The newest ones may still be excused.
  std::partial_sort_copy(end - static_cast<ptrdiff_t>(std::min(count, round_trips_us.size())),
                         end - kPendingRoundTrips, longest.begin(), longest.end(),
                         std::greater<>());
  return static_cast<uint64_t>(longest.back() - fastest_us) / 1000;
}

void HealthMonitor::Partner::ExcuseRoundTrips() {
  std::fill_n(round_trips_us.rbegin(), std::min(round_trips_us.size(), kPendingRoundTrips),
              fastest_us);
}

uint64_t HealthMonitor::MillisOf(uint64_t ticks) const {
  return static_cast<uint64_t>(env::Millis(config_->tick_interval * static_cast<int64_t>(ticks)));
}

std::vector<net::Envelope> HealthMonitor::Tick(const Readings& readings, env::Instant now) {
  MutexLock lock(mutex_);
  if (++tick_ == 1) started_at_ = now;
  const bool is_late = now - std::exchange(ticked_at_, now) > config_->tick_interval + kLateTick;
  last_backlog_ = is_late ? now : std::max(last_backlog_, readings.last_backlog);
  symptoms_.set_is_busy(now < last_backlog_ + kBacklogMemory);
  symptoms_.set_leader_priority(config_->leader_priority);
  symptoms_.set_wall_ms(readings.wall_ms);
  MeasureStalls(readings);
  MeasureSyncs(readings.fastest_sync);
  MeasureLinks();
  handicap_ = FindHandicap();
  if (tick_ % config_->heartbeat_ticks != 0) return {};
  return MakeProbes(now);
}

// An earlier stall is forgotten soon, because it must not keep a host from replacing a leader whose
// disk hangs now.
void HealthMonitor::MeasureStalls(const Readings& readings) {
  const uint64_t timeout = config_->election_timeout_ticks;
  unsynced_for_ = readings.log.steps == log_.last.steps ? unsynced_for_ + 1 : 0;
  const uint64_t log = log_.Update(readings.log);
  const uint64_t read = readers_.Update(readings.readers);
  const uint64_t raft = readings.missed_raft_ticks;
  uint64_t apply = 0;
  appliers_.resize(readings.appliers.size());
  for (size_t i = 0; i < appliers_.size(); ++i)
    apply = std::max(apply, appliers_[i].Update(readings.appliers[i]));
  symptoms_.set_unsynced_ms(MillisOf(unsynced_for_));
  symptoms_.set_log_stall_ms(MillisOf(log));
  symptoms_.set_read_stall_ms(MillisOf(read));
  symptoms_.set_apply_stall_ms(MillisOf(apply));
  symptoms_.set_raft_stall_ms(MillisOf(raft));
  symptoms_.set_recent_stall_ms(
      MillisOf(recent_stalls_.Update(std::max({log, read, apply, raft}), timeout * 3 / 2)));
  if (!pd_silent_for_.has_value()) return;
  symptoms_.set_recent_pd_silence_ms(
      MillisOf(recent_pd_silences_.Update(++*pd_silent_for_, 3 * timeout)));
}

void HealthMonitor::MeasureSyncs(env::Duration fastest) {
  const uint64_t period = tick_ / config_->election_timeout_ticks;
  if (fastest != env::Duration::max()) {
    env::Duration& known = syncs_.try_emplace(period, fastest).first->second;
    known = std::min(known, fastest);
  }
  if (syncs_.size() > kMaxSyncSamples ||
      (!syncs_.empty() && syncs_.begin()->first + kSyncMemory < period)) {
    syncs_.erase(syncs_.begin());
  }
  std::vector<uint64_t> micros;
  micros.reserve(syncs_.size());
  for (const auto& [when, time] : syncs_) micros.push_back(std::max<int64_t>(WholeMicros(time), 1));
  symptoms_.set_sync_us(micros.size() < kMinSyncSamples ? 0 : LowerMedian(micros));
}

void HealthMonitor::MeasureLinks() {
  std::erase_if(partners_, [tick = tick_](const auto& one) {
    return std::max(one.second.shares_until, one.second.asks_until) < tick;
  });
  std::optional<uint64_t> delay_ms;
  std::optional<uint64_t> silent_for;
  std::optional<uint64_t> blocked_for;
  const auto lower = [](std::optional<uint64_t>& least, uint64_t value) {
    least = std::min(least.value_or(value), value);
  };
  for (auto& [id, partner] : partners_) {
    const bool is_alive = partner.alive_until >= tick_;
    ++partner.silent_for;
    partner.blocked_for = is_alive ? partner.blocked_for + 1 : 0;
    partner.congested_for =
        partner.present_delay_ms >= kCongestedMs ? partner.congested_for + 1 : 0;
    if (partner.alive_until == 0) continue;
    if (symptoms_.is_busy() || partner.symptoms.is_busy()) partner.ExcuseRoundTrips();
    // A partner without a common group may have stopped asking, or ask only because it is failing.
    if (partner.shares_until >= tick_) {
      lower(silent_for, partner.silent_for);
      if (is_alive) lower(blocked_for, partner.blocked_for);
    }
    if (!is_alive) continue;
    // The link to a new or a busy partner has not shown that it is good.
    if (partner.round_trips_us.size() >= kPresentRoundTrips && !partner.symptoms.is_busy()) {
      lower(delay_ms, std::max<uint64_t>(partner.delay_ms, 1));
    }
  }
  symptoms_.set_delay_ms(delay_ms.value_or(0));
  symptoms_.set_silent_ms(MillisOf(silent_for.value_or(0)));
  symptoms_.set_blocked_ms(MillisOf(blocked_for.value_or(0)));
}

std::shared_ptr<const Handicap> HealthMonitor::FindHandicap() const {
  const uint64_t timeout = config_->election_timeout_ticks;
  Handicap own;
  own.election_timeout_ms = MillisOf(timeout);
  // Applying may wait for a flush, and a read for a queue of others, so they get more time.
  const uint64_t patience_ms = MillisOf(timeout * 5 / 2);
  if (symptoms_.read_stall_ms() >= patience_ms) own.stall = "it reads nothing from its disk";
  if (symptoms_.apply_stall_ms() >= patience_ms) own.stall = "it applies no entries";
  own.is_log_stalled = symptoms_.log_stall_ms() >= own.election_timeout_ms;
  if (own.is_log_stalled) own.stall = "its log does not sync";
  own.stall_ms =
      std::max({symptoms_.log_stall_ms(), symptoms_.apply_stall_ms(), symptoms_.read_stall_ms()});
  if (const uint64_t silent_ms = MillisOf(pd_silent_for_.value_or(0));
      silent_ms >= std::max(kPdPatienceMs, own.election_timeout_ms)) {
    own.without_pd_ms = silent_ms;
  }
  const auto has_bad_link = [timeout](const auto& entry) {
    return entry.second.blocked_for > 2 * timeout || entry.second.congested_for >= 3 * timeout;
  };
  if (own.stall.empty() && own.without_pd_ms == 0 && std::ranges::none_of(partners_, has_bad_link))
    return nullptr;
  for (const auto& [id, partner] : partners_) {
    if (partner.alive_until >= tick_) own.partners[id] = Describe(partner, own);
  }
  return std::make_shared<const Handicap>(std::move(own));
}

Handicap::Partner HealthMonitor::Describe(const Partner& partner, const Handicap& own) const {
  const uint64_t timeout = config_->election_timeout_ticks;
  const liveness::v1::Symptoms& theirs = partner.symptoms;
  const uint64_t probe_age_ms = MillisOf(tick_ + timeout - partner.alive_until);
  const uint64_t pd_silence_ms = theirs.recent_pd_silence_ms();
  return {.blocked_ms = MillisOf(partner.blocked_for),
          .congestion_ms = partner.congested_for >= 3 * timeout ? partner.present_delay_ms : 0,
          .stall_ms = theirs.recent_stall_ms(),
          // An idle partner may not have noticed yet that all disks have stopped.
          .has_synced =
              !own.is_log_stalled || theirs.unsynced_ms() + probe_age_ms < symptoms_.log_stall_ms(),
          .reaches_pd = pd_silence_ms != 0 && pd_silence_ms <= kPdPatienceMs / 2,
          .bad_links = partner.bad_links};
}

std::vector<net::Envelope> HealthMonitor::MakeProbes(env::Instant now) const {
  const int64_t now_us = WholeMicros(now.time_since_epoch());
  liveness::v1::Probe probe;
  probe.set_sent_us(now_us);
  probe.set_started_us(WholeMicros(started_at_.time_since_epoch()));
  *probe.mutable_symptoms() = symptoms_;
  for (const auto& [id, partner] : partners_) {
    const bool is_bad =
        std::max(partner.blocked_for, partner.silent_for) >= config_->election_timeout_ticks ||
        partner.present_delay_ms > kLateMs;
    if (!is_bad || probe.bad_links_size() == kMaxBadLinks) continue;
    liveness::v1::Link& link = *probe.add_bad_links();
    link.set_to(id.value());
    link.set_delay_ms(partner.present_delay_ms);
    link.set_silent_ms(MillisOf(partner.silent_for));
    link.set_blocked_ms(MillisOf(partner.blocked_for));
  }
  std::vector<net::Envelope> probes;
  for (const bool is_beside_entries : {false, true}) {
    if (is_beside_entries && tick_ / config_->heartbeat_ticks % 2 == 0) break;
    probe.set_is_beside_entries(is_beside_entries);
    if (is_beside_entries) Pad(probe);
    for (const auto& [id, partner] : partners_) {
      const Lane& lane = partner.lanes[is_beside_entries];
      probe.set_echo_us(lane.sent_us);
      probe.set_held_us(now_us - lane.arrived_us);
      probe.set_is_only_answer(partner.shares_until < tick_);
      probe.clear_support_request();
      if (auto request = is_beside_entries ? std::nullopt : liveness_->Request(id, now))
        *probe.mutable_support_request() = *std::move(request);
      probes.push_back(net::MakeProbe(config_->store_id, id, Bytes(probe.SerializeAsString()),
                                      is_beside_entries));
    }
  }
  return probes;
}

std::optional<net::Envelope> HealthMonitor::OnProbe(const net::Envelope& envelope,
                                                    env::Instant now) {
  liveness::v1::Probe probe;
  const StoreId from = envelope.from_store;
  const std::string_view bytes = envelope.context.view();
  if (from == config_->store_id ||
      !probe.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return std::nullopt;
  if (probe.has_support_response()) {
    liveness_->OnResponse(from, probe.support_response(), now);
    MeasureSupport(from, probe.support_response(), now);
    return std::nullopt;
  }
  Measure(from, probe, WholeMicros(now.time_since_epoch()));
  if (!probe.has_support_request()) return std::nullopt;
  auto response = liveness_->OnRequest(from, probe.support_request(), now);
  if (!response.has_value()) return std::nullopt;
  probe.Clear();
  *probe.mutable_support_response() = *std::move(response);
  return net::MakeProbe(config_->store_id, from, Bytes(probe.SerializeAsString()));
}

void HealthMonitor::Measure(StoreId from, const liveness::v1::Probe& probe, int64_t now_us) {
  MutexLock lock(mutex_);
  Partner& partner = partners_[from];
  if (!probe.is_only_answer()) partner.asks_until = tick_ + kPartnerTicks;
  partner.alive_until = tick_ + config_->election_timeout_ticks;
  partner.symptoms = probe.symptoms();
  partner.bad_links.assign(probe.bad_links().begin(), probe.bad_links().end());
  // The partner has restarted. Its old delays would make this host look unfit to succeed a leader.
  if (std::exchange(partner.started_us, probe.started_us()) != probe.started_us()) {
    partner.lanes = {};
    partner.round_trips_us.clear();
    partner.support_wait_us = 0;
    partner.delay_ms = partner.present_delay_ms = 0;
  }
  Lane& lane = partner.lanes[probe.is_beside_entries()];
  lane.sent_us = probe.sent_us();
  lane.arrived_us = now_us;
  // An echo from the future belongs to the clock that this machine had before a reboot.
  if (probe.echo_us() <= lane.echo_us || probe.echo_us() > now_us) return;
  const bool is_first = std::exchange(lane.echo_us, probe.echo_us()) == 0;
  partner.silent_for = 0;
  const int64_t elapsed_us = now_us - probe.echo_us();
  const uint64_t late_ms = std::max(symptoms_.delay_ms(), partner.symptoms.delay_ms());
  if (probe.is_beside_entries()) {
    partner.blocked_for = 0;
  } else if (partner.round_trips_us.size() < kPresentRoundTrips && late_ms > kLateMs) {
    // A link that begins while all others of one end are late would take that for its best time.
    partner.delay_ms = partner.present_delay_ms = late_ms;
  } else if (!is_first) {
    // Entries would add the time of their queue, and the first echo may be for an earlier process.
    partner.AddRoundTrip(elapsed_us - std::clamp<int64_t>(probe.held_us(), 0, elapsed_us));
  }
}

// TCP repairs a loss when the next packet arrives. Probes and responses take turns on a connection,
// so if one kind is repaired too soon to look late, the other waits all the longer.
void HealthMonitor::MeasureSupport(StoreId from, const liveness::v1::SupportResponse& response,
                                   env::Instant now) {
  // A response without a lease names no request.
  if (response.lease_ms() == 0) return;
  MutexLock lock(mutex_);
  const auto partner = partners_.find(from);
  if (partner == partners_.end()) return;
  int64_t& longest = partner->second.support_wait_us;
  longest =
      std::max(longest, WholeMicros(now - env::Instant(env::Duration(response.request_ns()))));
}

void HealthMonitor::OnPdAnswered() {
  MutexLock lock(mutex_);
  pd_silent_for_ = 0;
}

void HealthMonitor::TakeContacts(Contacts& contacts) {
  MutexLock lock(mutex_);
  for (const StoreId id : contacts.partners) partners_[id].shares_until = tick_ + 2 * kPartnerTicks;
  // On a narrow link a probe may wait for long behind entries that do arrive.
  for (const StoreId id : contacts.answered_appends) {
    if (const auto it = partners_.find(id); it != partners_.end()) it->second.blocked_for = 0;
  }
  contacts.partners.clear();
  contacts.answered_appends.clear();
}

bool HealthMonitor::WantsSync() const {
  MutexLock lock(mutex_);
  return !log_.last.has_work && unsynced_for_ + 1 >= config_->election_timeout_ticks / 2;
}

std::shared_ptr<const Handicap> HealthMonitor::handicap() const {
  MutexLock lock(mutex_);
  return handicap_;
}

bool HealthMonitor::IsAiling(StoreId store) const {
  const uint64_t timeout = config_->election_timeout_ticks;
  MutexLock lock(mutex_);
  if (store == config_->store_id) return symptoms_.recent_stall_ms() >= MillisOf(timeout);
  const auto partner = partners_.find(store);
  return partner != partners_.end() &&
         (partner->second.symptoms.recent_stall_ms() >= MillisOf(timeout) ||
          partner->second.blocked_for >= timeout);
}

liveness::v1::ServerHealth HealthMonitor::Report() const {
  liveness::v1::ServerHealth health;
  MutexLock lock(mutex_);
  if (tick_ == 0) return health;
  *health.mutable_symptoms() = symptoms_;
  for (const auto& [id, partner] : partners_) {
    liveness::v1::Link& link = *health.add_links();
    link.set_to(id.value());
    link.set_delay_ms(partner.delay_ms);
    link.set_silent_ms(MillisOf(partner.silent_for));
    link.set_blocked_ms(MillisOf(partner.blocked_for));
    if (partner.alive_until >= tick_) *link.mutable_symptoms() = partner.symptoms;
  }
  return health;
}

}  // namespace flotilla::multiraft
