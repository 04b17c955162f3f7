#include "common/rpc/server_core.h"

#include <grpcpp/support/proto_buffer_reader.h>

#include <utility>

#include "common/base/status_macros.h"

namespace flotilla::rpc {

int DynamicService::Add(std::string_view method, Kind kind) {
  const int index = static_cast<int>(names_.size());
  names_.push_back("/" + std::string(method));
  AddMethod(new grpc::internal::RpcServiceMethod(names_.back().c_str(),
                                                 kind == Kind::kUnary
                                                     ? grpc::internal::RpcMethod::NORMAL_RPC
                                                     : grpc::internal::RpcMethod::BIDI_STREAMING,
                                                 /*handler=*/nullptr));
  MarkMethodAsync(index);
  return index;
}

absl::Status ShuttingDown() { return absl::UnavailableError("the server is shutting down"); }

bool LiveCalls::WaitForNone(env::Duration timeout) {
  MutexLock lock(mutex_);
  while (count_.load() != 0) {
    if (!none_.WaitFor(mutex_, timeout) && count_.load() != 0) return false;
  }
  return true;
}

ServerCore::ServerCore(ServerOptions server_options, metrics::Registry* metrics_registry)
    : options(std::move(server_options)),
      registry(metrics_registry),
      open_streams(registry->AddGauge("flotilla_rpc_open_streams", "Open streams",
                                      {{"server", options.name}})),
      refused(registry->AddCounter("flotilla_rpc_refused_total",
                                   "Calls and streams refused because too many were in progress",
                                   {{"server", options.name}})),
      expired(registry->AddCounter("flotilla_rpc_expired_total",
                                   "Calls that arrived after their deadline and were not executed",
                                   {{"server", options.name}})),
      region_errors(registry, options.name),
      slow(options.slow_after) {}

absl::Status ParseRequest(const ServerCore& core, grpc::ByteBuffer& bytes,
                          google::protobuf::Message& request, size_t& extra_bytes) {
  extra_bytes = 0;
  if (bytes.Length() > kAlwaysParsedBytes) [[unlikely]] {
    grpc::ProtoBufferReader reader(&bytes);
    google::protobuf::io::CodedInputStream input(&reader);
    ASSIGN_OR_RETURN(extra_bytes,
                     ParsingCost(input, *request.GetDescriptor(), core.options.max_parsing_bytes));
  }
  using Traits = grpc::SerializationTraits<google::protobuf::MessageLite>;
  // The same message as gRPC's own.
  return Traits::Deserialize(&bytes, &request).ok()
             ? absl::OkStatus()
             : absl::InternalError("Unable to parse request");
}

}  // namespace flotilla::rpc
