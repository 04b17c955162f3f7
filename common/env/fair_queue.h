// The order in which work gets a busy resource: start-time fair queueing (Goyal, Vin and Cheng,
// 1996). The flow that has been served least goes first. The queue holds nothing back; its owner
// takes an item whenever the resource has room.
//
// Not thread-safe.
#ifndef FLOTILLA_COMMON_ENV_FAIR_QUEUE_H_
#define FLOTILLA_COMMON_ENV_FAIR_QUEUE_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "common/env/clock.h"

namespace flotilla::env {

// Work that gets one share together, such as the requests of a keyspace.
struct Flow {
  // A busy flow in the foreground gets so many times as much as one in the background.
  static constexpr uint64_t kWeight = 8;

  auto operator<=>(const Flow&) const = default;

  uint32_t id = 0;
  bool is_background = false;
};

template <typename Item>
class FairQueue {
 public:
  struct Backlog {
    size_t items = 0;
    uint64_t cost = 0;
  };

  // A flow that has paused may catch up by `credit`. So a light one goes first, and one that comes
  // in bursts gets its share.
  explicit FairQueue(uint64_t credit) : credit_(credit), now_(credit) {}

  // The items of a flow leave by `rank`, and then in the order of their arrival.
  void Push(Flow flow, uint64_t cost, Item item, Instant rank = {}) {
    if (lines_.size() > 2 * ready_.size() + kIdleLines) {
      std::erase_if(lines_, [](const auto& line) { return line.second.entries.empty(); });
    }
    Line& line = lines_[flow];
    if (line.entries.empty()) {
      line.served = std::max(line.served, now_ - credit_);
      ready_.emplace(line.served, flow);
    }
    line.entries.emplace_hint(line.entries.end(), rank, Entry{cost, std::move(item)});
    line.cost += cost;
    all_.cost += cost;
    ++all_.items;
  }

  // Both require an item.
  uint64_t next_cost() const {
    return lines_.at(ready_.begin()->second).entries.begin()->second.cost;
  }
  Item Pop() {
    auto place = ready_.extract(ready_.begin());
    const Flow flow = place.value().second;
    Line& line = lines_.at(flow);
    now_ = std::max(now_, line.served);
    line.served += line.entries.begin()->second.cost * (flow.is_background ? Flow::kWeight : 1);
    place.value().first = line.served;
    if (line.entries.size() > 1) ready_.insert(std::move(place));
    return Remove(line, line.entries.begin());
  }

  std::vector<Item> TakeIf(const auto& matches) {
    std::vector<Item> taken;
    for (auto& [flow, line] : lines_) {
      for (auto next = line.entries.begin(); next != line.entries.end();) {
        const auto at = next++;
        if (matches(at->second.item)) taken.push_back(Remove(line, at));
      }
      if (line.entries.empty()) ready_.erase({line.served, flow});
    }
    return taken;
  }
  std::vector<Item> TakeAll() {
    return TakeIf([](const Item&) { return true; });
  }

  bool empty() const { return ready_.empty(); }
  size_t waiting_flows() const { return ready_.size(); }
  Backlog backlog() const { return all_; }
  Backlog BacklogOf(Flow flow) const {
    const auto at = lines_.find(flow);
    return at == lines_.end() ? Backlog() : Backlog{at->second.entries.size(), at->second.cost};
  }

 private:
  // About so many flows are remembered while nothing of theirs waits.
  static constexpr size_t kIdleLines = 64;

  struct Entry {
    uint64_t cost;
    Item item;
  };
  struct Line {
    std::multimap<Instant, Entry> entries;
    uint64_t cost = 0;
    uint64_t served = 0;
  };

  Item Remove(Line& line, auto at) {
    line.cost -= at->second.cost;
    all_.cost -= at->second.cost;
    --all_.items;
    return std::move(line.entries.extract(at).mapped().item);
  }

  const uint64_t credit_;
  // The virtual time: the most that any flow had been served when its turn came.
  uint64_t now_;
  std::map<Flow, Line> lines_;
  // The flows that have items, by what they have been served.
  std::set<std::pair<uint64_t, Flow>> ready_;
  Backlog all_;
};

}  // namespace flotilla::env

#endif  // FLOTILLA_COMMON_ENV_FAIR_QUEUE_H_
