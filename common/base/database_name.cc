#include "common/base/database_name.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"

namespace flotilla {

absl::Status CheckDatabaseName(std::string_view name) {
  constexpr size_t kMaxBytes = 64;
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '-' || c == '.';
  };
  if (!name.empty() && name.size() <= kMaxBytes && std::ranges::all_of(name, is_allowed)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "'", absl::CHexEscape(ToAbsl(name.substr(0, 2 * kMaxBytes))),
      "' cannot name a database: use 1 to ", kMaxBytes, " letters, digits, '_', '-' and '.'"));
}

}  // namespace flotilla
