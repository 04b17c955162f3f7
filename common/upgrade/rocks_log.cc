#include "common/upgrade/rocks_log.h"

#include <rocksdb/db.h>

#include <utility>

#include "absl/strings/str_format.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "common/engine/rocks_status.h"
#include "common/engine/rocks_verify.h"

namespace flotilla::upgrade {
namespace {

// Fills in `change`, and takes the head off `data`. False: the row does not have the format.
bool ParseBody(RowKind kind, std::string_view rest, std::string_view& data,
               raftlog::LogChange& change) {
  std::string_view numbers = data;
  uint64_t term = 0;
  uint64_t vote = 0;
  uint64_t index = 0;
  switch (kind) {
    case RowKind::kHardState:
      if (!GetVarint64(numbers, term) || !GetVarint64(numbers, vote)) return false;
      if (!GetVarint64(numbers, index)) return false;
      change.hard_state = raft::HardState{Term(term), PeerId(vote), Index(index)};
      return rest.empty() && numbers.empty();
    case RowKind::kTruncated:
      if (!GetVarint64(numbers, term) || !GetVarint64(numbers, index)) return false;
      // A group that has only records must vanish with them.
      if (index > 0) change.reset_to = raft::EntryId{Term(term), Index(index)};
      return rest.empty() && numbers.empty();
    case RowKind::kRecord:
      change.records.emplace_back(rest, data);
      return true;
    case RowKind::kEntry: {
      if (!GetBigEndian64(rest, index) || !GetVarint64(data, term) || data.empty()) return false;
      const auto type = static_cast<raft::EntryType>(data.front());
      data.remove_prefix(1);
      change.entries.push_back({Term(term), Index(index), type, Bytes(data)});
      return rest.empty() &&
             (type == raft::EntryType::kNormal || type == raft::EntryType::kConfChange);
    }
  }
  return false;
}

}  // namespace

absl::StatusOr<raftlog::LogChange> ParseRow(std::string_view key, std::string_view value) {
  raftlog::LogChange change;
  std::string_view rest = key;
  uint64_t region_id = 0;
  uint64_t checksum = 0;
  if (GetBigEndian64(rest, region_id) && !rest.empty() && GetBigEndian64(value, checksum)) {
    change.region_id = RegionId(region_id);
    std::string_view data = value;
    if (ParseBody(static_cast<RowKind>(rest.front()), rest.substr(1), data, change)) {
      const std::string_view head = value.substr(0, value.size() - data.size());
      if (checksum == Xxh3(data, Xxh3(std::string(key).append(head)))) return change;
    }
  }
  return absl::DataLossError(
      absl::StrFormat("raft log of region %d: a row does not match its checksum", region_id));
}

RocksLog::RocksLog(rocksdb::DB* db) : db_(db) {}

absl::StatusOr<RocksLog> RocksLog::Open(const std::string& path, rocksdb::Env* env) {
  RETURN_IF_ERROR(engine::VerifyRecordFiles(env, path));
  rocksdb::Options options;
  if (env != nullptr) options.env = env;
  // The last record of a crash may be half-written; damage anywhere else is an error, not the end
  // of the log.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  rocksdb::DB* db = nullptr;
  RETURN_IF_ERROR(engine::FromRocks("open the log engine in " + path,
                                    rocksdb::DB::OpenForReadOnly(options, path, &db)));
  return RocksLog(db);
}

absl::Status RocksLog::Read(absl::FunctionRef<absl::Status(raftlog::LogChange)> take) const {
  const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(rocksdb::ReadOptions()));
  RegionId region_id;
  Index truncated;
  Index last;
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    ASSIGN_OR_RETURN(raftlog::LogChange change,
                     ParseRow(engine::FromSlice(it->key()), engine::FromSlice(it->value())));
    if (std::exchange(region_id, change.region_id) != change.region_id) truncated = last = Index();
    if (change.reset_to) truncated = last = change.reset_to->index;
    if (!change.entries.empty()) {
      const Index index = change.entries.front().index;
      if (index <= truncated) continue;
      if (index != last + 1) {
        return absl::DataLossError(
            absl::StrFormat("raft log of region %d: entry %d follows entry %d", region_id.value(),
                            index.value(), last.value()));
      }
      last = index;
    }
    if (!change.empty()) RETURN_IF_ERROR(take(std::move(change)));
  }
  return engine::FromRocks("read the log engine in " + db_->GetName(), it->status());
}

uint64_t RocksLog::position() const { return db_->GetLatestSequenceNumber(); }

}  // namespace flotilla::upgrade
