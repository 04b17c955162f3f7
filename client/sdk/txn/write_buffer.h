// A transaction's writes, locks and expected values by request key, with savepoints and a limit on
// its size. Not thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_WRITE_BUFFER_H_
#define FLOTILLA_CLIENT_SDK_TXN_WRITE_BUFFER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/sdk/txn/reads.h"
#include "common/base/key_range.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::client::txn {

class WriteBuffer {
 public:
  // What a key costs besides its bytes: its node, and its place in the lists of the commit.
  static constexpr uint64_t kEntryBytes = 200;

  // What savepoints restore.
  struct Write {
    std::optional<std::string> value{};  // Empty for a delete.
    uint64_t savepoint = 0;              // The latest savepoint at the time of the write.
    bool is_set = false;
    bool must_not_exist = false;  // The key must not have existed before the transaction.
  };
  struct Entry {
    // What reads return instead of the snapshot's value, or null if they return that.
    const std::optional<std::string>* visible() const {
      if (write.is_set) return &write.value;
      return has_locked_value ? &locked_value : nullptr;
    }

    Write write;
    std::optional<std::string> locked_value;
    // The timestamp of the key's pessimistic lock, or 0 if it is not known to have one.
    Timestamp for_update_ts = 0;
    bool has_locked_value = false;
    // The key is part of the commit even without a write. In pessimistic mode, its lock was
    // requested.
    bool wants_lock = false;
  };
  using Map = std::map<std::string, Entry, std::less<>>;
  // Stays valid once it has `wants_lock`, and otherwise until RollbackTo.
  using Item = Map::value_type;
  // A key without a value must not exist.
  using Expectations = std::map<std::string, std::optional<std::string>>;
  using Expectation = Expectations::value_type;

  explicit WriteBuffer(uint64_t max_bytes) : max_bytes_(max_bytes) {}

  // Without a `value` it deletes the key. All of these fail with ResourceExhausted at the limit.
  absl::Status Set(std::string key, std::optional<std::string> value, bool must_not_exist);
  absl::StatusOr<Item*> WantLock(std::string key);
  // Undoes WantLock.
  void ForgetLock(Item& item);
  absl::Status SetLockedValue(Item& item, std::optional<std::string> value);
  // Fails with InvalidArgument if another value is already expected of the key.
  absl::Status Expect(std::string key, std::optional<std::string> value);
  absl::StatusOr<Savepoint> SetSavepoint();
  // Fails with InvalidArgument if there is no such savepoint.
  absl::Status RollbackTo(Savepoint savepoint);

  // Returns Entry::visible of the key, or null if it has no entry.
  const std::optional<std::string>* Find(std::string_view key) const;
  void Visit(const KeyRange& range, bool reverse, OverlayVisitor visit) const;
  Map& items() { return items_; }
  const Expectations& expected() const { return expected_; }

 private:
  struct Undo {
    Map::iterator item;
    Write write;
  };
  struct Mark {
    uint64_t id;
    size_t undo_size;
  };

  absl::Status Charge(uint64_t bytes);
  absl::StatusOr<Map::iterator> FindOrAdd(std::string key);

  const uint64_t max_bytes_;
  uint64_t bytes_ = 0;
  Map items_;
  Expectations expected_;
  // The first overwritten state of each key after each savepoint.
  std::vector<Undo> undo_;
  std::vector<Mark> marks_;
  uint64_t last_savepoint_ = 0;
};

// Returns ResourceExhausted, with a message that names the option max_buffer_bytes.
absl::Status BufferIsFull(uint64_t bytes, uint64_t limit);

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_WRITE_BUFFER_H_
