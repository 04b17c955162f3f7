#include "common/auth/rights.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/coding.h"
#include "common/base/database_name.h"

namespace flotilla::auth {
namespace {

// The first key that does not begin with `prefix`; empty if there is none.
std::string EndOfPrefix(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

// Clients write the end of a keyspace with all four bytes, also where the last ones are zero.
KeyRange RangeInKeyspace(char mode, uint32_t id, const std::string& prefix) {
  const std::string keyspace{mode, static_cast<char>(id >> 16), static_cast<char>(id >> 8),
                             static_cast<char>(id)};
  std::string end = EndOfPrefix(keyspace + prefix);
  if (end.size() < keyspace.size()) end.resize(keyspace.size());
  return {keyspace + prefix, std::move(end)};
}

}  // namespace

KeySet::KeySet(std::vector<KeyRange> ranges) {
  std::ranges::sort(ranges, {}, &KeyRange::start);
  for (KeyRange& range : ranges) {
    if (range.IsEmpty()) continue;
    if (ranges_.empty() || (!ranges_.back().end.empty() && ranges_.back().end < range.start)) {
      ranges_.push_back(std::move(range));
    } else if (!ranges_.back().ContainsRange(range)) {
      ranges_.back().end = std::move(range.end);
    }
  }
}

size_t KeySet::IndexOf(std::string_view key) const {
  const auto ends_before = [key](const KeyRange& one) {
    return !one.end.empty() && one.end <= key;
  };
  return static_cast<size_t>(std::ranges::partition_point(ranges_, ends_before) - ranges_.begin());
}

const KeyRange* KeySet::Find(std::string_view key) const {
  const size_t index = IndexOf(key);
  return index < ranges_.size() && ranges_[index].start <= key ? &ranges_[index] : nullptr;
}

bool KeySet::Touches(std::string_view key) const {
  const size_t index = IndexOf(key);
  return Contains(key) || (index > 0 && ranges_[index - 1].end == key);
}

bool KeySet::Covers(std::string_view start, std::string_view end) const {
  if (!end.empty() && start >= end) return Touches(start) && Touches(end);
  const KeyRange* const range = Find(start);
  return range != nullptr && (range->end.empty() || (!end.empty() && end <= range->end));
}

std::optional<KeyRange> KeySet::Hull(const KeyRange& range) const {
  const auto first = ranges_.begin() + static_cast<ptrdiff_t>(IndexOf(range.start));
  const auto behind = std::partition_point(first, ranges_.end(), [&range](const KeyRange& one) {
    return range.end.empty() || one.start < range.end;
  });
  if (first == behind) return std::nullopt;
  return Intersection({first->start, std::prev(behind)->end}, range);
}

Rights::Rights(std::span<const v1::Grant* const> grants, v1::KeyFormat format, Role role) {
  for (const Right right : {kRead, kWrite, kOwner}) {
    std::vector<KeyRange> ranges;
    if ((right == kRead && role >= Role::kRead) || (right == kWrite && role >= Role::kWrite)) {
      ranges.emplace_back();
    }
    for (const v1::Grant* const grant : grants) {
      if (grant->right() < right) continue;
      for (KeyRange& range : KeysOf(grant->scope(), format)) ranges.push_back(std::move(range));
    }
    const auto index = static_cast<size_t>(right - kRead);
    keys_[index] = KeySet(ranges);
    // The encoding keeps the order of keys.
    for (KeyRange& range : ranges) {
      for (std::string* const bound : {&range.start, &range.end}) {
        if (format != v1::FORMAT_V1 && !bound->empty()) *bound = EncodeMemcomparable(*bound);
      }
    }
    boundaries_[index] = KeySet(std::move(ranges));
  }
}

std::vector<KeyRange> KeysOf(const v1::Scope& scope, v1::KeyFormat format) {
  const std::string prefix =
      scope.has_database() ? PrefixOfDatabase(scope.database()) : scope.prefix();
  if (!scope.keyspace().empty()) {
    std::vector<KeyRange> ranges = {RangeInKeyspace('x', scope.keyspace_id(), prefix)};
    if (!scope.has_database()) ranges.push_back(RangeInKeyspace('r', scope.keyspace_id(), prefix));
    return ranges;
  }
  const KeyRange plain{prefix, EndOfPrefix(prefix)};
  if (format != v1::FORMAT_V2) return {plain};
  // The keys that begin with r or x are those of keyspaces.
  std::vector<KeyRange> ranges = {{"", "r"}, {"s", "x"}, {"y", ""}};
  for (KeyRange& range : ranges) range = Intersection(range, plain);
  std::erase_if(ranges, [](const KeyRange& range) { return range.IsEmpty(); });
  return ranges;
}

bool IsSameScope(const v1::Scope& a, const v1::Scope& b) {
  return a.keyspace() == b.keyspace() && a.prefix() == b.prefix() && a.database() == b.database();
}

std::string_view NameOf(Right right) {
  if (right == kOwner) return "owner";
  if (right == kWrite) return "write";
  return right == kRead ? "read" : "";
}

std::string NameOf(v1::Settings::Mode mode) {
  return absl::AsciiStrToLower(v1::Settings::Mode_Name(mode));
}

std::string TextOf(const v1::Scope& scope) {
  std::string whole =
      scope.keyspace().empty() ? "the keys of API V1" : absl::StrCat("keyspace ", scope.keyspace());
  if (scope.has_database()) return absl::StrCat("database ", scope.database(), " of ", whole);
  if (scope.prefix().empty()) return whole;
  return absl::StrCat("prefix \"", absl::CHexEscape(scope.prefix()), "\" of ", whole);
}

}  // namespace flotilla::auth
