// A server with several loops, and the limit on what it parses.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <thread>

#include "tests/common/rpc/loopback.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::rpc {
namespace {

using Threads = std::set<std::thread::id>;

// Notes the threads on which its methods run.
struct ThreadNoter {
  void Get(const kvrpcpb::RawGetRequest&, kvrpcpb::RawGetResponse*, Done done) {
    of_gets.Update([](Threads& all) { all.insert(std::this_thread::get_id()); });
    std::move(done)(absl::OkStatus());
  }
  void Put(const kvrpcpb::RawBatchPutRequest&, kvrpcpb::RawBatchPutResponse*, Done done) {
    of_puts.Update([](Threads& all) { all.insert(std::this_thread::get_id()); });
    std::move(done)(absl::OkStatus());
  }
  Box<Threads> of_gets;
  Box<Threads> of_puts;
};

class FurtherLoopsTest : public ::testing::Test {
 protected:
  static constexpr int kThreads = 4;

  static ServerOptions Options() {
    ServerOptions options;
    options.max_parsing_bytes = 1 << 20;
    return options;
  }
  void SetUp() override {
    static_cast<void>(tikvpb::BatchCommandsRequest::descriptor());
    server_.server().Bind(
        {.name = "tikvpb.Tikv/RawGet", .callers = auth::kClients, .is_thread_safe = true},
        &ThreadNoter::Get, &api_);
    server_.server().Bind({"tikvpb.Tikv/RawBatchPut", auth::kClients}, &ThreadNoter::Put, &api_);
    server_.Start();
  }
  template <typename Response, typename Request>
  absl::Status Call(int connection, const char* method, const Request& request) {
    const Box<std::optional<absl::Status>> outcome;
    CallUnary<Response>(
        &client_.loop(), client_.pool().Get(server_.address(), connection), method, request,
        {.timeout = kTestDeadline, .wait_for_ready = true},
        [outcome](const absl::StatusOr<Response>& got) { outcome.Set(got.status()); });
    EXPECT_TRUE(outcome.WaitUntil([](const auto& status) { return status.has_value(); }));
    return outcome.Get().value_or(absl::UnknownError("no answer"));
  }

  ThreadNoter api_;
  TestServer server_{Options(), kThreads};
  TestClient client_;
};

TEST_F(FurtherLoopsTest, ConnectionsAreSpreadOnlyForTheNamedMethods) {
  for (int connection = 0; connection < 4 * kThreads; ++connection) {
    ASSERT_TRUE(
        Call<kvrpcpb::RawGetResponse>(connection, "tikvpb.Tikv/RawGet", kvrpcpb::RawGetRequest())
            .ok());
    ASSERT_TRUE(Call<kvrpcpb::RawBatchPutResponse>(connection, "tikvpb.Tikv/RawBatchPut",
                                                   kvrpcpb::RawBatchPutRequest())
                    .ok());
  }
  EXPECT_EQ(api_.of_gets.Get().size(), size_t{kThreads});
  EXPECT_EQ(api_.of_puts.Get().size(), 1u);
}

TEST_F(FurtherLoopsTest, ARequestOfTooManyPartsIsNotParsed) {
  kvrpcpb::RawBatchPutRequest request;
  for (int i = 0; i < 50'000; ++i) request.add_pairs();
  const absl::Status status =
      Call<kvrpcpb::RawBatchPutResponse>(0, "tikvpb.Tikv/RawBatchPut", request);
  EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr("too many parts"));
  EXPECT_TRUE(api_.of_puts.Get().empty());
}

}  // namespace
}  // namespace flotilla::rpc
