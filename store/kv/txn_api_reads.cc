// The part of TxnApi that checks requests and reads. See txn_api.h.
#include <utility>

#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "store/kv/scan.h"
#include "store/kv/txn_api.h"

namespace flotilla::store {
namespace {

// Bounds are clipped to the keyspace, but a scan of only other keyspaces must not look empty.
absl::Status CheckScanKeyspace(const KeyCodec& codec, const kvrpcpb::Context& context,
                               std::string_view lower, std::string_view upper) {
  // A scan that has reached the end of its keyspace goes on at the prefix of the next one.
  constexpr size_t kPrefixBytes = 4;
  if (context.api_version() != kvrpcpb::V2 || lower.size() <= kPrefixBytes) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::vector<KeyRange> own, codec.TxnRanges(context, lower, upper));
  return own.empty() ? codec.CheckTxnKey(context, lower.substr(0, kPrefixBytes + 1))
                     : absl::OkStatus();
}

}  // namespace

TxnApi::TxnApi(const KvDependencies& store, const KvLimits& limits, Parts parts)
    : store_(store),
      limits_(limits),
      parts_(std::move(parts)),
      runner_(store, limits),
      metrics_(*parts_.metrics) {}

absl::StatusOr<RegionViewPtr> TxnApi::Admit(const kvrpcpb::Context& context, Access access) const {
  RETURN_IF_ERROR(store_.codec->CheckTxnContext(context));
  if (!kvrpcpb::IsolationLevel_IsValid(context.isolation_level())) [[unlikely]] {
    return errors::kUnsupported.Status("isolation level ", context.isolation_level(),
                                       " is not supported; use SI, RC or RCCheckTS");
  }
  return store_.reader->Admit(context, access);
}

absl::Status TxnApi::AddKey(const kvrpcpb::Context& context, const RegionView& view,
                            const std::string& key, std::vector<std::string>& engine_keys) const {
  if (engine_keys.size() >= kMaxKeys) [[unlikely]] {
    return errors::kTooManyKeys.Status("a request has at most ", kMaxKeys,
                                       " keys; send it in parts");
  }
  RETURN_IF_ERROR(store_.codec->CheckTxnKey(context, key));
  return view.region.CheckKey(engine_keys.emplace_back(store_.codec->Encode(key)));
}

absl::StatusOr<std::vector<KeyRange>> TxnApi::RangesOf(const kvrpcpb::Context& context,
                                                       const RegionView& view,
                                                       std::string_view start,
                                                       std::string_view end) const {
  ASSIGN_OR_RETURN(std::vector<KeyRange> ranges, store_.codec->TxnRanges(context, start, end));
  for (KeyRange& range : ranges) range = view.region.Clip(range);
  std::erase_if(ranges, [](const KeyRange& range) { return range.IsEmpty(); });
  return ranges;
}

absl::Status TxnApi::SetScanRanges(const kvrpcpb::Context& context, const std::string& lower,
                                   const std::string& upper, TxnRead& read) const {
  // Layers above turn conditions such as `a > 2 AND a < 1` into such bounds.
  if (!upper.empty() && lower > upper) return absl::OkStatus();
  ASSIGN_OR_RETURN(read.ranges, RangesOf(context, *read.view, lower, upper));
  return read.ranges.empty() ? CheckScanKeyspace(*store_.codec, context, lower, upper)
                             : absl::OkStatus();
}

void TxnApi::KvGet(const kvrpcpb::GetRequest& request, kvrpcpb::GetResponse* response,
                   Responder done) {
  const auto prepare = [&](TxnRead& read) {
    read.version = request.version();
    return AddKey(request.context(), *read.view, request.key(), read.keys);
  };
  const auto serve = [this, &request, response](const TxnRead& read,
                                                const txn::ReadLimits&) -> absl::Status {
    RETURN_IF_ERROR(txn::Get(*store_.engine, request, response));
    read.view->peer->traffic.CountGet(read.keys.front(),
                                      request.key().size() + response->value().size());
    return absl::OkStatus();
  };
  Read(request, response, std::move(done), prepare, serve);
}

void TxnApi::KvBatchGet(const kvrpcpb::BatchGetRequest& request,
                        kvrpcpb::BatchGetResponse* response, Responder done) {
  const auto prepare = [&](TxnRead& read) -> absl::Status {
    read.version = request.version();
    read.is_heavy = static_cast<uint32_t>(request.keys_size()) > limits_.max_inline_pairs;
    for (const std::string& key : request.keys()) {
      RETURN_IF_ERROR(AddKey(request.context(), *read.view, key, read.keys));
    }
    return absl::OkStatus();
  };
  const auto serve = [this, &request, response](const TxnRead& read,
                                                const txn::ReadLimits& limits) -> absl::Status {
    RETURN_IF_ERROR(txn::BatchGet(*store_.engine, request, limits, response));
    uint64_t bytes = 0;
    for (const kvrpcpb::KvPair& pair : response->pairs()) bytes += pair.value().size();
    for (const std::string& key : read.keys) {
      read.view->peer->traffic.CountGet(key, key.size() + bytes / read.keys.size());
    }
    return absl::OkStatus();
  };
  Read(request, response, std::move(done), prepare, serve);
}

void TxnApi::KvScan(const kvrpcpb::ScanRequest& request, kvrpcpb::ScanResponse* response,
                    Responder done) {
  const auto prepare = [&](TxnRead& read) -> absl::Status {
    read.version = request.version();
    read.is_heavy = request.limit() > limits_.max_inline_pairs;
    const std::string& lower = request.reverse() ? request.end_key() : request.start_key();
    const std::string& upper = request.reverse() ? request.start_key() : request.end_key();
    return SetScanRanges(request.context(), lower, upper, read);
  };
  const auto open = [this, &request, response](const TxnRead& read, RegionSnapshot& snapshot) {
    response->Clear();
    return NewTxnScan(snapshot, {store_.codec, store_.thread_cpu, limits_.max_scan_bytes}, request,
                      read.ranges, response);
  };
  Read(request, response, std::move(done), prepare, open);
}

void TxnApi::KvScanLock(const kvrpcpb::ScanLockRequest& request,
                        kvrpcpb::ScanLockResponse* response, Responder done) {
  const auto prepare = [&](TxnRead& read) -> absl::Status {
    read.version = request.max_version();
    read.reads_versions = false;
    read.is_heavy = true;
    ASSIGN_OR_RETURN(read.ranges, RangesOf(request.context(), *read.view, request.start_key(),
                                           request.end_key()));
    return absl::OkStatus();
  };
  const auto serve = [this, &request, response](const TxnRead& read,
                                                const txn::ReadLimits& limits) -> absl::Status {
    uint64_t bytes = 0;
    bool wants_more = true;
    const auto visit = [&](kvrpcpb::LockInfo& lock) {
      if (lock.lock_version() > request.max_version()) return true;
      bytes += lock.ByteSizeLong();
      response->add_locks()->Swap(&lock);
      wants_more = static_cast<uint32_t>(response->locks_size()) != request.limit() &&
                   bytes <= limits.max_bytes;
      return wants_more;
    };
    for (const KeyRange& range : read.ranges) {
      if (wants_more) RETURN_IF_ERROR(txn::VisitLocks(*store_.engine, range, visit));
    }
    return CheckAnswerSize(bytes, limits.max_bytes);
  };
  Read(request, response, std::move(done), prepare, serve);
}

void TxnApi::MvccGetByKey(const kvrpcpb::MvccGetByKeyRequest& request,
                          kvrpcpb::MvccGetByKeyResponse* response, Responder done) {
  const auto prepare = [&](TxnRead& read) {
    read.is_heavy = true;
    return AddKey(request.context(), *read.view, request.key(), read.keys);
  };
  const auto serve = [this, &request, response](const TxnRead&, const txn::ReadLimits& limits) {
    return txn::MvccByKey(*store_.engine, request.key(), limits, response->mutable_info());
  };
  Read(request, response, std::move(done), prepare, serve);
}

void TxnApi::MvccGetByStartTs(const kvrpcpb::MvccGetByStartTsRequest& request,
                              kvrpcpb::MvccGetByStartTsResponse* response, Responder done) {
  const auto prepare = [&](TxnRead& read) -> absl::Status {
    read.is_heavy = true;
    ASSIGN_OR_RETURN(read.ranges, RangesOf(request.context(), *read.view, "", ""));
    return absl::OkStatus();
  };
  const auto serve = [this, &request, response](const TxnRead& read,
                                                const txn::ReadLimits& limits) -> absl::Status {
    ASSIGN_OR_RETURN(const std::optional<std::string> key,
                     txn::FindKeyOfTxn(*store_.engine, read.ranges, request.start_ts()));
    if (!key.has_value()) return absl::OkStatus();
    response->set_key(*key);
    return txn::MvccByKey(*store_.engine, *key, limits, response->mutable_info());
  };
  Read(request, response, std::move(done), prepare, serve);
}

void TxnApi::GetStoreSafeTS(const kvrpcpb::StoreSafeTSRequest& request,
                            kvrpcpb::StoreSafeTSResponse* response, Responder done) {
  const kvrpcpb::KeyRange& range = request.key_range();
  response->set_safe_ts(
      parts_.safe_ts_in(store_.codec->EncodeRange(range.start_key(), range.end_key())));
  std::move(done)(absl::OkStatus());
}

}  // namespace flotilla::store
