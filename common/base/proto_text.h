// Messages as text. Since Protobuf 30, DebugString begins with a marker that differs between
// processes, so it is unfit for errors, logs and the audit log.
#ifndef FLOTILLA_COMMON_BASE_PROTO_TEXT_H_
#define FLOTILLA_COMMON_BASE_PROTO_TEXT_H_

#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include <string>

namespace flotilla {

// In Protobuf's text format, such as `id: 7 peer { store_id: 1 }`.
inline std::string OneLineText(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  if (!printer.PrintToString(message, &text)) return "(not printable)";
  if (text.ends_with(' ')) text.pop_back();
  return text;
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_PROTO_TEXT_H_
