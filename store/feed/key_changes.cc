// How a ChangeJob finds the versions of transactional keys, and of raw keys with history.
#include <algorithm>
#include <utility>

#include "common/base/status_macros.h"
#include "store/feed/change_job.h"
#include "store/format/raw_history.h"
#include "store/range/raw_contents.h"
#include "store/txn/scan.h"

namespace flotilla::store {
namespace {

using feed::v1::Event;

class TxnChangeJob final : public ChangeJob {
 public:
  explicit TxnChangeJob(const Parts& parts)
      : ChangeJob(parts),
        rules_(txn::RulesOf(request().context(), request().version())),
        reader_(snapshot().TxnReader()) {}

 private:
  // Most locks are gone long before this age. An older one is pushed or resolved by the client, so
  // that a long transaction does not hold the feed back.
  static constexpr uint64_t kYoungLockMs = 300;

  void Seek(const KeyRange& range, bool is_one_key) override {
    keys_ = is_one_key ? nullptr : snapshot().TxnKeys(range);
    one_.engine_key = is_one_key ? range.start : "";
    is_one_read_ = false;
  }

  absl::Status Read(engine::Budget& budget) override {
    while (!is_full()) {
      if (state_ == nullptr) {
        ASSIGN_OR_RETURN(state_, NextKey(budget));
        if (state_ == nullptr) break;
        RETURN_IF_ERROR(BeginKey());
      }
      RETURN_IF_ERROR(request().contents() ? AddCurrent(budget) : AddVersions(budget));
      RETURN_IF_ERROR(EndKey(std::exchange(state_, nullptr)->engine_key));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<txn::KeyState*> NextKey(engine::Budget& budget) {
    if (keys_ != nullptr) return keys_->Next(budget, SIZE_MAX);
    if (std::exchange(is_one_read_, true)) return nullptr;
    budget.Spend(2, 0);
    RETURN_IF_ERROR(reader_.Load(one_));
    return &one_;
  }

  absl::Status BeginKey() {
    const std::string& key = state_->engine_key;
    const std::optional<txn::CommitRecord>& newest = state_->newest;
    after_ = AfterFor(key);
    history_.reset();
    if (newest && newest->commit_ts > rules_.version) KeepPending(key);
    if (!request().contents() && newest && newest->older_ts > after_ && after_ < rules_.version) {
      KeyRange versions = txn::TaggedRange(key, txn::Tag::kHistory, rules_.version);
      versions.end = txn::TaggedKey(key, txn::Tag::kHistory, after_);
      history_ = snapshot().Records(engine::ColumnFamily::kDefault, versions, {.reverse = true});
    }
    if (!state_->lock || !txn::IsData(state_->lock->kind)) return absl::OkStatus();
    KeepPending(key);
    return MeetLock(*state_->lock);
  }

  absl::Status MeetLock(const txn::Lock& lock) {
    // A read ignores the lock up to this timestamp, because the commit lies above it.
    const txn::Timestamp harmless = std::max({lock.start_ts, lock.min_commit_ts, uint64_t{1}}) - 1;
    if (harmless >= rules_.version || std::ranges::count(rules_.resolved, lock.start_ts) > 0) {
      return absl::OkStatus();
    }
    if (request().may_resolve_less() &&
        txn::MillisOf(lock.start_ts) + kYoungLockMs > txn::MillisOf(rules_.version)) {
      response().set_resolved(std::clamp(harmless, request().after(), response().resolved()));
      return absl::OkStatus();
    }
    std::string key;
    RETURN_IF_ERROR(txn::DecodeEngineKey(state_->engine_key, key));
    txn::FillLockInfo(key, lock, response().add_locks());
    return absl::OkStatus();
  }

  absl::Status AddCurrent(engine::Budget& budget) {
    if (after_ == UINT64_MAX) return absl::OkStatus();
    ASSIGN_OR_RETURN(const auto put,
                     reader_.PutAt(state_->engine_key, state_->newest, rules_.version));
    return put ? Add(*put, budget) : absl::OkStatus();
  }

  absl::Status AddVersions(engine::Budget& budget) {
    while (history_.has_value() && !is_full()) {
      ASSIGN_OR_RETURN(const engine::Cursor::Record* const older, history_->Next(budget));
      if (older == nullptr) break;
      ASSIGN_OR_RETURN(const txn::CommitRecord record, txn::ParseRecord(older->key, older->value));
      RETURN_IF_ERROR(Add(record, budget));
    }
    const std::optional<txn::CommitRecord>& newest = state_->newest;
    if (is_full() || !newest || newest->commit_ts <= after_ || newest->commit_ts > rules_.version) {
      return absl::OkStatus();
    }
    return Add(*newest, budget);
  }

  absl::Status Add(const txn::CommitRecord& record, engine::Budget& budget) {
    if (!txn::IsData(record.kind)) return absl::OkStatus();
    const std::string& key = state_->engine_key;
    ASSIGN_OR_RETURN(Event* const event, BeginEvent(key, record.commit_ts));
    if (record.kind == txn::Kind::kDelete) {
      event->set_kind(Event::DELETE);
    } else {
      RETURN_IF_ERROR(reader_.ReadValue(key, record, *event->mutable_value()));
    }
    if (request().contents()) {
      event->set_kind(Event::CURRENT);
    } else if (request().old_values()) {
      ASSIGN_OR_RETURN(const auto old, reader_.PutAt(key, state_->newest, record.commit_ts - 1));
      if (old) RETURN_IF_ERROR(reader_.ReadValue(key, *old, *event->mutable_old_value()));
    }
    budget.Spend(1, event->value().size() + event->old_value().size());
    EndEvent();
    return absl::OkStatus();
  }

  const txn::ReadRules rules_;
  txn::Reader reader_;
  std::unique_ptr<txn::KeyCursor> keys_;
  txn::KeyState one_;
  bool is_one_read_ = false;
  // These describe the key that is being read. Its history is read from the oldest record on.
  txn::KeyState* state_ = nullptr;
  txn::Timestamp after_ = 0;
  std::optional<engine::Cursor> history_;
};

class RawChangeJob final : public ChangeJob {
 public:
  explicit RawChangeJob(const Parts& parts) : ChangeJob(parts) {}

 private:
  void Seek(const KeyRange& range, bool /*is_one_key*/) override {
    if (request().contents()) {
      contents_.emplace(snapshot(), range, request().version(), now_ms());
      return;
    }
    const KeyRange records{RawChangeKey(range.start, AfterFor(range.start)), range.end};
    changes_ = snapshot().Records(engine::ColumnFamily::kWrite, records);
    change_.reset();
  }

  absl::Status Read(engine::Budget& budget) override {
    return request().contents() ? ReadContents(budget) : ReadChanges(budget);
  }

  // Leaves `change_` empty at the end.
  absl::Status PeekChange(engine::Budget& budget) {
    if (change_.has_value() || !changes_.has_value()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const engine::Cursor::Record* const record, changes_->Next(budget));
    if (record == nullptr) return absl::OkStatus();
    ASSIGN_OR_RETURN(change_, ParseRawChange(record->key, record->value));
    return absl::OkStatus();
  }

  absl::Status ReadChanges(engine::Budget& budget) {
    for (; !is_full(); change_.reset()) {
      RETURN_IF_ERROR(PeekChange(budget));
      if (!change_.has_value()) break;
      const RawChange change = *change_;
      if (change.engine_key != key_) {
        if (!key_.empty()) RETURN_IF_ERROR(EndKey(key_));
        if (is_full()) break;
        key_ = change.engine_key;
      }
      if (change.timestamp > request().version()) {
        KeepPending(key_);
      } else if (change.timestamp > AfterFor(key_) && !change.is_of_range) {
        ASSIGN_OR_RETURN(Event* const event, BeginEvent(key_, change.timestamp));
        // Timestamps may be ahead of the time by which keys expire.
        const int64_t then_ms =
            std::min(now_ms(), static_cast<int64_t>(txn::MillisOf(change.timestamp)));
        if (change.before && !change.before->ExpiredAt(then_ms) && request().old_values()) {
          event->set_old_value(std::string(change.before->value));
        }
        End(*event, change.after ? Event::PUT : Event::DELETE,
            change.after.value_or(StoredValue()));
      }
    }
    return absl::OkStatus();
  }

  absl::Status ReadContents(engine::Budget& budget) {
    while (!is_full() && contents_.has_value()) {
      ASSIGN_OR_RETURN(const RawContents::Key* const key, contents_->Next(budget));
      if (key == nullptr) break;
      const RawCursor::Row& row = key->row;
      if (key->has_changed) KeepPending(row.engine_key);
      if (key->exists && AfterFor(row.engine_key) != UINT64_MAX) {
        ASSIGN_OR_RETURN(Event* const event, BeginEvent(row.engine_key, 0));
        End(*event, Event::CURRENT, {row.value, row.expire_at_ms});
      }
      RETURN_IF_ERROR(EndKey(row.engine_key));
    }
    return absl::OkStatus();
  }

  void End(Event& event, Event::Kind kind, const StoredValue& value) {
    event.set_kind(kind);
    event.set_value(std::string(value.value));
    event.set_expire_at_ms(value.expire_at_ms);
    EndEvent();
  }

  std::optional<engine::Cursor> changes_;
  std::optional<RawChange> change_;
  std::optional<RawContents> contents_;
  // The engine key that was handled last.
  std::string key_;
};

}  // namespace

std::unique_ptr<ChangeJob> NewTxnChangeJob(const ChangeJob::Parts& parts) {
  return std::make_unique<TxnChangeJob>(parts);
}

std::unique_ptr<ChangeJob> NewRawChangeJob(const ChangeJob::Parts& parts) {
  return std::make_unique<RawChangeJob>(parts);
}

}  // namespace flotilla::store
