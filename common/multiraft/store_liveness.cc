#include "common/multiraft/store_liveness.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/net/region_shard.h"

namespace flotilla::multiraft {

using liveness::v1::SupportRequest;
using liveness::v1::SupportResponse;

void StoreLiveness::Tick(bool takes_part) {
  MutexLock lock(mutex_);
  takes_part_ = takes_part;
  const uint64_t now = ++tick_;
  std::erase_if(links_, [&](const auto& entry) {
    const Link& link = entry.second;
    return now - link.heard_at >= config_->election_timeout_ticks ||
           link.promise->departed.size() > kMaxDepartures;
  });
}

StoreLiveness::Link& StoreLiveness::LinkTo(StoreId store) {
  const auto [at, is_new] = links_.try_emplace(store);
  if (is_new) at->second = NewLink();
  return at->second;
}

StoreLiveness::Link StoreLiveness::NewLink() {
  Link link;
  link.epoch = random_.Next() | 1;
  link.promise = std::make_shared<Promise>();
  link.heard_at = tick_;
  return link;
}

bool StoreLiveness::Meet(Link& link, const liveness::v1::Epochs& epochs) {
  const bool is_for_this_epoch = epochs.receiver() == link.epoch;
  if (link.is_open) {
    if (!is_for_this_epoch) return false;
    if (epochs.sender() == link.partner_epoch) return true;
    link = NewLink();
  } else {
    link.is_open = is_for_this_epoch;
    link.heard_at = tick_;
  }
  link.partner_epoch = epochs.sender();
  return link.is_open;
}

std::optional<SupportRequest> StoreLiveness::Request(StoreId to, env::Instant now) {
  MutexLock lock(mutex_);
  if (!takes_part_) return std::nullopt;
  metrics_->pulses_sent.Increment();
  const Link& link = LinkTo(to);
  SupportRequest request;
  request.mutable_epochs()->set_sender(link.epoch);
  request.mutable_epochs()->set_receiver(link.partner_epoch);
  request.set_sent_ns(now.time_since_epoch().count());
  request.set_departures_received(link.received);
  return request;
}

std::optional<SupportResponse> StoreLiveness::OnRequest(StoreId from, const SupportRequest& request,
                                                        env::Instant now) {
  MutexLock lock(mutex_);
  if (!takes_part_) return std::nullopt;
  metrics_->pulses_received.Increment();
  Link& link = LinkTo(from);
  const bool is_of_session = Meet(link, request.epochs());
  SupportResponse response;
  response.mutable_epochs()->set_sender(link.epoch);
  response.mutable_epochs()->set_receiver(link.partner_epoch);
  // A repeated request does not show that the partner is still alive.
  if (!is_of_session || request.sent_ns() <= link.last_request_ns) return response;
  link.last_request_ns = request.sent_ns();
  Promise& promise = *link.promise;
  link.heard_at = tick_;
  promise.until = std::max(promise.until, now + config_->PromiseLength());
  for (; promise.acknowledged < request.departures_received() && !promise.departed.empty();
       ++promise.acknowledged) {
    promise.departed.pop_front();
  }
  response.set_request_ns(request.sent_ns());
  response.set_lease_ms(static_cast<uint32_t>(env::Millis(config_->LeaseLength())));
  response.set_departures_before(promise.acknowledged);
  for (const Departure& departure : promise.departed) {
    response.add_departed_regions(departure.region_id.value());
    response.add_departed_rounds(departure.round);
  }
  return response;
}

void StoreLiveness::OnResponse(StoreId from, const SupportResponse& response, env::Instant now) {
  MutexLock lock(mutex_);
  if (!takes_part_) return;
  Link& link = LinkTo(from);
  const env::Instant asked{env::Duration(response.request_ns())};
  const int count = response.departed_regions_size();
  if (!Meet(link, response.epochs()) || response.lease_ms() == 0 || asked > now ||
      response.departures_before() > link.received || response.departed_rounds_size() != count) {
    return;
  }
  for (; link.received - response.departures_before() < static_cast<uint64_t>(count);
       ++link.received) {
    const auto i = static_cast<int>(link.received - response.departures_before());
    const RegionId region_id(response.departed_regions(i));
    const auto worker = static_cast<int>(net::ShardOf(region_id, config_->raft_workers));
    link.untaken[worker].push_back({region_id, response.departed_rounds(i)});
  }
  // The partner's election timeout may be shorter than ours.
  const env::Duration length = std::min<env::Duration>(
      config_->LeaseLength(), std::chrono::milliseconds(response.lease_ms()));
  link.supported_until = std::max(link.supported_until, asked + length);
}

std::vector<SessionState> StoreLiveness::TakeSessions(int raft_worker) {
  std::vector<SessionState> sessions;
  MutexLock lock(mutex_);
  for (auto& [store, link] : links_) {
    if (!link.is_open) continue;
    sessions.push_back({store, link.epoch, link.partner_epoch, link.promise, link.supported_until,
                        std::exchange(link.untaken[raft_worker], {})});
  }
  return sessions;
}

env::Instant StoreLiveness::Depart(Promise& promise, const Departure& departure) {
  MutexLock lock(mutex_);
  promise.departed.push_back(departure);
  return promise.until;
}

}  // namespace flotilla::multiraft
