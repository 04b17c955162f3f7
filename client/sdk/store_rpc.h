// The client's RPC interface to one store. The production form sends over gRPC, on a batch stream
// or as unary calls (grpc_store_rpc.h); tests answer in the process.
#ifndef FLOTILLA_CLIENT_SDK_STORE_RPC_H_
#define FLOTILLA_CLIENT_SDK_STORE_RPC_H_

#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "client/sdk/store_commands.h"
#include "common/env/clock.h"
#include "common/rpc/channel.h"
#include "common/rpc/done.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::client {

struct UntypedStoreMethod {
  enum class Kind {
    kPlain,
    kLimitedSize,  // Before a large request is sent, the store is asked for its limit for writes.
    kLongWait,     // It gets a connection on which it holds no other calls back.
  };
  // As in "package.Service/Method".
  std::string_view name;
  Kind kind = Kind::kPlain;
};

// A unary method of stores. Declare it as a constant beside its caller.
template <typename RequestType, typename ResponseType>
struct StoreMethod : UntypedStoreMethod {
  using Request = RequestType;
  using Response = ResponseType;
  constexpr explicit StoreMethod(std::string_view name, Kind kind = Kind::kPlain)
      : UntypedStoreMethod{name, kind} {}
};

// The commands of the public protocol, such as kRawGet.
namespace methods {
#define FLOTILLA_DECLARE(NAME, MESSAGE)                                                        \
  inline constexpr StoreMethod<kvrpcpb::MESSAGE##Request, kvrpcpb::MESSAGE##Response> k##NAME( \
      "tikvpb.Tikv/" #NAME, UntypedStoreMethod::Kind::kLimitedSize);
FLOTILLA_COMMANDS(FLOTILLA_DECLARE)
#undef FLOTILLA_DECLARE
}  // namespace methods

// Thread-safe.
//
// `request` and `response` live until `done` was called, exactly once and on any thread, at latest
// soon after `deadline`. A status that is not OK is the RPC's own: kUnavailable and kCancelled for
// a broken connection, kDeadlineExceeded when no answer came; region errors are in the response.
// Unless it bears rpc::MarkNotExecuted, the store may have executed the request, or may still.
class StoreConnection {
 public:
  using Message = google::protobuf::Message;

  virtual ~StoreConnection() = default;

  // Connects now instead of with the first request. A failure is not reported.
  virtual void Open() {}

  template <typename Request, typename Response>
  void Call(const StoreMethod<Request, Response>& method, const Request& request,
            Response* response, env::Instant deadline, rpc::Done done) {
    CallUntyped(method, request, response, deadline, std::move(done));
  }
  // REQUIRES: the messages are those of the method.
  virtual void CallUntyped(UntypedStoreMethod method, const Message& request, Message* response,
                           env::Instant deadline, rpc::Done done) = 0;
};

// The address of a StoreMethod, and the types of its messages.
template <auto kCall>
struct StoreCall {
  using Request = typename std::remove_pointer_t<decltype(kCall)>::Request;
  using Response = typename std::remove_pointer_t<decltype(kCall)>::Response;
  static constexpr auto kMethod = kCall;
};

// Makes connections. Thread-safe.
class StoreConnector {
 public:
  virtual ~StoreConnector() = default;
  // Does not wait for the connection to be established: if that fails, calls on it fail.
  virtual std::shared_ptr<StoreConnection> Connect(const std::string& address) = 0;
  // Fails every call under way with kCancelled, and those to come: the client is closing.
  virtual void Shutdown() = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_STORE_RPC_H_
