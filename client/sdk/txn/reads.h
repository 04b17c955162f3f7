// Reads at one timestamp, which resolve the locks that they meet. Keys are request keys, results
// have user keys. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_READS_H_
#define FLOTILLA_CLIENT_SDK_TXN_READS_H_

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "client/sdk/txn/services.h"
#include "common/base/key_range.h"

namespace flotilla::client::txn {

// By user key, the commit timestamp of its value.
using Revisions = std::map<std::string, Timestamp, std::less<>>;

struct ReadView {
  Services* services;
  Timestamp version;
  ReadFrom read_from;
  RetryBudget budget;
  // If not null, ReadKeys adds those of the pairs that it returns.
  Revisions* revisions = nullptr;
};

// Returns the pairs that exist, in any order.
void ReadKeys(const ReadView& view, std::vector<std::string> keys,
              Callback<RawClient::Pairs> callback);

// Gets a request key and its new value, which is null for a delete. Returns false to stop.
using OverlayVisitor = absl::FunctionRef<bool(std::string_view, const std::string*)>;
// Visits what replaces the snapshot's data in a range, in the direction of the scan.
using Overlay = absl::AnyInvocable<void(const KeyRange&, OverlayVisitor)>;

// `overlay` may be empty. REQUIRES: `range` is not empty.
void ReadRange(const ReadView& view, KeyRange range, const ScanOptions& options, Overlay overlay,
               Callback<RawClient::Pairs> callback);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_READS_H_
