#include "store/expiry/expiry_sweeper.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "store/format/value_format.h"
#include "store/operation/remove_expired.h"

namespace flotilla::store {
namespace {

constexpr env::Duration kSearchInterval = std::chrono::seconds(5);
// What is read in one go, on this stage and, to remove keys, on the apply workers of all replicas.
constexpr uint64_t kSweptPieceBytes = 1 << 20;
// Scans pass deleted keys one by one as long as key and deletion are in one memtable: so many are
// worth a flush, once in ExpirySweeper::kInterval.
constexpr uint64_t kKeysForFlush = 10'000;
// Of a piece: less is left where it is.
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

  void Add(std::string_view key, std::string_view value, int64_t until_ms) {
    const uint64_t bytes = key.size() + value.size() + kRowBytes;
    cost += bytes;
    ++keys;
    if (!Expires(value)) return;
    const auto stored = ParseStoredValue(value);
    CHECK_OK(stored.status());
    if (stored->ExpiredAt(until_ms)) {
      expired += bytes;
      ++expired_keys;
    } else {
      expiring.push_back({static_cast<int64_t>(stored->expire_at_ms), bytes});
    }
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
    : deps_(parts),
      metrics_(std::make_unique<Metrics>(deps_.metrics)),
      inbox_(1),
      asked_{deps_.clock->Now(), deps_.clock->WallMillis()},
      time_{asked_.at, asked_.wall_ms} {}

ExpirySweeper::~ExpirySweeper() = default;

int64_t ExpirySweeper::Millis() const {
  return time_.millis + env::Millis(deps_.clock->Now() - time_.at);
}

int64_t ExpirySweeper::UntilMillis() const { return Millis() - env::Millis(kClockMargin); }

void ExpirySweeper::AskForTime(env::Instant now) {
  asked_ = {now, deps_.clock->WallMillis()};
  deps_.pd->GetTimestamps(1, [answer = pd_millis_](absl::StatusOr<pdclient::Timestamp> timestamp) {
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
  if (passed_ms >= 0 && passed_ms < env::Millis(deps_.interval)) return false;
  const int64_t until_ms = UntilMillis();
  return until_ms >= expiry.due_ms.load() ||
         (expiry.written.load() > expiry.swept_keys.load() / kWorthShare &&
          until_ms >= expiry.first_ms.load());
}

bool ExpirySweeper::RunOnce() {
  inbox_.TakeAll(taken_);
  for (const absl::StatusOr<uint64_t>& removed : taken_) OnProposed(removed);
  taken_.clear();
  const env::Instant now = deps_.clock->Now();
  if (is_proposed_ || !rate_.MayPass(now)) return false;
  if (!sweep_.has_value() && due_.empty()) LookForWork(now);
  if (!sweep_.has_value() && !BeginNext()) return false;
  ReadPiece(now);
  return true;
}

std::optional<env::Instant> ExpirySweeper::next_deadline() const {
  if (is_proposed_) return std::nullopt;
  if (sweep_.has_value() || !due_.empty()) return rate_.next();
  return std::max(next_look_, rate_.next());
}

void ExpirySweeper::LookForWork(env::Instant now) {
  if (now < next_look_) return;
  next_look_ = now + std::min(kSearchInterval, deps_.interval);
  MaybeFlush(now);
  if (!deps_.cluster_version->AtLeast(kRelease0_2)) return;
  for (const RegionViewPtr& view : deps_.index->All()) {
    if (IsDue(*view)) due_.push_back(view->region.id());
  }
  // The answer is there the next time.
  if (due_.empty() || TakeTime()) return;
  due_.clear();
  AskForTime(now);
}

bool ExpirySweeper::BeginNext() {
  while (!due_.empty()) {
    RegionViewPtr view = deps_.index->Find(due_.front());
    due_.pop_front();
    if (view == nullptr || !IsDue(*view)) continue;
    PeerExpiry& expiry = view->peer->expiry;
    // Not known until the end: a split meanwhile makes children without expiry statistics. What is
    // written from now on may be passed already, and counts for the next sweep.
    expiry.swept_ms = 0;
    expiry.written = 0;
    expiry.first_ms = PeerExpiry::kNever;
    const KeyRange raw = deps_.codec->RawPartOf(view->region.range());
    sweep_.emplace(Sweep{.view = std::move(view), .next_key = raw.start, .end_key = raw.end});
    if (!raw.IsEmpty()) return true;
    Finish();
  }
  return false;
}

void ExpirySweeper::ReadPiece(env::Instant now) {
  const int64_t until_ms = UntilMillis();
  Piece piece;
  piece.range = {sweep_->next_key, sweep_->end_key};
  const auto it =
      deps_.engine->NewIterator(engine::ColumnFamily::kDefault,
                                {.snapshot = nullptr, .bounds = piece.range, .fill_cache = false});
  it->SeekToFirst();
  for (; it->Valid() && piece.cost < kSweptPieceBytes; it->Next()) {
    piece.Add(it->key(), it->value(), until_ms);
  }
  CHECK_OK(it->status());
  const bool is_last = !it->Valid();
  if (!is_last) piece.range.end = std::string(it->key());
  rate_.OnPassed(piece.cost, now);
  metrics_->read.Increment(static_cast<double>(piece.cost - piece.keys * kRowBytes));
  const bool removes = piece.IsWorthRemoval();
  sweep_->due_ms = std::min(sweep_->due_ms, piece.NextWorth());
  sweep_->keys += piece.keys - (removes ? piece.expired_keys : 0);
  sweep_->next_key = is_last ? "" : piece.range.end;
  if (removes) {
    Propose(piece);
  } else if (is_last) {
    Finish();
  }
}

void ExpirySweeper::Propose(const Piece& piece) {
  const Region& region = sweep_->view->region;
  multiraft::Proposal proposal;
  proposal.command =
      EncodeRemoveExpired(region.version(), {static_cast<uint64_t>(UntilMillis()), piece.range});
  proposal.own_entry = true;
  proposal.epoch_version = region.version();
  proposal.deadline = deps_.clock->Now() + multiraft::kOwnProposalTimeout;
  proposal.callback = [this](absl::StatusOr<multiraft::Applied> applied) {
    inbox_.PushCompletion(applied.ok() ? RemovedKeys(applied->payload) : applied.status());
  };
  is_proposed_ = true;
  deps_.replicator->Propose(region.id(), std::move(proposal));
}

void ExpirySweeper::OnProposed(const absl::StatusOr<uint64_t>& removed) {
  is_proposed_ = false;
  if (!removed.ok()) {
    // It was split, or is led by another store now. If it is still led here, it has its turn again.
    LOG_DEBUG("region {}: could not remove expired keys: {}", sweep_->view->region.id(),
              removed.status().ToString());
    sweep_->due_ms = 0;
    Finish();
    return;
  }
  sweep_->removed += *removed;
  unflushed_keys_ += *removed;
  metrics_->removed.Increment(static_cast<double>(*removed));
  if (sweep_->next_key.empty()) Finish();
}

void ExpirySweeper::MaybeFlush(env::Instant now) {
  if (unflushed_keys_ < kKeysForFlush || now < next_flush_) return;
  unflushed_keys_ = 0;
  next_flush_ = now + kInterval;
  CHECK_OK(deps_.engine->StartFlush());
}

void ExpirySweeper::Finish() {
  PeerExpiry& expiry = sweep_->view->peer->expiry;
  const RegionViewPtr now = deps_.index->Find(sweep_->view->region.id());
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
