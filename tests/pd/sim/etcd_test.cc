// etcd's API on three members: forwarding, and leases and watches across crashes and snapshots.
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/rpc/caller_check.h"
#include "pd/etcd/watch_stream.h"
#include "tests/pd/etcd_watcher.h"
#include "tests/pd/sim/pd_cluster.h"

namespace flotilla::pd {
namespace {

// Timers and forwarded calls of all members, in the world's time.
class EtcdLoop final : public rpc::EventLoop, public env::Stage {
 public:
  using Serve = std::function<void(const std::string& address, const meta::v1::EtcdCall&,
                                   meta::v1::EtcdAnswer*, rpc::Done)>;

  EtcdLoop(testing::SimWorld* world, Serve serve) : process_(world), serve_(std::move(serve)) {
    waker_ = process_.Add(this);
    process_.Start();
  }

  void Post(Task task) override { RunAfter({}, std::move(task)); }
  void RunAfter(env::Duration delay, Task task) override {
    tasks_.emplace(process_.Now() + delay, std::move(task));
    waker_->Wake();
  }
  bool stopping() const override { return false; }
  const env::Clock& clock() const override { return process_; }
  void CallUnary(const std::shared_ptr<rpc::Channel>& channel, std::string_view,
                 const Message& request, std::unique_ptr<Message> response, const rpc::CallOptions&,
                 UnaryDone done) override {
    auto* const answer = static_cast<meta::v1::EtcdAnswer*>(response.get());
    serve_(channel->address(), static_cast<const meta::v1::EtcdCall&>(request), answer,
           [response = std::move(response), done = std::move(done)](absl::Status status) mutable {
             std::move(done)(std::move(status), std::move(response));
           });
  }
  std::shared_ptr<rpc::StreamControl> OpenStream(
      const std::shared_ptr<rpc::Channel>&, std::string_view,
      std::shared_ptr<rpc::ClientStreamHandler>) override {
    return nullptr;
  }

  std::string_view name() const override { return "etcd-loop"; }
  bool RunOnce() override {
    if (tasks_.empty() || tasks_.begin()->first > process_.Now()) return false;
    std::move(tasks_.extract(tasks_.begin()).mapped())();
    return true;
  }
  std::optional<env::Instant> next_deadline() const override {
    return tasks_.empty() ? std::nullopt : std::optional(tasks_.begin()->first);
  }

 private:
  testing::SimScheduler process_;
  const Serve serve_;
  env::Waker* waker_ = nullptr;
  std::multimap<env::Instant, Task> tasks_;
};

class EtcdClusterTest : public ::testing::Test {
 protected:
  struct Apis {
    Apis(PdProcess& process, MemberNetwork network)
        : keys(&process.replica->leadership(), &process.replica->store(), &process.clock),
          etcd(&process.replica->members(), &keys, network) {}
    SharedKeys keys;
    EtcdApi etcd;
  };

  EtcdClusterTest() {
    cluster_.host_config.max_log_entries = 50;
    for (size_t i = 0; i < 3; ++i) Restart(i);
  }

  void Restart(size_t i) {
    if (cluster_.IsUp(i)) cluster_.Crash(i);
    cluster_.Start(i);
    apis_[i] = std::make_unique<Apis>(cluster_.process(i), MemberNetwork{&loop_, &channels_});
  }
  void Serve(const std::string& address, const meta::v1::EtcdCall& call,
             meta::v1::EtcdAnswer* answer, rpc::Done done) {
    size_t i = 0;
    while (cluster_.member(i).address != address) ++i;
    if (!cluster_.IsUp(i)) return std::move(done)(absl::UnavailableError("connection refused"));
    apis_[i]->etcd.router().Serve(
        call, answer, [this, done = std::move(done)](const absl::Status& status) mutable {
          std::move(done)(loses_answers_ ? absl::UnavailableError("connection reset") : status);
        });
  }
  template <typename Request, typename Response, typename Reply>
  absl::StatusOr<Response> At(size_t i, void (EtcdApi::*method)(const Request&, Response*, Reply),
                              const std::string& text) {
    return cluster_.Call(apis_[i]->etcd, method, FromText<Request>(text), std::chrono::seconds(20));
  }
  int64_t CountAt(size_t i) {
    return MustRead(At(i, &EtcdApi::Range, "key:'a' range_end:'z'")).count();
  }
  size_t Leader() { return cluster_.WaitForLeader().value_or(3); }
  void Pass(int seconds) { cluster_.world().RunFor(std::chrono::seconds(seconds)); }
  EtcdWatcher WatcherAt(size_t i) {
    return {&apis_[i]->etcd, &cluster_.process(i).replica->keys()};
  }

  PdCluster cluster_{37, 3};
  rpc::ChannelPool channels_;
  EtcdLoop loop_{&cluster_.world(), std::bind_front(&EtcdClusterTest::Serve, this)};
  std::unique_ptr<Apis> apis_[3];
  bool loses_answers_ = false;
};

TEST_F(EtcdClusterTest, EveryMemberOfANewClusterTakesWritesAtOnce) {
  for (size_t i = 0; i < 3; ++i) {
    const int64_t lease = MustRead(At(i, &EtcdApi::LeaseGrant, "TTL:60")).id();
    const auto put = MustRead(At(i, &EtcdApi::Put, absl::StrCat("key:'k", i, "' lease:", lease)));
    EXPECT_EQ(put.header().member_id(), cluster_.member(i).id.value());
    EXPECT_EQ(CountAt((i + 1) % 3), put.header().revision() - 1);
    EXPECT_EQ(MustRead(At(i, &EtcdApi::LeaseKeepAlive, absl::StrCat("ID:", lease))).ttl(), 60);
    EXPECT_EQ(At(i, &EtcdApi::LeaseRevoke, "ID:1").status(), EtcdLeaseNotFound());
  }
}

TEST_F(EtcdClusterTest, ANewLeaderRestartsTheTimersAndThenExpiresTheLease) {
  ASSERT_TRUE(At(0, &EtcdApi::LeaseGrant, "TTL:10 ID:7").ok());
  const size_t first = Leader();
  const size_t follower = (first + 1) % 3;
  Pass(8);
  cluster_.Crash(first);
  const auto put = At(follower, &EtcdApi::Put, "key:'k' lease:7");
  ASSERT_TRUE(put.ok()) << put.status();
  Pass(8);
  EXPECT_EQ(CountAt(follower), 1);
  Pass(3);
  EXPECT_EQ(CountAt(follower), 0);
}

TEST_F(EtcdClusterTest, AWriteWhoseAnswerIsLostIsNotRepeated) {
  ASSERT_TRUE(At(0, &EtcdApi::LeaseGrant, "TTL:60").ok());
  const size_t follower = (Leader() + 1) % 3;
  loses_answers_ = true;
  EXPECT_TRUE(absl::IsUnavailable(At(follower, &EtcdApi::Put, "key:'k' prev_kv:true").status()));
  EXPECT_EQ(MustRead(At(follower, &EtcdApi::Range, "key:'k'")).kvs(0).version(), 1);
}

TEST_F(EtcdClusterTest, AWriteIsNotForwardedAfterItsClientHasGivenUp) {
  ASSERT_TRUE(At(0, &EtcdApi::LeaseGrant, "TTL:60").ok());
  const size_t leader = Leader();
  const size_t follower = (leader + 1) % 3;
  Pass(1);
  cluster_.network().Isolate(cluster_.store_id(follower));
  auto request = FromText<etcdserverpb::PutRequest>("key:'k' value:'old'");
  rpc::PutTimeNote(std::chrono::seconds(2), request);
  etcdserverpb::PutResponse response;
  std::optional<absl::Status> outcome;
  apis_[follower]->etcd.Put(request, &response, [&](absl::Status status) { outcome = status; });
  Pass(3);
  ASSERT_TRUE(At(leader, &EtcdApi::Put, "key:'k' value:'new'").ok());
  cluster_.network().Heal();
  Pass(10);
  EXPECT_TRUE(absl::IsUnavailable(outcome.value_or(absl::OkStatus())));
  EXPECT_EQ(MustRead(At(leader, &EtcdApi::Range, "key:'k'")).kvs(0).value(), "new");
}

TEST_F(EtcdClusterTest, ALeaderThatIsCutOffRenewsNothing) {
  ASSERT_TRUE(At(0, &EtcdApi::LeaseGrant, "TTL:60 ID:7").ok());
  const size_t first = Leader();
  cluster_.network().Isolate(cluster_.store_id(first));
  Pass(2);
  EXPECT_EQ(At(first, &EtcdApi::LeaseKeepAlive, "ID:7").status().message(),
            "etcdserver: no leader");
  EXPECT_TRUE(absl::IsUnavailable(At(first, &EtcdApi::Range, "key:'k'").status()));
  EXPECT_TRUE(At(first, &EtcdApi::Range, "key:'k' serializable:true").ok());
}

TEST_F(EtcdClusterTest, ALearnerThatIsCutOffSendsItsWatchersAway) {
  ASSERT_LT(Leader(), 3u);
  ASSERT_TRUE(cluster_.Enrol(cluster_.AddMember()));
  Pass(5);
  ASSERT_EQ(cluster_.Voters(), 3u);
  const Apis learner(cluster_.process(3), {&loop_, &channels_});
  const EtcdWatcher watcher(&learner.etcd, &cluster_.process(3).replica->keys());
  watcher.stream->StartTicking(&loop_);
  const auto of_other_api = std::make_shared<RecordingControl>();
  CloseWhenCutOff(of_other_api, &learner.keys, &loop_);
  Pass(20);
  EXPECT_FALSE(of_other_api->closed.has_value());
  EXPECT_FALSE(watcher.control->closed.has_value());
  cluster_.network().Isolate(cluster_.store_id(3));
  Pass(10);
  EXPECT_TRUE(of_other_api->closed.has_value());
  EXPECT_TRUE(absl::IsUnavailable(watcher.control->closed.value_or(absl::OkStatus())));
}

TEST_F(EtcdClusterTest, WatchesResumeAfterASnapshotAndAfterTheRestartOfAll) {
  ASSERT_TRUE(At(0, &EtcdApi::LeaseGrant, "TTL:600 ID:7").ok());
  const size_t leader = Leader();
  const size_t behind = (leader + 1) % 3;
  cluster_.Crash(behind);
  ASSERT_TRUE(At(leader, &EtcdApi::Put, "key:'k' lease:7").ok());
  for (int i = 0; i < 400; ++i) ASSERT_TRUE(At(leader, &EtcdApi::Put, "key:'other'").ok());
  Pass(20);
  ASSERT_GT(MustRead(cluster_.log_engine(leader).Load(kMetaGroup)).truncated.index, Index(100));
  Restart(behind);
  {
    const EtcdWatcher early = WatcherAt(behind);
    early.Create("key:'k' start_revision:2");
    early.Take();
    ASSERT_EQ(CountAt(behind), 2);
    Pass(1);
    EXPECT_EQ(early.Take(), "[0@402 +k2]");
  }
  for (size_t i = 0; i < 3; ++i) Restart(i);
  ASSERT_TRUE(At(behind, &EtcdApi::LeaseRevoke, "ID:7").ok());
  Pass(1);
  for (size_t i = 0; i < 3; ++i) {
    const EtcdWatcher resumed = WatcherAt(i);
    resumed.Create("key:'k' start_revision:2");
    EXPECT_EQ(resumed.Take(), "[0@403 created][0@403 +k2 -k403]");
  }
}

}  // namespace
}  // namespace flotilla::pd
