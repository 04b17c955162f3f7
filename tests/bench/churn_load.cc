// The load of churn.py. Each round connects anew, and leaves nothing that is still in use: it
// creates, fills, splits and deletes a keyspace, and takes leases of locks and of etcd's API.
//
//   churn_load --pd 127.0.0.1:2379 --seconds 3600
//
// Prints a line of JSON with the totals after each round. Any failure ends it with 1.
#include <CLI/CLI.hpp>
#include <chrono>
#include <iostream>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "common/pdclient/waiter.h"
#include "common/rpc/channel.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/rpc/process.h"
#include "etcd/etcdserverpb.pb.h"
#include "flotilla/client/connection.h"
#include "flotilla/client/lease_lock.h"
#include "tests/support/await.h"

namespace flotilla::cluster_test {
namespace {

constexpr std::chrono::seconds kRound{5};
constexpr int kSplits = 2;
constexpr int kClients = 5;
constexpr int kLocksOfClient = 4;
constexpr int kEtcdLeases = 100;

class Churn {
 public:
  explicit Churn(std::string pd) : pd_(std::move(pd)) { loop_.Start(); }
  ~Churn() { loop_.Stop(); }
  Churn(const Churn&) = delete;
  Churn& operator=(const Churn&) = delete;

  absl::Status RunRound() {
    // Names never repeat, so that whatever is kept by name shows.
    const std::string name = absl::StrCat("churn-", totals_["keyspaces"]++);
    ASSIGN_OR_RETURN(const auto connection, client::Connection::Open("flotilla://" + pd_));
    RETURN_IF_ERROR(UseKeyspace(*connection, name));
    for (int i = 0; i < kClients; ++i) RETURN_IF_ERROR(TakeLocks(absl::StrCat(name, "/", i)));
    RETURN_IF_ERROR(TakeEtcdLeases(name));
    std::cout << nlohmann::json(totals_).dump() << std::endl;
    return absl::OkStatus();
  }

 private:
  absl::Status UseKeyspace(client::Connection& connection, const std::string& name) {
    const client::AdminClient admin = connection.admin();
    RETURN_IF_ERROR(admin.CreateKeyspace(name, {.history = totals_["keyspaces"] % 2 == 0}));
    ASSIGN_OR_RETURN(client::RawClient* const raw, connection.Raw(name));
    ASSIGN_OR_RETURN(client::TxnClient* const transactions, connection.Transactions(name));
    ASSIGN_OR_RETURN(client::Transaction transaction, transactions->Begin());
    std::vector<std::string> keys;
    for (int i = 0; i < kSplits; ++i) {
      keys.push_back(absl::StrCat(name, "/", i));
      RETURN_IF_ERROR(raw->Put(keys.back(), "value"));
      RETURN_IF_ERROR(transaction.Put(keys.back(), "value"));
    }
    RETURN_IF_ERROR(transaction.Commit().status());
    // PD merges the regions of the default keyspace again while they are in use.
    for (const client::KeySet& set : {client::KeySet::Raw(name), client::KeySet::Raw()}) {
      RETURN_IF_ERROR(admin.Split(set, keys));
      totals_["splits"] += kSplits;
    }
    return admin.DeleteKeyspace(name);
  }

  absl::Status TakeLocks(const std::string& prefix) {
    ASSIGN_OR_RETURN(const auto connection, client::Connection::Open("flotilla://" + pd_));
    ASSIGN_OR_RETURN(client::RawClient* const raw, connection->Raw());
    ++totals_["clients"];
    for (int i = 0; i < kLocksOfClient; ++i, ++totals_["leases"]) {
      ASSIGN_OR_RETURN(client::LeaseLock lock,
                       client::LeaseLock::Acquire(*raw, absl::StrCat(prefix, "/", i)));
      RETURN_IF_ERROR(lock.Release());
    }
    return absl::OkStatus();
  }

  // Each has a key. Half of them are revoked, and the others expire.
  absl::Status TakeEtcdLeases(const std::string& prefix) {
    const auto channel = std::make_shared<rpc::Channel>(pd_, rpc::ChannelOptions());
    for (int i = 0; i < kEtcdLeases; ++i, ++totals_["leases"]) {
      etcdserverpb::LeaseGrantRequest grant;
      grant.set_ttl(kRound.count());
      ASSIGN_OR_RETURN(const auto lease,
                       Call<etcdserverpb::LeaseGrantResponse>(channel, "Lease/LeaseGrant", grant));
      etcdserverpb::PutRequest put;
      put.set_key(absl::StrCat("/", prefix, "/", i));
      put.set_lease(lease.id());
      RETURN_IF_ERROR(Call<etcdserverpb::PutResponse>(channel, "KV/Put", put).status());
      if (i % 2 == 0) continue;
      etcdserverpb::LeaseRevokeRequest revoke;
      revoke.set_id(lease.id());
      RETURN_IF_ERROR(
          Call<etcdserverpb::LeaseRevokeResponse>(channel, "Lease/LeaseRevoke", revoke).status());
    }
    return absl::OkStatus();
  }

  template <typename Response, typename Request>
  absl::StatusOr<Response> Call(const std::shared_ptr<rpc::Channel>& channel, const char* method,
                                const Request& request) {
    pdclient::Waiter<Response> answer;
    rpc::CallUnary<Response>(&loop_, channel, absl::StrCat("etcdserverpb.", method), request,
                             {.timeout = std::chrono::seconds(30)}, answer.callback());
    return answer.Wait();
  }

  const std::string pd_;
  const env::SystemClock clock_;
  rpc::GrpcEventLoop loop_{"churn", &clock_};
  std::map<std::string, uint64_t> totals_;
};

int Main(int argc, char** argv) {
  std::string pd;
  int seconds = 3600;
  CLI::App app("Creates and ends keyspaces, regions, leases and connections");
  app.add_option("--pd", pd, "One member of PD")->required();
  app.add_option("--seconds", seconds, "How long it goes on")->capture_default_str();
  CLI11_PARSE(app, argc, argv);
  rpc::SetUpProcess();
  const env::SystemClock clock;
  Churn churn(pd);
  const env::Instant end = clock.Now() + std::chrono::seconds(seconds);
  for (env::Instant next = clock.Now() + kRound; clock.Now() < end; next += kRound) {
    if (const absl::Status status = churn.RunRound(); !status.ok()) {
      std::cerr << "churn_load: " << status << "\n";
      return 1;
    }
    Await(next - clock.Now(), [] { return false; });
  }
  return 0;
}

}  // namespace
}  // namespace flotilla::cluster_test

int main(int argc, char** argv) { return flotilla::cluster_test::Main(argc, argv); }
