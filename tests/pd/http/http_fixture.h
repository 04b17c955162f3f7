// A member of PD that leads, and its HTTP API behind a real server.
#ifndef FLOTILLA_TESTS_PD_HTTP_HTTP_FIXTURE_H_
#define FLOTILLA_TESTS_PD_HTTP_HTTP_FIXTURE_H_

#include <gtest/gtest.h>
#include <httplib.h>

#include <memory>
#include <string>
#include <vector>

#include "pd/http/http_api.h"
#include "pd/http/json_body.h"
#include "tests/pd/leader_fixture.h"
#include "tests/support/large_numbers.h"

namespace flotilla::pd {

class HttpFixture : public LeaderFixture {
 protected:
  void SetUp() override {
    Bootstrap();
    api_.Bind(server_);
    const absl::Status status = server_.Start();
    ASSERT_TRUE(status.ok()) << status;
    client_ = std::make_unique<httplib::Client>("127.0.0.1", server_.port());
  }

  httplib::Result Get(const std::string& path) {
    httplib::Result result = client_->Get(path);
    if (result) {
      EXPECT_EQ(flotilla::test::NumbersWithoutStrings(result->body), std::vector<std::string>())
          << path;
    }
    return result;
  }
  // "200 body"
  std::string Text(const httplib::Result& result) {
    return result ? std::to_string(result->status) + " " + result->body : "no response";
  }
  std::string GetText(const std::string& path) { return Text(Get(path)); }
  std::string Post(const std::string& path, const std::string& body) {
    return Text(client_->Post("/pd/api/v1" + path, body, "application/json"));
  }
  std::string Delete(const std::string& path, const std::string& body = "") {
    return Text(client_->Delete("/pd/api/v1" + path, body, "application/json"));
  }

  void ReportAll(const std::vector<std::shared_ptr<RegionInfo>>& regions) {
    for (const auto& region : regions) ASSERT_TRUE(Report(*region, sink_).ok());
  }

  const std::shared_ptr<RecordingSink> sink_ = std::make_shared<RecordingSink>();
  const Members members_{MemberList({{"a", "127.0.0.1:2379", PeerId(1)}}, "a"), &store_.engine()};
  HttpApi api_{{.clock = &clock_,
                .members = &members_,
                .leadership = &leadership_,
                .store = &store_,
                .metrics = &metrics_,
                .options = {.tick = std::chrono::milliseconds(70), .ca = "/etc/ca.pem"}}};
  http::Server server_{{}};
  std::unique_ptr<httplib::Client> client_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_HTTP_HTTP_FIXTURE_H_
