// Percent-encoding, and the query of a URL.
#ifndef FLOTILLA_COMMON_HTTP_URL_H_
#define FLOTILLA_COMMON_HTTP_URL_H_

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace flotilla::http {

// Names and values, in their order.
using Parameters = std::vector<std::pair<std::string, std::string>>;

// The first value of that name, or null.
const std::string* FindParameter(const Parameters& parameters, std::string_view name);

// InvalidArgument: a % is not followed by two hexadecimal digits.
absl::Status CheckEscapes(std::string_view text);
// A % that CheckEscapes would refuse stands for itself.
std::string PercentDecode(std::string_view text, bool plus_is_space);
// Encodes all but letters, digits, "-._~" and the characters in `kept`.
std::string PercentEncode(std::string_view text, std::string_view kept = "");
// `query` is what follows the question mark. Names and values are decoded, and + is a space.
Parameters ParseQuery(std::string_view query);

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_URL_H_
