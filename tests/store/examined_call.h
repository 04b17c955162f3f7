// For tests that call a handler themselves: the call that the entrance would have given it.
#ifndef FLOTILLA_TESTS_STORE_EXAMINED_CALL_H_
#define FLOTILLA_TESTS_STORE_EXAMINED_CALL_H_

#include <memory>
#include <utility>

#include "common/base/check.h"
#include "store/service/entrance.h"

namespace flotilla::store {

// The types of `request` and `response` select the method, which the entrance must have.
template <typename Request, typename Response>
Responder ExaminedCall(Entrance& entrance, const Request& request, Response* response,
                       rpc::Done done) {
  Responder responder(std::move(done));
  Call& call = responder.call();
  for (const auto& method : entrance.methods().all()) {
    if (method->facts().request == &Request::default_instance() &&
        method->facts().response == &Response::default_instance()) {
      call.method = method.get();
    }
  }
  CHECK(call.method != nullptr) << request.GetTypeName();
  call.request = const_cast<Request*>(&request);
  call.response = response;
  call.charge.came = call.ticket.last = entrance.parts().clock->Now();
  std::shared_ptr<Account> account;
  CHECK_OK(entrance.Examine(call, account));
  return responder;
}

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_EXAMINED_CALL_H_
