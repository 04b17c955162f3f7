// A web server in the test's process, on a free port of loopback, in front of the fake cluster.
//
//   TestServer server(&AddDataRoutes);
//   const Reply reply = server.Send("PUT", "/raw/a%2Fb", "value");
#ifndef FLOTILLA_TESTS_CLIENT_WEB_TEST_SERVER_H_
#define FLOTILLA_TESTS_CLIENT_WEB_TEST_SERVER_H_

#include <functional>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "client/web/web_server.h"
#include "tests/client/cli/cli_harness.h"

namespace flotilla::web::testing {

using Headers = std::vector<std::pair<std::string, std::string>>;

struct Reply {
  // 0: no complete response arrived.
  int status = 0;
  // Names in lower case.
  std::map<std::string, std::string> headers;
  std::string body;

  // Empty: there is none.
  std::string Header(const std::string& name) const;
  // Discarded if the body is not JSON.
  nlohmann::json Json() const { return nlohmann::json::parse(body, nullptr, false); }
  // Of an error; otherwise empty.
  std::string ErrorCode() const;
  std::string ErrorMessage() const;
};

struct TestServerOptions {
  // The port is chosen by the fixture.
  WebOptions web = {};
  // With a token file that has the tokens "reader", "writer" and "root".
  bool login = false;
  // Of all keyspaces; null: transactions are unavailable.
  client::TxnClient* transactions = nullptr;
  // Null: sessions of the fake cluster.
  client::SessionFactory open_session = nullptr;
  // False: does not wait until the server is ready.
  bool awaits_cluster = true;
};

class TestServer {
 public:
  using AddRoutes = std::function<void(Router&, const Services&)>;

  explicit TestServer(const AddRoutes& add_routes, TestServerOptions options = {});
  ~TestServer();

  // One request on a new connection. `target` is sent as it is.
  Reply Send(const std::string& method, const std::string& target, const std::string& body = "",
             const Headers& headers = {}) const;
  // GETs a stream, and calls `is_enough` with all of the body so far until it returns true or the
  // stream ends. Then it disconnects. The status is set once the headers have arrived.
  Reply Stream(const std::string& target, const std::function<bool(const std::string&)>& is_enough,
               const Headers& headers = {}) const;

  // REQUIRES: options.login.
  const std::string& token(Role role) const { return tokens_.at(role); }
  Headers As(Role role) const { return {{"Authorization", "Bearer " + token(role)}}; }
  const std::string& token_file() const { return token_file_; }

  int port() const { return server_->port(); }
  WebServer& web() { return *server_; }
  // Has the keyspace DEFAULT.
  client::testing::FakeCluster& cluster() { return cluster_; }
  client::testing::FakeSteering& steering() { return steering_; }
  cli::testing::FakeProbe& probe() { return probe_; }

 private:
  client::testing::FakeCluster cluster_;
  client::testing::FakeSteering steering_;
  cli::testing::FakeProbe probe_;
  std::string directory_;
  std::string token_file_;
  std::map<Role, std::string> tokens_;
  std::unique_ptr<WebServer> server_;
};

}  // namespace flotilla::web::testing

#endif  // FLOTILLA_TESTS_CLIENT_WEB_TEST_SERVER_H_
