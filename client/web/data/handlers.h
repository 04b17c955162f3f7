// The handlers of the data API, which routes.cc registers for both spaces. One that returns OK has
// responded or will; after an error, its caller responds.
#ifndef FLOTILLA_CLIENT_WEB_DATA_HANDLERS_H_
#define FLOTILLA_CLIENT_WEB_DATA_HANDLERS_H_

#include <atomic>
#include <memory>

#include "absl/status/status.h"
#include "client/web/call.h"
#include "client/web/data/arguments.h"
#include "client/web/data/json_thread.h"
#include "client/web/memory_budget.h"

namespace flotilla::web::data {

// The longest line that the reader of records takes.
inline constexpr size_t kMaxImportLineBytes = 64 << 20;

struct Request {
  // If the space is kTxn, its keyspace has transactions.
  CallPtr call;
  KeyRules keys;
  JsonThread* json_thread;
  // For the values that batches and scans have read, until their responses are formatted.
  MemoryBudget* values;
  // For long lines of imports.
  MemoryBudget* lines;
  // The events that all feeds hold to put them in order, or until they are sent.
  std::shared_ptr<std::atomic<size_t>> feed_bytes;
};

// These do not block.
absl::Status GetKey(const Request& request);
absl::Status PutKey(const Request& request);
absl::Status DeleteKey(const Request& request);
absl::Status ScanKeys(const Request& request);
absl::Status PostBatch(const Request& request);
absl::Status WatchKeys(const Request& request);

// These block until the transfer ends.
absl::Status ExportRecords(const Request& request);
absl::Status ImportRecords(const Request& request);

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_HANDLERS_H_
