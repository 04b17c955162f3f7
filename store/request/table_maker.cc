#include "store/request/table_maker.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "common/base/status_macros.h"
#include "common/env/process.h"
#include "store/format/command.h"
#include "store/format/value_format.h"
#include "store/operation/ingest.h"

namespace flotilla::store {
namespace {

using engine::ColumnFamily;
using TableRow = engine::SortedRows::value_type;

metrics::Counter& BulkBytes(metrics::Registry& registry, const std::string& form) {
  return registry.AddCounter(
      "flotilla_store_bulk_bytes_total",
      "Large writes of restores, imports and loads, by the form in which they were proposed",
      {{"form", form}});
}

absl::Status SortRows(std::vector<TableRow>& rows) {
  const auto is_ascending = [&rows] {
    return std::ranges::adjacent_find(rows, std::greater_equal<>(), &TableRow::first) == rows.end();
  };
  if (is_ascending()) return absl::OkStatus();
  std::ranges::sort(rows, {}, &TableRow::first);
  return is_ascending() ? absl::OkStatus() : absl::InvalidArgumentError("a key comes twice");
}

void NoteExpiry(std::string_view stored, IngestCommand& ingest) {
  const absl::StatusOr<StoredValue> value = ParseStoredValue(stored);
  if (!value.ok()) return;
  const bool is_first = ingest.expiring++ == 0 || value->expire_at_ms < ingest.first_expiry_ms;
  if (is_first) ingest.first_expiry_ms = value->expire_at_ms;
}

}  // namespace

TableMaker::TableMaker(const Parts& parts, uint64_t min_bytes)
    : parts_(parts),
      min_bytes_(min_bytes),
      as_tables_(BulkBytes(*parts.metrics, "tables")),
      as_writes_(BulkBytes(*parts.metrics, "writes")) {}

bool TableMaker::Wants(std::string_view command, bool is_bulk) const {
  return command.size() >= min_bytes_ && (is_bulk || min_bytes_ == 0) &&
         command.starts_with(static_cast<char>(CommandKind::kWrite));
}

std::string TableMaker::ConvertNow(std::string command) const {
  absl::StatusOr<std::string> ingestion = IngestionFor(command);
  (ingestion.ok() ? as_tables_ : as_writes_).Increment(static_cast<double>(command.size()));
  return ingestion.ok() ? *std::move(ingestion) : std::move(command);
}

void TableMaker::Convert(std::string command, env::Instant deadline,
                         absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) const {
  auto convert = [this, command = std::move(command),
                  done = std::move(done)](const absl::Status& status) mutable {
    if (!status.ok()) return std::move(done)(status);
    std::move(done)(ConvertNow(std::move(command)));
  };
  parts_.executor->Run(deadline, nullptr, std::move(convert));
}

absl::StatusOr<std::string> TableMaker::IngestionFor(std::string_view write) const {
  ASSIGN_OR_RETURN(const CommandHeader header, TakeCommandHeader(write));
  const KeyRange raw_keys = parts_.codec->RawPartOf({});
  IngestCommand ingest;
  std::array<std::vector<TableRow>, engine::kColumnFamilyCount> rows;
  while (!write.empty()) {
    ASSIGN_OR_RETURN(const WriteOperation put, TakeWriteOperation(write));
    // Locks are deleted soon, and a write with history has yet to get its records.
    if (put.kind != WriteKind::kPut || put.cf == ColumnFamily::kLock ||
        parts_.codec->HasHistoryBit(put.key)) {
      return absl::InvalidArgumentError("it is more than lasting puts");
    }
    if (put.cf == ColumnFamily::kDefault && Expires(put.value) && raw_keys.Contains(put.key)) {
      NoteExpiry(put.value, ingest);
    }
    rows[static_cast<size_t>(put.cf)].emplace_back(put.key, put.value);
    ++ingest.keys;
    ingest.bytes += put.key.size() + put.value.size();
    env::ShareCore(0);
  }
  std::array<std::string, engine::kColumnFamilyCount> tables;
  for (const ColumnFamily cf : engine::kDataColumnFamilies) {
    const auto i = static_cast<size_t>(cf);
    if (rows[i].empty()) continue;
    RETURN_IF_ERROR(SortRows(rows[i]));
    if (min_bytes_ > 0) RETURN_IF_ERROR(CheckEmpty(cf, rows[i]));
    ASSIGN_OR_RETURN(tables[i], parts_.engine->BuildTable(cf, rows[i]));
    ingest.tables.push_back({cf, tables[i]});
  }
  std::string ingestion = EncodeIngest(header.version, ingest);
  if (ingestion.size() > parts_.max_entry_bytes) {
    return absl::OutOfRangeError("the tables do not fit into an entry");
  }
  return ingestion;
}

// Keys may appear before the tables do, which then replace them as any later write would.
absl::Status TableMaker::CheckEmpty(ColumnFamily cf, engine::SortedRows rows) const {
  const auto present = parts_.engine->NewIterator(
      cf, {.bounds = {std::string(rows.front().first), std::string(rows.back().first) + '\0'},
           .fill_cache = false});
  present->SeekToFirst();
  return present->Valid() ? absl::AlreadyExistsError("the range has keys") : present->status();
}

}  // namespace flotilla::store
