#include "tests/sim/sql_keys.h"

#include <cstdint>
#include <string_view>
#include <vector>

#include "client/sql/format.h"
#include "common/base/checksum.h"
#include "common/base/status_macros.h"

namespace flotilla::sim {
namespace {

using sql::kPageBytes;

sql::Keys SqlNames() { return sql::Keys("shop"); }

absl::StatusOr<std::string> SqlValueOf(const SqlKeys& keys, const std::string& key) {
  const auto found = keys.find(key);
  if (found == keys.end()) return absl::DataLossError("it lacks the key " + key);
  return found->second;
}

absl::StatusOr<sql::Head> SqlHeadOf(const SqlKeys& keys) {
  const auto found = keys.find(SqlNames().head());
  return found == keys.end() ? sql::Head() : sql::DecodeHead(found->second);
}

void EraseSqlKeys(SqlKeys& keys, const std::string& prefix) {
  std::erase_if(keys, [&](const auto& pair) { return pair.first.starts_with(prefix); });
}

// It also deletes the log.
void ReplaceSqlHead(SqlKeys& keys, const sql::Head& head, const sql::Head& next) {
  const sql::Keys names = SqlNames();
  for (uint64_t version = head.checkpoint_version; version <= head.version; ++version) {
    keys.erase(names.Record(version));
  }
  keys.erase(names.head());
  if (next.exists()) keys[names.head()] = sql::EncodeHead(next);
}

// Changes a few bytes of one page, and returns that change.
sql::Record::Change Scribble(std::string& file, env::Random& random) {
  const uint64_t number = random.Uniform(sql::PagesOf(file.size()));
  const std::string before = file.substr(number * kPageBytes, kPageBytes);
  const std::string text = std::to_string(random.Next());
  file.replace(number * kPageBytes + random.Uniform(kPageBytes - text.size()), text.size(), text);
  return {number,
          sql::MakePatch(before, std::string_view(file).substr(number * kPageBytes, kPageBytes))};
}

void StoreSqlPages(SqlKeys& keys, uint64_t generation, const std::string& file) {
  const sql::Keys names = SqlNames();
  EraseSqlKeys(keys, names.PagesOf(generation));
  for (uint64_t number = 0; number < sql::PagesOf(file.size()); ++number) {
    keys[names.Page(generation, number)] = file.substr(number * kPageBytes, kPageBytes);
  }
}

// The later commits of an import or a drop. Returns an empty name if none is due.
std::string ContinueSqlChange(SqlKeys& keys, const sql::Head& head) {
  const sql::Keys names = SqlNames();
  if (const auto import = keys.extract(names.import())) {
    std::string file;
    for (const auto& [key, page] : keys) {
      if (key.starts_with(import.mapped())) file += page;
    }
    sql::Head next = head.AfterCheckpoint(Xxh3(file), file.size());
    next.generation = next.id;
    ReplaceSqlHead(keys, head, next);
    return "sql import";
  }
  const auto is_unused = [&](const auto& pair) {
    return pair.first.starts_with(names.pages()) &&
           !pair.first.starts_with(names.PagesOf(head.generation));
  };
  return std::erase_if(keys, is_unused) > 0 ? "sql deletion of pages" : "";
}

}  // namespace

std::string SqlPrefix() { return SqlNames().prefix(); }

SqlKeys TakeSqlKeys(Pairs& pairs) {
  SqlKeys keys;
  std::erase_if(pairs, [&keys](const auto& pair) {
    return pair.first.starts_with(SqlPrefix()) && keys.insert(pair).second;
  });
  return keys;
}

absl::StatusOr<std::string> ReadSqlFile(const SqlKeys& keys) {
  const sql::Keys names = SqlNames();
  ASSIGN_OR_RETURN(const sql::Head head, SqlHeadOf(keys));
  std::vector<std::string> pages(head.stored_pages);
  for (uint64_t number = 0; number < pages.size(); ++number) {
    ASSIGN_OR_RETURN(pages[number], SqlValueOf(keys, names.Page(head.generation, number)));
  }
  for (uint64_t version = head.checkpoint_version + 1; version <= head.version; ++version) {
    ASSIGN_OR_RETURN(const std::string bytes, SqlValueOf(keys, names.Record(version)));
    ASSIGN_OR_RETURN(const sql::Record record, sql::DecodeRecord(bytes));
    for (const sql::Record::Change& change : record.changes) {
      if (change.page >= pages.size()) return absl::DataLossError("its log is of another file");
      sql::ApplyPatch(change.patch, pages[change.page]);
    }
  }
  if (keys.contains(names.Record(head.version + 1)))
    return absl::DataLossError("its log is ahead of its head");
  std::string file;
  for (const std::string& page : pages) file += page;
  if (head.exists() && Xxh3(file) != head.id)
    return absl::DataLossError("its pages are not those of its head");
  return file;
}

std::string ChangeSqlKeys(SqlKeys& keys, env::Random& random) {
  const sql::Keys names = SqlNames();
  sql::Head head = SqlHeadOf(keys).value();
  if (std::string name = ContinueSqlChange(keys, head); !name.empty()) return name;
  std::string file = ReadSqlFile(keys).value();
  if (head.exists() && random.Chance(0.5)) {
    const sql::Record::Change change = Scribble(file, random);
    const sql::Record record{Xxh3(file), head.id, {change}};
    head.id = record.id;
    keys[names.Record(++head.version)] = sql::EncodeRecord(record);
    keys[names.head()] = sql::EncodeHead(head);
    return "sql write";
  }
  if (head.exists() && random.Chance(0.3)) {
    ReplaceSqlHead(keys, head, {});
    return "sql drop";
  }
  file.resize((1 + random.Uniform(2)) * kPageBytes);
  Scribble(file, random);
  const sql::Head next = head.AfterCheckpoint(Xxh3(file), file.size());
  if (random.Chance(0.3)) {
    keys[names.import()] = names.PagesOf(next.id);
    StoreSqlPages(keys, next.id, file);
    return "sql upload";
  }
  ReplaceSqlHead(keys, head, next);
  StoreSqlPages(keys, next.generation, file);
  return head.exists() ? "sql checkpoint" : "sql creation";
}

}  // namespace flotilla::sim
