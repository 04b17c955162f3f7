#include "common/multiraft/tick_schedule.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace flotilla::multiraft {
namespace {

class TickScheduleTest : public ::testing::Test {
 protected:
  struct Item {
    TickSchedule<Item>::Ticket ticket;
    std::vector<uint64_t> visits;
  };

  void Advance(uint64_t ticks) {
    for (uint64_t i = 0; i < ticks; ++i) {
      schedule_.Advance(0.3, [this](Item& item) {
        schedule_.Remove(item.ticket);
        item.visits.push_back(schedule_.now());
      });
    }
  }

  TickSchedule<Item> schedule_;
};

TEST_F(TickScheduleTest, AnItemIsVisitedOnceAtTheEarliestTickThatItWasAddedFor) {
  Item item;
  for (const uint64_t due : {9, 4, 7}) schedule_.Add(&item, item.ticket, due);
  Advance(20);
  schedule_.Add(&item, item.ticket, 2);
  Advance(20);
  EXPECT_THAT(item.visits, ::testing::ElementsAre(4, 21));
}

TEST_F(TickScheduleTest, ARemovedItemIsNotVisitedAndALateOneIsAtTheEndOfTheWheel) {
  Item removed;
  Item late;
  schedule_.Add(&removed, removed.ticket, 3);
  schedule_.Add(&late, late.ticket, UINT64_MAX);
  schedule_.Remove(removed.ticket);
  Advance(3000);
  EXPECT_THAT(removed.visits, ::testing::IsEmpty());
  EXPECT_THAT(late.visits, ::testing::ElementsAre(TickSchedule<Item>::kLongestWait));
}

}  // namespace
}  // namespace flotilla::multiraft
