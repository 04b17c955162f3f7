#include "client/backup/settings.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>

#include "common/auth/directory.h"
#include "common/auth/state_changes.h"
#include "common/backup/inventory.h"
#include "common/base/bytes.h"
#include "common/base/coding.h"

namespace flotilla::backup {
namespace {

namespace pb = steering::v1;

template <typename Message>
bool AreSame(const Message& a, const Message& b) {
  return a.SerializeAsString() == b.SerializeAsString();
}

absl::Status Refused(const std::string& what, const absl::Status& status) {
  if (status.ok()) return status;
  return {status.code(), fmt::format("cannot set {}: {}", what, FromAbsl(status.message()))};
}

// Moves a rule that lies within a keyspace of the backup to the keyspace that has its name now.
StatusTask FollowKeyspace(Cluster& cluster, const v1::Contents& contents, pb::PlacementRule& rule) {
  for (const v1::KeySet& set : contents.sets()) {
    const auto codec_of = [&set](uint32_t id) {
      return set.transactional() ? client::KeyCodec::TxnV2(KeyspaceId(id))
                                 : client::KeyCodec::V2(KeyspaceId(id));
    };
    const client::KeyCodec before = codec_of(set.keyspace_id());
    const auto keys = before.ToRequestBounds({rule.start_key(), rule.end_key()});
    if (set.keyspace().empty() || !keys.ok() || !before.WholeRange().ContainsRange(*keys)) continue;
    CO_ASSIGN_OR_RETURN(const auto keyspace, co_await cluster.FindKeyspace(set.keyspace()));
    const KeyRange now = codec_of(keyspace.id()).WholeRange();
    const bool is_to_end = keys->end == before.WholeRange().end;
    rule.set_start_key(EncodeMemcomparable(now.start + keys->start.substr(now.start.size())));
    rule.set_end_key(
        EncodeMemcomparable(is_to_end ? now.end : now.start + keys->end.substr(now.start.size())));
    // PD names a keyspace's own rules after its id, and the old id may be another keyspace's now.
    for (const char* suffix : {"", "-txn"}) {
      if (rule.id() != fmt::format("keyspace-{}{}", set.keyspace_id(), suffix)) continue;
      rule.set_id(fmt::format("keyspace-{}{}", keyspace.id(), suffix));
      break;
    }
    break;
  }
  co_return absl::OkStatus();
}

// Notes the outcome of one change. One whose keyspace is gone holds no other up.
class Outcomes {
 public:
  explicit Outcomes(std::vector<std::string>* applied) : applied_(*applied) {}

  absl::Status Note(const std::string& name, const absl::Status& status) {
    if (absl::IsNotFound(status)) {
      without_keyspace_.emplace_back(Refused(name, status).message());
      return absl::OkStatus();
    }
    if (status.ok()) applied_.push_back(name);
    return Refused(name, status);
  }
  absl::Status Conclude() const {
    if (without_keyspace_.empty()) return absl::OkStatus();
    return absl::NotFoundError(fmt::format("{}", fmt::join(without_keyspace_, "; ")));
  }

 private:
  std::vector<std::string>& applied_;
  std::vector<std::string> without_keyspace_;
};

StatusTask ApplyQuotas(Cluster& cluster, const v1::Settings& wanted, const v1::Settings& present,
                       Outcomes& outcomes) {
  for (const usage::v1::Quota& quota : wanted.quotas()) {
    const auto is_same = [&quota](usage::v1::Quota one) {
      one.set_keyspace_id(quota.keyspace_id());
      return AreSame(one, quota);
    };
    if (std::ranges::any_of(present.quotas(), is_same)) continue;
    usage::v1::SetQuotaRequest request;
    *request.mutable_change() = quota;
    const auto set = co_await cluster.CallPd<usage::v1::SetQuotaResponse>(
        "flotilla.usage.v1.Usage/SetQuota", request);
    CO_RETURN_IF_ERROR(outcomes.Note("the quota of keyspace " + quota.keyspace(), set.status()));
  }
  co_return absl::OkStatus();
}

// False: some stores that report to PD still lack its present rights.
TaskOr<bool> AwaitSpread(Cluster& cluster, int attempts) {
  ReadableRights rights;
  CO_RETURN_IF_ERROR(co_await UpdateRights(cluster, rights));
  if (!rights.state.has_value()) co_return true;
  auth::v1::GetSpreadRequest request;
  request.set_version(rights.state->head().version());
  for (int attempt = 0; attempt < attempts; ++attempt) {
    CO_ASSIGN_OR_RETURN(const auto spread, co_await cluster.CallPd<auth::v1::GetSpreadResponse>(
                                               "flotilla.auth.v1.Auth/GetSpread", request));
    if (spread.waiting_stores().empty()) co_return true;
    CO_RETURN_IF_ERROR(co_await cluster.runtime().Sleep(std::chrono::milliseconds(100)));
  }
  co_return false;
}

// The backup of one keyspace may go to its team, which must not learn the rights of the others.
auth::v1::State RestrictionsOf(const auth::v1::State& all) {
  auth::v1::State part;
  part.mutable_head()->set_version(all.head().version());
  *part.mutable_head()->mutable_settings() = all.head().settings();
  *part.mutable_head()->mutable_deleted_users() = all.head().deleted_users();
  *part.mutable_revoked() = all.revoked();
  for (const auth::v1::Principal& one : all.principals()) {
    if (!one.is_group()) part.add_principals()->set_name(one.name());
  }
  return part;
}

}  // namespace

StatusTask UpdateRights(Cluster& cluster, ReadableRights& rights) {
  constexpr char kGet[] = "flotilla.auth.v1.Auth/Get";
  auth::v1::GetRequest request;
  request.set_known_version(rights.state ? rights.state->head().version() : UINT64_MAX);
  auto response = co_await cluster.CallPdIfAllowed<auth::v1::GetResponse>(kGet, request);
  if (response.ok() && response->has_state()) rights = {std::move(*response->mutable_state())};
  if (response.ok() && rights.state.has_value()) co_return absl::OkStatus();
  if (response.ok()) {
    // The caller may see only a part, or there is no TLS. Then PD refuses the request for that part
    // with the error type UNKNOWN.
    request.clear_known_version();
    response = co_await cluster.CallPd<auth::v1::GetResponse>(kGet, request);
    if (absl::IsUnknown(response.status())) {
      rights = {};
      co_return absl::OkStatus();
    }
  }
  if (!absl::IsPermissionDenied(response.status())) CO_RETURN_IF_ERROR(response.status());
  rights = {.state = std::nullopt, .is_withheld = true};
  co_return absl::OkStatus();
}

StatusTask AwaitRights(Cluster& cluster) {
  CO_ASSIGN_OR_RETURN(const bool has_spread, co_await AwaitSpread(cluster, /*attempts=*/50));
  if (!has_spread)
    cluster.runtime().Notify("some stores do not enforce the last changes of rights yet");
  co_return absl::OkStatus();
}

TaskOr<v1::Settings> ReadRightsToSave(Cluster& cluster, bool is_whole, ReadableRights& rights) {
  CO_RETURN_IF_ERROR(co_await UpdateRights(cluster, rights));
  v1::Settings settings;
  if (rights.state)
    *settings.mutable_rights() = is_whole ? *rights.state : RestrictionsOf(*rights.state);
  if (!rights.is_withheld) co_return settings;
  // Every role may learn whether the cluster has any rights at all.
  const auth::v1::GetStatusRequest request;
  const auto status = co_await cluster.CallPdIfAllowed<auth::v1::GetStatusResponse>(
      "flotilla.auth.v1.Auth/GetStatus", request);
  if (!absl::IsPermissionDenied(status.status())) CO_RETURN_IF_ERROR(status.status());
  settings.mutable_rights();
  settings.set_rights_are_withheld(!status.ok() || status->version() != 0);
  co_return settings;
}

TaskOr<std::vector<usage::v1::Quota>> ReadQuotas(Cluster& cluster) {
  const usage::v1::GetUsageRequest request;
  const auto usage = co_await cluster.CallPd<usage::v1::GetUsageResponse>(
      "flotilla.usage.v1.Usage/GetUsage", request);
  std::vector<usage::v1::Quota> quotas;
  if (absl::IsPermissionDenied(usage.status())) co_return quotas;
  CO_RETURN_IF_ERROR(usage.status());
  for (const usage::v1::KeyspaceUsage& row : usage->keyspaces()) {
    if (row.has_quota()) quotas.push_back(row.quota());
  }
  co_return quotas;
}

StatusTask AddSettings(Cluster& cluster, v1::Contents& contents) {
  const pb::GetOptionsRequest for_options;
  const pb::GetPlacementRulesRequest for_rules;
  const auto options = co_await cluster.CallPdIfAllowed<pb::GetOptionsResponse>(
      "flotilla.steering.v1.Steering/GetOptions", for_options);
  const auto rules = co_await cluster.CallPdIfAllowed<pb::GetPlacementRulesResponse>(
      "flotilla.steering.v1.Steering/GetPlacementRules", for_rules);
  // The same callers may read options and jobs.
  absl::StatusOr<v1::Jobs> jobs = absl::PermissionDeniedError("this client may not read the jobs");
  if (!absl::IsPermissionDenied(options.status())) jobs = co_await cluster.GetJobs();
  for (const absl::Status* status : {&options.status(), &rules.status(), &jobs.status()}) {
    if (!absl::IsPermissionDenied(*status)) CO_RETURN_IF_ERROR(*status);
  }
  if (absl::IsPermissionDenied(options.status()))
    contents.add_left_out("options, placement rules and schedules, which a user may not read");
  v1::Settings& settings = *contents.mutable_settings();
  for (int i = 0; options.ok() && i < options->options_size(); ++i) {
    const pb::Option& option = options->options(i);
    if (option.is_set()) (*settings.mutable_options())[option.name()] = option.value();
  }
  if (rules.ok()) *settings.mutable_rules() = rules->rules();
  for (int i = 0; jobs.ok() && i < jobs->schedules_size(); ++i) {
    *settings.add_schedules() = jobs->schedules(i).schedule();
  }
  CO_ASSIGN_OR_RETURN(const auto quotas, co_await ReadQuotas(cluster));
  settings.mutable_quotas()->Assign(quotas.begin(), quotas.end());
  ReadableRights rights;
  CO_ASSIGN_OR_RETURN(const v1::Settings saved,
                      co_await ReadRightsToSave(cluster, !contents.has_only(), rights));
  settings.MergeFrom(saved);
  if (saved.rights_are_withheld() && !contents.has_only()) contents.add_left_out(kWithheldRights);
  co_return absl::OkStatus();
}

std::vector<std::string> NotCarriedBy(const v1::Contents& contents, bool with_settings,
                                      bool with_rights) {
  std::vector<std::string> names;
  for (const ClusterPart& part : Inventory()) {
    const bool is_in_settings =
        with_settings && contents.has_settings() &&
        !((contents.has_only() || !with_rights) && part.places == "m/rights");
    if (part.backup == Fate::kLeftOut || (part.backup == Fate::kOnRequest && !is_in_settings))
      names.emplace_back(part.name);
  }
  return names;
}

StatusTask ApplyRights(Cluster& cluster, const auth::v1::State& wanted,
                       std::vector<std::string>& applied) {
  if (wanted.ByteSizeLong() == 0) co_return absl::OkStatus();
  ReadableRights present;
  CO_RETURN_IF_ERROR(co_await UpdateRights(cluster, present));
  Outcomes outcomes(&applied);
  const std::vector<auth::NamedChange> changes =
      auth::ChangesToAdd(wanted, present.state.value_or(auth::v1::State()));
  for (const auth::NamedChange& one : changes) {
    auth::v1::ChangeRequest request;
    *request.mutable_change() = one.change;
    const auto made =
        co_await cluster.CallPd<auth::v1::ChangeResponse>("flotilla.auth.v1.Auth/Change", request);
    CO_RETURN_IF_ERROR(outcomes.Note(one.text, made.status()));
  }
  CO_ASSIGN_OR_RETURN(const bool has_spread, co_await AwaitSpread(cluster, /*attempts=*/300));
  if (has_spread) co_return outcomes.Conclude();
  co_return absl::UnavailableError(
      "some stores do not enforce the backup's rights after 30 s; check `flotilla status`, and run "
      "the command again");
}

StatusTask ApplySettings(Cluster& cluster, const v1::Contents& contents,
                         std::vector<std::string>& applied) {
  const v1::Settings& wanted = contents.settings();
  if (!wanted.options().empty()) {
    pb::SetOptionsRequest request;
    *request.mutable_values() = wanted.options();
    const auto set = co_await cluster.CallPd<pb::SetOptionsResponse>(
        "flotilla.steering.v1.Steering/SetOptions", request);
    CO_RETURN_IF_ERROR(Refused("the options", set.status()));
    for (const pb::Option& option : set->changed()) {
      applied.push_back(fmt::format("option {} = {}", option.name(), option.value()));
    }
  }
  // The default rule follows the options, and should go on doing so.
  v1::Contents own;
  CO_RETURN_IF_ERROR(co_await AddSettings(cluster, own));
  const v1::Settings& present = own.settings();
  Outcomes outcomes(&applied);
  for (const pb::PlacementRule& saved : wanted.rules()) {
    const std::string name = fmt::format("placement rule {}/{}", saved.group(), saved.id());
    pb::SetPlacementRuleRequest request;
    pb::PlacementRule& rule = *request.mutable_rule() = saved;
    if (const absl::Status moved = co_await FollowKeyspace(cluster, contents, rule); !moved.ok()) {
      CO_RETURN_IF_ERROR(outcomes.Note(name, moved));
      continue;
    }
    if (std::ranges::any_of(present.rules(), [&](auto& one) { return AreSame(one, rule); }))
      continue;
    const auto set = co_await cluster.CallPd<pb::SetPlacementRuleResponse>(
        "flotilla.steering.v1.Steering/SetPlacementRule", request);
    CO_RETURN_IF_ERROR(Refused(name, set.status()));
    applied.push_back(name);
  }
  for (v1::Schedule schedule : wanted.schedules()) {
    const auto is_same = [&](auto& one) { return AreSame(one, schedule); };
    if (std::ranges::any_of(present.schedules(), is_same)) continue;
    // This cluster may be encrypted, and a missing choice must not count as consent here.
    schedule.set_allows_unencrypted(schedule.allows_unencrypted());
    if (std::ranges::any_of(present.schedules(), is_same)) continue;
    const std::string name = fmt::format("schedule {} to {}", schedule.name(), schedule.location());
    v1::JobsChange change;
    *change.mutable_set_schedule() = schedule;
    CO_RETURN_IF_ERROR(Refused(name, co_await cluster.ChangeJobs(change)));
    applied.push_back(name);
  }
  CO_RETURN_IF_ERROR(co_await ApplyQuotas(cluster, wanted, present, outcomes));
  co_return outcomes.Conclude();
}

}  // namespace flotilla::backup
