// UnparsedCommand (batch_stream.h) reads Protobuf's wire format.
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "store/service/batch_stream.h"

namespace flotilla::store {

using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;

UnparsedCommand::UnparsedCommand(std::string_view request) {
  CodedInputStream input(reinterpret_cast<const uint8_t*>(request.data()),
                         static_cast<int>(request.size()));
  uint32_t size = 0;
  const uint32_t tag = input.ReadTag();
  if (WireFormatLite::GetTagWireType(tag) != WireFormatLite::WIRETYPE_LENGTH_DELIMITED ||
      !input.ReadVarint32(&size))
    return;
  request.remove_prefix(static_cast<size_t>(input.CurrentPosition()));
  if (size > request.size()) return;
  field = WireFormatLite::GetTagFieldNumber(tag);
  body = request.substr(0, size);
  is_alone = size == request.size();
}

uint64_t UnparsedCommand::MaxExecutionMs() const {
  // The context is the first field of every command.
  const UnparsedCommand context(body);
  if (context.field != kvrpcpb::RawPutRequest::kContextFieldNumber) return 0;
  CodedInputStream input(reinterpret_cast<const uint8_t*>(context.body.data()),
                         static_cast<int>(context.body.size()));
  while (const uint32_t tag = input.ReadTag()) {
    uint64_t value = 0;
    if (WireFormatLite::GetTagFieldNumber(tag) ==
        kvrpcpb::Context::kMaxExecutionDurationMsFieldNumber) {
      return input.ReadVarint64(&value) ? value : 0;
    }
    if (!WireFormatLite::SkipField(&input, tag)) return 0;
  }
  return 0;
}

}  // namespace flotilla::store
