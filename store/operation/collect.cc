#include "store/operation/collect.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "store/format/command.h"
#include "store/region/region_storage.h"

namespace flotilla::store {

std::string EncodeCollect(uint64_t version, const GcPoint& safe_point, const txn::Writes& writes) {
  WriteCommand write(version, /*expected_bytes=*/0);
  for (const txn::Writes::Operation& operation : writes.operations) {
    if (operation.value.has_value()) {
      write.Put(operation.cf, operation.key, *operation.value);
    } else {
      write.Delete(operation.cf, operation.key);
    }
  }
  const std::string as_write = std::move(write).Take();
  std::string_view operations = as_write;
  CHECK_OK(TakeCommandHeader(operations).status());
  std::string out;
  PutCommandHeader(out, {CommandKind::kCollect, version});
  PutGcPoint(out, safe_point);
  out.append(operations);
  return out;
}

absl::StatusOr<Collect> DecodeCollect(std::string_view body) {
  Collect command;
  if (!GetGcPoint(body, command.safe_point)) {
    return absl::DataLossError("a command to collect garbage without a safe point");
  }
  command.operations = body;
  while (!body.empty()) {
    ASSIGN_OR_RETURN(const WriteOperation operation, TakeWriteOperation(body));
    if (operation.kind == WriteKind::kDeleteRange || operation.cf == engine::ColumnFamily::kMeta) {
      return absl::DataLossError("a command to collect garbage that changes more than records");
    }
  }
  return command;
}

void ApplyCollect(engine::WriteBatch& batch, const engine::KvEngine& engine, const Collect& command,
                  SafePoints* safe_points) {
  if (safe_points != nullptr) safe_points->RaiseGc(command.safe_point);
  CHECK_OK(RaiseGcPoint(batch, engine, command.safe_point));
  for (std::string_view rest = command.operations; !rest.empty();) {
    const auto operation = TakeWriteOperation(rest);
    CHECK_OK(operation.status());
    if (operation->kind == WriteKind::kPut) {
      batch.Put(operation->cf, operation->key, operation->value);
    } else {
      batch.Delete(operation->cf, operation->key);
    }
  }
}

}  // namespace flotilla::store
