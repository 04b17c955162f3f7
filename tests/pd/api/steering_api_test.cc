// The API by which people steer scheduling, over one leading member.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "pd/api/keyspace_api.h"
#include "pd/api/operator_api.h"
#include "pd/api/policy_api.h"
#include "pd/api/store_steering_api.h"
#include "pd/keyspace/keyspace_rules.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

class SteeringApiTest : public LeaderFixture {
 protected:
  SteeringApiTest() {
    Bootstrap();
    for (uint64_t id = 1; id <= 4; ++id) AddStore(id);
    Report(*region_);
  }
  void Report(const RegionInfo& region) { ASSERT_TRUE(LeaderFixture::Report(region, sink_).ok()); }
  // The leader does what it is told for a while.
  RegionPtr ObeyFor(RegionPtr region, env::Duration duration) {
    for (env::Duration passed{}; passed < duration; passed += milliseconds(500)) {
      RunFor(milliseconds(500));
      for (uint64_t id = 1; id <= 4; ++id) Beat(id);
      std::vector<pdpb::RegionHeartbeatResponse> sent;
      sent.swap(sink_->sent);
      for (const auto& instruction : sent) {
        if (instruction.region_epoch().conf_ver() != region->conf_ver()) continue;
        region = Obey(*region, instruction);
        Report(*region);
      }
    }
    return region;
  }
  steering::v1::StoreDetail Store(uint64_t id) {
    steering::v1::GetStoresRequest request;
    request.set_store_id(id);
    const auto response = Call(stores_, &StoreSteeringApi::GetStores, request);
    return response.stores_size() == 1 ? response.stores(0) : steering::v1::StoreDetail();
  }
  steering::v1::Option Option(const std::string& name) {
    const auto response =
        Call(policies_, &PolicyApi::GetOptions, steering::v1::GetOptionsRequest());
    for (const auto& option : response.options()) {
      if (option.name() == name) return option;
    }
    ADD_FAILURE() << name;
    return {};
  }
  steering::v1::SetOptionsResponse Set(const std::string& name, const std::string& value) {
    steering::v1::SetOptionsRequest request;
    (*request.mutable_values())[name] = value;
    return Call(policies_, &PolicyApi::SetOptions, request);
  }
  steering::v1::StartOperatorResponse Move(uint64_t from, uint64_t to) {
    steering::v1::StartOperatorRequest request;
    request.set_region_id(2);
    request.mutable_move_peer()->set_from_store(from);
    request.mutable_move_peer()->set_to_store(to);
    return Call(operators_, &OperatorApi::StartOperator, request);
  }

  OperatorApi operators_{&guard_, &store_};
  StoreSteeringApi stores_{&guard_, &store_};
  PolicyApi policies_{&guard_, &store_, &clock_};
  const std::shared_ptr<RegionInfo> region_ = [] {
    auto region = MakeRegion(2, "", "", {1, 2, 3});
    region->meta.mutable_region_epoch()->set_conf_ver(5);
    return region;
  }();
  std::shared_ptr<RecordingSink> sink_ = std::make_shared<RecordingSink>();
};

TEST_F(SteeringApiTest, AReplicaIsMovedAndItsOperatorTold) {
  const auto started = Move(1, 4);
  ASSERT_FALSE(started.header().has_error()) << started.header().error().message();
  EXPECT_EQ(started.operator_().desc(), "steered");
  EXPECT_EQ(started.operator_().priority(), "urgent");
  EXPECT_EQ(started.operator_().status(), pdpb::RUNNING);
  ASSERT_EQ(started.operator_().steps_size(), 4);
  EXPECT_THAT(started.operator_().steps(1), HasSubstr("transfer leader from store 1"));
  EXPECT_EQ(Move(2, 4).header().error().type(), pdpb::DUPLICATED_ENTRY);

  const RegionPtr moved = ObeyFor(region_, seconds(10));
  EXPECT_EQ(moved->PeerOn(StoreId(1)), nullptr);
  EXPECT_EQ(moved->PeerOn(StoreId(4))->role(), metapb::Voter);
  steering::v1::GetOperatorsRequest request;
  request.set_operator_id(started.operator_().id());
  request.set_history(10);
  const auto operators = Call(operators_, &OperatorApi::GetOperators, request);
  EXPECT_EQ(operators.leadership_term(), 5u);
  ASSERT_EQ(operators.ended_size(), 1);
  EXPECT_EQ(operators.ended(0).status(), pdpb::SUCCESS);
  EXPECT_EQ(operators.ended(0).steps_done(), 4u);
  EXPECT_GT(operators.ended(0).ended_at_ms(), operators.ended(0).began_at_ms());
  EXPECT_EQ(operators.ended(0).result().region().SerializeAsString(),
            moved->meta.SerializeAsString());
  EXPECT_GE(operators.now_ms(), operators.ended(0).ended_at_ms());

  const auto again = Move(1, 4);
  EXPECT_EQ(again.operator_().desc(), "steered");
  EXPECT_EQ(again.operator_().status(), pdpb::SUCCESS) << "all was so already";
  EXPECT_EQ(again.operator_().steps_size(), 0);
}

TEST_F(SteeringApiTest, WhatCannotBeIsRefusedWithItsReason) {
  EXPECT_THAT(Move(1, 9).header().error().message(), HasSubstr("store 9 does not exist"));
  EXPECT_THAT(Move(9, 4).header().error().message(), HasSubstr("no replica on store 9"));
  EXPECT_EQ(Move(1, 2).header().error().type(), pdpb::DUPLICATED_ENTRY);
  steering::v1::StartOperatorRequest request;
  request.set_region_id(77);
  EXPECT_EQ(Call(operators_, &OperatorApi::StartOperator, request).header().error().type(),
            pdpb::ENTRY_NOT_FOUND);
  request.set_region_id(2);
  EXPECT_EQ(Call(operators_, &OperatorApi::StartOperator, request).header().error().type(),
            pdpb::INVALID_VALUE);
  request.mutable_transfer_leader()->set_to_store(4);
  EXPECT_THAT(Call(operators_, &OperatorApi::StartOperator, request).header().error().message(),
              HasSubstr("no voter on store 4"));
  request.mutable_merge();
  EXPECT_THAT(Call(operators_, &OperatorApi::StartOperator, request).header().error().message(),
              HasSubstr("no neighbour"));
}

// PD's leader went in the middle, and the next one is asked for the same.
TEST_F(SteeringApiTest, AMoveThatStoppedHalfWayGoesOn) {
  const auto made = MakeRegion(2, "", "", {1, 2, 3, 4});
  made->meta.mutable_region_epoch()->set_conf_ver(6);
  made->meta.mutable_peers(3)->set_role(metapb::Learner);
  Report(*made);
  EXPECT_EQ(Move(2, 3).header().error().type(), pdpb::DUPLICATED_ENTRY);
  const auto promoted = Move(2, 4);
  ASSERT_EQ(promoted.operator_().steps_size(), 2) << promoted.ShortDebugString();
  EXPECT_THAT(promoted.operator_().steps(0), HasSubstr("promote learner"));
  EXPECT_THAT(promoted.operator_().steps(1), HasSubstr("remove peer"));

  steering::v1::CancelOperatorRequest cancel;
  cancel.set_region_id(2);
  Call(operators_, &OperatorApi::CancelOperator, cancel);
  const auto demoted = MakeRegion(2, "", "", {1, 2, 3, 4});
  demoted->meta.mutable_region_epoch()->set_conf_ver(8);
  demoted->meta.mutable_peers(1)->set_role(metapb::Learner);
  Report(*demoted);
  const auto removed = Move(2, 4);
  ASSERT_EQ(removed.operator_().steps_size(), 1) << removed.ShortDebugString();
  EXPECT_THAT(removed.operator_().steps(0), HasSubstr("remove peer"));
}

TEST_F(SteeringApiTest, AnOperatorIsCancelled) {
  steering::v1::CancelOperatorRequest request;
  request.set_region_id(2);
  EXPECT_EQ(Call(operators_, &OperatorApi::CancelOperator, request).header().error().type(),
            pdpb::ENTRY_NOT_FOUND);
  Move(3, 4);
  const auto cancelled = Call(operators_, &OperatorApi::CancelOperator, request);
  EXPECT_EQ(cancelled.operator_().status(), pdpb::CANCEL);
  EXPECT_EQ(cancelled.operator_().end_reason(), "cancelled by hand");
}

TEST_F(SteeringApiTest, WhatIsSaidOfAStoreIsKept) {
  EXPECT_EQ(Store(3).state(), "up");
  EXPECT_EQ(Store(3).settings().leader_weight(), 1);
  EXPECT_EQ(Store(1).leaders(), 1u);
  EXPECT_EQ(Store(4).peers(), 0u);
  steering::v1::UpdateStoreRequest request;
  request.set_store_id(3);
  request.set_leader_weight(0);
  request.set_region_weight(2.5);
  (*request.mutable_labels())["zone"] = "west";
  (*request.mutable_labels())["rack"] = "r1";
  const auto updated = Call(stores_, &StoreSteeringApi::UpdateStore, request);
  ASSERT_FALSE(updated.header().has_error()) << updated.header().error().message();
  EXPECT_EQ(updated.store().settings().region_weight(), 2.5);
  steering::v1::UpdateStoreRequest more;
  more.set_store_id(3);
  more.set_cordoned(true);
  more.add_reset_labels("rack");
  Call(stores_, &StoreSteeringApi::UpdateStore, more);

  StepDown();
  BecomeLeader(Term(9));
  const steering::v1::StoreDetail store = Store(3);
  EXPECT_TRUE(store.settings().cordoned());
  EXPECT_TRUE(store.settings().has_leader_weight());
  EXPECT_EQ(store.settings().leader_weight(), 0);
  EXPECT_EQ(store.settings().region_weight(), 2.5);
  ASSERT_EQ(store.store().labels_size(), 1);
  EXPECT_EQ(store.store().labels(0).value(), "west");

  for (int i = 0; i < 64; ++i) (*more.mutable_labels())[absl::StrCat("l", i)] = "x";
  EXPECT_THAT(Call(stores_, &StoreSteeringApi::UpdateStore, more).header().error().message(),
              HasSubstr("65 labels, at most 64"));
  more.clear_labels();
  more.set_region_weight(1000);
  EXPECT_EQ(Call(stores_, &StoreSteeringApi::UpdateStore, more).header().error().type(),
            pdpb::INVALID_VALUE);
  more.clear_region_weight();
  more.set_store_id(9);
  EXPECT_EQ(Call(stores_, &StoreSteeringApi::UpdateStore, more).header().error().type(),
            pdpb::ENTRY_NOT_FOUND);
}

TEST_F(SteeringApiTest, AStoreIsRemovedUnlessTheOthersAreTooFew) {
  steering::v1::RemoveStoreRequest request;
  request.set_store_id(3);
  EXPECT_EQ(Call(stores_, &StoreSteeringApi::RemoveStore, request).peers(), 1u);
  EXPECT_EQ(Store(3).state(), "removing");
  request.set_store_id(2);
  EXPECT_THAT(Call(stores_, &StoreSteeringApi::RemoveStore, request).header().error().message(),
              HasSubstr("without store 2 there are places for 2 of 3 replicas"));
  // Taken back, and then removed for good.
  request.set_store_id(3);
  request.set_cancel(true);
  Call(stores_, &StoreSteeringApi::RemoveStore, request);
  EXPECT_EQ(Store(3).state(), "up");
  request.set_cancel(false);
  Call(stores_, &StoreSteeringApi::RemoveStore, request);
  const RegionPtr region = ObeyFor(region_, seconds(15));
  EXPECT_EQ(region->PeerOn(StoreId(3)), nullptr);
  EXPECT_EQ(region->meta.peers_size(), 3);
  EXPECT_EQ(Store(3).state(), "tombstone");
  // Its process hears of it with the next heartbeat, and stops.
  pdpb::StoreHeartbeatRequest heartbeat;
  heartbeat.mutable_stats()->set_store_id(3);
  EXPECT_EQ(Call(cluster_api_, &ClusterApi::StoreHeartbeat, heartbeat).state(), metapb::Removed);
  request.set_cancel(true);
  EXPECT_THAT(Call(stores_, &StoreSteeringApi::RemoveStore, request).header().error().message(),
              HasSubstr("already removed or declared lost"));
}

// Each of them could go alone, but not both.
TEST_F(SteeringApiTest, TheRemovalsOfTwoStoresAreDecidedOneAfterTheOther) {
  steering::v1::RemoveStoreRequest first;
  first.mutable_header()->set_cluster_id(ClusterIdNow());
  first.set_store_id(3);
  steering::v1::RemoveStoreResponse answer;
  bool is_done = false;
  store_.Hold();
  stores_.RemoveStore(first, &answer, [&](const absl::Status&) { is_done = true; });
  steering::v1::RemoveStoreRequest second;
  second.set_store_id(2);
  EXPECT_THAT(Call(stores_, &StoreSteeringApi::RemoveStore, second).header().error().message(),
              HasSubstr("try again"));
  EXPECT_FALSE(is_done);
  store_.Release();
  EXPECT_TRUE(is_done);
  EXPECT_THAT(Call(stores_, &StoreSteeringApi::RemoveStore, second).header().error().message(),
              HasSubstr("without store 2 there are places for 2 of 3 replicas"));
}

TEST_F(SteeringApiTest, SchedulersArePausedOverLeaderships) {
  const auto named = [this](const std::string& name) {
    const auto all =
        Call(policies_, &PolicyApi::GetSchedulers, steering::v1::GetSchedulersRequest());
    const auto it = std::find_if(all.schedulers().begin(), all.schedulers().end(),
                                 [&name](const auto& one) { return one.name() == name; });
    EXPECT_NE(it, all.schedulers().end()) << name;
    return it == all.schedulers().end() ? steering::v1::Scheduler() : *it;
  };
  RunFor(seconds(2));
  EXPECT_TRUE(named("balance-leader").enabled());
  EXPECT_EQ(named("balance-leader").diagnosis(), "the stores are even");
  EXPECT_FALSE(named("shuffle-leader").enabled());
  EXPECT_TRUE(named("replica-checker").enabled());
  steering::v1::SetSchedulerRequest request;
  request.set_name("balance-leader");
  EXPECT_EQ(Call(policies_, &PolicyApi::SetScheduler, request).header().error().type(),
            pdpb::INVALID_VALUE);
  request.set_resume(false);
  EXPECT_EQ(Call(policies_, &PolicyApi::SetScheduler, request).header().error().type(),
            pdpb::INVALID_VALUE);
  request.set_pause_seconds(60);
  Call(policies_, &PolicyApi::SetScheduler, request);
  StepDown();
  BecomeLeader(Term(9));
  EXPECT_EQ(named("balance-leader").paused_until_ms(), clock_.WallMillis() + 60'000);
  EXPECT_EQ(named("balance-leader").diagnosis(), "paused");
  RunFor(seconds(61));
  EXPECT_EQ(named("balance-leader").paused_until_ms(), 0);
  request.set_pause_seconds(0);
  EXPECT_FALSE(Call(policies_, &PolicyApi::SetScheduler, request).scheduler().enabled());
  request.set_resume(true);
  EXPECT_TRUE(Call(policies_, &PolicyApi::SetScheduler, request).scheduler().enabled());
  request.set_name("balance-nothing");
  EXPECT_EQ(Call(policies_, &PolicyApi::SetScheduler, request).header().error().type(),
            pdpb::ENTRY_NOT_FOUND);
}

TEST_F(SteeringApiTest, OptionsHoldAtOnceAndAreKept) {
  EXPECT_EQ(Option("schedule.max-replicas").value(), "3");
  EXPECT_EQ(Set("schedule.max-replicas", "10").header().error().type(), pdpb::INVALID_VALUE);
  EXPECT_EQ(Set("schedule.colour", "red").header().error().type(), pdpb::ENTRY_NOT_FOUND);
  const auto changed = Set("schedule.max-replicas", "4");
  ASSERT_EQ(changed.changed_size(), 1) << changed.header().error().message();
  EXPECT_EQ(changed.changed(0).value(), "4");
  EXPECT_EQ(ObeyFor(region_, seconds(5))->meta.peers_size(), 4);
  Set("schedule.merge-max-size", "1MiB");
  Set("schedule.location-labels", "zone,host");

  StepDown();
  BecomeLeader(Term(9));
  EXPECT_EQ(Option("schedule.max-replicas").value(), "4");
  EXPECT_TRUE(Option("schedule.max-replicas").is_set());
  EXPECT_EQ(Option("schedule.merge-max-size").value(), "1MiB");
  EXPECT_EQ(Option("schedule.location-labels").value(), "zone,host");
  // All of them or none.
  steering::v1::SetOptionsRequest request;
  request.add_reset("schedule.max-replicas");
  (*request.mutable_values())["schedule.max-store-down-time"] = "1s";
  EXPECT_EQ(Call(policies_, &PolicyApi::SetOptions, request).header().error().type(),
            pdpb::INVALID_VALUE);
  EXPECT_EQ(Option("schedule.max-replicas").value(), "4");
  request.clear_values();
  EXPECT_EQ(Call(policies_, &PolicyApi::SetOptions, request).changed(0).value(), "3");
  EXPECT_FALSE(Option("schedule.max-replicas").is_set());
}

// It was in the way of all other options, and could not be reset.
TEST_F(SteeringApiTest, OptionsOfStoresAreCheckedAndGivenToAllStores) {
  const auto given = [&] {
    return Call(registry_api_, &StoreRegistryApi::Sync, registry::v1::SyncRequest()).options();
  };
  EXPECT_FALSE(Option("store.snapshot.bytes-per-second").is_set());
  EXPECT_TRUE(given().empty());
  EXPECT_THAT(Set("store.snapshot.bytes-per-second", "1").header().error().message(),
              HasSubstr("snapshot.bytes-per-second"));
  EXPECT_EQ(Set("store.raft.tick", "1s").header().error().type(), pdpb::ENTRY_NOT_FOUND)
      << "not while a store runs";
  const auto changed = Set("store.snapshot.bytes-per-second", "8MiB");
  ASSERT_EQ(changed.changed_size(), 1) << changed.header().error().message();
  EXPECT_EQ(changed.changed(0).value(), "8MiB");
  EXPECT_EQ(given().at("snapshot.bytes-per-second"), "8MiB");
  EXPECT_FALSE(Set("schedule.max-replicas", "5").header().has_error()) << "both together";
  steering::v1::SetOptionsRequest reset;
  reset.add_reset("store.snapshot.bytes-per-second");
  EXPECT_FALSE(Call(policies_, &PolicyApi::SetOptions, reset).header().has_error());
  EXPECT_TRUE(given().empty());
}

TEST_F(SteeringApiTest, ADurationIsStoredInTheFormThatAllServersRead) {
  EXPECT_EQ(Set("gc.retention", "7200").changed(0).value(), "2h");
  EXPECT_EQ(Set("store.scrub.interval", "90min").changed(0).value(), "1h30m");
  EXPECT_EQ(Set("store.scrub.interval", "1.5 hours").changed_size(), 0);
  EXPECT_EQ(*ReadOptionTexts(store_.reader()),
            (OptionTexts{{"gc.retention", "2h"}, {"store.scrub.interval", "1h30m"}}));
}

TEST_F(SteeringApiTest, ATemporaryOptionEndsByItself) {
  const std::string name = "schedule.max-leader-operators";
  EXPECT_EQ(Set(name, "7").changed_size(), 1);
  steering::v1::SetOptionsRequest request;
  (*request.mutable_values())[name] = "9";
  request.set_ttl_seconds(60);
  const auto changed = Call(policies_, &PolicyApi::SetOptions, request);
  ASSERT_EQ(changed.changed_size(), 1) << changed.header().error().message();
  EXPECT_EQ(Option(name).value(), "9");
  EXPECT_TRUE(Set(name, "8").header().has_error());
  RunFor(seconds(50));
  StepDown();
  BecomeLeader(Term(9));
  EXPECT_EQ(Option(name).value(), "9") << "the next leader knows it";
  RunFor(seconds(11));
  EXPECT_EQ(Option(name).value(), "7") << "what was set for good";
  EXPECT_EQ(Set(name, "8").changed_size(), 1);
  // The next change forgets what has expired.
  EXPECT_TRUE(store_.reader().TemporaryOptions()->empty());
  // Values are checked, and options of stores have no place here.
  (*request.mutable_values())[name] = "0";
  EXPECT_TRUE(Call(policies_, &PolicyApi::SetOptions, request).header().has_error());
  request.clear_values();
  (*request.mutable_values())["store.log.level"] = "debug";
  EXPECT_THAT(Call(policies_, &PolicyApi::SetOptions, request).header().error().message(),
              HasSubstr("only PD options can be set temporarily"));
}

TEST_F(SteeringApiTest, AnOptionOfAnotherVersionCanBeReset) {
  meta::v1::Command command;
  (*command.mutable_set_options()->mutable_values())["schedule.bygone"] = "7";
  store_.Propose(Term(5), std::move(command), [](const absl::StatusOr<meta::v1::Result>&) {});
  EXPECT_THAT(Set("schedule.max-replicas", "4").header().error().message(),
              HasSubstr("there is no option schedule.bygone"));
  steering::v1::SetOptionsRequest request;
  request.add_reset("schedule.bygone");
  EXPECT_FALSE(Call(policies_, &PolicyApi::SetOptions, request).header().has_error());
  EXPECT_EQ(Set("schedule.max-replicas", "4").changed_size(), 1);
}

TEST_F(SteeringApiTest, PlacementRulesAreCheckedTogether) {
  const auto rules = [this] {
    return Call(policies_, &PolicyApi::GetPlacementRules, steering::v1::GetPlacementRulesRequest());
  };
  ASSERT_EQ(rules().rules_size(), 1);
  EXPECT_EQ(rules().rules(0).id(), "default");
  steering::v1::SetPlacementRuleRequest request;
  steering::v1::PlacementRule& rule = *request.mutable_rule();
  rule.set_group("pd");
  rule.set_id("learners");
  rule.set_index(5);
  rule.set_override(true);
  rule.set_role(steering::v1::PlacementRule::LEARNER);
  rule.set_count(1);
  EXPECT_THAT(Call(policies_, &PolicyApi::SetPlacementRule, request).header().error().message(),
              HasSubstr("none that may lead"));
  rule.set_override(false);
  EXPECT_FALSE(Call(policies_, &PolicyApi::SetPlacementRule, request).header().has_error());
  const RegionPtr region = ObeyFor(region_, seconds(5));
  ASSERT_NE(region->PeerOn(StoreId(4)), nullptr);
  EXPECT_EQ(region->PeerOn(StoreId(4))->role(), metapb::Learner);

  steering::v1::DeletePlacementRuleRequest remove;
  remove.set_group("pd");
  remove.set_id("learners");
  EXPECT_FALSE(Call(policies_, &PolicyApi::DeletePlacementRule, remove).header().has_error());
  EXPECT_EQ(rules().rules_size(), 1);
  remove.set_id("default");
  EXPECT_EQ(Call(policies_, &PolicyApi::DeletePlacementRule, remove).header().error().type(),
            pdpb::ENTRY_NOT_FOUND);
  EXPECT_EQ(ObeyFor(region, seconds(5))->meta.peers_size(), 3);
}

TEST_F(SteeringApiTest, TheReplicasOfAKeyspaceCountForItsTransactionalKeys) {
  KeyspaceApi keyspaces(&guard_, &store_);
  keyspace::v1::CreateKeyspaceRequest request;
  request.set_name("orders");
  (*request.mutable_config())["replicas"] = "2";
  const KeyspaceId id(Call(keyspaces, &KeyspaceApi::CreateKeyspace, request).keyspace().id());
  const std::shared_ptr<const Directives> directives = leadership_.Current()->directives.Get();
  EXPECT_EQ(VotersOf(directives->rules.At(KeyspaceBoundaries(id)[2])), 2u);
  EXPECT_EQ(VotersOf(directives->rules.At(KeyspaceBoundaries(id)[3])), 3u);
}

TEST_F(SteeringApiTest, AKeyspaceOnARingBringsItsArcsAndReplicas) {
  KeyspaceApi keyspaces(&guard_, &store_);
  keyspace::v1::CreateKeyspaceRequest request;
  request.set_name("ring");
  (*request.mutable_config())["partitioning"] = "hash";
  (*request.mutable_config())["arcs"] = "1";
  EXPECT_THAT(Call(keyspaces, &KeyspaceApi::CreateKeyspace, request).header().error().message(),
              HasSubstr("arcs is \"1\", should be 2 to 4096"));
  (*request.mutable_config())["arcs"] = "8";
  (*request.mutable_config())["replicas"] = "2";
  (*request.mutable_config())["colour"] = "red";
  const auto created = Call(keyspaces, &KeyspaceApi::CreateKeyspace, request);
  ASSERT_FALSE(created.header().has_error()) << created.header().error().message();
  EXPECT_EQ(created.keyspace().config().at("colour"), "red");
  for (const Term term : {Term(5), Term(9)}) {
    const auto state = leadership_.Current();
    const std::shared_ptr<const Directives> directives = state->directives.Get();
    const KeyspaceId id(created.keyspace().id());
    EXPECT_EQ(directives->rings.at(id).arcs, 8u);
    EXPECT_EQ(VotersOf(directives->rules.At(KeyspaceBoundaries(id)[0])), 2u);
    EXPECT_EQ(VotersOf(directives->rules.At("")), 3u);
    state->coordinator->Look([&](const ScheduleView& view) {
      for (const std::string& border : HashRing{id, 8}.Borders()) {
        EXPECT_TRUE(view.IsBorder(border));
      }
    });
    if (term == Term(5)) {
      StepDown();
      BecomeLeader(Term(9));
    }
  }
  // It differs from what is usual in the number of replicas alone.
  steering::v1::SetPlacementRuleRequest usual;
  usual.mutable_rule()->set_group("pd");
  usual.mutable_rule()->set_id("default");
  usual.mutable_rule()->set_index(3);
  usual.mutable_rule()->set_count(3);
  usual.mutable_rule()->add_constraints()->set_key("disk");
  usual.mutable_rule()->mutable_constraints(0)->add_values("ssd");
  EXPECT_FALSE(Call(policies_, &PolicyApi::SetPlacementRule, usual).header().has_error());
  const std::shared_ptr<const Directives> directives = leadership_.Current()->directives.Get();
  const RuleList& rules =
      directives->rules.At(KeyspaceBoundaries(KeyspaceId(created.keyspace().id()))[0]);
  ASSERT_EQ(rules.size(), 1u);
  EXPECT_EQ(rules[0].count(), 2u);
  EXPECT_EQ(rules[0].constraints_size(), 1);
}

}  // namespace
}  // namespace flotilla::pd
