#include "client/backup/set_mirror.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "client/backup/archive.h"
#include "client/backup/promotion.h"
#include "common/backup/fence.h"
#include "common/base/bytes.h"
#include "common/base/key_group.h"

namespace flotilla::backup {
namespace {

using feed::v1::Event;
using v1::Fence;

// The saved reach is so far ahead of the writes, so that they need not wait for PD.
constexpr std::chrono::milliseconds kReachLead{2000};
// A restore gives its rows a timestamp so much above that of its deletion.
constexpr uint64_t kRestoreTimestamps = 2;
constexpr env::Duration kTroublePause = std::chrono::seconds(2);

}  // namespace

bool IsOutage(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         client::IsUndetermined(status) || client::IsRetryable(status);
}

StatusTask CheckUnused(Cluster& target, const v1::KeySet& set) {
  CO_RETURN_IF_ERROR(co_await target.PrepareKeyspace(set, /*creates=*/false));
  const absl::StatusOr<ClusterKeys> keys = co_await target.OpenByName(set);
  if (absl::IsNotFound(keys.status())) co_return absl::OkStatus();
  CO_RETURN_IF_ERROR(keys.status());
  CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await target.HasKeyspaces());
  CO_ASSIGN_OR_RETURN(const uint64_t now, co_await target.NewTimestamp());
  const std::vector<KeyRange> ranges = RangesOf(set, has_keyspaces);
  CO_ASSIGN_OR_RETURN(const bool has_keys, co_await keys->HasRows(ranges, now));
  if (!has_keys) co_return absl::OkStatus();
  co_return absl::AlreadyExistsError(
      fmt::format("the target has {} that are not this mirror's; delete them there first, or pass "
                  "--replace",
                  NameOf(set)));
}

SetMirror::SetMirror(const Parts* parts, v1::KeySet set, std::optional<v1::Mirror::Copy> saved)
    : parts_(*parts),
      runtime_(parts->source->runtime()),
      set_(std::move(set)),
      copy_(std::move(saved)),
      hold_(copy_.has_value() ? copy_->reach() : 0) {}

uint64_t SetMirror::needed() const {
  if (client::IsSnapshotTooOld(trouble_)) return UINT64_MAX;
  return is_copying() ? copied_at_ : copy_->position();
}

client::internal::Detached SetMirror::Run() {
  is_running_ = true;
  while (status().ok()) {
    const absl::Status ended = co_await Follow();
    copied_at_ = UINT64_MAX;
    if (!status().ok()) break;
    // After a later loss, such as a recovery of the source, the target may have the only copy.
    const bool may_replace = parts_.options->replaces && !has_advanced_;
    if (client::IsSnapshotTooOld(ended) && (may_replace || is_copying())) {
      if (copy_.has_value()) copy_->set_position(0);
    } else if (IsOutage(ended)) {
      runtime_.Notify(
          fmt::format("waiting for the {}: {}", NameOf(set_), FromAbsl(ended.message())));
    } else if (std::exchange(trouble_, ended).code() != ended.code()) {
      runtime_.Notify(
          fmt::format("the {} are not mirrored: {}", NameOf(set_), FromAbsl(ended.message())));
    }
    const env::Instant again = runtime_.clock().Now() + kTroublePause;
    while (status().ok() && runtime_.clock().Now() < again) {
      (co_await runtime_.Sleep(LongerPause(kTroublePause))).IgnoreError();
    }
  }
  // The next process then need not wait for the lead.
  if (copy_.has_value()) copy_->set_reach(std::min(copy_->reach(), hold_));
  is_running_ = false;
}

StatusTask SetMirror::Follow() {
  Cluster& target = *parts_.target;
  // A writer copies only once. The save fails if anybody has taken over with an earlier time.
  CO_ASSIGN_OR_RETURN(writer_, co_await target.NewTimestamp());
  CO_RETURN_IF_ERROR(co_await parts_.save());
  CO_RETURN_IF_ERROR(co_await target.PrepareKeyspace(set_, /*creates=*/true));
  CO_ASSIGN_OR_RETURN(const ClusterKeys named, co_await target.OpenByName(set_));
  keys_ = target.WithoutRing(named);
  CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await target.HasKeyspaces());
  ranges_ = RangesOf(set_, has_keyspaces);
  keys_->client().source().core->set_request_source(SourceOfMirror(writer_));
  CO_ASSIGN_OR_RETURN(std::unique_ptr<ChangedKeys> changes, ChangedKeys::Open());
  const size_t arc_bytes = named.codec().is_hashed() ? KeyGrouping::kArcNumberBytes : 0;
  ChangeWriter writer(&runtime_, *keys_, std::move(changes), 2 * parts_.options->batch_bytes,
                      arc_bytes);
  CO_ASSIGN_OR_RETURN(last_, co_await Claim(writer));
  const feed::Options options{
      .after = last_, .with_contents = is_copying(), .progress_interval = std::chrono::seconds(2)};
  Followed followed{set_};
  CO_RETURN_IF_ERROR(co_await followed.Open(*parts_.source, options));
  for (env::Duration pause{}; status().ok(); pause = LongerPause(pause)) {
    CO_RETURN_IF_ERROR(co_await runtime_.Sleep(pause));
    CO_ASSIGN_OR_RETURN(std::optional<feed::Batch> batch, followed.Take(runtime_));
    if (!batch.has_value()) continue;
    if (!batch->events.empty()) pause = {};
    CO_RETURN_IF_ERROR(co_await Apply(*batch, writer));
  }
  co_return status();
}

TaskOr<uint64_t> SetMirror::Claim(ChangeWriter& writer) {
  const uint32_t keyspace_id = keys_->codec().keyspace().value();
  // The target's keyspace was deleted, and with it the copy.
  if (copy_.has_value() && copy_->has_keyspace_id() && copy_->keyspace_id() != keyspace_id) {
    copy_.reset();
  }
  if (!is_copying()) {
    CO_RETURN_IF_ERROR(co_await SetFences(Fence::STANDBY));
    copy_->set_keyspace_id(keyspace_id);
    co_return shown_ = copy_->position();
  }
  shown_ = 0;
  const bool must_be_empty = !copy_.has_value() && !parts_.options->replaces;
  if (must_be_empty) CO_RETURN_IF_ERROR(co_await CheckUnused(*parts_.target, set_));
  CO_RETURN_IF_ERROR(co_await SetFences(Fence::COPYING));
  // A client may have written since the first check.
  const absl::Status unused = co_await CheckUnused(*parts_.target, set_);
  if (absl::IsAlreadyExists(unused) && must_be_empty) {
    CO_RETURN_IF_ERROR(co_await SetFences(Fence::NONE));
  }
  if (must_be_empty || !absl::IsAlreadyExists(unused)) CO_RETURN_IF_ERROR(unused);
  copy_.emplace().set_set(IdOf(set_));
  copy_->set_keyspace_id(keyspace_id);
  hold_ = saved_reach_ = 0;
  if (!set_.transactional()) {
    const Scope own{set_.keyspace()};
    CO_RETURN_IF_ERROR((co_await parts_.source->AwaitHistory(own)).status());
  }
  CO_ASSIGN_OR_RETURN(copied_at_, co_await parts_.source->NewTimestamp());
  CO_RETURN_IF_ERROR(co_await parts_.save());
  for (size_t i = 0; !unused.ok() && i < ranges_.size(); ++i) {
    CO_RETURN_IF_ERROR(co_await writer.Erase(ranges_[i]));
  }
  co_return copied_at_;
}

StatusTask SetMirror::SetFences(Fence::Phase phase) {
  std::optional<Fence> wanted = parts_.fence;
  wanted->set_writer(writer_);
  wanted->set_phase(phase);
  if (phase == Fence::STANDBY && set_.transactional()) {
    CO_ASSIGN_OR_RETURN(const uint64_t after_copy, co_await parts_.target->NewTimestamp());
    wanted->set_cleared_ts(after_copy);
  }
  CO_RETURN_IF_ERROR(co_await FenceAlone(*parts_.target, *keys_, ranges_, wanted));
  // The repetition waits for the transactions of earlier writers.
  co_return co_await keys_->ChangeFences(ranges_, wanted, phase);
}

StatusTask SetMirror::Apply(feed::Batch& batch, ChangeWriter& writer) {
  for (Event& event : batch.events) {
    const bool is_between_states = event.timestamp() > last_ && last_ >= hold_;
    if (writer.bytes() >= parts_.options->batch_bytes && (is_between_states || is_copying())) {
      CO_RETURN_IF_ERROR(co_await Flush(writer));
    }
    if (event.kind() == Event::GAP) {
      // The commits until the deletion lack these keys.
      hold_ = std::max(hold_, event.until());
      continue;
    }
    ++*parts_.events;
    last_ = std::max(last_, event.timestamp());
    if (event.kind() != Event::DELETE_RANGE) {
      writer.Add(std::move(event));
      continue;
    }
    hold_ = std::max(hold_, event.timestamp() + kRestoreTimestamps);
    const Write erase = [&] { return writer.DeleteRange(event); };
    CO_RETURN_IF_ERROR(co_await Persist(erase));
  }
  // A commit may come in several batches.
  if (batch.resolved < std::max(last_, hold_)) co_return co_await writer.Spill();
  CO_RETURN_IF_ERROR(co_await Flush(writer));
  const bool was_copying = is_copying();
  has_advanced_ |= batch.resolved > copy_->position();
  if (batch.resolved > copy_->position() && !std::exchange(trouble_, absl::OkStatus()).ok()) {
    runtime_.Notify(fmt::format("the {} are mirrored again", NameOf(set_)));
  }
  copy_->set_position(std::max(copy_->position(), batch.resolved));
  if (was_copying) {
    CO_RETURN_IF_ERROR(co_await Persist(parts_.save));
    CO_RETURN_IF_ERROR(co_await SetFences(Fence::STANDBY));
  }
  shown_ = copy_->position();
  co_return absl::OkStatus();
}

StatusTask SetMirror::Flush(ChangeWriter& writer) {
  if (writer.bytes() == 0) co_return absl::OkStatus();
  if (!is_copying()) {
    hold_ = std::max(hold_, last_);
    copy_->set_reach(std::max(copy_->reach(), hold_ + client::TimestampAt(kReachLead)));
    if (saved_reach_ < hold_) CO_RETURN_IF_ERROR(co_await Persist(parts_.save));
  }
  const Write flush = [&] { return writer.Flush(/*keeps_groups=*/!is_copying()); };
  co_return co_await Persist(flush);
}

StatusTask SetMirror::Persist(const Write& write) {
  while (true) {
    CO_RETURN_IF_ERROR(status());
    const absl::Status outcome = co_await write();
    if (!IsOutage(outcome)) co_return outcome;
    runtime_.Notify(fmt::format("waiting for the target: {}", FromAbsl(outcome.message())));
    CO_RETURN_IF_ERROR(co_await runtime_.Sleep(LongerPause(kTroublePause)));
  }
}

}  // namespace flotilla::backup
