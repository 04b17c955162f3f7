#include "client/sdk/txn/revisions.h"

#include <memory>
#include <utility>

#include "client/sdk/txn/engine.h"

namespace flotilla::client::txn {

void ReadRevised(TxnClient& client, Timestamp version, const std::vector<std::string>& keys,
                 Callback<RevisedPairs> callback) {
  Services& services = static_cast<Engine*>(client.engine())->services();
  Core& core = services.core();
  if (absl::Status status = core.BeginOperation(); !status.ok()) {
    return std::move(callback)(std::move(status));
  }
  std::vector<std::string> request_keys;
  request_keys.reserve(keys.size());
  for (const std::string& key : keys) request_keys.push_back(core.codec().ToRequestKey(key));
  auto revisions = std::make_unique<Revisions>();
  const ReadView view{&services, version, ReadFrom::kLeader, core.RangeBudgetFor({}),
                      revisions.get()};
  ReadKeys(view, std::move(request_keys),
           [&core, revisions = std::move(revisions),
            callback = std::move(callback)](absl::StatusOr<RawClient::Pairs> pairs) mutable {
             if (pairs.ok()) {
               std::move(callback)(RevisedPairs{*std::move(pairs), std::move(*revisions)});
             } else {
               std::move(callback)(pairs.status());
             }
             core.EndOperation();
           });
}

absl::Status ExpectUnchanged(Transaction& txn, const KeyRange& range) {
  Session& session = *txn.handle()->session;
  return session.ExpectUnchanged(session.services()->codec().ToRequestRange(range));
}

void ExpectRevisionsToo(Transaction& txn) { txn.handle()->session->ExpectRevisionsToo(); }

}  // namespace flotilla::client::txn
