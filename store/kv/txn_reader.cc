#include "store/kv/txn_reader.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/txn/collected.h"

namespace flotilla::store {
namespace {

// While a read waits for a memory lock.
constexpr env::Duration kLeaderCheckInterval = std::chrono::milliseconds(100);

absl::Status AboveSafeTimestamp(const TxnRead& read, txn::Timestamp safe_ts) {
  errorpb::Error error;
  error.set_message(absl::StrCat("this replica serves stale reads up to timestamp ", safe_ts,
                                 ", not at ", read.version));
  error.mutable_data_is_not_ready()->set_region_id(read.view->region.id().value());
  error.mutable_data_is_not_ready()->set_peer_id(read.view->self.id());
  error.mutable_data_is_not_ready()->set_safe_ts(safe_ts);
  return errors::FromRegionError(error);
}

const std::string& KeyOfRead(const TxnRead& read) {
  if (!read.keys.empty()) return read.keys.front();
  return (read.ranges.empty() ? read.view->region.range() : read.ranges.front()).start;
}

}  // namespace

void TxnReader::Read(TxnRead read) {
  if (read.reads_versions) {
    parts_.readers->OnRead(read.version, KeyOfRead(read));
    // `flotilla gc status` names the reader of a snapshot that holds garbage collection back.
    if (parts_.readers->WantsCaller(read.version) && read.call != nullptr) [[unlikely]]
      parts_.readers->SetCaller(read.version, read.call->address());
  }
  const kvrpcpb::Context& context = *read.context;
  if (context.stale_read() || (context.replica_read() && !read.view->IsLedHere())) [[unlikely]] {
    const txn::Timestamp safe_ts = parts_.safe_ts(*read.view);
    if (safe_ts != 0 && read.version <= safe_ts && read.reads_versions) {
      return Serve(std::move(read), store_.reader->PermitNow(context));
    }
    if (context.stale_read()) return std::move(read.done)(AboveSafeTimestamp(read, safe_ts));
    return ReadAtFollower(std::move(read));
  }
  const env::Instant deadline = store_.reader->DeadlineOf(context);
  const txn::Timestamp version = read.version;
  if (parts_.guard->TryRaise(version)) [[likely]]
    return ReadAtLeader(std::move(read), deadline);
  parts_.guard->RaiseAfterCheck(
      version, [this, deadline, read = std::move(read)](absl::Status status) mutable {
        if (!status.ok()) return std::move(read.done)(std::move(status));
        ReadAtLeader(std::move(read), deadline);
      });
}

void TxnReader::ReadAtFollower(TxnRead read) {
  if (read.version == txn::kMaxTimestamp) return AwaitPermit(std::move(read), std::nullopt);
  auto held = std::make_unique<TxnRead>(std::move(read));
  const TxnRead& asked = *held;
  parts_.prepare_at_leader(asked, [this, held = std::move(held)](absl::Status status) {
    if (!status.ok()) return std::move(held->done)(std::move(status));
    AwaitPermit(std::move(*held), std::nullopt);
  });
}

void TxnReader::ReadAtLeader(TxnRead read, env::Instant deadline) {
  // A peer that has become a follower would get a read index from a leader that has not seen this
  // version. And its memory locks stay for as long as it is cut off.
  const RegionView& view = *read.view;
  const uint64_t term = view.peer->term.load();
  if (!view.IsLedHere()) [[unlikely]] {
    return std::move(read.done)(
        errors::NotLeader(view.region.id(), view.region.FindPeer(PeerId(view.peer->leader))));
  }
  const auto wait = [&] {
    const env::Instant until = std::min(deadline, store_.clock->Now() + kLeaderCheckInterval);
    auto resume = [this, deadline, until, read = std::move(read)](absl::Status status) mutable {
      EndStage(read.ticket(), Ticket::kLocks, store_.clock->Now());
      const bool has_time = absl::IsDeadlineExceeded(status) && until < deadline;
      if (!status.ok() && !has_time) return std::move(read.done)(std::move(status));
      ReadAtLeader(std::move(read), deadline);
    };
    return ReadGuard::Reader{until, std::move(resume)};
  };
  const ReadSpan span{read.keys, read.ranges, view.region.id()};
  if (parts_.scheduler->MustWait(span, read.version, wait)) [[unlikely]]
    return;
  if (auto permit = store_.reader->PermitByLease(read.view)) [[likely]]
    return Serve(std::move(read), *std::move(permit));
  AwaitPermit(std::move(read), term);
}

void TxnReader::AwaitPermit(TxnRead read, std::optional<uint64_t> term) {
  const kvrpcpb::Context& context = *read.context;
  Ticket* const ticket = read.ticket();
  store_.reader->Read(
      context, Access::kAny,
      [this, term, read = std::move(read)](absl::StatusOr<ReadPermit> permit) mutable {
        if (permit.ok() && term.has_value() && permit->view->peer->term.load() != *term) {
          permit = errors::StaleCommand();
        }
        Serve(std::move(read), std::move(permit));
      },
      ticket);
}

void TxnReader::Serve(TxnRead read, absl::StatusOr<ReadPermit> permit) {
  if (!permit.ok()) return std::move(read.done)(std::move(permit).status());
  if (read.serve != nullptr && !read.is_heavy) [[likely]] {
    auto status = TryReadKeys(store_.in_flight, [&] { return ServeNow(read, *permit); });
    if (status.has_value()) [[likely]]
      return std::move(read.done)(*std::move(status));
  }
  const ReadOrder order(store_.reader->DeadlineOf(*read.context), read.ticket());
  if (read.serve != nullptr) {
    const bool is_heavy = read.is_heavy;
    rpc::Done done = std::move(read.done);
    auto serve = [this, read = std::move(read), permit = *std::move(permit)]() mutable {
      return ServeNow(read, permit);
    };
    return store_.ExecutorForKeys(is_heavy)->Run(
        order, ReadKeys(store_.in_flight, is_heavy, std::move(serve)), std::move(done));
  }
  ReadExecutor* const executor = read.executor == nullptr ? store_.executor : read.executor;
  RangeRead range{*std::move(permit), order, read.is_heavy, nullptr, std::move(read.done)};
  range.open = [this, read = std::move(read)](
                   RegionSnapshot& snapshot) mutable -> absl::StatusOr<std::unique_ptr<RangeJob>> {
    RETURN_IF_ERROR(CheckSafePoint(read));
    return read.open(read, snapshot);
  };
  ReadRange(store_.engine, executor, std::move(range));
}

absl::Status TxnReader::ServeNow(TxnRead& read, const ReadPermit& permit) const {
  absl::Status status = read.serve(read, {.max_bytes = limits_.max_scan_bytes});
  // Both come first: they explain records that were missing.
  RETURN_IF_ERROR(permit.CheckAfterRead());
  RETURN_IF_ERROR(CheckSafePoint(read));
  return status;
}

absl::Status TxnReader::CheckSafePoint(const TxnRead& read) const {
  const txn::Timestamp collected = parts_.safe_points->GcOf(read.version, read.keys, read.ranges);
  if (read.reads_versions && read.version < collected) [[unlikely]] {
    return errors::kSnapshotTooOld.Status(
        "timestamp ", read.version, " is below the GC safe point ", collected,
        "; start a new transaction, or protect long ones with a GC barrier");
  }
  if (!parts_.safe_points->HasErasedAfter(read.version)) [[likely]]
    return absl::OkStatus();
  if (!read.reads_versions || !read.checks_erasures) return absl::OkStatus();
  return txn::CheckNotErased(read.version, parts_.safe_points->ErasedAt(read.keys, read.ranges));
}

}  // namespace flotilla::store
