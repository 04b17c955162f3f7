#include "common/backup/rows.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace flotilla::backup {
namespace {

TEST(BackupRowsTest, TheBytesArePermanent) {
  const std::vector<Row> rows = {{"a", "one"}, {"b", "", 300}, {.key = "c", .is_deleted = true}};
  std::string bytes;
  for (const Row& row : rows) PutRow(bytes, row);
  EXPECT_EQ(bytes, std::string("\1a\1\3one\1b\255\2\0\1c\0", 15));
  EXPECT_TRUE(DecodeRows(bytes).value() == rows);
  EXPECT_EQ(Decompress(Compress(bytes)).value(), bytes);
}

TEST(BackupRowsTest, RowsThatAreCutRepeatedOrOutOfOrderAreRefused) {
  for (const char* bytes :
       {"\1", "\1a", "\1a\1", "\1a\1\3on", "\1a\1\1x\1a\1\1y", "\1b\1\1x\1a\1\1y"}) {
    EXPECT_TRUE(absl::IsDataLoss(DecodeRows(bytes).status())) << bytes;
  }
  const std::string frame = Compress("rows");
  for (const std::string& bytes : {frame.substr(0, frame.size() - 1), frame + frame, frame + "x"}) {
    EXPECT_TRUE(absl::IsDataLoss(Decompress(bytes).status()));
  }
}

TEST(BackupRowsTest, SumsLeaveOutTheArcAndNoticeAnotherExpiry) {
  v1::Sums plain, hashed, later;
  AddRow(plain, {"key", "value"}, 0);
  AddRow(hashed, {"\1\2key", "value"}, 2);
  AddRow(later, {"key", "value", 1}, 0);
  EXPECT_TRUE(AreEqual(plain, hashed));
  EXPECT_FALSE(AreEqual(plain, later));
}

TEST(BackupRowsTest, LargeRowsAreCompressedInSteps) {
  uint64_t largest_step = 0;
  const std::string bytes(1 << 20, 'r');
  const std::string frame =
      Compress(bytes, [&](uint64_t step) { largest_step = std::max(largest_step, step); });
  EXPECT_GT(largest_step, 0U);
  EXPECT_LE(largest_step, 64U << 10);
  EXPECT_EQ(DecompressedBytes(frame), bytes.size());
  EXPECT_EQ(Decompress(frame).value(), bytes);
  EXPECT_EQ(Decompress(Compress("")).value(), "");
}

}  // namespace
}  // namespace flotilla::backup
