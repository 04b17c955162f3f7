// The fixture of the transaction scenarios that need a cluster: three whole stores and PD under
// virtual time, whose handlers are called directly. There are three regions, each led by another
// store: the first one, with the deadlock detector; keys of keyspace 1 below "m"; and the rest.
#ifndef FLOTILLA_TESTS_SIM_SCENARIOS_TXN_CLUSTER_H_
#define FLOTILLA_TESTS_SIM_SCENARIOS_TXN_CLUSTER_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "tests/sim/cluster.h"
#include "tests/sim/scenarios/txn_requests.h"
#include "tests/store/examined_call.h"

namespace flotilla::sim {

// Neither a region error nor a key error.
template <typename Response>
::testing::AssertionResult IsOk(const Response& response) {
  bool has_error = response.has_region_error();
  if constexpr (requires { response.errors(); }) {
    has_error |= !response.errors().empty();
  } else if constexpr (requires { response.has_error(); }) {
    has_error |= response.has_error();
  } else {
    has_error |= !response.error().empty();
  }
  return ::testing::AssertionResult(!has_error) << response.ShortDebugString();
}

// Empty if there is none.
template <typename Response>
kvrpcpb::KeyError ErrorOf(const Response& response) {
  return response.errors().empty() ? kvrpcpb::KeyError() : response.errors(0);
}

class TxnClusterTest : public ::testing::Test {
 protected:
  static constexpr char kAbsent[] = "(absent)";
  static constexpr char kLocked[] = "(locked)";

  template <typename Request>
  using ResponseTo = typename Method<Request>::Response;
  template <typename Request>
  struct Exchange {
    Request request;
    ResponseTo<Request> response;
    int answers = 0;
  };
  template <typename Request>
  using Call = std::shared_ptr<Exchange<Request>>;

  void SetUp() override;
  void TearDown() override;
  static Plan MakePlan();
  virtual void Adjust(Plan& /*plan*/) {}
  // Of a V2 client for a key of a keyspace, else of a V1 client.
  void Address(StoreNode& node, const std::string& key, kvrpcpb::Context& context) const;

  // --- Requests; `key` selects the region of one without keys -----------------------------------
  template <typename Request>
  Call<Request> Send(StoreNode& node, Request request, const std::string& key = "") {
    if (request.context().region_id() == 0) {
      Address(node, key.empty() ? FirstKeyOf(request) : key, *request.mutable_context());
    }
    auto call = std::make_shared<Exchange<Request>>();
    call->request = std::move(request);
    rpc::Done done = [call](const absl::Status& status) {
      EXPECT_TRUE(status.ok()) << status;
      ++call->answers;
    };
    (node.core().txns().api().*Method<Request>::kHandler)(
        call->request, &call->response,
        store::ExaminedCall(node.core().entrance(), call->request, &call->response,
                            std::move(done)));
    return call;
  }
  template <typename Request>
  Call<Request> Send(Request request) {
    StoreNode& leader = Leader(FirstKeyOf(request));
    return Send(leader, std::move(request));
  }
  template <typename Request>
  ResponseTo<Request> Await(const Call<Request>& call) {
    EXPECT_TRUE(RunUntil([&] { return call->answers != 0; })) << "no answer";
    return call->response;
  }
  template <typename Request>
  ResponseTo<Request> Ask(StoreNode& node, Request request) {
    return Await(Send(node, std::move(request)));
  }
  // At the leader, and again after region errors, as a client does.
  template <typename Request>
  ResponseTo<Request> Do(const Request& request, const std::string& key = "") {
    for (int attempt = 0;; ++attempt) {
      auto response = Await(Send(Leader(key.empty() ? FirstKeyOf(request) : key), request, key));
      if (!response.has_region_error() || attempt == 200) return response;
      RunFor(std::chrono::milliseconds(50));
    }
  }

  // From PD.
  Timestamp Now();
  Txn Begin(const std::string& primary, uint64_t ttl_ms = 600'000);
  // Commits a value; returns its timestamp.
  Timestamp Put(const std::string& key, const std::string& value);
  // The value, kAbsent, kLocked, or the text of another error.
  static std::string ValueIn(const kvrpcpb::GetResponse& response);
  std::string Read(const std::string& key) { return ValueIn(Do(Get(key, Now()))); }
  kvrpcpb::MvccInfo Records(const std::string& key);
  // In the store's engine; asks no handler.
  static size_t LocksOn(StoreNode& node);
  bool HasNoLocks();

  // --- The cluster ------------------------------------------------------------------------------
  void RunFor(env::Duration time) { cluster_->world().RunFor(time); }
  bool RunUntil(const std::function<bool()>& done, env::Duration limit = std::chrono::seconds(30)) {
    return cluster_->world().RunUntil(done, limit);
  }
  env::Instant now() const { return cluster_->world().now(); }
  StoreNode& node(size_t number) { return *cluster_->stores()[number]; }
  static store::RegionViewPtr ViewOn(StoreNode& node, const std::string& key);
  static Timestamp SafeTs(StoreNode& node, const std::string& key);
  // The sample that begins with `name`, labels included.
  static double Metric(StoreNode& node, const std::string& name);
  // Waits until a store other than `but` is ready to lead the key's region.
  StoreNode& Leader(const std::string& key, const StoreNode* but = nullptr);
  static void OfferLeadership(StoreNode& from, StoreNode& to, const std::string& key);
  void MoveLeader(const std::string& key, StoreNode& to);
  void BeginSplit(const std::string& key);
  void Split(const std::string& key);
  // The region of the one key goes into that of the other.
  void BeginMerge(const std::string& source, const std::string& target);
  bool IsOneRegion(const std::string& key, const std::string& other);
  // The options of a client of this cluster.
  client::ClientOptions LibraryOptions() const;
  void DeleteKeyspaceInPd(const std::string& name);
  // Entries are committed, and take no effect there.
  static void HoldApply(StoreNode& node, bool hold);
  // Its entries are not committed.
  void HoldLogsBeside(const StoreNode& leader, bool hold);
  // The store fetches no timestamps of its own accord, which would raise its max-read timestamp.
  static void HoldRounds(StoreNode& node);
  // It still reaches PD.
  void CutOff(StoreNode& node);
  static void Kill(StoreNode& node);
  void Restart(StoreNode& node);

  // In the regions that node(1) and node(2) lead at first.
  const std::string left_ = Key("a");
  const std::string right_ = Key("p");
  std::unique_ptr<Cluster> cluster_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_SCENARIOS_TXN_CLUSTER_H_
