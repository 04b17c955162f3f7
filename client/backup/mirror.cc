#include "client/backup/mirror.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "client/backup/archive.h"
#include "client/feed/follow.h"
#include "client/sdk/backup_jobs.h"
#include "common/base/bytes.h"
#include "common/base/feed_name.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"

namespace flotilla::backup {
namespace {

using feed::v1::Event;

// Several commits of the source become one of the target, up to this size. Only a commit beyond the
// second size is divided.
constexpr size_t kMirrorBatchBytes = 2 * kMiB;
constexpr size_t kMaxMirrorBatchBytes = 64 * kMiB;
constexpr env::Duration kPositionInterval = std::chrono::seconds(1);

// The names of a mirror, and the admins of both its clusters.
struct Ends {
  static absl::StatusOr<Ends> Open(const Cluster& source, const Cluster& target,
                                   const Scope& scope) {
    Ends ends{source.open_session(source.options), target.open_session(target.options)};
    ASSIGN_OR_RETURN(ends.from, ends.source_session->admin());
    ASSIGN_OR_RETURN(ends.to, ends.target_session->admin());
    if (ends.from->cluster_id() == ends.to->cluster_id()) {
      return absl::InvalidArgumentError("--to names the cluster that is to be mirrored");
    }
    const std::string suffix = scope.keyspace ? "-" + *scope.keyspace : "";
    ends.feed = fmt::format("mirror-{}{}", ends.to->cluster_id(), suffix);
    ends.record = fmt::format("{}{}", ends.from->cluster_id(), suffix);
    return ends;
  }

  std::unique_ptr<client::Session> source_session;
  std::unique_ptr<client::Session> target_session;
  client::Admin* from = nullptr;
  client::Admin* to = nullptr;
  std::string feed = {};
  std::string record = {};
};

// One set of keys in the target.
class Copy {
 public:
  absl::Status Open(const Cluster& target, const v1::KeySet& set) {
    session_ = target.open_session(OptionsFor(target, set.keyspace()));
    if (set.transactional()) {
      ASSIGN_OR_RETURN(txn_, session_->transactions());
      return absl::OkStatus();
    }
    ASSIGN_OR_RETURN(raw_, session_->raw());
    ASSIGN_OR_RETURN(data_sets_, session_->data_sets());
    return absl::OkStatus();
  }

  absl::StatusOr<bool> HasKeys(const KeyRange& range) const {
    const client::ScanOptions first{.limit = 1, .key_only = true};
    client::RawClient::Pairs pairs;
    if (txn_ == nullptr) {
      ASSIGN_OR_RETURN(pairs, raw_->Scan({range.start, range.end}, first));
    } else {
      ASSIGN_OR_RETURN(const client::Snapshot snapshot, txn_->OpenSnapshot());
      ASSIGN_OR_RETURN(pairs, snapshot.Scan({range.start, range.end}, first));
    }
    return !pairs.empty();
  }

  bool IsFullBefore(const Event& event) const {
    const bool continues_commit = event.kind() != Event::CURRENT && event.timestamp() == last_;
    return bytes_ >= (continues_commit ? kMaxMirrorBatchBytes : kMirrorBatchBytes);
  }
  void Add(Event event) {
    constexpr size_t kBytesOfWrite = 200;
    bytes_ += kBytesOfWrite + event.key().size() + event.value().size();
    last_ = event.kind() == Event::CURRENT ? 0 : event.timestamp();
    Event& write = writes_[event.key()];
    write = std::move(event);
  }
  // The timestamp of the last event.
  uint64_t last() const { return last_; }

  // These two may be repeated after a failure.
  absl::Status Flush(int64_t now_ms) {
    if (!writes_.empty()) RETURN_IF_ERROR(txn_ != nullptr ? Commit() : WriteRaw(now_ms));
    writes_.clear();
    bytes_ = 0;
    return absl::OkStatus();
  }
  absl::Status DeleteRange(const Event& event) const {
    const client::Range range{event.key(), event.end_key()};
    return txn_ != nullptr ? txn_->DeleteRange(range) : raw_->DeleteRange(range);
  }

  // All changes up to it are written.
  uint64_t applied = 0;

 private:
  absl::Status Commit() const {
    return txn_->Run([this](client::Transaction& txn) -> absl::Status {
      for (const auto& [key, write] : writes_) {
        RETURN_IF_ERROR(write.kind() == Event::DELETE ? txn.Delete(key)
                                                      : txn.Put(key, write.value()));
      }
      return absl::OkStatus();
    });
  }

  absl::Status WriteRaw(int64_t now_ms) const {
    client::TimedPairs puts;
    std::vector<std::string> deletes;
    for (const auto& [key, write] : writes_) {
      const int64_t left_ms = static_cast<int64_t>(write.expire_at_ms()) - now_ms;
      if (write.kind() == Event::DELETE || (write.expire_at_ms() != 0 && left_ms <= 0)) {
        deletes.push_back(key);
      } else {
        const int64_t ttl_seconds = write.expire_at_ms() == 0 ? 0 : (left_ms + 999) / 1000;
        puts.push_back({key, write.value(), static_cast<uint64_t>(ttl_seconds)});
      }
    }
    RETURN_IF_ERROR(client::internal::WaitFor<absl::Status>(
        [&](auto done) { data_sets_->BatchPutTimedAsync(std::move(puts), {}, std::move(done)); }));
    return raw_->BatchDelete(std::move(deletes));
  }

  std::unique_ptr<client::Session> session_;
  client::TxnClient* txn_ = nullptr;
  client::RawClient* raw_ = nullptr;
  client::DataSetClient* data_sets_ = nullptr;
  std::map<std::string, Event> writes_;
  size_t bytes_ = 0;
  uint64_t last_ = 0;
};

class Mirrorer {
 public:
  using OnTick = std::function<absl::Status(const MirrorState&)>;

  Mirrorer(const Cluster& target, Ends ends, const env::Clock& clock, const Notice& notice,
           const OnTick& tick)
      : target_(target), ends_(std::move(ends)), clock_(clock), notice_(notice), tick_(tick) {}

  absl::Status Run(const Cluster& source, const Scope& scope) {
    RETURN_IF_ERROR(Load(source, scope));
    ClusterFeed feeds(source, ends_.from, scope,
                      {.after = record_.position(),
                       .with_contents = record_.is_copying(),
                       .progress_interval = std::chrono::seconds(2)},
                      &clock_, notice_);
    for (env::Instant next_save;;) {
      RETURN_IF_ERROR(feeds.Poll(std::bind_front(&Mirrorer::Apply, this),
                                 std::bind_front(&Mirrorer::Admit, this)));
      std::erase_if(copies_,
                    [&](const auto& entry) { return !feeds.sets().contains(entry.first); });
      uint64_t position = feeds.resolved();
      for (const auto& [id, copy] : copies_) position = std::min(position, copy.applied);
      if (position > state_.position && clock_.Now() >= next_save) {
        record_.set_position(position);
        record_.set_is_copying(false);
        // A disabled keyspace misses changes, so its copy is no longer the mirror's.
        record_.clear_sets();
        for (const auto& [id, copy] : copies_) record_.add_sets(id);
        RETURN_IF_ERROR(Persist([this] { return SaveRecord(); }));
        // If this fails, the next position saves it.
        feed::SavePosition(ends_.from->gc(), ends_.feed, position).IgnoreError();
        state_.position = position;
        next_save = clock_.Now() + kPositionInterval;
      }
      RETURN_IF_ERROR(tick_(state_));
    }
  }

 private:
  absl::Status Load(const Cluster& source, const Scope& scope) {
    ASSIGN_OR_RETURN(const v1::GetJobsResponse jobs, client::GetBackupJobs(ends_.to->pd()));
    for (const v1::Mirror& mirror : jobs.jobs().mirrors()) {
      if (mirror.name() == ends_.record) record_ = mirror;
    }
    if (record_.name().empty()) {
      record_.set_name(ends_.record);
      record_.set_is_copying(true);
      ASSIGN_OR_RETURN(const uint64_t now, NewTimestamp(*ends_.from));
      record_.set_position(now);
    }
    if (!record_.is_copying()) state_.position = record_.position();
    ASSIGN_OR_RETURN(const bool has_keyspaces, HasKeyspaces(source));
    ASSIGN_OR_RETURN(const v1::Contents contents, ListSets(*ends_.from, scope, has_keyspaces));
    std::vector<std::string> left_out;
    for (const v1::KeySet& set : contents.sets()) {
      if (!HasFeed(set))
        left_out.push_back(set.keyspace().empty() ? "(plain keys)" : set.keyspace());
    }
    if (!left_out.empty()) {
      notice_(fmt::format("raw keys are not mirrored in these keyspaces, which have no history: {}",
                          fmt::join(left_out, ", ")));
    }
    // Nothing is written before all keys of the target are known to be the mirror's.
    for (const v1::KeySet& set : contents.sets()) {
      if (HasFeed(set)) RETURN_IF_ERROR(Claim(set, has_keyspaces));
    }
    RETURN_IF_ERROR(SaveRecord());
    const absl::Status held = feed::SavePosition(ends_.from->gc(), ends_.feed, record_.position());
    if (!absl::IsUnknown(held)) return held;
    return absl::FailedPreconditionError(fmt::format(
        "the mirror has lost changes; end it with --forget, empty the target, and begin anew: {}",
        FromAbsl(held.message())));
  }

  absl::Status SaveRecord() const {
    v1::JobsChange change;
    *change.mutable_set_mirror() = record_;
    return client::ChangeBackupJobs(ends_.to->pd(), std::move(change));
  }

  // Adds the set to the record, if the target has none of its keys.
  absl::Status Claim(const v1::KeySet& set, bool has_keyspaces) {
    if (std::ranges::count(record_.sets(), IdOf(set)) > 0) return absl::OkStatus();
    RETURN_IF_ERROR(PrepareKeyspace(*ends_.to, set, /*creates=*/true));
    Copy copy;
    RETURN_IF_ERROR(copy.Open(target_, set));
    for (const KeyRange& range : RangesOf(set, has_keyspaces)) {
      ASSIGN_OR_RETURN(const bool has_keys, copy.HasKeys(range));
      if (!has_keys) continue;
      return absl::AlreadyExistsError(fmt::format(
          "the target has {} that are not this mirror's; delete them there first", NameOf(set)));
    }
    record_.add_sets(IdOf(set));
    return absl::OkStatus();
  }

  absl::Status Admit(const ClusterFeed::Followed& followed) {
    return Persist([&]() -> absl::Status {
      RETURN_IF_ERROR(Claim(followed.set, /*has_keyspaces=*/true));
      RETURN_IF_ERROR(SaveRecord());
      Copy& copy = copies_[IdOf(followed.set)];
      copy.applied = followed.resolved;
      return copy.Open(target_, followed.set);
    });
  }

  absl::Status Apply(const ClusterFeed::Followed& followed, feed::Batch& batch) {
    Copy& copy = copies_[IdOf(followed.set)];
    const auto flush = [&] { return copy.Flush(clock_.WallMillis()); };
    for (Event& event : batch.events) {
      // The deletion that has caused it follows.
      if (event.kind() == Event::GAP) continue;
      ++state_.events;
      if (event.kind() == Event::DELETE_RANGE || copy.IsFullBefore(event)) {
        RETURN_IF_ERROR(Persist(flush));
      }
      if (event.kind() == Event::DELETE_RANGE) {
        RETURN_IF_ERROR(Persist([&] { return copy.DeleteRange(event); }));
      } else {
        copy.Add(std::move(event));
      }
    }
    // The rest of the last commit is still to come.
    if (copy.last() > batch.resolved) return absl::OkStatus();
    RETURN_IF_ERROR(Persist(flush));
    copy.applied = std::max(copy.applied, batch.resolved);
    return absl::OkStatus();
  }

  // Repeats `write` while the target is away. The client has paused between its own attempts.
  absl::Status Persist(const std::function<absl::Status()>& write) {
    while (true) {
      const absl::Status status = write();
      if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status) &&
          !client::IsUndetermined(status) && !client::IsRetryable(status)) {
        return status;
      }
      notice_(fmt::format("waiting for the target: {}", FromAbsl(status.message())));
      RETURN_IF_ERROR(tick_(state_));
    }
  }

  const Cluster& target_;
  const Ends ends_;
  const env::Clock& clock_;
  const Notice& notice_;
  const OnTick& tick_;
  v1::Mirror record_;
  MirrorState state_;
  // By IdOf.
  std::map<std::string, Copy> copies_;
};

}  // namespace

absl::Status RunMirror(const Cluster& source, const Cluster& target, const Scope& scope,
                       const env::Clock& clock, const Notice& notice,
                       const std::function<absl::Status(const MirrorState&)>& tick) {
  ASSIGN_OR_RETURN(Ends ends, Ends::Open(source, target, scope));
  return Mirrorer(target, std::move(ends), clock, notice, tick).Run(source, scope);
}

absl::Status ForgetMirror(const Cluster& source, const Cluster& target, const Scope& scope) {
  ASSIGN_OR_RETURN(const Ends ends, Ends::Open(source, target, scope));
  v1::JobsChange change;
  change.set_delete_mirror(ends.record);
  const absl::Status in_target = client::ChangeBackupJobs(ends.to->pd(), std::move(change));
  if (!in_target.ok() && !absl::IsNotFound(in_target)) return in_target;
  const absl::Status in_source = ends.from->gc().DeleteBarrier(BarrierOfFeed(ends.feed)).status();
  return absl::IsNotFound(in_source) ? in_target : in_source;
}

}  // namespace flotilla::backup
