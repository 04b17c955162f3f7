#include "client/backup/mirror.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "client/backup/archive.h"
#include "client/feed/follow.h"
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

// How the two clusters know a mirror.
struct MirrorNames {
  static absl::StatusOr<MirrorNames> Of(const Cluster& source, const Cluster& target,
                                        const Scope& scope) {
    if (source.id() == target.id()) {
      return absl::InvalidArgumentError("--to names the cluster that is to be mirrored");
    }
    const std::string suffix = scope.keyspace ? "-" + *scope.keyspace : "";
    return MirrorNames{BarrierOfFeed(fmt::format("mirror-{}{}", target.id(), suffix)),
                       fmt::format("{}{}", source.id(), suffix)};
  }

  // The first is in the source, and the second in the target.
  std::string barrier;
  std::string record;
};

// One set of keys in the target.
class Copy {
 public:
  Copy(Runtime* runtime, ClusterKeys keys) : runtime_(*runtime), keys_(std::move(keys)) {}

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
  StatusTask Flush() {
    if (writes_.empty()) co_return absl::OkStatus();
    StatusTask write = keys_.client().raw ? WriteRaw() : Commit();
    CO_RETURN_IF_ERROR(co_await std::move(write));
    writes_.clear();
    bytes_ = 0;
    co_return absl::OkStatus();
  }
  StatusTask DeleteRange(const Event& event) const {
    client::KeySetClient& keys = keys_.client();
    const client::Range range{event.key(), event.end_key()};
    co_return co_await runtime_.Await<absl::Status>([&](auto done) {
      if (keys.raw) return keys.raw->client.DeleteRangeAsync(range, {}, done);
      keys.transactions->client().DeleteRangeAsync(range, {}, done);
    });
  }

  // All changes up to it are written.
  uint64_t applied = 0;

 private:
  StatusTask Commit() const {
    const auto write_all = [this](client::Transaction& txn,
                                  client::TxnClient::StatusCallback done) {
      absl::Status status;
      for (const auto& [key, write] : writes_) {
        status.Update(write.kind() == Event::DELETE ? txn.Delete(key)
                                                    : txn.Put(key, write.value()));
      }
      std::move(done)(std::move(status));
    };
    const auto commit = co_await runtime_.Await<absl::StatusOr<client::CommitResult>>(
        [&](auto done) { keys_.client().transactions->client().RunAsync(write_all, {}, done); });
    co_return commit.status();
  }

  StatusTask WriteRaw() const {
    const int64_t now_ms = runtime_.clock().WallMillis();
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
    client::RawClientImpl& raw = keys_.client().raw->client;
    CO_RETURN_IF_ERROR(co_await runtime_.Await<absl::Status>(
        [&](auto done) { raw.BatchPutTimedAsync(std::move(puts), {}, done); }));
    co_return co_await runtime_.Await<absl::Status>(
        [&](auto done) { raw.BatchDeleteAsync(std::move(deletes), {}, done); });
  }

  Runtime& runtime_;
  const ClusterKeys keys_;
  std::map<std::string, Event> writes_;
  size_t bytes_ = 0;
  uint64_t last_ = 0;
};

class Mirrorer {
 public:
  Mirrorer(Cluster& source, Cluster& target, MirrorNames names, MirrorState& state)
      : source_(source),
        target_(target),
        runtime_(source.runtime()),
        names_(std::move(names)),
        state_(state) {}

  StatusTask Run(const Scope& scope) {
    CO_RETURN_IF_ERROR(co_await Load(scope));
    state_.has_begun = true;
    const feed::Options options{.after = record_.position(),
                                .with_contents = record_.is_copying(),
                                .progress_interval = std::chrono::seconds(2)};
    ClusterFeed feeds(&source_, scope, options, std::bind_front(&Mirrorer::Apply, this),
                      std::bind_front(&Mirrorer::Admit, this));
    const Write save = [this] { return SaveRecord(); };
    for (env::Instant next_save;;) {
      CO_RETURN_IF_ERROR(co_await feeds.Poll());
      std::erase_if(copies_,
                    [&](const auto& entry) { return !feeds.sets().contains(entry.first); });
      uint64_t position = feeds.resolved();
      for (const auto& [id, copy] : copies_) position = std::min(position, copy.applied);
      if (position <= state_.position || runtime_.clock().Now() < next_save) continue;
      record_.set_position(position);
      record_.set_is_copying(false);
      // A disabled keyspace misses changes, so its copy is no longer the mirror's.
      record_.clear_sets();
      for (const auto& [id, copy] : copies_) record_.add_sets(id);
      CO_RETURN_IF_ERROR(co_await Persist(save));
      // If this fails, the next position saves it.
      (co_await SavePosition()).IgnoreError();
      state_.position = position;
      next_save = runtime_.clock().Now() + kPositionInterval;
    }
  }

 private:
  using Write = std::function<StatusTask()>;

  StatusTask Load(const Scope& scope) {
    CO_ASSIGN_OR_RETURN(const v1::Jobs jobs, co_await target_.GetJobs());
    for (const v1::Mirror& mirror : jobs.mirrors()) {
      if (mirror.name() == names_.record) record_ = mirror;
    }
    if (record_.name().empty()) {
      record_.set_name(names_.record);
      record_.set_is_copying(true);
      CO_ASSIGN_OR_RETURN(const uint64_t now, co_await source_.NewTimestamp());
      record_.set_position(now);
    }
    if (!record_.is_copying()) state_.position = record_.position();
    CO_ASSIGN_OR_RETURN(const v1::Contents contents, co_await source_.ListSets(scope));
    std::vector<std::string> left_out;
    for (const v1::KeySet& set : contents.sets()) {
      if (!HasFeed(set))
        left_out.push_back(set.keyspace().empty() ? "(plain keys)" : set.keyspace());
    }
    if (!left_out.empty()) {
      runtime_.Notify(
          fmt::format("raw keys are not mirrored in these keyspaces, which have no history: {}",
                      fmt::join(left_out, ", ")));
    }
    // Nothing is written before all keys of the target are known to be the mirror's.
    for (const v1::KeySet& set : contents.sets()) {
      if (HasFeed(set)) CO_RETURN_IF_ERROR(co_await Claim(set));
    }
    CO_RETURN_IF_ERROR(co_await SaveRecord());
    const absl::Status held = co_await SavePosition();
    if (!absl::IsUnknown(held)) co_return held;
    co_return absl::FailedPreconditionError(fmt::format(
        "the mirror has lost changes; end it with --forget, empty the target, and begin anew: {}",
        FromAbsl(held.message())));
  }

  StatusTask SavePosition() {
    return source_.SetBarrier(names_.barrier, record_.position(), feed::kPositionTtl);
  }

  StatusTask SaveRecord() {
    v1::JobsChange change;
    *change.mutable_set_mirror() = record_;
    CO_RETURN_IF_ERROR(co_await target_.ChangeJobs(change));
    is_record_saved_ = true;
    co_return absl::OkStatus();
  }

  // Adds the set to the record, if the target has none of its keys.
  StatusTask Claim(const v1::KeySet& set) {
    if (std::ranges::count(record_.sets(), IdOf(set)) > 0) co_return absl::OkStatus();
    CO_RETURN_IF_ERROR(co_await target_.PrepareKeyspace(set, /*creates=*/true));
    CO_ASSIGN_OR_RETURN(const ClusterKeys keys, co_await target_.OpenByName(set));
    CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await source_.HasKeyspaces());
    CO_ASSIGN_OR_RETURN(const uint64_t now, co_await target_.NewTimestamp());
    const std::vector<KeyRange> ranges = RangesOf(set, has_keyspaces);
    CO_ASSIGN_OR_RETURN(const bool has_keys, co_await keys.HasRows(ranges, now));
    if (has_keys) {
      co_return absl::AlreadyExistsError(fmt::format(
          "the target has {} that are not this mirror's; delete them there first", NameOf(set)));
    }
    record_.add_sets(IdOf(set));
    is_record_saved_ = false;
    co_return absl::OkStatus();
  }

  StatusTask Admit(const ClusterFeed::Followed& followed) {
    const Write admit = [&]() -> StatusTask {
      CO_RETURN_IF_ERROR(co_await Claim(followed.set));
      if (!is_record_saved_) CO_RETURN_IF_ERROR(co_await SaveRecord());
      CO_ASSIGN_OR_RETURN(ClusterKeys keys, co_await target_.OpenByName(followed.set));
      Copy& copy =
          copies_.try_emplace(IdOf(followed.set), &runtime_, std::move(keys)).first->second;
      copy.applied = followed.resolved;
      co_return absl::OkStatus();
    };
    co_return co_await Persist(admit);
  }

  StatusTask Apply(const ClusterFeed::Followed& followed, feed::Batch& batch) {
    Copy& copy = copies_.at(IdOf(followed.set));
    const Write flush = [&] { return copy.Flush(); };
    for (Event& event : batch.events) {
      // The deletion that has caused it follows.
      if (event.kind() == Event::GAP) continue;
      ++state_.events;
      if (event.kind() == Event::DELETE_RANGE || copy.IsFullBefore(event)) {
        CO_RETURN_IF_ERROR(co_await Persist(flush));
      }
      if (event.kind() == Event::DELETE_RANGE) {
        const Write erase = [&] { return copy.DeleteRange(event); };
        CO_RETURN_IF_ERROR(co_await Persist(erase));
      } else {
        copy.Add(std::move(event));
      }
    }
    // The rest of the last commit is still to come.
    if (copy.last() > batch.resolved) co_return absl::OkStatus();
    CO_RETURN_IF_ERROR(co_await Persist(flush));
    copy.applied = std::max(copy.applied, batch.resolved);
    co_return absl::OkStatus();
  }

  // Repeats `write` while the target is away. The client has paused between its own attempts.
  StatusTask Persist(const Write& write) {
    while (true) {
      const absl::Status status = co_await write();
      if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status) &&
          !client::IsUndetermined(status) && !client::IsRetryable(status)) {
        co_return status;
      }
      runtime_.Notify(fmt::format("waiting for the target: {}", FromAbsl(status.message())));
      CO_RETURN_IF_ERROR(runtime_.status());
    }
  }

  Cluster& source_;
  Cluster& target_;
  Runtime& runtime_;
  const MirrorNames names_;
  MirrorState& state_;
  v1::Mirror record_;
  // The target knows of all sets in the record.
  bool is_record_saved_ = false;
  // The keys are those that IdOf returns.
  std::map<std::string, Copy> copies_;
};

}  // namespace

StatusTask RunMirror(Cluster& source, Cluster& target, const Scope& scope, MirrorState& state) {
  CO_ASSIGN_OR_RETURN(MirrorNames names, MirrorNames::Of(source, target, scope));
  Mirrorer mirrorer(source, target, std::move(names), state);
  co_return co_await mirrorer.Run(scope);
}

StatusTask ForgetMirror(Cluster& source, Cluster& target, const Scope& scope) {
  CO_ASSIGN_OR_RETURN(const MirrorNames names, MirrorNames::Of(source, target, scope));
  v1::JobsChange change;
  change.set_delete_mirror(names.record);
  const absl::Status in_target = co_await target.ChangeJobs(change);
  if (!in_target.ok() && !absl::IsNotFound(in_target)) co_return in_target;
  const absl::Status in_source = co_await source.DeleteBarrier(names.barrier);
  co_return absl::IsNotFound(in_source) ? in_target : in_source;
}

}  // namespace flotilla::backup
