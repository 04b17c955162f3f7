// The errors of error_table.inc as constants: servers make their statuses from them, and callers
// ask for them by name, so that rewording a message never changes behaviour. Pure functions.
//
// On the wire a name is the start of the message. A Status has it as a payload.
#ifndef FLOTILLA_COMMON_ERRORS_ERRORS_H_
#define FLOTILLA_COMMON_ERRORS_ERRORS_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace flotilla::errors {

// The type URL of the payload.
inline constexpr char kNameMark[] = "flotilla/error";

// The name of the table that a server's `message` begins with. Empty: it begins with none.
std::string_view NameIn(std::string_view message);
// Gives `status` that name, unless it is empty.
absl::Status Named(std::string_view name, absl::Status status);
// A server's `message` after `preface`, with its name. It is FailedPrecondition, unless a grant
// or a quota is the reason.
absl::Status Refusal(std::string_view preface, std::string_view message);
// Another message, with the code and the payloads by which callers recognize the error.
absl::Status Reworded(const absl::Status& status, std::string_view message);

struct Error {
  // The name, a colon, and `parts` as absl::StrCat joins them.
  std::string Text(const auto&... parts) const { return absl::StrCat(name, ": ", parts...); }
  absl::Status Status(const auto&... parts) const { return Named(name, {code, Text(parts...)}); }

  const char* name;
  absl::StatusCode code;
};

struct Phrase {
  const char* words;
};

bool Is(const absl::Status& status, const Error& error);
// These two take a message as it is in a response.
inline bool Is(std::string_view message, const Error& error) {
  return NameIn(message) == error.name;
}
bool Mentions(std::string_view message, const Phrase& phrase);

#define FLOTILLA_ERROR(constant, name, code, ...) \
  inline constexpr Error constant{name, absl::StatusCode::code};
#define FLOTILLA_REGION_ERROR FLOTILLA_ERROR
#define FLOTILLA_PHRASE(constant, words, meaning) inline constexpr Phrase constant{words};
#include "common/errors/error_table.inc"

}  // namespace flotilla::errors

#endif  // FLOTILLA_COMMON_ERRORS_ERRORS_H_
