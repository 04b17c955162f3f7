// The routes of the web server, each with the role that it requires.
//
// Routes are added before the server starts; after that it is thread-safe.
#ifndef FLOTILLA_CLIENT_WEB_ROUTER_H_
#define FLOTILLA_CLIENT_WEB_ROUTER_H_

#include <array>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/web/tokens.h"
#include "common/http/router.h"
#include "common/metrics/registry.h"

namespace flotilla::web {

class Call;
using CallPtr = std::shared_ptr<Call>;
// Responds now, or keeps `call` and responds later from any thread.
using Handler = std::function<void(const CallPtr& call)>;

// Where a handler runs. A request for which a pool has no room is refused with 503.
enum class RunOn {
  // One of the threads that serve the connections: the handler must not block.
  kLoop,
  // A pool for calls that block for a moment, such as those of the admin API.
  kWorker,
  // A pool for transfers that block as long as their client takes.
  kTransferWorker,
};

struct Route {
  // GET also serves HEAD.
  std::string method;
  // A pattern (common/http/router.h), which is matched before the path is decoded.
  std::string path;
  Role role = Role::kAdmin;
  RunOn run_on = RunOn::kLoop;
  // The keyspace of the query parameter `keyspace`, or the default one, is opened for the handler.
  bool opens_keyspace = false;
  // Also of a compressed body, once it is inflated.
  size_t max_body_bytes = 1 << 20;
  // The handler calls ReadBody, and inflates a compressed body; max_body_bytes does not apply.
  bool streams_body = false;
  // The handler may call BeginStream or BeginEvents. Streams in either direction are limited in
  // number, and end when their token is revoked.
  bool streams_response = false;
  // The handler evaluates If-Match and If-None-Match. Otherwise they are refused.
  bool takes_preconditions = false;
  // The token may also come as the password of HTTP Basic.
  bool takes_basic = false;
  // Users of the cluster may call it without the role. The handler must reach keys only through
  // Call::keyspace(), whose clients have the caller's token, and keep nothing for other callers. It
  // cuts other answers with common/auth/visible.h.
  bool admits_users = false;
  // Every token of the file may call it, also one of the role `metrics`.
  bool admits_metrics = false;
};

class Router {
 public:
  struct Entry {
    Route route;
    Handler handler;
    // By the first digit of the status, from 2 to 5.
    std::array<metrics::Counter*, 4> responses;
    metrics::Histogram* seconds;
  };
  struct Match {
    // Null: no route has this method and path.
    const Entry* entry = nullptr;
    // Still percent-encoded.
    http::Parameters parameters;
    // Without an entry: the methods that the path has, for the header Allow.
    std::string allowed;
  };

  // `metrics` must outlive it.
  explicit Router(metrics::Registry* metrics) : metrics_(metrics) {}

  void Add(Route route, Handler handler);
  // `stop` runs when the server stops: after the last handler has returned, and before the clients
  // of the cluster are closed. Handlers are destroyed after that.
  void AtStop(std::function<void()> stop) { stops_.push_back(std::move(stop)); }

  Match Find(std::string_view method, std::string_view raw_path) const;
  const std::deque<Entry>& entries() const { return entries_; }
  void Stop();

 private:
  metrics::Registry* const metrics_;
  http::Router paths_;
  // By their number in `paths_`.
  std::deque<Entry> entries_;
  std::vector<std::function<void()>> stops_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_ROUTER_H_
