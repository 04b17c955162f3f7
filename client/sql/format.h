// How a SQLite database lies in transactional keys (docs/internals/sql_internals.md).
#ifndef FLOTILLA_CLIENT_SQL_FORMAT_H_
#define FLOTILLA_CLIENT_SQL_FORMAT_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/database_name.h"

namespace flotilla::sql {

// The file is cut into pages of this size, whatever page size SQLite uses in it.
inline constexpr size_t kPageBytes = 4096;
inline constexpr uint64_t kMaxPages = uint64_t{1} << 32;
// A commit is a checkpoint rather than make the log longer than this.
inline constexpr uint64_t kMaxLogRecords = 2048;
// It exists without being created.
inline constexpr char kDefaultDatabase[] = "default";

constexpr uint64_t PagesOf(uint64_t bytes) { return (bytes + kPageBytes - 1) / kPageBytes; }

// The keys of one database. Head, lock and log are neighbours, so most commits have one phase.
class Keys {
 public:
  explicit Keys(std::string_view name);

  const std::string& prefix() const { return prefix_; }
  std::string head() const { return prefix_ + kDatabaseHeadKey; }
  // It holds the generation that an import is writing.
  std::string import() const { return prefix_ + "import"; }
  std::string lock() const { return prefix_ + "lock"; }
  std::string pages() const { return prefix_ + "page/"; }
  // The newest comes first. After a split within the log, a commit then still has one region.
  std::string Record(uint64_t version) const;
  std::string PagesOf(uint64_t generation) const;
  std::string Page(uint64_t generation, uint64_t number) const;

 private:
  std::string prefix_;
};

// Every commit writes the head, which makes transactions serializable. All zero: there is none.
struct Head {
  // It counts the commits.
  uint64_t version = 0;
  // A random number that identifies the last commit.
  uint64_t id = 0;
  // A random number that changes when the database is created or replaced by an import.
  uint64_t generation = 0;
  uint64_t file_bytes = 0;
  // The commit that last wrote pages, and how many there were then. Later commits are in the log.
  uint64_t checkpoint_version = 0;
  uint64_t checkpoint_id = 0;
  uint64_t stored_pages = 0;

  bool exists() const { return generation != 0; }
  // The head after a checkpoint with this id, which leaves a file of `bytes`.
  Head AfterCheckpoint(uint64_t next_id, uint64_t bytes) const;
  bool operator==(const Head&) const = default;
};

std::string EncodeHead(const Head& head);
// DataLoss: these bytes are no head. FailedPrecondition: a later release wrote them.
absl::StatusOr<Head> DecodeHead(std::string_view bytes);

// What one commit changed. A checkpoint lists all pages that have changed since the previous
// checkpoint, without patches, and has that checkpoint as its parent.
struct Record {
  struct Change {
    uint64_t page = 0;
    std::string patch = {};

    bool operator==(const Change&) const = default;
  };

  uint64_t id = 0;
  uint64_t parent_id = 0;
  // In ascending order of pages.
  std::vector<Change> changes = {};

  bool operator==(const Record&) const = default;
};

std::string EncodeRecord(const Record& record);
// DataLoss: these bytes are no record, or a patch does not fit into a page.
absl::StatusOr<Record> DecodeRecord(std::string_view bytes);

// The byte ranges in which two pages differ. It is empty if they are equal.
std::string MakePatch(std::string_view before, std::string_view after);
// REQUIRES: `patch` comes from MakePatch or DecodeRecord, and `page` has kPageBytes.
void ApplyPatch(std::string_view patch, std::string& page);

}  // namespace flotilla::sql

#endif  // FLOTILLA_CLIENT_SQL_FORMAT_H_
