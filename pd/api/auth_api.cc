#include "pd/api/auth_api.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/auth/visible.h"
#include "common/base/database_name.h"
#include "common/base/status_macros.h"
#include "pd/api/audit.h"
#include "pd/keyspace/hash_ring.h"

namespace flotilla::pd {
namespace {

using auth::v1::RightsChange;

// As long as a DNS name, which a certificate may have.
constexpr size_t kMaxPrincipalBytes = 253;
constexpr size_t kMaxGrantPrefixBytes = 256;
// X.509 allows 20 bytes, and some authorities use one more.
constexpr size_t kMaxSerialDigits = 42;
constexpr int64_t kMaxBarrierLifeSeconds = int64_t{3650} * 86'400;

absl::Status NoUsersWithoutTls() {
  return absl::FailedPreconditionError(
      "this cluster has no TLS, so it cannot tell users apart and everybody has all rights: see "
      "`flotilla cert --help`");
}

absl::Status CheckPrincipalName(const std::string& name) {
  const auto is_plain = [](char c) {
    return absl::ascii_isprint(static_cast<unsigned char>(c)) && c != '"' && c != '\'' && c != '\\';
  };
  if (!name.empty() && name.size() <= kMaxPrincipalBytes && std::ranges::all_of(name, is_plain) &&
      absl::ascii_isalnum(static_cast<unsigned char>(name[0])) && name.back() != ' ') {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("\"", absl::CHexEscape(name.substr(0, kMaxPrincipalBytes)),
                   "\" cannot name a user or group: use 1 to ", kMaxPrincipalBytes,
                   " ASCII characters without quotes and backslashes, begin with a letter or "
                   "digit, and do not end with a space"));
}

absl::Status CheckSerial(const std::string& serial) {
  const bool is_number =
      !serial.empty() && serial.size() <= kMaxSerialDigits && (serial == "0" || serial[0] != '0');
  if ((is_number || serial.size() == auth::kDigestDigits) &&
      serial.find_first_not_of("0123456789ABCDEF") == std::string::npos) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("a serial number has 1 to ", kMaxSerialDigits,
                   " upper-case hexadecimal digits, without leading zeros"));
}

absl::Status CheckRightsSettings(const auth::v1::Settings& settings) {
  if (!auth::v1::Settings::Mode_IsValid(settings.mode())) {
    return absl::InvalidArgumentError("the mode is none of open, log and enforce");
  }
  const int64_t life = settings.barrier_life_seconds();
  if (!settings.has_barrier_life_seconds() || (life >= 60 && life <= kMaxBarrierLifeSeconds)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("the life of barriers must be a minute to ten years");
}

absl::Status CheckScopePart(const auth::v1::Scope& scope, auth::v1::KeyFormat format) {
  if (scope.has_database()) RETURN_IF_ERROR(CheckDatabaseName(scope.database()));
  if (scope.has_prefix() &&
      (scope.prefix().empty() || scope.prefix().size() > kMaxGrantPrefixBytes)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the prefix of a grant has 1 to ", kMaxGrantPrefixBytes, " bytes"));
  }
  if (!scope.keyspace().empty() && format != auth::v1::FORMAT_V2) {
    return absl::InvalidArgumentError("this cluster has no keyspaces: use --api-version 1");
  }
  if (auth::KeysOf(scope, format).empty()) {
    return absl::InvalidArgumentError(
        "keys of API V1 cannot begin with r or x in a cluster with keyspaces");
  }
  return absl::OkStatus();
}

std::string RightOn(const auth::v1::Scope& scope,
                    const std::optional<auth::v1::Principal>& holder) {
  if (!holder.has_value()) return "";
  for (const auth::v1::Grant& grant : holder->grants()) {
    if (auth::IsSameScope(grant.scope(), scope)) return std::string(auth::NameOf(grant.right()));
  }
  return "";
}

audit::v1::Entry DescribeRightsChange(const MetaReader& reader, const pdpb::RequestHeader& caller,
                                      const RightsChange& change) {
  if (change.has_settings()) {
    auth::v1::Head head = MustRead(reader.RightsHead());
    const auth::v1::Settings before = auth::SettingsOf(head);
    head.mutable_settings()->MergeFrom(change.settings());
    const auth::v1::Settings after = auth::SettingsOf(head);
    return AuditNote(caller, "change", "access")
        .Add("mode", auth::NameOf(before.mode()), auth::NameOf(after.mode()))
        .Add("barrier life", absl::StrCat(before.barrier_life_seconds(), " s"),
             absl::StrCat(after.barrier_life_seconds(), " s"))
        .Take();
  }
  if (change.has_issuer()) {
    return DescribeIssuerChange(MustRead(reader.RightsHead()), caller, change.issuer());
  }
  if (change.has_revoke_certificate()) {
    const std::string& serial = change.revoke_certificate().serial();
    const bool is_known = std::ranges::count(MustRead(reader.RevokedCertificates()), serial,
                                             &auth::v1::Certificate::serial) > 0;
    return AuditNote(caller, "revoke",
                     serial.size() == auth::kDigestDigits
                         ? "token " + serial.substr(0, auth::kTokenIdDigits)
                         : "certificate " + serial)
        .Add("state", is_known ? "revoked" : "valid", "revoked")
        .Take();
  }
  const std::string& name = change.name();
  const std::optional<auth::v1::Principal> before = MustRead(reader.Principal(name));
  const char* const kind =
      (before.has_value() ? before->is_group() : change.create().is_group()) ? "group" : "user";
  const std::string subject = absl::StrCat(kind, " ", name);
  if (change.has_create()) {
    return AuditNote(caller, "create", subject)
        .Add(kind, "", name)
        .Add("groups", "", absl::StrJoin(change.create().groups(), ", "))
        .Take();
  }
  if (change.has_remove() || change.has_add_deleted_user()) {
    const char* const action = change.remove().forgets_name() ? "delete and forget" : "delete";
    return AuditNote(caller, action, subject).Add(kind, name, "").Take();
  }
  AuditNote note(caller, "change", subject);
  if (change.has_role() && before.has_value()) {
    note.Add("role", auth::NameOf(auth::RoleOf(*before)),
             auth::NameOf(auth::RoleOfNumber(change.role())));
  }
  if (change.has_grant()) {
    const auth::v1::Scope& scope = change.grant().scope();
    note.Add("right on " + auth::TextOf(scope), RightOn(scope, before),
             auth::NameOf(change.grant().right()));
  }
  return note.Add("group", change.leave_group(), change.join_group())
      .Add("certificate", "", change.add_certificate().serial())
      .Add("token", "", change.add_token().serial().substr(0, auth::kTokenIdDigits))
      .Take();
}

}  // namespace

AuthApi::AuthApi(const Parts& parts)
    : parts_(parts),
      issuer_keys_(&parts.guard->leadership(), parts.store, parts.clock, parts.directory,
                   parts.fetch),
      metrics_(parts.metrics, [this](metrics::Samples& samples) { AddMetrics(samples); }) {
  if (parts_.directory != nullptr) Refresh();
}

void AuthApi::AddStages(env::Scheduler& stages) {
  if (parts_.directory == nullptr) return;
  stages.Add(this);
  if (parts_.fetch != nullptr) stages.Add(&issuer_keys_);
}

bool AuthApi::RunOnce() {
  Refresh();
  meta::v1::RecordActivity refusals;
  for (audit::v1::Entry& entry : parts_.directory->TakeRefusals()) {
    *refusals.add_entries() = std::move(entry);
  }
  // The refusals of the other members are only in their log files.
  if (const auto state = parts_.guard->leadership().Current()) {
    RecordActivity(parts_.store, *state, std::move(refusals), [](const absl::Status&) {});
  }
  next_refresh_ = parts_.clock->Now() + kInterval;
  return false;
}

void AuthApi::Refresh() {
  MutexLock lock(refresh_mutex_);
  const MetaReader reader = parts_.store->reader().Frozen();
  auth::v1::State state;
  *state.mutable_head() = MustRead(reader.RightsHead());
  if (state.head().version() == parts_.directory->version()) return;
  for (auto& one : MustRead(reader.Principals())) *state.add_principals() = std::move(one);
  for (auto& one : MustRead(reader.RevokedCertificates())) *state.add_revoked() = std::move(one);
  for (const keyspacepb::KeyspaceMeta& keyspace : MustRead(reader.Keyspaces(0, 0))) {
    (*state.mutable_keyspace_names())[keyspace.id()] = keyspace.name();
  }
  parts_.directory->Set(std::move(state));
}

void AuthApi::Get(const auth::v1::GetRequest& request, auth::v1::GetResponse* response,
                  rpc::Admitted call) {
  if (parts_.guard->Enter(request.header(), response->mutable_header(), call.done) == nullptr)
    return;
  if (parts_.directory == nullptr) {
    if (request.has_known_version()) return std::move(call.done)(absl::OkStatus());
    return FinishWithError(NoUsersWithoutTls(), response->mutable_header(), std::move(call.done));
  }
  Refresh();
  const std::shared_ptr<const auth::v1::State> state = parts_.directory->state();
  const bool sees_all =
      call.caller == nullptr || call.caller->roles().Meets(tls::Role::kAdmin | tls::Role::kPd);
  if (sees_all && request.wants_keys()) parts_.directory->WantKeys();
  if (sees_all && request.is_web_server()) {
    MutexLock lock(mutex_);
    ForgetSilentWebServers();
    web_versions_[request.header().caller_component()] = {request.known_version(),
                                                          parts_.clock->Now()};
  }
  if (!request.has_known_version()) {
    *response->mutable_state() = sees_all ? *state : auth::VisiblePart(*state, *call.caller);
  } else if (sees_all && request.known_version() != state->head().version()) {
    *response->mutable_state() = *state;
  }
  std::move(call.done)(absl::OkStatus());
}

void AuthApi::Change(const auth::v1::ChangeRequest& request, auth::v1::ChangeResponse* response,
                     rpc::Admitted call) {
  auto state =
      parts_.guard->EnterBootstrapped(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  meta::v1::Command command;
  RightsChange& change = *command.mutable_change_rights() = request.change();
  command.set_mirror_writer(request.mirror_writer());
  // The backup of a standby has this mark too, but what a restore creates is the cluster's own.
  if (change.has_issuer()) change.mutable_issuer()->set_is_mirrored(request.mirror_writer() != 0);
  const absl::Status status = Prepare(call.caller.get(), change);
  if (!status.ok()) {
    return FinishWithError(status, response->mutable_header(), std::move(call.done));
  }
  if (change.has_issuer()) issuer_keys_.Forget(change.issuer().name());
  *command.mutable_audit() = DescribeRightsChange(parts_.store->reader(), request.header(), change);
  ProposeThen(parts_.store, std::move(state), std::move(command), response->mutable_header(),
              std::move(call.done), [response](const meta::v1::Result& result) {
                response->set_version(result.rights_version());
              });
}

absl::Status AuthApi::Prepare(const auth::Caller* caller, RightsChange& change) const {
  if (parts_.directory == nullptr) return NoUsersWithoutTls();
  change.DiscardUnknownFields();
  if (caller != nullptr && !change.has_grant()) {
    RETURN_IF_ERROR(tls::CheckRoles(caller->credentials.names, caller->roles(), tls::Role::kAdmin,
                                    "changing users, groups and certificates"));
  }
  if (change.has_settings()) return CheckRightsSettings(change.settings());
  if (change.has_issuer()) return PrepareIssuer(*change.mutable_issuer());
  if (change.has_revoke_certificate()) {
    if (caller != nullptr && caller->credentials.serial == change.revoke_certificate().serial()) {
      return absl::FailedPreconditionError(
          "this is the certificate that you are using: revoke it with another one of an "
          "administrator, so that one is left");
    }
    return CheckSerial(change.revoke_certificate().serial());
  }
  if (change.body_case() == RightsChange::BODY_NOT_SET || change.has_fetched_keys()) {
    return absl::InvalidArgumentError("the request has no change that this PD knows");
  }
  RETURN_IF_ERROR(CheckPrincipalName(change.name()));
  if (change.has_grant()) return PrepareGrant(caller, change);
  if (!auth::v1::Role_IsValid(change.role())) {
    return absl::InvalidArgumentError("the role is not none, read, write or admin");
  }
  if (change.has_remove()) change.mutable_remove()->set_keeps_name(!change.remove().forgets_name());
  if (change.has_add_certificate()) RETURN_IF_ERROR(CheckSerial(change.add_certificate().serial()));
  if (change.has_add_token()) RETURN_IF_ERROR(CheckSerial(change.add_token().serial()));
  // No grant would limit the holder of such a certificate.
  const tls::Roles roles = parts_.roles->RolesOf({change.name()});
  if ((change.has_create() || change.has_add_certificate()) &&
      roles.Meets(tls::Role::kAdmin | tls::Role::kStore | tls::Role::kPd)) {
    return absl::InvalidArgumentError(
        absl::StrCat(change.name(),
                     " is a name of administrators or servers (security.*-names): choose another"));
  }
  return absl::OkStatus();
}

absl::Status AuthApi::PrepareGrant(const auth::Caller* caller, RightsChange& change) const {
  if (!auth::v1::Right_IsValid(change.grant().right())) {
    return absl::InvalidArgumentError("the right is none of read, write and owner");
  }
  {
    MutexLock lock(mutex_);
    change.set_key_format(key_format_);
  }
  if (change.key_format() == auth::v1::FORMAT_UNKNOWN) {
    change.set_key_format(MustRead(parts_.store->reader().RightsHead()).key_format());
  }
  if (change.key_format() == auth::v1::FORMAT_UNKNOWN) {
    return absl::UnavailableError("no store has told this leader the format of its keys yet");
  }
  auth::v1::Scope& scope = *change.mutable_grant()->mutable_scope();
  scope.clear_keyspace_id();
  if (!scope.keyspace().empty()) {
    const auto keyspace = MustRead(parts_.store->reader().KeyspaceByName(scope.keyspace()));
    if (!keyspace.has_value()) {
      return absl::NotFoundError(
          absl::StrCat("keyspace \"", scope.keyspace(), "\" does not exist"));
    }
    scope.set_keyspace_id(keyspace->id());
    const auto layout = LayoutOf({keyspace->config().begin(), keyspace->config().end()});
    if (layout.ok() && layout->arcs != 0 && scope.part_case() != auth::v1::Scope::PART_NOT_SET) {
      return absl::InvalidArgumentError(
          absl::StrCat("keyspace ", scope.keyspace(),
                       " is partitioned by hash, so a grant covers all its keys or none"));
    }
  }
  RETURN_IF_ERROR(CheckScopePart(scope, change.key_format()));
  if (caller == nullptr || caller->is_admin()) return absl::OkStatus();
  const auto is_owned = [caller](const KeyRange& keys) {
    return caller->rights.has_value() &&
           caller->rights->keys(auth::kOwner).Covers(keys.start, keys.end);
  };
  if (std::ranges::all_of(auth::KeysOf(scope, change.key_format()), is_owned))
    return absl::OkStatus();
  // The role `client` never allowed this, so it is refused also where refusals are only logged.
  return absl::PermissionDeniedError(absl::StrCat(
      "user ", absl::CHexEscape(caller->name), " lacks the right owner on ", auth::TextOf(scope)));
}

void AuthApi::Describe(auth::v1::GetStatusResponse& status) const {
  if (parts_.directory == nullptr) return;
  const std::shared_ptr<const auth::v1::State> state = parts_.directory->state();
  status.set_version(state->head().version());
  for (auto& one : issuer_keys_.Outcomes(state->head())) *status.add_fetches() = std::move(one);
  constexpr int64_t kWeekSeconds = int64_t{7} * 86'400;
  constexpr size_t kMaxNamed = 10;
  const int64_t now = parts_.clock->WallMillis() / 1000;
  const auto left = [now](const auto& user) { return user.certificates(0).expires_at() - now; };
  std::vector<auth::v1::Principal> users = parts_.directory->LastCertificates();
  // A user that has done without a certificate for a week does not need one.
  std::erase_if(users, [&](const auto& user) {
    return left(user) >= 2 * kWeekSeconds || left(user) < -kWeekSeconds;
  });
  std::ranges::sort(users, {}, left);
  status.set_expiring_users(users.size());
  users.resize(std::min(users.size(), kMaxNamed));
  status.mutable_expiring()->Assign(users.begin(), users.end());
}

void AuthApi::GetStatus(const auth::v1::GetStatusRequest& request,
                        auth::v1::GetStatusResponse* response, rpc::Done done) {
  if (parts_.guard->Enter(request.header(), response->mutable_header(), done) == nullptr) return;
  if (parts_.directory != nullptr) Refresh();
  Describe(*response);
  std::move(done)(absl::OkStatus());
}

void AuthApi::AddMetrics(metrics::Samples& samples) const {
  if (parts_.guard->leadership().Current() == nullptr) return;
  auth::v1::GetStatusResponse status;
  Describe(status);
  samples.AddGauge("flotilla_pd_user_certificates_expiring",
                   "Users whose last certificate expires within two weeks, or has in the last week",
                   static_cast<double>(status.expiring_users()));
  const auto has_failed = [](const auto& fetch) { return !fetch.error().empty(); };
  samples.AddGauge("flotilla_pd_issuers_failing",
                   "Issuers of JWTs whose keys PD could not fetch at its last attempt",
                   static_cast<double>(std::ranges::count_if(status.fetches(), has_failed)));
}

void AuthApi::CheckCall(const auth::v1::CheckCallRequest& request,
                        auth::v1::CheckCallResponse* response, rpc::Admitted call) {
  if (parts_.guard->Enter(request.header(), response->mutable_header(), call.done) == nullptr)
    return;
  response->set_is_refused(call.caller != nullptr &&
                           !call.caller->MayCall(server_->CallersOf(request.method())));
  std::move(call.done)(absl::OkStatus());
}

void AuthApi::ForgetSilentWebServers() {
  const env::Instant since = parts_.clock->Now() - std::chrono::seconds(3);
  std::erase_if(web_versions_, [since](const auto& web) { return web.second.second < since; });
}

void AuthApi::GetSpread(const auth::v1::GetSpreadRequest& request,
                        auth::v1::GetSpreadResponse* response, rpc::Done done) {
  const auto state =
      parts_.guard->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  for (const StoreInfo& store : state->cluster.Stores()) {
    if (store.IsTombstone() || store.meta.physically_destroyed()) continue;
    MutexLock lock(mutex_);
    if (store_versions_[store.meta.id()] >= request.version()) continue;
    (store.IsDisconnected(parts_.clock->Now()) ? response->mutable_silent_stores()
                                               : response->mutable_waiting_stores())
        ->Add(store.meta.id());
  }
  {
    MutexLock lock(mutex_);
    ForgetSilentWebServers();
    const auto lags = [&request](const auto& web) { return web.second.first < request.version(); };
    response->set_waiting_web_servers(
        static_cast<uint32_t>(std::ranges::count_if(web_versions_, lags)));
  }
  std::move(done)(absl::OkStatus());
}

void AuthApi::Follow(const auth::v1::FollowRequest& request, auth::v1::FollowResponse* response,
                     rpc::Done done) {
  const auto state = parts_.guard->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  if (parts_.directory == nullptr) {
    return FinishWithError(NoUsersWithoutTls(), response->mutable_header(), std::move(done));
  }
  if (state->cluster.GetStore(StoreId(request.store_id())).has_value()) {
    MutexLock lock(mutex_);
    store_versions_[request.store_id()] = request.version();
    key_format_ = request.key_format();
  }
  if (request.wants_keys()) parts_.directory->WantKeys();
  // The directory of a new leader may be older than what the store has got from the last one.
  Refresh();
  const std::shared_ptr<const auth::v1::State> rights = parts_.directory->state();
  if (rights->head().version() != request.version()) *response->mutable_state() = *rights;
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
