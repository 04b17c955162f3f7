#include "client/backup/cluster_keys.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "absl/functional/function_ref.h"
#include "client/sdk/txn/txn_op.h"
#include "common/backup/fence.h"
#include "common/base/history_keyspace.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/errors/errors.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::backup {
namespace {

constexpr uint64_t kPieceBytes = 8 * kMiB;
constexpr size_t kImportBytes = 256 * kKiB;

// All requests of backups may be repeated, also after an unknown outcome.
class RepeatableOp : public client::RegionOp {
 protected:
  RepeatableOp(client::Core* core, client::RetryBudget budget)
      : RegionOp(core, client::Effect::kRead, budget) {}

  client::Reaction ReactTo(const errorpb::Error& error) const override {
    client::Reaction reaction = RegionOp::ReactTo(error);
    if (error.has_undetermined_result()) {
      reaction.retry = true;
      reaction.backoff = client::BackoffKind::kRegionMiss;
      reaction.error = absl::UnavailableError(reaction.error.message());
    }
    return reaction;
  }
};

// One request to the region of a key. `Base` is RepeatableOp, or TxnOpBase, which resolves locks.
template <auto kMethod, typename Base>
class BackupOp final : public client::MessageOp<kMethod, Base> {
 public:
  using Message = client::MessageOp<kMethod, Base>;
  struct Setup {
    std::string key;
    typename Message::Request request;
    absl::FunctionRef<void(const KeyRange&, typename Message::Request&)> fit;
    // Null: it goes to the leader.
    std::atomic<uint64_t>* avoided_store;
    client::RawClient::Callback<typename Message::Response> callback;
  };

  template <typename Owner>
  BackupOp(Owner* owner, client::RetryBudget budget, Setup setup)
      : Message(owner, budget), setup_(std::move(setup)) {
    this->request_ = std::move(setup_.request);
  }

 private:
  client::Locator::Position position() const override { return {setup_.key}; }
  void FitTo(const client::CachedRegion& region) override {
    setup_.fit(region.range(), this->request_);
  }
  std::string_view command_error() const override { return this->response_.error(); }
  absl::StatusOr<bool> Accept() override { return true; }

  // Only the first attempt goes to a follower: whatever has stopped it, the leader can answer.
  client::PeerRoute ChooseTarget(const client::CachedRegion& region) override {
    const client::PeerRoute leader = region.target();
    std::vector<client::PeerRoute> followers;
    if (setup_.avoided_store != nullptr && !std::exchange(has_tried_, true)) {
      std::ranges::copy_if(region.route().peers, std::back_inserter(followers), [&](auto peer) {
        return peer.id != leader.id && peer.store_id.value() != *setup_.avoided_store;
      });
    } else if (follower_ != 0 && !this->response_.has_region_error()) {
      *setup_.avoided_store = follower_;
    }
    const client::PeerRoute target =
        followers.empty() ? leader : followers[this->core().jitter().Pick(followers.size())];
    follower_ = followers.empty() ? 0 : target.store_id.value();
    this->request_.mutable_context()->set_replica_read(!followers.empty());
    return target;
  }

  void Finish(absl::Status status) override {
    if constexpr (std::is_same_v<Base, client::txn::TxnOpBase> &&
                  requires { this->response_.locks(); }) {
      const auto& locks = this->response_.locks();
      if (status.ok() && !locks.empty()) {
        follower_ = 0;
        return this->ReadPast(this->request_.version(), {locks.begin(), locks.end()});
      }
    }
    auto outcome = client::ValueUnless(status, std::move(this->response_));
    auto callback = std::move(setup_.callback);
    client::Core& core = this->core();
    delete this;
    std::move(callback)(std::move(outcome));
    core.EndOperation();
  }

  Setup setup_;
  bool has_tried_ = false;
  // The store of the last attempt, if that went to a follower.
  uint64_t follower_ = 0;
};

void SetRange(const KeyRange& range, kvrpcpb::KeyRange& field) {
  field.set_start_key(range.start);
  field.set_end_key(range.end);
}

}  // namespace

std::vector<KeyRange> PlainRangesBesideKeyspaces() { return {{"", "r"}, {"s", "x"}, {"y", ""}}; }

absl::StatusOr<std::unique_ptr<ClusterKeys>> ClusterKeys::Open(const Cluster& cluster,
                                                               const std::string& keyspace,
                                                               bool is_transactional,
                                                               uint64_t timestamp) {
  std::unique_ptr<ClusterKeys> keys(new ClusterKeys());
  keys->session_ = cluster.open_session(OptionsFor(cluster, keyspace));
  client::Session& session = *keys->session_;
  if (is_transactional) {
    ASSIGN_OR_RETURN(client::TxnClient* const client, session.transactions());
    ASSIGN_OR_RETURN(keys->snapshot_, client->OpenSnapshot({.timestamp = timestamp}));
    keys->source_ = query::Source::Of(keys->snapshot_->handle());
  } else {
    ASSIGN_OR_RETURN(client::RawClient* const client, session.raw());
    keys->source_ = query::Source::Of(client->core());
    if (keys->has_versions()) keys->source_.version = timestamp;
  }
  ASSIGN_OR_RETURN(keys->regions_, is_transactional ? session.txn_regions() : session.regions());
  return keys;
}

bool ClusterKeys::has_versions() const {
  return snapshot_.has_value() || (codec().is_v2() && HasHistory(codec().keyspace().value()));
}

KeyRange ClusterKeys::ToRequestRange(const KeyRange& range) const {
  const KeyRange whole = codec().WholeRange();
  return {whole.start + range.start, range.end.empty() ? whole.end : whole.start + range.end};
}

std::string ClusterKeys::FromRequestKey(const std::string& key) const {
  const KeyRange whole = codec().WholeRange();
  return key == whole.end ? "" : key.substr(whole.start.size());
}

std::vector<KeyRange> ClusterKeys::RangesOf(const KeyRange& range) const {
  std::vector<KeyRange> ranges = codec().ToRequestRanges(range);
  for (KeyRange& one : ranges) one = {FromRequestKey(one.start), FromRequestKey(one.end)};
  return ranges;
}

template <auto kMethod, typename Request, typename Fit>
auto ClusterKeys::Call(const KeyRange& range, Request request, bool is_restore,
                       std::string& region_end, Fit fit) {
  using Outcome = absl::StatusOr<typename client::StoreCall<kMethod>::Response>;
  const KeyRange wanted = ToRequestRange(range);
  const auto fit_to_region = [&](const KeyRange& region, Request& fitted) {
    const KeyRange part = Intersection(wanted, region);
    region_end = FromRequestKey(part.end);
    fit(part, fitted);
  };
  if (is_restore) request.mutable_context()->set_request_source(kRestoreSource);
  client::Core* const core = source_.core;
  if (absl::Status status = core->BeginOperation(); !status.ok()) return Outcome(status);
  Outcome outcome = client::internal::WaitFor<Outcome>([&](auto done) {
    const auto start = [&]<typename Base>(auto* owner) {
      (new BackupOp<kMethod, Base>(owner, core->RangeBudgetFor({}),
                                   {wanted.start, std::move(request), fit_to_region,
                                    is_restore ? nullptr : &avoided_store_, std::move(done)}))
          ->Start();
    };
    if (!snapshot_) return start.template operator()<RepeatableOp>(core);
    start.template operator()<client::txn::TxnOpBase>(source_.transactions);
  });
  if (!absl::IsUnimplemented(outcome.status())) return outcome;
  return Outcome(absl::UnimplementedError("backups and restores need stores of release 0.3.0"));
}

absl::StatusOr<ClusterKeys::Piece> ClusterKeys::ReadPiece(const KeyRange& range,
                                                          v1::ExportRequest request,
                                                          bool is_restore) {
  const size_t prefix_bytes = codec().WholeRange().start.size();
  request.set_key_prefix_bytes(static_cast<uint32_t>(prefix_bytes));
  request.set_arc_bytes(static_cast<uint32_t>(codec().ToRequestKey("").size() - prefix_bytes));
  request.add_ranges();
  Piece piece;
  const auto fit = [](const KeyRange& part, auto& fitted) {
    SetRange(part, *fitted.mutable_ranges(0));
  };
  ASSIGN_OR_RETURN(piece.response,
                   Call<&client::StoreConnection::Export>(range, std::move(request), is_restore,
                                                          piece.region_end, fit));
  const std::string& resume = piece.response.resume_key();
  if (!resume.empty() && (resume <= ToRequestRange(range).start || resume.size() <= prefix_bytes)) {
    return absl::DataLossError("a store has made no progress with a piece");
  }
  piece.end = resume.empty() ? piece.region_end : resume.substr(prefix_bytes);
  return piece;
}

absl::StatusOr<ClusterKeys::Piece> ClusterKeys::Export(const KeyRange& range) {
  v1::ExportRequest request;
  request.set_version(source_.version);
  request.set_max_bytes(kPieceBytes);
  return ReadPiece(range, std::move(request), /*is_restore=*/false);
}

absl::StatusOr<v1::Sums> ClusterKeys::Sum(KeyRange range, uint64_t timestamp,
                                          uint64_t expired_at_ms, bool stops_at_first_row) {
  v1::ExportRequest request;
  request.set_version(snapshot_ ? timestamp : 0);
  request.set_max_bytes(stops_at_first_row ? 1 : kPieceBytes);
  request.set_omits_rows(true);
  request.set_expired_at_ms(expired_at_ms);
  for (v1::Sums sums;;) {
    ASSIGN_OR_RETURN(const Piece piece, ReadPiece(range, request, /*is_restore=*/true));
    AddSums(sums, piece.response.sums());
    if (piece.end == range.end || (stops_at_first_row && sums.rows() > 0)) return sums;
    range.start = piece.end;
  }
}

absl::StatusOr<std::vector<std::pair<KeyRange, v1::Fence>>> ClusterKeys::ChangeFences(
    KeyRange range, const std::optional<v1::Fence>& wanted, v1::Fence::Phase seen) {
  v1::FenceRequest request;
  request.set_seen(seen);
  if (wanted.has_value()) *request.mutable_wanted() = *wanted;
  if (wanted.has_value() && !has_versions()) request.mutable_wanted()->clear_cleared_ts();
  request.set_transactional(snapshot_.has_value());
  const auto fit = [](const KeyRange& part, auto& fitted) {
    SetRange(part, *fitted.mutable_range());
  };
  for (std::vector<std::pair<KeyRange, v1::Fence>> fences;;) {
    std::string end;
    ASSIGN_OR_RETURN(const v1::FenceResponse response,
                     Call<&client::StoreConnection::ChangeFence>(range, request, true, end, fit));
    fences.emplace_back(KeyRange{range.start, end}, response.fence());
    if (end == range.end) return fences;
    range.start = end;
  }
}

absl::Status ClusterKeys::Import(std::span<const Row> rows, const v1::Fence& fence) {
  v1::ImportRequest request;
  *request.mutable_fence() = fence;
  request.set_transactional(snapshot_.has_value());
  request.set_key_prefix(codec().WholeRange().start);
  for (size_t max_bytes = kImportBytes; !rows.empty();) {
    size_t count = 0;
    std::string end;
    // A large row goes alone, so that its log entry is no larger than the one that wrote it.
    const auto fit = [&](const KeyRange&, v1::ImportRequest& fitted) {
      std::string& bytes = *fitted.mutable_rows();
      bytes.clear();
      for (count = 0; count < rows.size() && (end.empty() || rows[count].key < end); ++count) {
        if (count > 0 && bytes.size() + rows[count].value.size() > max_bytes) break;
        PutRow(bytes, rows[count]);
      }
    };
    const KeyRange rest{std::string(rows.front().key), ""};
    const absl::Status status =
        Call<&client::StoreConnection::Import>(rest, request, true, end, fit).status();
    if (count > 1 && errors::Is(status, errors::kRaftEntryTooLarge)) {
      max_bytes /= 2;
      continue;
    }
    RETURN_IF_ERROR(status);
    rows = rows.subspan(count);
  }
  return absl::OkStatus();
}

}  // namespace flotilla::backup
