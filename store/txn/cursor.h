// What a read at a version sees: of one key, and of ranges. Cursors follow common/engine/cursor.h.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_TXN_CURSOR_H_
#define FLOTILLA_STORE_TXN_CURSOR_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/engine/cursor.h"
#include "store/txn/gaps.h"
#include "store/txn/reader.h"

namespace flotilla::store::txn {

struct ReadRules {
  Timestamp version = 0;
  // False for the isolation level RC.
  bool checks_locks = true;
  // True for RCCheckTS: any lock and any later commit is a conflict.
  bool checks_newer = false;
  // Start timestamps of transactions that the reader knows to commit after `version` or never, and
  // to have committed before it.
  std::span<const Timestamp> resolved = {};
  std::span<const Timestamp> committed = {};
  bool need_commit_ts = false;
  bool key_only = false;
};

// A key that exists, or one that cannot be read. Its value may be moved away.
struct Row {
  bool IsBlocked() const { return lock != nullptr || newer != nullptr; }

  std::string_view key;  // In request form.
  std::string value;
  // 0 if the value is still in its lock.
  Timestamp commit_ts = 0;
  // What blocks the read.
  const Lock* lock = nullptr;
  const CommitRecord* newer = nullptr;
};

// False: the key does not exist. `row` points into `state`.
absl::StatusOr<bool> ReadRow(Reader& reader, const ReadRules& rules, const KeyState& state,
                             Row& row);

// The keys of a range with their newest records and locks. It reads a chunk of records first and
// then the locks among them: every commit leaves a tombstone in kLock, and an iterator without that
// bound would pass all of them up to the end of the range, however few keys the scan asks for.
class KeyCursor {
 public:
  KeyCursor(const engine::KvEngine& engine, engine::ReadOptions options, bool reverse,
            bool with_locks);

  // `expected` is the number of keys that the caller still needs; it sizes the next chunk.
  absl::StatusOr<KeyState*> Next(engine::Budget& budget, size_t expected);

 private:
  // A key and its record in chunk_bytes_.
  struct Entry {
    size_t offset = 0;
    size_t key_size = 0;
    size_t record_size = 0;
  };

  std::string_view KeyOf(const Entry& entry) const;
  absl::Status ReadChunk(engine::Budget& budget, size_t wanted);
  // Takes the next lock or the next record, or both if they are of one key.
  absl::Status LoadNext();

  const engine::KvEngine& engine_;
  // Its bounds are what no chunk has covered yet.
  engine::ReadOptions rest_;
  const bool reverse_;
  const bool with_locks_;
  engine::Cursor records_;
  std::vector<Entry> chunk_;
  std::string chunk_bytes_;
  size_t min_chunk_keys_ = 1;
  bool is_chunk_read_ = false;
  bool is_last_chunk_ = false;
  size_t next_entry_ = 0;
  std::optional<engine::Cursor> locks_;
  const engine::Cursor::Record* next_lock_ = nullptr;
  KeyState state_;
};

class Cursor {
 public:
  // Fewer deleted keys in a row are no gap: to jump over one costs about half of that.
  static constexpr uint64_t kMinGapKeys = 32;

  struct Options {
    // It must not be null, and must outlive the cursor like the gaps below.
    const engine::Snapshot* snapshot = nullptr;
    bool reverse = false;
    bool fill_cache = true;
    // The number of rows that the caller will probably take.
    size_t expected_rows = SIZE_MAX;
    // These hold in the snapshot, and are not read.
    std::span<const Gap> gaps = {};
    // If not null, it receives the gaps that the cursor finds.
    Gaps* found_gaps = nullptr;
  };
  // `ranges` are of engine keys, and ascend.
  Cursor(const engine::KvEngine& engine, std::vector<KeyRange> ranges, const ReadRules& rules,
         const Options& options);

  // The row lives until the next call.
  absl::StatusOr<Row*> Next(engine::Budget& budget);
  const ReadRules& rules() const { return rules_; }

 private:
  // False: all ranges have been read.
  bool OpenSegment();
  void CloseSegment();
  // The bounds of a key on the side from which the cursor comes, and on the other.
  std::string Before(const std::string& engine_key) const;
  std::string Behind(const std::string& engine_key) const;
  void AddToRun(const KeyState& deleted);
  void EndRun(std::string bound);

  const engine::KvEngine& engine_;
  const ReadRules rules_;
  const Options options_;
  Reader reader_;
  // What has not been opened; the next range is the last.
  std::vector<KeyRange> ranges_;
  Segment segment_;
  std::optional<KeyCursor> keys_;
  size_t rows_ = 0;
  std::string key_;
  Row row_;
  // The deleted keys that were passed last. The range runs in the cursor's direction, and its end
  // is the last of these keys.
  std::optional<Gap> run_;
};

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_STORE_TXN_CURSOR_H_
