#include "client/sdk/partitioning.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "common/base/bytes.h"

namespace flotilla::client {
namespace {

using ::testing::HasSubstr;

absl::StatusOr<KeyCodec> Codec(const std::map<std::string, std::string>& config) {
  keyspacepb::KeyspaceMeta keyspace;
  keyspace.set_id(7);
  keyspace.set_name("orders");
  for (const auto& [name, value] : config) (*keyspace.mutable_config())[name] = value;
  return CodecOf(keyspace);
}

TEST(PartitioningTest, TheConfigSaysHowKeysAreSpread) {
  EXPECT_FALSE(Codec({})->is_hashed());
  EXPECT_FALSE(Codec({{"partitioning", "range"}, {"arcs", "9"}})->is_hashed());
  EXPECT_EQ(Codec({{"partitioning", "hash"}})->arcs(), kDefaultArcs);
  EXPECT_EQ(Codec({{"partitioning", "hash"}, {"arcs", "4096"}})->arcs(), 4096u);
  EXPECT_EQ(Codec({{"partitioning", "hash"}})->keyspace(), KeyspaceId(7));
}

TEST(PartitioningTest, WhatIsNotKnownIsRefused) {
  const absl::Status other = Codec({{"partitioning", "spiral"}}).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(other));
  EXPECT_THAT(std::string(FromAbsl(other.message())),
              HasSubstr("orders is partitioned by 'spiral'"));
  for (const char* arcs : {"", "1", "4097", "64x", "-2", "99999999999"}) {
    const absl::Status wrong = Codec({{"partitioning", "hash"}, {"arcs", arcs}}).status();
    EXPECT_TRUE(absl::IsFailedPrecondition(wrong)) << arcs;
  }
}

TEST(PartitioningTest, TheKeysOfAGroupShareAnArc) {
  EXPECT_EQ(Codec({{"group-separator", ":"}})->group_separator(), ":");
  const auto codec = Codec({{"partitioning", "hash-group"}, {"group-separator", "::"}});
  std::set<uint32_t> arcs;
  for (int i = 0; i < 100; ++i) {
    const std::string group = std::to_string(i) + "::";
    EXPECT_EQ(codec->ArcOf(group + "a"), codec->ArcOf(group + "b::c"));
    arcs.insert(codec->ArcOf(group));
  }
  EXPECT_GT(arcs.size(), kDefaultArcs / 2);
  EXPECT_EQ(Codec({{"partitioning", "hash"}, {"group-separator", ":"}})->group_separator(), "")
      << "a client that ignores groups hashes the whole key there";
  EXPECT_FALSE(Codec({{"partitioning", "hash-group"}}).ok());
}

}  // namespace
}  // namespace flotilla::client
