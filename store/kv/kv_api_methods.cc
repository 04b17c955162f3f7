// The descriptors of KvApi's methods.
#include "store/kv/kv_api.h"
#include "store/request/method.h"

namespace flotilla::store {
namespace {

// It adds no data, so a full disk or a spent quota must not cost its sender a lock.
bool RenewsLease(const kvrpcpb::RawCASRequest& request) {
  constexpr size_t kMaxLeaseBytes = 1024;
  return request.ttl() != 0 && !request.previous_not_exist() &&
         request.value().size() <= kMaxLeaseBytes && request.value() == request.previous_value();
}

void AddRawReads(KvApi* api, Methods& methods) {
  methods.Add(&KvApi::RawGet, api,
              {"tikvpb.Tikv/RawGet", kApplications, WorkClass::kRead, ItsKey<auth::kRead>});
  methods.Add(&KvApi::RawGetKeyTTL, api,
              {"tikvpb.Tikv/RawGetKeyTTL", kApplications, WorkClass::kRead, ItsKey<auth::kRead>});
  methods.Add(&KvApi::RawBatchGet, api,
              {"tikvpb.Tikv/RawBatchGet", kApplications, WorkClass::kRead, ItsKeys<auth::kRead>});
  methods.Add(&KvApi::RawScan, api,
              {"tikvpb.Tikv/RawScan", kApplications, WorkClass::kScan, ItsScan});
  methods.Add(
      &KvApi::RawBatchScan, api,
      {"tikvpb.Tikv/RawBatchScan", kApplications, WorkClass::kScan, [](auto& request, auto& keys) {
         for (const auto& range : request.ranges()) keys.Scan(range, request.reverse());
       }});
  methods.Add(&KvApi::RawChecksum, api,
              {"tikvpb.Tikv/RawChecksum", kApplications, WorkClass::kScan, ItsRange<auth::kRead>});
  methods.Add(&KvApi::ScanWithTtls, api,
              {"flotilla.dataset.v1.DataSets/Scan", kApplications, WorkClass::kScan, ItsScan});
  methods.Add(&KvApi::ChecksumWithHash, api,
              {"flotilla.dataset.v1.DataSets/Checksum", kApplications, WorkClass::kScan,
               ItsRange<auth::kRead>});
}

void AddRawWrites(KvApi* api, Methods& methods) {
  methods.Add(&KvApi::RawPut, api,
              {"tikvpb.Tikv/RawPut", kApplications, WorkClass::kWrite, ItsKey<auth::kWrite>,
               [](auto& request, auto& audit) { audit.Write("put", request.key()); }, Always});
  methods.Add(&KvApi::RawBatchPut, api,
              {"tikvpb.Tikv/RawBatchPut", kApplications, WorkClass::kWrite,
               [](auto& request, auto& keys) { keys.Keys(auth::kWrite, request.pairs()); },
               [](auto& request, auto& audit) {
                 for (const auto& pair : request.pairs()) audit.Write("put", pair.key());
               },
               Always});
  methods.Add(
      &KvApi::RawCompareAndSwap, api,
      {"tikvpb.Tikv/RawCompareAndSwap", kApplications, WorkClass::kWrite, ItsKey<auth::kWrite>,
       [](auto& request, auto& audit) { audit.Write("compare-and-swap", request.key()); },
       [](auto& request) { return !request.delete_() && !RenewsLease(request); }});
  methods.Add(&KvApi::RawDelete, api,
              {"tikvpb.Tikv/RawDelete", kApplications, WorkClass::kWrite, ItsKey<auth::kWrite>,
               [](auto& request, auto& audit) { audit.Write("delete", request.key()); }});
  methods.Add(&KvApi::RawBatchDelete, api,
              {"tikvpb.Tikv/RawBatchDelete", kApplications, WorkClass::kWrite,
               ItsKeys<auth::kWrite>, [](auto& request, auto& audit) {
                 for (const auto& key : request.keys()) audit.Write("delete", key);
               }});
  // Stores carry out UnsafeDestroyRange with this.
  methods.Add(&KvApi::RawDeleteRange, api,
              {"tikvpb.Tikv/RawDeleteRange", kApplications | auth::kStores, WorkClass::kErasure,
               ItsRange<auth::kWrite>,
               [](auto& request, auto& audit) { audit.DestroyRange("raw keys", request); }});
}

void KeysOfSplit(const kvrpcpb::SplitRegionRequest& request, RequestKeys& keys) {
  keys.Keys(auth::kOwner, request.split_keys());
  if (!request.split_key().empty()) keys.Key(auth::kOwner, request.split_key());
}

}  // namespace

void KvApi::AddMethods(Methods& methods) {
  AddRawReads(this, methods);
  AddRawWrites(this, methods);
  methods.Add(&KvApi::SplitRegion, this,
              {"tikvpb.Tikv/SplitRegion", kApplications, WorkClass::kControl, KeysOfSplit});
  methods.Add(
      &KvApi::GetLimits, this,
      {"flotilla.dataset.v1.DataSets/GetLimits", kApplications, WorkClass::kControl, NoKeys});
  methods.Add(&KvApi::GetHealthFeedback, this,
              {.name = "tikvpb.Tikv/GetHealthFeedback",
               .callers = kApplications,
               .work = WorkClass::kControl,
               .keys = NoKeys,
               .is_for_store = true});
  // RangeDestroyer bounds these calls.
  methods.Add(
      &KvApi::UnsafeDestroyRange, this,
      {.name = "tikvpb.Tikv/UnsafeDestroyRange",
       .callers = kApplications,
       .work = WorkClass::kControl,
       .keys = ItsRange<auth::kOwner>,
       .audit = [](auto& request, auto& audit) { audit.DestroyRange("all versions", request); },
       .destroys = [](auto&, auto&) { return true; },
       .is_for_store = true});
}

}  // namespace flotilla::store
