#include "store/heartbeat/store_heartbeat.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "flotilla/liveness.pb.h"

namespace flotilla::store {
namespace {

void AddNewTraffic(PeerTraffic& traffic, pdpb::StoreStats& stats) {
  traffic.mark.ClearTraffic();
  const auto since = [](uint64_t now, uint64_t& before) {
    return now - std::exchange(before, now);
  };
  auto& reported = traffic.reported;
  stats.set_bytes_written(stats.bytes_written() +
                          since(traffic.bytes_written, reported.bytes_written));
  stats.set_keys_written(stats.keys_written() + since(traffic.keys_written, reported.keys_written));
  stats.set_bytes_read(stats.bytes_read() + since(traffic.bytes_read, reported.bytes_read));
  stats.set_keys_read(stats.keys_read() + since(traffic.AllKeysRead(), reported.keys_read));
}

absl::Status Superseded(const PositionReport::Start& start, uint64_t by) {
  return absl::FailedPreconditionError(absl::StrCat(
      "PD has taken start ", by, " of store ", start.store_id.value(), ", this process is start ",
      start.generation, ": another process runs with a copy of its data directory"));
}

// A ping has a bounded size, however many partners the store has.
void AddHealth(liveness::v1::ServerHealth health, const std::set<uint64_t>& missed_stores,
               liveness::v1::PingRequest& ping) {
  constexpr int kMaxLinks = 8;
  constexpr uint64_t kNotableSilenceMs = 2000;
  constexpr uint64_t kNotableDelayMs = 50;
  if (!health.has_symptoms()) return;
  *ping.mutable_health()->mutable_symptoms() = health.symptoms();
  for (liveness::v1::Link& link : *health.mutable_links()) {
    const bool is_broken = std::max(link.silent_ms(), link.blocked_ms()) >= kNotableSilenceMs;
    if (missed_stores.contains(link.to())) {
      if (link.has_symptoms() && !is_broken) ping.add_reached_stores(link.to());
    } else if ((is_broken || link.delay_ms() >= kNotableDelayMs) &&
               ping.health().links_size() < kMaxLinks) {
      link.clear_symptoms();
      *ping.mutable_health()->add_links() = link;
    }
  }
}

}  // namespace

StoreHeartbeat::StoreHeartbeat(StoreId store_id, const RegionIndex* index, pdclient::PdClient* pd,
                               const env::Clock* clock, DiskUsage disk_usage,
                               StoreHeartbeatOptions options)
    : store_id_(store_id),
      index_(index),
      pd_(pd),
      clock_(clock),
      disk_usage_(std::move(disk_usage)),
      options_(std::move(options)),
      started_ms_(clock->WallMillis()),
      next_(clock->Now()),
      sent_seconds_(started_ms_ / 1000) {}

void StoreHeartbeat::SendNow() {
  is_due_ = true;
  if (waker_ != nullptr) waker_->Wake();
}

bool StoreHeartbeat::RunOnce() {
  const env::Instant now = clock_->Now();
  if (now >= next_ping_) {
    next_ping_ = now + kPingInterval;
    Ping();
    env::AdjustedClock* const time = options_.agreed_time;
    if (time != nullptr && !time->is_set()) {
      // Requests wait for the time.
      next_ping_ = now + kPingInterval / 5;
      SettleTime(*time);
    }
  }
  if (!is_due_.exchange(false) && now < next_) return false;
  next_ = now + options_.interval;
  Send();
  return false;
}

void StoreHeartbeat::Ping() {
  using liveness::v1::PingRequest;
  using liveness::v1::PingResponse;
  PingRequest request;
  {
    MutexLock lock(pings_->mutex);
    if (std::exchange(pings_->is_open, true)) return;
    if (pings_->agreed_ms != 0 && options_.agreed_time != nullptr) {
      options_.agreed_time->Set(pings_->agreed_ms, pings_->answered_at);
    }
    if (options_.host != nullptr) {
      if (pings_->was_answered) options_.host->OnPdAnswered();
      AddHealth(options_.host->Health(), pings_->missed_stores, request);
    }
  }
  if (request.has_health()) request.mutable_health()->set_pd_proxy(pd_->LeaderProxy());
  request.set_started_at_ms(started_ms_);
  request.set_store_id(store_id_.value());
  // Errors are not logged: the heartbeat reports the same causes, and less often.
  pd_->CallMethod<PingRequest, PingResponse>(
      "flotilla.liveness.v1.Liveness/Ping", std::move(request),
      [pings = pings_, clock = clock_,
       sent = clock_->Now()](const absl::StatusOr<PingResponse>& response) {
        MutexLock lock(pings->mutex);
        pings->is_open = false;
        pings->was_answered = response.ok();
        if (!response.ok()) return;
        pings->answered_at = clock->Now();
        // The time in a late answer is as much behind.
        const bool is_prompt = pings->answered_at - sent <= kPingInterval;
        pings->agreed_ms = is_prompt ? response->agreed_ms() : 0;
        pings->once_agreed_ms = response->once_agreed_ms();
        pings->missed_stores = {response->missed_stores().begin(), response->missed_stores().end()};
      });
}

// Of this store's clock and PD's, the earlier one expires no key too early. But a clock is wrong if
// it is before a time that has been agreed, which PD's timestamps never are.
void StoreHeartbeat::SettleTime(env::AdjustedClock& time) {
  constexpr env::Duration kPatience = std::chrono::seconds(5);
  const env::Instant now = clock_->Now();
  // While no region has a leader, the stores that would decide the vote may still be absent.
  const auto has_leader = [](const RegionViewPtr& view) { return view->peer->leader.load() != 0; };
  if (std::ranges::none_of(index_->All(), has_leader)) could_serve_since_ = now;
  if (now < could_serve_since_ + kPatience) return;
  {
    MutexLock lock(pings_->mutex);
    if (pings_->timestamp_ms != 0) {
      const int64_t own_ms = clock_->WallMillis();
      const bool takes_own = own_ms >= pings_->once_agreed_ms && own_ms < pings_->timestamp_ms;
      LOG_WARN("store {}: no majority of clocks agrees, using {}", store_id_,
               takes_own ? "its own" : "PD's");
      return time.Set(takes_own ? own_ms : pings_->timestamp_ms, now);
    }
    if (std::exchange(pings_->awaits_timestamp, true)) return;
  }
  pd_->GetTimestamps(1, [pings = pings_](const absl::StatusOr<pdclient::Timestamp>& timestamp) {
    MutexLock lock(pings->mutex);
    pings->awaits_timestamp = false;
    pings->timestamp_ms =
        static_cast<int64_t>(timestamp.value_or(0) >> pdclient::kTimestampLogicalBits);
  });
}

void StoreHeartbeat::Send() {
  const int64_t now_seconds = clock_->WallMillis() / 1000;
  pdpb::StoreStats stats;
  stats.set_store_id(store_id_.value());
  stats.set_region_count(static_cast<uint32_t>(index_->size()));
  stats.set_start_time(static_cast<uint32_t>(started_ms_ / 1000));
  for (const RegionId region_id : index_->changes().TakeTraffic()) {
    if (const RegionViewPtr view = index_->Find(region_id))
      AddNewTraffic(view->peer->traffic, stats);
  }
  stats.mutable_interval()->set_start_timestamp(static_cast<uint64_t>(sent_seconds_));
  stats.mutable_interval()->set_end_timestamp(static_cast<uint64_t>(now_seconds));
  disk_usage_(stats);
  sent_seconds_ = now_seconds;
  pd_->StoreHeartbeat(stats, [on_removed = options_.on_removed](
                                 absl::StatusOr<pdpb::StoreHeartbeatResponse> response) {
    if (!response.ok()) {
      LOG_WARN("store heartbeat to PD failed: {}", response.status().ToString());
    } else if (response->state() == metapb::Removed) {
      LOG_WARN(
          "this store was removed from the cluster or declared lost: stopping. Its data directory "
          "is not needed any more");
      if (on_removed) on_removed();
    }
  });
}

PositionReport::PositionReport(const Start& start, const Parts& parts)
    : PdPoller("position", parts.clock, kInterval),
      start_(start),
      parts_(parts),
      saved_(parts.metrics->AddGauge("flotilla_store_saved_position",
                                     "Durable Raft log position reported to PD, which recognizes "
                                     "older copies of the data by it")) {}

void PositionReport::Poll() {
  registry::v1::SavePositionRequest request;
  request.set_store_id(start_.store_id.value());
  request.set_generation(start_.generation);
  request.set_position(parts_.log->DurablePosition());
  const auto on_saved = [this, position = request.position()](const auto& response) {
    if (!response.ok()) {
      LOG_WARN("could not report the Raft log position to PD: {}", response.status().ToString());
    } else if (response->superseded_by() != 0) {
      env::StopForDisk(parts_.fail_stop, Superseded(start_, response->superseded_by()));
    } else {
      saved_.Set(static_cast<double>(position));
    }
  };
  parts_.pd->SaveStorePosition(request, OnAnswer(on_saved));
}

}  // namespace flotilla::store
