// Transactions that append to lists and read them, and whether they are possible under snapshot
// isolation with real-time order. No timestamp of the database is trusted.
//
// Elements are unique, so the longest read of a list gives the order of its versions, and with it
// the dependencies between transactions: ww (overwrites), wr (reads from), rw (misses a write) and
// rt (begins after the end of). Snapshot isolation forbids every cycle without two rw edges in a
// row; write skew has two. The anomalies have the names of Adya's thesis and of Elle.
//
// The cost is O(n log n) in the transactions, and linear in the elements read. Not thread-safe.
#ifndef FLOTILLA_TESTS_CHECK_APPEND_HISTORY_H_
#define FLOTILLA_TESTS_CHECK_APPEND_HISTORY_H_

#include <cstdint>
#include <string>
#include <vector>

#include "tests/support/violations.h"

namespace flotilla::testing {

struct AppendTxn {
  enum class Outcome { kCommitted, kFailed, kUnknown };
  using List = std::vector<uint32_t>;

  struct Step {
    static Step Append(uint32_t key, uint32_t element) { return {key, true, {element}}; }
    static Step Read(uint32_t key, const List& list) { return {key, false, list}; }

    uint32_t key = 0;
    bool is_append = false;
    // The one that is appended, or all that were read.
    List elements{};
  };

  std::vector<Step> steps{};
  Outcome outcome = Outcome::kCommitted;
  // On one clock or counter for all clients.
  uint64_t began = 0;
  uint64_t ended = 0;
  // Reads the past, and so may miss commits that were acknowledged before it began.
  bool is_stale = false;
  // For people.
  std::string note{};

  std::string Describe() const;
};

// Each violation starts with the anomaly's name, and calls a transaction T and its index.
// REQUIRES: no element is appended twice, and the history ends with reads of all lists.
void CheckAppendHistory(const std::vector<AppendTxn>& history, Violations* violations);

}  // namespace flotilla::testing

#endif  // FLOTILLA_TESTS_CHECK_APPEND_HISTORY_H_
