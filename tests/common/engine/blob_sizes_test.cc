#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_format.h"
#include "common/base/coding.h"
#include "common/engine/rocks_sizes.h"

namespace flotilla::engine {
namespace {

std::string KeyOf(int i) { return absl::StrFormat("%06d", i); }

TEST(BlobSizesTest, FewValuesAreCountedOneByOne) {
  BlobSizes sizes;
  EXPECT_EQ(sizes.Encode(), "");
  for (int i = 0; i < 10; ++i) sizes.Add(KeyOf(i), 1000 + i);
  const std::string encoded = sizes.Encode();
  EXPECT_EQ(BlobBytesIn(encoded, "", "z"), 10'045);
  EXPECT_EQ(BlobBytesIn(encoded, KeyOf(3), KeyOf(5)), 2007);
  EXPECT_EQ(BlobBytesIn(encoded, KeyOf(10), "z"), 0);
}

TEST(BlobSizesTest, ManyValuesAreCountedInGroups) {
  constexpr int kValues = 100'001;
  BlobSizes sizes;
  for (int i = 0; i < kValues; ++i) sizes.Add(KeyOf(i), 10);
  const std::string encoded = sizes.Encode();
  EXPECT_LT(encoded.size(), BlobSizes::kMaxSums * 10);
  EXPECT_EQ(BlobBytesIn(encoded, "", "z"), kValues * 10);
  const uint64_t half = BlobBytesIn(encoded, KeyOf(0), KeyOf(50'000));
  EXPECT_GT(half, 498'000);
  EXPECT_LT(half, 502'000);
}

TEST(BlobSizesTest, LongKeysTakeNoMoreSpace) {
  BlobSizes sizes;
  for (int i = 0; i < 1000; ++i) sizes.Add(KeyOf(i) + std::string(10'000, 'k'), 10);
  const std::string encoded = sizes.Encode();
  EXPECT_LT(encoded.size(), BlobSizes::kMaxTotalKeyBytes + 20'000);
  EXPECT_EQ(BlobBytesIn(encoded, "", "z"), 10'000);
}

TEST(BlobSizesTest, WhatIsNoEncodingCountsNothing) {
  EXPECT_EQ(BlobBytesIn("\xff\xff\xff", "", "z"), 0);
  EXPECT_EQ(BlobBytesOf(""), 0);
  EXPECT_EQ(BlobBytesOf("\x01\x80"), 0);
}

TEST(BlobSizesTest, AReferenceHasTheSize) {
  std::string reference = "\x01";
  PutVarint64(reference, 7);
  PutVarint64(reference, 300);
  PutVarint64(reference, 1 << 20);
  reference += '\x07';
  EXPECT_EQ(BlobBytesOf(reference), 1 << 20);
}

}  // namespace
}  // namespace flotilla::engine
