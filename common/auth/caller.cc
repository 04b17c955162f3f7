#include "common/auth/caller.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/auth/directory.h"
#include "common/base/bytes.h"
#include "common/errors/errors.h"

namespace flotilla::auth {
namespace {

bool AdmitsAsUser(const Callers& callers, const Caller& caller) {
  const bool is_for_its_role =
      callers.roles.Includes(kAllRoles.roles) && caller.role != Role::kNone;
  const bool reads_metrics =
      callers.roles.Meets(tls::Role::kMetrics) && caller.roles().Meets(tls::Role::kMetrics);
  return caller.rights.has_value() && !callers.hides_refusals &&
         (callers.has_users || is_for_its_role || reads_metrics);
}

}  // namespace

absl::Status Caller::CheckCall(const std::string& method, const Callers& callers) const {
  const auto noted = [this](absl::Status refusal) {
    if (directory != nullptr) directory->NoteRefusal(name, refusal);
    return refusal;
  };
  if (is_revoked) {
    return noted(absl::PermissionDeniedError(
        absl::StrCat("the certificate of \"", absl::CHexEscape(name), "\" with the serial number ",
                     credentials.serial, " was revoked")));
  }
  if (is_deleted) {
    return Refuse("was deleted: its certificates are refused until it is created again");
  }
  if (AdmitsAsUser(callers, *this)) return absl::OkStatus();
  if (!is_limited()) {
    absl::Status status = tls::CheckRoles(credentials.names, roles(), callers.roles, method);
    if (!status.ok()) return noted(std::move(status));
    if (!rights.has_value()) return status;
  }
  if (callers.hides_refusals) {
    return only_logs ? absl::OkStatus()
                     : errors::kPermissionDenied.Status("users may not call ", method);
  }
  return Refuse(absl::StrCat("may not call ", method, ", which no grant allows"));
}

bool Caller::MayCall(const Callers& callers) const {
  if (is_revoked || is_deleted) return false;
  if (AdmitsAsUser(callers, *this)) return true;
  return !is_limited() && roles().Meets(callers.roles);
}

absl::Status Caller::CheckKey(Right right, std::string_view key) const {
  if (rights->keys(right).Contains(key)) [[likely]]
    return absl::OkStatus();
  return Refuse(absl::StrCat("lacks the right ", ToAbsl(NameOf(right)), " on the key ",
                             directory->DescribeKey(key)));
}

absl::Status Caller::CheckRange(Right right, std::string_view start, std::string_view end) const {
  if (rights->keys(right).Covers(start, end)) [[likely]]
    return absl::OkStatus();
  return Refuse(absl::StrCat("lacks the right ", ToAbsl(NameOf(right)), " on ",
                             directory->DescribeRange(start, end)));
}

absl::Status Caller::Refuse(std::string_view reason) const {
  absl::Status refusal =
      errors::kPermissionDenied.Status("user ", absl::CHexEscape(name), " ", ToAbsl(reason));
  directory->OnRefused(*this, refusal);
  return only_logs ? absl::OkStatus() : refusal;
}

CallerPtr Identify(const Directory* directory, Credentials credentials) {
  auto caller = std::make_shared<Caller>();
  caller->credentials = std::move(credentials);
  if (!caller->credentials.names.empty()) caller->name = caller->credentials.names.front();
  if (directory != nullptr) directory->Describe(*caller);
  return caller;
}

}  // namespace flotilla::auth
