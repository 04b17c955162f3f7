// The commands of the public protocol that a store refuses, and its response to each. The response
// has the command's type and gives the reason where clients look for it, so they fail at once.
//
// Pure functions.
#ifndef FLOTILLA_STORE_SERVICE_UNSUPPORTED_H_
#define FLOTILLA_STORE_SERVICE_UNSUPPORTED_H_

#include <google/protobuf/message.h>

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "common/rpc/method_binder.h"
#include "tikv/tikvpb.pb.h"

namespace flotilla::store {

struct UnsupportedCommand {
  // A method of tikvpb.Tikv, declared in proto/tikv/tikv_extra.proto.
  std::string_view method;
  // Its number in the messages of the batch stream; 0: it has none.
  int batch_field;
  std::unique_ptr<google::protobuf::Message> (*make_response)(const std::string& error);
  std::string_view reason;

  std::unique_ptr<google::protobuf::Message> Response() const;
};

std::span<const UnsupportedCommand> UnsupportedCommands();
// Binds their unary calls, and those of the backup tool BR.
void BindUnsupported(rpc::MethodBinder& binder);

// Answers a request whose `cmd` is unset because tikvpb.proto does not declare its command. That
// includes commands that the protocol gets in the future.
void RefuseUndeclared(const tikvpb::BatchCommandsRequest::Request& request,
                      tikvpb::BatchCommandsResponse::Response* response);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_UNSUPPORTED_H_
