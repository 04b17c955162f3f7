#include "common/auth/visible.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "common/base/usage.h"

namespace flotilla::auth {
namespace {

bool Overlaps(const KeySet& keys, const v1::Scope& scope, v1::KeyFormat format) {
  return std::ranges::any_of(KeysOf(scope, format), [&keys](const KeyRange& range) {
    return keys.Hull(range).has_value();
  });
}

}  // namespace

v1::State VisiblePart(const v1::State& all, const Caller& user) {
  v1::State part;
  *part.mutable_head()->mutable_settings() = all.head().settings();
  const KeySet owned = user.rights.has_value() ? user.rights->keys(kOwner) : KeySet();
  const std::set<std::string> groups(user.groups.begin(), user.groups.end());
  std::set<std::string> serials;
  for (const v1::Principal& one : all.principals()) {
    if (one.is_group() ? groups.contains(one.name()) : one.name() == user.name) {
      *part.add_principals() = one;
      for (const v1::Certificate& own : one.certificates()) serials.insert(own.serial());
      for (const v1::Certificate& own : one.tokens()) serials.insert(own.serial());
    } else if (!owned.ranges().empty()) {
      v1::Principal guest;
      guest.set_name(one.name());
      guest.set_is_group(one.is_group());
      guest.set_role(one.role());
      for (const v1::Grant& grant : one.grants()) {
        if (Overlaps(owned, grant.scope(), all.head().key_format())) *guest.add_grants() = grant;
      }
      if (!guest.grants().empty() || guest.role() != v1::ROLE_NONE)
        *part.add_guests() = std::move(guest);
    }
  }
  for (const v1::Certificate& revoked : all.revoked()) {
    if (serials.contains(revoked.serial())) *part.add_revoked() = revoked;
  }
  return part;
}

void KeepVisible(usage::v1::GetUsageResponse& usage, const Caller& caller) {
  if (!caller.sees_only_its_own()) return;
  google::protobuf::RepeatedPtrField<usage::v1::KeyspaceUsage> rows;
  rows.Swap(usage.mutable_keyspaces());
  for (usage::v1::KeyspaceUsage& row : rows) {
    v1::Scope scope;
    scope.set_keyspace(row.name());
    scope.set_keyspace_id(row.size().keyspace_id());
    if (scope.keyspace_id() >= kOtherKeyspaces ||
        !Overlaps(caller.rights->keys(kRead), scope, v1::FORMAT_V2)) {
      continue;
    }
    auto& users = *row.mutable_users();
    users.erase(std::remove_if(users.begin(), users.end(),
                               [&caller](const auto& one) { return one.name() != caller.name; }),
                users.end());
    *usage.add_keyspaces() = std::move(row);
  }
}

}  // namespace flotilla::auth
