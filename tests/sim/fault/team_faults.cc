// What an administrator does to a team in the midst of its work: its grant is reduced, revoked and
// given back, and its keyspace gets quotas and a neighbour.
#include <spdlog/fmt/fmt.h>

#include <optional>

#include "tests/sim/fault/fault.h"

namespace flotilla::sim {
namespace {

using std::chrono::seconds;
using Outcome = std::shared_ptr<std::optional<absl::Status>>;

template <typename Response, typename Request>
Outcome AskAsAdministrator(Cluster& cluster, const char* method, const Request& request) {
  auto outcome = std::make_shared<std::optional<absl::Status>>();
  cluster.clients().front()->pd().CallMethod<Request, Response>(
      method, request,
      [outcome](const absl::StatusOr<Response>& answer) { *outcome = answer.status(); });
  return outcome;
}

Outcome ChangeApp(Cluster& cluster, std::optional<auth::Right> right) {
  auth::v1::ChangeRequest request;
  auth::v1::RightsChange& change = *request.mutable_change();
  change.set_name("app");
  if (right.has_value()) {
    change.mutable_grant()->mutable_scope()->set_keyspace("DEFAULT");
    change.mutable_grant()->set_right(*right);
  } else {
    change.mutable_create();
  }
  return AskAsAdministrator<auth::v1::ChangeResponse>(cluster, "flotilla.auth.v1.Auth/Change",
                                                      request);
}

Outcome SetDefaultQuota(Cluster& cluster, uint64_t bytes, uint64_t rate, bool audits) {
  usage::v1::SetQuotaRequest request;
  usage::v1::Quota& quota = *request.mutable_change();
  quota.set_keyspace("DEFAULT");
  quota.set_size_bytes(bytes);
  quota.set_requests_per_second(rate);
  quota.set_audits_writes(audits);
  return AskAsAdministrator<usage::v1::SetQuotaResponse>(
      cluster, "flotilla.usage.v1.Usage/SetQuota", request);
}

bool ChangeGrant(Cluster& cluster, env::Random& random) {
  const auth::Right right =
      random.Chance(0.6) ? auth::kWrite : (random.Chance(0.5) ? auth::kRead : auth::v1::RIGHT_NONE);
  cluster.Note(fmt::format("app gets the right \"{}\"", auth::NameOf(right)));
  ChangeApp(cluster, right);
  return true;
}

bool ChangeQuota(Cluster& cluster, env::Random& random) {
  const uint64_t bytes = random.Chance(0.3) ? random.Between(1, 5000) : 0;
  const uint64_t rate = random.Chance(0.5) ? random.Between(5, 200) : 0;
  cluster.Note(fmt::format("a quota of {} bytes and {}/s", bytes, rate));
  SetDefaultQuota(cluster, bytes, rate, random.Chance(0.5));
  return true;
}

// From then on requests take turns in the stores.
bool AddNeighbour(Cluster& cluster, env::Random&) {
  cluster.Note("another keyspace uses the stores");
  for (const auto& node : cluster.stores()) {
    if (!node->IsServing()) continue;
    const store::Entrance::Parts& store = node->core().entrance().parts();
    store.sharing->OnRequest(99, store.clock->Now());
  }
  return true;
}

}  // namespace

bool MendRights(Cluster& cluster) {
  const auto insist = [&cluster](const std::function<Outcome()>& ask) {
    for (int attempt = 0; attempt < 60; ++attempt) {
      const Outcome outcome = ask();
      if (!Await(
              cluster, [&] { return outcome->has_value(); }, seconds(60)))
        return false;
      if ((*outcome)->ok() || absl::IsAlreadyExists(**outcome)) return true;
      cluster.world().RunFor(seconds(1));
    }
    return false;
  };
  const bool is_mended = insist([&] { return ChangeApp(cluster, std::nullopt); }) &&
                         insist([&] { return ChangeApp(cluster, auth::kWrite); }) &&
                         insist([&] { return SetDefaultQuota(cluster, 0, 0, false); });
  cluster.world().RunFor(seconds(2));
  return is_mended;
}

void AddTeamFaults(Faults& faults) {
  faults.push_back(std::make_unique<SimpleFault>("grant", ChangeGrant));
  faults.push_back(std::make_unique<SimpleFault>("quota", ChangeQuota));
  faults.push_back(std::make_unique<SimpleFault>("neighbour", AddNeighbour));
}

}  // namespace flotilla::sim
