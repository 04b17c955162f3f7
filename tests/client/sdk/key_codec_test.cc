#include "client/sdk/key_codec.h"

#include <gtest/gtest.h>

#include "absl/numeric/int128.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/key_text.h"

namespace flotilla::client {
namespace {

using std::string_literals::operator""s;

TEST(KeyCodecTest, V1LeavesKeysAlone) {
  const KeyCodec codec = KeyCodec::V1();
  EXPECT_FALSE(codec.is_v2());
  EXPECT_EQ(codec.ToRequestKey("k\0x"s), "k\0x"s);
  EXPECT_EQ(codec.ToRegionKey("k"), "k");
  EXPECT_EQ(*codec.ToUserKey("k"), "k");
  EXPECT_EQ(codec.ToRequestRange({"", ""}), (KeyRange{"", ""}));
  EXPECT_EQ(*codec.ToRequestBounds({"a", "b"}), (KeyRange{"a", "b"}));
}

TEST(KeyCodecTest, V2PutsModeAndKeyspaceBeforeTheKey) {
  const KeyCodec codec = KeyCodec::V2(KeyspaceId(0x010203));
  EXPECT_EQ(codec.ToRequestKey("k"), "r\x01\x02\x03k");
  EXPECT_EQ(*codec.ToUserKey("r\x01\x02\x03k"), "k");
  EXPECT_EQ(codec.ToRequestRange({"", ""}), (KeyRange{"r\x01\x02\x03", "r\x01\x02\x04"}));
  EXPECT_EQ(codec.ToRequestRange({"a", "b"}), (KeyRange{"r\x01\x02\x03"
                                                        "a",
                                                        "r\x01\x02\x03"
                                                        "b"}));
}

TEST(KeyCodecTest, TheLastKeyspaceEndsWithTheMode) {
  const KeyCodec codec = KeyCodec::V2(KeyspaceId(0xFFFFFF));
  EXPECT_EQ(codec.ToRequestRange({"", ""}).end, "s\0\0\0"s);
}

TEST(KeyCodecTest, AForeignKeyIsDataLoss) {
  const KeyCodec codec = KeyCodec::V2(KeyspaceId(1));
  EXPECT_TRUE(absl::IsDataLoss(codec.ToUserKey("r\0\0\x02k"s).status()));
  EXPECT_TRUE(absl::IsDataLoss(codec.ToUserKey("r").status()));
}

TEST(KeyCodecTest, KeysInErrorsCanBeRedacted) {
  const KeyCodec codec = KeyCodec::V2(KeyspaceId(1));
  for (const absl::Status& status : {codec.ToUserKey("abc").status(), codec.PlaceOf("abc").status(),
                                     codec.ToRequestBounds({"abc", ""}).status()}) {
    EXPECT_NE(status.ToString().find("616263"), std::string::npos) << status;
    EXPECT_EQ(Redacted(status.ToString()).find("616263"), std::string::npos) << status;
  }
}

TEST(KeyCodecTest, RegionBoundsAreMemcomparableInV2) {
  const KeyCodec codec = KeyCodec::V2(KeyspaceId(1));
  const std::string key = codec.ToRequestKey("some key");
  EXPECT_EQ(codec.ToRegionKey(key), EncodeMemcomparable(key));
  EXPECT_EQ(codec.ToRegionKey(""), "");
  const auto bounds = codec.ToRequestBounds({codec.ToRegionKey(key), ""});
  ASSERT_TRUE(bounds.ok());
  EXPECT_EQ(*bounds, (KeyRange{key, ""}));
  EXPECT_TRUE(absl::IsDataLoss(codec.ToRequestBounds({"plain", ""}).status()));
}

TEST(KeyCodecTest, OnARingTheArcStandsBeforeTheKey) {
  const KeyCodec codec = KeyCodec::V2(KeyspaceId(1), 300);
  const uint32_t arc = codec.ArcOf("k");
  const std::string key = codec.ToRequestKey("k");
  EXPECT_EQ(key, "r\0\0\x01"s + static_cast<char>(arc >> 8) + static_cast<char>(arc) + "k");
  EXPECT_EQ(*codec.ToUserKey(key), "k");
  EXPECT_TRUE(absl::IsDataLoss(codec.ToUserKey("r\0\0\x01\0"s).status()));
  EXPECT_TRUE(codec.ToRequestRange({"j", "l"}, arc).Contains(key));
  EXPECT_FALSE(codec.ToRequestRange({"l", ""}, arc).Contains(key));
}

TEST(KeyCodecTest, TheArcIsWhereTheHashLiesOnTheRing) {
  for (const uint32_t arcs : {2, 3, 64, 1000, 4096, 65536}) {
    const KeyCodec codec = KeyCodec::V2(KeyspaceId(1), arcs);
    for (int i = 0; i < 1000; ++i) {
      const std::string key = "key-" + std::to_string(i);
      const absl::uint128 place = absl::uint128(Xxh3(key)) * arcs;
      EXPECT_EQ(codec.ArcOf(key), absl::Uint128High64(place)) << key << " of " << arcs;
    }
  }
}

TEST(KeyCodecTest, ArcsCoverTheKeyspaceWithoutGaps) {
  const KeyCodec codec = KeyCodec::V2(KeyspaceId(0xFFFFFF), 5);
  std::string end = codec.ToRequestRange({"", ""}, 0).start;
  for (uint32_t arc = 0; arc < 5; ++arc) {
    const KeyRange range = codec.ToRequestRange({"", ""}, arc);
    EXPECT_EQ(range.start, end);
    end = range.end;
  }
  EXPECT_EQ(end, codec.WholeRange().end);
  EXPECT_EQ(codec.ToRequestRanges({"", ""}), std::vector<KeyRange>{codec.WholeRange()});
  EXPECT_EQ(codec.ToRequestRanges({"a", ""}).size(), 5u);
  EXPECT_EQ(KeyCodec::V2(KeyspaceId(1)).ToRequestRanges({"a", "b"}).size(), 1u);
}

TEST(KeyCodecTest, RegionsBeginAtArcsOrWithinThem) {
  const KeyCodec codec = KeyCodec::V2(KeyspaceId(1), 300);
  const std::string boundary = codec.ToRequestRange({"mid", ""}, 258).start;
  EXPECT_EQ(codec.PlaceOf(boundary)->arc, 258u);
  EXPECT_EQ(codec.PlaceOf(boundary)->user_key, "mid");
  EXPECT_EQ(codec.PlaceOf(codec.WholeRange().start)->arc, 0u);
  EXPECT_EQ(codec.PlaceOf(codec.ToRequestRange({}, 7).start)->user_key, "");
  EXPECT_TRUE(absl::IsDataLoss(codec.PlaceOf(codec.WholeRange().end).status()));
  EXPECT_EQ(KeyCodec::V2(KeyspaceId(1)).PlaceOf("r\0\0\x01mid"s)->user_key, "mid");
}

}  // namespace
}  // namespace flotilla::client
