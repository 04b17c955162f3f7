// A request that was routed and authorized, as its handler sees it. The base class has the headers,
// the body, and the calls that respond and stream.
//
// Thread-safe. A call that is dropped without a response gets the status 500.
#ifndef FLOTILLA_CLIENT_WEB_CALL_H_
#define FLOTILLA_CLIENT_WEB_CALL_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "client/web/api_error.h"
#include "client/web/backend.h"
#include "client/web/memory_budget.h"
#include "client/web/router.h"
#include "client/web/tokens.h"
#include "common/env/clock.h"
#include "common/http/exchange.h"

namespace flotilla::web {

// The sender of a request, from the token file or from the cluster's users.
struct Login {
  // Never null for a handler. Without a token it has no name.
  auth::CallerPtr caller;
  // Set for a user of the cluster. Its requests for keys go to the cluster with this token, so the
  // stores check its grants.
  std::string user_token = {};

  bool is_user() const { return !user_token.empty(); }
  bool MayCall(const Route& route) const {
    return caller->role >= route.role || (is_user() ? route.admits_users : route.admits_metrics);
  }
  bool MayTryWrites() const { return caller->role >= Role::kWrite || is_user(); }
};

class Call final : public http::Exchange {
 public:
  // What the server found in the request's headers.
  struct Setup {
    // Null if no handler runs.
    const Router::Entry* entry = nullptr;
    Login login;
    http::Parameters parameters;
    http::Parameters query;
    // Without an entry: a refusal, or a file of the page.
    std::optional<http::Response> response;
  };

  // `clock` must outlive it.
  Call(Setup setup, std::string fixed_headers, const env::Clock* clock);
  ~Call() override;

  const Login& login() const { return setup_.login; }
  const auth::Caller& caller() const { return *setup_.login.caller; }
  // Whose share of the server's pools it uses. Other logins than users may serve several teams, so
  // they have a share for each keyspace.
  std::string team() const {
    if (login().is_user()) return caller().name;
    return caller().name + '\n' + std::string(Query("keyspace").value_or(""));
  }
  // The decoded bytes of "{name}" or "{name...}". REQUIRES: the route's path has it.
  const std::string& Parameter(std::string_view name) const;
  // The first query parameter of that name, decoded; in a query, + is a space.
  std::optional<std::string_view> Query(std::string_view name) const;
  const http::Parameters& query() const { return setup_.query; }
  // REQUIRES: the route has opens_keyspace. Its clients stay open as long as the call exists.
  const Keyspace& keyspace() const;
  const std::shared_ptr<const Keyspace>& shared_keyspace() const { return keyspace_; }

  // These compress a large body if the client asks for it. Responses with an ETag use Respond, so
  // that the tag stays strong.
  void RespondText(http::Response response);
  void RespondJson(std::string json, int status = 200);
  // After BeginStream these abort the stream.
  void Fail(const absl::Status& status) { Fail(ToApiError(status)); }
  void Fail(const ApiError& error);

  // For long work without a stream. A client that closes its half of the connection after the
  // request counts as gone only after a second.
  bool HasClientLeft();

  // Begins a stream of server-sent events. The browser reconnects a second after it ends.
  void BeginEvents();
  // `data` may have several lines. See Write for `done`.
  void SendEvent(std::string_view name, std::string_view data, OnWritten done = nullptr);
  // Like Fail, but a stream of events ends with the event `error`.
  void FailWithEvent(const absl::Status& status);

  // For the server.
  const Setup& setup() const { return setup_; }
  void SetKeyspace(std::shared_ptr<const Keyspace> keyspace) { keyspace_ = std::move(keyspace); }
  // Keeps the share of the request's body as long as the call exists.
  void Hold(MemoryBudget::Share share) { body_share_.emplace(std::move(share)); }

 private:
  void OnResponse(int status, bool is_stream) override;

  const Setup setup_;
  const env::Clock* const clock_;
  const env::Instant start_;
  std::atomic<bool> watches_client_{false};
  std::atomic<bool> sends_events_{false};
  std::shared_ptr<const Keyspace> keyspace_;
  std::optional<MemoryBudget::Share> body_share_;
};

// What routes may use. All of it outlives their handlers.
struct Services {
  Backend* backend;
  const env::Clock* clock;
  // Served at /metrics.
  metrics::Registry* metrics;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CALL_H_
