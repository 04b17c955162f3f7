#include "client/web/data/batch_run.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "client/sdk/txn/revisions.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::web::data {
namespace {

using StatusCallback = client::RawClient::StatusCallback;

constexpr size_t kMaxReadBytes = 32 << 20;
// The sizes of values are unknown before they are read, so a batch reads a few at a time.
constexpr size_t kKeysPerRead = 32;
// Later attempts lock the keys that they only read. That commit is shorter, so it also succeeds
// between the writes of a key that changes all the time.
constexpr int kAttemptsWithoutLocks = 3;

absl::Status HoldReadBytes(size_t bytes, MemoryBudget::Share& share) {
  if (bytes <= kMaxReadBytes) return share.Resize(bytes);
  return absl::OutOfRangeError(
      fmt::format("the request reads more than {} bytes of values, which is the limit; split it",
                  kMaxReadBytes));
}

// Stores may have applied a failed raw write of several keys to some of them.
absl::Status PartlyWritten(const absl::Status& cause) {
  return client::internal::Undetermined(
      fmt::format("the batch may be partly written: {}", FromAbsl(cause.message())));
}

// Kept alive by the callback that it waits for.
class BatchRun : public std::enable_shared_from_this<BatchRun> {
 public:
  BatchRun(const Keyspace* keyspace, MemoryBudget& budget, Batch batch, OnOutcome done)
      : keyspace_(keyspace),
        outcome_{.batch = std::move(batch), .share = MemoryBudget::Share(budget)},
        keys_(outcome_.batch.KeysToRead()),
        done_(std::move(done)) {}

  void StartRaw() {
    Read(keys_, 0, [self = shared_from_this()](absl::Status status) {
      if (status.ok()) status = self->HoldResponse();
      if (!status.ok()) return self->End(status);
      self->WriteRaw();
    });
  }

  void StartTransaction() {
    const auto attempt = [self = shared_from_this()](client::Transaction& txn,
                                                     StatusCallback done) {
      ++self->attempts_;
      self->outcome_.values.clear();
      self->outcome_.share.Clear();
      self->attempt_ = {&txn};
      self->Read(self->keys_, 0, [self, done = std::move(done)](absl::Status status) mutable {
        if (!status.ok()) return std::move(done)(std::move(status));
        self->attempt_.branch = self->outcome_.batch.Branch(self->outcome_.values);
        self->ReadRanges(0, std::move(done));
      });
    };
    const auto end = [self = shared_from_this()](absl::StatusOr<client::CommitResult> commit) {
      if (commit.ok()) self->outcome_.timestamp = std::max(commit->start_ts, commit->commit_ts);
      self->End(commit.status());
    };
    (*keyspace_->transactions)->RunAsync(attempt, {}, end);
  }

 private:
  struct Attempt {
    // Null: the keys are raw.
    client::Transaction* txn = nullptr;
    const Operations* branch = nullptr;
    // Of the values so far.
    size_t bytes = 0;
    // The keys that operations on ranges have read, and those that the branch has deleted so far.
    size_t range_keys = 0;
    size_t deleted = 0;
    // The parts of their ranges that the results depend on.
    std::vector<KeyRange> ranges = {};
    std::vector<std::string> scanned = {};
  };

  // Reads `keys` from `next` on. They must live until it calls back.
  void Read(const std::vector<std::string>& keys, size_t next, StatusCallback done) {
    if (next == keys.size()) return std::move(done)(absl::OkStatus());
    const size_t end = std::min(keys.size(), next + kKeysPerRead);
    auto on_read = [self = shared_from_this(), &keys, end, done = std::move(done)](
                       absl::StatusOr<client::txn::RevisedPairs> read) mutable {
      if (!read.ok()) return std::move(done)(read.status());
      for (client::KeyValue& pair : read->pairs) {
        self->attempt_.bytes += pair.value.size();
        self->outcome_.values[pair.key] = {std::move(pair.value), read->revisions[pair.key]};
      }
      absl::Status held = HoldReadBytes(self->attempt_.bytes, self->outcome_.share);
      if (!held.ok()) return std::move(done)(std::move(held));
      self->Read(keys, end, std::move(done));
    };
    std::vector<std::string> some(keys.data() + next, keys.data() + end);
    if (attempt_.txn != nullptr) {
      return client::txn::ReadRevised(**keyspace_->transactions, attempt_.txn->start_ts(), some,
                                      std::move(on_read));
    }
    keyspace_->raw->BatchGetAsync(
        std::move(some), {},
        [on_read = std::move(on_read)](absl::StatusOr<client::RawClient::Pairs> pairs) mutable {
          if (!pairs.ok()) return on_read(pairs.status());
          on_read(client::txn::RevisedPairs{*std::move(pairs), {}});
        });
  }

  // Reads the ranges of the branch's operations from `next` on, and then writes.
  void ReadRanges(size_t next, StatusCallback done) {
    const size_t count = attempt_.branch == nullptr ? 0 : attempt_.branch->size();
    for (; next < count && !(*attempt_.branch)[next].has_range(); ++next) {
      attempt_.deleted += (*attempt_.branch)[next].kind == Operation::Kind::kDelete;
    }
    if (next == count) return WriteTransaction(*attempt_.txn, std::move(done));
    const Operation& operation = (*attempt_.branch)[next];
    // One more shows whether there are more, also if earlier operations have deleted some.
    uint64_t limit = kMaxRangeKeys - attempt_.range_keys + 1;
    if (!operation.writes()) limit = std::min(limit, operation.limit + attempt_.deleted + 1);
    auto on_keys = [self = shared_from_this(), &operation, next, limit,
                    done = std::move(done)](absl::StatusOr<client::RawClient::Pairs> keys) mutable {
      absl::Status status = keys.ok() ? self->NoteKeys(operation, *keys, limit) : keys.status();
      if (!status.ok()) return std::move(done)(std::move(status));
      self->Read(self->attempt_.scanned, 0,
                 [self, next, done = std::move(done)](absl::Status read) mutable {
                   if (!read.ok()) return std::move(done)(std::move(read));
                   self->ReadRanges(next + 1, std::move(done));
                 });
    };
    attempt_.txn->ScanAsync({operation.range.start, operation.range.end},
                            {.limit = limit, .key_only = true}, std::move(on_keys));
  }

  absl::Status NoteKeys(const Operation& operation, client::RawClient::Pairs& keys,
                        uint64_t limit) {
    attempt_.range_keys += keys.size();
    if (attempt_.range_keys > kMaxRangeKeys) {
      return absl::OutOfRangeError(
          fmt::format("the scans and range deletions read more than {} keys, which is the limit; "
                      "nothing was written",
                      kMaxRangeKeys));
    }
    KeyRange& read = attempt_.ranges.emplace_back(operation.range);
    if (keys.size() == limit) read.end = keys.back().key + '\0';
    attempt_.scanned.clear();
    for (client::KeyValue& pair : keys) {
      attempt_.bytes += pair.key.size();
      // Nothing reads the value of a deleted key later, and earlier reads have it already.
      if (operation.writes()) {
        outcome_.values.try_emplace(std::move(pair.key));
        ++attempt_.deleted;
      } else {
        attempt_.scanned.push_back(std::move(pair.key));
      }
    }
    return HoldReadBytes(attempt_.bytes, outcome_.share);
  }

  // The response repeats a value for each operation that gets it.
  absl::Status HoldResponse() {
    return HoldReadBytes(std::max(attempt_.bytes, outcome_.batch.ResponseBytes(outcome_.values)),
                         outcome_.share);
  }

  void WriteRaw() {
    client::TimedPairs puts;
    std::vector<std::string> deletes;
    for (const auto& [key, write] : outcome_.batch.Writes(outcome_.values)) {
      if (write->kind == Operation::Kind::kPut) {
        puts.push_back(write->pair);
      } else {
        deletes.push_back(write->pair.key);
      }
    }
    outcome_.has_written = !puts.empty() || !deletes.empty();
    outcome_.is_applied = true;
    const auto end = [self = shared_from_this(),
                      count = puts.size() + deletes.size()](const absl::Status& status) {
      self->End(status.ok() || count == 1 ? status : PartlyWritten(status));
    };
    keyspace_->data_sets->BatchPutTimedAsync(
        std::move(puts), {},
        [raw = keyspace_->raw, deletes = std::move(deletes), end](absl::Status status) mutable {
          if (!status.ok()) return end(status);
          raw->BatchDeleteAsync(std::move(deletes), {}, end);
        });
  }

  void WriteTransaction(client::Transaction& txn, StatusCallback done) {
    outcome_.is_applied = attempt_.branch == &outcome_.batch.operations;
    absl::Status status = HoldResponse();
    if (status.ok()) status = Buffer(txn);
    if (!status.ok() || !outcome_.has_written || attempts_ <= kAttemptsWithoutLocks) {
      return std::move(done)(std::move(status));
    }
    txn.LockAsync(keys_, {}, std::move(done));
  }

  absl::Status Buffer(client::Transaction& txn) {
    const auto writes = outcome_.batch.Writes(outcome_.values);
    // A transaction that only reads is serialized at its snapshot, and needs no checks.
    outcome_.has_written = !writes.empty();
    if (writes.empty()) return absl::OkStatus();
    for (const auto& [key, write] : writes) {
      RETURN_IF_ERROR(write->kind == Operation::Kind::kPut ? txn.Put(key, write->pair.value)
                                                           : txn.Delete(key));
    }
    // Against write skew: the commit fails if another transaction has changed what was read.
    for (const KeyRange& range : attempt_.ranges) {
      RETURN_IF_ERROR(client::txn::ExpectUnchanged(txn, range));
    }
    if (attempts_ > kAttemptsWithoutLocks) return absl::OkStatus();
    // The result of a get has the key's revision.
    if (std::ranges::count(*attempt_.branch, Operation::Kind::kGet, &Operation::kind) > 0) {
      client::txn::ExpectRevisionsToo(txn);
    }
    std::set<std::string_view> revised;
    for (const Condition& condition : outcome_.batch.conditions) {
      if (condition.revision) revised.insert(condition.key);
    }
    for (const std::string& key : keys_) {
      // The prewrite checks these.
      if (writes.contains(key)) continue;
      const std::string* const value = ValueIn(outcome_.values, key);
      RETURN_IF_ERROR(revised.contains(key) ? client::txn::ExpectUnchanged(txn, {key, key + '\0'})
                      : value == nullptr    ? txn.Expect(key, std::nullopt)
                                            : txn.Expect(key, *value));
    }
    return absl::OkStatus();
  }

  void End(const absl::Status& status) {
    if (!status.ok()) return std::move(done_)(status);
    std::move(done_)(std::move(outcome_));
  }

  const Keyspace* const keyspace_;
  Outcome outcome_;
  const std::vector<std::string> keys_;
  OnOutcome done_;
  int attempts_ = 0;
  Attempt attempt_;
};

}  // namespace

void RunBatch(const Keyspace& keyspace, Space space, MemoryBudget& budget, Batch batch,
              OnOutcome done) {
  const auto run = std::make_shared<BatchRun>(&keyspace, budget, std::move(batch), std::move(done));
  if (space == Space::kRaw) return run->StartRaw();
  run->StartTransaction();
}

}  // namespace flotilla::web::data
