#include "store/query/query_api.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "store/txn/scan.h"

namespace flotilla::store {
namespace {

using query::v1::MapRequest;
using query::v1::MapResponse;

KvDependencies WithExecutor(KvDependencies store, ReadExecutor* executor) {
  store.executor = executor;
  return store;
}

}  // namespace

class QueryApi::Job final : public RangeJob {
 public:
  // `ranges` are of engine keys.
  Job(QueryApi* api, RegionSnapshot& snapshot, const std::vector<KeyRange>& ranges,
      const MapRequest& request, MapResponse* response)
      : api_(api),
        snapshot_(snapshot),
        request_(request),
        response_(response),
        max_keys_(std::min(request.max_keys() == 0 ? UINT32_MAX : request.max_keys(),
                           api->limits_.piece_keys)),
        txn_rows_(snapshot.TxnRows(request.version() == 0 ? std::vector<KeyRange>() : ranges,
                                   txn::RulesOf(request.context(), request.version()))),
        raw_ranges_(ranges.rbegin(), ranges.rend()) {}

  absl::Status Step(engine::Budget& budget) override {
    RETURN_IF_ERROR(request_.version() == 0 ? CollectRaw(budget) : CollectTxn(budget));
    if (response_->locks_size() > 0) {
      response_->clear_resume_key();
      return absl::OkStatus();
    }
    api_->keys_.Increment(piece_.size());
    const absl::Status status = api_->mapper_.Run(request_.sql(), piece_, *response_);
    if (status.ok()) return status;
    const bool is_at_limit = absl::IsResourceExhausted(status);
    if (is_at_limit) api_->stopped_.Increment();
    return absl::InvalidArgumentError(absl::StrCat(
        is_at_limit && piece_.size() > 1 ? "PieceTooLarge: " : "MapFailed: ", status.message()));
  }
  uint64_t held_bytes() const override { return piece_.bytes(); }

 private:
  // The client resolves them together, and asks again.
  static constexpr int kMaxLocks = 256;

  // `key` is in request form. False: the piece is full.
  bool Add(std::string_view key, std::string_view value, uint64_t ttl_seconds) {
    piece_.Add({key.substr(std::min<size_t>(request_.key_prefix_bytes(), key.size())), value,
                ttl_seconds});
    if (piece_.size() < max_keys_ && piece_.bytes() < api_->limits_.piece_bytes) return true;
    response_->set_resume_key(std::string(key) + '\0');
    return false;
  }

  absl::Status CollectRaw(engine::Budget& budget) {
    for (; !raw_ranges_.empty(); raw_ranges_.pop_back(), raw_rows_.reset()) {
      if (!raw_rows_.has_value()) {
        raw_rows_ = snapshot_.RawRows(raw_ranges_.back(), api_->store_.clock->WallMillis());
      }
      while (true) {
        ASSIGN_OR_RETURN(const RawCursor::Row* const row, raw_rows_->Next(budget));
        if (row == nullptr) break;
        RETURN_IF_ERROR(api_->store_.codec->Decode(row->engine_key, key_));
        if (!Add(key_, row->value, row->ttl_seconds)) return absl::OkStatus();
      }
      budget.Spend(1, 0);
    }
    return absl::OkStatus();
  }

  absl::Status CollectTxn(engine::Budget& budget) {
    while (response_->locks_size() < kMaxLocks) {
      ASSIGN_OR_RETURN(const txn::Row* const row, txn_rows_.Next(budget));
      if (row == nullptr) break;
      if (row->IsBlocked()) {
        kvrpcpb::KeyError error;
        txn::DescribeBlock(txn_rows_.rules(), *row, &error);
        *response_->add_locks() = error.locked();
      } else if (!Add(row->key, row->value, 0)) {
        break;
      }
    }
    return absl::OkStatus();
  }

  QueryApi* const api_;
  const RegionSnapshot& snapshot_;
  const MapRequest& request_;
  MapResponse* const response_;
  const uint32_t max_keys_;
  txn::Cursor txn_rows_;
  // The last one is being read.
  std::vector<KeyRange> raw_ranges_;
  std::optional<RawCursor> raw_rows_;
  std::string key_;
  Piece piece_;
};

QueryApi::QueryApi(const KvDependencies& store, const Parts& parts)
    : store_(store),
      limits_(parts.limits),
      keys_(parts.metrics->AddCounter("flotilla_store_query_keys_total",
                                      "Keys over which map statements were run")),
      stopped_(
          parts.metrics->AddCounter("flotilla_store_query_pieces_stopped_total",
                                    "Map statements stopped at a limit of time, memory or output")),
      mapper_(limits_, store.clock, store.thread_cpu),
      stage_(store.clock, parts.in_flight, {}, parts.metrics, ReadStage::Purpose::kQueries),
      runner_(WithExecutor(store, &stage_), {}) {}

void QueryApi::Bind(rpc::MethodBinder& binder, TxnApi* txn) {
  txn_ = txn;
  binder.Bind("flotilla.query.v1.Queries/Map", &QueryApi::Map, this);
}

absl::Status QueryApi::Check(const MapRequest& request) const {
  if (!limits_.is_enabled) {
    return absl::InvalidArgumentError("QueriesOff: its option query.enabled is false");
  }
  if (request.context().isolation_level() != kvrpcpb::SI) {
    return absl::InvalidArgumentError("Unsupported: a query has the isolation level SI");
  }
  for (int i = 1; i < request.ranges_size(); ++i) {
    const std::string& end = request.ranges(i - 1).end_key();
    if (!end.empty() && end <= request.ranges(i).start_key() && request.version() == 0) continue;
    return absl::InvalidArgumentError(
        "InvalidRange: raw ranges must ascend, and transactional keys take one range");
  }
  return absl::OkStatus();
}

void QueryApi::Map(const MapRequest& request, MapResponse* response, rpc::Done done) {
  if (const absl::Status status = Check(request); !status.ok()) {
    return Reply(status, response, std::move(done));
  }
  if (request.version() == 0) return MapRaw(request, response, std::move(done));
  MapTxn(request, response, std::move(done));
}

void QueryApi::MapRaw(const MapRequest& request, MapResponse* response, rpc::Done done) {
  absl::Status fault;
  std::vector<KeyRange> ranges;
  for (const kvrpcpb::KeyRange& range : request.ranges()) {
    fault.Update(
        store_.codec->CheckRawRange(request.context(), range.start_key(), range.end_key()));
    ranges.push_back(store_.codec->EncodeRange(range.start_key(), range.end_key()));
  }
  const auto open = [this, &request, response, ranges](RegionSnapshot& snapshot) {
    return std::make_unique<Job>(this, snapshot, ranges, request, response);
  };
  runner_.ReadRange(request, response, fault, /*heavy=*/true, std::move(done), open);
}

void QueryApi::MapTxn(const MapRequest& request, MapResponse* response, rpc::Done done) {
  const auto prepare = [&](TxnRead& read) {
    read.version = request.version();
    read.is_heavy = true;
    read.executor = &stage_;
    if (request.ranges().empty()) return absl::OkStatus();
    const kvrpcpb::KeyRange& range = request.ranges(0);
    return txn_->SetScanRanges(request.context(), range.start_key(), range.end_key(), read);
  };
  const auto open = [this, &request, response](const TxnRead& read, RegionSnapshot& snapshot) {
    return std::make_unique<Job>(this, snapshot, read.ranges, request, response);
  };
  txn_->Read(request, response, std::move(done), prepare, open);
}

}  // namespace flotilla::store
