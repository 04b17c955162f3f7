// A release of Flotilla, such as 0.6.0: what servers report of themselves and are compared by.
// The cluster version is the release whose log entries, messages and formats are in use.
#ifndef FLOTILLA_COMMON_BASE_RELEASE_H_
#define FLOTILLA_COMMON_BASE_RELEASE_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace flotilla {

class Release {
 public:
  constexpr Release(uint16_t major, uint16_t minor, uint16_t patch)
      : number_((uint64_t{major} << 32) | (uint64_t{minor} << 16) | patch) {}

  // Nothing if it is not of the form 1.2.3.
  static std::optional<Release> Parse(std::string_view text);
  std::string ToString() const;

  // The first release of its line: 0.6.0 of 0.6.3. Patch releases share log entries and formats.
  constexpr Release Line() const { return Release(number_ & ~uint64_t{0xffff}); }

  constexpr auto operator<=>(const Release&) const = default;

 private:
  constexpr explicit Release(uint64_t number) : number_(number) {}

  // One number, so that an atomic release needs no lock.
  uint64_t number_;
};

// The floor: no server or client runs in a cluster with a lower version. common/upgrade/upgrade.h
// says how such a cluster is upgraded, and how to raise the floor.
inline constexpr Release kOldestClusterVersion{0, 5, 0};
// The version that this program raises a cluster to. Until then it may run beside servers of the
// floor's release, so whatever they cannot apply or read must wait for this version.
inline constexpr Release kNewestClusterVersion{0, 6, 0};

// Whether `version`, as a server reports it, is at least the floor. Empty text is not.
bool IsSupported(std::string_view version);
// FailedPrecondition with the remedy unless it is. `what` is like "the cluster has version".
absl::Status CheckFloor(std::string_view what, std::string_view version);
// The remedy for a cluster below the floor.
std::string FullStopRemedy();

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_RELEASE_H_
