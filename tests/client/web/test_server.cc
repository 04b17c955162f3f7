#include "tests/client/web/test_server.h"

#include <gtest/gtest.h>
#include <httplib.h>
#include <stdlib.h>

#include <chrono>
#include <filesystem>

#include "absl/strings/ascii.h"
#include "common/base/check.h"
#include "tests/support/await.h"

namespace flotilla::web::testing {
namespace {

constexpr std::chrono::seconds kReplyDeadline{20};

httplib::Result SendRequest(int port, httplib::Request request, const Headers& headers) {
  httplib::Client client("127.0.0.1", port);
  client.set_url_encode(false);
  client.set_read_timeout(kReplyDeadline);
  request.headers.insert(headers.begin(), headers.end());
  return client.send(request);
}

void CopyHead(const httplib::Response& response, Reply& reply) {
  reply.status = response.status;
  for (const auto& [name, value] : response.headers) {
    reply.headers[absl::AsciiStrToLower(name)] = value;
  }
}

std::string ErrorMember(const nlohmann::json& json, const char* name) {
  return json.is_object() && json.contains("error") ? json["error"].value(name, "") : "";
}

}  // namespace

std::string Reply::Header(const std::string& name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? "" : found->second;
}

std::string Reply::ErrorCode() const { return ErrorMember(Json(), "code"); }
std::string Reply::ErrorMessage() const { return ErrorMember(Json(), "message"); }

TestServer::TestServer(const AddRoutes& add_routes, TestServerOptions options)
    : cluster_(client::KeyCodec::V2(KeyspaceId(7)), 3),
      steering_(&cluster_),
      directory_(::testing::TempDir() + "flotilla_web_XXXXXX") {
  CHECK(mkdtemp(directory_.data()) != nullptr);
  cluster_.SetSteering(&steering_);
  options.web.listen = "127.0.0.1:0";
  // Polls would consume the errors that a test has scripted for PD.
  if (options.web.poll_interval == WebOptions().poll_interval) {
    options.web.poll_interval = std::chrono::hours(1);
  }
  if (options.login) {
    options.web.tokens = token_file_ = directory_ + "/tokens";
    tokens_[Role::kRead] = CreateToken(token_file_, "reader", Role::kRead).value();
    tokens_[Role::kWrite] = CreateToken(token_file_, "writer", Role::kWrite).value();
    tokens_[Role::kAdmin] = CreateToken(token_file_, "root", Role::kAdmin).value();
  }
  if (options.open_session == nullptr) {
    options.open_session = [this, txn = options.transactions](const client::ClientOptions& client) {
      return std::make_unique<cli::testing::FakeSession>(&cluster_, client, &probe_, txn);
    };
  }
  server_ = std::make_unique<WebServer>(options.web, options.open_session);
  add_routes(server_->router(), server_->services());
  CHECK_OK(server_->Start());
  if (!options.awaits_cluster) return;
  CHECK(Await(kReplyDeadline, [this] { return server_->services().backend->readiness().ok(); }));
}

TestServer::~TestServer() {
  server_.reset();
  std::filesystem::remove_all(directory_);
}

Reply TestServer::Send(const std::string& method, const std::string& target,
                       const std::string& body, const Headers& headers) const {
  httplib::Request request;
  request.method = method;
  request.path = target;
  request.body = body;
  const httplib::Result result = SendRequest(port(), std::move(request), headers);
  Reply reply;
  if (!result) return reply;
  CopyHead(*result, reply);
  reply.body = result->body;
  return reply;
}

Reply TestServer::Stream(const std::string& target,
                         const std::function<bool(const std::string&)>& is_enough,
                         const Headers& headers) const {
  Reply reply;
  httplib::Request request;
  request.method = "GET";
  request.path = target;
  request.response_handler = [&](const httplib::Response& response) {
    CopyHead(response, reply);
    return true;
  };
  request.content_receiver = [&](const char* data, size_t size, uint64_t, uint64_t) {
    return !is_enough(reply.body.append(data, size));
  };
  SendRequest(port(), std::move(request), headers);
  return reply;
}

}  // namespace flotilla::web::testing
