#include "common/base/release.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla {
namespace {

TEST(ReleaseTest, IsComparedByItsNumbersAndNotAsText) {
  EXPECT_LT(*Release::Parse("0.2.0"), *Release::Parse("0.10.0"));
  EXPECT_LT(*Release::Parse("0.9.12"), *Release::Parse("1.0.0"));
  EXPECT_LT(*Release::Parse("0.2.9"), *Release::Parse("0.2.10"));
  EXPECT_EQ(Release::Parse("0.2.0"), Release(0, 2, 0));
}

TEST(ReleaseTest, OtherTextIsNone) {
  for (const char* text : {"", "0", "0.2", "0.2.", "0.2.0.1", "v0.2.0", "0.2.0-rc1", " 0.2.0",
                           "0.-2.0", "0.2.99999", "6f3c1ab"}) {
    EXPECT_FALSE(Release::Parse(text).has_value()) << text;
  }
}

TEST(ReleaseTest, TextIsReadBack) {
  for (const char* text : {"0.1.0", "0.2.13", "10.0.65535"}) {
    EXPECT_EQ(Release::Parse(text)->ToString(), text);
  }
}

TEST(ReleaseTest, AVersionBelowTheFloorIsRefusedWithTheRemedy) {
  for (const char* version : {"0.5.0", "0.6.0", "1.0.0"}) {
    EXPECT_EQ(CheckFloor("the cluster has version", version), absl::OkStatus());
  }
  for (const char* version : {"", "0.1.0", "0.4.9"}) {
    const absl::Status status = CheckFloor("the cluster has version", version);
    EXPECT_TRUE(absl::IsFailedPrecondition(status)) << version;
    EXPECT_THAT(status.ToString(), ::testing::HasSubstr("needs 0.5.0 or later: stop all servers"));
  }
}

TEST(ReleaseTest, PatchReleasesAreOfOneLine) {
  EXPECT_EQ(Release(0, 2, 3).Line(), Release(0, 2, 0));
  EXPECT_EQ(Release(0, 2, 0).Line(), Release(0, 2, 0));
}

}  // namespace
}  // namespace flotilla
