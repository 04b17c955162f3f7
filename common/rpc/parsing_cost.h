// Estimates the memory that a message would take when parsed, before it is parsed. An empty element
// of a list has two bytes on the wire, and can become an object of hundreds.
#ifndef FLOTILLA_COMMON_RPC_PARSING_COST_H_
#define FLOTILLA_COMMON_RPC_PARSING_COST_H_

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>

#include <cstddef>
#include <string_view>

#include "absl/status/statusor.h"

namespace flotilla::rpc {

// A message up to this size costs a few MiB at worst, and is not worth the estimate.
inline constexpr size_t kAlwaysParsedBytes = 16 << 10;
// No server's limit is lower.
inline constexpr size_t kMinParsingBytes = 64 << 20;

// Returns the bytes that the parsed message takes beyond those on the wire, or ResourceExhausted as
// soon as they exceed `max_bytes`. Malformed input only ends the count: the parser reports it.
absl::StatusOr<size_t> ParsingCost(google::protobuf::io::CodedInputStream& input,
                                   const google::protobuf::Descriptor& type, size_t max_bytes);
// The same, but 0 up to kAlwaysParsedBytes.
absl::StatusOr<size_t> ParsingCost(std::string_view message,
                                   const google::protobuf::Descriptor& type, size_t max_bytes);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_PARSING_COST_H_
