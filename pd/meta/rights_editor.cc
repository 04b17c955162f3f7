#include "pd/meta/rights_editor.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/auth/rights.h"
#include "common/base/status_macros.h"
#include "pd/meta/meta_keys.h"

namespace flotilla::pd {
namespace {

// Returns how many it has erased.
template <typename Field, typename Predicate>
int EraseFrom(Field* field, Predicate predicate) {
  const int before = field->size();
  field->erase(std::remove_if(field->begin(), field->end(), predicate), field->end());
  return before - field->size();
}

int LeaveGroup(const std::string& group, auth::v1::Principal& user) {
  return EraseFrom(user.mutable_groups(), [&](const std::string& one) { return one == group; });
}

absl::Status TooManyRights(const std::string& holder, int limit, const char* what) {
  return absl::FailedPreconditionError(
      absl::StrCat(holder, " can have at most ", limit, " ", what));
}

}  // namespace

bool HasSameSource(const auth::v1::Issuer& a, const auth::v1::Issuer& b) {
  return a.has_source() && b.has_source() && a.name() == b.name() && a.url() == b.url() &&
         a.source().jwks_uri() == b.source().jwks_uri() && a.source().ca() == b.source().ca();
}

absl::StatusOr<uint64_t> RightsEditor::Apply(const auth::v1::RightsChange& change) {
  RETURN_IF_ERROR(Edit(change));
  SaveHead();
  return head_.version();
}

absl::Status RightsEditor::Edit(const auth::v1::RightsChange& change) {
  if (change.has_create()) return Create(change.name(), change.create());
  if (change.has_remove()) return Remove(change.name(), change.remove());
  if (change.has_add_deleted_user()) {
    return Find(change.name(), /*is_group=*/false).ok() ? absl::OkStatus()
                                                        : KeepName(change.name());
  }
  if (change.has_revoke_certificate()) return Revoke({change.revoke_certificate()});
  if (change.has_issuer()) return SetIssuer(change.issuer());
  if (change.has_fetched_keys()) return SetFetchedKeys(change.fetched_keys());
  if (change.has_settings()) {
    head_.mutable_settings()->MergeFrom(change.settings());
    return absl::OkStatus();
  }
  const bool may_be_group = change.has_grant() || change.has_role() || change.has_mark_mirrored();
  ASSIGN_OR_RETURN(auth::v1::Principal principal,
                   Find(change.name(), may_be_group ? std::nullopt : std::optional(false)));
  if (change.has_mark_mirrored()) {
    principal.set_is_mirrored(change.mark_mirrored());
  } else if (change.has_grant()) {
    RETURN_IF_ERROR(SetGrant(change.grant(), principal));
    if (change.key_format() != auth::v1::FORMAT_UNKNOWN) head_.set_key_format(change.key_format());
  } else if (change.has_role()) {
    principal.set_role(change.role());
  } else if (change.has_join_group()) {
    RETURN_IF_ERROR(Join(change.join_group(), principal));
  } else if (change.has_add_certificate()) {
    RETURN_IF_ERROR(AddCertificate(change.add_certificate(), *principal.mutable_certificates()));
  } else if (change.has_add_token()) {
    RETURN_IF_ERROR(AddCertificate(change.add_token(), *principal.mutable_tokens()));
    head_.set_admits_tokens(true);
  } else if (LeaveGroup(change.leave_group(), principal) == 0) {
    return absl::NotFoundError(
        absl::StrCat("user ", change.name(), " is not in the group ", change.leave_group()));
  }
  Save(principal);
  return absl::OkStatus();
}

absl::StatusOr<auth::v1::Principal> RightsEditor::Find(const std::string& name,
                                                       std::optional<bool> is_group) const {
  std::optional<auth::v1::Principal> found = MustRead(reader_->Principal(name));
  if (found.has_value() && found->is_group() == is_group.value_or(found->is_group())) {
    return *std::move(found);
  }
  const char* kind = "user or group";
  if (is_group.has_value()) kind = *is_group ? "group" : "user";
  return absl::NotFoundError(absl::StrCat("there is no ", kind, " ", name));
}

absl::Status RightsEditor::Create(const std::string& name,
                                  const auth::v1::RightsChange::Create& create) {
  if (const auto other = MustRead(reader_->Principal(name))) {
    return absl::AlreadyExistsError(
        absl::StrCat(other->is_group() ? "the group " : "the user ", name, " exists already"));
  }
  if (head_.principals() >= kMaxPrincipals) {
    return TooManyRights("a cluster", kMaxPrincipals, "users and groups");
  }
  auth::v1::Principal principal;
  principal.set_name(name);
  principal.set_is_group(create.is_group());
  for (const std::string& group : create.groups()) RETURN_IF_ERROR(Join(group, principal));
  if (!create.is_group()) ForgetName(name);
  head_.set_principals(head_.principals() + 1);
  Save(principal);
  return absl::OkStatus();
}

absl::Status RightsEditor::KeepName(const std::string& name) {
  ForgetName(name);
  if (head_.deleted_users_size() >= kMaxDeletedUsers) {
    return TooManyRights("a cluster", kMaxDeletedUsers,
                         "names of deleted users: drop one with `flotilla user delete --forget`");
  }
  head_.add_deleted_users(name);
  return absl::OkStatus();
}

bool RightsEditor::ForgetName(const std::string& name) {
  return EraseFrom(head_.mutable_deleted_users(), [&](const auto& one) { return one == name; }) > 0;
}

absl::Status RightsEditor::Remove(const std::string& name,
                                  const auth::v1::RightsChange::Remove& remove) {
  const bool is_group = remove.is_group();
  if (!is_group && remove.forgets_name() && ForgetName(name)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auth::v1::Principal gone, Find(name, is_group));
  if (is_group) {
    for (auth::v1::Principal& user : MustRead(reader_->Principals())) {
      if (LeaveGroup(name, user) > 0) Save(user);
    }
  } else {
    if (remove.keeps_name()) RETURN_IF_ERROR(KeepName(name));
    // Otherwise they would come back to life with the next user of this name.
    std::vector<auth::v1::Certificate> own(gone.certificates().begin(), gone.certificates().end());
    own.insert(own.end(), gone.tokens().begin(), gone.tokens().end());
    RETURN_IF_ERROR(Revoke(own));
  }
  batch_->Delete(kMeta, std::string(kPrincipalPrefix) + name);
  head_.set_principals(head_.principals() - 1);
  head_.set_grants(head_.grants() - gone.grants_size());
  return absl::OkStatus();
}

absl::Status RightsEditor::Join(const std::string& group, auth::v1::Principal& user) const {
  if (user.is_group()) return absl::InvalidArgumentError("a group cannot be in another one");
  RETURN_IF_ERROR(Find(group, /*is_group=*/true).status());
  LeaveGroup(group, user);
  if (user.groups_size() >= kMaxOwnGroups) return TooManyRights("a user", kMaxOwnGroups, "groups");
  user.add_groups(group);
  return absl::OkStatus();
}

absl::Status RightsEditor::SetGrant(const auth::v1::Grant& grant, auth::v1::Principal& principal) {
  const auth::v1::Scope& scope = grant.scope();
  const int erased = EraseFrom(principal.mutable_grants(), [&](const auth::v1::Grant& one) {
    return auth::IsSameScope(one.scope(), scope);
  });
  head_.set_grants(head_.grants() - erased);
  if (grant.right() == auth::v1::RIGHT_NONE) {
    if (erased > 0) return absl::OkStatus();
    return absl::NotFoundError(absl::StrCat(principal.name(), " has no grant on exactly ",
                                            auth::TextOf(scope), ": see `flotilla access show`"));
  }
  if (!scope.keyspace().empty() && !MustRead(reader_->Keyspace(scope.keyspace_id())).has_value()) {
    return absl::NotFoundError(absl::StrCat("keyspace \"", scope.keyspace(), "\" does not exist"));
  }
  if (head_.grants() >= kMaxGrants) return TooManyRights("a cluster", kMaxGrants, "grants");
  if (principal.grants_size() >= kMaxOwnGrants) {
    return TooManyRights("a user or group", kMaxOwnGrants, "grants");
  }
  *principal.add_grants() = grant;
  head_.set_grants(head_.grants() + 1);
  return absl::OkStatus();
}

absl::Status RightsEditor::AddCertificate(
    const auth::v1::Certificate& certificate,
    google::protobuf::RepeatedPtrField<auth::v1::Certificate>& own) const {
  std::set<std::string> dead = {certificate.serial()};
  for (const auto& revoked : MustRead(reader_->RevokedCertificates()))
    dead.insert(revoked.serial());
  EraseFrom(&own, [&](const auth::v1::Certificate& one) {
    return HasExpired(one) || dead.contains(one.serial());
  });
  // Those that have just expired are kept for a clear refusal, but only while there is room.
  if (own.size() >= kMaxOwnCertificates) {
    EraseFrom(&own, [this](const auth::v1::Certificate& one) {
      return one.expires_at() != 0 && one.expires_at() < now_ms_ / 1000;
    });
  }
  if (own.size() >= kMaxOwnCertificates) {
    return TooManyRights("a user", kMaxOwnCertificates,
                         "valid certificates, and as many tokens: revoke one first");
  }
  *own.Add() = certificate;
  return absl::OkStatus();
}

absl::Status RightsEditor::SetIssuer(const auth::v1::Issuer& issuer) {
  const int erased = EraseFrom(head_.mutable_issuers(), [&](const auth::v1::Issuer& one) {
    return one.name() == issuer.name();
  });
  if (issuer.keys().empty()) {
    return erased > 0 ? absl::OkStatus()
                      : absl::NotFoundError(absl::StrCat("there is no issuer ", issuer.name()));
  }
  const auto other = std::ranges::find(head_.issuers(), issuer.url(), &auth::v1::Issuer::url);
  if (other != head_.issuers().end()) {
    return absl::AlreadyExistsError(
        absl::StrCat("the issuer ", other->name(), " has this URL already"));
  }
  if (head_.issuers_size() >= kMaxIssuers)
    return TooManyRights("a cluster", kMaxIssuers, "issuers");
  *head_.add_issuers() = issuer;
  head_.set_admits_tokens(true);
  return absl::OkStatus();
}

absl::Status RightsEditor::SetFetchedKeys(const auth::v1::Issuer& fetched) {
  for (auth::v1::Issuer& issuer : *head_.mutable_issuers()) {
    if (!HasSameSource(issuer, fetched)) continue;
    issuer.set_keys(fetched.keys());
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError("the issuer was changed while its keys were fetched");
}

absl::Status RightsEditor::Revoke(const std::vector<auth::v1::Certificate>& certificates) {
  const std::vector<auth::v1::Certificate> known = MustRead(reader_->RevokedCertificates());
  const auto valid = std::ranges::count_if(known, [this](auto& one) { return !HasExpired(one); });
  if (valid + std::ssize(certificates) > kMaxRevokedCertificates) {
    return TooManyRights("a cluster", kMaxRevokedCertificates, "revoked certificates");
  }
  for (const auth::v1::Certificate& old : known) {
    if (HasExpired(old)) batch_->Delete(kMeta, std::string(kRevokedPrefix) + old.serial());
  }
  for (const auth::v1::Certificate& one : certificates) {
    batch_->Put(kMeta, std::string(kRevokedPrefix) + one.serial(), one.SerializeAsString());
  }
  return absl::OkStatus();
}

// The margin is for a leader whose clock is ahead of the other servers'.
bool RightsEditor::HasExpired(const auth::v1::Certificate& certificate) const {
  constexpr int64_t kMarginSeconds = 86'400;
  return certificate.expires_at() != 0 &&
         certificate.expires_at() < now_ms_ / 1000 - kMarginSeconds;
}

void RightsEditor::OnKeyspaceCreated() {
  if (head_.version() != 0) SaveHead();
}

void RightsEditor::OnKeyspaceDeleted(const std::string& name) {
  if (head_.version() == 0) return;
  for (auth::v1::Principal& principal : MustRead(reader_->Principals())) {
    const int erased = EraseFrom(principal.mutable_grants(), [&](const auth::v1::Grant& grant) {
      return grant.scope().keyspace() == name;
    });
    if (erased > 0) Save(principal);
    head_.set_grants(head_.grants() - erased);
  }
  SaveHead();
}

void RightsEditor::Save(const auth::v1::Principal& principal) {
  batch_->Put(kMeta, std::string(kPrincipalPrefix) + principal.name(),
              principal.SerializeAsString());
}

void RightsEditor::SaveHead() {
  head_.set_version(std::max(head_.version() + 1, static_cast<uint64_t>(now_ms_)));
  batch_->Put(kMeta, kRightsHeadKey, head_.SerializeAsString());
}

}  // namespace flotilla::pd
