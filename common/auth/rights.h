// The keys that grants cover, as sets of ranges. Pure; nothing changes once it was made.
#ifndef FLOTILLA_COMMON_AUTH_RIGHTS_H_
#define FLOTILLA_COMMON_AUTH_RIGHTS_H_

#include <array>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/role.h"
#include "common/base/key_range.h"
#include "flotilla/auth.pb.h"

namespace flotilla::auth {

using v1::Right;
inline constexpr Right kRead = v1::RIGHT_READ;
inline constexpr Right kWrite = v1::RIGHT_WRITE;
inline constexpr Right kOwner = v1::RIGHT_OWNER;

class KeySet {
 public:
  KeySet() = default;
  explicit KeySet(std::vector<KeyRange> ranges);

  bool Contains(std::string_view key) const { return Find(key) != nullptr; }
  // An empty `end` is the end of all keys. A range without keys is covered if both its bounds lie
  // in the set, or at its edge.
  bool Covers(std::string_view start, std::string_view end) const;
  // From the first to the last key that `range` shares with the set; nothing if there is none.
  std::optional<KeyRange> Hull(const KeyRange& range) const;
  // The index of the first range that ends after `key`, or the number of ranges.
  size_t IndexOf(std::string_view key) const;

  // Ascending, and none touches another.
  const std::vector<KeyRange>& ranges() const { return ranges_; }

 private:
  const KeyRange* Find(std::string_view key) const;
  bool Touches(std::string_view key) const;

  std::vector<KeyRange> ranges_;
};

class Rights {
 public:
  Rights(std::span<const v1::Grant* const> grants, v1::KeyFormat format, Role role = Role::kNone);

  // As requests have them.
  const KeySet& keys(Right right) const { return keys_[static_cast<size_t>(right - kRead)]; }
  // As the boundaries of regions and the engine have them.
  const KeySet& boundaries(Right right) const {
    return boundaries_[static_cast<size_t>(right - kRead)];
  }

 private:
  std::array<KeySet, 3> keys_;
  std::array<KeySet, 3> boundaries_;
};

// In the form of requests.
std::vector<KeyRange> KeysOf(const v1::Scope& scope, v1::KeyFormat format);
bool IsSameScope(const v1::Scope& a, const v1::Scope& b);

inline Role RoleOf(const v1::Principal& principal) { return RoleOfNumber(principal.role()); }

// "read".
std::string_view NameOf(Right right);
// "open", "log" or "enforce".
std::string NameOf(v1::Settings::Mode mode);
// "database reports of keyspace orders".
std::string TextOf(const v1::Scope& scope);

}  // namespace flotilla::auth

#endif  // FLOTILLA_COMMON_AUTH_RIGHTS_H_
