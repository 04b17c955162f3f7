// Prepares whole request bodies for their handlers: inflates compressed ones, and admits large ones
// only while few others are being served. A write copies its value several times on the way to the
// store, whereas a body that waits here exists once, and counts against the HTTP server's limit.
//
// Thread-safe. It has a thread of its own, on which large bodies wait in the order of their
// arrival.
#ifndef FLOTILLA_CLIENT_WEB_BODY_STAGE_H_
#define FLOTILLA_CLIENT_WEB_BODY_STAGE_H_

#include <functional>
#include <memory>

#include "client/web/call.h"
#include "client/web/memory_budget.h"
#include "client/web/web_server.h"
#include "common/http/workers.h"

namespace flotilla::web {

class BodyStage {
 public:
  // `next` gets the calls whose bodies are ready. The services must outlive it.
  BodyStage(const WebOptions& options, const Services& services, Handler next);
  ~BodyStage() { Stop(); }

  // Passes the call on, at once if its body is small, or responds with an error.
  void Add(const CallPtr& call);
  // Drops the calls that wait. Idempotent.
  void Stop() { thread_.Stop(); }

 private:
  void Admit(const CallPtr& call, bool is_compressed, env::Instant deadline);

  const env::Clock* const clock_;
  const env::Duration patience_;
  const Handler next_;
  const std::shared_ptr<MemoryBudget> budget_;
  http::Workers thread_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_BODY_STAGE_H_
