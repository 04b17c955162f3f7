#include "store/concurrency/latches.h"

#include <farmhash.h>

#include <algorithm>

namespace flotilla::store {
namespace {

// Stable across processes, so that a simulation repeats.
uint64_t LatchOf(const std::string& key) { return util::Fingerprint64(key); }
uint64_t LatchOf(RegionId region_id) { return util::Fingerprint(region_id.value()); }

}  // namespace

bool Latches::Acquire(Ticket& ticket, RegionId region_id, std::span<const std::string> keys) {
  ticket.region_id = region_id;
  for (const std::string& key : keys) ticket.places.push_back({.hash = LatchOf(key)});
  if (exclusive_.contains(region_id)) ticket.places.push_back({.hash = LatchOf(region_id)});
  return Enter(ticket, /*ahead=*/false);
}

bool Latches::AcquireNext(Ticket& ticket, RegionId region_id, const std::string& key) {
  // Ahead of an exclusive ticket in one queue and behind it in another, both would wait forever.
  if (exclusive_.contains(region_id)) return Acquire(ticket, region_id, {&key, 1});
  ticket.region_id = region_id;
  ticket.places.push_back({.hash = LatchOf(key)});
  return Enter(ticket, /*ahead=*/true);
}

bool Latches::AcquireRegion(Ticket& ticket, RegionId region_id) {
  ticket.region_id = region_id;
  ticket.is_exclusive = true;
  ++exclusive_[region_id];
  ticket.places.push_back({.hash = LatchOf(region_id)});
  for (const auto& [hash, queue] : queues_) {
    const Place* place = queue.first;
    while (place != nullptr && place->ticket->region_id != region_id) place = place->behind;
    if (place != nullptr) ticket.places.push_back({.hash = hash});
  }
  return Enter(ticket, /*ahead=*/false);
}

bool Latches::Enter(Ticket& ticket, bool ahead) {
  auto& places = ticket.places;
  std::ranges::sort(places, {}, &Place::hash);
  const auto is_same = [](const Place& a, const Place& b) { return a.hash == b.hash; };
  places.erase(std::unique(places.begin(), places.end(), is_same), places.end());
  for (Place& place : places) {
    Queue& queue = queues_[place.hash];
    place.ticket = &ticket;
    place.before = ahead ? queue.first : queue.last;
    if (place.before == nullptr) {
      queue = {&place, &place};
      continue;
    }
    ++ticket.blocked;
    place.behind = place.before->behind;
    place.before->behind = &place;
    (place.behind == nullptr ? queue.last : place.behind->before) = &place;
  }
  return ticket.blocked == 0;
}

void Latches::Release(Ticket& ticket, std::vector<Ticket*>& holders) {
  for (const Place& place : ticket.places) {
    const auto at = queues_.find(place.hash);
    Queue& queue = at->second;
    (place.before == nullptr ? queue.first : place.before->behind) = place.behind;
    (place.behind == nullptr ? queue.last : place.behind->before) = place.before;
    if (queue.first == nullptr) {
      queues_.erase(at);
    } else if (place.before == nullptr && --queue.first->ticket->blocked == 0) {
      holders.push_back(queue.first->ticket);
    }
  }
  if (ticket.is_exclusive && --exclusive_[ticket.region_id] == 0)
    exclusive_.erase(ticket.region_id);
}

}  // namespace flotilla::store
