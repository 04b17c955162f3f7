// Takes requests from the HTTP server to their handlers: routing, access control, the body, the
// keyspace, the limit of streams, and the worker pools.
#ifndef FLOTILLA_CLIENT_WEB_DISPATCHER_H_
#define FLOTILLA_CLIENT_WEB_DISPATCHER_H_

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/web/access.h"
#include "client/web/assets.h"
#include "client/web/body_stage.h"
#include "client/web/call.h"
#include "client/web/router.h"
#include "client/web/web_server.h"
#include "common/base/fair_shares.h"
#include "common/base/mutex.h"
#include "common/http/exchange.h"
#include "common/http/workers.h"

namespace flotilla::web {

// The calls that stream a body or a response, and so may outlast their token.
//
// Thread-safe.
class OpenStreams {
 public:
  explicit OpenStreams(size_t limit) : shares_(limit) {}

  // Unavailable: the call's team has its share.
  absl::Status Add(const CallPtr& call);
  // Aborts those whose token is not among `tokens` with a sufficient role.
  void AbortRevoked(const Tokens& tokens, int64_t wall_ms);
  void AbortRevoked(const auth::Directory& users);
  size_t Count() { return List().size(); }

 private:
  struct Stream {
    std::weak_ptr<Call> call;
    std::unique_ptr<FairShares::Slot> slot;
  };

  // Also forgets those that have ended.
  std::vector<CallPtr> List();

  FairShares shares_;
  Mutex mutex_;
  std::vector<Stream> calls_ ABSL_GUARDED_BY(mutex_);
};

class Dispatcher final : public http::Service {
 public:
  // All must outlive it.
  Dispatcher(const WebOptions& options, const Services& services, const Router* router,
             Access* access, OpenStreams* streams);
  ~Dispatcher() override { Stop(); }

  http::Admission Admit(const http::Message& head, const std::string& peer) override;
  void Serve(std::shared_ptr<http::Exchange> exchange) override;
  http::Response Describe(const http::Error& error, const http::Message& head) override;

  // Returns when no handler runs on a worker. Idempotent.
  void Stop();

 private:
  absl::StatusOr<Call::Setup> Prepare(const http::Message& head, const std::string& peer,
                                      Router::Match match);
  http::Response Preflight(const http::Message& head, const std::string& peer);
  http::Admission AdmitWithoutRoute(const http::Message& head, const std::string& allowed);
  http::Admission AdmitWithResponse(const http::Message& head, http::Response response,
                                    const std::string& fixed_headers);
  // Headers that let a page of a listed origin read the response.
  std::vector<std::pair<std::string, std::string>> CorsHeaders(const http::Message& head) const;
  void OpenKeyspace(const CallPtr& call);
  void Dispatch(const CallPtr& call);

  const Services services_;
  const Router* const router_;
  Access* const access_;
  OpenStreams* const streams_;
  const bool has_tls_;
  const std::string api_headers_;
  const std::string page_headers_;
  metrics::Counter& busy_;
  Assets assets_;
  http::Workers workers_;
  http::Workers transfer_workers_;
  BodyStage bodies_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_DISPATCHER_H_
