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

// Users may call the methods that begin so. Stores also refuse every request without a rule in
// store/service/user_keys.h.
constexpr std::string_view kUserServices[] = {
    "grpc.health.v1.Health/",    "tikvpb.Tikv/",           "flotilla.dataset.v1.DataSets/",
    "flotilla.group.v1.Groups/", "flotilla.txn.v1.Locks/", "flotilla.query.v1.Queries/",
    "flotilla.feed.v1.Feeds/",
};

constexpr std::string_view kUserMethods[] = {
    "flotilla.backup.v1.Backups/Export",

    // PD's answers to these hold no keys.
    "etcdserverpb.Cluster/MemberList",
    "flotilla.auth.v1.Auth/CheckCall",
    "flotilla.auth.v1.Auth/GetSpread",
    "flotilla.keyspace.v1.KeyspaceAdmin/GetSuccession",
    "flotilla.membership.v1.Membership/GetMembers",
    "keyspacepb.Keyspace/GetAllKeyspaces",
    "keyspacepb.Keyspace/LoadKeyspace",
    "keyspacepb.Keyspace/LoadKeyspaceByID",
    "pdpb.PD/GetAllStores",
    "pdpb.PD/GetClusterInfo",
    "pdpb.PD/GetGCSafePoint",
    "pdpb.PD/GetMembers",
    "pdpb.PD/GetMinTS",
    "pdpb.PD/GetOperator",
    "pdpb.PD/GetStore",
    "pdpb.PD/Tso",

    // The handlers of these look at the caller.
    "etcdserverpb.KV/Range",
    "flotilla.auth.v1.Auth/Change",
    "flotilla.auth.v1.Auth/Get",
    "flotilla.gc.v1.GcAdmin/GetStatus",
    "flotilla.steering.v1.Steering/GetHotKeys",
    "flotilla.steering.v1.Steering/GetRegionSizes",
    "flotilla.usage.v1.Usage/GetUsage",
    "pdpb.PD/BatchScanRegions",
    "pdpb.PD/DeleteGCBarrier",
    "pdpb.PD/GetGCState",
    "pdpb.PD/GetPrevRegion",
    "pdpb.PD/GetRegion",
    "pdpb.PD/GetRegionByID",
    "pdpb.PD/QueryRegion",
    "pdpb.PD/ScanRegions",
    "pdpb.PD/ScatterRegion",
    "pdpb.PD/SetGCBarrier",
    "pdpb.PD/UpdateServiceGCSafePoint",
};

// client-go opens this stream at its start, and works without it. A user must not take TiDB's
// tokens, but the refusal says nothing about the user, so it is not audited.
constexpr std::string_view kOpenedUnasked = "resource_manager.ResourceManager/AcquireTokenBuckets";

bool AdmitsAsUser(const Method& method, const Caller& caller) {
  const bool is_for_every_role = method.callers.Meets(tls::Role::kClient) &&
                                 method.callers.Meets(tls::Role::kStore) &&
                                 method.callers.Meets(tls::Role::kPd);
  return caller.rights.has_value() && method.name != kOpenedUnasked &&
         (method.admits_users || (is_for_every_role && caller.role != Role::kNone));
}

}  // namespace

Method DescribeMethod(const tls::AccessPolicy& policy, const std::string& name) {
  const auto begins = [&name](std::string_view service) { return name.starts_with(service); };
  return {name, policy.CallersOf(name),
          std::ranges::any_of(kUserServices, begins) || std::ranges::count(kUserMethods, name) > 0};
}

absl::Status Caller::CheckCall(const Method& method) const {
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
  if (AdmitsAsUser(method, *this)) return absl::OkStatus();
  if (!is_limited()) {
    absl::Status status = tls::CheckRoles(credentials.names, roles(), method.callers, method.name);
    if (!status.ok()) return noted(std::move(status));
    if (!rights.has_value()) return status;
  }
  if (method.name == kOpenedUnasked) {
    return only_logs ? absl::OkStatus()
                     : errors::kPermissionDenied.Status("users may not call ", method.name);
  }
  return Refuse(absl::StrCat("may not call ", method.name, ", which no grant allows"));
}

bool Caller::MayCall(const Method& method) const {
  if (is_revoked || is_deleted) return false;
  if (AdmitsAsUser(method, *this)) return true;
  return !is_limited() && roles().Meets(method.callers);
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
