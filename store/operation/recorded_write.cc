#include "store/operation/recorded_write.h"

#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/engine/cursor.h"
#include "store/format/command.h"
#include "store/format/raw_history.h"
#include "store/operation/erase.h"
#include "store/operation/write.h"

namespace flotilla::store {
namespace {

absl::Status RecordRange(const engine::KvEngine& engine, const KeyRange& range, uint64_t timestamp,
                         engine::WriteBatch& batch) {
  engine::Cursor rows(engine, engine::ColumnFamily::kDefault, {nullptr, range, false});
  engine::Budget unlimited;
  return engine::ForEach(rows, unlimited, [&](const engine::Cursor::Record& row) {
    batch.Put(engine::ColumnFamily::kWrite, RawChangeKey(row.key, timestamp),
              EncodeRawChange(kDeletedWithRange, row.value));
    return absl::OkStatus();
  });
}

}  // namespace

std::string EncodeRecordedWrite(std::string_view write, uint64_t timestamp) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kRecordedWrite, TakeCommandHeader(write).value().version});
  PutBigEndian64(out, timestamp);
  return out.append(write);
}

multiraft::CommandResult ApplyRecordedWrite(multiraft::ApplyContext& context,
                                            const engine::KvEngine& engine, std::string_view body,
                                            PublishedPeer& peer, SafePoints* safe_points) {
  uint64_t timestamp = 0;
  CHECK(GetBigEndian64(body, timestamp)) << "malformed write with history";
  context.WriteOut();
  const uint64_t index = context.at().index.value();
  std::string before;
  for (std::string_view rest = body; !rest.empty();) {
    const absl::StatusOr<WriteOperation> operation = TakeWriteOperation(rest);
    CHECK_OK(operation.status());
    if (operation->kind == WriteKind::kDeleteRange) {
      const KeyRange range{std::string(operation->key), std::string(operation->value)};
      CHECK_OK(RecordRange(engine, range, timestamp, context.batch()));
      Erase(context.batch(), engine, {{Erasure::Kind::kRecordedValues, timestamp, range}},
            safe_points);
      peer.recent.OnErase(index);
      continue;
    }
    before.clear();
    const absl::StatusOr<bool> found =
        engine.GetTo(engine::ColumnFamily::kDefault, operation->key, before);
    CHECK_OK(found.status());
    if (!*found && operation->kind == WriteKind::kDelete) continue;
    const std::string key = RawChangeKey(operation->key, timestamp);
    context.batch().Put(engine::ColumnFamily::kWrite, key,
                        EncodeRawChange(operation->value, before));
    peer.recent.OnWrite(key, index);
    peer.traffic.CountWritten(1, key.size() + operation->value.size() + before.size());
  }
  return ApplyWrite(context, body, peer);
}

}  // namespace flotilla::store
