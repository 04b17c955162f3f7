#include "common/base/release.h"

#include <array>
#include <charconv>

#include "absl/strings/str_cat.h"

namespace flotilla {

std::optional<Release> Release::Parse(std::string_view text) {
  if (text.empty()) return kRelease0_1;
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

absl::Status Release::Check(const Feature& feature) const {
  return Has(feature) ? absl::OkStatus() : feature.Refusal();
}

absl::Status Feature::Refusal() const {
  return absl::FailedPreconditionError(
      absl::StrCat("cluster version ", release.ToString(), " is required for ", description,
                   ": upgrade all PD members and stores first (`flotilla status` shows what holds "
                   "the version back)"));
}

}  // namespace flotilla
