#include "client/sdk/txn/validator.h"

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/sdk/range/range_cursor.h"
#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/lock_resolver.h"
#include "client/sdk/txn/obstacles.h"
#include "flotilla/feed.pb.h"

namespace flotilla::client::txn {
namespace {

constexpr StoreMethod<feed::v1::ReadRequest, feed::v1::ReadResponse> kReadChangesMethod(
    "flotilla.feed.v1.Feeds/Read");

Keys ExpectedKeys(const CommitPlan& plan) {
  Keys keys{{}, plan.owner};
  for (const WriteBuffer::Expectation* each : plan.expected) keys.views.emplace_back(each->first);
  return keys;
}

// This transaction holds locks. As in the prewrite, it waits only for an older one, so that two
// that each expect what the other writes do not deadlock.
template <typename Resend, typename Fail>
void PassOrGiveWay(Services* services, const TxnIdentity& txn, Timestamp commit_ts, TxnOpBase& op,
                   Locks locks, Resend resend, Fail fail) {
  auto on_resolved = [=, &txn, &op](absl::StatusOr<Resolution> resolution) {
    if (!resolution.ok()) return fail(resolution.status());
    op.PassLocks(commit_ts, *resolution);
    if (!resolution->live) return resend();
    const kvrpcpb::LockInfo& lock = *resolution->live;
    const bool is_older = lock.lock_version() < txn.start_ts;
    if (is_older && op.ResendAfterLock(txn.options.lock_wait_timeout)) return;
    fail(BlockedBy(services->codec(), TxnError::Kind::kConflict, txn.start_ts, lock));
  };
  ResolveLocks(services, std::move(locks), {.reader = commit_ts}, op.budget(),
               std::move(on_resolved));
}

// Asks for the first change of a range since the start, as a feed would.
class RangeValidator final : public TxnOp<&kReadChangesMethod> {
 public:
  RangeValidator(Services* services, const TxnIdentity& txn, KeyRange range, Timestamp commit_ts,
                 RetryBudget budget, StatusCallback callback)
      : TxnOp(services, budget),
        txn_(txn),
        cursor_(std::move(range), {.has_limit = true}),
        callback_(std::move(callback)) {
    request().set_transactional(true);
    request().set_after(txn.start_ts);
    request().set_version(commit_ts);
    request().mutable_context()->add_resolved_locks(txn.start_ts);
  }

 private:
  Locator::Position position() const override { return cursor_.position(); }
  Locator::Reach reach() const override { return cursor_.reach(); }
  void FitTo(const CachedRegion& region) override {
    cursor_.Fit(region, *request().mutable_range());
  }
  std::string_view command_error() const override { return response_.error(); }

  absl::StatusOr<bool> Accept() override {
    if (!response().locks().empty()) return true;
    if (!response().events().empty()) {
      return UnexpectedValue(services().codec(), txn_.start_ts, response().events(0).key());
    }
    if (!response().resume_key().empty()) cursor_.EndPageWith(response().resume_key());
    return cursor_.Advance();
  }

  void Finish(absl::Status status) override {
    if (const auto& locks = response().locks(); status.ok() && !locks.empty()) {
      return PassOrGiveWay(
          &services(), txn_, request().version(), *this, {locks.begin(), locks.end()},
          [this] { ResendAfterLock(env::Duration::max()) ? void() : Start(); },
          [this](absl::Status failure) { Finish(std::move(failure)); });
    }
    StatusCallback callback = std::move(callback_);
    delete this;
    std::move(callback)(std::move(status));
  }

  const TxnIdentity& txn_;
  RangeCursor cursor_;
  StatusCallback callback_;
};

// Calls back with the first failure once all parts have ended.
struct Validation {
  explicit Validation(size_t parts, StatusCallback done) : left(parts), callback(std::move(done)) {}

  void OnPart(const absl::Status& outcome) {
    absl::Status all;
    {
      MutexLock lock(mutex);
      status.Update(outcome);
      if (--left > 0) return;
      all = status;
    }
    std::move(callback)(std::move(all));
  }

  Mutex mutex;
  size_t left ABSL_GUARDED_BY(mutex);
  absl::Status status ABSL_GUARDED_BY(mutex);
  StatusCallback callback;
};

class Validator final : public TxnFanout<&methods::kKvBatchGet> {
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
    part.request().set_need_commit_ts(plan_.expects_revisions);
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
    if (!obstacles.locks.empty()) {
      return PassOrGiveWay(
          &services(), txn_, commit_ts_, part, std::move(obstacles.locks),
          [&part] { part.Resend(); },
          [&part](absl::Status status) { part.Done(std::move(status)); });
    }
    part.Done(Compare(part));
  }

  absl::Status Compare(Part& part) {
    std::map<std::string_view, std::string_view> found;
    for (const kvrpcpb::KvPair& pair : part.response().pairs()) {
      if (plan_.expects_revisions && pair.commit_ts() > txn_.start_ts) {
        return UnexpectedValue(services().codec(), txn_.start_ts, pair.key());
      }
      found[pair.key()] = pair.value();
    }
    for (size_t i = part.begin(); i < part.end(); ++i) {
      const auto pair = found.find(key(i));
      const std::optional<std::string>& expected = plan_.expected[i]->second;
      if (pair == found.end() ? !expected : expected == pair->second) continue;
      return UnexpectedValue(services().codec(), txn_.start_ts, key(i));
    }
    return absl::OkStatus();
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
  // The callback may destroy the plan, so this call counts as a part too.
  const auto all = std::make_shared<Validation>(
      1 + plan.unchanged.size() + (plan.expected.empty() ? 0 : 1), std::move(callback));
  const auto on_part = [all](const absl::Status& status) { all->OnPart(status); };
  if (!plan.expected.empty()) (new Validator(services, plan, commit_ts, on_part))->Start(budget);
  for (const KeyRange& range : plan.unchanged) {
    (new RangeValidator(services, *plan.txn, range, commit_ts, budget, on_part))->Start();
  }
  on_part(absl::OkStatus());
}

}  // namespace flotilla::client::txn
