// Whole members with real engines, threads and gRPC over loopback, asked through the PD client that
// stores use.
#include "pd/pd.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <functional>
#include <future>
#include <set>

#include "common/base/mutex.h"
#include "common/pdclient/grpc_pd_client.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/tcp/listen_socket.h"
#include "flotilla/membership.pb.h"
#include "tests/pd/cluster_builder.h"
#include "tests/support/await.h"

namespace flotilla::pd {
namespace {

using std::chrono::seconds;

// Obeys the instructions of the one region that it leads, as a store would.
class ObedientStore final : public pdclient::HeartbeatListener {
 public:
  ObedientStore(pdclient::PdClient* client, RegionPtr region)
      : client_(client), region_(std::move(region)) {}

  void OnInstruction(pdpb::RegionHeartbeatResponse instruction) override {
    MutexLock lock(mutex_);
    if (instruction.region_epoch().conf_ver() != region_->conf_ver()) return;
    region_ = Obey(*region_, instruction);
    Report();
    changed_.NotifyAll();
  }
  void OnHeartbeatStreamUp() override {
    MutexLock lock(mutex_);
    Report();
  }

  bool AwaitVoters(int count, env::Duration limit) {
    const env::SystemClock clock;
    const env::Instant end = clock.Now() + limit;
    MutexLock lock(mutex_);
    while (Voters() < count && clock.Now() < end) changed_.WaitFor(mutex_, end - clock.Now());
    return Voters() >= count;
  }

 private:
  int Voters() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    int voters = 0;
    for (const metapb::Peer& peer : region_->meta.peers()) voters += peer.role() == metapb::Voter;
    return voters;
  }
  void Report() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    pdpb::RegionHeartbeatRequest request;
    *request.mutable_region() = region_->meta;
    *request.mutable_leader() = region_->leader;
    request.set_term(region_->term);
    client_->SendRegionHeartbeat(std::move(request));
  }

  pdclient::PdClient* const client_;
  Mutex mutex_;
  CondVar changed_;
  RegionPtr region_ ABSL_GUARDED_BY(mutex_);
};

// Of a store that leads no region: it has nothing to send.
class IdleStore final : public pdclient::HeartbeatListener {
 public:
  void OnInstruction(pdpb::RegionHeartbeatResponse) override {}
  void OnHeartbeatStreamUp() override { ups.fetch_add(1); }

  std::atomic<int> ups{0};
};

class PdTest : public testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = (std::filesystem::temp_directory_path() / "flotilla-pd-XXXXXX").string();
    ASSERT_NE(mkdtemp(pattern.data()), nullptr);
    directory_ = pattern;
    loop_.Start();
  }
  void TearDown() override {
    client_.reset();
    loop_.Stop();
    members_.clear();
    std::filesystem::remove_all(directory_);
  }

  // The kernel gives the port to no other test, even while its member is stopped.
  std::string ReserveAddress() {
    std::string address = "127.0.0.1:0";
    reserved_ports_.push_back(tcp::ReservePort(address).value());
    return address;
  }
  void StartCluster(int count) {
    for (int i = 0; i < count; ++i) {
      addresses_.push_back(ReserveAddress());
      initial_cluster_.push_back("pd" + std::to_string(i) + "=" + addresses_[i]);
    }
    members_.resize(count);
    for (int i = 0; i < count; ++i) Start(i);
    Connect();
  }
  void Connect() {
    pdclient::GrpcPdClientOptions options;
    options.endpoints = addresses_;
    options.call_timeout = seconds(20);
    client_ = std::make_unique<pdclient::GrpcPdClient>(options, &loop_, &pool_, env::Random(1));
  }
  void Start(int i) { StartWith(ConfigOf(i)); }
  void StartWith(const PdConfig& config) {
    auto pd = Pd::Start(config, "{}", [this, name = config.name](const absl::Status& why) {
      EXPECT_EQ(name, may_end_) << why;
      end_.set_value(why);
    });
    ASSERT_TRUE(pd.ok()) << pd.status();
    const size_t i = std::stoul(config.name.substr(2));
    members_.resize(std::max(members_.size(), i + 1));
    members_[i] = *std::move(pd);
  }
  // With an empty directory, and the address of the last member before it, which need not lead.
  void JoinOne() {
    const std::string known = addresses_.back();
    addresses_.push_back(ReserveAddress());
    PdConfig config = ConfigOf(static_cast<int>(addresses_.size()) - 1);
    config.initial_cluster.clear();
    config.join = {known};
    StartWith(config);
  }
  bool AwaitThat(const std::function<bool()>& condition) {
    return flotilla::Await(seconds(60), condition);
  }
  // Until GetMembers tells of so many: those that have a vote.
  bool AwaitMembers(int count) {
    return AwaitThat([&] {
      const auto members = Members();
      return members.ok() && members->members_size() == count;
    });
  }
  // Until there are so many, learners too.
  bool AwaitJoined(int count) {
    using membership::v1::GetMembersRequest;
    using membership::v1::GetMembersResponse;
    return AwaitThat([&] {
      const auto members = Await<GetMembersResponse>([&](auto done) {
        client_->CallMethod<GetMembersRequest, GetMembersResponse>(
            "flotilla.membership.v1.Membership/GetMembers", {}, std::move(done));
      });
      return members.ok() && members->members_size() == count;
    });
  }
  // Of the member at addresses_[i].
  uint64_t IdOf(int i) {
    const auto members = Members();
    for (const pdpb::Member& member : members->members()) {
      if (member.client_urls(0) == "http://" + addresses_[i]) return member.member_id();
    }
    return 0;
  }
  PdConfig ConfigOf(int i) {
    PdConfig config;
    config.name = "pd" + std::to_string(i);
    config.listen = addresses_[i];
    config.status_address = "127.0.0.1:0";
    config.data_dir = directory_ + "/" + config.name;
    config.initial_cluster = initial_cluster_;
    return config;
  }

  template <typename T, typename Start>
  absl::StatusOr<T> Await(Start start) {
    std::promise<absl::StatusOr<T>> answer;
    start([&](absl::StatusOr<T> result) { answer.set_value(std::move(result)); });
    return answer.get_future().get();
  }
  absl::StatusOr<uint64_t> Timestamp() {
    return Await<uint64_t>([&](auto done) { client_->GetTimestamps(1, std::move(done)); });
  }
  absl::StatusOr<uint64_t> Ids(uint32_t count) {
    return Await<uint64_t>([&](auto done) { client_->AllocIds(count, std::move(done)); });
  }
  absl::StatusOr<pdpb::GetMembersResponse> Members() {
    return Await<pdpb::GetMembersResponse>(
        [&](auto done) { client_->GetMembers(std::move(done)); });
  }
  int LeaderIndex() {
    const auto members = Members();
    for (size_t i = 0; i < addresses_.size(); ++i) {
      if (members.ok() && members->leader().client_urls_size() > 0 &&
          members->leader().client_urls(0) == "http://" + addresses_[i]) {
        return static_cast<int>(i);
      }
    }
    return -1;
  }
  absl::Status Bootstrap(const metapb::Store& store, const metapb::Region& region) {
    std::promise<absl::Status> answer;
    client_->Bootstrap(store, region, [&](absl::Status status) { answer.set_value(status); });
    return answer.get_future().get();
  }
  void PutStore(uint64_t id) {
    std::promise<absl::Status> answer;
    client_->PutStore(MakeStore(id), [&](absl::Status status) { answer.set_value(status); });
    ASSERT_TRUE(answer.get_future().get().ok());
    pdpb::StoreStats stats;
    stats.set_store_id(id);
    ASSERT_TRUE(Await<pdpb::StoreHeartbeatResponse>([&](auto done) {
                  client_->StoreHeartbeat(stats, std::move(done));
                }).ok());
  }

  std::string directory_;
  std::vector<FileDescriptor> reserved_ports_;
  std::vector<std::string> addresses_;
  std::vector<std::string> initial_cluster_;
  std::vector<std::unique_ptr<Pd>> members_;
  // The name of the member that may stop by itself, and why it does.
  std::string may_end_;
  std::promise<absl::Status> end_;
  env::SystemClock clock_;
  rpc::GrpcEventLoop loop_{"test-rpc", &clock_};
  rpc::ChannelPool pool_;
  std::unique_ptr<pdclient::GrpcPdClient> client_;
};

TEST_F(PdTest, OneMemberBootstrapsRoutesAndReplicates) {
  StartCluster(1);
  const auto first = Timestamp();
  ASSERT_TRUE(first.ok()) << first.status();
  const auto region = MakeRegion(2, "", "", {1});
  ASSERT_TRUE(Bootstrap(MakeStore(1), region->meta).ok());
  EXPECT_TRUE(absl::IsAlreadyExists(Bootstrap(MakeStore(9), region->meta)));
  for (const uint64_t store : {1, 4, 5}) PutStore(store);

  ObedientStore store(client_.get(), region);
  client_->SetHeartbeatListener(&store);
  EXPECT_TRUE(store.AwaitVoters(3, seconds(30)));
  const auto route =
      Await<pdpb::Region>([&](auto done) { client_->GetRegion("k", std::move(done)); });
  ASSERT_TRUE(route.ok()) << route.status();
  EXPECT_EQ(route->leader().store_id(), 1u);
  EXPECT_EQ(route->region().peers_size(), 3);

  const auto keyspace = Await<keyspacepb::KeyspaceMeta>(
      [&](auto done) { client_->LoadKeyspace("DEFAULT", std::move(done)); });
  ASSERT_TRUE(keyspace.ok()) << keyspace.status();
  EXPECT_EQ(keyspace->id(), 0u);
  EXPECT_GT(*Timestamp(), *first);
  client_.reset();  // The listener ends before it.
}

TEST_F(PdTest, TimestampsAndIdsGoOnOverChangesOfLeaderAndRestarts) {
  StartCluster(3);
  ASSERT_TRUE(Timestamp().ok());
  const uint64_t cluster_id = Members()->header().cluster_id();
  uint64_t last_timestamp = 0;
  std::set<uint64_t> ids;
  const auto use = [&] {
    for (int i = 0; i < 20; ++i) {
      const auto timestamp = Timestamp();
      ASSERT_TRUE(timestamp.ok()) << timestamp.status();
      ASSERT_GT(*timestamp, last_timestamp);
      last_timestamp = *timestamp;
      const auto first = Ids(3);
      ASSERT_TRUE(first.ok()) << first.status();
      for (uint64_t id = *first; id < *first + 3; ++id) ASSERT_TRUE(ids.insert(id).second);
    }
  };
  use();
  for (int round = 0; round < 2; ++round) {
    const int leader = LeaderIndex();
    ASSERT_GE(leader, 0);
    members_[leader]->Drain(seconds(8));
    members_[leader].reset();
    use();
    Start(leader);
  }
  EXPECT_EQ(Members()->header().cluster_id(), cluster_id);
}

TEST_F(PdTest, ALeaderStopsWithinTenSeconds) {
  StartCluster(3);
  for (int round = 0; round < 2; ++round) {
    ASSERT_TRUE(Timestamp().ok());
    ASSERT_TRUE(Ids(3).ok());
    const int leader = LeaderIndex();
    ASSERT_GE(leader, 0);
    const env::Instant began = clock_.Now();
    members_[leader]->Drain(seconds(8));
    members_[leader].reset();
    EXPECT_LT(clock_.Now() - began, seconds(10));
    Start(leader);
  }
}

TEST_F(PdTest, AStoreThatLeadsNoRegionIsSentToTheNextLeader) {
  StartCluster(3);
  ASSERT_TRUE(Timestamp().ok());
  IdleStore store;
  client_->SetHeartbeatListener(&store);
  ASSERT_TRUE(AwaitThat([&] { return store.ups > 0; }));
  const int before = LeaderIndex();
  membership::v1::TransferLeaderRequest transfer;
  transfer.set_member_id(IdOf((before + 1) % 3));
  const int ups = store.ups;
  // Repeated until another one leads.
  ASSERT_TRUE(AwaitThat([&] {
    using Request = membership::v1::TransferLeaderRequest;
    using Response = membership::v1::TransferLeaderResponse;
    Await<Response>([&](auto done) {
      client_->CallMethod<Request, Response>("flotilla.membership.v1.Membership/TransferLeader",
                                             transfer, std::move(done));
    }).IgnoreError();
    const int leader = LeaderIndex();
    return leader >= 0 && leader != before;
  }));
  EXPECT_TRUE(AwaitThat([&] { return store.ups > ups; }));
  client_.reset();  // The listener ends before it.
}

// It needs a snapshot of all metadata, which are more than what gRPC and queues usually let
// through.
TEST_F(PdTest, AMemberThatWasAwayGetsTheMetadataOfALargeCluster) {
  constexpr int kRegions = 36;
  // Few regions with keys of a megabyte instead of a million of them.
  const std::string filler(1 << 20, 'x');
  const auto border = [&](int i) { return std::to_string(100 + i) + filler; };
  StartCluster(3);
  ASSERT_TRUE(Timestamp().ok());
  ASSERT_TRUE(Bootstrap(MakeStore(1), MakeRegion(2, "", "", {1})->meta).ok());
  const int leader = LeaderIndex();
  ASSERT_GE(leader, 0);
  const int away = (leader + 1) % 3;
  members_[away].reset();

  // The region was split.
  ObedientStore store(client_.get(), MakeRegion(2, "", border(1), {1}, 2));
  client_->SetHeartbeatListener(&store);
  for (int i = 1; i < kRegions; ++i) {
    const auto region = MakeRegion(2 + i, border(i), border(i + 1), {1}, 2);
    pdpb::RegionHeartbeatRequest request;
    *request.mutable_region() = region->meta;
    *request.mutable_leader() = region->leader;
    request.set_term(region->term);
    const auto is_known = [&] {
      const auto found =
          Await<pdpb::Region>([&](auto done) { client_->GetRegion(border(i), std::move(done)); });
      return found.ok() && found->region().id() == region->meta.id();
    };
    // On a busy machine the leader may lose its lease, and refuses the heartbeats that arrive then.
    // So the test repeats them, as stores do.
    const auto report = [&] {
      client_->SendRegionHeartbeat(request);
      return flotilla::Await(seconds(2), is_known);
    };
    ASSERT_TRUE(flotilla::Await(seconds(20), report)) << "region " << i;
  }
  // Proposed after them all, for no member has so many ids at hand.
  const auto last = Ids(100'000);
  ASSERT_TRUE(last.ok()) << last.status();

  Start(away);
  members_[3 - leader - away].reset();
  // Nothing is agreed on without the one that was away. It may need longer than a call may take.
  EXPECT_TRUE(AwaitThat([&] { return Ids(100'000).ok(); }));
  client_.reset();  // The listener ends before it.
}

TEST_F(PdTest, MembersJoinWhileItRunsAndTheFirstOneLeaves) {
  StartCluster(1);
  uint64_t last = *Timestamp();
  for (int i = 0; i < 2; ++i) JoinOne();
  ASSERT_TRUE(AwaitMembers(3));
  JoinOne();
  ASSERT_TRUE(AwaitJoined(4));
  may_end_ = "pd0";
  membership::v1::RemoveMemberRequest remove;
  remove.set_member_id(IdOf(0));
  const auto removed = Await<membership::v1::RemoveMemberResponse>([&](auto done) {
    client_->CallMethod<membership::v1::RemoveMemberRequest, membership::v1::RemoveMemberResponse>(
        "flotilla.membership.v1.Membership/RemoveMember", remove, std::move(done));
  });
  ASSERT_TRUE(removed.ok()) << removed.status();
  const absl::Status why = end_.get_future().get();
  EXPECT_NE(why.message().find("member pd0 was removed from the cluster"), std::string::npos)
      << why;
  members_[0].reset();
  {
    // It knows it at once, or once it has replayed its log.
    std::promise<absl::Status> again;
    const auto pd =
        Pd::Start(ConfigOf(0), "{}", [&](const auto& status) { again.set_value(status); });
    EXPECT_EQ(pd.ok() ? again.get_future().get() : pd.status(), why);
  }
  ASSERT_TRUE(AwaitMembers(3)) << "the fourth one took its place";
  for (int i = 0; i < 10; ++i) {
    const auto timestamp = Timestamp();
    ASSERT_TRUE(timestamp.ok()) << timestamp.status();
    ASSERT_GT(*timestamp, last);
    last = *timestamp;
  }
  // Whatever the options say now, it is who it was.
  const int leader = LeaderIndex();
  ASSERT_GT(leader, 0);
  members_[leader].reset();
  ASSERT_TRUE(Timestamp().ok());
  PdConfig config = ConfigOf(leader);
  config.initial_cluster.clear();
  StartWith(config);
  EXPECT_TRUE(AwaitMembers(3));
}

TEST_F(PdTest, WithPort0TheOneThatItListensOnIsAdvertised) {
  addresses_ = {"127.0.0.1:0"};
  Start(0);
  addresses_[0] = "127.0.0.1:" + std::to_string(members_[0]->port());
  Connect();
  ASSERT_TRUE(Timestamp().ok()) << "the leader is found by what it advertises";
  EXPECT_EQ(LeaderIndex(), 0);
}

TEST_F(PdTest, SecondProcessAndForeignDataAreRefused) {
  StartCluster(1);
  ASSERT_TRUE(Timestamp().ok());
  PdConfig config = ConfigOf(0);
  config.listen = ReserveAddress();
  config.initial_cluster = {"pd0=" + config.listen};
  const auto second = Pd::Start(config, "{}", [](const absl::Status&) {});
  EXPECT_EQ(second.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_NE(second.status().message().find("in use"), std::string::npos) << second.status();
  members_[0].reset();
  config.name = "other";
  config.initial_cluster = {"other=" + config.listen};
  EXPECT_EQ(Pd::Start(config, "{}", [](const absl::Status&) {}).status().code(),
            absl::StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace flotilla::pd
