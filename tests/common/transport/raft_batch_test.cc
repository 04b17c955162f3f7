// What the Raft transport puts into one batch, and in which form.
#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "common/transport/grpc_transport.h"
#include "common/transport/raft_codec.h"
#include "common/transport/raft_packing.h"
#include "common/transport/raft_receiver.h"
#include "flotilla/raft.pb.h"
#include "tests/common/rpc/loopback.h"

namespace flotilla::rpc {
namespace {

using raft::v1::EnvelopeBatch;

net::Envelope Acknowledgement(uint64_t region) {
  net::Envelope envelope;
  envelope.region_id = RegionId(region);
  envelope.to_store = StoreId(2);
  envelope.message = {PeerId(11), PeerId(12), Term(1), raft::AppendResponse{Index(3)}};
  return envelope;
}

// The other store, as the test changes it.
struct FarEnd {
  std::vector<EnvelopeBatch> batches;
};

class BatchRecorder final
    : public TypedStreamHandler<raft::v1::CheckedBatch, raft::v1::ExchangeResponse> {
 public:
  explicit BatchRecorder(Box<FarEnd> end) : end_(std::move(end)) {}
  bool EndsOnlyWhenQuiet() const override { return false; }
  void OnClosed(const absl::Status& /*status*/) override {}

 private:
  void OnMessage(raft::v1::CheckedBatch* sealed) override {
    owes_answer_ |= sealed->acknowledge();
    EnvelopeBatch batch;
    ASSERT_TRUE(OpenBatch(*sealed, &batch).ok());
    if (batch.envelopes().empty() && batch.packed().numbers().empty()) return;
    end_.Update([&](FarEnd& end) { end.batches.push_back(batch); });
  }
  bool Fill(raft::v1::ExchangeResponse* /*response*/) override {
    return std::exchange(owes_answer_, false);
  }

  const Box<FarEnd> end_;
  bool owes_answer_ = false;
};

class RaftBatchTest : public ::testing::Test {
 protected:
  RaftBatchTest() {
    server_.server().AddStream({"flotilla.raft.v1.RaftTransport/Exchange", auth::kStores},
                               [far = end_](std::shared_ptr<StreamControl>) {
                                 return std::make_shared<BatchRecorder>(far);
                               });
    server_.Start();
    transport_ = std::make_unique<GrpcTransport>(
        GrpcTransportOptions{.store_id = StoreId(1), .cluster_id = ClusterId(7), .backoff = {}},
        &client_.loop(), &client_.pool(),
        [address = server_.address()](StoreId, auto done) { std::move(done)(address); },
        [](StoreId) {}, &registry_);
  }
  // The first batch that arrives for these messages.
  EnvelopeBatch Exchange(std::vector<net::Envelope> envelopes) {
    end_.Update([](FarEnd& end) { end.batches.clear(); });
    transport_->SendAll(envelopes);
    const bool arrived = end_.WaitUntil([](const FarEnd& end) { return !end.batches.empty(); });
    EXPECT_TRUE(arrived);
    return arrived ? end_.Get().batches.front() : EnvelopeBatch();
  }

  Box<FarEnd> end_;
  TestServer server_;
  metrics::Registry registry_;
  TestClient client_;
  std::unique_ptr<GrpcTransport> transport_;
};

TEST_F(RaftBatchTest, TheFirstBatchOfAStreamIsPacked) {
  const EnvelopeBatch batch = Exchange({Acknowledgement(1)});
  EXPECT_EQ(batch.packed().numbers_size(), 10);
  EXPECT_EQ(batch.envelopes_size(), 0);
}

TEST_F(RaftBatchTest, APackedMessageDoesNotOvertakeAnother) {
  std::vector<net::Envelope> round = {Acknowledgement(1), Acknowledgement(2), Acknowledgement(3)};
  round[1].disk_full = true;
  const EnvelopeBatch batch = Exchange(round);
  // The loop may have been awake, and taken the first one alone.
  EXPECT_EQ(batch.packed().numbers_size(), 10) << "only the first";
}

// Release 0.5.0 begins each stream so, and packs nothing until it gets this answer.
TEST(RaftReceiverTest, AnUnpackedBatchIsDeliveredAndAnsweredWithReadsPacked) {
  metrics::Registry registry;
  int delivered = 0;
  RaftReceiver receiver(
      StoreId(2), ClusterId(7), [&](const net::Envelope&) { ++delivered; }, &registry);
  EnvelopeBatch batch;
  batch.set_to_store(2);
  AddToBatch(Acknowledgement(1), &batch);
  raft::v1::CheckedBatch sealed;
  SealBatch(batch, &sealed);
  sealed.set_acknowledge(true);
  const auto stream = receiver.acceptor()(nullptr);
  stream->OnIncoming(&sealed);
  EXPECT_EQ(delivered, 1);
  raft::v1::ExchangeResponse response;
  ASSERT_TRUE(stream->FillNext(&response));
  EXPECT_TRUE(response.reads_packed());
}

TEST(RaftReceiverTest, AStageIsWokenOnceTheWholeBatchIsDelivered) {
  env::WakeGate gate;
  metrics::Registry registry;
  std::vector<RegionId> delivered;
  std::vector<size_t> woken_after;
  const RaftReceiver receiver(
      StoreId(2), ClusterId(7),
      [&](const net::Envelope& envelope) {
        delivered.push_back(envelope.region_id);
        gate.Pass([&] { woken_after.push_back(delivered.size()); });
      },
      &registry, &gate);
  EnvelopeBatch batch;
  batch.set_to_store(2);
  ASSERT_TRUE(TryPack(Acknowledgement(1), batch.mutable_packed()));
  AddToBatch(Acknowledgement(2), &batch);
  raft::v1::CheckedBatch sealed;
  SealBatch(batch, &sealed);
  ASSERT_TRUE(receiver.Deliver(sealed).ok());
  EXPECT_EQ(delivered, (std::vector{RegionId(1), RegionId(2)}));
  EXPECT_EQ(woken_after, (std::vector<size_t>{2, 2}));
}

}  // namespace
}  // namespace flotilla::rpc
