// Three hosts in the simulator, whose groups have hibernated.
#ifndef FLOTILLA_TESTS_COMMON_MULTIRAFT_HIBERNATED_HOSTS_H_
#define FLOTILLA_TESTS_COMMON_MULTIRAFT_HIBERNATED_HOSTS_H_

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/multiraft/host.h"
#include "tests/support/sim_cluster.h"

namespace flotilla::testing {

// An election without rest: the timeout, which is up to twice 10 ticks of 100 ms, twice because two
// may have met, and the votes.
inline constexpr env::Duration kLongestElection = std::chrono::milliseconds(4200);

class HostHibernationTest : public ::testing::Test {
 protected:
  explicit HostHibernationTest(int regions = 3) : regions_(regions) {}

  void Start(uint64_t seed, uint32_t max_hibernation_ticks = 100'000) {
    SimClusterOptions options{.seed = seed, .regions = regions_, .max_workers = max_workers_};
    options.host.hibernate_after_ticks = 5;
    options.host.max_hibernation_ticks = max_hibernation_ticks;
    cluster_ = std::make_unique<SimCluster>(options);
    for (int region = 1; region <= regions_; ++region) {
      ASSERT_TRUE(cluster_->Put(region, KeyOf(region), ValueOf(region, 1)));
    }
    ASSERT_TRUE(AwaitHibernation());
  }

  static std::string KeyOf(int region) { return fmt::format("r{}", region); }
  // The history tells writes by their values.
  static std::string ValueOf(int region, int version) {
    return fmt::format("v{}.{}", region, version);
  }

  void TransferTo(int store, int region) {
    const RegionId id(region);
    cluster_->store(cluster_->LeaderOf(region))
        .host()
        .TransferLeadership(id, PeerOf(id, StoreId(store)), [](absl::Status) {});
    ASSERT_TRUE(cluster_->world().RunUntil([&] { return cluster_->store(store).IsReadyLeader(id); },
                                           std::chrono::seconds(5)));
  }

  bool IsHibernated(int store) {
    return cluster_->store(store).metrics().ToText().find(
               fmt::format("flotilla_raft_groups_resting {}\n", regions_)) != std::string::npos;
  }
  bool AwaitHibernation() {
    return cluster_->world().RunUntil(
        [this] { return IsHibernated(1) && IsHibernated(2) && IsHibernated(3); },
        std::chrono::seconds(20));
  }
  // How long until the region is written again, from now on.
  env::Duration TimeToWrite(int region) {
    const env::Instant start = cluster_->world().now();
    EXPECT_TRUE(cluster_->Put(region, KeyOf(region), ValueOf(region, 2)));
    return cluster_->world().now() - start;
  }
  std::optional<std::string> ValueOn(int store) {
    return cluster_->store(store).Storage(RegionId(1)).Get(KeyOf(1));
  }
  bool HasLease(int store, int region) {
    return cluster_->store(store).Lease(RegionId(region))->ValidAt(cluster_->process(store).Now());
  }

  bool AreAllHibernated() { return IsHibernated(1) && IsHibernated(2) && IsHibernated(3); }
  void Lose(const std::function<bool(const net::Envelope&)>& is_lost) {
    cluster_->network().SetFilter([is_lost](const net::Envelope& one) { return !is_lost(one); });
  }
  // A follower that gets a proposal wakes.
  void WakeFollower(int store) {
    multiraft::Proposal proposal;
    cluster_->store(store).host().Propose(RegionId(1), std::move(proposal));
  }
  // Runs until another store leads the first region. Returns whether the old leader has a lease
  // then.
  bool HasLeaseBesideSuccessor(int leader) {
    const auto has_successor = [&] {
      return cluster_->store(leader % 3 + 1).IsReadyLeader(RegionId(1)) ||
             cluster_->store((leader + 1) % 3 + 1).IsReadyLeader(RegionId(1));
    };
    EXPECT_TRUE(cluster_->world().RunUntil(has_successor, kLongestElection));
    return HasLease(leader, 1);
  }

  int max_workers_ = 0;
  const int regions_;
  std::unique_ptr<SimCluster> cluster_;
};

}  // namespace flotilla::testing

#endif  // FLOTILLA_TESTS_COMMON_MULTIRAFT_HIBERNATED_HOSTS_H_
