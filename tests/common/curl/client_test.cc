#include "common/curl/client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <httplib.h>

#include <cstdlib>
#include <future>
#include <thread>

#include "tests/common/tls/pki.h"
#include "tests/support/await.h"

namespace flotilla::curl {
namespace {

using ::testing::EndsWith;
using namespace std::chrono_literals;

// Serves on a loopback port while it lives. It echoes the target of a request for an unknown path.
class Site {
 public:
  explicit Site(std::unique_ptr<httplib::Server> server = std::make_unique<httplib::Server>())
      : server_(std::move(server)) {
    server_->Get("/moved", [](const auto&, httplib::Response& response) {
      response.set_header("Retry-After", "7");
      response.set_redirect("/new", 307);
    });
    server_->Get("/silent",
                 [ended = end_.get_future().share()](const auto&, auto&) { ended.wait(); });
    server_->Get(".*", [](const httplib::Request& request, httplib::Response& response) {
      response.set_content(request.target, "text/plain");
    });
    port_ = server_->bind_to_any_port("127.0.0.1");
    thread_ = std::thread([this] { server_->listen_after_bind(); });
    EXPECT_TRUE(Await(10s, [this] { return server_->is_running(); }));
  }
  ~Site() {
    end_.set_value();
    server_->stop();
    thread_.join();
  }

  std::string Url(const std::string& path, const std::string& origin = "http://127.0.0.1") const {
    return origin + ":" + std::to_string(port_) + path;
  }

 private:
  const std::unique_ptr<httplib::Server> server_;
  std::promise<void> end_;
  int port_ = 0;
  std::thread thread_;
};

absl::StatusOr<Response> Get(const std::string& url, Client::Options options = {},
                             env::Duration time_limit = 30s) {
  options.advice = "check the options";
  if (!options.must_abort) options.must_abort = [](env::Instant) { return false; };
  return Client(std::move(options))
      .Send({.url = url, .max_response_bytes = 100, .time_limit = time_limit});
}

TEST(CurlClientTest, AResponseIsBounded) {
  const Site site;
  const std::string longest = "/" + std::string(99, 'x');
  EXPECT_EQ(Get(site.Url(longest)).value().body, longest);
  EXPECT_EQ(Get(site.Url(longest + "x")).status(),
            absl::DataLossError("the response has more than 100 bytes"));
}

TEST(CurlClientTest, ARedirectionIsReportedAndNotFollowed) {
  const Site site;
  const Response response = Get(site.Url("/moved")).value();
  EXPECT_EQ(response.status, 307);
  EXPECT_EQ(response.location, site.Url("/new"));
  EXPECT_EQ(response.retry_after, 7s);
}

TEST(CurlClientTest, ARequestEndsAtItsTimeLimitOrOnDemand) {
  const Site site;
  EXPECT_TRUE(absl::IsUnavailable(Get(site.Url("/silent"), {}, 50ms).status()));
  EXPECT_TRUE(absl::IsUnavailable(Get(site.Url("/silent"), {}, -1s).status()));
  const auto always = [](env::Instant) { return true; };
  EXPECT_TRUE(absl::IsCancelled(Get(site.Url("/silent"), {.must_abort = always}).status()));
}

TEST(CurlClientTest, OnlyLoopbackAddressesBypassTheProxy) {
  const Site site;
  const Site proxy;
  setenv("http_proxy", proxy.Url("").c_str(), 1);
  unsetenv("no_proxy");
  unsetenv("NO_PROXY");
  // Only "localhost" itself counts as loopback. A proxy gets the whole URL as the target.
  const std::string remote = site.Url("/a", "http://s3.localhost");
  EXPECT_EQ(Get(remote).value().body, remote);
  EXPECT_EQ(Get(site.Url("/a")).value().body, "/a");
  EXPECT_EQ(Get(site.Url("/a", "http://localhost")).value().body, "/a");
  unsetenv("http_proxy");
}

TEST(CurlClientTest, OnlyTheNamedAuthorityIsTrusted) {
  const tls::Pki own("curl_own");
  const tls::Pki other("curl_other");
  const tls::Files files = own.Issue("site");
  const Site site(std::make_unique<httplib::SSLServer>(files.cert.c_str(), files.key.c_str()));
  const std::string url = site.Url("/a", "https://127.0.0.1");
  EXPECT_EQ(Get(url, {.ca_file = files.ca}).value().body, "/a");
  EXPECT_EQ(Get(url, {.ca_pem = own.authority().pair().cert}).value().body, "/a");
  for (const Client::Options& options :
       {Client::Options(), Client::Options{.ca_file = other.Path("ca.pem")},
        Client::Options{.ca_pem = other.authority().pair().cert}}) {
    const absl::Status status = Get(url, options).status();
    EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
    EXPECT_THAT(std::string(status.message()), EndsWith("; check the options"));
  }
}

}  // namespace
}  // namespace flotilla::curl
