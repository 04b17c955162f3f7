// The names of things, as types. Zero is "none" for each of them.
#ifndef FLOTILLA_COMMON_BASE_IDS_H_
#define FLOTILLA_COMMON_BASE_IDS_H_

#include <spdlog/fmt/fmt.h>

#include <compare>
#include <cstdint>
#include <ostream>
#include <utility>

namespace flotilla {

// An integer that does not mix with others: adding a Term to an Index does not compile.
template <typename Tag, typename Rep = uint64_t>
class StrongInt {
 public:
  using rep = Rep;

  constexpr StrongInt() = default;
  constexpr explicit StrongInt(Rep value) : value_(value) {}

  constexpr Rep value() const { return value_; }
  constexpr auto operator<=>(const StrongInt&) const = default;

  constexpr StrongInt& operator++() {
    ++value_;
    return *this;
  }
  constexpr StrongInt& operator--() {
    --value_;
    return *this;
  }
  constexpr StrongInt& operator+=(Rep delta) {
    value_ += delta;
    return *this;
  }
  constexpr StrongInt& operator-=(Rep delta) {
    value_ -= delta;
    return *this;
  }
  friend constexpr StrongInt operator+(StrongInt a, Rep delta) {
    return StrongInt(a.value_ + delta);
  }
  friend constexpr StrongInt operator-(StrongInt a, Rep delta) {
    return StrongInt(a.value_ - delta);
  }
  // The distance between two values of the same kind.
  friend constexpr Rep operator-(StrongInt a, StrongInt b) { return a.value_ - b.value_; }

  template <typename H>
  friend H AbslHashValue(H state, StrongInt v) {
    return H::combine(std::move(state), v.value_);
  }
  friend std::ostream& operator<<(std::ostream& out, StrongInt v) { return out << +v.value_; }

 private:
  Rep value_ = 0;
};

using Term = StrongInt<struct TermTag>;
using Index = StrongInt<struct IndexTag>;
using RegionId = StrongInt<struct RegionIdTag>;  // A region is a Raft group.
using PeerId = StrongInt<struct PeerIdTag>;      // A replica of a region: a Raft node.
using StoreId = StrongInt<struct StoreIdTag>;    // A process with a data directory; PD members too.
using ClusterId = StrongInt<struct ClusterIdTag>;
using KeyspaceId = StrongInt<struct KeyspaceIdTag, uint32_t>;

}  // namespace flotilla

// Lets a strong integer stand in a log line.
template <typename Tag, typename Rep>
struct fmt::formatter<flotilla::StrongInt<Tag, Rep>> : fmt::formatter<Rep> {
  template <typename Context>
  auto format(flotilla::StrongInt<Tag, Rep> v, Context& context) const {
    return fmt::formatter<Rep>::format(v.value(), context);
  }
};

#endif  // FLOTILLA_COMMON_BASE_IDS_H_
