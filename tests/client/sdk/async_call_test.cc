// Futures and coroutines: where a coroutine goes on, how it is stopped, what happens when it is
// destroyed.
#include "flotilla/client/async_call.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "flotilla/client/async_client.h"
#include "flotilla/client/prefix_range.h"
#include "flotilla/client/task.h"
#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using testing::ClientHarness;
using testing::FakeCluster;

// Functions that wait until the test runs them.
class Queue {
 public:
  void Add(std::function<void()> function) { functions_.push_back(std::move(function)); }
  size_t size() const { return functions_.size(); }
  bool RunOne() {
    if (functions_.empty()) return false;
    const std::function<void()> function = std::move(functions_.front());
    functions_.pop_front();
    function();
    return true;
  }
  void RunAll() {
    while (RunOne()) continue;
  }

 private:
  std::deque<std::function<void()>> functions_;
};

template <typename T>
bool IsReady(const std::future<T>& future) {
  return future.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

class AsyncCallTest : public ::testing::Test {
 protected:
  AsyncCallTest() {
    harness_.connector().SetDeliver(
        [this](std::function<void()> answer) { answers_.Add(std::move(answer)); });
  }
  AsyncClient Posting() {
    return AsyncClient(harness_.client(), [this](std::function<void()> function) {
      posted_.Add(std::move(function));
    });
  }
  std::string Stored(const std::string& key) {
    const FakeCluster::Data data = harness_.cluster().entries();
    const auto it = data.find(harness_.core().codec().ToRequestKey(key));
    return it == data.end() ? "none" : it->second.value;
  }

  Queue answers_;  // Of stores.
  Queue posted_;   // To the executor.
  ClientHarness harness_;
  const AsyncClient async_{harness_.client()};
};

TEST_F(AsyncCallTest, BeginsWhenItsFutureIsTaken) {
  AsyncCall<absl::Status> put = async_.Put("k", "v");
  EXPECT_EQ(answers_.size(), 0u);
  std::future<absl::Status> status = std::move(put).Future();
  EXPECT_FALSE(IsReady(status));
  answers_.RunAll();
  ASSERT_TRUE(IsReady(status));
  EXPECT_TRUE(status.get().ok());
  auto value = async_.Get("k").Future();
  answers_.RunAll();
  EXPECT_EQ(**value.get(), "v");
}

TEST_F(AsyncCallTest, ADroppedFutureCancelsNothing) {
  async_.Put("k", "v").Future();
  answers_.RunAll();
  EXPECT_EQ(Stored("k"), "v");
}

// Every operation once, in one coroutine.
Task<std::vector<std::string>> UseAll(AsyncClient client, Counter counter, ScanPager* pager) {
  std::vector<std::string> seen;
  const auto see = [&seen](const auto& result, const std::string& text) {
    seen.push_back(result.ok() ? text : "failed");
  };
  const auto put = co_await client.Put("a", "1");
  see(put, "put");
  const auto value = co_await client.Get("a");
  see(value, value->value_or("none"));
  const auto swap = co_await client.CompareAndSwap("a", "1", "2");
  see(swap, swap->swapped ? "swapped" : "kept");
  const RawClient::Pairs pairs = {{"b", "3"}, {"c", "4"}};
  const auto batch = co_await client.BatchPut(pairs);
  see(batch, "batch");
  const std::vector<std::string> keys = {"a", "b", "x"};
  const auto read = co_await client.BatchGet(keys);
  see(read, std::to_string(read->size()));
  const auto scan = co_await client.Scan(PrefixRange(""), {.limit = 2, .reverse = true});
  see(scan, scan->front().key + scan->back().key);
  const auto page = co_await client.NextPage(*pager);
  see(page, std::to_string(page->size()));
  const auto sum = co_await client.Add(counter, 7);
  see(sum, std::to_string(*sum));
  const auto ttl = co_await client.GetTtl("a");
  see(ttl, std::to_string((*ttl)->count()));
  const auto checksum = co_await client.ComputeChecksum({"a", "d"});
  see(checksum, std::to_string(checksum->keys));
  see(co_await client.Delete("a"), "deleted");
  see(co_await client.BatchDelete(keys), "deleted");
  see(co_await client.DeleteRange({"a", "z"}), "deleted");
  co_return seen;
}

TEST_F(AsyncCallTest, CoroutinesAwaitEveryOperation) {
  ScanPager pager(harness_.client(), {"", ""});
  auto seen = UseAll(async_, Counter(harness_.client(), "n"), &pager).Future();
  answers_.RunAll();
  ASSERT_TRUE(IsReady(seen));
  EXPECT_THAT(seen.get(), ::testing::ElementsAre("put", "1", "swapped", "batch", "2", "cb", "3",
                                                 "7", "0", "3", "deleted", "deleted", "deleted"));
}

Task<absl::Status> PutAndTell(AsyncClient client, std::string key, std::stop_token stop = {}) {
  co_return co_await client.Put(std::move(key), "v").StopWith(stop);
}
Task<absl::Status> GetAndTell(AsyncClient client, std::string key, std::stop_token stop = {}) {
  const auto value = co_await client.Get(std::move(key)).StopWith(stop);
  co_return value.status();
}

TEST_F(AsyncCallTest, ACoroutineGoesOnWhereItsExecutorSays) {
  auto status = PutAndTell(Posting(), "k").Future();
  answers_.RunAll();
  EXPECT_FALSE(IsReady(status));
  EXPECT_EQ(posted_.size(), 1u);
  posted_.RunAll();
  EXPECT_TRUE(status.get().ok());
}

TEST_F(AsyncCallTest, AnAnswerThatIsThereAtOnceDoesNotSuspend) {
  auto status = PutAndTell(Posting(), "").Future();
  ASSERT_TRUE(IsReady(status));
  EXPECT_TRUE(absl::IsInvalidArgument(status.get()));
  EXPECT_EQ(posted_.size(), 0u);
}

TEST_F(AsyncCallTest, AStopEndsTheWait) {
  std::stop_source stop;
  auto read = GetAndTell(async_, "k", stop.get_token()).Future();
  auto write = PutAndTell(async_, "k", stop.get_token()).Future();
  EXPECT_FALSE(IsReady(read));
  stop.request_stop();
  ASSERT_TRUE(IsReady(read));
  EXPECT_TRUE(absl::IsCancelled(read.get()));
  ASSERT_TRUE(IsReady(write));
  EXPECT_TRUE(IsUndetermined(write.get())) << "it was on its way";
  answers_.RunAll();
  EXPECT_EQ(Stored("k"), "v");

  const absl::Status late = PutAndTell(async_, "l", stop.get_token()).Future().get();
  EXPECT_TRUE(absl::IsCancelled(late)) << late;
  EXPECT_FALSE(IsUndetermined(late)) << "it did not begin";
  EXPECT_EQ(Stored("l"), "none");
}

TEST_F(AsyncCallTest, AStopAfterTheAnswerChangesNothing) {
  std::stop_source stop;
  auto status = PutAndTell(Posting(), "k", stop.get_token()).Future();
  answers_.RunAll();
  stop.request_stop();
  posted_.RunAll();
  EXPECT_TRUE(status.get().ok());
}

// A coroutine that its owner destroys while it waits.
struct Owned {
  struct promise_type {
    Owned get_return_object() { return {std::coroutine_handle<promise_type>::from_promise(*this)}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_always final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
  std::coroutine_handle<promise_type> coroutine;
};

Owned PutAndMark(AsyncClient client, std::shared_ptr<bool> went_on) {
  (co_await client.Put("k", "v")).IgnoreError();
  *went_on = true;
}

TEST_F(AsyncCallTest, ADestroyedCoroutineIsNotResumed) {
  auto went_on = std::make_shared<bool>(false);
  const Owned before_answer = PutAndMark(Posting(), went_on);
  before_answer.coroutine.destroy();
  answers_.RunAll();
  posted_.RunAll();

  const Owned before_resumption = PutAndMark(Posting(), went_on);
  answers_.RunAll();
  EXPECT_EQ(posted_.size(), 1u);
  before_resumption.coroutine.destroy();
  posted_.RunAll();
  EXPECT_FALSE(*went_on);
  EXPECT_EQ(went_on.use_count(), 1);
  EXPECT_EQ(Stored("k"), "v") << "the write goes on by itself";
}

Task<int> Sum(AsyncClient client, int depth) {
  if (depth == 0) co_return 0;
  (co_await client.Get("k")).IgnoreError();
  co_return 1 + co_await Sum(client, depth - 1);
}
Task<void> Fail(AsyncClient client) {
  (co_await client.Get("k")).IgnoreError();
  static_cast<void>(std::string().at(1));
}
Task<std::string> Catch(AsyncClient client) {
  try {
    co_await Fail(client);
  } catch (const std::exception& error) {
    co_return "caught";
  }
  co_return "none";
}

TEST_F(AsyncCallTest, TasksAwaitTasks) {
  auto sum = Sum(async_, 100).Future();
  answers_.RunAll();
  EXPECT_EQ(sum.get(), 100);
  auto caught = Catch(async_).Future();
  answers_.RunAll();
  EXPECT_EQ(caught.get(), "caught");
  auto failed = Fail(async_).Future();
  answers_.RunAll();
  EXPECT_ANY_THROW(failed.get());
}

// The end, the stop and the return from the call that began the operation, on threads of their own.
TEST_F(AsyncCallTest, ExactlyOneEndCounts) {
  for (int i = 0; i < 500; ++i) {
    std::thread answer;
    std::stop_source stop;
    const auto start = [&answer](auto done) {
      answer =
          std::thread([done = std::move(done)]() mutable { std::move(done)(absl::OkStatus()); });
    };
    const auto wait = [&](AsyncCall<absl::Status> operation) -> Task<absl::Status> {
      co_return co_await std::move(operation);
    };
    std::thread stopper([&stop] { stop.request_stop(); });
    const absl::Status status =
        wait(AsyncCall<absl::Status>(CallKind::kWrite, start).StopWith(stop.get_token()))
            .Future()
            .get();
    EXPECT_TRUE(status.ok() || IsUndetermined(status) || absl::IsCancelled(status)) << status;
    stopper.join();
    if (answer.joinable()) answer.join();
  }
}

}  // namespace
}  // namespace flotilla::client
