// A blocking call of a method that the PD of an older release may lack.
#ifndef FLOTILLA_CLIENT_SDK_PD_CALL_H_
#define FLOTILLA_CLIENT_SDK_PD_CALL_H_

#include "common/pdclient/pd_client.h"
#include "common/pdclient/waiter.h"

namespace flotilla::client {

// Unimplemented, naming `feature` or else the method: this PD is older than the method.
template <typename Response, typename Request>
absl::StatusOr<Response> CallPd(pdclient::PdClient* pd, std::string_view method, Request request,
                                std::string_view feature = "") {
  pdclient::Waiter<Response> waiter;
  pd->CallMethod<Request, Response>(method, std::move(request), waiter.callback());
  absl::StatusOr<Response> response = waiter.Wait();
  if (!absl::IsUnimplemented(response.status())) return response;
  return absl::UnimplementedError("this PD is older than the command: it does not support " +
                                  std::string(feature.empty() ? method : feature));
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_PD_CALL_H_
