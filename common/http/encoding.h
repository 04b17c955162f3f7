// HTTP/1.1 responses as bytes.
#ifndef FLOTILLA_COMMON_HTTP_ENCODING_H_
#define FLOTILLA_COMMON_HTTP_ENCODING_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "common/http/request_reader.h"
#include "common/http/server.h"

namespace flotilla::http {

// `fixed_headers`: further lines, each with its CRLF. A header with a line break is left out, so
// that a value cannot add headers of its own.
std::string EncodeResponse(const Response& response, const Message& request,
                           std::string_view fixed_headers = "");

// A response of unknown length, without its body. For HTTP/1.0 it ends with the connection.
std::string EncodeStreamHead(const Response& response, const Message& request,
                             std::string_view fixed_headers);
// Empty for no bytes.
std::string EncodeStreamPiece(std::string_view bytes, const Message& request);
std::string EncodeStreamEnd(const Message& request);

// As the header Date has it: "Sun, 06 Nov 1994 08:49:37 GMT".
std::string HttpDate(int64_t unix_ms);

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_ENCODING_H_
