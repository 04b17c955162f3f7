#include "common/multiraft/health_monitor.h"

#include <algorithm>
#include <chrono>
#include <functional>

namespace flotilla::multiraft {
namespace {

// A successor's recent stalls are shorter than this host's by this factor. Under a common cause all
// hosts stall in turn, and moving leaders would only add work.
constexpr uint64_t kClearlyBetter = 4;
constexpr uint64_t kPdPatienceMs = 3000;
constexpr uint64_t kCongestedMs = 300;
// These two are counted in election timeouts.
constexpr uint64_t kStallPeriod = 10;
constexpr uint64_t kSyncMemory = 30;
constexpr size_t kMinSyncSamples = 5;
constexpr size_t kMaxSyncSamples = 7;
// A link's delay is the third longest of its last round trips. That shows a steady loss of packets,
// but not a single pause.
constexpr size_t kRoundTrips = 80;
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

}  // namespace

uint64_t HealthMonitor::Stall::Update(const StageState& now) {
  ticks = last.has_work && now.has_work && now.steps == last.steps ? ticks + 1 : 0;
  last = now;
  return ticks;
}

uint64_t HealthMonitor::RecentMaximum::Update(uint64_t value, bool begins_period) {
  if (begins_period) previous = std::exchange(present, 0);
  present = std::max(present, value);
  return std::max(present, previous);
}

// A link is compared with its own best time, because a distant zone is no fault.
void HealthMonitor::Partner::AddRoundTrip(int64_t micros) {
  fastest_us = std::min(fastest_us, micros);
  round_trips_us.push_back(micros);
  if (round_trips_us.size() > kRoundTrips) round_trips_us.pop_front();
  // The newest ones may still be excused.
  if (round_trips_us.size() <= kIgnoredRoundTrips + kPendingRoundTrips) return;
  std::array<int64_t, kIgnoredRoundTrips + 1> longest = {};
  std::partial_sort_copy(round_trips_us.begin(), round_trips_us.end() - kPendingRoundTrips,
                         longest.begin(), longest.end(), std::greater<>());
  delay_ms = static_cast<uint64_t>(longest.back() - fastest_us) / 1000;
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
  return MakeProbes(WholeMicros(now.time_since_epoch()));
}

void HealthMonitor::MeasureStalls(const Readings& readings) {
  const uint64_t log = log_.Update(readings.log);
  const uint64_t raft = readings.missed_raft_ticks;
  uint64_t apply = 0;
  appliers_.resize(readings.appliers.size());
  for (size_t i = 0; i < appliers_.size(); ++i)
    apply = std::max(apply, appliers_[i].Update(readings.appliers[i]));
  const bool begins_period = tick_ % (kStallPeriod * config_->election_timeout_ticks) == 0;
  symptoms_.set_log_stall_ms(MillisOf(log));
  symptoms_.set_apply_stall_ms(MillisOf(apply));
  symptoms_.set_raft_stall_ms(MillisOf(raft));
  symptoms_.set_recent_stall_ms(
      MillisOf(recent_stalls_.Update(std::max({log, apply, raft}), begins_period)));
  if (!pd_silent_for_.has_value()) return;
  symptoms_.set_recent_pd_silence_ms(
      MillisOf(recent_pd_silences_.Update(++*pd_silent_for_, begins_period)));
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
  std::vector<uint64_t> delays;
  std::vector<uint64_t> silences;
  std::vector<uint64_t> blockages;
  for (auto& [id, partner] : partners_) {
    ++partner.silent_for;
    partner.blocked_for = partner.alive_until >= tick_ ? partner.blocked_for + 1 : 0;
    if (partner.alive_until == 0) continue;
    if (symptoms_.is_busy() || partner.symptoms.is_busy()) partner.ExcuseRoundTrips();
    delays.push_back(partner.delay_ms);
    silences.push_back(partner.silent_for);
    blockages.push_back(partner.blocked_for);
  }
  symptoms_.set_delay_ms(LowerMedian(delays));
  congested_for_ = symptoms_.delay_ms() >= kCongestedMs ? congested_for_ + 1 : 0;
  symptoms_.set_silent_ms(MillisOf(LowerMedian(silences)));
  symptoms_.set_blocked_ms(MillisOf(LowerMedian(blockages)));
}

std::shared_ptr<const Handicap> HealthMonitor::FindHandicap() const {
  const uint64_t timeout = config_->election_timeout_ticks;
  Handicap handicap;
  // Applying may wait for a flush, so it gets more time.
  if (symptoms_.apply_stall_ms() >= MillisOf(timeout * 5 / 2))
    handicap.stall = "it applies no entries";
  if (symptoms_.log_stall_ms() >= MillisOf(timeout)) handicap.stall = "its log does not sync";
  uint64_t lasted_ms = std::max(symptoms_.log_stall_ms(), symptoms_.apply_stall_ms());
  for (const auto& [id, partner] : partners_) {
    if (partner.blocked_for <= 2 * timeout) continue;
    handicap.blocked[id] = partner.blocked_for;
    if (handicap.stall.empty()) lasted_ms = std::max(lasted_ms, MillisOf(partner.blocked_for));
  }
  bool lacks_only_pd = false;
  // A minority of blocked links may leave each group a quorum, so it must not hide another cause.
  if (handicap.stall.empty() && symptoms_.blocked_ms() <= MillisOf(2 * timeout)) {
    // A leader needs timestamps for transactions and feeds, and PD cannot tell it to hand over.
    const uint64_t without_pd_ms = MillisOf(pd_silent_for_.value_or(0));
    lacks_only_pd = without_pd_ms >= std::max(kPdPatienceMs, MillisOf(timeout));
    // PD's transfers fail behind a full link, because no successor catches up in time.
    handicap.is_only_slow = !lacks_only_pd && congested_for_ >= 3 * timeout;
    if (lacks_only_pd || handicap.is_only_slow) {
      lasted_ms = lacks_only_pd ? without_pd_ms : MillisOf(timeout);
      handicap.stall = lacks_only_pd ? "it does not reach PD" : "its links are congested";
    }
  }
  if (handicap.stall.empty() && handicap.blocked.empty()) return nullptr;
  for (const auto& [id, partner] : partners_) {
    const uint64_t its_silence_ms = partner.symptoms.recent_pd_silence_ms();
    if (lacks_only_pd && (its_silence_ms == 0 || its_silence_ms > kPdPatienceMs / 2)) continue;
    if (handicap.is_only_slow &&
        partner.symptoms.delay_ms() > symptoms_.delay_ms() / kClearlyBetter)
      continue;
    if (partner.alive_until >= tick_ && partner.symptoms.blocked_ms() < MillisOf(timeout) &&
        partner.symptoms.recent_stall_ms() <= lasted_ms / kClearlyBetter) {
      handicap.successors.insert(id);
    }
  }
  return std::make_shared<const Handicap>(std::move(handicap));
}

std::vector<net::Envelope> HealthMonitor::MakeProbes(int64_t now_us) const {
  liveness::v1::Probe probe;
  probe.set_sent_us(now_us);
  probe.set_started_us(WholeMicros(started_at_.time_since_epoch()));
  *probe.mutable_symptoms() = symptoms_;
  std::vector<net::Envelope> probes;
  for (const bool is_beside_entries : {false, true}) {
    if (is_beside_entries && tick_ / config_->heartbeat_ticks % 2 == 0) break;
    probe.set_is_beside_entries(is_beside_entries);
    for (const auto& [id, partner] : partners_) {
      const Lane& lane = partner.lanes[is_beside_entries];
      probe.set_echo_us(lane.sent_us);
      probe.set_held_us(now_us - lane.arrived_us);
      probe.set_is_only_answer(partner.shares_until < tick_);
      probes.push_back(net::MakeProbe(config_->store_id, id, Bytes(probe.SerializeAsString()),
                                      is_beside_entries));
    }
  }
  return probes;
}

void HealthMonitor::OnProbe(const net::Envelope& envelope, env::Instant now) {
  liveness::v1::Probe probe;
  const std::string_view bytes = envelope.context.view();
  if (envelope.from_store == config_->store_id ||
      !probe.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return;
  const int64_t now_us = WholeMicros(now.time_since_epoch());
  MutexLock lock(mutex_);
  Partner& partner = partners_[envelope.from_store];
  if (!probe.is_only_answer()) partner.asks_until = tick_ + kPartnerTicks;
  partner.alive_until = tick_ + config_->election_timeout_ticks;
  partner.symptoms = probe.symptoms();
  // The partner has restarted. Its old delays would make this host look unfit to succeed a leader.
  if (std::exchange(partner.started_us, probe.started_us()) != probe.started_us()) {
    partner.lanes = {};
    partner.round_trips_us.clear();
    partner.delay_ms = 0;
  }
  Lane& lane = partner.lanes[probe.is_beside_entries()];
  lane.sent_us = probe.sent_us();
  lane.arrived_us = now_us;
  // An echo from the future belongs to the clock that this machine had before a reboot.
  if (probe.echo_us() <= lane.echo_us || probe.echo_us() > now_us) return;
  const bool is_first = std::exchange(lane.echo_us, probe.echo_us()) == 0;
  partner.silent_for = 0;
  const int64_t elapsed_us = now_us - probe.echo_us();
  if (probe.is_beside_entries()) {
    partner.blocked_for = 0;
  } else if (!is_first) {
    // Entries would add the time of their queue, and the first echo may be for an earlier process.
    partner.AddRoundTrip(elapsed_us - std::clamp<int64_t>(probe.held_us(), 0, elapsed_us));
  }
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

std::shared_ptr<const Handicap> HealthMonitor::handicap() const {
  MutexLock lock(mutex_);
  return handicap_;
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
