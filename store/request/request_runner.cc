#include "store/request/request_runner.h"

#include "absl/strings/str_cat.h"
#include "common/errors/errors.h"

namespace flotilla::store {

bool RequestRunner::IsOfCluster(const kvrpcpb::Context& context, rpc::Done& done) const {
  const uint64_t cluster_id = context.cluster_id();
  if (cluster_id == 0 || cluster_id == store_.cluster_id.value()) [[likely]]
    return true;
  std::move(done)(absl::InvalidArgumentError(
      absl::StrCat("cluster id mismatch: the request is for cluster ", cluster_id,
                   ", this store is in cluster ", store_.cluster_id.value())));
  return false;
}

absl::StatusOr<std::unique_ptr<rpc::Permit>> RequestRunner::AdmitWrite(
    size_t bytes, env::Duration allowed) const {
  // Its entry would be about as large; a smaller one is measured once it is made.
  if (bytes > 2 * max_entry_bytes_) [[unlikely]]
    return errors::RaftEntryTooLarge(RegionId(0), bytes, max_entry_bytes_);
  if (store_.admission == nullptr) return nullptr;
  return store_.admission->Acquire(bytes, allowed);
}

void RequestRunner::Send(RegionId region_id, multiraft::Proposal proposal,
                         rpc::Permit* permit) const {
  if (permit == nullptr || permit->is_due()) [[likely]]
    return store_.replicator->Propose(region_id, std::move(proposal));
  permit->AwaitTurn(
      [replicator = store_.replicator, region_id, proposal = std::move(proposal)]() mutable {
        replicator->Propose(region_id, std::move(proposal));
      });
}

}  // namespace flotilla::store
