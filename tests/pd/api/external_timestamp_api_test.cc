#include <gtest/gtest.h>

#include "pd/api/tso_api.h"
#include "pd/tso/timestamp.h"
#include "tests/pd/leader_fixture.h"
#include "tikv/pd_extra.pb.h"

namespace flotilla::pd {
namespace {

class ExternalTimestampApiTest : public LeaderFixture {
 protected:
  uint64_t Get() {
    return Call(api_, &ExternalTimestampApi::GetExternalTimestamp,
                pdextra::GetExternalTimestampRequest())
        .timestamp();
  }
  // The error's type; OK: it was set.
  pdpb::ErrorType Set(uint64_t timestamp) {
    pdextra::SetExternalTimestampRequest request;
    request.set_timestamp(timestamp);
    const auto response = Call(api_, &ExternalTimestampApi::SetExternalTimestamp, request);
    EXPECT_TRUE(status_.ok()) << status_;
    return response.header().error().type();
  }
  uint64_t Now() const { return Timestamp{clock_.WallMillis(), 0}.Packed(); }

  ExternalTimestampApi api_{&guard_, &store_};
};

TEST_F(ExternalTimestampApiTest, OnlyGrowsAndOutlivesTheLeader) {
  clock_.Advance(std::chrono::seconds(100));
  EXPECT_EQ(Get(), 0u);
  EXPECT_EQ(Set(0), pdpb::INVALID_VALUE);
  const uint64_t first = Now() - 1000;
  EXPECT_EQ(Set(first), pdpb::OK);
  EXPECT_EQ(Set(first), pdpb::INVALID_VALUE);
  EXPECT_EQ(Set(first - 1), pdpb::INVALID_VALUE);
  EXPECT_EQ(Get(), first);
  StepDown();
  BecomeLeader(Term(6));
  EXPECT_EQ(Get(), first);
  EXPECT_EQ(Set(first + 1), pdpb::OK);
}

TEST_F(ExternalTimestampApiTest, IsNotLaterThanTimestampsOfPd) {
  clock_.Advance(std::chrono::seconds(100));
  EXPECT_EQ(Set(Now() + (uint64_t{3'600'000} << 18)), pdpb::INVALID_VALUE);
  EXPECT_EQ(Set(~uint64_t{0}), pdpb::INVALID_VALUE);
  EXPECT_EQ(Get(), 0u);
}

}  // namespace
}  // namespace flotilla::pd
