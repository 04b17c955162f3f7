#include "tests/workload/snapshot_workload.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "tests/workload/query_scan.h"

namespace flotilla::testing {
namespace {

constexpr size_t kRecentCommits = 100;
// The longest value that is stored inside its record.
constexpr size_t kShortValueBytes = 255;

client::TxnOptions DrawTxnOptions(env::Random& random) {
  using std::chrono::milliseconds;
  client::TxnOptions options;
  options.mode = random.Chance(0.5) ? client::TxnMode::kOptimistic : client::TxnMode::kPessimistic;
  options.commit_mode = static_cast<client::CommitMode>(random.Uniform(4));
  options.causal_consistency = random.Chance(0.4);
  options.lock_ttl = milliseconds(random.Chance(0.7) ? 300 : random.Between(300, 3000));
  options.lock_wait_timeout = milliseconds(random.Chance(0.1) ? 0 : 3000);
  return options;
}

SnapshotHistory::Pairs HistoryPairsOf(const client::RawClient::Pairs& pairs) {
  SnapshotHistory::Pairs result;
  for (const client::KeyValue& pair : pairs) result.emplace_back(pair.key, pair.value);
  return result;
}

SnapshotHistory::Value ValueAmong(const client::RawClient::Pairs& pairs, const std::string& key) {
  for (const client::KeyValue& pair : pairs) {
    if (pair.key == key) return pair.value;
  }
  return std::nullopt;
}

}  // namespace

// One operation. Its callbacks own it, and it ends with the last of them.
class SnapshotWorkload::Script : public std::enable_shared_from_this<Script> {
 public:
  Script(SnapshotWorkload* workload, Client* client, OperationDone done)
      : workload_(*workload),
        history_(*workload->history_),
        client_(*client),
        random_(client->random()),
        done_(std::move(done)),
        id_(history_.Begin()),
        steps_(random_.Between(1, 6)) {}

  void ReadNewest() {
    const std::string key = workload_.DrawKey(random_);
    client_.txn().GetAsync(key, {}, Then<Value>("txn newest", [this, key](Value value) {
                             history_.OnNewest(id_, key, std::move(value));
                             End();
                           }));
  }

  void OpenSnapshot() {
    client::SnapshotOptions options;
    options.read_from = static_cast<client::ReadFrom>(random_.Uniform(3));
    const auto& commits = workload_.recent_commits_;
    if (!commits.empty() && random_.Chance(0.25)) {
      // At a commit or just before it. A store may have chosen a timestamp that PD has not issued.
      options.timestamp = std::min(commits[random_.Uniform(commits.size())] - random_.Uniform(2),
                                   workload_.newest_start_ts_);
    } else if (random_.Chance(options.read_from == client::ReadFrom::kAnyReplica ? 0.8 : 0.2)) {
      options.staleness = std::chrono::milliseconds(random_.Between(1, 4000));
    }
    const bool is_present = options.timestamp == 0 && options.staleness.count() == 0;
    constexpr std::array kNames = {"txn leader read", "txn follower read", "txn stale read"};
    read_name_ = kNames[static_cast<size_t>(options.read_from)];
    client_.txn().OpenSnapshotAsync(
        options, Then<client::Snapshot>("txn begin", [this, is_present](client::Snapshot snapshot) {
          history_.OnTimestamp(id_, snapshot.timestamp(), is_present);
          snapshot_.emplace(std::move(snapshot));
          Next();
        }));
  }

  // `writer` null: random steps.
  void BeginTransaction(Writer* writer) {
    writer_ = writer;
    options_ = writer == nullptr ? DrawTxnOptions(random_) : writer->options;
    client_.txn().BeginAsync(
        options_, Then<client::Transaction>("txn begin", [this](client::Transaction txn) {
          history_.OnTimestamp(id_, txn.start_ts(), /*is_present=*/true);
          workload_.newest_start_ts_ = std::max(workload_.newest_start_ts_, txn.start_ts());
          txn_.emplace(std::move(txn));
          if (writer_ == nullptr) return Next();
          writer_->id = id_;
          writer_->began = workload_.context_.clock->Now();
          is_pessimistic() ? GetForUpdate(writer_->keys) : Next();
        }));
  }

  void ReadAll() {
    must_succeed_ = true;
    steps_ = 0;
    client_.txn().OpenSnapshotAsync(
        {}, Then<client::Snapshot>("txn begin", [this](client::Snapshot snapshot) {
          history_.OnTimestamp(id_, snapshot.timestamp(), /*is_present=*/true);
          snapshot_.emplace(std::move(snapshot));
          Scan({});
        }));
  }

 private:
  using Value = SnapshotHistory::Value;
  using Pairs = client::RawClient::Pairs;
  using Keys = std::vector<std::string>;

  // The callback of a call: `next` gets its result, and a failure ends the operation.
  template <typename T, typename Next>
  client::RawClient::Callback<T> Then(const char* name, Next next) {
    return [this, self = shared_from_this(), name, next](absl::StatusOr<T> result) {
      if (GoesOn(name, result.status())) next(*std::move(result));
    };
  }

  bool GoesOn(const char* name, const absl::Status& status) {
    if (client_.has_crashed()) return false;
    if (workload_.Count(name, status)) return true;
    if (must_succeed_) {
      workload_.context_.violations->Add("liveness: the last scan fails: " + status.ToString());
    }
    if (!client::IsUndetermined(status)) history_.OnFailed(id_);
    End();
    return false;
  }

  void End() {
    txn_.reset();
    snapshot_.reset();
    std::move(done_)();
  }

  bool is_pessimistic() const { return options_.mode == client::TxnMode::kPessimistic; }
  const client::Snapshot& view() const { return txn_.has_value() ? *txn_ : *snapshot_; }

  void Next() {
    if (writer_ != nullptr) return WriteAllAndCommit();
    // Some last so long that they need heartbeats and a GC barrier.
    const std::chrono::microseconds wait(random_.Uniform(random_.Chance(0.02) ? 4'000'000 : 3000));
    client_.After(wait, [this, self = shared_from_this()] {
      if (!client_.has_crashed()) Step();
    });
  }

  void Step() {
    if (steps_ == 0 || workload_.is_finishing_) return Conclude();
    --steps_;
    const uint64_t kind = random_.Uniform(txn_.has_value() ? 12 : 3);
    if (kind == 0) return Get({workload_.DrawKey(random_)});
    if (kind == 1) return Get(workload_.DrawKeys(random_));
    if (kind == 2) return Scan(DrawRange());
    if (kind == 3) return Lock(workload_.DrawKeys(random_));
    if (kind == 4) return GetForUpdate(workload_.DrawKeys(random_));
    const std::string key = workload_.DrawKey(random_);
    if (kind <= 6) return GetForUpdate({key});
    if (Write(key)) Next();
  }

  void Conclude() {
    if (!txn_.has_value()) return End();
    if (random_.Chance(0.95)) return Commit();
    txn_->RollbackAsync({}, [this, self = shared_from_this()](const absl::Status& status) {
      if (GoesOn("txn rollback", status)) End();
    });
  }

  SnapshotHistory::Range DrawRange() {
    SnapshotHistory::Range range{workload_.DrawKey(random_), workload_.DrawKey(random_)};
    if (range.end < range.start) std::swap(range.start, range.end);
    if (random_.Chance(0.3)) range.start.clear();
    if (random_.Chance(0.3)) range.end.clear();
    range.reverse = random_.Chance(0.4);
    if (random_.Chance(0.4)) range.limit = random_.Between(1, 5);
    return range;
  }

  void Get(const Keys& keys) {
    view().BatchGetAsync(keys, {}, Then<Pairs>(read_name_, [this, keys](const Pairs& pairs) {
                           for (const std::string& key : keys) {
                             history_.OnGet(id_, key, ValueAmong(pairs, key));
                           }
                           Next();
                         }));
  }

  void Scan(const SnapshotHistory::Range& range) {
    client::ScanOptions options;
    options.limit = range.limit;
    options.reverse = range.reverse;
    const double share = workload_.context_.query_share;
    const bool is_query = snapshot_ && !range.reverse && share > 0 && random_.Chance(share);
    auto then = Then<Pairs>(is_query ? "txn query" : "txn scan", [this, range](const Pairs& pairs) {
      history_.OnScan(id_, range, HistoryPairsOf(pairs));
      Next();
    });
    if (!is_query) return view().ScanAsync({range.start, range.end}, options, std::move(then));
    ScanByQuery(client::RangeSource::Of(view().handle()), {range.start, range.end}, range.limit,
                random_, std::move(then));
  }

  void Lock(const Keys& keys) {
    if (is_pessimistic()) client_.OnLocking();
    txn_->LockAsync(keys, {}, [this, self = shared_from_this(), keys](const absl::Status& status) {
      if (!GoesOn("txn lock", status)) return;
      for (const std::string& key : keys) history_.OnLock(id_, key);
      Next();
    });
  }

  void GetForUpdate(const Keys& keys) {
    if (is_pessimistic()) client_.OnLocking();
    const auto on_read = [this, keys](const Pairs& pairs) {
      for (const std::string& key : keys) {
        if (!is_pessimistic()) history_.OnLock(id_, key);
        history_.OnLockedGet(id_, key, ValueAmong(pairs, key));
      }
      if (random_.Chance(0.3) || Write(keys.back())) Next();
    };
    txn_->BatchGetForUpdateAsync(keys, {}, Then<Pairs>("txn locking read", on_read));
  }

  // False: it failed, and the operation has ended.
  bool Write(const std::string& key) {
    const uint64_t kind = random_.Uniform(10);
    const bool is_insert = kind == 0 && writer_ == nullptr;
    Value value;
    if (kind < 8) value = workload_.DrawValue(random_);
    const absl::Status status = !value.has_value() ? txn_->Delete(key)
                                : is_insert        ? txn_->Insert(key, *value)
                                                   : txn_->Put(key, *value);
    if (!GoesOn("txn write", status)) return false;
    history_.OnWrite(id_, key, std::move(value), is_insert);
    return true;
  }

  void WriteAllAndCommit() {
    for (const std::string& key : writer_->keys) {
      if (!Write(key)) return;
    }
    Commit();
  }

  void Commit() {
    client_.OnLocking();
    history_.BeginCommit(id_, !options_.causal_consistency);
    const auto on_committed = [this](const client::CommitResult& result) {
      constexpr std::array kNames = {"txn read-only", "txn two-phase", "txn async",
                                     "txn one-phase"};
      workload_.Count(kNames[static_cast<size_t>(result.mode)], absl::OkStatus());
      history_.OnCommitted(id_, result.commit_ts);
      if (writer_ != nullptr) writer_->commit_ts = result.commit_ts;
      auto& commits = workload_.recent_commits_;
      if (result.commit_ts != 0) commits.push_back(result.commit_ts);
      if (commits.size() > kRecentCommits) commits.pop_front();
      End();
    };
    txn_->CommitAsync({}, Then<client::CommitResult>("txn commit", on_committed));
  }

  SnapshotWorkload& workload_;
  SnapshotHistory& history_;
  Client& client_;
  env::Random& random_;
  OperationDone done_;
  const SnapshotHistory::Id id_;
  uint64_t steps_;
  Writer* writer_ = nullptr;
  bool must_succeed_ = false;
  const char* read_name_ = "txn leader read";
  client::TxnOptions options_;
  // At most one of them.
  std::optional<client::Transaction> txn_;
  std::optional<client::Snapshot> snapshot_;
};

void SnapshotWorkload::Begin(Client& client, OperationDone done) {
  const auto script = std::make_shared<Script>(this, &client, std::move(done));
  const uint64_t kind = client.random().Uniform(20);
  if (kind < 3) return script->ReadNewest();
  if (kind < 8) return script->OpenSnapshot();
  script->BeginTransaction(nullptr);
}

void SnapshotWorkload::BeginWriter(Client& client, Writer& writer, OperationDone done) {
  std::make_shared<Script>(this, &client, std::move(done))->BeginTransaction(&writer);
}

SnapshotWorkload::Writer SnapshotWorkload::DrawWriter(env::Random& random) const {
  Writer writer{DrawKeys(random), DrawTxnOptions(random)};
  writer.options.causal_consistency = false;
  return writer;
}

void SnapshotWorkload::BeginLastRead(Client& client, OperationDone done) {
  std::make_shared<Script>(this, &client, std::move(done))->ReadAll();
}

std::string SnapshotWorkload::DrawKey(env::Random& random) const {
  return fmt::format("{}t{:02}", context_.prefix, random.Uniform(context_.keys));
}

std::vector<std::string> SnapshotWorkload::DrawKeys(env::Random& random) const {
  std::set<std::string> keys;
  for (uint64_t left = random.Between(2, 4); left > 0; --left) keys.insert(DrawKey(random));
  return {keys.begin(), keys.end()};
}

std::string SnapshotWorkload::DrawValue(env::Random& random) {
  if (random.Chance(0.02)) return "";
  std::string value = fmt::format("v{}", ++values_);
  if (random.Chance(0.2)) value.resize(kShortValueBytes + random.Uniform(4), '.');
  return value;
}

bool SnapshotWorkload::Count(const std::string& name, const absl::Status& status) const {
  // These are regular results of concurrent transactions. By TxnError::Kind.
  constexpr std::array kOutcomes = {"txn conflict",     "txn deadlock",   "txn lock lost",
                                    "txn wait timeout", "txn key exists", "txn too old"};
  if (const std::optional<client::TxnError> error = client::TxnErrorOf(status)) {
    ++(*context_.tallies)[kOutcomes.at(static_cast<size_t>(error->kind))].done;
    return false;
  }
  if (absl::IsDataLoss(status) || absl::IsInternal(status) || absl::IsInvalidArgument(status)) {
    context_.violations->Add(fmt::format("{} fails with {}", name, status.ToString()));
  }
  OutcomeOf(status, (*context_.tallies)[name]);
  return status.ok();
}

}  // namespace flotilla::testing
