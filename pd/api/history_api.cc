#include "pd/api/history_api.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/history_keyspace.h"
#include "common/base/release.h"
#include "pd/api/audit.h"
#include "pd/api/barrier_change.h"
#include "pd/api/gc_api.h"
#include "pd/gc/gc_rules.h"
#include "pd/keyspace/keyspace_rules.h"

namespace flotilla::pd {
namespace {

// The keyspaces whose history barriers ask for. None: all of them.
std::optional<std::set<uint32_t>> KeyspacesWithHeldHistory(const MetaReader& reader,
                                                           int64_t now_ms) {
  std::set<uint32_t> held;
  for (const meta::v1::GcBarrier& barrier : AllBarriers(reader)) {
    if (!barrier.has_history_of() || IsBarrierExpired(barrier, now_ms)) continue;
    // A user's barrier has no effect on keyspaces that the user may not read.
    const auto& allowed = barrier.keyspaces();
    if (barrier.history_of().empty()) {
      if (allowed.empty()) return std::nullopt;
      held.insert(allowed.begin(), allowed.end());
    } else if (const auto keyspace = MustRead(reader.KeyspaceByName(barrier.history_of()))) {
      if (allowed.empty() || std::ranges::count(allowed, keyspace->id()) > 0) {
        held.insert(keyspace->id());
      }
    }
  }
  return held;
}

}  // namespace

absl::Status CheckCanSwitchHistory(const LeaderState& state) {
  if (state.version.load() >= kNewestClusterVersion) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("this use of history needs the cluster version ",
                   kNewestClusterVersion.ToString(), "; finish the upgrade first"));
}

void HistoryApi::Switch(const history::v1::SwitchRequest& request,
                        history::v1::SwitchResponse* response, rpc::Done done) {
  auto state = guard_->EnterBootstrapped(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  absl::Status status = CheckCanSwitchHistory(*state);
  status.Update(CheckKeyspaceName(request.keyspace()));
  const auto keyspace = MustRead(store_->reader().KeyspaceByName(request.keyspace()));
  if (!keyspace.has_value()) {
    status.Update(
        absl::NotFoundError(absl::StrCat("keyspace \"", request.keyspace(), "\" does not exist")));
  }
  if (!keyspace.has_value() || !status.ok()) {
    return FinishWithError(status, response->mutable_header(), std::move(done));
  }
  meta::v1::Command command;
  command.mutable_switch_history()->set_keyspace_id(keyspace->id());
  command.mutable_switch_history()->set_is_on(request.is_on());
  *command.mutable_audit() =
      AuditNote(request.header(), "change", absl::StrCat("keyspace ", request.keyspace()))
          .Add(kHistoryEntry, keyspace->config().contains(kHistoryEntry) ? "on" : "off",
               request.is_on() ? "on" : "off")
          .Take();
  auto on_result = [state, response](const meta::v1::Result& result) {
    state->directive_source.AddKeyspace(result.keyspace());
    *response->mutable_keyspace() = result.keyspace();
  };
  ProposeThen(store_, state, std::move(command), response->mutable_header(), std::move(done),
              std::move(on_result));
}

void HistoryApi::Hold(const history::v1::HoldRequest& request, history::v1::HoldResponse* response,
                      rpc::Admitted call) {
  auto state = guard_->Enter(request.header(), response->mutable_header(), call.done);
  if (state == nullptr) return;
  absl::Status status = CheckCanSwitchHistory(*state);
  status.Update(CheckTimeIsConfirmed(*state));
  if (!request.keyspace().empty()) status.Update(CheckKeyspaceName(request.keyspace()));
  meta::v1::Command command;
  if (status.ok()) status = CheckSafePoint(*store_, *clock_, request.barrier_ts());
  if (status.ok()) {
    status = BarrierChange(store_, call.caller.get(), &request.header(), request.barrier_id(),
                           clock_->WallMillis())
                 .Set(request.barrier_ts(), request.ttl_seconds(), command);
  }
  if (!status.ok())
    return FinishWithError(status, response->mutable_header(), std::move(call.done));
  command.mutable_set_gc_barrier()->mutable_barrier()->set_history_of(request.keyspace());
  ProposeThen(store_, std::move(state), std::move(command), response->mutable_header(),
              std::move(call.done), [](const meta::v1::Result&) {});
}

void HistoryApi::GetWish(const history::v1::GetWishRequest& request,
                         history::v1::GetWishResponse* response, rpc::Done done) {
  const auto state = guard_->Enter(request.header(), response->mutable_header(), done);
  if (state == nullptr) return;
  if (absl::Status status = CheckTimeIsConfirmed(*state); !status.ok())
    return std::move(done)(status);
  response->set_is_available(CheckCanSwitchHistory(*state).ok());
  auto on = KeyspacesWithHeldHistory(store_->reader(),
                                     state->clocks_disagree() ? 0 : clock_->WallMillis());
  response->set_is_on_for_all(!on.has_value());
  if (!on.has_value()) return std::move(done)(absl::OkStatus());
  for (const uint32_t id : state->directive_source.SwitchedKeyspaces()) {
    if (!HasHistoryBit(id)) on->insert(id);
    if (!on->contains(id)) response->add_off(id);
  }
  for (const uint32_t id : *on) {
    if (!HasHistoryBit(id)) response->add_on(id);
  }
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::pd
