// The other end of a table's life: which calls of UnsafeDestroyRange need a flush.
#include <deque>

#include "tests/store/import/importing_store.h"

namespace flotilla::store {
namespace {

class QueuedExecutor final : public ReadExecutor {
 public:
  void Run(env::Instant, std::unique_ptr<RangeJob>, Work work) override {
    queue.push_back(std::move(work));
  }
  void RunNext(absl::Status status = absl::OkStatus()) {
    Work work = std::move(queue.front());
    queue.pop_front();
    std::move(work)(std::move(status));
  }
  std::deque<Work> queue;
};

class DestroyRangeTest : public ImportTest {
 protected:
  void SetUp() override {
    ASSERT_EQ(Import({{"c", "1"}, {"d", "1"}, {"e", "1"}}, Now()), "");
    ASSERT_TRUE(region_.engine.Flush().ok());
    region_.engine.SetFlushListener([this] { ++flushes_; });
    KvDependencies store = region_.dependencies;
    store.executor = &executor_;
    kv_.emplace(store, region_.limits);
  }

  void BeginToDestroy(const std::string& key) {
    auto& [request, response] = calls_.emplace_back();
    request.set_start_key(key);
    request.set_end_key(key + "z");
    kv_->UnsafeDestroyRange(request, &response, [this](const absl::Status&) { ++answers_; });
  }
  void AwaitAnswers() {
    while (!executor_.queue.empty()) executor_.RunNext();
    EXPECT_EQ(answers_, calls_.size());
    EXPECT_EQ(calls_.back().second.error(), "");
  }
  std::string AfterCrash() {
    region_.engine.Crash();
    return Get("c") + "," + Get("d") + "," + Get("e");
  }

  QueuedExecutor executor_;
  std::optional<KvApi> kv_;
  std::deque<std::pair<kvrpcpb::UnsafeDestroyRangeRequest, kvrpcpb::UnsafeDestroyRangeResponse>>
      calls_;
  size_t answers_ = 0;
  int flushes_ = 0;
};

TEST_F(DestroyRangeTest, AnEmptyRangeCostsNoWriteAndNoFlush) {
  for (const char* key : {"f", "c", "c", "g"}) {
    BeginToDestroy(key);
    AwaitAnswers();
  }
  EXPECT_EQ(flushes_, 1);
  EXPECT_EQ(region_.engine.UnflushedWrites(), 0u);
  EXPECT_EQ(AfterCrash(), ",1,1");
}

TEST_F(DestroyRangeTest, ConcurrentCallsShareAFlush) {
  for (const char* key : {"c", "d", "e"}) BeginToDestroy(key);
  AwaitAnswers();
  EXPECT_EQ(flushes_, 1);
  EXPECT_EQ(AfterCrash(), ",,");
}

TEST_F(DestroyRangeTest, ARangeThatOnlyLooksEmptyIsFlushed) {
  BeginToDestroy("c");
  executor_.RunNext();
  executor_.RunNext(errors::ServerIsBusy("too many reads", 0));
  EXPECT_NE(calls_.back().second.error(), "");
  BeginToDestroy("c");
  AwaitAnswers();
  EXPECT_EQ(AfterCrash(), ",1,1");
}

}  // namespace
}  // namespace flotilla::store
