#include "store/operation/erase.h"

#include "common/base/check.h"
#include "store/format/command.h"
#include "store/region/region_storage.h"

namespace flotilla::store {

std::string EncodeErase(uint64_t version, const Erasures& erasures) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kErase, version});
  return out.append(EncodeErasures(erasures));
}

void Erase(engine::WriteBatch& batch, const engine::KvEngine& engine, const Erasures& erasures,
           const SafePoints* safe_points) {
  // A store that never has other garbage would keep all its erasures.
  if (safe_points != nullptr && safe_points->gc() != 0) {
    CHECK_OK(RaiseGcPoint(batch, engine, safe_points->gc()));
  }
  for (const Erasure& erasure : erasures) {
    if (erasure.kind == Erasure::Kind::kValues) {
      batch.DeleteRange(engine::ColumnFamily::kDefault, erasure.range);
    } else {
      DeleteData(batch, erasure.range);
    }
    PutErasure(batch, erasure);
  }
}

}  // namespace flotilla::store
