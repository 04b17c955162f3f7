// A feed ends when its reader has seen commits that this cluster may lack.
#include <string>
#include <vector>

#include "flotilla/backup_jobs.pb.h"
#include "tests/sim/scenarios/feed_cluster.h"

namespace flotilla::sim {
namespace {

using ::testing::HasSubstr;

class LostCommitsTest : public FeedTest {
 protected:
  template <typename Response, typename Request>
  void AskPd(std::string_view method, Request request) {
    absl::Status status = absl::UnknownError("no answer");
    bool is_done = false;
    cluster_->clients().front()->pd().CallMethod<Request, Response>(
        method, std::move(request), [&](const absl::StatusOr<Response>& response) {
          status = response.status();
          is_done = true;
        });
    CHECK(RunUntil([&] { return is_done; }));
    EXPECT_TRUE(status.ok()) << status;
  }
  // Why the feed has lost changes, or "OK" if it reaches the present.
  std::string Outcome() {
    const Timestamp present = Now();
    for (int look = 0; look < 600; ++look) {
      RunFor(std::chrono::milliseconds(100));
      const auto batch = feed_->Take();
      if (batch.ok() && batch->value_or(feed::Batch()).resolved >= present) return "OK";
      if (batch.ok()) continue;
      EXPECT_TRUE(client::IsSnapshotTooOld(batch.status()));
      return batch.status().ToString();
    }
    return "no progress";
  }
  std::string OutcomeOf(const feed::Options& options) {
    process_.reset();
    Open(options);
    return Outcome();
  }
};

TEST_F(LostCommitsTest, ARecoveryEndsTheFeedsOfItsRegions) {
  const std::vector<KeyRange> ranges = {{"", "m"}};
  CutOff(node(0));
  ASSERT_EQ(OutcomeOf({.ranges = ranges}), "OK");
  const Timestamp lost = Put(left_, "lost");
  ASSERT_EQ(Outcome(), "OK");
  recovery::v1::GiveUpStoresRequest give_up;
  for (const size_t number : {1, 2}) {
    Kill(node(number));
    give_up.add_store_ids(node(number).id().value());
  }
  RunFor(std::chrono::seconds(30));
  AskPd<recovery::v1::GiveUpStoresResponse>("flotilla.recovery.v1.StoreLoss/GiveUpStores", give_up);
  const store::RegionViewPtr view = ViewOn(node(0), left_);
  recovery::v1::ReviveRequest revive;
  revive.set_cluster_id(cluster_->clients()[0]->pd().cluster_id().value());
  *revive.mutable_lost_store_ids() = give_up.store_ids();
  recovery::v1::Revival& revival = *revive.add_revivals();
  revival.set_region_id(view->region.id().value());
  revival.set_peer_id(view->self.id());
  revival.mutable_range()->set_start_key(view->region.range().start);
  revival.mutable_range()->set_end_key(view->region.range().end);
  for (int step = 0; step < 3; ++step) {
    recovery::v1::ReviveResponse response;
    node(0).core().survivors().Revive(
        revive, &response, [](const absl::Status& status) { EXPECT_TRUE(status.ok()) << status; });
    RunFor(std::chrono::seconds(1));
  }
  ASSERT_EQ(Read(left_), kAbsent);
  EXPECT_THAT(Outcome(), HasSubstr("flotilla recover"));
  EXPECT_THAT(OutcomeOf({.ranges = ranges, .after = lost}), HasSubstr("flotilla recover"));
  EXPECT_THAT(ValueIn(Do(Get(left_, lost))), HasSubstr("Replaced"));
  EXPECT_EQ(OutcomeOf({.ranges = ranges, .with_contents = true}), "OK");
}

TEST_F(LostCommitsTest, ATimeMayBeOlderThanTheClusterButNotARevision) {
  const Timestamp earlier =
      client::TimestampAt(client::UnixTimeOf(Now()) - std::chrono::minutes(5));
  EXPECT_THAT(OutcomeOf({.after = earlier + 1}), HasSubstr("older than this cluster"));
  EXPECT_EQ(OutcomeOf({.after = earlier - 1}), "OK");
  EXPECT_EQ(OutcomeOf({.after = earlier + 1, .with_contents = true}), "OK");
}

TEST_F(LostCommitsTest, APositionOfAnotherClusterIsRefusedWhateverItsTime) {
  const ClusterId other(cluster_->clients()[0]->pd().cluster_id().value() + 1);
  for (const std::chrono::hours lead : {std::chrono::hours(0), std::chrono::hours(1)}) {
    const Timestamp time = client::TimestampAt(client::UnixTimeOf(Now()) + lead);
    EXPECT_THAT(OutcomeOf({.after = feed::PositionFrom(other, time)}),
                HasSubstr("is from another cluster"));
  }
}

TEST_F(LostCommitsTest, NoReaderFromTheSourcePassesTheEndOfAMirror) {
  backup::v1::ChangeJobsRequest request;
  backup::v1::JobsChange& change = *request.mutable_change();
  const auto send = [&] {
    AskPd<backup::v1::ChangeJobsResponse>("flotilla.backup.v1.BackupJobs/ChangeJobs", request);
  };
  for (const bool promotes : {false, true}) {
    change.mutable_set_mirror()->set_name("7");
    send();
    const Timestamp before = Now();
    ASSERT_EQ(OutcomeOf({.after = before}), "OK");
    RunFor(std::chrono::seconds(3));
    promotes ? change.set_promote_mirror("7") : change.set_delete_mirror("7");
    send();
    EXPECT_THAT(Outcome(), HasSubstr("from another cluster"));
    EXPECT_THAT(OutcomeOf({.after = before}), HasSubstr("from another cluster"));
    EXPECT_EQ(OutcomeOf({.after = before, .follows_name = false}), "OK") << "a log goes on";
  }
  const Timestamp promoted = Now();
  change.set_delete_mirror("7");
  send();
  EXPECT_EQ(OutcomeOf({.after = promoted}), "OK");
}

}  // namespace
}  // namespace flotilla::sim
