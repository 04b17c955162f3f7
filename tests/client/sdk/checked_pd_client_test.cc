// A connection to a PD on loopback whose cluster version the test chooses.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/sdk/cluster_connection.h"
#include "common/base/release.h"
#include "common/errors/errors.h"
#include "tests/common/rpc/loopback.h"

namespace flotilla::client {
namespace {

class VersionedPd {
 public:
  VersionedPd() {
    Bind("pdpb.PD/GetMembers", &VersionedPd::GetMembers);
    Bind("pdpb.PD/GetClusterInfo", &VersionedPd::GetClusterInfo);
    Bind("pdpb.PD/GetAllStores", &VersionedPd::GetAllStores);
    Bind("flotilla.membership.v1.Membership/GetMembers", &VersionedPd::GetVersion);
    server_.Start();
  }

  std::string address() const { return server_.address(); }

  // The versions that it reports, one after the other. The last one stays.
  rpc::Box<std::vector<std::string>> versions;
  rpc::Box<std::string> release;
  rpc::Box<absl::Status> version_error;
  std::atomic<bool> has_leader{true};
  std::atomic<bool> denies_all{false};
  std::atomic<int> version_calls{0};
  std::atomic<int> store_calls{0};

 private:
  template <typename Handler>
  void Bind(const char* method, Handler handler) {
    server_.server().Bind({method, auth::kAllRoles}, handler, this);
  }

  void GetMembers(const pdpb::GetMembersRequest&, pdpb::GetMembersResponse* response,
                  rpc::Done done) {
    response->mutable_header()->set_cluster_id(7);
    response->add_members()->add_client_urls(address());
    if (has_leader) *response->mutable_leader() = response->members(0);
    std::move(done)(absl::OkStatus());
  }
  void GetClusterInfo(const pdpb::GetClusterInfoRequest&, pdpb::GetClusterInfoResponse*,
                      rpc::Done done) {
    std::move(done)(denies_all ? absl::PermissionDeniedError("revoked") : absl::OkStatus());
  }
  void GetAllStores(const pdpb::GetAllStoresRequest&, pdpb::GetAllStoresResponse*, rpc::Done done) {
    ++store_calls;
    std::move(done)(absl::OkStatus());
  }
  void GetVersion(const membership::v1::GetMembersRequest&,
                  membership::v1::GetMembersResponse* response, rpc::Done done) {
    ++version_calls;
    response->add_members()->mutable_member()->set_version(release.Get());
    versions.Update([response](std::vector<std::string>& left) {
      response->set_cluster_version(left.front());
      if (left.size() > 1) left.erase(left.begin());
    });
    std::move(done)(version_error.Get());
  }

  rpc::TestServer server_;
};

class CheckedPdClientTest : public ::testing::Test {
 protected:
  ClusterConnection& Open(std::vector<std::string> versions, std::string release) {
    pd_.versions.Set(std::move(versions));
    pd_.release.Set(std::move(release));
    ClientOptions options;
    options.pd_addresses = {pd_.address()};
    options.api_version = ApiVersion::kV1;
    options.connect_timeout = rpc::kTestDeadline;
    return connection_.emplace(options);
  }

  // On a busy machine ReachPd may leave the check to the first call.
  static absl::Status ReachAndCall(ClusterConnection& connection) {
    const absl::Status reached = connection.ReachPd();
    return reached.ok() ? connection.admin().AllStores().status() : reached;
  }

  void ExpectRefusal(const absl::Status& status, const std::string& version) const {
    EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
    EXPECT_TRUE(errors::Is(status, errors::kClusterVersionTooOld)) << status;
    for (const std::string& part :
         {"the cluster has version " + version, "needs " + floor_, FullStopRemedy(),
          std::string("or use the client of the cluster's release")}) {
      EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr(part));
    }
    EXPECT_EQ(pd_.store_calls, 0);
  }

  const std::string floor_ = kOldestClusterVersion.ToString();
  VersionedPd pd_;
  std::optional<ClusterConnection> connection_;
};

TEST_F(CheckedPdClientTest, ASupportedVersionIsAskedForOnlyAtFirst) {
  ClusterConnection& connection = Open({floor_}, floor_);
  EXPECT_EQ(ReachAndCall(connection), absl::OkStatus());
  pd_.version_error.Set(absl::InternalError("asked again"));
  EXPECT_EQ(ReachAndCall(connection), absl::OkStatus());
  EXPECT_EQ(pd_.store_calls, 2);
}

TEST_F(CheckedPdClientTest, AVersionBelowTheFloorIsRefusedWithoutWaiting) {
  for (const auto& [version, release] : std::vector<std::pair<std::string, std::string>>{
           {"", ""}, {"0.1.0", "0.2.0"}, {"0.4.0", "0.4.0"}, {"0.4.0", floor_}}) {
    // A client that waited would get the floor.
    ExpectRefusal(ReachAndCall(Open({version, version, floor_}, release)), version);
  }
}

TEST_F(CheckedPdClientTest, ARefusalEndsWithTheUpgrade) {
  ClusterConnection& connection = Open({"0.4.0"}, "0.4.0");
  ExpectRefusal(ReachAndCall(connection), "0.4.0");
  pd_.versions.Set({floor_});
  EXPECT_EQ(ReachAndCall(connection), absl::OkStatus());
}

TEST_F(CheckedPdClientTest, AClusterThatWasJustFoundedIsAwaited) {
  EXPECT_EQ(ReachAndCall(Open({"0.1.0", "0.1.0", "0.1.0", floor_}, floor_)), absl::OkStatus());
}

TEST_F(CheckedPdClientTest, AClusterThatStaysAtItsFoundingVersionIsRefused) {
  ExpectRefusal(ReachAndCall(Open({"0.1.0"}, floor_)), "0.1.0");
}

TEST_F(CheckedPdClientTest, WithoutALeaderItConnectsAndTheFirstOperationIsRefused) {
  pd_.has_leader = false;
  ClusterConnection& connection = Open({"0.4.0"}, "0.4.0");
  ASSERT_EQ(connection.OpenKeyspace(), absl::OkStatus());
  EXPECT_EQ(connection.admin().Members().status(), absl::OkStatus());
  EXPECT_EQ(pd_.version_calls, 0);
  pd_.has_leader = true;
  ExpectRefusal(connection.raw().Put("k", "v"), "0.4.0");
  EXPECT_EQ(pd_.version_calls, 1);
}

TEST_F(CheckedPdClientTest, ALeaderThatDoesNotServeDoesNotKeepItFromConnecting) {
  pd_.version_error.Set(absl::UnavailableError("not leader"));
  ClusterConnection& connection = Open({floor_}, floor_);
  const env::Instant begun = connection.clock().Now();
  EXPECT_EQ(connection.OpenKeyspace(), absl::OkStatus());
  EXPECT_LT(connection.clock().Now() - begun, rpc::kTestDeadline / 2);
}

TEST_F(CheckedPdClientTest, APdThatWithholdsOnlyItsVersionIsTooOld) {
  pd_.version_error.Set(absl::PermissionDeniedError("takes an administrator"));
  ClusterConnection& connection = Open({""}, "");
  ExpectRefusal(ReachAndCall(connection), "");
  pd_.denies_all = true;
  EXPECT_TRUE(absl::IsPermissionDenied(ReachAndCall(connection)));
}

}  // namespace
}  // namespace flotilla::client
