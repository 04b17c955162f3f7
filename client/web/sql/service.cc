#include "client/web/sql/service.h"

#include <fmt/format.h>

#include <utility>

#include "absl/cleanup/cleanup.h"
#include "common/base/abridged.h"
#include "common/base/status_macros.h"

namespace flotilla::web::rqlite {
namespace {

// These limits are those of a team alone (FairShares).
constexpr int kReaders = 8;
constexpr int kMaxDrafts = 4;
// For all readers, and for the writer of each database.
constexpr size_t kMaxWaitingJobs = 2048;
constexpr size_t kMaxOpenDatabases = 64;

// A group takes no further request after this time, or with so many changes or results.
constexpr env::Duration kMaxGroupTime = std::chrono::milliseconds(10);
constexpr uint64_t kMaxGroupBytes = 8 * kMiB;

// After a conflict the writer takes the lock for so many groups, in which it hardly conflicts.
constexpr int kLockingGroups = 100;
constexpr int kMaxConflicts = 5;

absl::Status TooManyJobs() {
  return absl::UnavailableError(fmt::format(
      "{} requests for SQL are waiting, which is the limit: try again later", kMaxWaitingJobs));
}

}  // namespace

void Answer(Call& call, http::Response response) {
  response.headers.emplace_back("X-RQLITE-VERSION", kApiVersion);
  if (!response.body.ends_with('\n')) response.body += '\n';
  call.RespondText(std::move(response));
}

void Refuse(Call& call, const absl::Status& status) {
  if (call.has_responded()) return call.Abort();
  const ApiError error = ToApiError(status);
  // After any status but 200, clients send the request again to the next node.
  if (client::IsUndetermined(status)) {
    return Answer(call, {.body = FailureOf("undetermined: " + error.message)});
  }
  const bool is_passing = sql::IsBusy(status) || sql::ResultCodeOf(status) == SQLITE_NOMEM;
  Answer(call,
         {is_passing ? 503 : error.status, Abridged(error.message), "text/plain; charset=utf-8"});
}

struct Service::Entry {
  Entry(const std::string& name, sql::PageCache* cache, const env::Clock* clock)
      : database(std::make_shared<sql::Database>(name, cache)),
        newest(clock, client::ReadFrom::kLeader),
        recent(clock, client::ReadFrom::kFollower) {}

  const std::shared_ptr<sql::Database> database;
  SharedView newest;
  SharedView recent;
  // The service's mutex guards these.
  uint64_t last_use = 0;
  std::string team;
  std::deque<Job> writes;
  bool has_writer = false;
  // Only the writer uses it.
  int locking_groups = 0;
};

struct Service::Group {
  std::vector<Job> jobs;
  std::vector<Results> results;
};

struct Service::Metrics {
  Metrics(metrics::Registry* registry, const sql::PageCache* cache)
      : groups(registry->AddCounter("flotilla_web_sql_groups_total",
                                    "Groups of SQL write requests that were committed together")),
        writes(registry->AddCounter("flotilla_web_sql_writes_total",
                                    "SQL write requests in committed groups")),
        conflicts(registry->AddCounter("flotilla_web_sql_conflicts_total",
                                       "Groups of SQL write requests that met another writer")),
        waiting(
            registry->AddGauge("flotilla_web_sql_waiting_writes",
                               "SQL write requests that wait for the writer of their database")),
        source(registry, [cache](metrics::Samples& samples) {
          const sql::PageCache::Figures figures = cache->figures();
          samples.AddGauge("flotilla_web_sql_cache_bytes", "Cached pages of SQL databases",
                           static_cast<double>(figures.bytes));
          samples.AddCounter("flotilla_web_sql_cache_hits_total",
                             "Lookups that found a page of a SQL database in the cache",
                             static_cast<double>(figures.hits));
          samples.AddCounter("flotilla_web_sql_cache_misses_total",
                             "Lookups that did not find a page of a SQL database in the cache",
                             static_cast<double>(figures.misses));
          samples.AddGauge("flotilla_web_sql_heap_bytes", "Memory that SQLite has allocated",
                           static_cast<double>(sqlite3_memory_used()));
        }) {}

  metrics::Counter& groups;
  metrics::Counter& writes;
  metrics::Counter& conflicts;
  metrics::Gauge& waiting;
  metrics::Source source;
};

Service::Service(const Services& services, const SqlOptions& options)
    : clock_(services.clock),
      max_result_bytes_(options.max_result_bytes),
      metrics_(std::make_unique<Metrics>(services.metrics, &cache_)),
      scripts_(std::make_shared<MemoryBudget>(
          options.max_loaded_script_bytes, "scripts",
          &services.metrics->AddGauge("flotilla_web_sql_script_bytes",
                                      "SQL scripts that wait or run"))),
      sandboxes_(options.enforces_foreign_keys),
      drafts_(kMaxDrafts),
      readers_(kReaders, kMaxWaitingJobs, http::Workers::Sharing::kByTeam),
      writers_(kMaxOpenDatabases + kMaxOpenDatabases / 3, kMaxOpenDatabases),
      scheduler_(clock_) {
  scheduler_.Add(this);
  scheduler_.Start();
}

Service::~Service() { Stop(); }

void Service::Stop() {
  is_stopping_ = true;
  readers_.Stop();
  writers_.Stop();
  scheduler_.Stop();
  decltype(entries_) dropped;
  MutexLock lock(mutex_);
  dropped.swap(entries_);
}

bool Service::RunOnce() {
  MutexLock lock(mutex_);
  for (const auto& [name, entry] : entries_) {
    entry->newest.DropIfOld();
    entry->recent.DropIfOld();
  }
  return false;
}

std::optional<env::Instant> Service::next_deadline() const {
  return clock_->Now() + SharedView::kMaxAge / 2;
}

absl::StatusOr<Service::EntryPtr> Service::EntryOf(const Call& call, const std::string& name) {
  RETURN_IF_ERROR(call.keyspace().transactions.status());
  RETURN_IF_ERROR(CheckDatabaseName(name));
  const std::array key{call.keyspace().name, call.keyspace().user_token, name};
  const std::string team = call.team();
  MutexLock lock(mutex_);
  if (!entries_.contains(key) && entries_.size() >= kMaxOpenDatabases) {
    auto oldest = entries_.end();
    size_t own = 0;
    for (auto at = entries_.begin(); at != entries_.end(); ++at) {
      if (at->second->team == team) ++own;
      if (at->second.use_count() > 1) continue;
      if (oldest == entries_.end() || at->second->last_use < oldest->second->last_use) oldest = at;
    }
    if (oldest != entries_.end()) {
      entries_.erase(oldest);
    } else if (!FairShares::Allows(kMaxOpenDatabases, own, entries_.size())) {
      return absl::UnavailableError(fmt::format(
          "requests for {} other databases are running, which is the limit: try again later",
          entries_.size()));
    }
  }
  EntryPtr& entry = entries_[key];
  if (entry == nullptr) entry = std::make_shared<Entry>(name, &cache_, clock_);
  entry->last_use = ++uses_;
  entry->team = team;
  return entry;
}

absl::StatusOr<std::shared_ptr<sql::Database>> Service::Find(const Call& call,
                                                             const std::string& name) {
  ASSIGN_OR_RETURN(const EntryPtr entry, EntryOf(call, name));
  return entry->database;
}

void Service::Offload(const CallPtr& call, std::function<void()> task) {
  if (!readers_.Add(std::move(task), call->team())) Refuse(*call, TooManyJobs());
}

void Service::Submit(Job job) {
  const CallPtr call = job.call;
  absl::StatusOr<EntryPtr> entry = EntryOf(*call, job.database);
  if (!entry.ok()) return Refuse(*call, entry.status());
  job.arrival = clock_->Now();
  if (job.on_write == OnWrite::kRun) return AddWrite(*entry, std::move(job));
  Offload(call, [this, call, entry = *std::move(entry), job = std::move(job)]() mutable {
    if (const absl::Status status = Read(entry, job); !status.ok()) Refuse(*call, status);
  });
}

absl::StatusOr<Results> Service::RunJob(const Job& job, Sandbox& sandbox, sql::Draft& draft) {
  // Cancelling a write would give up its whole group.
  const auto is_cancelled = [this, &job] {
    return is_stopping_ || (job.on_write != OnWrite::kRun && job.call->HasClientLeft());
  };
  return Run(job.request, sandbox, draft, {job.on_write, clock_, max_result_bytes_, is_cancelled});
}

void Service::Respond(const Job& job, const Results& results, const sql::Head& head) {
  const Options& options = job.request.options;
  // A queued request has no results in rqlite, but an error must not vanish.
  const bool is_silent = options.queue && !results.has_error;
  Answer(*job.call, {.body = ResponseOf(options, is_silent ? std::string_view() : results.json,
                                        head.version, clock_->Now() - job.arrival)});
}

absl::Status Service::Read(const EntryPtr& entry, Job& job) {
  const Options& options = job.request.options;
  const env::Duration staleness =
      options.allows_stale
          ? std::min(options.freshness.value_or(SharedView::kMaxAge), SharedView::kMaxAge)
          : env::Duration();
  SharedView& shared = options.allows_stale ? entry->recent : entry->newest;
  ASSIGN_OR_RETURN(HeldView held, shared.Get(job.call->shared_keyspace(), *entry->database,
                                             job.arrival - staleness));
  const sql::Head head = held.view.head();
  sql::Draft draft(std::move(held.view));
  ASSIGN_OR_RETURN(std::unique_ptr<Sandbox> sandbox, sandboxes_.Take(draft.view().history()));
  ASSIGN_OR_RETURN(const Results results, RunJob(job, *sandbox, draft));
  sandboxes_.Return(std::move(sandbox), draft.view().history());
  if (results.needs_writer) {
    job.on_write = OnWrite::kRun;
    AddWrite(entry, std::move(job));
  } else {
    Respond(job, results, head);
  }
  return absl::OkStatus();
}

void Service::AddWrite(const EntryPtr& entry, Job job) {
  {
    MutexLock lock(mutex_);
    if (entry->writes.size() < kMaxWaitingJobs) {
      entry->writes.push_back(std::move(job));
      metrics_->waiting.Increment();
      if (!entry->has_writer) ScheduleWriter(entry);
      return;
    }
  }
  Refuse(*job.call, TooManyJobs());
}

// The pool has a thread for each open database, so one that waits for its lock delays no other.
void Service::ScheduleWriter(const EntryPtr& entry) {
  entry->has_writer = !entry->writes.empty() && writers_.Add([this, entry] { WriteGroup(entry); });
}

std::optional<Job> Service::TakeWrite(Entry& entry) {
  MutexLock lock(mutex_);
  if (entry.writes.empty()) return std::nullopt;
  Job job = std::move(entry.writes.front());
  entry.writes.pop_front();
  metrics_->waiting.Decrement();
  return job;
}

void Service::WriteGroup(const EntryPtr& entry) {
  Group group;
  if (std::optional<Job> first = TakeWrite(*entry)) group.jobs.push_back(*std::move(first));
  const std::shared_ptr<const Keyspace> keyspace = group.jobs.at(0).call->shared_keyspace();
  const bool locks = entry->locking_groups > 0;
  if (locks) --entry->locking_groups;
  auto writer = sql::Writer::Begin(**keyspace->transactions, entry->database,
                                   locks ? std::optional(sql::Writer::kLockWait) : std::nullopt);
  const absl::StatusOr<sql::Head> head =
      writer.ok() ? RunAndCommit(*entry, **writer, group) : writer.status();
  const bool is_conflict = writer.ok() && sql::IsBusy(head.status());
  if (head.ok()) {
    metrics_->groups.Increment();
    metrics_->writes.Increment(static_cast<double>(group.jobs.size()));
  } else if (is_conflict) {
    metrics_->conflicts.Increment();
    entry->locking_groups = kLockingGroups;
  } else if (sql::IsBusy(head.status()) ||
             (group.results.empty() && ToApiError(head.status()).status == 503)) {
    // The cluster or the lock is unavailable, which the waiting requests need not find out again.
    for (size_t i = 0; i < kMaxWaitingJobs; ++i) {
      std::optional<Job> waiting = TakeWrite(*entry);
      if (!waiting.has_value()) break;
      group.jobs.push_back(*std::move(waiting));
    }
  }
  std::vector<Job> again;
  for (size_t i = 0; i < group.jobs.size(); ++i) {
    Job& job = group.jobs[i];
    if (head.ok()) {
      Respond(job, group.results[i], *head);
    } else if (is_conflict && ++job.conflicts < kMaxConflicts) {
      again.push_back(std::move(job));
    } else {
      Refuse(*job.call, head.status());
    }
  }
  // The responses need not wait for the release of the lock.
  if (writer.ok()) writer->reset();
  MutexLock lock(mutex_);
  metrics_->waiting.Increment(static_cast<double>(again.size()));
  entry->writes.insert(entry->writes.begin(), std::make_move_iterator(again.begin()),
                       std::make_move_iterator(again.end()));
  ScheduleWriter(entry);
}

absl::StatusOr<sql::Head> Service::RunAndCommit(Entry& entry, sql::Writer& writer, Group& group) {
  std::unique_ptr<FairShares::Slot> slot;
  {
    MutexLock lock(mutex_);
    while ((slot = drafts_.Take(entry.team)) == nullptr) has_fewer_drafts_.Wait(mutex_);
  }
  const absl::Cleanup leave = [this, &slot] {
    MutexLock lock(mutex_);
    slot.reset();
    has_fewer_drafts_.NotifyAll();
  };
  ASSIGN_OR_RETURN(sql::View view, writer.Read());
  RETURN_IF_ERROR(view.CheckExists());
  // The requests before one do not count for its limit.
  sql::Draft draft(std::move(view), sql::Draft::kMaxChangedBytes + kMaxGroupBytes);
  const env::Instant deadline = clock_->Now() + kMaxGroupTime;
  std::unique_ptr<Sandbox> sandbox;
  for (uint64_t result_bytes = 0;;) {
    if (sandbox == nullptr || sandbox->is_altered()) {
      ASSIGN_OR_RETURN(sandbox, sandboxes_.Take(draft.view().history()));
    }
    ASSIGN_OR_RETURN(Results results, RunJob(group.jobs.back(), *sandbox, draft));
    result_bytes += results.json.size();
    group.results.push_back(std::move(results));
    if (clock_->Now() >= deadline || draft.changed_bytes() + result_bytes >= kMaxGroupBytes) break;
    std::optional<Job> next = TakeWrite(entry);
    if (!next.has_value()) break;
    group.jobs.push_back(*std::move(next));
  }
  ASSIGN_OR_RETURN(const sql::Head head, writer.Commit(draft));
  sandboxes_.Return(std::move(sandbox), draft.view().history());
  return head;
}

}  // namespace flotilla::web::rqlite
