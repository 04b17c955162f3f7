// What the key codec says of transactional keys.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "store/format/key_codec.h"
#include "tikv/kvrpcpb.pb.h"

namespace flotilla::store {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::StartsWith;

class TxnKeyCodecTest : public ::testing::Test {
 protected:
  TxnKeyCodecTest() { of_v2_.set_api_version(kvrpcpb::V2); }

  static std::string Key(char mode, char keyspace, const std::string& key = "") {
    return std::string{mode, 0, 0, keyspace} + key;
  }
  static std::string Text(const absl::Status& status) { return std::string(status.message()); }
  KeyRange Range(const std::string& start, const std::string& end) const {
    return v2_.EncodeRange(start, end);
  }

  const KeyCodec raw_{ApiVersion::kV1};
  const KeyCodec txn_{ApiVersion::kV1Transactional};
  const KeyCodec v2_{ApiVersion::kV2};
  kvrpcpb::Context of_v1_;
  kvrpcpb::Context of_v2_;
};

TEST_F(TxnKeyCodecTest, WhichClusterTakesWhichClient) {
  EXPECT_TRUE(v2_.CheckTxnContext(of_v1_).ok());
  EXPECT_TRUE(v2_.CheckTxnContext(of_v2_).ok());
  EXPECT_TRUE(txn_.CheckTxnContext(of_v1_).ok());
  for (const absl::Status& status : {txn_.CheckTxnContext(of_v2_), raw_.CheckTxnContext(of_v1_),
                                     raw_.CheckTxnContext(of_v2_), txn_.CheckContext(of_v1_)}) {
    EXPECT_THAT(Text(status), StartsWith("ApiVersionNotMatched"));
  }
}

TEST_F(TxnKeyCodecTest, KeysOfV2ClientsLieInTheirKeyspace) {
  EXPECT_TRUE(v2_.CheckTxnKey(of_v2_, Key('x', 1, "k")).ok());
  EXPECT_THAT(Text(v2_.CheckTxnKey(of_v2_, Key('r', 1, "k"))), StartsWith("InvalidKeyMode"));
  EXPECT_THAT(Text(v2_.CheckTxnKey(of_v2_, Key('x', 1))), StartsWith("KeyIsEmpty"));
  EXPECT_THAT(Text(v2_.CheckTxnKey(of_v2_, Key('x', 1, std::string(kMaxKeyBytes, 'k')))),
              StartsWith("KeyTooLarge"));
  of_v2_.set_keyspace_id(2);
  EXPECT_THAT(Text(v2_.CheckTxnKey(of_v2_, Key('x', 1, "k"))), StartsWith("KeyspaceMismatch"));
}

TEST_F(TxnKeyCodecTest, KeysOfV1ClientsStayOutOfKeyspaces) {
  EXPECT_TRUE(v2_.CheckTxnKey(of_v1_, "meta").ok());
  EXPECT_THAT(Text(v2_.CheckTxnKey(of_v1_, "")), StartsWith("KeyIsEmpty"));
  for (const char* key : {"reports", "x"}) {
    EXPECT_THAT(Text(v2_.CheckTxnKey(of_v1_, key)), StartsWith("InvalidKeyMode"));
    EXPECT_TRUE(txn_.CheckTxnKey(of_v1_, key).ok());
  }
}

TEST_F(TxnKeyCodecTest, RangesAreClippedToTheCallersKeys) {
  EXPECT_THAT(*v2_.TxnRanges(of_v1_, "", ""),
              ElementsAre(Range("", "r"), Range("s", "x"), Range("y", "")));
  EXPECT_THAT(*v2_.TxnRanges(of_v1_, "m", "t"), ElementsAre(Range("m", "r"), Range("s", "t")));
  EXPECT_THAT(*v2_.TxnRanges(of_v1_, "ra", "rb"), IsEmpty());
  EXPECT_THAT(*txn_.TxnRanges(of_v1_, "m", ""), ElementsAre(Range("m", "")));
  EXPECT_THAT(*v2_.TxnRanges(of_v2_, Key('x', 1, "k"), ""),
              ElementsAre(Range(Key('x', 1, "k"), Key('x', 2))));
  EXPECT_FALSE(v2_.TxnRanges(of_v2_, Key('r', 1), "").ok());
  EXPECT_FALSE(v2_.TxnRanges(of_v1_, "b", "a").ok());
}

// As client-go sends KvResolveLock for a whole region.
TEST_F(TxnKeyCodecTest, ARangeWithoutKeysAndKeyspaceIdIsTheDefaultKeyspace) {
  kvrpcpb::Context context;
  context.set_api_version(kvrpcpb::V2);
  const auto ranges = v2_.TxnRanges(context, "", "");
  ASSERT_TRUE(ranges.ok()) << ranges.status();
  EXPECT_THAT(*ranges, ElementsAre(Range(Key('x', 0), Key('x', 1))));
}

TEST_F(TxnKeyCodecTest, TheRawPartOfARange) {
  EXPECT_EQ(raw_.RawPartOf({"a", ""}), (KeyRange{"a", ""}));
  EXPECT_TRUE(txn_.RawPartOf({}).IsEmpty());
  EXPECT_EQ(v2_.RawPartOf({}), Range("r", "s"));
  EXPECT_EQ(v2_.RawPartOf(Range(Key('r', 1), Key('x', 1))), Range(Key('r', 1), "s"));
  EXPECT_TRUE(v2_.RawPartOf(Range("", "m")).IsEmpty());
  EXPECT_TRUE(v2_.RawPartOf(Range(Key('x', 1), "")).IsEmpty());
}

TEST_F(TxnKeyCodecTest, WhereTransactionalKeysMayBe) {
  EXPECT_FALSE(raw_.MayHoldTxnKeys({}));
  EXPECT_TRUE(txn_.MayHoldTxnKeys(Range("ra", "rb")));
  EXPECT_FALSE(v2_.MayHoldTxnKeys(v2_.RangeOfKeyspaces(1, 2)));
  EXPECT_TRUE(v2_.MayHoldTxnKeys(v2_.TxnRangeOfKeyspaces(1, 2)));
  EXPECT_TRUE(v2_.MayHoldTxnKeys(Range("", Key('r', 1))));
  EXPECT_TRUE(v2_.MayHoldTxnKeys(Range(Key('r', 1), "")));
}

TEST_F(TxnKeyCodecTest, S68_ARecordsSuffixIsNoPartOfItsKeyOrOfABoundary) {
  for (const size_t size : {1, 7, 8, 9, 16}) {
    const std::string key = txn_.Encode(std::string(size, '\xFF'));
    const std::string record = key + std::string(8, '\xFF');
    EXPECT_EQ(txn_.KeyOfRecord(key), key);
    EXPECT_EQ(txn_.KeyOfRecord(record), key);
    EXPECT_EQ(raw_.KeyOfRecord(record), record);
    EXPECT_FALSE(txn_.CheckBoundary(record).ok()) << "PD or a client may ask for it";
  }
}

}  // namespace
}  // namespace flotilla::store
