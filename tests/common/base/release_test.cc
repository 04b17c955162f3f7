#include "common/base/release.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla {
namespace {

TEST(ReleaseTest, IsComparedByItsNumbersAndNotAsText) {
  EXPECT_LT(*Release::Parse("0.2.0"), *Release::Parse("0.10.0"));
  EXPECT_LT(*Release::Parse("0.9.12"), *Release::Parse("1.0.0"));
  EXPECT_LT(*Release::Parse("0.2.9"), *Release::Parse("0.2.10"));
  EXPECT_EQ(Release::Parse("0.2.0"), kRelease0_2);
}

TEST(ReleaseTest, AServerThatReportsNoneRunsTheFirst) {
  EXPECT_EQ(Release::Parse(""), kRelease0_1);
}

TEST(ReleaseTest, OtherTextIsNone) {
  for (const char* text : {"0", "0.2", "0.2.", "0.2.0.1", "v0.2.0", "0.2.0-rc1", " 0.2.0", "0.-2.0",
                           "0.2.99999", "6f3c1ab"}) {
    EXPECT_FALSE(Release::Parse(text).has_value()) << text;
  }
}

TEST(ReleaseTest, TextIsReadBack) {
  for (const char* text : {"0.1.0", "0.2.13", "10.0.65535"}) {
    EXPECT_EQ(Release::Parse(text)->ToString(), text);
  }
}

TEST(ReleaseTest, AFeatureNeedsItsReleaseOrALaterOne) {
  EXPECT_TRUE(kRelease0_3.Check(features::kFeeds).ok());
  EXPECT_TRUE(Release(1, 0, 0).Has(features::kFeeds));
  const absl::Status status = Release(0, 2, 9).Check(features::kFeeds);
  EXPECT_TRUE(absl::IsFailedPrecondition(status));
  EXPECT_THAT(std::string(status.message()),
              ::testing::StartsWith("cluster version 0.3.0 is required for feeds: upgrade"));
}

TEST(ReleaseTest, PatchReleasesAreOfOneLine) {
  EXPECT_EQ(Release(0, 2, 3).Line(), kRelease0_2);
  EXPECT_EQ(kRelease0_2.Line(), kRelease0_2);
}

}  // namespace
}  // namespace flotilla
