// The keys that an operation on a range works on: raw keys, or transactional ones.
#ifndef FLOTILLA_CLIENT_SDK_RANGE_RANGE_SOURCE_H_
#define FLOTILLA_CLIENT_SDK_RANGE_RANGE_SOURCE_H_

#include "client/sdk/core.h"
#include "client/sdk/txn/services.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::client {

// The client or snapshot must outlive all operations on it.
struct RangeSource {
  static RangeSource Of(boundary::RawCore* raw) { return {static_cast<Core*>(raw)}; }
  static RangeSource Of(boundary::TxnEngine* engine);
  static RangeSource Of(boundary::TxnHandle* snapshot);

  // It is null if the client is an application's own implementation, which has no regions.
  Core* core = nullptr;
  // It is null for raw keys.
  txn::Services* transactions = nullptr;
  // The timestamp of the snapshot, or 0.
  Timestamp version = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RANGE_RANGE_SOURCE_H_
