// Named errors keep their wire form, and are recognized by their name alone.
#include "common/errors/errors.h"

#include <gtest/gtest.h>

#include "absl/strings/cord.h"

namespace flotilla::errors {
namespace {

TEST(ErrorsTest, AStatusHasTheCodeOfTheTableAndBeginsWithTheName) {
  const absl::Status status = kScanTooLarge.Status("the first ", 3, " pairs");
  EXPECT_TRUE(absl::IsResourceExhausted(status));
  EXPECT_EQ(status.message(), "ScanTooLarge: the first 3 pairs");
  EXPECT_TRUE(Is(status, kScanTooLarge));
  EXPECT_FALSE(Is(status, kAnswerTooLarge));
  EXPECT_FALSE(Is(absl::OkStatus(), kScanTooLarge));
}

// Released clients match these too, so the texts are spelt out here.
TEST(ErrorsTest, MessagesOfReleasedServersAreRecognized) {
  EXPECT_TRUE(Is("AnswerTooLarge: the values take more than 9 bytes", kAnswerTooLarge));
  EXPECT_TRUE(Is("ScanTooLarge: the first 2 pairs take more", kScanTooLarge));
  EXPECT_TRUE(Is("ApiVersionNotMatched: the request's API version is V2", kApiVersionNotMatched));
  EXPECT_TRUE(Is("SnapshotTooOld: timestamp 1 is below the GC safe point 2", kSnapshotTooOld));
  EXPECT_TRUE(Is("OutcomeUnknown: transaction 1 may or may not have committed", kOutcomeUnknown));
  EXPECT_TRUE(Is("PieceTooLarge: interrupted", kPieceTooLarge));
  EXPECT_TRUE(Is("HistoryLost: timestamp 1 is below the GC safe point 2", kHistoryLost));
  EXPECT_TRUE(Is("TxnLockNotFound: transaction 1 has no lock on key", kTxnLockNotFound));
  EXPECT_TRUE(Is("PessimisticLockNotFound: transaction 1 does not", kPessimisticLockNotFound));
  EXPECT_TRUE(Is("PessimisticLockRolledBack: transaction 1 was", kPessimisticLockRolledBack));
  EXPECT_TRUE(Mentions("invalid max_ts update: timestamp 9 is ahead", kTimestampAheadWords));
  EXPECT_TRUE(Mentions("invalid store ID 9, not found", kUnknownStoreWords));
}

TEST(ErrorsTest, ANameCountsOnlyAtTheStartOfAServersMessage) {
  for (const char* message :
       {"", ":", "no such name: x", "ScanTooLargeToo: x", "key ScanTooLarge: x"}) {
    EXPECT_EQ(NameIn(message), "") << message;
  }
  EXPECT_EQ(NameIn("InvalidCf: not \"ScanTooLarge: x\""), "InvalidCf");
  EXPECT_FALSE(Is(absl::UnknownError("ScanTooLarge: a user's text"), kScanTooLarge));
}

TEST(ErrorsTest, ARefusalKeepsItsNameWhenItIsReworded) {
  absl::Status status = Refusal("store 1 refused: ", "HistoryLost: too late");
  EXPECT_EQ(status.message(), "store 1 refused: HistoryLost: too late");
  status.SetPayload("other", absl::Cord("x"));
  const absl::Status reworded = Reworded(status, "other words");
  EXPECT_TRUE(absl::IsFailedPrecondition(reworded));
  EXPECT_EQ(reworded.message(), "other words");
  EXPECT_TRUE(Is(reworded, kHistoryLost));
  EXPECT_TRUE(reworded.GetPayload("other").has_value());
  EXPECT_EQ(Refusal("refused: ", "no name"), absl::FailedPreconditionError("refused: no name"));
}

TEST(ErrorsTest, APhraseIsAnyOfItsWordsAnywhere) {
  EXPECT_TRUE(Mentions("rpc error: not leader now", kNoPdLeaderWords));
  EXPECT_TRUE(Mentions("it is not primary", kNoPdLeaderWords));
  EXPECT_FALSE(Mentions("the leader", kNoPdLeaderWords));
}

}  // namespace
}  // namespace flotilla::errors
