#include "client/sdk/txn/validator.h"

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/lock_resolver.h"
#include "client/sdk/txn/obstacles.h"

namespace flotilla::client::txn {
namespace {

Keys ExpectedKeys(const CommitPlan& plan) {
  Keys keys{{}, plan.owner};
  for (const WriteBuffer::Expectation* each : plan.expected) keys.views.emplace_back(each->first);
  return keys;
}

class Validator final : public TxnFanout<&StoreConnection::KvBatchGet> {
 public:
  Validator(Services* services, const CommitPlan& plan, Timestamp commit_ts,
            StatusCallback callback)
      : TxnFanout(services, ExpectedKeys(plan)),
        plan_(plan),
        txn_(*plan.txn),
        commit_ts_(commit_ts),
        callback_(std::move(callback)) {}

 private:
  void Fill(Part& part) override {
    part.request().set_version(commit_ts_);
    FillKeys(part);
    // The read passes the transaction's own locks.
    kvrpcpb::Context& context = *part.request().mutable_context();
    if (context.resolved_locks().empty()) context.add_resolved_locks(txn_.start_ts);
  }

  void OnResponse(Part& part) override {
    Obstacles obstacles(part.response());
    if (obstacles.is_too_large() && part.size() > 1) {
      part.LimitKeys(part.size() / 2);
      return part.Resend();
    }
    if (obstacles.error != nullptr) {
      return part.Done(ToStatus(services().codec(), txn_.start_ts, *obstacles.error));
    }
    if (!obstacles.locks.empty()) return OnLocks(part, std::move(obstacles.locks));
    part.Done(Compare(part));
  }

  absl::Status Compare(Part& part) {
    std::map<std::string_view, std::string_view> found;
    for (const kvrpcpb::KvPair& pair : part.response().pairs()) found[pair.key()] = pair.value();
    for (size_t i = part.begin(); i < part.end(); ++i) {
      const auto pair = found.find(key(i));
      const std::optional<std::string>& expected = plan_.expected[i]->second;
      if (pair == found.end() ? !expected : expected == pair->second) continue;
      return UnexpectedValue(services().codec(), txn_.start_ts, key(i));
    }
    return absl::OkStatus();
  }

  // This transaction holds locks. As in the prewrite, it waits only for an older one, so that two
  // that each expect what the other writes do not deadlock.
  void OnLocks(Part& part, Locks locks) {
    auto on_resolved = [this, &part](absl::StatusOr<Resolution> resolution) {
      if (!resolution.ok()) return part.Done(resolution.status());
      part.PassLocks(commit_ts_, *resolution);
      if (!resolution->live) return part.Resend();
      const kvrpcpb::LockInfo& lock = *resolution->live;
      const bool is_older = lock.lock_version() < txn_.start_ts;
      if (is_older && part.ResendAfterLock(txn_.options.lock_wait_timeout)) return;
      part.Done(BlockedBy(services().codec(), TxnError::Kind::kConflict, txn_.start_ts, lock));
    };
    ResolveLocks(&services(), std::move(locks), {.reader = commit_ts_}, part.budget(),
                 std::move(on_resolved));
  }

  void Finish(absl::Status status) override { std::move(callback_)(std::move(status)); }

  const CommitPlan& plan_;
  const TxnIdentity& txn_;
  const Timestamp commit_ts_;
  StatusCallback callback_;
};

}  // namespace

void Validate(Services* services, const CommitPlan& plan, Timestamp commit_ts, RetryBudget budget,
              StatusCallback callback) {
  (new Validator(services, plan, commit_ts, std::move(callback)))->Start(budget);
}

}  // namespace flotilla::client::txn
