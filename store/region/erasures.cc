#include "store/region/erasures.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "common/engine/cursor.h"

namespace flotilla::store {
namespace {

// The key of a record is this byte and the encoded erasure, which begins with its timestamp.
constexpr char kErasurePrefix = 'd';
constexpr size_t kMaxSnapshotErasureBytes = 256 << 10;

// The keys of the erasures up to `timestamp` lie before it.
std::string ErasuresEnd(uint64_t timestamp) {
  std::string key(1, kErasurePrefix);
  PutBigEndian64(key, timestamp);
  return key + '\xff';
}

// A snapshot brings a part of an erasure of which the store may have another part, or all.
Erasures Joined(Erasures parts) {
  std::ranges::sort(parts, {}, [](const Erasure& part) {
    return std::tie(part.timestamp, part.kind, part.range.start);
  });
  Erasures joined;
  for (Erasure& part : parts) {
    Erasure* const last = joined.empty() ? nullptr : &joined.back();
    if (last == nullptr || last->timestamp != part.timestamp || last->kind != part.kind ||
        (!last->range.end.empty() && last->range.end < part.range.start)) {
      joined.push_back(std::move(part));
    } else if (part.range.end.empty() || !last->range.Contains(part.range.end)) {
      last->range.end = std::move(part.range.end);
    }
  }
  return joined;
}

}  // namespace

std::string EncodeErasures(const Erasures& erasures) {
  std::string out;
  for (const Erasure& erasure : erasures) {
    PutBigEndian64(out, erasure.timestamp);
    PutVarint64(out, static_cast<uint64_t>(erasure.kind));
    PutLengthPrefixed(out, erasure.range.start);
    PutLengthPrefixed(out, erasure.range.end);
  }
  return out;
}

absl::StatusOr<Erasures> DecodeErasures(std::string_view bytes) {
  Erasures erasures;
  while (!bytes.empty()) {
    Erasure& erasure = erasures.emplace_back();
    uint64_t kind = 0;
    std::string_view start, end;
    const bool is_whole = GetBigEndian64(bytes, erasure.timestamp) && GetVarint64(bytes, kind) &&
                          GetLengthPrefixed(bytes, start) && GetLengthPrefixed(bytes, end);
    erasure.range = {std::string(start), std::string(end)};
    if (!is_whole || kind == 0 || kind > static_cast<uint64_t>(Erasure::Kind::kRecordedValues) ||
        erasure.range.IsEmpty()) {
      return absl::DataLossError("a malformed record of a range deletion");
    }
    erasure.kind = static_cast<Erasure::Kind>(kind);
  }
  return erasures;
}

void PutErasure(engine::WriteBatch& batch, const Erasure& erasure) {
  batch.Put(engine::ColumnFamily::kMeta, kErasurePrefix + EncodeErasures({erasure}), "");
}

absl::StatusOr<Erasures> LoadErasures(const engine::KvEngine& engine, const KeyRange& range,
                                      uint64_t after, const engine::Snapshot* view) {
  engine::Cursor records(engine, engine::ColumnFamily::kMeta,
                         {view, {ErasuresEnd(after), ErasuresEnd(UINT64_MAX)}});
  engine::Budget unlimited;
  Erasures found;
  RETURN_IF_ERROR(engine::ForEach(records, unlimited, [&](const auto& record) -> absl::Status {
    ASSIGN_OR_RETURN(Erasures stored, DecodeErasures(record.key.substr(1)));
    for (Erasure& erasure : stored) {
      erasure.range = Intersection(std::move(erasure.range), range);
      if (!erasure.range.IsEmpty()) found.push_back(std::move(erasure));
    }
    return absl::OkStatus();
  }));
  return Joined(std::move(found));
}

absl::StatusOr<Erasures> ErasuresForSnapshot(const engine::KvEngine& engine, const KeyRange& range,
                                             const engine::Snapshot& view) {
  ASSIGN_OR_RETURN(Erasures all, LoadErasures(engine, range, 0, &view));
  size_t bytes = 0;
  for (size_t i = all.size(); i-- > 0;) {
    bytes += sizeof(Erasure) + all[i].range.start.size() + all[i].range.end.size();
    if (bytes <= kMaxSnapshotErasureBytes) continue;
    all[i] = {Erasure::Kind::kUnknown, all[i].timestamp, range};
    all.erase(all.begin(), all.begin() + static_cast<ptrdiff_t>(i));
    break;
  }
  return all;
}

absl::Status ForgetErasures(engine::WriteBatch& batch, const engine::KvEngine& engine,
                            uint64_t up_to) {
  engine::Cursor records(engine, engine::ColumnFamily::kMeta,
                         {nullptr, {std::string(1, kErasurePrefix), ErasuresEnd(up_to)}});
  engine::Budget unlimited;
  return engine::ForEach(records, unlimited, [&batch](const auto& record) {
    batch.Delete(engine::ColumnFamily::kMeta, record.key);
    return absl::OkStatus();
  });
}

}  // namespace flotilla::store
