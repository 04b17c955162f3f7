#include "client/web/data/batch_run.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "common/base/bytes.h"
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
    Read(keyspace_->raw, 0, 0, [self = shared_from_this()](const absl::Status& status) {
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
      self->Read(&txn, 0, 0, [self, &txn, done = std::move(done)](absl::Status status) mutable {
        if (!status.ok()) return std::move(done)(std::move(status));
        self->WriteTransaction(txn, std::move(done));
      });
    };
    const auto end = [self = shared_from_this()](absl::StatusOr<client::CommitResult> commit) {
      if (commit.ok()) self->outcome_.timestamp = std::max(commit->start_ts, commit->commit_ts);
      self->End(commit.status());
    };
    (*keyspace_->transactions)->RunAsync(attempt, {}, end);
  }

 private:
  // Reads keys_ from `next` on. `bytes`: of the values so far.
  template <typename Source>
  void Read(Source* source, size_t next, size_t bytes, StatusCallback done) {
    if (next == keys_.size()) {
      // The response repeats a value for each operation that gets it.
      bytes = std::max(bytes, outcome_.batch.ResponseBytes(outcome_.values));
      return std::move(done)(HoldReadBytes(bytes, outcome_.share));
    }
    const size_t end = std::min(keys_.size(), next + kKeysPerRead);
    auto on_read = [self = shared_from_this(), source, end, bytes, done = std::move(done)](
                       absl::StatusOr<client::RawClient::Pairs> pairs) mutable {
      if (!pairs.ok()) return std::move(done)(pairs.status());
      for (client::KeyValue& pair : *pairs) {
        bytes += pair.value.size();
        self->outcome_.values.emplace(std::move(pair.key), std::move(pair.value));
      }
      absl::Status held = HoldReadBytes(bytes, self->outcome_.share);
      if (!held.ok()) return std::move(done)(std::move(held));
      self->Read(source, end, bytes, std::move(done));
    };
    source->BatchGetAsync(std::vector<std::string>(keys_.data() + next, keys_.data() + end), {},
                          std::move(on_read));
  }

  void WriteRaw() {
    client::TimedPairs puts;
    std::vector<std::string> deletes;
    for (const Operation* write : outcome_.batch.Writes()) {
      if (write->kind == Operation::Kind::kPut) {
        puts.push_back(write->pair);
      } else {
        deletes.push_back(write->pair.key);
      }
    }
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
    outcome_.is_applied = outcome_.batch.Failed(outcome_.values).empty();
    const std::vector<const Operation*> writes = outcome_.batch.Writes();
    // A transaction that only reads is serialized at its snapshot, and needs no locks.
    if (!outcome_.is_applied || writes.empty()) return std::move(done)(absl::OkStatus());
    std::set<std::string_view> written;
    for (const Operation* write : writes) {
      const client::TimedPair& pair = write->pair;
      written.insert(pair.key);
      absl::Status status = write->kind == Operation::Kind::kPut ? txn.Put(pair.key, pair.value)
                                                                 : txn.Delete(pair.key);
      if (!status.ok()) return std::move(done)(std::move(status));
    }
    // Against write skew: the commit fails if another transaction has changed a key that was read.
    if (attempts_ > kAttemptsWithoutLocks) return txn.LockAsync(keys_, {}, std::move(done));
    for (const std::string& key : keys_) {
      // The prewrite checks these.
      if (written.contains(key)) continue;
      const std::string* const value = ValueIn(outcome_.values, key);
      absl::Status status =
          value == nullptr ? txn.Expect(key, std::nullopt) : txn.Expect(key, *value);
      if (!status.ok()) return std::move(done)(std::move(status));
    }
    std::move(done)(absl::OkStatus());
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
};

}  // namespace

void RunBatch(const Keyspace& keyspace, Space space, MemoryBudget& budget, Batch batch,
              OnOutcome done) {
  const auto run = std::make_shared<BatchRun>(&keyspace, budget, std::move(batch), std::move(done));
  if (space == Space::kRaw) return run->StartRaw();
  run->StartTransaction();
}

}  // namespace flotilla::web::data
