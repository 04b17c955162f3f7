// Writes a Raft log into RocksDB, in the format that common/upgrade/rocks_log.h describes.
#ifndef FLOTILLA_TESTS_COMMON_UPGRADE_OLD_LOG_H_
#define FLOTILLA_TESTS_COMMON_UPGRADE_OLD_LOG_H_

#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>

#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/upgrade/rocks_log.h"

namespace flotilla::upgrade {

// Keys and values.
using Rows = std::vector<std::pair<std::string, std::string>>;

inline Rows RowsOf(const raftlog::LogChange& change) {
  const auto varints = [](std::initializer_list<uint64_t> numbers) {
    std::string text;
    for (const uint64_t number : numbers) PutVarint64(text, number);
    return text;
  };
  Rows rows;
  const auto add = [&](RowKind kind, std::string_view rest, const std::string& head,
                       std::string_view data) {
    auto& [key, value] = rows.emplace_back();
    PutBigEndian64(key, change.region_id.value());
    key.append(1, static_cast<char>(kind)).append(rest);
    PutBigEndian64(value, Xxh3(data, Xxh3(key + head)));
    value.append(head).append(data);
  };
  if (const auto& state = change.hard_state) {
    add(RowKind::kHardState, "", "",
        varints({state->term.value(), state->vote.value(), state->commit.value()}));
  }
  if (const auto& start = change.truncate_to ? change.truncate_to : change.reset_to) {
    add(RowKind::kTruncated, "", "", varints({start->term.value(), start->index.value()}));
  }
  for (const auto& [name, value] : change.records) add(RowKind::kRecord, name, "", value);
  for (const raft::Entry& entry : change.entries) {
    std::string index;
    PutBigEndian64(index, entry.index.value());
    add(RowKind::kEntry, index, varints({entry.term.value(), static_cast<uint64_t>(entry.type)}),
        entry.data.view());
  }
  return rows;
}

// The batches stay in the write-ahead file, and those of earlier calls move to a table. Returns the
// log's position.
inline uint64_t WriteOldLog(const std::string& path,
                            const std::vector<raftlog::LogBatch>& batches) {
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;
  rocksdb::Options options;
  options.create_if_missing = true;
  options.allow_fallocate = false;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  rocksdb::DB* opened = nullptr;
  CHECK(rocksdb::DB::Open(options, path, &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  for (const raftlog::LogBatch& batch : batches) {
    rocksdb::WriteBatch rows;
    for (const raftlog::LogChange& change : batch.changes) {
      for (const auto& [key, value] : RowsOf(change)) CHECK(rows.Put(key, value).ok());
    }
    CHECK(db->Write({}, &rows).ok());
  }
  return db->GetLatestSequenceNumber();
}

}  // namespace flotilla::upgrade

#endif  // FLOTILLA_TESTS_COMMON_UPGRADE_OLD_LOG_H_
