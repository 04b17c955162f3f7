// Collects changes of one key set for a mirror's target, and writes them in one transaction,
// however many they are. They wait in a temporary file. Raw keys are written region by region,
// but those of one key group together.
//
// It is used by one coroutine. Each call may be repeated after a failure.
#ifndef FLOTILLA_CLIENT_BACKUP_CHANGE_WRITER_H_
#define FLOTILLA_CLIENT_BACKUP_CHANGE_WRITER_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/backup/changed_keys.h"
#include "client/backup/cluster_keys.h"

namespace flotilla::backup {

class ChangeWriter {
 public:
  // `runtime` must outlive it. It holds `page_bytes` of a transaction in memory, or one row
  // or key group. `arc_bytes` come before the user's part of each key.
  ChangeWriter(Runtime* runtime, ClusterKeys keys, std::unique_ptr<ChangedKeys> changes,
               size_t page_bytes, size_t arc_bytes)
      : runtime_(*runtime),
        keys_(std::move(keys)),
        changes_(std::move(changes)),
        page_bytes_(page_bytes),
        arc_bytes_(arc_bytes) {}

  // It keeps the put or the deletion in memory until one of the other calls.
  void Add(feed::v1::Event event);
  // About the memory that all changes since the last Flush would take.
  size_t bytes() const { return bytes_; }
  // Moves the changes out of memory.
  StatusTask Spill();
  // Adds a deletion for each key that the target has in the event's range. To erase the range at
  // once would be faster, but a promotion might then come before the rows that replace it.
  StatusTask DeleteRange(const feed::v1::Event& event);
  // Batches are faster than key groups, and suffice while the keys are fenced against reads.
  StatusTask Flush(bool keeps_groups);
  // Deletes the keys at once, with their old versions, and not in a transaction.
  StatusTask Erase(const KeyRange& range) const;

 private:
  struct Page {
    // Encoded.
    std::string rows;
    // Where the next page begins, if there is one.
    std::optional<std::string> next;
  };
  using OnPage = std::function<StatusTask(const std::vector<Row>&)>;

  TaskOr<Page> ReadPage(const std::string& start);
  StatusTask ForEachPage(std::optional<std::string> start, const OnPage& on_page);
  StatusTask Commit();
  std::string_view GroupOfRow(const Row& row) const;
  StatusTask WriteGroups(const std::vector<Row>& rows) const;
  StatusTask WriteRaw(const std::vector<Row>& rows) const;

  Runtime& runtime_;
  const ClusterKeys keys_;
  const std::unique_ptr<ChangedKeys> changes_;
  const size_t page_bytes_;
  const size_t arc_bytes_;
  std::vector<feed::v1::Event> added_;
  size_t bytes_ = 0;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CHANGE_WRITER_H_
