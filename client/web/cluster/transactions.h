// The locks of a keyspace, the transactions that hold them, and garbage collection, as the console
// gets them. Timestamps are strings, because JavaScript's numbers have 53 bits.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_TRANSACTIONS_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_TRANSACTIONS_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/toolkit/json.h"
#include "client/toolkit/key_spaces.h"
#include "common/base/key_range.h"
#include "common/env/clock.h"
#include "common/pdclient/pd_client.h"
#include "flotilla/client/txn_types.h"
#include "flotilla/gc.pb.h"

namespace flotilla::web {

struct LockSurvey {
  static constexpr size_t kMaxLocks = 1000;

  struct Failure {
    KeyRange keys;
    std::string error;
  };

  // In key order.
  std::vector<client::LockRecord> locks;
  // The regions that did not answer.
  std::vector<Failure> failures;
  // The key at which the survey stopped, because of too many locks or after too long a time.
  std::optional<std::string> cut_at;
};

// Starts to read the first `limit` locks of a range of user keys.
using LockScanner = std::function<void(const KeyRange& keys, size_t limit,
                                       pdclient::Callback<std::vector<client::LockRecord>> done)>;

// Scans each region by itself, so that one that is unavailable does not hide the others' locks.
// `borders` are the user keys at which regions begin. Blocks for a few seconds at most, if each
// scan does.
LockSurvey SurveyLocks(const std::vector<std::string>& borders, const LockScanner& scan,
                       const env::Clock& clock);

// {"now_ms", "locks", "transactions": the oldest first, "failures", "cut_at"?}. Keys are in the
// escaped form of the command line, and shortened.
toolkit::Json LocksToJson(const LockSurvey& survey, client::Timestamp now);

toolkit::Json GcToJson(const gc::v1::GetStatusResponse& status, const toolkit::KeySpaces& spaces);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_TRANSACTIONS_H_
