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
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"

namespace flotilla::auth {
struct Caller;
}  // namespace flotilla::auth

namespace flotilla::rpc {

using Done = absl::AnyInvocable<void(absl::Status) &&>;

// The transport's side of a call, until it is answered.
class Origin {
 public:
  virtual ~Origin() = default;
  // The caller's host and port. Any thread may ask.
  virtual std::string address() const = 0;
  // These two are for the thread that has called the handler. An absent header is empty.
  virtual std::string Metadata(std::string_view key) const = 0;
  // The answer will be another server's, so the client also learns of MarkNotExecuted. `room` is
  // kept until the answer has left.
  virtual void OnForwarded(std::shared_ptr<void> room) = 0;
};

// What a handler gets in place of Done if it looks at the caller.
struct Admitted {
  Done done;
  // Null: the server has no TLS, or calls itself. Then everything is allowed.
  std::shared_ptr<const auth::Caller> caller = nullptr;
  // Null: there is no transport.
  Origin* origin = nullptr;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_DONE_H_
