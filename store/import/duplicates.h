// The stream DuplicateDetect, with which TiDB learns that an imported unique index is not unique.
// It returns the Puts of each key that has several since its last Delete, the newest first. With
// min_commit_ts, a key's versions end with the first one at or below it. The search fails at a
// key whose older versions garbage collection has removed.
//
// The search goes page by page, each a linearizable read of its own, and reads the next one when
// the last has been sent. So a slow client holds no snapshot, and one page of memory.
//
// Threads: the handler is called on the loop thread, and reads on the executor.
#ifndef FLOTILLA_STORE_IMPORT_DUPLICATES_H_
#define FLOTILLA_STORE_IMPORT_DUPLICATES_H_

#include <cstdint>
#include <functional>
#include <memory>

#include "common/rpc/stream.h"
#include "store/kv/txn_api.h"

namespace flotilla::store {

// A page ends with the pair that reaches this size, or when it has looked at so many keys.
inline constexpr uint64_t kDuplicatePageBytes = 1 << 20;
inline constexpr uint64_t kDuplicatePageKeys = 1 << 16;

// All must outlive the stream.
struct DuplicateSearchParts {
  const KvDependencies* store = nullptr;
  const RequestRunner* runner = nullptr;
  const TxnApi* txn = nullptr;
  // Called once, when the stream is closed.
  std::function<void()> on_ended;
};
std::shared_ptr<rpc::StreamHandler> NewDuplicateSearch(DuplicateSearchParts parts,
                                                       std::shared_ptr<rpc::StreamControl> control);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_IMPORT_DUPLICATES_H_
