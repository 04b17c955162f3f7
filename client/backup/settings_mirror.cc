#include "client/backup/settings_mirror.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>
#include <utility>

#include "client/toolkit/byte_text.h"
#include "common/auth/state_changes.h"
#include "common/base/bytes.h"

namespace flotilla::backup {
namespace {

// PD's answer is the same if the rights are unchanged and if the caller has lost its role.
constexpr env::Duration kFullReadInterval = std::chrono::minutes(1);
constexpr size_t kMaxRefusalBytes = 400;
// The records of promoted mirrors have it, so it must not change.
constexpr char kWithoutRights[] = "users, grants and revocations: ";

// Marks what only the target has as the mirror's, so that it is deleted.
void MarkAsMirrored(auth::v1::State& target, const auth::v1::State& source) {
  std::set<std::string> shared;
  for (const auth::v1::Principal& one : source.principals()) shared.insert(one.name());
  for (auth::v1::Principal& one : *target.mutable_principals()) {
    if (!shared.contains(one.name())) one.set_is_mirrored(true);
  }
  for (auth::v1::Issuer& one : *target.mutable_head()->mutable_issuers()) {
    if (std::ranges::count(source.head().issuers(), one.name(), &auth::v1::Issuer::name) == 0)
      one.set_is_mirrored(true);
  }
}

auth::v1::State WithGrantsOn(const SettingsMirror::Keyspaces& keyspaces, auth::v1::State state) {
  const auto is_elsewhere = [&keyspaces](const auth::v1::Grant& grant) {
    const auth::v1::Scope& scope = grant.scope();
    const auto found = keyspaces.find(scope.keyspace());
    return found == keyspaces.end() || found->second.keyspace_id() != scope.keyspace_id();
  };
  for (auth::v1::Principal& one : *state.mutable_principals()) {
    auto& grants = *one.mutable_grants();
    grants.erase(std::remove_if(grants.begin(), grants.end(), is_elsewhere), grants.end());
  }
  return state;
}

// All limits are set, so that as a change it also lifts those that the keyspace does not have.
usage::v1::Quota WholeQuotaOf(const std::string& keyspace,
                              const std::vector<usage::v1::Quota>& all) {
  usage::v1::Quota quota;
  quota.set_keyspace(keyspace);
  quota.set_size_bytes(0);
  quota.set_requests_per_second(0);
  quota.set_audits_writes(false);
  const auto found = std::ranges::find(all, keyspace, &usage::v1::Quota::keyspace);
  if (found != all.end()) quota.MergeFrom(*found);
  quota.clear_keyspace_id();
  return quota;
}

// "a, b, and 7 more". It is short enough for the mirror's record in PD.
std::string NamesForRecord(const std::vector<std::string>& names) {
  constexpr size_t kMaxBytes = 4000;
  std::string text;
  for (size_t i = 0; i < names.size(); ++i) {
    if (text.size() > kMaxBytes) return fmt::format("{}, and {} more", text, names.size() - i);
    text.append(i == 0 ? "" : ", ").append(names[i]);
  }
  return text;
}

}  // namespace

std::vector<std::string> KeysLeftOutOf(const v1::Contents& contents,
                                       const v1::Contents& in_target) {
  std::vector<std::string> raw, left_out;
  for (const v1::KeySet& set : contents.sets()) {
    if (!HasFeed(set, contents.has_raw_history()))
      raw.push_back(set.keyspace().empty() ? "(plain keys)" : set.keyspace());
  }
  if (!raw.empty())
    left_out.push_back("the raw keys of these keyspaces, which have no history: " +
                       NamesForRecord(raw));
  if (!contents.has_only() && !contents.left_out().empty()) {
    left_out.push_back(NamesForRecord({contents.left_out().begin(), contents.left_out().end()}));
  }
  std::set<std::string> own;
  for (const v1::KeySet& set : in_target.sets()) own.insert(set.keyspace());
  for (const v1::KeySet& set : contents.sets()) own.erase(set.keyspace());
  if (!contents.has_only() && !own.empty()) {
    left_out.push_back("keyspaces that only the standby has, and that keep their keys: " +
                       NamesForRecord({own.begin(), own.end()}));
  }
  return left_out;
}

void SettingsMirror::ReturnFrom(const v1::Mirror& earlier) {
  const auto is_of_rights = [](const std::string& part) {
    return part.starts_with(kWithoutRights);
  };
  replaces_all_ = earlier.is_promoted() && earlier.names_left_out() &&
                  std::ranges::none_of(earlier.left_out(), is_of_rights);
}

TaskOr<SettingsMirror::Report> SettingsMirror::Follow(const Keyspaces& keyspaces,
                                                      const v1::Contents& present) {
  report_ = {};
  absl::Status status = co_await FollowRights(keyspaces);
  CO_RETURN_IF_ERROR(Note("the users", status));
  status = co_await FollowQuotas(keyspaces);
  CO_RETURN_IF_ERROR(Note("the quotas", status));
  status = co_await FollowStates(keyspaces, present);
  CO_RETURN_IF_ERROR(Note("the states of keyspaces", status));
  replaces_all_ = false;
  co_return report_;
}

absl::Status SettingsMirror::Note(const std::string& what, const absl::Status& status) {
  if (IsOutage(status)) return status;
  if (!status.ok() && report_.trouble.empty()) {
    report_.trouble =
        fmt::format("{} cannot be mirrored: {}", what,
                    toolkit::ToText(FromAbsl(status.message()).substr(0, kMaxRefusalBytes)));
  }
  return parts_.source->runtime().status();
}

std::string SettingsMirror::WhyNoRights() const {
  if (!target_.state.has_value()) return "the standby has no TLS, so every client has all its keys";
  // The target may serve other teams, whose users have the same names.
  if (parts_.options->scope.keyspace.has_value())
    return "only one keyspace is mirrored, so the standby's own apply";
  if (source_.is_withheld)
    return "the mirror lacks the role admin in the source, so the standby's own apply";
  return "";
}

StatusTask SettingsMirror::FollowRights(const Keyspaces& keyspaces) {
  const env::Clock& clock = parts_.source->runtime().clock();
  const bool reads_all = clock.Now() >= next_full_read_;
  if (reads_all) source_ = {};
  if (reads_all || source_.state.has_value()) {
    CO_RETURN_IF_ERROR(co_await UpdateRights(*parts_.source, source_));
  }
  if (reads_all) next_full_read_ = clock.Now() + kFullReadInterval;
  // A source whose PD has lost all rights does not take the standby's with it.
  const uint64_t version = source_.state ? source_.state->head().version() : 0;
  if (version == 0 && !source_.is_withheld) co_return absl::OkStatus();
  CO_RETURN_IF_ERROR(co_await UpdateRights(*parts_.target, target_));
  if (const std::string why = WhyNoRights(); !why.empty()) {
    report_.left_out.push_back(kWithoutRights + why);
    co_return absl::OkStatus();
  }
  if (replaces_all_) MarkAsMirrored(*target_.state, *source_.state);
  NameOwnPrincipals();
  std::vector<uint64_t> inputs = {version, target_.state->head().version()};
  for (const auto& [name, set] : keyspaces) inputs.push_back(set.keyspace_id());
  if (inputs == settled_) co_return absl::OkStatus();
  const std::vector<auth::NamedChange> changes = auth::ChangesToFollow(
      WithGrantsOn(keyspaces, *source_.state), *target_.state, clock.WallMillis() / 1000);
  if (changes.empty()) settled_ = inputs;
  for (const auth::NamedChange& one : changes) {
    auth::v1::ChangeRequest request;
    *request.mutable_change() = one.change;
    request.set_mirror_writer(parts_.fence.writer());
    const auto made = co_await parts_.target->CallPd<auth::v1::ChangeResponse>(
        "flotilla.auth.v1.Auth/Change", request);
    CO_RETURN_IF_ERROR(Note(one.text, made.status()));
    if (made.ok() && one.change.settings().has_mode())
      parts_.source->runtime().Notify("the standby now has the source's " + one.text);
  }
  co_return absl::OkStatus();
}

void SettingsMirror::NameOwnPrincipals() {
  std::set<std::string> own;
  for (const auth::v1::Principal& one : target_.state->principals()) {
    if (!one.is_mirrored()) own.insert(one.name());
  }
  for (const auth::v1::Issuer& one : target_.state->head().issuers()) {
    if (!one.is_mirrored()) own.insert("issuer " + one.name());
  }
  const auth::v1::Head& head = source_.state->head();
  for (const auth::v1::Principal& one : source_.state->principals()) own.erase(one.name());
  for (const std::string& name : head.deleted_users()) own.erase(name);
  for (const auth::v1::Issuer& one : head.issuers()) own.erase("issuer " + one.name());
  if (own.empty()) return;
  report_.left_out.push_back(
      "users, groups and issuers that only the standby has, and that keep their rights: " +
      NamesForRecord({own.begin(), own.end()}));
}

StatusTask SettingsMirror::FollowQuotas(const Keyspaces& keyspaces) {
  CO_ASSIGN_OR_RETURN(const auto wanted, co_await ReadQuotas(*parts_.source));
  CO_ASSIGN_OR_RETURN(const auto present, co_await ReadQuotas(*parts_.target));
  for (const auto& entry : keyspaces) {
    const std::string& name = entry.first;
    usage::v1::SetQuotaRequest request;
    *request.mutable_change() = WholeQuotaOf(name, wanted);
    if (request.change().SerializeAsString() == WholeQuotaOf(name, present).SerializeAsString())
      continue;
    request.set_mirror_writer(parts_.fence.writer());
    const auto set = co_await parts_.target->CallPd<usage::v1::SetQuotaResponse>(
        "flotilla.usage.v1.Usage/SetQuota", request);
    CO_RETURN_IF_ERROR(Note("the quota of keyspace " + name, set.status()));
  }
  co_return absl::OkStatus();
}

StatusTask SettingsMirror::FollowStates(const Keyspaces& keyspaces, const v1::Contents& present) {
  for (const v1::KeySet& set : present.sets()) {
    const auto wanted = keyspaces.find(set.keyspace());
    if (!set.transactional() || wanted == keyspaces.end() ||
        wanted->second.is_disabled() == set.is_disabled())
      continue;
    // This request of the public protocol names no writer, but the save fails after a promotion.
    CO_RETURN_IF_ERROR(co_await parts_.save());
    CO_RETURN_IF_ERROR(co_await parts_.target->SetDisabled(set.keyspace_id(), !set.is_disabled()));
  }
  co_return absl::OkStatus();
}

}  // namespace flotilla::backup
