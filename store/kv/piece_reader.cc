#include "store/kv/piece_reader.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "common/base/status_macros.h"
#include "common/env/process.h"
#include "common/errors/errors.h"
#include "store/operation/switch_history.h"
#include "store/range/raw_contents.h"
#include "store/txn/collected.h"
#include "store/txn/scan.h"

namespace flotilla::store {
namespace {

KvDependencies WithExecutor(KvDependencies store, ReadExecutor* executor) {
  store.executor = executor;
  return store;
}

}  // namespace

class PieceReader::Job final : public RangeJob {
 public:
  // `ranges` are of engine keys.
  Job(const KvDependencies& store, const Call& call, RegionSnapshot& snapshot,
      const std::vector<KeyRange>& ranges)
      : store_(store),
        call_(call),
        snapshot_(snapshot),
        sink_(call.make_sink()),
        txn_rows_(snapshot.TxnRows(call.is_raw ? std::vector<KeyRange>() : ranges,
                                   txn::RulesOf(*call.context, call.version))),
        raw_ranges_(ranges.rbegin(), ranges.rend()) {}

  absl::Status Step(engine::Budget& budget) override {
    RETURN_IF_ERROR(call_.is_raw ? CollectRaw(budget) : CollectTxn(budget));
    if (call_.locks->empty()) return sink_->Finish();
    call_.resume_key->clear();
    return absl::OkStatus();
  }
  uint64_t held_bytes() const override { return sink_->held_bytes(); }

 private:
  // The client resolves them together, and asks again.
  static constexpr int kMaxLocks = 256;

  // `key` is in request form. False: the piece is full.
  bool Add(std::string_view key, const RawCursor::Row& row) {
    env::ShareCore(key.size() + row.value.size());
    if (sink_->Add(key.substr(std::min(call_.key_prefix_bytes, key.size())), row)) return true;
    *call_.resume_key = std::string(key) + '\0';
    return false;
  }

  // Of the last of `raw_ranges_`. Null at its end.
  absl::StatusOr<const RawCursor::Row*> NextRaw(engine::Budget& budget) {
    if (!raw_rows_.has_value() && !past_rows_.has_value()) {
      const int64_t now_ms = store_.clock->WallMillis();
      if (call_.version == 0) {
        raw_rows_ = snapshot_.RawRows(raw_ranges_.back(), now_ms);
      } else {
        past_rows_.emplace(snapshot_, raw_ranges_.back(), call_.version, now_ms);
      }
    }
    while (past_rows_.has_value()) {
      ASSIGN_OR_RETURN(const RawContents::Key* const key, past_rows_->Next(budget));
      if (key == nullptr) return nullptr;
      if (key->exists) return &key->row;
    }
    return raw_rows_.value().Next(budget);
  }

  absl::Status CollectRaw(engine::Budget& budget) {
    for (; !raw_ranges_.empty(); raw_ranges_.pop_back(), raw_rows_.reset(), past_rows_.reset()) {
      while (true) {
        ASSIGN_OR_RETURN(const RawCursor::Row* const row, NextRaw(budget));
        if (row == nullptr) break;
        RETURN_IF_ERROR(store_.codec->Decode(row->engine_key, key_));
        if (!Add(key_, *row)) return absl::OkStatus();
      }
      budget.Spend(1, 0);
    }
    return absl::OkStatus();
  }

  absl::Status CollectTxn(engine::Budget& budget) {
    while (call_.locks->size() < kMaxLocks) {
      ASSIGN_OR_RETURN(const txn::Row* const row, txn_rows_.Next(budget));
      if (row == nullptr) break;
      if (row->IsBlocked()) {
        kvrpcpb::KeyError error;
        txn::DescribeBlock(txn_rows_.rules(), *row, &error);
        *call_.locks->Add() = error.locked();
      } else if (!Add(row->key, {.engine_key = {}, .value = row->value})) {
        break;
      }
    }
    return absl::OkStatus();
  }

  const KvDependencies& store_;
  const Call call_;
  const RegionSnapshot& snapshot_;
  const std::unique_ptr<PieceSink> sink_;
  txn::Cursor txn_rows_;
  // The last one is being read.
  std::vector<KeyRange> raw_ranges_;
  std::optional<RawCursor> raw_rows_;
  std::optional<RawContents> past_rows_;
  std::string key_;
};

PieceReader::PieceReader(const KvDependencies& store, ReadExecutor* executor)
    : store_(WithExecutor(store, executor)), runner_(store_, {}) {}

absl::StatusOr<std::vector<KeyRange>> PieceReader::RawRangesOf(const Call& call,
                                                               const Ranges& ranges) const {
  std::vector<KeyRange> encoded;
  for (const kvrpcpb::KeyRange& range : ranges) {
    RETURN_IF_ERROR(store_.codec->CheckRawRange(*call.context, range.start_key(), range.end_key()));
    KeyRange next = store_.codec->EncodeRange(range.start_key(), range.end_key());
    if (!encoded.empty() && (encoded.back().end.empty() || encoded.back().end > next.start)) {
      return errors::kInvalidRange.Status("the ranges must ascend");
    }
    encoded.push_back(std::move(next));
  }
  return encoded;
}

absl::Status PieceReader::Prepare(const Call& call, const Ranges& ranges, TxnRead& read) {
  if (call.context->isolation_level() != kvrpcpb::SI || ranges.size() != 1) {
    return errors::kUnsupported.Status(
        "a piece of transactional keys has one range and the isolation level SI");
  }
  read.version = call.version;
  read.is_heavy = true;
  read.checks_erasures = !call.is_raw && call.on_dropped_table == nullptr;
  read.executor = store_.executor;
  if (call.is_raw) {
    ASSIGN_OR_RETURN(read.ranges, RawRangesOf(call, ranges));
    if (call.on_deleted_range == nullptr) {
      return errors::kUnsupported.Status("only backups read raw keys as of a timestamp");
    }
    return CheckHistory(*store_.codec, read.view->region, ranges[0].start_key(), call.version);
  }
  return txn_->SetScanRanges(*call.context, ranges[0].start_key(), ranges[0].end_key(), read);
}

absl::StatusOr<std::unique_ptr<RangeJob>> PieceReader::Open(
    const Call& call, RegionSnapshot& snapshot, const std::vector<KeyRange>& ranges) const {
  for (size_t i = 0; i < ranges.size() && call.begun_at != 0; ++i) {
    ASSIGN_OR_RETURN(const Erasures erasures, snapshot.ErasuresAfter(ranges[i], call.begun_at));
    for (const Erasure& erasure : erasures) {
      if (erasure.kind == Erasure::Kind::kValues && call.version != 0) call.on_deleted_range();
      if (erasure.keeps_history()) continue;
      if (erasure.kind != Erasure::Kind::kDestroyed || !backup::IsOfTidbTables(erasure.range)) {
        return txn::CheckNotErased(call.begun_at, erasure.timestamp);
      }
      call.on_dropped_table();
    }
  }
  return std::make_unique<Job>(store_, call, snapshot, ranges);
}

}  // namespace flotilla::store
