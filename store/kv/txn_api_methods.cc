// The descriptors of TxnApi's methods.
#include "absl/strings/str_cat.h"
#include "common/base/request_sources.h"
#include "store/kv/txn_api.h"
#include "store/request/method.h"

namespace flotilla::store {
namespace {

// Stores resolve expired locks too, and so do the backups that PD runs.
constexpr auth::Callers kResolvers = auth::kAllRoles | auth::kUsers;

void KeysOfLocks(const auto& request, RequestKeys& keys) {
  keys.Keys(auth::kWrite, request.mutations());
  keys.Key(auth::kWrite, request.primary_lock());
}

void KeysOfPrewrite(const kvrpcpb::PrewriteRequest& request, RequestKeys& keys) {
  KeysOfLocks(request, keys);
  keys.Keys(auth::kWrite, request.secondaries());
}

bool PutsValues(const kvrpcpb::PrewriteRequest& request) {
  return std::ranges::any_of(request.mutations(), [](const kvrpcpb::Mutation& mutation) {
    return mutation.op() == kvrpcpb::Put || mutation.op() == kvrpcpb::Insert;
  });
}

// Its client declares that it needs these values in order to free space, as for DROP TABLE.
bool UsesReserve(const kvrpcpb::PrewriteRequest& request) {
  return request.context().disk_full_opt() != kvrpcpb::NotAllowedOnFull && PutsValues(request);
}

bool AddsData(const kvrpcpb::PrewriteRequest& request) {
  return PutsValues(request) && !UsesReserve(request);
}

bool DeletesPartOfRange(const kvrpcpb::PrewriteRequest& request) {
  return request.context().request_source() == kRangeDeletionSource;
}

void AuditPrewrite(const kvrpcpb::PrewriteRequest& request, AuditedRequest& audit) {
  const std::string transaction = absl::StrCat(" in transaction ", request.start_version());
  if (DeletesPartOfRange(request)) {
    audit.Destroy("delete from", "transactional keys",
                  absl::StrCat(request.mutations_size(), " of a range", transaction));
  }
  for (const kvrpcpb::Mutation& mutation : request.mutations()) {
    if (mutation.op() == kvrpcpb::Put || mutation.op() == kvrpcpb::Insert) {
      audit.Write("put" + transaction, mutation.key());
    } else if (mutation.op() == kvrpcpb::Del) {
      audit.Write("delete" + transaction, mutation.key());
    }
    const std::string_view database = DatabaseDroppedBy(mutation, audit.codec());
    if (!database.empty()) audit.Destroy("drop from", "database", database);
  }
}

bool IsDestructive(const kvrpcpb::PrewriteRequest& request, const KeyCodec& codec) {
  if (DeletesPartOfRange(request)) return true;
  return std::ranges::any_of(request.mutations(), [&codec](const kvrpcpb::Mutation& mutation) {
    return !DatabaseDroppedBy(mutation, codec).empty();
  });
}

void AuditRollback(const kvrpcpb::BatchRollbackRequest& request, AuditedRequest& audit) {
  const std::string operation = absl::StrCat("rollback of transaction ", request.start_version());
  for (const std::string& key : request.keys()) audit.Write(operation, key);
}

void AddTxnReads(TxnApi* api, Methods& methods) {
  methods.Add(&TxnApi::KvGet, api,
              {"tikvpb.Tikv/KvGet", kApplications, WorkClass::kRead, ItsKey<auth::kRead>});
  methods.Add(&TxnApi::KvBatchGet, api,
              {"tikvpb.Tikv/KvBatchGet", kApplications, WorkClass::kRead, ItsKeys<auth::kRead>});
  methods.Add(&TxnApi::KvScan, api,
              {"tikvpb.Tikv/KvScan", kApplications, WorkClass::kScan, ItsScan});
  methods.Add(&TxnApi::KvScanLock, api,
              {"tikvpb.Tikv/KvScanLock", kApplications, WorkClass::kScan, ItsRange<auth::kRead>});
  methods.Add(&TxnApi::MvccGetByKey, api,
              {"tikvpb.Tikv/MvccGetByKey", kApplications, WorkClass::kRead, ItsKey<auth::kRead>});
  methods.Add(&TxnApi::MvccGetByStartTs, api,
              {"tikvpb.Tikv/MvccGetByStartTs", auth::kClients, WorkClass::kScan});
  methods.Add(&TxnApi::GetStoreSafeTS, api,
              {"tikvpb.Tikv/GetStoreSafeTS", kApplications, WorkClass::kControl, NoKeys});
  methods.Add(&TxnApi::TxnChecksum, api,
              {"flotilla.dataset.v1.DataSets/TxnChecksum", kApplications, WorkClass::kScan,
               ItsRange<auth::kRead>});
}

}  // namespace

void TxnApi::AddMethods(Methods& methods) {
  AddTxnReads(this, methods);
  methods.Add(&TxnApi::KvPrewrite, this,
              {"tikvpb.Tikv/KvPrewrite", kApplications, WorkClass::kWrite, KeysOfPrewrite,
               AuditPrewrite, AddsData, IsDestructive, UsesReserve});
  methods.Add(&TxnApi::KvPessimisticLock, this,
              {"tikvpb.Tikv/KvPessimisticLock", kApplications, WorkClass::kLock, KeysOfLocks});
  // Stores carry out UnsafeDestroyRange with this.
  methods.Add(&TxnApi::KvDeleteRange, this,
              {"tikvpb.Tikv/KvDeleteRange", kApplications | auth::kStores, WorkClass::kErasure,
               ItsRange<auth::kWrite>, [](auto& request, auto& audit) {
                 audit.DestroyRange("transactional keys", request);
               }});
  methods.Add(&TxnApi::KvCommit, this,
              {"tikvpb.Tikv/KvCommit", kApplications, WorkClass::kUrgent, ItsKeys<auth::kWrite>});
  methods.Add(&TxnApi::KvBatchRollback, this,
              {"tikvpb.Tikv/KvBatchRollback", kApplications, WorkClass::kUrgent,
               ItsKeys<auth::kWrite>, AuditRollback});
  methods.Add(&TxnApi::KvCleanup, this,
              {"tikvpb.Tikv/KvCleanup", kApplications, WorkClass::kUrgent, ItsKey<auth::kWrite>});
  methods.Add(&TxnApi::KvTxnHeartBeat, this,
              {"tikvpb.Tikv/KvTxnHeartBeat", kApplications, WorkClass::kUrgent,
               [](auto& request, auto& keys) { keys.Key(auth::kWrite, request.primary_lock()); }});
  methods.Add(
      &TxnApi::KvCheckSecondaryLocks, this,
      {"tikvpb.Tikv/KvCheckSecondaryLocks", kResolvers, WorkClass::kUrgent, ItsKeys<auth::kWrite>});
  // Readers send these three too. Without the right to write they decide nothing: see LockProxy.
  methods.Add(&TxnApi::KvCheckTxnStatus, this,
              {"tikvpb.Tikv/KvCheckTxnStatus", kResolvers, WorkClass::kUrgent,
               [](auto& request, auto& keys) { keys.Primary(request.primary_key()); }});
  methods.Add(&TxnApi::KvResolveLock, this,
              {"tikvpb.Tikv/KvResolveLock", kResolvers, WorkClass::kUrgent, ItsKeys<auth::kRead>});
  methods.Add(
      &TxnApi::KVPessimisticRollback, this,
      {"tikvpb.Tikv/KVPessimisticRollback", kResolvers, WorkClass::kUrgent, ItsKeys<auth::kRead>});
}

}  // namespace flotilla::store
