// What is checked of a request besides its keys (key_codec.h). All functions are pure.
#ifndef FLOTILLA_STORE_REQUEST_REQUEST_CHECKS_H_
#define FLOTILLA_STORE_REQUEST_REQUEST_CHECKS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/backup/fence.h"
#include "store/format/key_codec.h"
#include "store/request/local_reader.h"
#include "tikv/kvrpcpb.pb.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store {

absl::Status CheckColumnFamily(std::string_view cf);

// The TTL of the i-th pair.
absl::StatusOr<uint64_t> TtlOf(const kvrpcpb::RawBatchPutRequest& request, int i);

absl::Status CheckAnswerSize(uint64_t bytes, uint64_t limit);

// The engine ranges of a deletion of transactional keys in [start, end). Under API V2 both bounds
// must lie in the request's keyspace: unlike those of a read, they are not clipped to it.
absl::StatusOr<std::vector<KeyRange>> TxnRangesToDelete(const KeyCodec& codec,
                                                        const kvrpcpb::Context& context,
                                                        const std::string& start,
                                                        const std::string& end);

// Sums and locks reveal no rows. A restore needs the former, and garbage collection the latter.
Access ReadAccessOf(const auto& /*request*/) { return Access::kRead; }
inline Access ReadAccessOf(const kvrpcpb::ScanLockRequest& /*request*/) { return Access::kAny; }
inline Access ReadAccessOf(const backup::v1::ExportRequest& request) {
  const bool is_restore = request.context().request_source() == backup::kRestoreSource;
  return is_restore && request.omits_rows() ? Access::kAny : Access::kRead;
}

// With this request_source, KvDeleteRange leaves a range without records alone.
inline constexpr char kDestroySource[] = "flotilla-destroy";

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_REQUEST_CHECKS_H_
