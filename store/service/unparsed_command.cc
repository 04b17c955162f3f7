// What batch_commands.h can tell of a request without parsing it.
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <utility>

#include "common/rpc/store_commands.h"
#include "store/service/batch_commands.h"

namespace flotilla::store {

using Request = tikvpb::BatchCommandsRequest::Request;
using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;

namespace {

CodedInputStream Read(std::string_view request) {
  return CodedInputStream(reinterpret_cast<const uint8_t*>(request.data()),
                          static_cast<int>(request.size()));
}

// Enters the message that comes next, and returns its field number; 0 when something else comes.
int Enter(CodedInputStream& input) {
  uint32_t size = 0;
  const uint32_t tag = input.ReadTag();
  if (WireFormatLite::GetTagWireType(tag) != WireFormatLite::WIRETYPE_LENGTH_DELIMITED ||
      !input.ReadVarint32(&size)) {
    return 0;
  }
  input.PushLimit(static_cast<int>(size));
  return WireFormatLite::GetTagFieldNumber(tag);
}

// Anything unknown counts as kControl.
std::pair<BatchCommand, rpc::CommandCost> CommandIn(std::string_view request) {
  CodedInputStream input = Read(request);
  switch (Enter(input)) {
#define FLOTILLA_COMMAND(COST, NAME, MESSAGE, FIELD) \
  case Request::k##MESSAGE:                          \
    return {Request::k##MESSAGE, rpc::CommandCost::COST};
    FLOTILLA_STREAM_COMMANDS(FLOTILLA_COMMAND)
#undef FLOTILLA_COMMAND
    case Request::kCoprocessor:
      return {Request::kCoprocessor, rpc::CommandCost::kScan};
    default:
      return {Request::CMD_NOT_SET, rpc::CommandCost::kControl};
  }
}

}  // namespace

uint64_t MaxExecutionMsIn(std::string_view request) {
  // The context is the first field of every command.
  constexpr int kContext = kvrpcpb::RawPutRequest::kContextFieldNumber;
  constexpr int kField = kvrpcpb::Context::kMaxExecutionDurationMsFieldNumber;
  CodedInputStream input = Read(request);
  if (Enter(input) == 0 || Enter(input) != kContext) return 0;
  while (const uint32_t tag = input.ReadTag()) {
    uint64_t value = 0;
    if (WireFormatLite::GetTagFieldNumber(tag) == kField) {
      return input.ReadVarint64(&value) ? value : 0;
    }
    if (!WireFormatLite::SkipField(&input, tag)) return 0;
  }
  return 0;
}

BatchCommand WriteIn(std::string_view request) {
  const auto [command, cost] = CommandIn(request);
  return rpc::IsWrite(cost) ? command : Request::CMD_NOT_SET;
}

BatchCommand RefusableIn(std::string_view request) {
  const auto [command, cost] = CommandIn(request);
  return cost != rpc::CommandCost::kControl ? command : Request::CMD_NOT_SET;
}

}  // namespace flotilla::store
