// Finds numbers in JSON that JavaScript and jq would round.
#ifndef FLOTILLA_TESTS_SUPPORT_LARGE_NUMBERS_H_
#define FLOTILLA_TESTS_SUPPORT_LARGE_NUMBERS_H_

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

namespace flotilla::test {

// Fakes have small timestamps and ids, so these members count by their names.
inline bool CanBeLarge(std::string_view name) {
  return name.ends_with("_ts") || name.ends_with("safe_point") || name == "cluster_id" ||
         name == "member_id" || name == "transaction";
}

// The members of the JSON `text` that are, or can be, above 2^53 and lack their NAME_str. In an
// object keyed by ids, the string has the same name in a second object.
inline std::vector<std::string> NumbersWithoutStrings(std::string_view text) {
  std::vector<std::string> found;
  std::string name;
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') {
      const size_t start = at + 1;
      for (++at; at < text.size() && text[at] != '"';) at += text[at] == '\\' ? 2 : 1;
      name = text.substr(start, at - start);
      continue;
    }
    if (text[at] < '0' || text[at] > '9') continue;
    const size_t end = std::min(text.find_first_not_of("0123456789.eE+-", at), text.size());
    const std::string digits(text.substr(at, end - at));
    at = end - 1;
    if (digits.find_first_not_of("0123456789") != std::string::npos) continue;
    const bool is_large = std::strtoull(digits.c_str(), nullptr, 10) > uint64_t{1} << 53;
    if (!is_large && !CanBeLarge(name)) continue;
    const bool is_id = name.find_first_not_of("0123456789") == std::string::npos;
    std::string wanted = '"' + name;
    wanted.append(is_id ? "" : "_str").append("\":\"").append(digits).append("\"");
    if (text.find(wanted) == std::string_view::npos) found.push_back(name);
  }
  return found;
}

}  // namespace flotilla::test

#endif  // FLOTILLA_TESTS_SUPPORT_LARGE_NUMBERS_H_
