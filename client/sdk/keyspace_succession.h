// Whether a timestamp belongs to the keyspace that has a name now, or to a deleted one before it.
#ifndef FLOTILLA_CLIENT_SDK_KEYSPACE_SUCCESSION_H_
#define FLOTILLA_CLIENT_SDK_KEYSPACE_SUCCESSION_H_

#include <cstdint>

#include "absl/status/status.h"
#include "common/pdclient/pd_client.h"
#include "flotilla/keyspace.pb.h"

namespace flotilla::client {

using Succession = keyspace::v1::GetSuccessionResponse;

void AskSuccession(pdclient::PdClient& pd, keyspace::v1::GetSuccessionRequest request,
                   pdclient::Callback<Succession> done);

// HistoryLost: at `timestamp`, the keyspace's name belonged to another keyspace. `since_ms` is as
// in Succession.
absl::Status CheckSameKeyspace(int64_t since_ms, uint64_t timestamp);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_KEYSPACE_SUCCESSION_H_
