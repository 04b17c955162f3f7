#include "client/feed/succession.h"

#include <utility>

#include "common/errors/errors.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::feed {

void AskSuccession(pdclient::PdClient& pd, keyspace::v1::GetSuccessionRequest request,
                   pdclient::Callback<Succession> done) {
  pd.CallMethod<keyspace::v1::GetSuccessionRequest, Succession>(
      "flotilla.keyspace.v1.KeyspaceAdmin/GetSuccession", std::move(request), std::move(done));
}

absl::Status CheckSameKeyspace(const Succession& succession, uint64_t after) {
  if (client::UnixTimeOf(after).count() >= succession.since_ms()) return absl::OkStatus();
  return errors::kHistoryLost.Status(
      "the keyspace was deleted or lost, and created again after timestamp ", after);
}

absl::Status CheckSameCluster(const Succession& succession, uint64_t after) {
  if (after < succession.taken_over_at()) {
    return errors::kHistoryLost.Status(
        "a promotion or a restore has taken the keys over from another cluster at timestamp ",
        succession.taken_over_at(), ", so commits up to ", after, " may be missing");
  }
  // A time such as '5m ago' is the last timestamp of its millisecond, and comes from no cluster.
  const auto time = client::UnixTimeOf(after);
  const bool is_time = client::UnixTimeOf(after + 1) != time;
  if (is_time || time.count() >= succession.founded_ms()) return absl::OkStatus();
  return errors::kHistoryLost.Status("revision ", after, " is older than this cluster");
}

}  // namespace flotilla::feed
