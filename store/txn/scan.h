// The protocol's side of a transactional scan: from a request to a cursor's rules, and from its
// rows to a response. Pure functions, as in commands.h.
#ifndef FLOTILLA_STORE_TXN_SCAN_H_
#define FLOTILLA_STORE_TXN_SCAN_H_

#include <cstdint>

#include "absl/status/status.h"
#include "store/txn/commands.h"
#include "store/txn/cursor.h"

namespace flotilla::store::txn {

// The rules point into `context`.
ReadRules RulesOf(const kvrpcpb::Context& context, Timestamp version, bool key_only = false);
// REQUIRES: row.IsBlocked().
void DescribeBlock(const ReadRules& rules, const Row& row, kvrpcpb::KeyError* error);

// What the earlier steps of a scan have done.
struct ScanProgress {
  uint64_t rows = 0;
  uint64_t bytes = 0;
};
// Adds the cursor's rows to the response, up to the request's limit or until the cursor pauses.
absl::Status Scan(Cursor& cursor, engine::Budget& budget, const kvrpcpb::ScanRequest& request,
                  const ReadLimits& limits, ScanProgress& progress,
                  kvrpcpb::ScanResponse* response);

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_STORE_TXN_SCAN_H_
