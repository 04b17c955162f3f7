// The last change of each key of a log or a mirror, in a temporary file that no crash leaves
// behind.
//
// Thread-safe. All calls block.
#ifndef FLOTILLA_CLIENT_BACKUP_CHANGED_KEYS_H_
#define FLOTILLA_CLIENT_BACKUP_CHANGED_KEYS_H_

#include <functional>
#include <memory>

#include "common/backup/rows.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "common/sqlite/statement.h"
#include "flotilla/feed.pb.h"

namespace flotilla::backup {

class ChangedKeys {
 public:
  static absl::StatusOr<std::unique_ptr<ChangedKeys>> Open();

  // `set` is any number for a set of keys. Events may come in any order, and more than once.
  absl::Status Add(int set, const feed::v1::Event& put_or_delete);
  // Drops the changes of `range` before the timestamp.
  absl::Status Drop(int set, const KeyRange& range, uint64_t timestamp);
  // In key order. A row lives until `visit` returns, which ends the walk with false.
  absl::Status Visit(int set, const KeyRange& range, const std::function<bool(const Row&)>& visit);

 private:
  ChangedKeys() = default;

  absl::StatusOr<sql::Statement> Prepare(const std::string& text) const;
  // `text` ends with a WHERE, to which the conditions for the range are added.
  absl::StatusOr<sql::Statement> PrepareFor(int set, const KeyRange& range, const std::string& text,
                                            const std::string& tail) const;
  absl::Status Check(int code) const;

  Mutex mutex_;
  sql::Handle db_;
  sql::Statement insert_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CHANGED_KEYS_H_
