#include "common/transport/raft_packing.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/transport/raft_codec.h"
#include "flotilla/raft.pb.h"

namespace flotilla::rpc {
namespace {

using raft::v1::PackedMessages;

net::Envelope Plain(raft::MessageBody body) {
  net::Envelope envelope;
  envelope.region_id = RegionId(5);
  envelope.epoch = {3, 4};
  envelope.lease_ms = 810;
  envelope.message = {PeerId(11), PeerId(12), Term(7), std::move(body)};
  return envelope;
}

raft::AppendRequest TwoEntries(raft::EntryType second = raft::EntryType::kNormal) {
  return {{Term(6), Index(42)},
          Index(41),
          {{Term(6), Index(43), raft::EntryType::kNormal, Bytes(std::string("a\0b", 3))},
           {Term(7), Index(44), second, Bytes()}}};
}

PackedMessages Packed(const std::vector<net::Envelope>& envelopes) {
  PackedMessages packed;
  for (const net::Envelope& envelope : envelopes) EXPECT_TRUE(TryPack(envelope, &packed));
  return packed;
}

absl::Status UnpackTo(const PackedMessages& packed, std::vector<net::Envelope>& out) {
  return Unpack(packed, StoreId(1), StoreId(2),
                [&out](net::Envelope&& envelope) { out.push_back(std::move(envelope)); });
}

std::string AsText(const net::Envelope& envelope) {
  raft::v1::Envelope wire;
  EncodeEnvelope(envelope, &wire);
  return wire.ShortDebugString();
}

TEST(RaftPackingTest, EachKindSurvivesInOrder) {
  const std::vector<net::Envelope> sent = {
      Plain(TwoEntries()),          Plain(raft::AppendResponse{Index(44)}),
      Plain(raft::AppendRequest{}), Plain(raft::Heartbeat{Index(41), 17}),
      Plain(TwoEntries()),          Plain(raft::HeartbeatResponse{17})};
  std::vector<net::Envelope> received;
  ASSERT_TRUE(UnpackTo(Packed(sent), received).ok());
  ASSERT_EQ(received.size(), sent.size());
  for (size_t i = 0; i < sent.size(); ++i) {
    EXPECT_EQ(AsText(received[i]), AsText(sent[i]));
    EXPECT_EQ(received[i].from_store, StoreId(1));
    EXPECT_EQ(received[i].to_store, StoreId(2));
  }
}

TEST(RaftPackingTest, WhatWouldBeLostIsNotPacked) {
  std::vector<net::Envelope> envelopes(4, Plain(raft::Heartbeat{}));
  envelopes[0].context = Bytes("hint");
  envelopes[1].disk_full = true;
  envelopes[2].session_epoch = 9;
  envelopes[3].log_needed_from = Index(17);
  envelopes.push_back(Plain(TwoEntries(raft::EntryType::kConfChange)));
  envelopes.push_back(Plain(raft::VoteRequest{}));
  envelopes.push_back(net::MakeProbe(StoreId(1), StoreId(2), Bytes("figures")));
  for (const net::Envelope& envelope : envelopes) {
    PackedMessages packed;
    EXPECT_FALSE(TryPack(envelope, &packed)) << AsText(envelope);
    EXPECT_EQ(packed.ByteSizeLong(), 0u);
  }
}

TEST(RaftPackingTest, AMessageThatIsCutShortIsNotDelivered) {
  const PackedMessages whole = Packed({Plain(TwoEntries())});
  std::vector<net::Envelope> received;
  for (int numbers = 0; numbers < whole.numbers_size(); ++numbers) {
    PackedMessages cut = whole;
    cut.mutable_numbers()->Truncate(numbers);
    EXPECT_TRUE(absl::IsInvalidArgument(UnpackTo(cut, received))) << numbers;
  }
  PackedMessages cut = whole;
  cut.mutable_data()->pop_back();
  EXPECT_TRUE(absl::IsInvalidArgument(UnpackTo(cut, received)));
  EXPECT_THAT(received, ::testing::IsEmpty());
}

TEST(RaftPackingTest, NumbersThatNoPeerSendsAreRefused) {
  // By their places: the kind, the region, the sender's term, the commit index, the number of
  // entries, the term and the size of the first one.
  const std::pair<int, uint64_t> changes[] = {
      {0, 9}, {1, 0}, {8, 5}, {11, UINT64_MAX}, {12, UINT64_MAX}, {13, 5}, {14, UINT64_MAX}};
  for (const auto& [place, number] : changes) {
    PackedMessages packed = Packed({Plain(TwoEntries())});
    packed.set_numbers(place, number);
    std::vector<net::Envelope> received;
    EXPECT_TRUE(absl::IsInvalidArgument(UnpackTo(packed, received))) << place;
    EXPECT_EQ(received.size(), 0u) << place;
  }
}

}  // namespace
}  // namespace flotilla::rpc
