#include "store/consistency/replica_hasher.h"

#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "store/range/region_snapshot.h"

namespace flotilla::store {
namespace {

constexpr engine::Budget kHashedPiece{UINT64_MAX, 256 << 10};

// Both lengths stand before the bytes: no two different sets of pairs are the same stream.
void AddPair(Xxh3Stream& hash, std::string_view key, std::string_view value) {
  std::string lengths;
  PutVarint64(lengths, key.size());
  PutVarint64(lengths, value.size());
  hash.Add(lengths);
  hash.Add(key);
  hash.Add(value);
}

// The region as its members know it. Which of the peers this is differs from replica to replica.
void AddRegion(Xxh3Stream& hash, const metapb::Region& region) {
  AddPair(hash, region.start_key(), region.end_key());
  std::string rest;
  PutBigEndian64(rest, region.region_epoch().version());
  PutBigEndian64(rest, region.region_epoch().conf_ver());
  for (const metapb::Peer& peer : region.peers()) {
    PutBigEndian64(rest, peer.id());
    PutBigEndian64(rest, peer.store_id());
    PutVarint64(rest, static_cast<uint64_t>(peer.role()));
  }
  hash.Add(rest);
}

}  // namespace

struct ReplicaHasher::Metrics {
  explicit Metrics(metrics::Registry* registry)
      : bytes(registry->AddCounter("flotilla_consistency_hashed_bytes_total",
                                   "Bytes of keys and values read to compare replicas")),
        busy(registry->AddCounter(
            "flotilla_consistency_hashes_refused_total",
            "Replicas not hashed for a comparison because the queue was full")) {}
  metrics::Counter& bytes;
  metrics::Counter& busy;
};

// One task under way: column family after column family.
struct ReplicaHasher::Run {
  Run(const engine::KvEngine* engine, HashTask begun)
      : task(std::move(begun)), snapshot(engine, task.region.range(), task.view) {}

  const HashTask task;
  const RegionSnapshot snapshot;
  Xxh3Stream hash;
  uint64_t keys = 0;
  size_t family = 0;
  std::optional<engine::Cursor> cursor;
};

ReplicaHasher::ReplicaHasher(const engine::KvEngine* engine, const Background& background,
                             const Tunable<uint64_t>& max_bytes_per_second, Answer answer)
    : PacedStage("replica-hash", background,
                 {kMinBytesPerSecond, max_bytes_per_second, /*record_cost=*/0, kHashedPiece}),
      engine_(engine),
      metrics_(std::make_unique<Metrics>(background.metrics)),
      answer_(std::move(answer)),
      inbox_(kMaxTasks) {}

ReplicaHasher::~ReplicaHasher() = default;

bool ReplicaHasher::Reserve() {
  if (reserved_.fetch_add(1) < kMaxTasks) return true;
  reserved_.fetch_sub(1);
  return false;
}

void ReplicaHasher::Take(HashTask task) {
  inbox_.PushCompletion(std::move(task));
  Wake();
}

void ReplicaHasher::TakeRequests() {
  inbox_.TakeAll(taken_);
  for (HashTask& task : taken_) {
    if (task.view != nullptr && task.command.reply_to != StoreId()) {
      waiting_.push_back(std::move(task));
      continue;
    }
    answer_(task, {.check_id = task.command.check_id, .at = task.at});
    if (task.view == nullptr) {
      metrics_->busy.Increment();
    } else {
      reserved_.fetch_sub(1);
    }
  }
  taken_.clear();
}

bool ReplicaHasher::BeginJob(env::Instant /*now*/) {
  if (waiting_.empty()) return false;
  run_ = std::make_unique<Run>(engine_, std::move(waiting_.front()));
  waiting_.pop_front();
  AddRegion(run_->hash, run_->task.region.meta());
  return true;
}

absl::Status ReplicaHasher::Step(engine::Budget& budget) {
  Run& run = *run_;
  absl::Status status;
  while (run.family < std::size(engine::kDataColumnFamilies)) {
    if (!run.cursor.has_value()) {
      const engine::ColumnFamily cf = engine::kDataColumnFamilies[run.family];
      run.hash.Add(std::string(1, static_cast<char>(cf)));
      run.cursor = run.snapshot.Records(cf, {});
    }
    status = engine::ForEach(*run.cursor, budget, [&run](const engine::Cursor::Record& record) {
      AddPair(run.hash, record.key, record.value);
      ++run.keys;
      return absl::OkStatus();
    });
    if (!status.ok()) break;
    run.cursor.reset();
    ++run.family;
  }
  metrics_->bytes.Increment(static_cast<double>(budget.bytes()));
  return status;
}

void ReplicaHasher::EndJob(const absl::Status& status) {
  const std::unique_ptr<Run> run = std::move(run_);
  const HashTask& task = run->task;
  if (!status.ok()) {
    LOG_WARN("region {} peer {}: could not hash the replica: {}", task.self.region_id,
             task.self.peer_id, status.ToString());
  }
  answer_(task, {task.command.check_id, task.at, status.ok(), run->hash.Digest(), run->keys});
  reserved_.fetch_sub(1);
}

}  // namespace flotilla::store
