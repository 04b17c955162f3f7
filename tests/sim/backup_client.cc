#include "tests/sim/backup_client.h"

#include <utility>

#include "absl/strings/match.h"
#include "client/sdk/txn/txn_op.h"
#include "common/backup/fence.h"
#include "common/backup/rows.h"
#include "tests/sim/watcher.h"

namespace flotilla::sim {
namespace {

// One request to the region of `start`. `fit` gets the part of the keyspace from there on in that
// region, and `done` its end.
template <auto kMethod>
class BackupRequest final : public client::txn::TxnOp<kMethod> {
 public:
  using Request = typename client::StoreCall<kMethod>::Request;
  using Response = typename client::StoreCall<kMethod>::Response;
  using Fit = std::function<void(const KeyRange&, Request&)>;
  using Done = std::function<void(const absl::Status&, const Response&, const std::string& end)>;

  static void Run(const feed::Source& source, client::ReadFrom replica, const std::string& start,
                  Fit fit, Done done) {
    if (!source.core->BeginOperation().ok()) return;
    (new BackupRequest(source, replica, start, std::move(fit), std::move(done)))->Start();
  }

 private:
  BackupRequest(const feed::Source& source, client::ReadFrom replica, const std::string& start,
                Fit fit, Done done)
      : client::txn::TxnOp<kMethod>(source.transactions, source.core->BudgetFor({}), replica),
        range_{start, source.core->codec().WholeRange().end},
        fit_(std::move(fit)),
        done_(std::move(done)) {}

  client::Locator::Position position() const override { return {range_.start}; }
  void FitTo(const client::CachedRegion& region) override {
    part_ = Intersection(range_, region.range());
    fit_(part_, this->request_);
  }
  std::string_view command_error() const override { return this->response_.error(); }

  void Finish(absl::Status status) override {
    if constexpr (requires { this->response_.locks(); }) {
      const auto& locks = this->response_.locks();
      if (status.ok() && !locks.empty()) {
        return this->ReadPast(this->request_.version(), {locks.begin(), locks.end()});
      }
    }
    client::Core& core = this->core();
    if (!core.closing()) done_(status, this->response_, part_.end);
    delete this;
    core.EndOperation();
  }

  const KeyRange range_;
  const Fit fit_;
  const Done done_;
  KeyRange part_;
};

void SetKeys(const KeyRange& range, kvrpcpb::KeyRange& field) {
  field.set_start_key(range.start);
  field.set_end_key(range.end);
}

KeyRange KeysOf(const feed::Source& source) { return source.core->codec().WholeRange(); }

}  // namespace

BackupClient::BackupClient(feed::Source from, feed::Source to,
                           const testing::WorkloadContext& context,
                           testing::SnapshotHistory* history, const env::Random& random)
    : from_(from), to_(to), context_(context), history_(*history), random_(random) {}

void BackupClient::Later(const Next& next, uint64_t most_ms) {
  to_.core->executor().PostAfter(std::chrono::milliseconds(random_.Between(1, most_ms)),
                                 [core = to_.core, next] {
                                   if (!core->closing()) next();
                                 });
}

void BackupClient::Begin() {
  is_busy_ = !is_finishing_;
  if (is_finishing_) return;
  scan_ = history_.Begin();
  saved_.clear();
  WithTimestamp(*from_.core, [this](uint64_t version) {
    history_.OnTimestamp(scan_, version, /*is_present=*/true);
    Export(
        from_, KeysOf(from_).start, version, saved_, [this] { Restore(); }, [this] { Begin(); });
  });
}

void BackupClient::Export(const feed::Source& source, const std::string& start, uint64_t version,
                          Pairs& rows, const Next& next, const Next& if_too_old) {
  const auto fit = [version, bytes = random_.Between(1, 2000)](const KeyRange& part,
                                                               auto& request) {
    request.clear_ranges();
    SetKeys(part, *request.add_ranges());
    request.set_key_prefix_bytes(4);
    request.set_version(version);
    request.set_max_bytes(bytes);
  };
  const auto done = [=, this, &rows](const absl::Status& status, const auto& response,
                                     const std::string& end) {
    if (absl::StrContains(status.message(), "SnapshotTooOld")) return Later(if_too_old);
    std::string from = start;
    if (status.ok()) {
      const std::string& frame = response.rows();
      const std::string bytes = frame.empty() ? "" : backup::Decompress(frame).value();
      const std::vector<backup::Row> piece = backup::DecodeRows(bytes).value();
      for (const backup::Row& row : piece) rows.emplace_back(row.key, row.value);
      from = response.resume_key().empty() ? end : response.resume_key();
    }
    if (from == KeysOf(source).end) return Later(next);
    Later([=, this, &rows] { Export(source, from, version, rows, next, if_too_old); });
  };
  BackupRequest<&client::StoreConnection::Export>::Run(source, client::ReadFrom::kFollower, start,
                                                       fit, done);
}

void BackupClient::Restore() {
  ++(*context_.tallies)["backup"].done;
  fence_.Clear();
  fence_.set_restore_id(scan_ + 1);
  fence_.set_backup_id("simulated");
  const auto phase = [this](Fence::Phase wanted, Fence::Phase seen, const Next& next) -> Next {
    return [=, this] { SetPhase(wanted, seen, KeysOf(to_).start, next); };
  };
  const auto stamp = [this](void (Fence::*set)(uint64_t), const Next& next) -> Next {
    return [=, this] {
      WithTimestamp(*to_.core, [=, this](uint64_t now) {
        (fence_.*set)(now);
        next();
      });
    };
  };
  // The steps, from the last to the first.
  Next steps = phase(Fence::NONE, Fence::COMPLETE, [this] { Compare(); });
  steps = [this, next = phase(Fence::COMPLETE, Fence::WRITING, steps)] { Import(0, next); };
  steps = phase(Fence::WRITING, Fence::CLEARING, steps);
  steps = stamp(&Fence::set_start_ts, stamp(&Fence::set_commit_ts, steps));
  steps = stamp(&Fence::set_cleared_ts, phase(Fence::CLEARING, Fence::CHECKING, steps));
  phase(Fence::CHECKING, Fence::NONE, steps)();
}

void BackupClient::SetPhase(Fence::Phase phase, Fence::Phase seen, const std::string& start,
                            const Next& next) {
  fence_.set_phase(phase);
  if (phase != Fence::CLEARING) fence_.clear_cleared_ts();
  const auto fit = [this, seen](const KeyRange& part, auto& request) {
    request.mutable_context()->set_request_source(backup::kRestoreSource);
    *request.mutable_wanted() = fence_;
    SetKeys(part, *request.mutable_range());
    request.set_transactional(true);
    request.set_seen(seen);
  };
  const auto done = [=, this](const absl::Status& status, const auto&, const std::string& end) {
    if (status.ok() && end == KeysOf(to_).end) return Later(next);
    Later([=, this, from = status.ok() ? end : start] { SetPhase(phase, seen, from, next); });
  };
  BackupRequest<&client::StoreConnection::ChangeFence>::Run(to_, client::ReadFrom::kLeader, start,
                                                            fit, done);
}

void BackupClient::Import(size_t row, const Next& next) {
  if (row == saved_.size()) return next();
  const auto end_row = std::make_shared<size_t>();
  const auto fit = [=, this](const KeyRange& part, auto& request) {
    request.mutable_context()->set_request_source(backup::kRestoreSource);
    *request.mutable_fence() = fence_;
    request.set_transactional(true);
    request.set_key_prefix(KeysOf(to_).start);
    request.clear_rows();
    for (*end_row = row; *end_row < std::min(row + 5, saved_.size()); ++*end_row) {
      const auto& [key, value] = saved_[*end_row];
      if (!part.Contains(request.key_prefix() + key)) break;
      backup::PutRow(*request.mutable_rows(), {key, value});
    }
  };
  const auto done = [=, this](const absl::Status& status, const auto&, const std::string&) {
    Later([=, this, from = status.ok() ? *end_row : row] { Import(from, next); });
  };
  BackupRequest<&client::StoreConnection::Import>::Run(
      to_, client::ReadFrom::kLeader, KeysOf(to_).start + saved_[row].first, fit, done);
}

void BackupClient::Compare() {
  restored_.clear();
  const auto note = [this] {
    ++(*context_.tallies)["restore"].done;
    history_.OnScan(scan_, {}, restored_);
    Later([this] { Begin(); }, 4000);
  };
  WithTimestamp(*to_.core, [this, note](uint64_t now) {
    Export(to_, KeysOf(to_).start, now, restored_, note, [this] { Compare(); });
  });
}

}  // namespace flotilla::sim
