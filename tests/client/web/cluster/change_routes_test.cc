// The console's changes over HTTP, in front of the fake cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/web/cluster/routes.h"
#include "tests/client/web/test_server.h"

namespace flotilla::web {
namespace {

class ChangeRoutesTest : public ::testing::Test {
 protected:
  testing::Reply Post(const std::string& path, const std::string& body) {
    return server_.Send("POST", "/api/regions/" + path, body, server_.As(Role::kAdmin));
  }

  // Without the monitor: the fake steering is not thread-safe.
  testing::TestServer server_{
      [](Router& router, const Services& in) { AddChangeRoutes(router, in.backend, [] {}); },
      {.login = true}};
};

TEST_F(ChangeRoutesTest, APreviewChangesNothingAndIsValidUntilTheRegionChanges) {
  server_.steering().preview->add_steps("transfer the leadership");
  const auto change = [this] {
    const testing::Reply preview = Post("1/transfer-leader/preview", R"({"to":2})");
    return nlohmann::json{{"to", 2}, {"stamp", preview.Json().at("stamp")}}.dump();
  };
  const std::string stale = change();
  server_.cluster().Split("m");
  EXPECT_EQ(Post("1/transfer-leader", stale).ErrorCode(), "ABORTED");
  EXPECT_TRUE(server_.steering().started.empty());
  EXPECT_EQ(Post("1/transfer-leader", change()).status, 200);
  EXPECT_THAT(server_.steering().started, ::testing::ElementsAre(1));
}

TEST_F(ChangeRoutesTest, APreviewShowsTheStepsOrTheRefusalOfPd) {
  server_.cluster().AddStore(4);
  steering::v1::Operator op;
  op.add_steps("");
  op.add_step_details()->set_kind(steering::v1::Step::REMOVE_PEER);
  op.mutable_step_details(0)->set_from_store(2);
  server_.steering().preview = op;
  EXPECT_EQ(Post("1/move/preview", R"({"from":2,"to":4})").Json().at("effects").at(0),
            "Store 2 deletes its replica. Store 2 then has 0 replicas instead of 1.");
  server_.steering().preview = absl::UnknownError("the disk of store 4 is full");
  const testing::Reply refused = Post("1/move/preview", R"({"from":2,"to":4})");
  EXPECT_EQ(refused.status, 409);
  EXPECT_EQ(refused.ErrorMessage(), "the disk of store 4 is full");
  EXPECT_TRUE(server_.steering().started.empty());
}

TEST_F(ChangeRoutesTest, AChangeWithoutAnAnswerIsUndetermined) {
  server_.steering().refusals.push_back(absl::DeadlineExceededError("no answer"));
  const testing::Reply reply = Post("1/transfer-leader", R"({"to":2})");
  EXPECT_EQ(reply.status, 504);
  EXPECT_EQ(reply.ErrorCode(), "UNDETERMINED");
}

TEST_F(ChangeRoutesTest, CancelsOnlyTheOperatorThatWasShown) {
  server_.cluster().AddStore(4);
  ASSERT_EQ(Post("1/move", R"({"from":2,"to":4})").Json().at("id"), 1);
  EXPECT_EQ(Post("1/cancel-operator", R"({"operator":2})").ErrorCode(), "ABORTED");
}

TEST_F(ChangeRoutesTest, EachChangeNamesItsTokenToPd) {
  const testing::Headers admin = server_.As(Role::kAdmin);
  server_.cluster().AddStore(4);
  Post("1/move", R"({"from":2,"to":4})");
  Post("1/cancel-operator", R"({"operator":1})");
  server_.Send("POST", "/api/schedulers/balance-leader/pause", "", admin);
  server_.Send("DELETE", "/api/options/schedule.max-replicas", "", admin);
  EXPECT_THAT(server_.steering().claims,
              ::testing::ElementsAre("StartOperator token:root", "CancelOperator token:root",
                                     "SetScheduler token:root", "SetOptions token:root"));
}

TEST_F(ChangeRoutesTest, RefusesBadInputAndAFailedTarget) {
  for (const char* body : {"", "[", "[]", R"({"to":"2"})", R"({"to":0})", R"({"to":2,"x":1})"}) {
    EXPECT_EQ(Post("1/transfer-leader", body).status, 400) << body;
  }
  EXPECT_EQ(Post("one/transfer-leader", R"({"to":2})").status, 400);
  EXPECT_EQ(Post("1/split", R"({"key":""})").status, 400);
  EXPECT_EQ(Post("99/transfer-leader", R"({"to":2})").status, 404);
  server_.probe().dead.insert(server_.cluster().stores()[1].address());
  EXPECT_EQ(Post("1/transfer-leader", R"({"to":2})").ErrorMessage(), "store 2 is unreachable");
  EXPECT_TRUE(server_.steering().started.empty());
}

TEST(ClusterRoutesTest, EachRouteNeedsItsRole) {
  std::vector<Route> routes;
  const testing::TestServer server(
      [&routes](Router& router, const Services& services) {
        const size_t before = router.entries().size();
        AddClusterRoutes(router, services);
        for (size_t i = before; i < router.entries().size(); ++i) {
          routes.push_back(router.entries()[i].route);
        }
      },
      {.login = true});
  EXPECT_EQ(routes.size(), 25u);
  for (const Route& route : routes) {
    EXPECT_EQ(server.Send(route.method, route.path).status, 401) << route.path;
    if (route.method == "GET" && route.path != "/api/audit" && route.path != "/api/users") continue;
    EXPECT_EQ(server.Send(route.method, route.path, "", server.As(Role::kWrite)).status, 403)
        << route.path;
  }
}

}  // namespace
}  // namespace flotilla::web
