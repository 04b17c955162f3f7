// The tick at which each peer of a raft worker next has work: a timing wheel. A tick visits only
// the peers that are due.
//
// Thread: the raft worker that owns it.
#ifndef FLOTILLA_COMMON_MULTIRAFT_TICK_SCHEDULE_H_
#define FLOTILLA_COMMON_MULTIRAFT_TICK_SCHEDULE_H_

#include <algorithm>
#include <cstdint>
#include <vector>

namespace flotilla::multiraft {

template <typename Item>
class TickSchedule {
 public:
  // What is due later is visited after so many ticks.
  static constexpr uint64_t kLongestWait = 1023;

  // An item's place in the schedule, which the item keeps.
  struct Ticket {
    uint64_t due = UINT64_MAX;
    size_t position = 0;
  };

  // The number of the present or the last tick.
  uint64_t now() const { return now_; }

  // The item will be visited at tick `due`, or earlier if it is scheduled for that.
  void Add(Item* item, Ticket& ticket, uint64_t due) {
    due = std::clamp(due, now_ + 1, now_ + kLongestWait);
    if (ticket.due <= due) return;
    Remove(ticket);
    ticket = {due, SlotOf(due).size()};
    SlotOf(due).push_back(item);
  }
  void Remove(Ticket& ticket) {
    if (ticket.due != UINT64_MAX) SlotOf(ticket.due)[ticket.position] = nullptr;
    ticket = {};
  }

  // Begins the next tick. `visit` must Remove the item's ticket, and may Add it again. The order of
  // the last tick is rotated by `rotation`, from 0 to 1.
  template <typename Visit>
  void Advance(double rotation, const Visit& visit) {
    std::vector<Item*>& due = SlotOf(++now_);
    const auto start = static_cast<size_t>(rotation * static_cast<double>(due.size()) + carry_);
    carry_ += rotation * static_cast<double>(due.size()) - static_cast<double>(start);
    for (size_t i = 0; i < due.size(); ++i) {
      if (Item* const item = due[(start + i) % due.size()]) visit(*item);
    }
    due = std::vector<Item*>();
  }

 private:
  std::vector<Item*>& SlotOf(uint64_t tick) { return slots_[tick % (kLongestWait + 1)]; }

  uint64_t now_ = 0;
  // The fraction of an item by which the order has yet to be rotated.
  double carry_ = 0;
  // They have nulls where items were removed.
  std::vector<std::vector<Item*>> slots_ = std::vector<std::vector<Item*>>(kLongestWait + 1);
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_TICK_SCHEDULE_H_
