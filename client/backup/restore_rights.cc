#include "client/backup/restore_rights.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/backup/log_files.h"
#include "client/backup/settings.h"
#include "common/auth/rights.h"
#include "common/auth/state_changes.h"
#include "common/auth/token.h"
#include "common/base/status_macros.h"

namespace flotilla::backup {
namespace {

using auth::v1::Principal;
using RightsState = auth::v1::State;

uint64_t VersionOf(const std::optional<RightsState>& state) {
  return state.has_value() ? state->head().version() : 0;
}

// "a; b; and 7 more".
std::string FirstPhrases(const std::vector<std::string>& phrases) {
  constexpr size_t kShown = 5;
  if (phrases.size() <= kShown) return fmt::format("{}", fmt::join(phrases, "; "));
  return fmt::format("{}; and {} more", fmt::join(phrases.begin(), phrases.begin() + kShown, "; "),
                     phrases.size() - kShown);
}

// What `one` had, and still has as `same` in the `later` state.
Principal CommonPart(Principal one, const Principal& same, const RightsState& later) {
  one.set_role(std::min(one.role(), same.role()));
  const auto groups = std::exchange(*one.mutable_groups(), {});
  for (const std::string& group : groups) {
    if (std::ranges::count(same.groups(), group) > 0) one.add_groups(group);
  }
  auto grants = std::exchange(*one.mutable_grants(), {});
  for (auth::v1::Grant& grant : grants) {
    const auth::v1::Scope& scope = grant.scope();
    // The deletion of a keyspace takes its grants with it, and the restore undoes that.
    if (scope.keyspace().empty() || later.keyspace_names().count(scope.keyspace_id()) > 0) {
      const auto kept = std::ranges::find_if(same.grants(), [&](const auth::v1::Grant& other) {
        return auth::IsSameScope(other.scope(), scope);
      });
      if (kept == same.grants().end()) continue;
      grant.set_right(std::min(grant.right(), kept->right()));
    }
    *one.add_grants() = grant;
  }
  return one;
}

void TightenPrincipals(RightsState& state, const RightsState& later, bool is_later_whole) {
  std::set<std::string> deleted(state.head().deleted_users().begin(),
                                state.head().deleted_users().end());
  for (const std::string& name : later.head().deleted_users()) {
    if (deleted.insert(name).second) state.mutable_head()->add_deleted_users(name);
  }
  std::map<std::string, const Principal*> unmatched;
  for (const Principal& one : later.principals()) unmatched[one.name()] = &one;
  const auto principals = std::exchange(*state.mutable_principals(), {});
  for (const Principal& one : principals) {
    if (!one.is_group() && deleted.contains(one.name())) continue;
    const Principal* const same = unmatched[one.name()];
    if (is_later_whole && (same == nullptr || same->is_group() != one.is_group())) continue;
    *state.add_principals() = is_later_whole ? CommonPart(one, *same, later) : one;
    unmatched.erase(one.name());
  }
  // Unless grants are enforced, the certificate of a user that does not exist has all keys.
  for (const auto& [name, one] : unmatched) {
    if (one != nullptr && !one->is_group() && !deleted.contains(name))
      state.add_principals()->set_name(name);
  }
}

// A file that is damaged, gone or has another key says nothing, and must not block the restore.
absl::Status UnlessUnreadable(const absl::Status& status) {
  const bool is_unreadable =
      absl::IsDataLoss(status) || absl::IsNotFound(status) || absl::IsFailedPrecondition(status);
  return is_unreadable ? absl::OkStatus() : status;
}

absl::Status TightenByBackups(const Archive& archive, const v1::Summary& own, SavedRights& saved) {
  ASSIGN_OR_RETURN(const std::vector<Listed> backups, archive.List());
  for (auto one = backups.rbegin(); one != backups.rend() && one->id > own.id(); ++one) {
    if (!one->is_complete || !one->summary.ok() || one->summary->cluster_id() != own.cluster_id())
      continue;
    const absl::StatusOr<Manifest> manifest = archive.Read(one->id);
    RETURN_IF_ERROR(UnlessUnreadable(manifest.status()));
    if (!manifest.ok()) continue;
    const SavedRights later =
        SavedRights::Of(manifest->contents.settings(), !manifest->contents.has_only());
    saved.Tighten(later);
    // The older ones add nothing to it.
    if (VersionOf(later.state) != 0 && (later.is_whole || !saved.is_whole)) break;
  }
  return absl::OkStatus();
}

absl::Status TightenByLogs(const Archive& archive, const v1::Summary& own, SavedRights& saved) {
  ASSIGN_OR_RETURN(const std::vector<Log> logs, ListLogs(archive));
  for (const Log& log : logs) {
    if (log.last.cluster_id() != own.cluster_id() || !log.last.has_last_with_settings()) continue;
    const auto name =
        std::ranges::find(log.segments, log.last.last_with_settings(), &SegmentName::number);
    if (name == log.segments.end()) continue;
    const absl::StatusOr<Segment> segment = ReadSegment(archive, *name);
    RETURN_IF_ERROR(UnlessUnreadable(segment.status()));
    if (segment.ok())
      saved.Tighten(SavedRights::Of(segment->body.settings(), !segment->body.has_only()));
  }
  return absl::OkStatus();
}

SavedRights OwnRightsOf(const v1::Contents& contents) {
  // A stored backup may say only in words that they were withheld.
  const auto names_them = [](const std::string& text) { return text.ends_with(kWithheldRights); };
  if (contents.settings().has_rights() || std::ranges::none_of(contents.left_out(), names_them))
    return SavedRights::Of(contents.settings(), !contents.has_only());
  return {RightsState(), /*is_whole=*/false, /*is_withheld=*/true};
}

std::set<std::string> NamesIn(const RightsState& state) {
  std::set<std::string> names;
  for (const Principal& one : state.principals()) names.insert(one.name());
  for (const auth::v1::Issuer& one : state.head().issuers()) names.insert("issuer " + one.name());
  return names;
}

// PD remembers no grant, group or issuer that was removed. So if a cluster has had the backup's
// rights, then whatever it lacks of them may have been taken away.
absl::Status CheckNothingReturns(const RightsState& wanted, const RightsState& present,
                                 bool is_same_cluster) {
  std::set<std::string> known = NamesIn(present);
  known.insert(present.head().deleted_users().begin(), present.head().deleted_users().end());
  const bool has_had_them =
      is_same_cluster ? present.head().version() > wanted.head().version()
                      : std::ranges::any_of(NamesIn(wanted), [&](const std::string& name) {
                          return known.contains(name);
                        });
  if (!has_had_them) return absl::OkStatus();
  std::vector<std::string> returning;
  for (const auto& [text, change] : auth::ChangesToAdd(wanted, present)) {
    if (change.has_create() || change.has_role() || change.has_join_group() || change.has_grant() ||
        change.has_issuer())
      returning.push_back(text);
  }
  if (returning.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "the backup has rights that this cluster may have taken away since, so nothing was restored: "
      "{}. --keep-rights leaves them out, and --readmit brings them back",
      FirstPhrases(returning)));
}

// Why `present` admits more clients, apart from revocations and deletions that can be repeated.
std::vector<std::string> OpeningsOf(RightsState saved, const RightsState& present, bool gets_users,
                                    int64_t now) {
  std::vector<std::string> openings;
  const std::set<std::string> deleted(saved.head().deleted_users().begin(),
                                      saved.head().deleted_users().end());
  for (const Principal& one : present.principals()) {
    if (!one.is_group() && deleted.contains(one.name()))
      openings.push_back(fmt::format("it has the user {}, which was deleted there", one.name()));
  }
  if (gets_users) return openings;
  saved.clear_revoked();
  saved.mutable_head()->clear_deleted_users();
  for (const std::string& missing : auth::MissingRestrictions(saved, present, now))
    openings.push_back("it lacks " + missing);
  return openings;
}

RightsState WithoutOutdated(RightsState state, int64_t now) {
  // PD keeps the revocation of an expired certificate for a day, in case clocks differ.
  constexpr int64_t kMarginSeconds = 86'400;
  const auto revoked = std::exchange(*state.mutable_revoked(), {});
  for (const auth::v1::Certificate& one : revoked) {
    if (one.expires_at() == 0 || one.expires_at() >= now - kMarginSeconds)
      *state.add_revoked() = one;
  }
  // The provider may have withdrawn some of these keys, and PD fetches the others at once.
  for (auth::v1::Issuer& issuer : *state.mutable_head()->mutable_issuers()) {
    if (issuer.has_source()) issuer.set_keys(auth::kNoKeysYet);
  }
  return state;
}

absl::Status OpensKeys(const std::string& reason, const char* remedy) {
  return absl::FailedPreconditionError(
      fmt::format("this cluster may admit clients that the backup's did not, so nothing was "
                  "restored: {}. {}, or "
                  "accept that with --keep-rights",
                  reason, remedy));
}

}  // namespace

SavedRights SavedRights::Of(const v1::Settings& settings, bool is_whole) {
  if (!settings.has_rights()) return {};
  return {settings.rights(), is_whole && !settings.rights_are_withheld(),
          settings.rights_are_withheld()};
}

void SavedRights::Tighten(const SavedRights& later) {
  if (!later.state.has_value()) return;
  if (!state.has_value()) state.emplace();
  if (later.is_withheld && VersionOf(state) == 0) is_withheld = true;
  if (VersionOf(later.state) <= VersionOf(state)) return;
  is_withheld = false;
  std::set<std::string> revoked;
  for (const auth::v1::Certificate& one : state->revoked()) revoked.insert(one.serial());
  for (const auth::v1::Certificate& one : later.state->revoked()) {
    if (!revoked.contains(one.serial())) *state->add_revoked() = one;
  }
  auth::v1::Head& head = *state->mutable_head();
  const auth::v1::Head& later_head = later.state->head();
  if (later_head.settings().mode() > head.settings().mode())
    head.mutable_settings()->set_mode(later_head.settings().mode());
  TightenPrincipals(*state, *later.state, later.is_whole);
  if (!later.is_whole) return;
  const auto issuers = std::exchange(*head.mutable_issuers(), {});
  for (const auth::v1::Issuer& one : later_head.issuers()) {
    if (std::ranges::count(issuers, one.name(), &auth::v1::Issuer::name) > 0)
      *head.add_issuers() = one;
  }
}

absl::StatusOr<SavedRights> ReadSavedRights(const Archive& archive, const Manifest& manifest) {
  SavedRights saved = OwnRightsOf(manifest.contents);
  RETURN_IF_ERROR(UnlessUnreadable(TightenByLogs(archive, manifest.summary, saved)));
  RETURN_IF_ERROR(UnlessUnreadable(TightenByBackups(archive, manifest.summary, saved)));
  return saved;
}

absl::StatusOr<RightsState> ChooseRights(const SavedRights& saved,
                                         const std::optional<RightsState>& present,
                                         bool is_same_cluster, const RightsOptions& options,
                                         int64_t now) {
  if (!saved.state.has_value()) return RightsState();
  const bool gets_users = options.applies_all && saved.is_whole;
  if (!present.has_value()) {
    if (!options.has_keys && VersionOf(saved.state) == 0) return RightsState();
    return OpensKeys("it has no TLS", "Start it with certificates");
  }
  RightsState wanted = WithoutOutdated(*saved.state, now);
  RightsState refusals;
  *refusals.mutable_revoked() = wanted.revoked();
  if (gets_users && !options.readmits)
    RETURN_IF_ERROR(CheckNothingReturns(wanted, *present, is_same_cluster));
  // Unless PD has lost them, the cluster's own rights are newer than all copies.
  if (is_same_cluster && VersionOf(present) != 0 && VersionOf(present) >= VersionOf(saved.state)) {
    if (!gets_users) return refusals;
    if (!options.readmits) wanted.mutable_head()->clear_deleted_users();
    return wanted;
  }
  if (options.has_keys && saved.is_withheld) {
    return OpensKeys("the backup was made without the role admin, and lacks the revocations",
                     "Use a backup of an administrator");
  }
  const std::vector<std::string> openings = OpeningsOf(wanted, *present, gets_users, now);
  if (options.has_keys && !(gets_users && options.readmits) && !openings.empty()) {
    return OpensKeys(
        FirstPhrases(openings),
        saved.is_whole && !gets_users
            ? "Apply the backup's rights with --settings and no --keyspace, change this cluster's "
              "with `flotilla access set` or `flotilla user`"
            : "Change this cluster's rights with `flotilla access set` or `flotilla user`");
  }
  if (gets_users) return wanted;
  for (const std::string& name : wanted.head().deleted_users())
    refusals.mutable_head()->add_deleted_users(name);
  return refusals;
}

TaskOr<RightsState> PlanRights(Cluster& cluster, const Archive& archive, const Manifest& manifest,
                               const RightsOptions& options) {
  CO_ASSIGN_OR_RETURN(SavedRights saved, co_await cluster.runtime().Offload(
                                             [&] { return ReadSavedRights(archive, manifest); }));
  if (!saved.state.has_value()) co_return RightsState();
  if (SavedRights own = OwnRightsOf(manifest.contents); options.readmits && own.is_whole) {
    // No command takes a revocation back.
    *own.state->mutable_revoked() = saved.state->revoked();
    saved = std::move(own);
  }
  ReadableRights present;
  CO_RETURN_IF_ERROR(co_await UpdateRights(cluster, present));
  if (present.is_withheld)
    co_return absl::PermissionDeniedError("a restore requires the role admin");
  CO_RETURN_IF_ERROR(co_await cluster.LearnTime());
  co_return ChooseRights(saved, present.state, manifest.summary.cluster_id() == cluster.id(),
                         options, cluster.runtime().clock().WallMillis() / 1000);
}

StatusTask CheckStaysDisabled(Cluster& cluster, const Manifest& manifest,
                              const RestoreOptions& options) {
  if (manifest.summary.cluster_id() == cluster.id()) co_return absl::OkStatus();
  for (const v1::KeySet& set : manifest.contents.sets()) {
    if (!set.is_disabled() || options.keyspace.value_or(set.keyspace()) != set.keyspace()) continue;
    const std::string& name = options.new_name.empty() ? set.keyspace() : options.new_name;
    const auto present = co_await cluster.FindKeyspace(name);
    if (absl::IsNotFound(present.status())) continue;
    CO_RETURN_IF_ERROR(present.status());
    if (present->state() != keyspacepb::ENABLED) continue;
    co_return OpensKeys(fmt::format("keyspace {} is enabled, but its original was disabled", name),
                        "Disable it");
  }
  co_return absl::OkStatus();
}

}  // namespace flotilla::backup
