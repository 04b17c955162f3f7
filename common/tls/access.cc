#include "common/tls/access.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::tls {
namespace {

constexpr Roles kClients = Role::kClient | Role::kAdmin;
constexpr Roles kEverybody = kClients | Role::kStore | Role::kPd;

// Methods that begin so; the first that fits counts, so single methods stand before their service.
struct Rule {
  std::string_view prefix;
  // Nothing: servers of the same kind.
  std::optional<Roles> callers;
};

// A method that is not here is for administrators: what changes something is open to others only if
// a client of the public protocol, a store or a member of PD needs it.
constexpr Rule kRules[] = {
    {"grpc.health.v1.Health/", Role::kAnybody},

    {"flotilla.encryption.v1.Encryption/GetStatus", kEverybody},

    // Stores.
    // Stores resolve expired locks with these, and so do the backups that PD runs.
    {"tikvpb.Tikv/KvCheck", kEverybody},
    {"tikvpb.Tikv/KvResolveLock", kEverybody},
    {"tikvpb.Tikv/KVPessimisticRollback", kEverybody},
    // Stores carry out UnsafeDestroyRange with these.
    {"tikvpb.Tikv/KvDeleteRange", kClients | Role::kStore},
    {"tikvpb.Tikv/RawDeleteRange", kClients | Role::kStore},
    {"tikvpb.Tikv/", kClients},
    {"import_sstpb.ImportSST/", kClients},
    {"flotilla.txn.v1.Locks/", kClients},
    {"flotilla.txn.v1.TxnPeers/", Role::kStore},
    {"flotilla.dataset.v1.DataSets/", kClients},
    {"flotilla.group.v1.Groups/", kClients},
    {"flotilla.query.v1.Queries/", kClients},
    {"flotilla.backup.v1.Backups/Export", kClients | Role::kPd},
    {"flotilla.feed.v1.Feeds/", kClients | Role::kPd},
    {"flotilla.inspection.v1.Inspection/", kEverybody},
    {"flotilla.raft.v1.RaftTransport/", std::nullopt},
    {"flotilla.snapshot.v1.SnapshotTransport/", std::nullopt},

    // PD, readable for all roles.
    {"pdpb.PD/BatchScanRegions", kEverybody},
    {"pdpb.PD/Get", kEverybody},
    {"pdpb.PD/IsBootstrapped", kEverybody},
    {"pdpb.PD/LoadGlobalConfig", kEverybody},
    {"pdpb.PD/QueryRegion", kEverybody},
    {"pdpb.PD/ScanRegions", kEverybody},
    {"pdpb.PD/Tso", kEverybody},
    {"pdpb.PD/Watch", kEverybody},
    {"keyspacepb.Keyspace/Get", kEverybody},
    {"keyspacepb.Keyspace/Load", kEverybody},
    {"keyspacepb.Keyspace/Watch", kEverybody},
    {"meta_storagepb.MetaStorage/Get", kEverybody},
    {"meta_storagepb.MetaStorage/Watch", kEverybody},
    {"resource_manager.ResourceManager/Get", kEverybody},
    {"resource_manager.ResourceManager/List", kEverybody},
    // Hands out tokens and stores nothing.
    {"resource_manager.ResourceManager/AcquireTokenBuckets", kEverybody},
    {"etcdserverpb.Cluster/MemberList", kEverybody},
    {"etcdserverpb.KV/Range", kEverybody},
    {"etcdserverpb.Lease/LeaseLeases", kEverybody},
    {"etcdserverpb.Lease/LeaseTimeToLive", kEverybody},
    {"etcdserverpb.Maintenance/Status", kEverybody},
    {"etcdserverpb.Watch/", kEverybody},
    {"flotilla.membership.v1.Membership/GetMembers", kEverybody},
    {"flotilla.repair.v1.Repair/GetChecks", kEverybody},
    {"flotilla.gc.v1.GcAdmin/GetStatus", kEverybody},
    {"flotilla.keyspace.v1.KeyspaceAdmin/GetSuccession", kEverybody},
    {"flotilla.backup.v1.BackupJobs/GetJobs", kEverybody},
    {"flotilla.usage.v1.Usage/GetUsage", kEverybody},
    {"flotilla.auth.v1.Auth/GetStatus", kEverybody},
    {"flotilla.auth.v1.Auth/CheckCall", kEverybody},
    // For the backups that PD runs.
    {"flotilla.auth.v1.Auth/Get", Role::kAdmin | Role::kPd},
    // Keys of users: for roles that may read them.
    {"flotilla.steering.v1.Steering/GetHotKeys", kClients},
    {"flotilla.steering.v1.Steering/Get", kEverybody},

    // PD, what clients may change. Clients that may split regions at stores may also scatter the
    // new regions: client-go does both in one call. Backups hold the garbage collection up for a
    // while.
    {"pdpb.PD/ScatterRegion", kClients},
    {"pdpb.PD/UpdateServiceGCSafePoint", kClients},
    {"pdpb.PD/SetGCBarrier", kClients | Role::kPd},
    {"pdpb.PD/DeleteGCBarrier", kClients | Role::kPd},
    {"flotilla.backup.v1.BackupJobs/RecordBackup", kClients | Role::kPd},

    // PD, what stores report and ask for.
    // `flotilla recover` makes regions, too.
    {"pdpb.PD/AllocID", Role::kStore | Role::kAdmin},
    {"pdpb.PD/AskBatchSplit", Role::kStore},
    {"pdpb.PD/AskSplit", Role::kStore},
    {"pdpb.PD/Bootstrap", Role::kStore},
    {"pdpb.PD/PutStore", Role::kStore},
    {"pdpb.PD/RegionHeartbeat", Role::kStore},
    {"pdpb.PD/Report", Role::kStore},
    {"pdpb.PD/StoreHeartbeat", Role::kStore},
    {"flotilla.registry.v1.StoreRegistry/", Role::kStore},
    {"flotilla.liveness.v1.Liveness/", Role::kStore},
    {"flotilla.auth.v1.Auth/Follow", Role::kStore},
    {"flotilla.usage.v1.Usage/Report", Role::kStore},
    {"flotilla.repair.v1.Repair/ReportCheck", Role::kStore},
    {"flotilla.pdrecovery.v1.PdRecovery/RefreshCopy", Role::kStore},

    // Among members of PD.
    {"flotilla.audit.v1.AuditLog/Append", Role::kPd},
    {"flotilla.founding.v1.Founding/", Role::kPd},
    {"flotilla.membership.v1.Membership/Join", Role::kPd},
    {"flotilla.meta.v1.EtcdLeader/", Role::kPd},
};

bool Fits(std::string_view pattern, const std::vector<std::string>& names) {
  const bool ends_so = pattern.front() == '*';
  if (ends_so) pattern.remove_prefix(1);
  return std::any_of(names.begin(), names.end(), [&](const std::string& name) {
    return ends_so ? name.ends_with(pattern) : name == pattern;
  });
}

bool FitsAny(const std::vector<std::string>& patterns, const std::vector<std::string>& names) {
  return std::any_of(patterns.begin(), patterns.end(),
                     [&](const std::string& pattern) { return Fits(pattern, names); });
}

Roles RolesBy(const config::Security& lists, const std::vector<std::string>& names) {
  Roles roles = Role::kAnybody;
  if (FitsAny(lists.client_names, names)) roles = roles | Role::kClient;
  if (FitsAny(lists.store_names, names)) roles = roles | Role::kStore;
  if (FitsAny(lists.pd_names, names)) roles = roles | Role::kPd;
  if (FitsAny(lists.admin_names, names)) roles = roles | Role::kAdmin;
  return roles;
}

}  // namespace

std::string Roles::ToString() const {
  constexpr std::pair<Role, const char*> kNames[] = {{Role::kAnybody, "anybody"},
                                                     {Role::kClient, "client"},
                                                     {Role::kStore, "store"},
                                                     {Role::kPd, "pd"},
                                                     {Role::kAdmin, "admin"}};
  std::string text;
  for (const auto& [role, name] : kNames) {
    if (!Meets(role)) continue;
    text += (text.empty() ? "" : " or ") + std::string(name);
  }
  return text;
}

Roles AccessPolicy::CallersOf(std::string_view method) const {
  for (const Rule& rule : kRules) {
    if (method.starts_with(rule.prefix)) return rule.callers.value_or(self_);
  }
  return Role::kAdmin;
}

// Process managers and load balancers, which have no certificate, ask for these.
bool AccessPolicy::IsProbe(std::string_view path) {
  return path == "/health" || path == "/ready" || path == "/ping";
}

Roles AccessPolicy::VisitorsOf(std::string_view path, bool changes) {
  // Profiles cost the server time, and slow requests name their callers.
  if (changes || path.starts_with("/debug/pprof/") || path.starts_with("/debug/slow"))
    return Role::kAdmin;
  return IsProbe(path) ? Role::kAnybody : kEverybody;
}

void AccessPolicy::SetLists(const config::Security& lists) {
  MutexLock lock(mutex_);
  lists_ = lists;
}

absl::Status AccessPolicy::SetLists(const config::Security& lists,
                                    const std::vector<std::string>& own_names) {
  RETURN_IF_ERROR(AccessPolicy(lists, self_).CheckSelf(own_names));
  SetLists(lists);
  return absl::OkStatus();
}

absl::Status AccessPolicy::CheckSelf(const std::vector<std::string>& names) const {
  if (RolesOf(names).Meets(self_)) return absl::OkStatus();
  config::Security lists;
  {
    MutexLock lock(mutex_);
    lists = lists_;
  }
  // A list of all certificates says nothing of this one. One with no role at all may serve alone.
  for (auto* list :
       {&lists.client_names, &lists.store_names, &lists.pd_names, &lists.admin_names}) {
    std::erase(*list, "*");
  }
  if (!RolesBy(lists, names).Meets(kEverybody)) return absl::OkStatus();
  const std::string self = Roles(self_).ToString();
  return absl::FailedPreconditionError(ToAbsl(fmt::format(
      "\"{}\" is the name of another role, not of {}: give this server its own certificate, such "
      "as {}.pem of `flotilla cert`, or put the name into security.{}-names",
      names.front(), self, self, self)));
}

Roles AccessPolicy::RolesOf(const std::vector<std::string>& names) const {
  MutexLock lock(mutex_);
  return RolesBy(lists_, names);
}

absl::Status CheckRoles(const std::vector<std::string>& names, Roles held, Roles wanted,
                        std::string_view what) {
  if (held.Meets(wanted)) return absl::OkStatus();
  if (names.empty()) {
    return absl::UnauthenticatedError(
        ToAbsl(fmt::format("{} requires a certificate with the role {}; none was presented", what,
                           wanted.ToString())));
  }
  return absl::PermissionDeniedError(
      ToAbsl(fmt::format("{} requires the role {}, which the certificate of \"{}\" does not have "
                         "(see the server's options security.*-names{})",
                         what, wanted.ToString(), names.front(),
                         held == Role::kAnybody ? ", and `flotilla user list`" : "")));
}

}  // namespace flotilla::tls
