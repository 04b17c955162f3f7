// A blocking call of any unary method of PD. Never on a thread of the client's.
#ifndef FLOTILLA_CLIENT_SDK_PD_CALL_H_
#define FLOTILLA_CLIENT_SDK_PD_CALL_H_

#include "common/pdclient/pd_client.h"
#include "common/pdclient/waiter.h"

namespace flotilla::client {

template <typename Response, typename Request>
absl::StatusOr<Response> CallPd(pdclient::PdClient* pd, std::string_view method, Request request) {
  pdclient::Waiter<Response> waiter;
  pd->CallMethod<Request, Response>(method, std::move(request), waiter.callback());
  return waiter.Wait();
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_PD_CALL_H_
