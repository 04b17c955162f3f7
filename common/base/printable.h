// Keeps names on their line in logs and in output for people, and in their word in commands.
//
// Pure functions.
#ifndef FLOTILLA_COMMON_BASE_PRINTABLE_H_
#define FLOTILLA_COMMON_BASE_PRINTABLE_H_

#include <spdlog/fmt/fmt.h>

#include <string>
#include <string_view>
#include <utility>

namespace flotilla {

// Whether one character in UTF-8 is a control character, a line separator or an override of
// direction.
bool IsControlCharacter(std::string_view character);

// Escapes such characters, and bytes that are not UTF-8, as \n, \r, \t or \xHH. Backslashes stay,
// so a second call changes nothing.
std::string Printable(std::string_view text);

// Like Printable, for a message that may have several lines. It indents all but the first, so that
// none can pass for a message of its own.
std::string PrintableMessage(std::string_view text);

// Like Printable, but it keeps line breaks and tabs.
std::string PrintableLines(std::string_view text);

// Exactly one printable line, with its line break, whatever the arguments hold.
template <typename... Arguments>
std::string FormatLine(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
  return Printable(fmt::format(format, std::forward<Arguments>(arguments)...)) + '\n';
}

// Printable text that a shell reads as the one word `text`.
std::string ShellWord(std::string_view text);

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_PRINTABLE_H_
