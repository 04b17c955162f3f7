#include "common/base/log_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>

#include <sstream>
#include <thread>

namespace flotilla::base {
namespace {

class LogQueueTest : public ::testing::Test {
 protected:
  LogQueueTest() { logger_.set_pattern("%v"); }

  std::ostringstream out_;
  const std::shared_ptr<LogQueue> queue_ =
      std::make_shared<LogQueue>(std::make_shared<spdlog::sinks::ostream_sink_mt>(out_));
  spdlog::logger logger_{"test", queue_};
};

TEST_F(LogQueueTest, OnlyTheWriterTouchesTheDestination) {
  logger_.info("first");
  logger_.info("second");
  // It returns although nothing is written.
  logger_.flush();
  EXPECT_EQ(out_.str(), "");
  std::thread([this] { queue_->WriteSome(); }).join();
  EXPECT_EQ(out_.str(), "first\nsecond\n");
}

TEST_F(LogQueueTest, LinesBeyondItsSizeAreDroppedAndCountedInTheLog) {
  for (int i = 0; i < 7; ++i) logger_.info(std::string(LogQueue::kMaxBytes / 4, 'x'));
  EXPECT_EQ(queue_->dropped(), 3u);
  queue_->WriteSome();
  logger_.info("later");
  queue_->WriteSome();
  EXPECT_THAT(
      out_.str().substr(LogQueue::kMaxBytes),
      ::testing::EndsWith("x\nlog: dropped 3 lines that its destination did not take\nlater\n"));
}

}  // namespace
}  // namespace flotilla::base
