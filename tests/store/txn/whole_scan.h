// A transactional scan from its beginning to its end, with a pause after every few records.
#ifndef FLOTILLA_TESTS_STORE_TXN_WHOLE_SCAN_H_
#define FLOTILLA_TESTS_STORE_TXN_WHOLE_SCAN_H_

#include <span>

#include "store/txn/scan.h"

namespace flotilla::store::txn {

// Without a snapshot in `options`, it takes one.
inline absl::Status WholeScan(const engine::KvEngine& engine, const kvrpcpb::ScanRequest& request,
                              std::span<const KeyRange> ranges, const ReadLimits& limits,
                              kvrpcpb::ScanResponse* response, Cursor::Options options = {}) {
  const auto snapshot = engine.NewSnapshot();
  if (options.snapshot == nullptr) options.snapshot = snapshot.get();
  options.reverse = request.reverse();
  options.expected_rows = request.limit();
  Cursor cursor(engine, {ranges.begin(), ranges.end()},
                RulesOf(request.context(), request.version(), request.key_only()), options);
  response->Clear();
  ScanProgress progress;
  absl::Status status = engine::Paused();
  for (uint64_t step = 0; engine::IsPaused(status); ++step) {
    engine::Budget budget(1 + step % 3, UINT64_MAX);
    status = Scan(cursor, budget, request, limits, progress, response);
  }
  return status;
}

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_TESTS_STORE_TXN_WHOLE_SCAN_H_
