// Queries that do not block, so that the checks of scans also apply to them.
#ifndef FLOTILLA_TESTS_WORKLOAD_QUERY_SCAN_H_
#define FLOTILLA_TESTS_WORKLOAD_QUERY_SCAN_H_

#include <memory>

#include "client/query/execution.h"
#include "common/env/random.h"

namespace flotilla::testing {

using ExecutionPtr = std::shared_ptr<query::Execution>;

// Runs the map phase, and calls back with its outcome.
void MapAsync(const ExecutionPtr& execution, const client::RangeSource& source,
              client::RawClient::StatusCallback done);

// Returns what a scan would, from tiny pieces on random replicas. `limit` 0: none.
void ScanByQuery(const client::RangeSource& source, const client::Range& range, uint64_t limit,
                 env::Random& random, client::RawClient::Callback<client::RawClient::Pairs> done);

}  // namespace flotilla::testing

#endif  // FLOTILLA_TESTS_WORKLOAD_QUERY_SCAN_H_
