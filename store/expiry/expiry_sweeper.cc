#include "store/expiry/expiry_sweeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "store/format/value_format.h"
#include "store/operation/remove_expired.h"
#include "store/range/region_snapshot.h"

namespace flotilla::store {
namespace {

constexpr env::Duration kSearchInterval = std::chrono::seconds(5);
// What is read in one go, on this stage and, to remove keys, on the apply workers of all replicas.
constexpr engine::Budget kSweptPiece{8192, 1 << 20};
// Expired keys stay until they are one in so many of a piece.
constexpr uint64_t kWorthShare = 8;

}  // namespace

struct ExpirySweeper::Metrics {
  explicit Metrics(metrics::Registry* registry)
      : removed(registry->AddCounter("flotilla_expired_keys_removed_total",
                                     "Expired keys removed from regions led by this store")),
        read(registry->AddCounter("flotilla_expired_keys_read_bytes_total",
                                  "Bytes read to find expired keys")) {}
  metrics::Counter& removed;
  metrics::Counter& read;
};

struct ExpirySweeper::Piece {
  struct Expiring {
    int64_t at_ms;
    uint64_t cost;
    bool operator<(const Expiring& other) const { return at_ms < other.at_ms; }
  };

  absl::Status Add(std::string_view key, std::string_view value, int64_t until_ms) {
    const uint64_t bytes = key.size() + value.size() + kRowBytes;
    cost += bytes;
    ++keys;
    if (!Expires(value)) return absl::OkStatus();
    ASSIGN_OR_RETURN(const StoredValue stored, ParseStoredValue(value));
    if (stored.ExpiredAt(until_ms)) {
      expired += bytes;
      ++expired_keys;
    } else {
      expiring.push_back({static_cast<int64_t>(stored.expire_at_ms), bytes});
    }
    return absl::OkStatus();
  }
  bool IsWorthRemoval() const { return expired > 0 && expired >= cost / kWorthShare; }
  // When it will be, after what has expired is removed, if that is worth it now.
  int64_t NextWorth() {
    const bool removes = IsWorthRemoval();
    const uint64_t all = removes ? cost - expired : cost;
    uint64_t gone = removes ? 0 : expired;
    std::sort(expiring.begin(), expiring.end());
    for (const Expiring& value : expiring) {
      gone += value.cost;
      if (gone >= all / kWorthShare) return value.at_ms;
    }
    return PeerExpiry::kNever;
  }

  KeyRange range;
  uint64_t cost = 0;
  uint64_t keys = 0;
  uint64_t expired = 0;
  uint64_t expired_keys = 0;
  std::vector<Expiring> expiring;
};

ExpirySweeper::ExpirySweeper(const Parts& parts)
    : PacedStage("expiry", parts.background,
                 {kMinBytesPerSecond, kMaxBytesPerSecond, kRowBytes, kSweptPiece}),
      parts_(parts),
      metrics_(std::make_unique<Metrics>(parts_.background.metrics)),
      asked_{clock().Now(), clock().WallMillis()},
      time_{asked_.at, asked_.wall_ms} {}

ExpirySweeper::~ExpirySweeper() = default;

int64_t ExpirySweeper::Millis() const {
  return time_.millis + env::Millis(clock().Now() - time_.at);
}

int64_t ExpirySweeper::UntilMillis() const { return Millis() - env::Millis(kClockMargin); }

void ExpirySweeper::AskForTime(env::Instant now) {
  asked_ = {now, clock().WallMillis()};
  parts_.pd->GetTimestamps(1, [answer = pd_millis_](absl::StatusOr<pdclient::Timestamp> timestamp) {
    if (!timestamp.ok()) return;
    answer->store(static_cast<int64_t>(*timestamp >> pdclient::kTimestampLogicalBits));
  });
}

bool ExpirySweeper::TakeTime() {
  const int64_t pd_millis = pd_millis_->exchange(0);
  if (pd_millis == 0) return false;
  time_ = {asked_.at, std::min(asked_.wall_ms, pd_millis)};
  return true;
}

bool ExpirySweeper::IsDue(const RegionView& view) const {
  const PeerExpiry& expiry = view.peer->expiry;
  if (!view.IsLedHere()) return false;
  const int64_t swept_ms = expiry.swept_ms.load();
  if (swept_ms == 0) return true;
  // That may have been set by a clock that was ahead.
  const int64_t passed_ms = Millis() - swept_ms;
  if (passed_ms >= 0 && passed_ms < env::Millis(parts_.interval)) return false;
  const int64_t until_ms = UntilMillis();
  return until_ms >= expiry.due_ms.load() ||
         (expiry.written.load() > expiry.swept_keys.load() / kWorthShare &&
          until_ms >= expiry.first_ms.load());
}

void ExpirySweeper::LookForWork(env::Instant now) {
  if (now < next_look_) return;
  next_look_ = now + std::min(kSearchInterval, parts_.interval);
  flusher_.MaybeFlush(*parts_.engine, now);
  for (const auto& [id, view] : leaders_.Take()) {
    if (view == nullptr) continue;
    const PeerExpiry& expiry = view->peer->expiry;
    if (expiry.swept_ms == 0 ||
        std::min<int64_t>(expiry.due_ms, expiry.first_ms) != PeerExpiry::kNever)
      leaders_.LookAgain(id);
    if (IsDue(*view)) due_.push_back(id);
  }
  // The answer is there the next time.
  if (due_.empty() || TakeTime()) return;
  due_.clear();
  AskForTime(now);
}

bool ExpirySweeper::BeginJob(env::Instant now) {
  if (due_.empty()) LookForWork(now);
  while (!due_.empty()) {
    RegionViewPtr view = parts_.index->Find(due_.front());
    due_.pop_front();
    if (view == nullptr || !IsDue(*view)) continue;
    PeerExpiry& expiry = view->peer->expiry;
    // Not known until the end: a split meanwhile makes children without expiry statistics. What is
    // written from now on may be passed already, and counts for the next sweep.
    expiry.swept_ms = 0;
    expiry.written = 0;
    expiry.first_ms = PeerExpiry::kNever;
    KeyRange raw = parts_.codec->RawPartOf(view->region.range());
    sweep_.emplace(Sweep{.view = std::move(view), .rest = std::move(raw)});
    return true;
  }
  return false;
}

absl::Status ExpirySweeper::Step(engine::Budget& budget) {
  if (!sweep_->rest.has_value()) return absl::OkStatus();
  // Each piece has a snapshot of its own: one for the whole sweep would keep removed keys on disk.
  ASSIGN_OR_RETURN(const RegionSnapshot snapshot,
                   RegionSnapshot::OfReplica(parts_.engine, sweep_->view));
  Piece piece;
  piece.range = *sweep_->rest;
  engine::Cursor cursor = snapshot.Records(engine::ColumnFamily::kDefault, piece.range);
  const absl::Status status = engine::ForEach(
      cursor, budget, [&piece, until_ms = UntilMillis()](const engine::Cursor::Record& record) {
        return piece.Add(record.key, record.value, until_ms);
      });
  if (engine::IsPaused(status)) {
    piece.range.end = sweep_->rest->start = cursor.ResumeKey();
  } else {
    RETURN_IF_ERROR(status);
    sweep_->rest.reset();
  }
  metrics_->read.Increment(static_cast<double>(budget.bytes()));
  const bool removes = piece.IsWorthRemoval();
  sweep_->due_ms = std::min(sweep_->due_ms, piece.NextWorth());
  sweep_->keys += piece.keys - (removes ? piece.expired_keys : 0);
  if (!removes) return status;
  Propose(piece);
  return engine::Paused();
}

void ExpirySweeper::Propose(const Piece& piece) {
  const Region& region = sweep_->view->region;
  multiraft::Proposal proposal;
  proposal.command =
      EncodeRemoveExpired(region.version(), {static_cast<uint64_t>(UntilMillis()), piece.range});
  proposal.own_entry = true;
  proposal.epoch_version = region.version();
  proposal.deadline = clock().Now() + multiraft::kOwnProposalTimeout;
  const auto removed = std::make_shared<uint64_t>(0);
  auto resume = Suspend([this, removed] {
    sweep_->removed += *removed;
    flusher_.OnDeleted(*removed);
    metrics_->removed.Increment(static_cast<double>(*removed));
  });
  proposal.callback =
      [removed, resume = std::move(resume)](absl::StatusOr<multiraft::Applied> applied) mutable {
        const absl::StatusOr<uint64_t> keys =
            applied.ok() ? RemovedKeys(applied->payload) : applied.status();
        *removed = keys.value_or(0);
        std::move(resume)(keys.status());
      };
  parts_.replicator->Propose(region.id(), std::move(proposal));
}

void ExpirySweeper::EndJob(const absl::Status& status) {
  if (!status.ok()) {
    // It was split, or is led by another store now. If it is still led here, it has its turn again.
    CHECK(!absl::IsDataLoss(status)) << status.ToString();
    LOG_DEBUG("region {}: could not remove expired keys: {}", sweep_->view->region.id(),
              status.ToString());
    sweep_->due_ms = 0;
  }
  PeerExpiry& expiry = sweep_->view->peer->expiry;
  const RegionViewPtr now = parts_.index->Find(sweep_->view->region.id());
  // Else it was not all of what the region is now.
  if (now != nullptr && now->region.version() == sweep_->view->region.version() &&
      now->IsLedHere()) {
    expiry.swept_keys = sweep_->keys;
    expiry.due_ms = sweep_->due_ms;
    expiry.swept_ms = Millis();
  }
  LOG_DEBUG("region {}: {} expired keys removed, {} keys left", sweep_->view->region.id(),
            sweep_->removed, sweep_->keys);
  sweep_.reset();
}

}  // namespace flotilla::store
