#include "client/sdk/keyspace_succession.h"

#include <utility>

#include "common/errors/errors.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::client {

void AskSuccession(pdclient::PdClient& pd, keyspace::v1::GetSuccessionRequest request,
                   pdclient::Callback<Succession> done) {
  pd.CallMethod<keyspace::v1::GetSuccessionRequest, Succession>(
      "flotilla.keyspace.v1.KeyspaceAdmin/GetSuccession", std::move(request), std::move(done));
}

absl::Status CheckSameKeyspace(int64_t since_ms, uint64_t timestamp) {
  if (UnixTimeOf(timestamp).count() >= since_ms) return absl::OkStatus();
  return errors::kHistoryLost.Status(
      "the keyspace was deleted or lost, and created again after timestamp ", timestamp);
}

}  // namespace flotilla::client
