// How every request handler answers, on a server and in the simulator alike:
//
//   void RawGet(const RawGetRequest& request, RawGetResponse* response, rpc::Done done);
//
// `request` and `response` live until `done` was called, which happens exactly once, on any thread.
// A status that is not OK becomes the RPC's own status; errors that the protocol puts in the
// response (region errors, PD header errors) are filled in by the handler, which then answers OK.
#ifndef FLOTILLA_COMMON_RPC_DONE_H_
#define FLOTILLA_COMMON_RPC_DONE_H_

#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"

namespace flotilla::auth {
struct Caller;
}  // namespace flotilla::auth

namespace flotilla::rpc {

using Done = absl::AnyInvocable<void(absl::Status) &&>;

// Room for one request on a server, from its arrival until this is destroyed.
class Permit {
 public:
  virtual ~Permit() = default;
  // False: the request has a place in a queue, and must not be executed before its turn.
  virtual bool is_due() const = 0;
  // `proceed` runs once it is due, on any thread. REQUIRES: !is_due(), and the permit lives until
  // then.
  virtual void AwaitTurn(absl::AnyInvocable<void() &&> proceed) = 0;
  // The request took effect: its duration is a measure of the server's load.
  virtual void OnExecuted() = 0;
};

// The transport's side of a call, until it is answered.
class Origin {
 public:
  virtual ~Origin() = default;
  // The caller's host and port. Any thread may ask.
  virtual std::string address() const = 0;
  // The text ends the line in the log, if the call is slow.
  virtual void SetLabel(absl::AnyInvocable<std::string() const> label) = 0;
};

// What a handler gets in place of Done if its request is limited, or it looks at the caller.
struct Admitted {
  Done done;
  // Null: the caller has not asked for one, and the handler does.
  std::unique_ptr<Permit> permit = nullptr;
  // Null: the server has no TLS, or calls itself. Then everything is allowed.
  std::shared_ptr<const auth::Caller> caller = nullptr;
  // Null: there is no transport.
  Origin* origin = nullptr;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_DONE_H_
