// What requests for SQL share: views of a database, and connections.
#ifndef FLOTILLA_CLIENT_WEB_SQL_SHARED_H_
#define FLOTILLA_CLIENT_WEB_SQL_SHARED_H_

#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/sql/database.h"
#include "client/web/backend.h"
#include "client/web/sql/sandbox.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"

namespace flotilla::web::rqlite {

// A view with the clients that its snapshot needs.
struct HeldView {
  std::shared_ptr<const Keyspace> keyspace;
  sql::View view;
};

// Lets requests share one read of a database's head. Thread-safe.
class SharedView {
 public:
  // A snapshot holds garbage collection back once it is two seconds old.
  static constexpr env::Duration kMaxAge = std::chrono::seconds(1);

  // `clock` must outlive it.
  SharedView(const env::Clock* clock, client::ReadFrom read_from)
      : clock_(clock), read_from_(read_from) {}

  // A view that has all commits which were acknowledged before `since`. It blocks.
  absl::StatusOr<HeldView> Get(const std::shared_ptr<const Keyspace>& keyspace,
                               sql::Database& database, env::Instant since);
  void DropIfOld();

 private:
  const env::Clock* const clock_;
  const client::ReadFrom read_from_;
  Mutex mutex_;
  CondVar has_read_;
  bool is_reading_ ABSL_GUARDED_BY(mutex_) = false;
  // The result of the last read, and when that began. An error is shared too, or in an outage each
  // waiting request would take a timeout of its own.
  std::optional<absl::StatusOr<HeldView>> last_ ABSL_GUARDED_BY(mutex_);
  env::Instant began_ ABSL_GUARDED_BY(mutex_);
};

// Idle connections, which have their schemas parsed and some pages cached. Thread-safe.
class SandboxPool {
 public:
  explicit SandboxPool(bool enforces_foreign_keys)
      : enforces_foreign_keys_(enforces_foreign_keys) {}

  absl::StatusOr<std::unique_ptr<Sandbox>> Take(uint64_t lineage);
  // REQUIRES: all that it has seen is committed.
  void Return(std::unique_ptr<Sandbox> sandbox, uint64_t lineage);

 private:
  static constexpr size_t kMaxIdle = 32;

  const bool enforces_foreign_keys_;
  Mutex mutex_;
  // By the lineage of the views that they have seen; the last one is the most recent.
  std::deque<std::pair<uint64_t, std::unique_ptr<Sandbox>>> idle_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::web::rqlite

#endif  // FLOTILLA_CLIENT_WEB_SQL_SHARED_H_
