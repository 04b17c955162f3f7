#include "store/operation/erase.h"

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "store/format/command.h"
#include "store/region/region_storage.h"

namespace flotilla::store {

std::string EncodeErase(uint64_t version, const Erasures& erasures) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kErase, version});
  return out.append(EncodeErasures(erasures));
}

std::string EncodeRecordLoss(const KeyRange& range, uint64_t timestamp) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kRecordLoss, 0});
  return out.append(EncodeErasures({{Erasure::Kind::kUnknown, timestamp, range}}));
}

void Erase(engine::WriteBatch& batch, const engine::KvEngine& engine, const Erasures& erasures,
           SafePoints* safe_points) {
  // A store that never has other garbage would keep all its erasures.
  if (safe_points != nullptr && safe_points->gc() != 0) {
    CHECK_OK(RaiseGcPoint(batch, engine, safe_points->gc_point()));
  }
  for (const Erasure& erasure : erasures) {
    if (erasure.keeps_history()) {
      batch.DeleteRange(engine::ColumnFamily::kDefault, erasure.range);
    } else {
      if (safe_points != nullptr) safe_points->RaiseErased(erasure.range, erasure.timestamp);
      if (erasure.kind != Erasure::Kind::kUnknown) DeleteData(batch, erasure.range);
    }
    PutErasure(batch, erasure);
  }
}

absl::Status LoadSafePoints(const engine::KvEngine& engine, const KeyRange& range,
                            SafePoints* safe_points) {
  if (safe_points == nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(const GcPoint gc_point, LoadGcPoint(engine));
  safe_points->RaiseGc(gc_point);
  ASSIGN_OR_RETURN(const Erasures erasures, LoadErasures(engine, range, gc_point.Lowest()));
  for (const Erasure& erasure : erasures) {
    if (erasure.keeps_history()) continue;
    safe_points->RaiseErased(erasure.range, erasure.timestamp);
  }
  return absl::OkStatus();
}

}  // namespace flotilla::store
