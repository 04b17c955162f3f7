// Runs the requests of rqlite's API on threads of its own, because SQLite blocks.
//
// Readers run side by side. Each database has one writer at a time, which runs the waiting requests
// one after the other on a draft, commits once for all of them, and then responds. Each request has
// its own SQLite transactions, so its rollbacks do not concern the others. After a conflict the
// group runs again; nothing has been answered, so random() and the time are harmless.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_WEB_SQL_SERVICE_H_
#define FLOTILLA_CLIENT_WEB_SQL_SERVICE_H_

#include <array>
#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/sql/writer.h"
#include "client/web/call.h"
#include "client/web/sql/routes.h"
#include "client/web/sql/runner.h"
#include "client/web/sql/shared.h"
#include "common/base/fair_shares.h"
#include "common/env/thread_scheduler.h"
#include "common/http/workers.h"

namespace flotilla::web::rqlite {

// The release of rqlite whose API this follows. Clients choose features by it.
inline constexpr char kApiVersion[] = "v10.6.0";

struct Job {
  CallPtr call;
  std::string database;
  Request request = {};
  OnWrite on_write = OnWrite::kRefuse;
  // The memory of its scripts.
  std::shared_ptr<MemoryBudget::Share> share = nullptr;
  env::Instant arrival = {};
  int conflicts = 0;
};

// Responds to a request that has failed as a whole.
void Refuse(Call& call, const absl::Status& status);
// `response` gets the header by which clients recognize the API.
void Answer(Call& call, http::Response response);

class Service final : private env::Stage {
 public:
  Service(const Services& services, const SqlOptions& options);
  ~Service() override;

  // Does not block. The job's call gets the response.
  void Submit(Job job);
  // Runs `task` on a reader's thread, or refuses `call`.
  void Offload(const CallPtr& call, std::function<void()> task);
  // For transfers, which read and write on their own threads.
  absl::StatusOr<std::shared_ptr<sql::Database>> Find(const Call& call, const std::string& name);
  // For the scripts of all jobs, which may wait long, also after their clients have left.
  MemoryBudget& scripts() { return *scripts_; }
  // Interrupts running statements, and drops waiting jobs. Idempotent.
  void Stop();

 private:
  struct Entry;
  struct Group;
  struct Metrics;
  using EntryPtr = std::shared_ptr<Entry>;

  // The stage only closes old snapshots.
  std::string_view name() const override { return "web-sql"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override;

  absl::StatusOr<EntryPtr> EntryOf(const Call& call, const std::string& name);
  absl::StatusOr<Results> RunJob(const Job& job, Sandbox& sandbox, sql::Draft& draft);
  void Respond(const Job& job, const Results& results, const sql::Head& head);
  absl::Status Read(const EntryPtr& entry, Job& job);
  void AddWrite(const EntryPtr& entry, Job job);
  void ScheduleWriter(const EntryPtr& entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void WriteGroup(const EntryPtr& entry);
  absl::StatusOr<sql::Head> RunAndCommit(Entry& entry, sql::Writer& writer, Group& group);
  std::optional<Job> TakeWrite(Entry& entry);

  const env::Clock* const clock_;
  const size_t max_result_bytes_;
  sql::PageCache cache_;
  const std::unique_ptr<Metrics> metrics_;
  const std::shared_ptr<MemoryBudget> scripts_;
  SandboxPool sandboxes_;
  std::atomic<bool> is_stopping_{false};
  Mutex mutex_;
  // By keyspace, user and name. Users share no pages and no commits, because stores check them.
  std::map<std::array<std::string, 3>, EntryPtr> entries_ ABSL_GUARDED_BY(mutex_);
  uint64_t uses_ ABSL_GUARDED_BY(mutex_) = 0;
  // The writers that have a draft. Those that wait for the lock of their database do not count.
  FairShares drafts_;
  CondVar has_fewer_drafts_;
  http::Workers readers_;
  http::Workers writers_;
  env::ThreadScheduler scheduler_;
};

}  // namespace flotilla::web::rqlite

#endif  // FLOTILLA_CLIENT_WEB_SQL_SERVICE_H_
