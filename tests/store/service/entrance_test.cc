// The adapters over loopback: unary calls and the stream of BatchCommands, on a store without
// regions.
#include "store/service/entrance.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/units.h"
#include "common/errors/region_error.h"
#include "common/rpc/batch_client.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/stream.h"
#include "flotilla/batch_frame.pb.h"
#include "tests/common/rpc/loopback.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"
#include "tests/store/request_parts.h"
#include "tests/store/run_job.h"
#include "tests/store/service/stream_clients.h"
#include "tests/support/await.h"

namespace flotilla::store {
namespace {

using rpc::BatchClient;
using ::testing::HasSubstr;
using Answer = std::optional<absl::StatusOr<BatchClient::Response>>;

class NoGroups final : public multiraft::Replicator {
 public:
  void Propose(RegionId id, multiraft::Proposal proposal) override {
    std::move(proposal.callback)(errors::RegionNotFound(id));
  }
  void Read(RegionId id, multiraft::ReadRequest request) override {
    std::move(request.callback)(errors::RegionNotFound(id));
  }
};

class NoSplits final : public RegionSplitter {
 public:
  void Split(RegionViewPtr, std::vector<std::string>, SplitCallback done) override {
    std::move(done)(absl::UnavailableError("none"));
  }
};

struct Commits {
  void Commit(const kvrpcpb::CommitRequest& request, kvrpcpb::CommitResponse* response,
              Responder done) {
    response->set_commit_version(request.commit_version());
    std::move(done)(absl::OkStatus());
  }
};

class KvServiceTest : public ::testing::Test {
 protected:
  KvDependencies Dependencies() {
    KvDependencies on;
    on.store_id = StoreId(1);
    on.cluster_id = ClusterId(7);
    on.codec = &codec_;
    on.engine = &engine_;
    on.clock = &clock_;
    on.reader = &reader_;
    on.executor = on.key_executor = &executor_;
    on.in_flight = &in_flight_;
    on.splitter = &splitter_;
    on.slow_score = [this] { return slow_score_(); };
    return on;
  }
  void SetUp() override {
    Entrance& entrance = store_.entrance;
    entrance.methods().Add(
        &Commits::Commit, &commits_,
        {"tikvpb.Tikv/KvCommit", kApplications, WorkClass::kUrgent, ItsKeys<auth::kWrite>});
    entrance.Bind(server_.server());
    server_.Start();
    channel_ = client_.pool().Get(server_.address());
  }
  // Before the API, which its requests run on.
  void TearDown() override { server_.Stop(std::chrono::seconds(1)); }

  kvrpcpb::RawGetRequest Get(uint64_t store) {
    kvrpcpb::RawGetRequest request;
    request.set_key("k");
    request.mutable_context()->set_region_id(3);
    request.mutable_context()->mutable_peer()->set_store_id(store);
    return request;
  }
  template <typename Response, typename Request>
  absl::StatusOr<Response> AskAlone(const std::string& method, const Request& request) {
    using Result = std::optional<absl::StatusOr<Response>>;
    rpc::Box<Result> result;
    rpc::CallUnary<Response>(
        &client_.loop(), channel_, "tikvpb.Tikv/" + method, request, {},
        [result](absl::StatusOr<Response> response) { result.Set(std::move(response)); });
    EXPECT_TRUE(result.WaitUntil([](const Result& r) { return r.has_value(); }));
    return *result.Get();
  }
  absl::StatusOr<kvrpcpb::RawGetResponse> AskAlone(const kvrpcpb::RawGetRequest& request) {
    return AskAlone<kvrpcpb::RawGetResponse>("RawGet", request);
  }
  // The server lets go of a request a moment after its answer is seen.
  bool AwaitNothingInFlight() {
    return Await(rpc::kTestDeadline,
                 [this] { return in_flight_.requests() + in_flight_.bytes() == 0; });
  }
  absl::StatusOr<BatchClient::Response> Ask(BatchClient& batch, BatchClient::Request request) {
    rpc::Box<Answer> answer;
    batch.Send(std::move(request), rpc::kTestDeadline,
               [answer](absl::StatusOr<BatchClient::Response> response) {
                 answer.Set(std::move(response));
               });
    EXPECT_TRUE(answer.WaitUntil([](const Answer& a) { return a.has_value(); }));
    return *answer.Get();
  }

  env::MemoryFileSystem files_;
  engine::MemoryKvEngine engine_{&files_};
  env::SystemClock clock_;
  const KeyCodec codec_{ApiVersion::kV1};
  RegionIndex index_;
  NoGroups groups_;
  DirectExecutor executor_;
  NoSplits splitter_;
  std::function<double()> slow_score_ = [] { return 1; };
  LocalReader reader_{StoreId(1), &index_, &groups_, &clock_};
  Commits commits_;
  metrics::Registry metrics_;
  rpc::InFlight in_flight_{{.requests = 4096, .bytes = 1 << 20}, &metrics_};
  RequestParts store_{Dependencies(), &groups_};
  rpc::TestServer server_{rpc::ServerOptions{.max_receive_bytes = 2047 * kMiB}};
  rpc::TestClient client_;
  std::shared_ptr<rpc::Channel> channel_;
};

TEST_F(KvServiceTest, UnaryCallsReachTheirHandlers) {
  const auto answer = AskAlone(Get(1));
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_EQ(answer->region_error().region_not_found().region_id(), 3u);
}

TEST_F(KvServiceTest, WhenTooMuchIsInFlightRequestsAreRefusedAtOnce) {
  BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
  BatchClient::Request request;
  *request.mutable_rawget() = Get(1);
  for (const auto& [requests, bytes] : {std::pair<size_t, size_t>{4096, 0}, {1, 2 << 20}}) {
    in_flight_.Grow(requests, bytes);
    EXPECT_TRUE(Ask(batch, request)->rawget().region_error().has_server_is_busy());
    EXPECT_TRUE(AskAlone(Get(1))->region_error().has_server_is_busy());
    // How the store is may be asked at any time.
    BatchClient::Request feedback;
    feedback.mutable_gethealthfeedback();
    EXPECT_EQ(Ask(batch, feedback)->gethealthfeedback().health_feedback().store_id(), 1u);
    in_flight_.Leave(requests, bytes);
    EXPECT_TRUE(Ask(batch, request)->rawget().region_error().has_region_not_found());
    EXPECT_TRUE(AskAlone(Get(1))->region_error().has_region_not_found());
  }
  EXPECT_TRUE(AwaitNothingInFlight());
}

TEST_F(KvServiceTest, RequestsThatReleaseLocksHaveABoundedReserve) {
  BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
  BatchClient::Request request;
  request.mutable_commit()->set_commit_version(5);
  const auto commit_alone = [&] {
    return *AskAlone<kvrpcpb::CommitResponse>("KvCommit", request.commit());
  };
  const size_t limit = in_flight_.free_bytes();
  in_flight_.Grow(1, limit);
  EXPECT_TRUE(AskAlone(Get(1))->region_error().has_server_is_busy());
  EXPECT_EQ(Ask(batch, request)->commit().commit_version(), 5u);
  EXPECT_EQ(commit_alone().commit_version(), 5u);
  in_flight_.Grow(1, limit);
  EXPECT_TRUE(Ask(batch, request)->commit().region_error().has_server_is_busy());
  EXPECT_TRUE(commit_alone().region_error().has_server_is_busy());
  in_flight_.Leave(2, 2 * limit);
  EXPECT_TRUE(AwaitNothingInFlight());
}

TEST_F(KvServiceTest, AnOversizedWriteIsNamedAtAnySize) {
  BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
  for (const size_t bytes : {size_t{17} << 20, size_t{80} << 20}) {
    kvrpcpb::RawPutRequest put;
    put.set_key("k");
    put.set_value(std::string(bytes, 'v'));
    BatchClient::Request request;
    *request.mutable_rawput() = put;
    const auto answer = Ask(batch, request);
    ASSERT_TRUE(answer.ok()) << answer.status();
    EXPECT_GE(answer->rawput().region_error().raft_entry_too_large().entry_size(), bytes);
    const auto alone = AskAlone<kvrpcpb::RawPutResponse>("RawPut", put);
    ASSERT_TRUE(alone.ok()) << alone.status();
    EXPECT_GE(alone->region_error().raft_entry_too_large().entry_size(), bytes);
  }
  EXPECT_TRUE(AwaitNothingInFlight());
}

TEST_F(KvServiceTest, ALargeMessageWaitsWhileTooMuchIsInFlight) {
  BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
  // Above 64 MiB in one message, each of a size that is allowed.
  constexpr int kPuts = 20;
  rpc::Box<int> answered;
  in_flight_.Grow(1, 2 << 20);
  for (int i = 0; i < kPuts; ++i) {
    BatchClient::Request request;
    request.mutable_rawput()->set_key("k");
    request.mutable_rawput()->set_value(std::string(4 << 20, 'v'));
    request.mutable_rawput()->mutable_context()->set_region_id(3);
    request.mutable_rawput()->mutable_context()->mutable_peer()->set_store_id(1);
    batch.Send(std::move(request), rpc::kTestDeadline,
               [answered](absl::StatusOr<BatchClient::Response> response) {
                 ASSERT_TRUE(response.ok()) << response.status();
                 EXPECT_TRUE(response->rawput().region_error().has_region_not_found())
                     << response->ShortDebugString();
                 answered.Update([](int& count) { ++count; });
               });
  }
  // The store says that it is well to whom has nothing in flight, over another stream.
  BatchClient other(&client_.loop(), client_.pool().Get(server_.address(), 1), {}, env::Random(2));
  BatchClient::Request feedback;
  feedback.mutable_gethealthfeedback();
  EXPECT_TRUE(Ask(other, feedback).ok());
  EXPECT_EQ(answered.Get(), 0);
  in_flight_.Leave(1, 2 << 20);
  EXPECT_TRUE(answered.WaitUntil([](int count) { return count == kPuts; }));
  EXPECT_TRUE(AwaitNothingInFlight());
}

TEST_F(KvServiceTest, WritesWithoutRoomAreRefusedUnparsed) {
  BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
  std::vector<BatchClient::Request> writes(5);
  // Too impatient to wait for room.
  kvrpcpb::Context context;
  context.set_max_execution_duration_ms(1000);
  *writes[0].mutable_rawput()->mutable_context() = context;
  *writes[1].mutable_rawbatchput()->mutable_context() = context;
  *writes[2].mutable_rawdelete()->mutable_context() = context;
  *writes[3].mutable_rawbatchdelete()->mutable_context() = context;
  *writes[4].mutable_rawdeleterange()->mutable_context() = context;
  store_.limiter.EnterAnyway(kMiB);
  for (const BatchClient::Request& write : writes) {
    const auto answer = Ask(batch, write);
    ASSERT_TRUE(answer.ok()) << answer.status();
    // The answer is of the same kind, and has a place for the error.
    ASSERT_EQ(static_cast<int>(answer->cmd_case()), static_cast<int>(write.cmd_case()));
    const auto* field = answer->GetDescriptor()->FindFieldByNumber(answer->cmd_case());
    const auto& inner = answer->GetReflection()->GetMessage(*answer, field);
    const auto& error = inner.GetReflection()->GetMessage(
        inner, inner.GetDescriptor()->FindFieldByName("region_error"));
    EXPECT_TRUE(static_cast<const errorpb::Error&>(error).has_server_is_busy())
        << inner.DebugString();
  }
  BatchClient::Request read;
  *read.mutable_rawget() = Get(1);
  EXPECT_TRUE(Ask(batch, read)->rawget().region_error().has_region_not_found());
  EXPECT_TRUE(AwaitNothingInFlight());
}

TEST_F(KvServiceTest, InASharedStoreALongMessageIsAnsweredInTurns) {
  for (const uint32_t keyspace : {1U, 2U}) store_.sharing.OnRequest(keyspace, clock_.Now());
  // A request for health feedback shows how many of its message are still unanswered.
  const rpc::Box<size_t> least_in_flight;
  slow_score_ = [this, least_in_flight, calls = size_t{0}]() mutable {
    if (++calls == 4 * rpc::kRequestsOfTurn) least_in_flight.Set(in_flight_.requests());
    return 1;
  };
  BatchClient::Request probe;
  probe.mutable_gethealthfeedback();
  batch::v1::BatchCommandsFrame frame;
  for (size_t i = 1; i <= 4 * rpc::kRequestsOfTurn; ++i) {
    // A field that this release does not know follows the command.
    frame.add_requests(probe.SerializeAsString() + "\xf8\x7f\x01");
    frame.add_request_ids(i);
  }
  const auto stream = client_.loop().OpenStream(channel_, "tikvpb.Tikv/BatchCommands",
                                                std::make_shared<FrameSender>(frame));
  ASSERT_TRUE(least_in_flight.WaitUntil([](size_t count) { return count > 0; }));
  EXPECT_LE(least_in_flight.Get(), 3 * rpc::kRequestsOfTurn);
  EXPECT_TRUE(AwaitNothingInFlight());
  stream->Close(absl::CancelledError("done"));
}

TEST_F(KvServiceTest, AnImpatientUnaryWriteIsRefusedInsteadOfQueued) {
  metapb::Region region;
  region.set_id(3);
  region.add_peers()->set_store_id(1);
  index_.Put({std::make_shared<const RegionView>(
      RegionView{Region(region), region.peers(0), std::make_shared<PublishedPeer>()})});
  kvrpcpb::RawPutRequest put;
  put.set_key("k");
  *put.mutable_context() = Get(1).context();
  put.mutable_context()->set_max_execution_duration_ms(1000);
  store_.limiter.EnterAnyway(2 * kMiB);
  const auto answer = AskAlone<kvrpcpb::RawPutResponse>("RawPut", put);
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_TRUE(answer->region_error().has_server_is_busy()) << answer->DebugString();
  EXPECT_EQ(store_.writes.waiting_bytes(), 0u);
}

TEST_F(KvServiceTest, ARequestThatCannotBeParsedEndsItsStream) {
  batch::v1::BatchCommandsFrame frame;
  // A put that is longer than the request.
  frame.add_requests("\x7a\x7fx");
  frame.add_request_ids(1);
  const auto sender = std::make_shared<FrameSender>(frame);
  const auto stream = client_.loop().OpenStream(channel_, "tikvpb.Tikv/BatchCommands", sender);
  ASSERT_TRUE(sender->closed.WaitUntil([](const auto& status) { return status.has_value(); }));
  EXPECT_EQ(sender->closed.Get()->code(), absl::StatusCode::kInvalidArgument)
      << *sender->closed.Get();
  EXPECT_TRUE(AwaitNothingInFlight());
}

TEST_F(KvServiceTest, RaftWorkersAreWokenAfterTheWritesOfAMessage) {
  // A request for health feedback is answered during the dispatch, and shows the gate's state.
  const rpc::Box<std::vector<bool>> was_open;
  slow_score_ = [this, was_open] {
    const auto passed = std::make_shared<std::atomic<bool>>(false);
    store_.gates.requests.Pass([passed] { *passed = true; });
    was_open.Update([&](std::vector<bool>& all) { all.push_back(*passed); });
    return 1;
  };
  BatchClient::Request put, probe, filler;
  *put.mutable_rawput()->mutable_context() = Get(1).context();
  probe.mutable_gethealthfeedback();
  filler.mutable_empty();
  batch::v1::BatchCommandsFrame frame;
  for (int i = 0; i <= 128; ++i) {
    frame.add_requests((i == 1 ? put : i < 3 || i == 128 ? probe : filler).SerializeAsString());
    frame.add_request_ids(i + 1);
  }
  const auto stream = client_.loop().OpenStream(channel_, "tikvpb.Tikv/BatchCommands",
                                                std::make_shared<FrameSender>(frame));
  ASSERT_TRUE(was_open.WaitUntil([](const auto& all) { return all.size() >= 3; }));
  EXPECT_THAT(was_open.Get(), ::testing::ElementsAre(true, false, true));
  stream->Close(absl::CancelledError("done"));
}

TEST_F(KvServiceTest, ARefusedWriteTakesNoRoomWhileTheRestOfItsMessageIsInFlight) {
  // A request for health feedback is answered during the dispatch of its message.
  const rpc::Box<std::vector<uint64_t>> bytes;
  slow_score_ = [this, bytes] {
    bytes.Update([&](std::vector<uint64_t>& all) { all.push_back(in_flight_.bytes()); });
    return 1;
  };
  store_.limiter.EnterAnyway(kMiB);
  BatchClient::Request put, probe;
  put.mutable_rawput()->mutable_context()->set_max_execution_duration_ms(1000);
  put.mutable_rawput()->set_value(std::string(500 * kKiB, 'v'));
  probe.mutable_gethealthfeedback();
  batch::v1::BatchCommandsFrame frame;
  for (const BatchClient::Request& request : {put, probe}) {
    frame.add_requests(request.SerializeAsString());
    frame.add_request_ids(frame.requests_size());
  }
  const auto stream = client_.loop().OpenStream(channel_, "tikvpb.Tikv/BatchCommands",
                                                std::make_shared<FrameSender>(frame));
  ASSERT_TRUE(bytes.WaitUntil([](const auto& all) { return !all.empty(); }));
  EXPECT_LT(bytes.Get().front(), kKiB);
  stream->Close(absl::CancelledError("done"));
  EXPECT_TRUE(AwaitNothingInFlight());
}

TEST_F(KvServiceTest, NothingStaysInFlightOfABrokenStream) {
  {
    BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
    for (int i = 0; i < 1000; ++i) {
      BatchClient::Request request;
      *request.mutable_rawget() = Get(1);
      batch.Send(std::move(request), rpc::kTestDeadline, [](const auto&) {});
    }
  }
  EXPECT_TRUE(AwaitNothingInFlight());
}

TEST_F(KvServiceTest, EveryRequestOfABatchIsAnsweredOnce) {
  BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
  constexpr int kRequests = 500;
  struct Counts {
    int not_found = 0;
    int mismatched = 0;
    int other = 0;
  };
  rpc::Box<Counts> counts;
  for (int i = 0; i < kRequests; ++i) {
    BatchClient::Request request;
    *request.mutable_rawget() = Get(i % 2 == 0 ? 1 : 9);
    batch.Send(std::move(request), rpc::kTestDeadline,
               [counts](absl::StatusOr<BatchClient::Response> response) {
                 counts.Update([&](Counts& c) {
                   const bool get = response.ok() && response->has_rawget();
                   if (get && response->rawget().region_error().has_region_not_found()) {
                     ++c.not_found;
                   } else if (get && response->rawget().region_error().has_store_not_match()) {
                     ++c.mismatched;
                   } else {
                     ++c.other;
                   }
                 });
               });
  }
  ASSERT_TRUE(counts.WaitUntil(
      [](const Counts& c) { return c.not_found + c.mismatched + c.other == kRequests; }));
  EXPECT_EQ(counts.Get().not_found, kRequests / 2);
  EXPECT_EQ(counts.Get().mismatched, kRequests / 2);
}

TEST_F(KvServiceTest, CommandsOfABatchAreCountedAsCallsAre) {
  BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
  BatchClient::Request request;
  *request.mutable_rawget() = Get(1);
  ASSERT_TRUE(Ask(batch, request).ok());
  ASSERT_TRUE(Ask(batch, request).ok());
  const std::string text = store_.metrics.ToText();
  for (const std::string name : {"requests_total", "errors_total", "duration_seconds_count"}) {
    EXPECT_THAT(text, HasSubstr("flotilla_rpc_" + name +
                                "{method=\"tikvpb.Tikv/RawGet\",server=\"store\"} 2"));
  }
  EXPECT_THAT(text, HasSubstr("flotilla_rpc_region_errors_total{error=\"region_not_found\","
                              "server=\"store\"} 2"));
  // Of those that came alone the server counts.
  ASSERT_TRUE(AskAlone(Get(1)).ok());
  EXPECT_THAT(server_.registry().ToText(),
              HasSubstr("flotilla_rpc_region_errors_total{error=\"region_not_found\","
                        "server=\"server\"} 1"));
}

TEST_F(KvServiceTest, UnknownCommandsComeBackEmpty) {
  BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
  EXPECT_EQ(Ask(batch, BatchClient::Request()).status().code(), absl::StatusCode::kUnimplemented);
  BatchClient::Request empty;
  empty.mutable_empty()->set_test_id(17);
  const auto answer = Ask(batch, empty);
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_EQ(answer->empty().test_id(), 17u);
  BatchClient::Request feedback;
  feedback.mutable_gethealthfeedback();
  EXPECT_EQ(Ask(batch, feedback)->gethealthfeedback().health_feedback().store_id(), 1u);
}

TEST_F(KvServiceTest, FeedbackComesWithTheFirstAnswerAndWhenAskedFor) {
  const auto reader = std::make_shared<FeedbackReader>();
  BatchClient::Request get;
  *get.mutable_rawget() = Get(1);
  BatchClient::Request feedback;
  feedback.mutable_gethealthfeedback();
  reader->next.Set(get);
  const auto stream = client_.loop().OpenStream(channel_, "tikvpb.Tikv/BatchCommands", reader);
  const auto await = [&](size_t count) {
    return reader->answers.WaitUntil([count](const auto& all) { return all.size() == count; });
  };
  ASSERT_TRUE(await(1));
  reader->next.Set(feedback);
  stream->Wake();
  ASSERT_TRUE(await(2));
  const auto answers = reader->answers.Get();
  EXPECT_EQ(answers[0].health_feedback().store_id(), 1u);
  EXPECT_EQ(answers[0].health_feedback().slow_score(), 1);
  const auto& asked = answers[1].health_feedback();
  EXPECT_GT(asked.feedback_seq_no(), answers[0].health_feedback().feedback_seq_no());
  EXPECT_EQ(asked.feedback_seq_no(),
            answers[1].responses(0).gethealthfeedback().health_feedback().feedback_seq_no());
  stream->Close(absl::CancelledError("done"));
}

TEST_F(KvServiceTest, AnotherClustersStreamIsEnded) {
  BatchClient batch(&client_.loop(), channel_, {}, env::Random(1));
  BatchClient::Request request;
  *request.mutable_rawget() = Get(1);
  request.mutable_rawget()->mutable_context()->set_cluster_id(8);
  EXPECT_FALSE(Ask(batch, request).ok());
  // Then it is served, on a new stream.
  request.mutable_rawget()->mutable_context()->set_cluster_id(7);
  absl::StatusOr<BatchClient::Response> answer = absl::UnavailableError("not asked");
  const env::Instant deadline = client_.loop().clock().Now() + rpc::kTestDeadline;
  while (!answer.ok() && client_.loop().clock().Now() < deadline) answer = Ask(batch, request);
  ASSERT_TRUE(answer.ok()) << answer.status();
  EXPECT_TRUE(answer->rawget().region_error().has_region_not_found());
}

}  // namespace
}  // namespace flotilla::store
