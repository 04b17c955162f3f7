#include "common/auth/state_changes.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/auth/directory.h"
#include "common/base/bytes.h"

namespace flotilla::auth {
namespace {

bool HasExpiredAt(int64_t now, const v1::Certificate& one) {
  return one.expires_at() != 0 && one.expires_at() < now;
}

class ChangeList {
 public:
  v1::RightsChange& Add(std::string text, const std::string& principal = "") {
    changes.push_back({std::move(text), {}});
    changes.back().change.set_name(principal);
    return changes.back().change;
  }

  void AddPrincipal(const v1::Principal& wanted, const v1::Principal* present) {
    const std::string& name = wanted.name();
    const std::string subject = absl::StrCat(wanted.is_group() ? "group " : "user ", name);
    // If one of the other kind has the name, PD says so.
    if (present == nullptr || present->is_group() != wanted.is_group()) {
      const bool returns = !wanted.is_group() && deleted.contains(name);
      Add(returns ? subject + ", which had been deleted" : subject, name)
          .mutable_create()
          ->set_is_group(wanted.is_group());
      present = &v1::Principal::default_instance();
    }
    if (RoleOf(wanted) > RoleOf(*present)) {
      Add(absl::StrCat("role ", ToAbsl(NameOf(RoleOf(wanted))), " of ", subject), name)
          .set_role(wanted.role());
    }
    for (const std::string& group : wanted.groups()) {
      if (std::ranges::count(present->groups(), group) > 0) continue;
      Add(absl::StrCat(subject, " in group ", group), name).set_join_group(group);
    }
    for (const v1::Grant& grant : wanted.grants()) {
      const auto is_same = [&grant](const v1::Grant& one) {
        return IsSameScope(one.scope(), grant.scope()) && one.right() == grant.right();
      };
      if (std::ranges::any_of(present->grants(), is_same)) continue;
      *Add(absl::StrCat("right ", ToAbsl(NameOf(grant.right())), " of ", name, " on ",
                        TextOf(grant.scope())),
           name)
           .mutable_grant() = grant;
    }
    const auto lacks = [this](const auto& own, const v1::Certificate& one) {
      return !revoked.contains(one.serial()) &&
             std::ranges::count(own, one.serial(), &v1::Certificate::serial) == 0;
    };
    for (const v1::Certificate& one : wanted.certificates()) {
      if (!lacks(present->certificates(), one)) continue;
      *Add("a certificate of " + subject, name).mutable_add_certificate() = one;
    }
    for (const v1::Certificate& one : wanted.tokens()) {
      if (lacks(present->tokens(), one))
        *Add("a token of " + subject, name).mutable_add_token() = one;
    }
  }

  // Takes from `present` what `wanted`, which has the same name and kind, lacks.
  void TrimPrincipal(const v1::Principal& wanted, const v1::Principal& present) {
    const std::string& name = present.name();
    if (!present.is_mirrored()) Mark(name);
    if (RoleOf(wanted) < RoleOf(present))
      Add("the lower role of " + name, name).set_role(wanted.role());
    for (const std::string& group : present.groups()) {
      if (std::ranges::count(wanted.groups(), group) > 0) continue;
      Add(absl::StrCat("the removal of ", name, " from group ", group), name)
          .set_leave_group(group);
    }
    for (const v1::Grant& grant : present.grants()) {
      const auto kept = std::ranges::find_if(wanted.grants(), [&grant](const v1::Grant& one) {
        return IsSameScope(one.scope(), grant.scope());
      });
      if (kept != wanted.grants().end() && kept->right() >= grant.right()) continue;
      v1::Grant& lower =
          *Add(absl::StrCat("the lower right of ", name, " on ", TextOf(grant.scope())), name)
               .mutable_grant() = grant;
      lower.set_right(kept == wanted.grants().end() ? v1::RIGHT_NONE : kept->right());
    }
  }

  void Mark(const std::string& name) { Add("the origin of " + name, name).set_mark_mirrored(true); }

  std::set<std::string> revoked;
  std::set<std::string> deleted;
  std::vector<NamedChange> changes;
};

template <typename Field, typename Predicate>
void DropFrom(Field* field, Predicate predicate) {
  field->erase(std::remove_if(field->begin(), field->end(), predicate), field->end());
}

// PD drops expired credentials whenever it adds one, so a copy with them would never be complete.
void DropExpired(v1::State& state, int64_t now) {
  // PD keeps them for a day, in case clocks differ.
  constexpr int64_t kMarginSeconds = 43'200;
  DropFrom(state.mutable_revoked(), std::bind_front(HasExpiredAt, now - kMarginSeconds));
  for (v1::Principal& one : *state.mutable_principals()) {
    DropFrom(one.mutable_certificates(), std::bind_front(HasExpiredAt, now));
    DropFrom(one.mutable_tokens(), std::bind_front(HasExpiredAt, now));
  }
}

// It also drops the deleted principals from `standby`.
void TrimPrincipals(const v1::State& source, v1::State& standby, ChangeList& list) {
  std::map<std::string, const v1::Principal*> wanted;
  for (const v1::Principal& one : source.principals()) wanted[one.name()] = &one;
  const std::set<std::string> deleted(source.head().deleted_users().begin(),
                                      source.head().deleted_users().end());
  const auto must_go = [&](const v1::Principal& one) {
    if (const v1::Principal* same = wanted[one.name()]) return same->is_group() != one.is_group();
    // On the way back after a failover, the users of the old source have no mark.
    return one.is_mirrored() || (!one.is_group() && deleted.contains(one.name()));
  };
  for (const v1::Principal& one : standby.principals()) {
    if (wanted[one.name()] != nullptr && !must_go(one))
      list.TrimPrincipal(*wanted[one.name()], one);
  }
  for (const v1::Principal& one : standby.principals()) {
    if (!must_go(one)) continue;
    list.Add("the deletion of " + one.name(), one.name())
        .mutable_remove()
        ->set_is_group(one.is_group());
    if (!one.is_group()) standby.mutable_head()->add_deleted_users(one.name());
  }
  DropFrom(standby.mutable_principals(), must_go);
}

// It also drops the issuers that differ from `standby`, so that they are set again.
void TrimIssuers(const v1::Head& source, v1::Head& standby, ChangeList& list) {
  DropFrom(standby.mutable_issuers(), [&](const v1::Issuer& present) {
    const auto found = std::ranges::find(source.issuers(), present.name(), &v1::Issuer::name);
    if (found == source.issuers().end()) {
      if (present.is_mirrored())
        list.Add("the deletion of issuer " + present.name())
            .mutable_issuer()
            ->set_name(present.name());
      return false;
    }
    v1::Issuer wanted = *found;
    wanted.set_is_mirrored(true);
    // The standby fetches such keys itself.
    if (wanted.has_source()) wanted.set_keys(present.keys());
    return wanted.SerializeAsString() != present.SerializeAsString();
  });
}

}  // namespace

std::vector<NamedChange> ChangesToAdd(const v1::State& wanted, const v1::State& present) {
  ChangeList list;
  for (const v1::Certificate& one : present.revoked()) list.revoked.insert(one.serial());
  for (const v1::Certificate& one : wanted.revoked()) {
    if (!list.revoked.insert(one.serial()).second) continue;
    *list.Add("the revocation of " + one.serial()).mutable_revoke_certificate() = one;
  }
  std::map<std::string, const v1::Principal*> known;
  for (const v1::Principal& one : present.principals()) known[one.name()] = &one;
  list.deleted.insert(present.head().deleted_users().begin(), present.head().deleted_users().end());
  for (const std::string& name : wanted.head().deleted_users()) {
    if (list.deleted.contains(name) || (known[name] != nullptr && !known[name]->is_group()))
      continue;
    list.Add("the deletion of user " + name, name).set_add_deleted_user(true);
  }
  for (const bool of_groups : {true, false}) {
    for (const v1::Principal& one : wanted.principals()) {
      if (one.is_group() == of_groups) list.AddPrincipal(one, known[one.name()]);
    }
  }
  // The cluster's own keys of an issuer are newer.
  for (const v1::Issuer& issuer : wanted.head().issuers()) {
    if (std::ranges::count(present.head().issuers(), issuer.name(), &v1::Issuer::name) > 0)
      continue;
    *list.Add("issuer " + issuer.name()).mutable_issuer() = issuer;
  }
  const v1::Settings& settings = wanted.head().settings();
  const v1::Settings now = SettingsOf(present.head());
  if (settings.has_barrier_life_seconds() &&
      settings.barrier_life_seconds() != now.barrier_life_seconds()) {
    list.Add("the life of barriers")
        .mutable_settings()
        ->set_barrier_life_seconds(settings.barrier_life_seconds());
  }
  if (settings.mode() > now.mode()) {
    list.Add("access mode " + NameOf(settings.mode()))
        .mutable_settings()
        ->set_mode(settings.mode());
  }
  return std::move(list.changes);
}

std::vector<NamedChange> ChangesToFollow(v1::State source, v1::State standby, int64_t now) {
  DropExpired(source, now);
  ChangeList list;
  const v1::Settings& settings = source.head().settings();
  const auto set_mode = [&] {
    list.Add("access mode " + NameOf(settings.mode()))
        .mutable_settings()
        ->set_mode(settings.mode());
    standby.mutable_head()->mutable_settings()->set_mode(settings.mode());
  };
  if (settings.mode() > standby.head().settings().mode()) set_mode();
  TrimPrincipals(source, standby, list);
  TrimIssuers(source.head(), *standby.mutable_head(), list);
  for (const NamedChange& one : ChangesToAdd(source, standby)) {
    list.changes.push_back(one);
    if (one.change.has_create()) list.Mark(one.change.name());
  }
  // The source's default does not override a mode that was chosen for the standby.
  if (settings.has_mode() && settings.mode() < standby.head().settings().mode()) set_mode();
  return std::move(list.changes);
}

std::vector<std::string> MissingRestrictions(const v1::State& before, const v1::State& present,
                                             int64_t now) {
  std::vector<std::string> missing;
  // Unless grants are enforced, only a user of its name limits a certificate with the role
  // `client`.
  std::set<std::string> names(before.head().deleted_users().begin(),
                              before.head().deleted_users().end());
  for (const v1::Principal& one : before.principals()) {
    if (!one.is_group()) names.insert(one.name());
  }
  for (const v1::Principal& one : present.principals()) names.erase(one.name());
  for (const std::string& name : present.head().deleted_users()) names.erase(name);
  if (present.head().settings().mode() != v1::Settings::ENFORCE) {
    if (before.head().settings().mode() == v1::Settings::ENFORCE)
      missing.emplace_back("the access mode enforce");
    if (!names.empty()) missing.push_back(absl::StrCat(names.size(), " of the users"));
  }
  std::set<std::string> revoked;
  for (const v1::Certificate& one : before.revoked()) {
    if (!HasExpiredAt(now, one)) revoked.insert(one.serial());
  }
  for (const v1::Certificate& one : present.revoked()) revoked.erase(one.serial());
  if (!revoked.empty()) missing.push_back(absl::StrCat(revoked.size(), " of the revocations"));
  return missing;
}

}  // namespace flotilla::auth
