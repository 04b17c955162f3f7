// The audit log, over one leading member of PD.
#include "pd/api/audit.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pd/api/policy_api.h"
#include "pd/api/store_steering_api.h"
#include "pd/meta/meta_commands.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

class AuditTest : public LeaderFixture {
 protected:
  AuditTest() {
    Bootstrap();
    AddStore(1);
  }
  // As the server fills it in.
  static void NameCaller(pdpb::RequestHeader* header) {
    header->set_caller_id("admin");
    header->set_caller_component("10.0.0.5:4711");
  }
  void SetWeight(double weight) {
    steering::v1::UpdateStoreRequest request;
    NameCaller(request.mutable_header());
    request.set_store_id(1);
    request.set_region_weight(weight);
    const auto response = Call(stores_, &StoreSteeringApi::UpdateStore, request);
    ASSERT_FALSE(response.header().has_error()) << response.header().error().message();
  }
  std::vector<audit::v1::Entry> Entries(uint64_t before = 0, uint32_t limit = 0) {
    audit::v1::GetEntriesRequest request;
    request.set_before_id(before);
    request.set_limit(limit);
    const auto response = Call(audit_, &AuditApi::GetEntries, request);
    return {response.entries().begin(), response.entries().end()};
  }

  StoreSteeringApi stores_{&guard_, &store_};
  PolicyApi policies_{&guard_, &store_, &clock_};
  AuditApi audit_{&guard_, &store_};
};

TEST_F(AuditTest, TellsWhoChangedWhatAndWhatItWas) {
  EXPECT_TRUE(Entries().empty());
  SetWeight(2);
  SetWeight(0.5);
  SetWeight(0.5);
  steering::v1::SetOptionsRequest options;
  (*options.mutable_values())["schedule.max-replicas"] = "5";
  Call(policies_, &PolicyApi::SetOptions, options);
  const std::vector<audit::v1::Entry> entries = Entries();
  ASSERT_EQ(entries.size(), 3u) << "what changes nothing is left out";
  EXPECT_EQ(entries[0].id(), 3u) << "the latest first";
  EXPECT_EQ(entries[0].changes(0).name(), "schedule.max-replicas");
  EXPECT_EQ(entries[0].changes(0).before(), "3");
  EXPECT_EQ(entries[0].changes(0).after(), "5");
  EXPECT_EQ(entries[1].who(), "admin");
  EXPECT_EQ(entries[1].address(), "10.0.0.5:4711");
  EXPECT_EQ(entries[1].at_ms(), clock_.WallMillis());
  EXPECT_EQ(AuditText(entries[1]),
            "admin at 10.0.0.5:4711: change store 1: data weight was 2, is 0.5");
  EXPECT_EQ(Entries(3, 1)[0].id(), 2u) << "a page";
  EXPECT_EQ(Entries(3, 1).size(), 1u);
}

TEST_F(AuditTest, NoTrailPushesOutAnother) {
  const auto record = [this](audit::v1::Trail trail, size_t bytes) {
    meta::v1::Command command;
    audit::v1::Entry& entry = *command.mutable_record_activity()->add_entries();
    entry.set_trail(trail);
    entry.set_subject(std::string(bytes, 's'));
    CHECK_OK(store_.Apply(command).status());
  };
  SetWeight(2);
  record(audit::v1::EVENTS, 1);
  for (int i = 0; i < 20; ++i) record(audit::v1::WRITES, kMaxTrailBytes / 10);
  audit::v1::GetEntriesRequest request;
  auto log = Call(audit_, &AuditApi::GetEntries, request);
  EXPECT_EQ(log.entries_size(), 2);
  EXPECT_EQ(log.dropped_id(), 0U);
  request.set_with_writes(true);
  log = Call(audit_, &AuditApi::GetEntries, request);
  EXPECT_EQ(log.entries_size(), 2 + 9);
  EXPECT_EQ(log.dropped_id(), 2 + 11U);
  EXPECT_EQ(log.last_id(), 22U);

  meta::v1::Command change;
  change.mutable_record_audit();
  change.mutable_audit()->set_action("fill");
  for (uint64_t i = 0; i <= kMaxAuditEntries; ++i) CHECK_OK(store_.Apply(change).status());
  EXPECT_EQ(AuditedChanges().size(), kMaxAuditEntries);
  EXPECT_EQ(AuditedChanges().front().id(), 24U);
  EXPECT_EQ(Entries(23).size(), 1U) << "the event";
}

TEST_F(AuditTest, OutlivesTheLeaderAndIsBounded) {
  SetWeight(2);
  meta::v1::Command command;
  command.mutable_record_audit();
  command.mutable_audit()->set_action("fill");
  for (uint64_t i = 0; i < kMaxAuditEntries; ++i) ASSERT_TRUE(store_.Apply(command).ok());
  StepDown();
  BecomeLeader(Term(9));
  const std::vector<audit::v1::Entry> latest = Entries();
  EXPECT_EQ(latest.size(), kMaxAuditEntriesPerPage);
  EXPECT_EQ(latest.front().id(), kMaxAuditEntries + 1);
  EXPECT_TRUE(Entries(2).empty()) << "the first one is forgotten";
  EXPECT_EQ(Entries(3).size(), 1u);
}

TEST_F(AuditTest, ARefusedCommandLeavesNoEntry) {
  meta::v1::Command command;
  command.mutable_remove_store()->set_store_id(99);
  command.mutable_audit()->set_action("remove");
  EXPECT_FALSE(store_.Apply(command).ok());
  EXPECT_TRUE(Entries().empty());
}

}  // namespace
}  // namespace flotilla::pd
