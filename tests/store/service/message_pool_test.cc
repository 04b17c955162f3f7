#include "store/service/message_pool.h"

#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {
namespace {

class MessagePoolTest : public ::testing::Test {
 protected:
  using MessagesPtr = std::unique_ptr<MessagePool::Messages>;

  MessagePoolTest() {
    put_.mutable_context()->mutable_region_epoch()->set_version(1);
    put_.mutable_context()->mutable_peer()->set_id(2);
    put_.set_key(std::string(30, 'k'));
    put_.set_value(std::string(128, 'v'));
  }

  MessagesPtr TakeAndFill() {
    const std::string wire = put_.SerializeAsString();
    MessagesPtr messages = pool_.Take(1, kvrpcpb::RawPutRequest::default_instance(),
                                      kvrpcpb::RawPutResponse::default_instance(), wire.size());
    EXPECT_EQ(messages->request->ByteSizeLong() + messages->response->ByteSizeLong(), 0u);
    EXPECT_TRUE(messages->request->ParseFromString(wire));
    static_cast<kvrpcpb::RawPutResponse&>(*messages->response).set_error("of an earlier request");
    return messages;
  }
  void Return(MessagesPtr messages, size_t answer_bytes = 0) {
    pool_.Return(1, std::move(messages), put_.ByteSizeLong() + answer_bytes, /*is_plain=*/true);
  }

  MessagePool pool_;
  kvrpcpb::RawPutRequest put_;
};

TEST_F(MessagePoolTest, MessagesComeBackEmptyAndAreFilledWithoutNewObjects) {
  std::set<const void*> values;
  std::set<uint64_t> arena_sizes;
  for (int i = 0; i < 30; ++i) {
    MessagesPtr messages = TakeAndFill();
    EXPECT_EQ(messages->used_bytes, i * put_.ByteSizeLong());
    values.insert(static_cast<kvrpcpb::RawPutRequest&>(*messages->request).value().data());
    arena_sizes.insert(messages->arena.SpaceUsed());
    Return(std::move(messages));
  }
  EXPECT_EQ(values.size(), 1u);
  EXPECT_EQ(arena_sizes.size(), 1u);
}

TEST_F(MessagePoolTest, ARequestWithoutAContextDoesNotGetThatOfAnEarlierOne) {
  Return(TakeAndFill());
  put_.clear_context();
  const MessagesPtr messages = TakeAndFill();
  auto& request = static_cast<kvrpcpb::RawPutRequest&>(*messages->request);
  EXPECT_FALSE(request.has_context());
  EXPECT_EQ(request.context().peer().id(), 0u);
  EXPECT_EQ(request.mutable_context()->ByteSizeLong(), 0u);
}

TEST_F(MessagePoolTest, LargeMessagesAreNotKept) {
  Return(TakeAndFill(), /*answer_bytes=*/100'000);
  EXPECT_EQ(TakeAndFill()->used_bytes, 0u);
  put_.set_value(std::string(3000, 'v'));
  Return(TakeAndFill());
  put_.clear_value();
  EXPECT_EQ(TakeAndFill()->used_bytes, 0u);
}

TEST_F(MessagePoolTest, WhatAHandlerHasClearedFromAResponseIsReleased) {
  MessagesPtr messages = TakeAndFill();
  static_cast<kvrpcpb::RawPutResponse&>(*messages->response).set_error(std::string(1 << 20, 'e'));
  messages->response->Clear();
  pool_.Return(1, std::move(messages), /*bytes=*/200, /*is_plain=*/false);
  messages = TakeAndFill();
  EXPECT_EQ(messages->used_bytes, 200u);
  EXPECT_LT(messages->response->SpaceUsedLong(), 1000u);
}

TEST_F(MessagePoolTest, ItKeepsOnlySoManyAfterAFlood) {
  std::vector<MessagesPtr> flood(5000);
  for (MessagesPtr& messages : flood) messages = TakeAndFill();
  for (MessagesPtr& messages : flood) Return(std::move(messages));
  size_t kept = 0;
  while (TakeAndFill()->used_bytes > 0) ++kept;
  EXPECT_EQ(kept, MessagePool::kMaxSpare);
}

}  // namespace
}  // namespace flotilla::store
