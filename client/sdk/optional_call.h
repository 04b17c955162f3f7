// Asks PD whether this client may make a call that it can do without. Trying it would leave a
// refusal in the audit log, although the client does only what it may.
#ifndef FLOTILLA_CLIENT_SDK_OPTIONAL_CALL_H_
#define FLOTILLA_CLIENT_SDK_OPTIONAL_CALL_H_

#include <string>
#include <utility>

#include "common/pdclient/pd_client.h"
#include "common/pdclient/waiter.h"
#include "flotilla/auth.pb.h"

namespace flotilla::client {

// PermissionDenied: PD would refuse `method`.
inline void CheckMayCall(pdclient::PdClient& pd, const std::string& method,
                         pdclient::StatusCallback done) {
  auth::v1::CheckCallRequest request;
  request.set_method(method);
  pd.CallMethod<auth::v1::CheckCallRequest, auth::v1::CheckCallResponse>(
      "flotilla.auth.v1.Auth/CheckCall", std::move(request),
      [method,
       done = std::move(done)](const absl::StatusOr<auth::v1::CheckCallResponse>& answer) mutable {
        if (answer.ok() && answer->is_refused()) {
          return std::move(done)(absl::PermissionDeniedError("this client may not call " + method));
        }
        std::move(done)(answer.status());
      });
}

// Likewise, and it blocks.
inline absl::Status CheckMayCall(pdclient::PdClient& pd, const std::string& method) {
  pdclient::StatusWaiter waiter;
  CheckMayCall(pd, method, waiter.callback());
  return waiter.Wait();
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_OPTIONAL_CALL_H_
