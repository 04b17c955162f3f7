#include "client/sdk/txn/session.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "client/sdk/txn/committer.h"
#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/release.h"
#include "common/base/status_macros.h"

namespace flotilla::client::txn {
namespace {

absl::Status RolledBack() {
  return absl::FailedPreconditionError("the transaction was rolled back");
}

void SortByKey(RawClient::Pairs& pairs) {
  std::sort(pairs.begin(), pairs.end(), [](const auto& a, const auto& b) { return a.key < b.key; });
}

void SortUnique(std::vector<std::string>& keys) {
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
}

}  // namespace

Session::Session(Services* services, Keeper* keeper, Setup setup)
    : services_(services),
      keeper_(keeper),
      txn_(std::move(setup.txn)),
      attempt_(setup.attempt),
      read_from_(setup.read_from),
      hold_(keeper->Add(txn_, setup.age)),
      buffer_(txn_.options.max_buffer_bytes) {}

Session::~Session() {
  Keys locked;
  {
    MutexLock lock(mutex_);
    if (state_ == State::kEnded) return;
    locked = LockedKeys();
  }
  keeper_->Remove(hold_);
  UnlockInBackground(std::move(locked));
}

ReadView Session::View(Timeout timeout) const {
  return {services_, txn_.start_ts, read_from_, services_->core().RangeBudgetFor(timeout)};
}

absl::Status Session::CheckReadable() const {
  if (state_ != State::kEnded) return absl::OkStatus();
  if (!outcome_->ok()) return outcome_->status();
  return absl::FailedPreconditionError("the transaction is already committed");
}

absl::Status Session::CheckOpen() const {
  if (state_ != State::kBusy) return CheckReadable();
  return absl::FailedPreconditionError(
      "a locking call or the commit of this transaction is in flight: wait for its result");
}

bool Session::may_be_committed() const {
  return outcome_ && (outcome_->ok() || internal::IsUndetermined(outcome_->status()));
}

void Session::ChoosePrimary(const std::string& key) {
  if (!txn_.primary.empty()) return;
  txn_.primary = key;
  keeper_->SetPrimary(hold_, key);
}

void Session::End(absl::StatusOr<CommitResult> outcome) {
  state_ = State::kEnded;
  outcome_ = std::move(outcome);
  keeper_->Remove(hold_);
}

Keys Session::LockedKeys() {
  if (!is_pessimistic()) return {};
  std::vector<std::string> keys;
  for (const auto& [key, entry] : buffer_.items()) {
    if (entry.wants_lock) keys.push_back(key);
  }
  return Keys::Of(std::move(keys));
}

void Session::UnlockInBackground(Keys keys) {
  if (keys.views.empty()) return;
  services_->decided().Add(txn_.start_ts, 0);
  services_->CleanUp([&](StatusCallback done) {
    UnlockKeys(services_, {txn_.start_ts, std::move(keys), services_->BackgroundBudget()},
               kMaxTimestamp, std::move(done));
  });
}

bool Session::Abort(const absl::Status& cause) {
  Keys locked;
  {
    MutexLock lock(mutex_);
    if (state_ == State::kBusy) aborted_while_busy_.Update(cause);
    if (state_ != State::kOpen) return state_ == State::kEnded && !may_be_committed();
    locked = LockedKeys();
    End(cause);
  }
  UnlockInBackground(std::move(locked));
  return true;
}

absl::Status Session::Write(std::string key, std::optional<std::string> value, bool is_insert) {
  absl::Status status;
  {
    MutexLock lock(mutex_);
    status = CheckOpen();
    if (status.ok()) status = WriteLocked(std::move(key), std::move(value), is_insert);
  }
  if (!status.ok()) Abort(status);
  return status;
}

absl::Status Session::WriteLocked(std::string key, std::optional<std::string> value,
                                  bool is_insert) {
  const std::optional<std::string>* known = is_insert ? buffer_.Find(key) : nullptr;
  if (known != nullptr && known->has_value()) {
    return ToStatus({TxnError::Kind::kKeyExists, UserKeyOf(services_->codec(), key), start_ts()});
  }
  return buffer_.Set(std::move(key), std::move(value), is_insert && known == nullptr);
}

absl::Status Session::Expect(std::string key, std::optional<std::string> value) {
  absl::Status status;
  {
    MutexLock lock(mutex_);
    status = CheckOpen();
    if (status.ok()) status = buffer_.Expect(std::move(key), std::move(value));
  }
  if (!status.ok()) Abort(status);
  return status;
}

absl::Status Session::ExpectUnchanged(KeyRange range) {
  MutexLock lock(mutex_);
  RETURN_IF_ERROR(CheckOpen());
  if (!range.IsEmpty()) unchanged_.push_back(std::move(range));
  return absl::OkStatus();
}

void Session::ExpectRevisionsToo() {
  MutexLock lock(mutex_);
  expects_revisions_ = true;
}

absl::StatusOr<Savepoint> Session::SetSavepoint() {
  MutexLock lock(mutex_);
  RETURN_IF_ERROR(CheckOpen());
  return buffer_.SetSavepoint();
}

absl::Status Session::RollbackTo(Savepoint savepoint) {
  absl::Status status;
  {
    MutexLock lock(mutex_);
    status = CheckOpen();
    if (status.ok()) status = buffer_.RollbackTo(savepoint);
  }
  if (!status.ok()) Abort(status);
  return status;
}

void Session::Get(std::vector<std::string> keys, Timeout timeout, Callback<Pairs> callback) {
  SortUnique(keys);
  Pairs own;
  absl::Status status;
  {
    MutexLock lock(mutex_);
    status = CheckReadable();
    for (std::string& key : keys) {
      const std::optional<std::string>* value = buffer_.Find(key);
      if (value == nullptr) continue;
      if (*value) own.push_back({UserKeyOf(services_->codec(), key), **value});
      key.clear();
    }
  }
  std::erase(keys, "");
  if (!status.ok()) return std::move(callback)(std::move(status));
  if (keys.empty()) return std::move(callback)(std::move(own));
  ReadKeys(View(timeout), std::move(keys),
           [self = shared_from_this(), own = std::move(own),
            callback = std::move(callback)](absl::StatusOr<Pairs> pairs) mutable {
             if (pairs.ok()) {
               for (KeyValue& pair : own) pairs->push_back(std::move(pair));
               SortByKey(*pairs);
             }
             std::move(callback)(std::move(pairs));
           });
}

void Session::Scan(KeyRange range, const ScanOptions& options, Callback<Pairs> callback) {
  absl::Status status;
  {
    MutexLock lock(mutex_);
    status = CheckReadable();
  }
  if (!status.ok()) return std::move(callback)(std::move(status));
  if (range.IsEmpty()) return std::move(callback)(Pairs());
  auto overlay = [self = shared_from_this(), reverse = options.reverse](const KeyRange& page,
                                                                        OverlayVisitor visit) {
    MutexLock lock(self->mutex_);
    self->buffer_.Visit(page, reverse, visit);
  };
  ReadRange(View(options.timeout), std::move(range), options, std::move(overlay),
            std::move(callback));
}

void Session::GetForUpdate(std::vector<std::string> keys, Timeout timeout,
                           Callback<Pairs> callback) {
  auto then_get = [self = shared_from_this(), keys, timeout,
                   callback = std::move(callback)](absl::Status status) mutable {
    if (!status.ok()) return std::move(callback)(std::move(status));
    self->Get(std::move(keys), timeout, std::move(callback));
  };
  Lock(std::move(keys), /*reads_values=*/true, timeout, std::move(then_get));
}

void Session::TryGetForUpdate(std::string key, Timeout timeout,
                              Callback<std::optional<Pairs>> callback) {
  if (!is_pessimistic()) {
    const absl::Status refusal = absl::FailedPreconditionError(
        "TryGetForUpdate needs TxnMode::kPessimistic, because other modes take no locks");
    Abort(refusal);
    return std::move(callback)(refusal);
  }
  auto then_get = [self = shared_from_this(), key, timeout,
                   callback = std::move(callback)](absl::Status status) mutable {
    if (IsLockWaitTimeout(status) && self->is_open()) return std::move(callback)(std::nullopt);
    if (!status.ok()) return std::move(callback)(std::move(status));
    self->Get({std::move(key)}, timeout, std::move(callback));
  };
  Lock({std::move(key)}, /*reads_values=*/true, timeout, std::move(then_get), /*may_skip=*/true);
}

bool Session::is_open() const {
  MutexLock lock(mutex_);
  return state_ != State::kEnded;
}

void Session::Lock(std::vector<std::string> keys, bool reads_values, Timeout timeout,
                   StatusCallback callback, bool may_skip) {
  SortUnique(keys);
  Items items;
  absl::Status status;
  {
    MutexLock lock(mutex_);
    status = CheckOpen();
    for (size_t i = 0; status.ok() && i < keys.size(); ++i) {
      const absl::StatusOr<WriteBuffer::Item*> item = buffer_.WantLock(std::move(keys[i]));
      status = item.status();
      if (item.ok() && is_pessimistic() && (*item)->second.for_update_ts == 0) {
        items.push_back(*item);
      }
    }
    if (status.ok() && !items.empty()) state_ = State::kBusy;
  }
  if (!status.ok()) Abort(status);
  if (!status.ok() || items.empty()) return std::move(callback)(std::move(status));
  auto reopen = [self = shared_from_this(),
                 callback = std::move(callback)](absl::Status done) mutable {
    absl::Status aborted;
    {
      MutexLock lock(self->mutex_);
      if (self->state_ == State::kBusy) {
        self->state_ = State::kOpen;
        aborted = self->aborted_while_busy_;
      }
    }
    if (!aborted.ok()) self->Abort(done = aborted);
    std::move(callback)(std::move(done));
  };
  LockItems(std::move(items),
            {.reads_values = reads_values,
             .timeout = timeout,
             .may_skip = may_skip,
             .is_abandoned = &is_abandoned_},
            std::move(reopen));
}

void Session::LockItems(Items items, LockPlan plan, StatusCallback callback) {
  const bool reads_values = plan.reads_values;
  const bool may_skip = plan.may_skip;
  plan.txn = &txn_;
  plan.keys.owner = shared_from_this();
  {
    MutexLock lock(mutex_);
    plan.is_first = txn_.primary.empty();
    ChoosePrimary(items.front()->first);
    for (WriteBuffer::Item* item : items) {
      const WriteBuffer::Write& write = item->second.write;
      item->second.wants_lock = true;
      plan.keys.views.emplace_back(item->first);
      // A buffered write may depend on the snapshot's value, so a newer one is a conflict.
      plan.demands.push_back({!reads_values || write.is_set, write.must_not_exist});
    }
  }
  TakeLocks(services_, std::move(plan),
            [this, items = std::move(items), reads_values, may_skip,
             callback = std::move(callback)](absl::StatusOr<std::vector<TakenLock>> taken) mutable {
              if (may_skip && IsLockWaitTimeout(taken.status())) {
                TakeBack(*items.front());
                return std::move(callback)(taken.status());
              }
              std::move(callback)(OnLocked(items, reads_values, std::move(taken)));
            });
}

void Session::TakeBack(WriteBuffer::Item& item) {
  MutexLock lock(mutex_);
  if (txn_.primary == item.first) {
    txn_.primary.clear();
    keeper_->SetPrimary(hold_, "");
  }
  buffer_.ForgetLock(item);
}

absl::Status Session::OnLocked(const Items& items, bool reads_values,
                               absl::StatusOr<std::vector<TakenLock>> taken) {
  absl::Status status = taken.status();
  Keys locked;
  {
    MutexLock lock(mutex_);
    for (size_t i = 0; status.ok() && i < items.size(); ++i) {
      items[i]->second.for_update_ts = (*taken)[i].for_update_ts;
      if (reads_values) status = buffer_.SetLockedValue(*items[i], std::move((*taken)[i].value));
    }
    if (status.ok()) return status;
    locked = LockedKeys();
    End(status);
  }
  UnlockInBackground(std::move(locked));
  return status;
}

void Session::Commit(Timeout timeout, Callback<CommitResult> callback) {
  std::optional<absl::StatusOr<CommitResult>> result;
  Items unlocked;
  {
    MutexLock lock(mutex_);
    if (state_ == State::kOpen && buffer_.items().empty() && buffer_.expected().empty() &&
        unchanged_.empty()) {
      End(CommitResult{.start_ts = txn_.start_ts, .attempts = attempt_.number});
    }
    result = outcome_;
    if (state_ == State::kBusy) result = CheckOpen();
    if (!result) state_ = State::kBusy;
    if (!result && is_pessimistic()) {
      for (WriteBuffer::Item& item : buffer_.items()) {
        const WriteBuffer::Entry& entry = item.second;
        const bool is_unchecked = entry.write.must_not_exist && !entry.has_locked_value;
        if (entry.for_update_ts == 0 || is_unchecked) unlocked.push_back(&item);
      }
    }
  }
  if (result) return std::move(callback)(*std::move(result));
  if (unlocked.empty()) return CommitLocked(timeout, std::move(callback));
  LockItems(std::move(unlocked), {.timeout = timeout},
            [this, timeout, callback = std::move(callback)](absl::Status status) mutable {
              if (!status.ok()) return std::move(callback)(std::move(status));
              CommitLocked(timeout, std::move(callback));
            });
}

void Session::CommitLocked(Timeout timeout, Callback<CommitResult> callback) {
  CommitPlan plan{&txn_, {}, shared_from_this()};
  {
    MutexLock lock(mutex_);
    plan.items.reserve(buffer_.items().size());
    for (const WriteBuffer::Item& item : buffer_.items()) plan.items.push_back(&item);
    for (const WriteBuffer::Expectation& each : buffer_.expected()) plan.expected.push_back(&each);
    plan.unchanged = unchanged_;
    plan.expects_revisions = expects_revisions_;
    if (!plan.items.empty()) ChoosePrimary(plan.items.front()->first);
  }
  CommitTransaction(services_, std::move(plan), timeout,
                    [self = shared_from_this(),
                     callback = std::move(callback)](absl::StatusOr<CommitResult> result) mutable {
                      if (result.ok()) result->attempts = self->attempt_.number;
                      {
                        MutexLock lock(self->mutex_);
                        self->End(result);
                      }
                      std::move(callback)(std::move(result));
                    });
}

void Session::Rollback(Timeout timeout, StatusCallback callback) {
  absl::Status status;
  Keys locked;
  {
    MutexLock lock(mutex_);
    if (state_ == State::kBusy) {
      status = CheckOpen();
    } else if (may_be_committed()) {
      status = absl::FailedPreconditionError(
          fmt::format("transaction {} cannot be rolled back: it {} committed", txn_.start_ts,
                      outcome_->ok() ? "is" : "may be"));
    } else if (state_ == State::kOpen) {
      locked = LockedKeys();
      End(RolledBack());
    }
  }
  if (locked.views.empty()) return std::move(callback)(std::move(status));
  UnlockKeys(services_,
             {txn_.start_ts, std::move(locked), services_->core().RangeBudgetFor(timeout)},
             kMaxTimestamp, std::move(callback));
}

}  // namespace flotilla::client::txn
