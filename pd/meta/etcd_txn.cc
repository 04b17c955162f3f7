#include "pd/meta/etcd_txn.h"

#include <algorithm>
#include <compare>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "pd/meta/etcd_space.h"

namespace flotilla::pd {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using EtcdPairs = std::vector<mvccpb::KeyValue>;
// New states of keys, as clients see them. nullopt: the key is absent.
using EtcdOverlay = std::map<std::string, std::optional<mvccpb::KeyValue>>;

absl::Status EtcdRefusal(const char* text) {
  return absl::InvalidArgumentError(absl::StrCat("etcdserver: ", text));
}

absl::Status CheckKeyGiven(const std::string& key) {
  return key.empty() ? EtcdRefusal("key is not provided") : absl::OkStatus();
}

absl::Status CheckTxnLevel(const TxnRequest& request, int room, int depth);

absl::Status CheckOperation(const RequestOp& operation, int room, int depth) {
  switch (operation.request_case()) {
    case RequestOp::kRequestRange:
      if (!RangeRequest::SortOrder_IsValid(operation.request_range().sort_order()) ||
          !RangeRequest::SortTarget_IsValid(operation.request_range().sort_target())) {
        return EtcdRefusal("invalid sort option");
      }
      return CheckKeyGiven(operation.request_range().key());
    case RequestOp::kRequestPut: {
      const etcdserverpb::PutRequest& put = operation.request_put();
      if (put.ignore_value() && !put.value().empty()) return EtcdRefusal("value is provided");
      if (put.ignore_lease() && put.lease() != 0) return EtcdRefusal("lease is provided");
      return CheckKeyGiven(put.key());
    }
    case RequestOp::kRequestDeleteRange:
      return CheckKeyGiven(operation.request_delete_range().key());
    case RequestOp::kRequestTxn:
      return CheckTxnLevel(operation.request_txn(), room, depth + 1);
    case RequestOp::REQUEST_NOT_SET:;
  }
  return absl::InvalidArgumentError("an operation of the transaction has no request");
}

absl::Status CheckTxnLevel(const TxnRequest& request, int room, int depth) {
  if (depth > kMaxEtcdTxnDepth) {
    return absl::InvalidArgumentError(
        absl::StrCat("transactions are nested more than ", kMaxEtcdTxnDepth, " deep"));
  }
  room -= std::max({request.compare_size(), request.success_size(), request.failure_size()});
  if (room < 0) return EtcdRefusal("too many operations in txn request");
  for (const Compare& compare : request.compare()) {
    RETURN_IF_ERROR(CheckKeyGiven(compare.key()));
    if (!Compare::CompareResult_IsValid(compare.result()) ||
        !Compare::CompareTarget_IsValid(compare.target())) {
      return absl::InvalidArgumentError("a comparison has an unknown result or target");
    }
  }
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const RequestOp& one : *branch) RETURN_IF_ERROR(CheckOperation(one, room, depth));
  }
  return absl::OkStatus();
}

std::strong_ordering OrderOf(const mvccpb::KeyValue& pair, const Compare& compare) {
  switch (compare.target()) {
    case Compare::VERSION:
      return pair.version() <=> compare.version();
    case Compare::CREATE:
      return pair.create_revision() <=> compare.create_revision();
    case Compare::MOD:
      return pair.mod_revision() <=> compare.mod_revision();
    case Compare::LEASE:
      return pair.lease() <=> compare.lease();
    default:
      return pair.value().compare(compare.value()) <=> 0;
  }
}

bool Satisfies(const mvccpb::KeyValue& pair, const Compare& compare) {
  const std::strong_ordering order = OrderOf(pair, compare);
  switch (compare.result()) {
    case Compare::EQUAL:
      return std::is_eq(order);
    case Compare::GREATER:
      return std::is_gt(order);
    case Compare::LESS:
      return std::is_lt(order);
    default:
      return std::is_neq(order);
  }
}

bool SortsBefore(const mvccpb::KeyValue& a, const mvccpb::KeyValue& b,
                 RangeRequest::SortTarget target) {
  switch (target) {
    case RangeRequest::VERSION:
      return a.version() < b.version();
    case RangeRequest::CREATE:
      return a.create_revision() < b.create_revision();
    case RangeRequest::MOD:
      return a.mod_revision() < b.mod_revision();
    case RangeRequest::VALUE:
      return a.value() < b.value();
    default:
      return a.key() < b.key();
  }
}

// A bound of 0 is none.
bool IsOutside(int64_t revision, int64_t min, int64_t max) {
  return revision < min || (max != 0 && revision > max);
}

// Filters and sorts before the limit. The count is that of the whole range, as in etcd.
void AnswerRange(const RangeRequest& request, EtcdPairs pairs,
                 etcdserverpb::RangeResponse& response) {
  response.set_count(std::ssize(pairs));
  if (request.count_only()) return;
  std::erase_if(pairs, [&request](const mvccpb::KeyValue& pair) {
    return IsOutside(pair.mod_revision(), request.min_mod_revision(), request.max_mod_revision()) ||
           IsOutside(pair.create_revision(), request.min_create_revision(),
                     request.max_create_revision());
  });
  const bool descends = request.sort_order() == RangeRequest::DESCEND;
  if (descends || request.sort_target() != RangeRequest::KEY) {
    std::stable_sort(pairs.begin(), pairs.end(), [&](const auto& a, const auto& b) {
      return SortsBefore(descends ? b : a, descends ? a : b, request.sort_target());
    });
  }
  if (request.limit() > 0 && std::ssize(pairs) > request.limit()) {
    pairs.resize(static_cast<size_t>(request.limit()));
    response.set_more(true);
  }
  for (mvccpb::KeyValue& pair : pairs) {
    if (request.keys_only()) pair.clear_value();
    *response.add_kvs() = std::move(pair);
  }
}

// Returns the bytes that it has copied.
size_t LayOver(const EtcdOverlay& overlay, const KeyRange& range, EtcdPairs& pairs) {
  size_t bytes = 0;
  std::erase_if(pairs, [&overlay](const auto& pair) { return overlay.contains(pair.key()); });
  const auto unchanged = std::ssize(pairs);
  for (auto it = overlay.lower_bound(range.start); it != overlay.end() && range.Contains(it->first);
       ++it) {
    const auto& pair = it->second;
    if (pair.has_value()) bytes += pairs.emplace_back(*pair).ByteSizeLong();
  }
  std::inplace_merge(pairs.begin(), pairs.begin() + unchanged, pairs.end(),
                     [](const auto& a, const auto& b) { return a.key() < b.key(); });
  return bytes;
}

mvccpb::KeyValue Shown(mvccpb::KeyValue pair) {
  ShowRevisions(pair);
  return pair;
}

class EtcdTxnRun {
 public:
  EtcdTxnRun(const MetaReader* reader, meta::v1::EtcdEvents* events)
      : reader_(reader), events_(events), begun_(MustRead(reader->Cluster()).etcd_revision()) {
    events_->set_revision(begun_ + 1);
  }

  absl::Status Do(const TxnRequest& request, etcdserverpb::TxnResponse& response) {
    response.set_succeeded(true);
    for (const Compare& compare : request.compare()) {
      ASSIGN_OR_RETURN(const bool holds, Holds(compare));
      response.set_succeeded(holds);
      if (!holds) break;
    }
    for (const RequestOp& one : response.succeeded() ? request.success() : request.failure()) {
      RETURN_IF_ERROR(Do(one, *response.add_responses()));
    }
    return Stamp(response);
  }

 private:
  absl::Status Do(const RequestOp& operation, etcdserverpb::ResponseOp& response) {
    switch (operation.request_case()) {
      case RequestOp::kRequestRange:
        return Do(operation.request_range(), *response.mutable_response_range());
      case RequestOp::kRequestPut:
        return Do(operation.request_put(), *response.mutable_response_put());
      case RequestOp::kRequestDeleteRange:
        return Do(operation.request_delete_range(), *response.mutable_response_delete_range());
      default:
        return Do(operation.request_txn(), *response.mutable_response_txn());
    }
  }

  absl::Status Do(const RangeRequest& request, etcdserverpb::RangeResponse& response) {
    const KeyRange range = EtcdKeyRange(request.key(), request.range_end());
    EtcdPairs pairs = SeenEtcdPairs(*reader_, range);
    RETURN_IF_ERROR(Charge(pairs));
    if (request.revision() > 0) {
      RETURN_IF_ERROR(TurnBack(request.revision(), range, pairs));
    } else {
      RETURN_IF_ERROR(Charge(LayOver(written_, range, pairs)));
    }
    AnswerRange(request, std::move(pairs), response);
    return Stamp(response);
  }

  absl::Status Do(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse& response) {
    if (written_.contains(request.key())) return EtcdRefusal("duplicate key given in txn request");
    const std::optional<mvccpb::KeyValue> stored = MustRead(reader_->Etcd(request.key()));
    const mvccpb::KeyValue* const before = stored.has_value() ? &*stored : nullptr;
    mvccpb::KeyValue pair;
    pair.set_key(request.key());
    pair.set_value(request.value());
    pair.set_lease(request.lease());
    if (before != nullptr) {
      RETURN_IF_ERROR(Charge(before->ByteSizeLong()));
      if (request.ignore_value()) pair.set_value(before->value());
      if (request.ignore_lease()) pair.set_lease(before->lease());
      if (request.prev_kv()) *response.mutable_prev_kv() = Shown(*before);
    } else if (request.ignore_value() || request.ignore_lease()) {
      return EtcdRefusal("key not found");
    }
    if (request.lease() != 0 && !MustRead(reader_->EtcdLease(request.lease())).has_value()) {
      return EtcdLeaseNotFound();
    }
    RETURN_IF_ERROR(AddPutEvent(std::move(pair), before, *events_));
    written_[request.key()] = Shown(events_->events().rbegin()->pair());
    return Stamp(response);
  }

  absl::Status Do(const etcdserverpb::DeleteRangeRequest& request,
                  etcdserverpb::DeleteRangeResponse& response) {
    const KeyRange range = EtcdKeyRange(request.key(), request.range_end());
    for (auto it = written_.lower_bound(range.start);
         it != written_.end() && range.Contains(it->first); ++it) {
      if (it->second.has_value()) return EtcdRefusal("duplicate key given in txn request");
    }
    EtcdPairs pairs = StoredEtcdPairs(*reader_, range);
    RETURN_IF_ERROR(Charge(pairs));
    for (mvccpb::KeyValue& pair : pairs) {
      if (!written_.emplace(pair.key(), std::nullopt).second) continue;
      response.set_deleted(response.deleted() + 1);
      if (request.prev_kv()) *response.add_prev_kvs() = Shown(pair);
      AddDeleteEvent(std::move(pair), *events_);
    }
    return Stamp(response);
  }

  absl::StatusOr<bool> Holds(const Compare& compare) {
    const EtcdPairs pairs =
        SeenEtcdPairs(*reader_, EtcdKeyRange(compare.key(), compare.range_end()));
    RETURN_IF_ERROR(Charge(pairs));
    // An absent key has no value, and all its numbers are 0.
    if (pairs.empty()) return compare.target() != Compare::VALUE && Satisfies({}, compare);
    return std::all_of(pairs.begin(), pairs.end(),
                       [&compare](const auto& pair) { return Satisfies(pair, compare); });
  }

  // Undoes the changes after `seen` in `pairs`.
  absl::Status TurnBack(int64_t seen, const KeyRange& range, EtcdPairs& pairs) {
    const int64_t revision = StoredRevision(seen);
    if (revision > begun_) return EtcdFutureRevision();
    if (revision == begun_) return absl::OkStatus();
    const std::optional<meta::v1::EtcdTotals> totals = MustRead(reader_->EtcdTotals());
    if (!totals.has_value() || revision < totals->forgotten() ||
        seen < totals->compact_revision()) {
      return EtcdCompacted();
    }
    EtcdOverlay former;
    for (const meta::v1::EtcdEvents& change : MustRead(reader_->EtcdChanges(revision + 1))) {
      RETURN_IF_ERROR(Charge(change.ByteSizeLong()));
      for (const meta::v1::EtcdEvents::Event& event : change.events()) {
        const auto [at, is_first] = former.try_emplace(event.pair().key());
        if (is_first && event.has_before()) at->second = Shown(event.before());
      }
    }
    LayOver(former, range, pairs);
    return absl::OkStatus();
  }

  absl::Status Charge(const EtcdPairs& pairs) {
    size_t bytes = 0;
    for (const mvccpb::KeyValue& pair : pairs) bytes += pair.ByteSizeLong();
    return Charge(bytes);
  }

  absl::Status Charge(size_t bytes) {
    read_bytes_ += bytes;
    if (read_bytes_ <= kMaxEtcdTxnReadBytes) return absl::OkStatus();
    return absl::ResourceExhaustedError(absl::StrCat(
        "the transaction reads more than ", kMaxEtcdTxnReadBytes >> 20, " MiB of etcd keys"));
  }

  // Gives the response the revision of the state that it describes.
  template <typename Response>
  absl::Status Stamp(Response& response) const {
    response.mutable_header()->set_revision(SeenRevision(written_.empty() ? begun_ : begun_ + 1));
    return absl::OkStatus();
  }

  const MetaReader* const reader_;
  meta::v1::EtcdEvents* const events_;
  const int64_t begun_;
  EtcdOverlay written_;
  size_t read_bytes_ = 0;
};

}  // namespace

absl::Status CheckEtcdTxn(const TxnRequest& request) {
  if (request.ByteSizeLong() > kMaxEtcdTxnBytes) return EtcdRefusal("request is too large");
  RETURN_IF_ERROR(CheckTxnLevel(request, kMaxEtcdTxnOperations, /*depth=*/1));
  int total = request.compare_size();
  VisitEtcdOperations(request, [&total](const RequestOp& operation) {
    total += 1 + operation.request_txn().compare_size();
  });
  return total <= kMaxEtcdTxnTotal ? absl::OkStatus()
                                   : EtcdRefusal("too many operations in txn request");
}

void VisitEtcdOperations(const TxnRequest& request,
                         absl::FunctionRef<void(const RequestOp&)> visit) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const RequestOp& operation : *branch) {
      visit(operation);
      if (operation.has_request_txn()) VisitEtcdOperations(operation.request_txn(), visit);
    }
  }
}

absl::StatusOr<etcdserverpb::TxnResponse> RunEtcdTxn(const MetaReader& reader,
                                                     const TxnRequest& request,
                                                     meta::v1::EtcdEvents& events) {
  RETURN_IF_ERROR(CheckEtcdTxn(request));
  etcdserverpb::TxnResponse response;
  RETURN_IF_ERROR(EtcdTxnRun(&reader, &events).Do(request, response));
  return response;
}

}  // namespace flotilla::pd
