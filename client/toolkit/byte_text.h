// Keys and values are any bytes; people and files need text. The forms, for arguments, tables, tsv
// files and JSON:
//
//   escaped   \\ \n \r \t \0 and \xHH stand for bytes; all else stands for itself. Text written
//             here escapes the backslash, control characters and what is not UTF-8. In arguments
//             and tables, but not in files, JSON stands for itself: its backslashes are its own.
//   hex       two digits a byte (--hex).
//   literal   every character stands for itself (--literal).
//   in JSON   "name": the text, when it is UTF-8; else "name_hex".
#ifndef FLOTILLA_CLIENT_TOOLKIT_BYTE_TEXT_H_
#define FLOTILLA_CLIENT_TOOLKIT_BYTE_TEXT_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/toolkit/json.h"
#include "common/base/utf8.h"

namespace flotilla::toolkit {

enum class ByteForm { kEscaped, kHex, kLiteral };

// Converts bytes to and from the text of arguments and tables. FromText reads what ToText wrote;
// InvalidArgument names the wrong part if `text` is not of this form.
std::string ToText(std::string_view bytes, ByteForm form = ByteForm::kEscaped);
absl::StatusOr<std::string> FromText(std::string_view text, ByteForm form = ByteForm::kEscaped);

// Like ToText and FromText, for the fields of tsv files.
std::string ToField(std::string_view bytes, ByteForm form);
absl::StatusOr<std::string> FromField(std::string_view text, ByteForm form);

// Adds `bytes` to a JSON object as `name` or `name`_hex; always the latter when `form` is kHex.
void AddBytes(Json& object, std::string_view name, std::string_view bytes,
              ByteForm form = ByteForm::kEscaped);
// Reads what AddBytes wrote. NotFound when there is neither member, InvalidArgument when it is no
// string.
absl::StatusOr<std::string> TakeBytes(const Json& object, std::string_view name);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_BYTE_TEXT_H_
