#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

#include "common/env/process.h"

namespace flotilla::env {
namespace {

int ThisThreadsNice() { return getpriority(PRIO_PROCESS, static_cast<id_t>(gettid())); }

TEST(ThreadPriorityTest, ChangesThisThreadAloneOrNothing) {
  constexpr int kLowest = 19;
  const int before = ThisThreadsNice();
  for (const int wanted : {std::min(before + 1, kLowest), -5}) {
    std::thread([&] {
      const bool is_set = SetThreadNice(wanted);
      // To yield is always permitted.
      EXPECT_TRUE(is_set || wanted < before);
      EXPECT_EQ(ThisThreadsNice(), is_set ? wanted : before);
    }).join();
    EXPECT_EQ(ThisThreadsNice(), before);
  }
}

}  // namespace
}  // namespace flotilla::env
