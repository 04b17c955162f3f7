#include "common/base/release.h"

#include <array>
#include <charconv>

#include "absl/strings/str_cat.h"

namespace flotilla {

std::optional<Release> Release::Parse(std::string_view text) {
  std::array<uint16_t, 3> parts{};
  const char* at = text.data();
  const char* const end = at + text.size();
  for (size_t i = 0; i < parts.size(); ++i) {
    if (i > 0 && (at == end || *at++ != '.')) return std::nullopt;
    const auto [rest, error] = std::from_chars(at, end, parts[i]);
    if (error != std::errc()) return std::nullopt;
    at = rest;
  }
  if (at != end) return std::nullopt;
  return Release(parts[0], parts[1], parts[2]);
}

std::string Release::ToString() const {
  return absl::StrCat(number_ >> 32, ".", (number_ >> 16) & 0xffff, ".", number_ & 0xffff);
}

bool IsSupported(std::string_view version) {
  return Release::Parse(version) >= kOldestClusterVersion;
}

absl::Status CheckFloor(std::string_view what, std::string_view version) {
  if (IsSupported(version)) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      std::string(what), " ", version.empty() ? "(not reported)" : std::string(version),
      ", but this program needs ", kOldestClusterVersion.ToString(),
      " or later: ", FullStopRemedy()));
}

std::string FullStopRemedy() {
  return absl::StrCat("stop all servers, and then start them with release ",
                      kNewestClusterVersion.ToString(), ", which migrates the data once");
}

}  // namespace flotilla
