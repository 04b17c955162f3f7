// A release of Flotilla, such as 0.2.0: what servers report of themselves and are compared by.
#ifndef FLOTILLA_COMMON_BASE_RELEASE_H_
#define FLOTILLA_COMMON_BASE_RELEASE_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace flotilla {

class Release {
 public:
  constexpr Release(uint16_t major, uint16_t minor, uint16_t patch)
      : number_((uint64_t{major} << 32) | (uint64_t{minor} << 16) | patch) {}

  // Empty is 0.1.0, which does not report its release. Nothing when it is not of the form 1.2.3.
  static std::optional<Release> Parse(std::string_view text);
  std::string ToString() const;

  // The first release of its line: 0.2.0 of 0.2.3. Patch releases share log entries and formats.
  constexpr Release Line() const { return Release(number_ & ~uint64_t{0xffff}); }

  constexpr auto operator<=>(const Release&) const = default;

 private:
  constexpr explicit Release(uint64_t number) : number_(number) {}

  // One number, so that an atomic release needs no lock.
  uint64_t number_;
};

// Releases that brought new log entries or formats.
inline constexpr Release kRelease0_1{0, 1, 0};
inline constexpr Release kRelease0_2{0, 2, 0};
inline constexpr Release kRelease0_3{0, 3, 0};

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_RELEASE_H_
