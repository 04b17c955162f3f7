#include "common/rpc/batch_command.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "tikv/kvrpcpb.pb.h"

namespace flotilla::rpc {
namespace {

using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;
using google::protobuf::io::CodedOutputStream;

uint64_t NumberInContext(std::string_view request, int field) {
  // The context is the first field of every request.
  const UnparsedCommand context(request);
  if (context.field != kvrpcpb::RawPutRequest::kContextFieldNumber) return 0;
  CodedInputStream input(reinterpret_cast<const uint8_t*>(context.body.data()),
                         static_cast<int>(context.body.size()));
  while (const uint32_t tag = input.ReadTag()) {
    uint64_t value = 0;
    if (WireFormatLite::GetTagFieldNumber(tag) == field)
      return input.ReadVarint64(&value) ? value : 0;
    if (!WireFormatLite::SkipField(&input, tag)) return 0;
  }
  return 0;
}

}  // namespace

UnparsedCommand::UnparsedCommand(std::string_view command) {
  CodedInputStream input(reinterpret_cast<const uint8_t*>(command.data()),
                         static_cast<int>(command.size()));
  uint32_t size = 0;
  const uint32_t tag = input.ReadTag();
  if (WireFormatLite::GetTagWireType(tag) != WireFormatLite::WIRETYPE_LENGTH_DELIMITED ||
      !input.ReadVarint32(&size))
    return;
  command.remove_prefix(static_cast<size_t>(input.CurrentPosition()));
  if (size > command.size()) return;
  field = WireFormatLite::GetTagFieldNumber(tag);
  body = command.substr(0, size);
  is_alone = size == command.size();
}

uint64_t UnparsedCommand::RegionId() const {
  return NumberInContext(body, kvrpcpb::Context::kRegionIdFieldNumber);
}

uint64_t UnparsedCommand::MaxExecutionMs() const {
  return NumberInContext(body, kvrpcpb::Context::kMaxExecutionDurationMsFieldNumber);
}

void FrameWriter::Add(int field, const google::protobuf::Message& body,
                      google::protobuf::RepeatedPtrField<std::string>& commands) {
  const auto size = static_cast<uint32_t>(body.GetCachedSize());
  const uint32_t tag = WireFormatLite::MakeTag(field, WireFormatLite::WIRETYPE_LENGTH_DELIMITED);
  const size_t head = field == kWhole ? 0
                                      : CodedOutputStream::VarintSize32(tag) +
                                            CodedOutputStream::VarintSize32(size);
  std::string& command = *commands.Add();
  kept_bytes_ -= command.capacity();
  command.resize(head + size);
  kept_bytes_ += command.capacity();
  auto* next = reinterpret_cast<uint8_t*>(command.data());
  if (field != kWhole) {
    next = CodedOutputStream::WriteVarint32ToArray(tag, next);
    next = CodedOutputStream::WriteVarint32ToArray(size, next);
  }
  body.SerializeWithCachedSizesToArray(next);
}

}  // namespace flotilla::rpc
