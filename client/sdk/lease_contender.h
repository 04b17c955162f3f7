// Gets a Lease.
//
// A contender claims the absent key, gets a timestamp from PD, and confirms that the key still has
// its claim. The timestamp is the fencing token. A later holder can claim only after that
// confirmation, so its token is greater, whatever the clocks do. No claim is sent twice, so a
// delayed request cannot bring back one that has expired.
//
// A contender that gives up deletes what it has written. A claim expires within seconds, because
// its request may arrive after that.
#ifndef FLOTILLA_CLIENT_SDK_LEASE_CONTENDER_H_
#define FLOTILLA_CLIENT_SDK_LEASE_CONTENDER_H_

#include <memory>

#include "client/sdk/lease.h"

namespace flotilla::client {

// Aborted: the lock is held. `core` is that of raw keys. Thread-safe.
void AcquireLease(Core* core, Lease::Terms terms, RawClient::Callback<std::shared_ptr<Lease>> done);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_LEASE_CONTENDER_H_
