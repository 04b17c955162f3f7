// The fixture of the scenarios with users. Keyspace 1 is called "own" and keyspace 2 "other"; the
// user "owner" owns the first, and "reader" may read it.
#ifndef FLOTILLA_TESTS_SIM_USERS_USERS_CLUSTER_H_
#define FLOTILLA_TESTS_SIM_USERS_USERS_CLUSTER_H_

#include <google/protobuf/text_format.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {

class UsersClusterTest : public TxnClusterTest {
 protected:
  using Message = google::protobuf::Message;

  void Adjust(Plan& plan) override {
    plan.pd.has_users = true;
    plan.store.has_users = true;
    // Stores do not resolve the locks of these tests of their own accord.
    plan.pd.replica.schedule.gc.lock_grace = std::chrono::minutes(10);
  }

  void SetUp() override {
    TxnClusterTest::SetUp();
    for (const char* name : {"own", "other"}) {
      keyspace::v1::CreateKeyspaceRequest request;
      request.set_name(name);
      CHECK_OK(AskPd<keyspace::v1::CreateKeyspaceResponse>(
          "flotilla.keyspace.v1.KeyspaceAdmin/CreateKeyspace", request));
    }
    AddUser("owner", "scope { keyspace: 'own' } right: RIGHT_OWNER");
    AddUser("reader", "scope { keyspace: 'own' } right: RIGHT_READ");
    // PD cuts the keyspaces out of their regions.
    RunFor(std::chrono::seconds(10));
  }

  // As an administrator.
  template <typename Response, typename Request>
  absl::Status AskPd(const char* method, const Request& request) {
    std::optional<absl::Status> outcome;
    cluster_->clients().front()->pd().CallMethod<Request, Response>(
        method, request,
        [&](const absl::StatusOr<Response>& answer) { outcome = answer.status(); });
    RunUntil([&] { return outcome.has_value(); }, std::chrono::minutes(5));
    return outcome.value_or(absl::UnknownError("no answer"));
  }
  // Returns when the 2 s are over in which it must reach all servers.
  void Change(const std::string& text) {
    auth::v1::ChangeRequest request;
    CHECK(google::protobuf::TextFormat::ParseFromString(text, request.mutable_change())) << text;
    CHECK_OK(AskPd<auth::v1::ChangeResponse>("flotilla.auth.v1.Auth/Change", request));
    RunFor(std::chrono::seconds(2));
  }
  void AddUser(const std::string& name, const std::string& grant) {
    Change(absl::StrCat("name: '", name, "' create {}"));
    Change(absl::StrCat("name: '", name, "' grant {", grant, "}"));
  }

  // Calls a unary method as the server does for this user.
  absl::Status CallAs(const std::string& user, const SimServer& server, const std::string& method,
                      Message& request, Message* response) {
    auth::CallerPtr caller = server.Identify("user-" + user);
    if (absl::Status refusal = server.CheckCall(caller, method); !refusal.ok()) return refusal;
    std::optional<absl::Status> outcome;
    server.FindUnary(method)->Handle(
        request, response, std::chrono::seconds(5),
        {[&outcome](absl::Status status) { outcome = std::move(status); }, std::move(caller)});
    CHECK(RunUntil([&] { return outcome.has_value(); })) << method;
    return outcome.value_or(absl::OkStatus());
  }
  // One attempt at the leader of `key`, or of the request's first key.
  template <typename Request>
  ResponseTo<Request> As(const std::string& user, Request request, std::string key = "") {
    if (key.empty()) key = FirstKeyOf(request);
    StoreNode& leader = Leader(key);
    Address(leader, key, *request.mutable_context());
    const std::string type(Request::descriptor()->name());
    const std::string name = type.substr(0, type.rfind("Request"));
    ResponseTo<Request> response;
    CHECK_OK(CallAs(user, leader.server(),
                    absl::StrCat("tikvpb.Tikv/", name == "PessimisticRollback" ? "KV" : "Kv", name),
                    request, &response));
    return response;
  }
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_USERS_USERS_CLUSTER_H_
