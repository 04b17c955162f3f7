// Which labels of stores isolate replicas.
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "absl/strings/str_join.h"
#include "pd/api/policy_api.h"
#include "pd/api/store_steering_api.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

class LocationLabelsTest : public LeaderFixture {
 protected:
  LocationLabelsTest() {
    Bootstrap();
    for (uint64_t id = 1; id <= 3; ++id) AddStore(id);
  }
  void Label(uint64_t store, const char* name, const char* value) {
    steering::v1::UpdateStoreRequest request;
    request.set_store_id(store);
    (*request.mutable_labels())[name] = value;
    EXPECT_FALSE(Call(stores_, &StoreSteeringApi::UpdateStore, request).header().has_error());
  }
  std::string SpreadOver() {
    RunFor(std::chrono::seconds(1));
    const auto response =
        Call(policies_, &PolicyApi::GetPlacementRules, steering::v1::GetPlacementRulesRequest());
    return absl::StrJoin(response.rules(0).location_labels(), ",");
  }

  StoreSteeringApi stores_{&guard_, &store_};
  PolicyApi policies_{&guard_, &store_, &clock_};
};

TEST_F(LocationLabelsTest, ThoseInWhichStoresDifferApplyUnlessTheOptionIsSet) {
  Label(1, "zone", "a");
  Label(2, "zone", "a");
  Label(1, "disk", "ssd");
  Label(2, "disk", "hdd");
  EXPECT_EQ(SpreadOver(), "");
  Label(1, "host", "h1");
  Label(2, "host", "h2");
  EXPECT_EQ(SpreadOver(), "host");
  Label(3, "zone", "b");
  EXPECT_EQ(SpreadOver(), "zone,host");

  steering::v1::SetOptionsRequest request;
  (*request.mutable_values())["schedule.location-labels"] = "disk";
  Call(policies_, &PolicyApi::SetOptions, request);
  EXPECT_EQ(SpreadOver(), "disk");
}

}  // namespace
}  // namespace flotilla::pd
