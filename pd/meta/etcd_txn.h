// Evaluates transactions of etcd's API. A Range, Put or DeleteRange is a transaction of one
// operation.
//
// All comparisons, nested ones too, see the state before the transaction; each operation sees the
// writes before it. All writes have one revision.
//
// Pure: depends only on the stored state, and writes nothing.
#ifndef FLOTILLA_PD_META_ETCD_TXN_H_
#define FLOTILLA_PD_META_ETCD_TXN_H_

#include <cstddef>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "etcd/etcdserverpb.pb.h"
#include "flotilla/pd_meta.pb.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

// Comparisons, or operations of one branch. A nested transaction has what its parent leaves over.
inline constexpr int kMaxEtcdTxnOperations = 128;
// Comparisons and operations of all branches and levels together.
inline constexpr int kMaxEtcdTxnTotal = 1024;
inline constexpr int kMaxEtcdTxnDepth = 8;
inline constexpr size_t kMaxEtcdTxnBytes = 1536 << 10;
// Of the keys, values and history that one transaction reads.
inline constexpr size_t kMaxEtcdTxnReadBytes = 32 << 20;

// InvalidArgument: the request is malformed or too large, whatever the keys are.
absl::Status CheckEtcdTxn(const etcdserverpb::TxnRequest& request);

// Visits the operations of both branches, and those of nested transactions.
void VisitEtcdOperations(const etcdserverpb::TxnRequest& request,
                         absl::FunctionRef<void(const etcdserverpb::RequestOp&)> visit);

// Returns the response, whose headers have the revision only, and the `events` that the caller must
// commit. The state behind `reader` must not change meanwhile. Errors are those of etcd.
absl::StatusOr<etcdserverpb::TxnResponse> RunEtcdTxn(const MetaReader& reader,
                                                     const etcdserverpb::TxnRequest& request,
                                                     meta::v1::EtcdEvents& events);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_ETCD_TXN_H_
