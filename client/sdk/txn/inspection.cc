#include "client/sdk/txn/inspection.h"

#include <algorithm>
#include <utility>

#include "client/sdk/range/range_cursor.h"
#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/lock_resolver.h"
#include "client/sdk/txn/txn_op.h"
#include "common/errors/errors.h"

namespace flotilla::client::txn {
namespace {

WriteKind KindOfOp(kvrpcpb::Op op) {
  switch (op) {
    case kvrpcpb::Del:
      return WriteKind::kDelete;
    case kvrpcpb::Lock:
      return WriteKind::kLock;
    case kvrpcpb::Rollback:
      return WriteKind::kRollback;
    case kvrpcpb::PessimisticLock:
      return WriteKind::kPessimisticLock;
    default:
      return WriteKind::kPut;
  }
}

std::chrono::milliseconds TtlOf(uint64_t ttl_ms) {
  return std::chrono::milliseconds(static_cast<int64_t>(std::min<uint64_t>(ttl_ms, INT64_MAX)));
}

// A command on a range, region after region. Owns itself.
template <auto kMethod>
class RangeWalk : public TxnOp<kMethod> {
 protected:
  RangeWalk(Services* services, KeyRange range, RetryBudget budget, Effect effect)
      : TxnOp<kMethod>(services, budget, ReadFrom::kLeader, effect),
        cursor_(std::move(range), {}) {}

  void FitTo(const CachedRegion& region) override { cursor_.Fit(region, this->request()); }

  RangeCursor cursor_;

 private:
  Locator::Position position() const override { return cursor_.position(); }
  Locator::Reach reach() const override { return cursor_.reach(); }
};

class LockScan final : public RangeWalk<&methods::kKvScanLock> {
 public:
  LockScan(Services* services, KeyRange range, uint64_t limit, RetryBudget budget,
           Callback<std::vector<LockRecord>> callback)
      : RangeWalk(services, std::move(range), budget, Effect::kRead),
        limit_(limit == 0 ? UINT64_MAX : limit),
        callback_(std::move(callback)) {}

 private:
  void FitTo(const CachedRegion& region) override {
    RangeWalk::FitTo(region);
    const uint32_t page_rows = std::max<uint32_t>(core().options().scan_page_rows, 1);
    request().set_limit(
        static_cast<uint32_t>(std::min<uint64_t>(page_rows, limit_ - locks_.size())));
  }

  absl::StatusOr<bool> Accept() override {
    const KeyCodec& codec = services().codec();
    if (response().has_error()) return ToStatus(codec, request().max_version(), response().error());
    const auto& locks = response().locks();
    for (const kvrpcpb::LockInfo& lock : locks) {
      locks_.push_back({UserKeyOf(codec, lock.key()), UserKeyOf(codec, lock.primary_lock()),
                        KindOfOp(lock.lock_type()), lock.lock_version(), lock.lock_for_update_ts(),
                        lock.min_commit_ts(), TtlOf(lock.lock_ttl()), lock.use_async_commit()});
    }
    if (locks_.size() >= limit_) return true;
    if (static_cast<uint32_t>(locks.size()) >= request().limit()) {
      cursor_.EndPageWith(locks.rbegin()->key());
    }
    return cursor_.Advance();
  }

  void Finish(absl::Status status) override {
    End(std::move(callback_), std::move(status), std::move(locks_));
  }

  const uint64_t limit_;
  Callback<std::vector<LockRecord>> callback_;
  std::vector<LockRecord> locks_;
};

// Not repeated after an unknown outcome: a delayed copy would delete later writes.
class RangeDeletion final : public RangeWalk<&methods::kKvDeleteRange> {
 public:
  RangeDeletion(Services* services, KeyRange range, RetryBudget budget, StatusCallback callback)
      : RangeWalk(services, std::move(range), budget, Effect::kOnceWrite),
        callback_(std::move(callback)) {}

 private:
  absl::StatusOr<bool> Accept() override {
    if (response().error().empty()) return cursor_.Advance();
    return errors::Refusal("the store refused: ", response().error());
  }

  void Finish(absl::Status status) override {
    StatusCallback callback = std::move(callback_);
    delete this;
    std::move(callback)(std::move(status));
  }

  StatusCallback callback_;
};

KeyHistory HistoryOf(const KeyCodec& codec, const std::string& key, const kvrpcpb::MvccInfo& info) {
  KeyHistory history;
  if (info.has_lock()) {
    const kvrpcpb::MvccLock& lock = info.lock();
    history.lock = {UserKeyOf(codec, key), UserKeyOf(codec, lock.primary()),
                    KindOfOp(lock.type()), lock.start_ts(),
                    lock.for_update_ts(),  /*min_commit_ts=*/0,
                    TtlOf(lock.ttl()),     lock.use_async_commit()};
  }
  absl::flat_hash_map<Timestamp, const std::string*> long_values;
  for (const kvrpcpb::MvccValue& value : info.values()) {
    long_values[value.start_ts()] = &value.value();
  }
  for (const kvrpcpb::MvccWrite& write : info.writes()) {
    const auto long_value = long_values.find(write.start_ts());
    history.versions.push_back(
        {KindOfOp(write.type()), write.start_ts(), write.commit_ts(),
         long_value == long_values.end() ? write.short_value() : *long_value->second});
  }
  std::stable_sort(history.versions.begin(), history.versions.end(),
                   [](const auto& a, const auto& b) { return a.commit_ts > b.commit_ts; });
  return history;
}

}  // namespace

void ScanLocks(Services* services, KeyRange range, uint64_t limit, RetryBudget budget,
               Callback<std::vector<LockRecord>> callback) {
  if (range.IsEmpty()) return std::move(callback)(std::vector<LockRecord>());
  services->GetTimestamp(
      budget, [services, range = std::move(range), limit, budget,
               callback = std::move(callback)](absl::StatusOr<Timestamp> now) mutable {
        if (!now.ok()) return std::move(callback)(now.status());
        auto* scan = new LockScan(services, std::move(range), limit, budget, std::move(callback));
        scan->request().set_max_version(*now);
        scan->Start();
      });
}

void ResolveOneLock(Services* services, const LockRecord& lock, bool force, RetryBudget budget,
                    Callback<LockResolution> callback) {
  kvrpcpb::LockInfo info;
  info.set_key(services->codec().ToRequestKey(lock.key));
  info.set_primary_lock(services->codec().ToRequestKey(lock.primary));
  info.set_lock_version(lock.start_ts);
  info.set_lock_for_update_ts(lock.for_update_ts);
  // A TTL of 0 would force it.
  info.set_lock_ttl(static_cast<uint64_t>(std::max<int64_t>(lock.ttl.count(), 1)));
  if (lock.kind == WriteKind::kPessimisticLock) info.set_lock_type(kvrpcpb::PessimisticLock);
  ResolveLocks(services, {info}, {.force = force}, budget,
               [callback = std::move(callback)](absl::StatusOr<Resolution> resolution) mutable {
                 if (!resolution.ok()) return std::move(callback)(resolution.status());
                 const auto& decided = resolution->decided;
                 std::move(callback)(LockResolution{!resolution->live.has_value(),
                                                    decided.empty() ? 0 : decided[0].second});
               });
}

void ReadHistory(Services* services, const std::string& key, RetryBudget budget,
                 Callback<KeyHistory> callback) {
  kvrpcpb::MvccGetByKeyRequest request;
  request.set_key(key);
  KeyCall<&methods::kMvccGetByKey>::Run(
      services, budget, key, std::move(request),
      [services, key, callback = std::move(callback)](
          absl::StatusOr<kvrpcpb::MvccGetByKeyResponse> response) mutable {
        if (!response.ok()) return std::move(callback)(response.status());
        if (!response->error().empty()) {
          return std::move(callback)(errors::Refusal("the store refused: ", response->error()));
        }
        std::move(callback)(HistoryOf(services->codec(), key, response->info()));
      });
}

void DeleteAllVersions(Services* services, KeyRange range, RetryBudget budget,
                       StatusCallback callback) {
  if (range.IsEmpty()) return std::move(callback)(absl::OkStatus());
  (new RangeDeletion(services, std::move(range), budget, std::move(callback)))->Start();
}

}  // namespace flotilla::client::txn
