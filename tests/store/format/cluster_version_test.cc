#include "store/format/cluster_version.h"

#include <gtest/gtest.h>

namespace flotilla::store {
namespace {

TEST(StoreClusterVersionTest, AFeatureIsRefusedForGoodOnlyAtAConfirmedVersion) {
  ClusterVersion version;
  version.Raise(kRelease0_2);
  EXPECT_TRUE(version.Check(features::kTransactions).ok());
  EXPECT_TRUE(absl::IsUnavailable(version.Check(features::kFeeds)));
  version.Raise(kRelease0_2);
  EXPECT_TRUE(errors::Is(version.Check(features::kFeeds), errors::kClusterVersionTooOld));
  EXPECT_TRUE(absl::IsUnavailable(version.Check(features::kFeeds, /*may_fail=*/false)));
  version.Raise(kRelease0_3);
  EXPECT_TRUE(version.Check(features::kFeeds).ok());
}

TEST(StoreClusterVersionTest, ClientsOfANewClusterRetryWhilePdRaisesItsVersion) {
  ClusterVersion version;
  for (int second = 0; second < 10; ++second) {
    EXPECT_TRUE(absl::IsUnavailable(version.Check(features::kFeeds)));
    version.Raise(kRelease0_1);
  }
  EXPECT_TRUE(errors::Is(version.Check(features::kFeeds), errors::kClusterVersionTooOld));
}

}  // namespace
}  // namespace flotilla::store
