// Whether a request adds data, which a full disk and a spent quota refuse. Locks and the records of
// deletions take a little space too, but nothing could be freed without them.
#ifndef FLOTILLA_STORE_REQUEST_GROWTH_H_
#define FLOTILLA_STORE_REQUEST_GROWTH_H_

#include <algorithm>

#include "flotilla/group.pb.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store {

inline bool PutsValues(const kvrpcpb::PrewriteRequest& request) {
  return std::ranges::any_of(request.mutations(), [](const kvrpcpb::Mutation& mutation) {
    return mutation.op() == kvrpcpb::Put || mutation.op() == kvrpcpb::Insert;
  });
}

// Its client declares that it needs these values in order to free space, as for DROP TABLE. They
// are refused only when the disk's reserve runs low.
inline bool UsesReserve(const kvrpcpb::PrewriteRequest& request) {
  return request.context().disk_full_opt() != kvrpcpb::NotAllowedOnFull && PutsValues(request);
}

inline bool AddsData(const kvrpcpb::PrewriteRequest& request) {
  return PutsValues(request) && !UsesReserve(request);
}
inline bool AddsData(const kvrpcpb::RawPutRequest& /*request*/) { return true; }
inline bool AddsData(const kvrpcpb::RawBatchPutRequest& /*request*/) { return true; }
inline bool AddsData(const kvrpcpb::RawCASRequest& request) { return !request.delete_(); }
inline bool AddsData(const group::v1::WriteRequest& request) {
  return !std::ranges::all_of(request.mutations(), &group::v1::Mutation::remove);
}
inline bool AddsData(const kvrpcpb::RawDeleteRequest& /*request*/) { return false; }
inline bool AddsData(const kvrpcpb::RawBatchDeleteRequest& /*request*/) { return false; }
inline bool AddsData(const kvrpcpb::RawDeleteRangeRequest& /*request*/) { return false; }

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_GROWTH_H_
