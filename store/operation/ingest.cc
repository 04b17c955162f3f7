#include "store/operation/ingest.h"

#include "common/base/coding.h"
#include "store/format/command.h"

namespace flotilla::store {

std::string EncodeIngest(uint64_t version, const IngestCommand& command) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kIngest, version});
  for (const uint64_t number :
       {command.keys, command.bytes, command.expiring, command.first_expiry_ms}) {
    PutVarint64(out, number);
  }
  for (const engine::Table& table : command.tables) {
    PutVarint64(out, static_cast<uint64_t>(table.cf));
    PutLengthPrefixed(out, table.bytes);
  }
  return out;
}

absl::StatusOr<IngestCommand> DecodeIngest(std::string_view body) {
  IngestCommand command;
  bool is_valid = GetVarint64(body, command.keys) && GetVarint64(body, command.bytes) &&
                  GetVarint64(body, command.expiring) && GetVarint64(body, command.first_expiry_ms);
  for (uint64_t least = 0; is_valid && !body.empty();) {
    uint64_t cf = 0;
    std::string_view bytes;
    is_valid = GetVarint64(body, cf) && cf >= least &&
               cf < std::size(engine::kDataColumnFamilies) && GetLengthPrefixed(body, bytes);
    command.tables.push_back({static_cast<engine::ColumnFamily>(cf), bytes});
    least = cf + 1;
  }
  if (!is_valid) return absl::DataLossError("malformed ingestion");
  return command;
}

absl::Status IngestTables(engine::KvEngine& engine, const IngestCommand& command, uint64_t index,
                          PublishedPeer& peer) {
  peer.BeginApplying(index);
  peer.gaps.OnUnknownWrites(index);
  peer.recent.OnUnknownWrites(index);
  return engine.IngestTables(command.tables);
}

void CountIngested(const IngestCommand& command, PublishedPeer& peer) {
  if (command.expiring > 0)
    peer.expiry.OnWritten(static_cast<int64_t>(command.first_expiry_ms), command.expiring);
  peer.traffic.CountWritten(command.keys, command.bytes);
  peer.traffic.bytes_ingested += command.bytes;
  peer.traffic.keys_ingested += command.keys;
}

}  // namespace flotilla::store
