#include "store/concurrency/latches.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <string>
#include <vector>

#include "common/env/random.h"

namespace flotilla::store {
namespace {

using Tickets = std::vector<Latches::Ticket*>;
using LatchKeys = std::vector<std::string>;

Tickets HoldersAfter(Latches& latches, Latches::Ticket& released) {
  Tickets holders;
  latches.Release(released, holders);
  return holders;
}

TEST(LatchesTest, ACommandWaitsForAllItsKeysAndKeepsItsPlace) {
  Latches latches;
  Latches::Ticket a, b, both, later;
  EXPECT_TRUE(latches.Acquire(a, RegionId(1), LatchKeys{"a", "a"}));
  EXPECT_TRUE(latches.Acquire(b, RegionId(1), LatchKeys{"b"}));
  EXPECT_FALSE(latches.Acquire(both, RegionId(1), LatchKeys{"b", "a"}));
  EXPECT_EQ(HoldersAfter(latches, a), Tickets{});
  EXPECT_FALSE(latches.Acquire(later, RegionId(1), LatchKeys{"a"}));
  EXPECT_EQ(HoldersAfter(latches, b), Tickets{&both});
  EXPECT_EQ(HoldersAfter(latches, both), Tickets{&later});
}

TEST(LatchesTest, AWokenLockWaiterGoesAheadOfNewcomers) {
  Latches latches;
  Latches::Ticket holder, newcomer, woken;
  EXPECT_TRUE(latches.Acquire(holder, RegionId(1), LatchKeys{"k"}));
  EXPECT_FALSE(latches.Acquire(newcomer, RegionId(1), LatchKeys{"k"}));
  EXPECT_FALSE(latches.AcquireNext(woken, RegionId(1), "k"));
  EXPECT_EQ(HoldersAfter(latches, holder), Tickets{&woken});
  EXPECT_EQ(HoldersAfter(latches, woken), Tickets{&newcomer});
}

TEST(LatchesTest, ARangeDeletionExcludesOnlyItsOwnRegion) {
  Latches latches;
  Latches::Ticket earlier, elsewhere, deletion, later;
  EXPECT_TRUE(latches.Acquire(earlier, RegionId(1), LatchKeys{"a"}));
  EXPECT_TRUE(latches.Acquire(elsewhere, RegionId(2), LatchKeys{"z"}));
  EXPECT_FALSE(latches.AcquireRegion(deletion, RegionId(1)));
  EXPECT_FALSE(latches.Acquire(later, RegionId(1), LatchKeys{"b"}));
  EXPECT_EQ(HoldersAfter(latches, earlier), Tickets{&deletion});
  EXPECT_EQ(HoldersAfter(latches, deletion), Tickets{&later});
}

struct LatchUser : Latches::Ticket {
  LatchKeys keys;  // None: the whole region.
  bool holds = false;
};

bool ExcludeEachOther(const LatchUser& a, const LatchUser& b) {
  return a.keys.empty() || b.keys.empty() ||
         std::find_first_of(a.keys.begin(), a.keys.end(), b.keys.begin(), b.keys.end()) !=
             a.keys.end();
}

void ArriveAtRandom(Latches& latches, LatchUser& user, env::Random& random) {
  for (uint64_t i = random.Uniform(8) == 0 ? 0 : 1 + random.Uniform(3); i > 0; --i) {
    user.keys.push_back(std::to_string(random.Uniform(6)));
  }
  if (user.keys.empty()) {
    user.holds = latches.AcquireRegion(user, RegionId(1));
  } else if (user.keys.size() == 1 && random.Uniform(2) == 0) {
    user.holds = latches.AcquireNext(user, RegionId(1), user.keys.front());
  } else {
    user.holds = latches.Acquire(user, RegionId(1), user.keys);
  }
}

TEST(LatchesTest, RandomCommandsExcludeEachOtherAndNeverDeadlock) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    env::Random random(seed);
    Latches latches;
    std::list<LatchUser> users;
    for (int step = 0; step < 200 || !users.empty(); ++step) {
      if (step < 200 && (users.empty() || random.Uniform(100) < 53)) {
        ArriveAtRandom(latches, users.emplace_back(), random);
      } else {
        // A holder ends, or a waiter gives up.
        const auto leaving =
            std::next(users.begin(), static_cast<int>(random.Uniform(users.size())));
        for (auto* next : HoldersAfter(latches, *leaving))
          static_cast<LatchUser*>(next)->holds = true;
        users.erase(leaving);
      }
      std::vector<const LatchUser*> holders;
      for (const LatchUser& user : users) {
        if (!user.holds) continue;
        for (const LatchUser* other : holders) ASSERT_FALSE(ExcludeEachOther(user, *other));
        holders.push_back(&user);
      }
      ASSERT_EQ(holders.empty(), users.empty());
    }
    EXPECT_TRUE(latches.empty());
  }
}

}  // namespace
}  // namespace flotilla::store
