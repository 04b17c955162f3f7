#include "tests/client/sql/sql_world.h"

#include <algorithm>
#include <chrono>

#include "flotilla/client/prefix_range.h"

namespace flotilla::sql::testing {

std::string Query(Connection& connection, const std::string& sql) {
  std::string text;
  const absl::Status status = connection.Execute(sql, [&text](sqlite3_stmt* row) {
    if (!text.empty()) text += ';';
    for (int column = 0; column < sqlite3_column_count(row); ++column) {
      text.append(column == 0 ? "" : "|").append(ColumnBytes(row, column));
    }
    return absl::OkStatus();
  });
  return status.ok() ? text : "error: " + std::string(status.message());
}

std::unique_ptr<Connection> Process::Connect(DatabaseFile::Options options) const {
  options.client = client;
  options.database = database;
  return Connection::Open(std::move(options)).value();
}

// Timeouts concern only calls in flight, which this thread serves. So a slow test thread causes
// none, although time passes while the world is idle.
SqlWorld::SqlWorld()
    : thread_([this, stopped = stop_.get_future()] {
        constexpr std::chrono::milliseconds kStep(1);
        for (;;) {
          if (world_.executor.RunOnce()) continue;
          const auto next = world_.executor.next_deadline();
          const bool is_due = next && *next - world_.clock.Now() <= kStep;
          if (!is_due &&
              stopped.wait_for(std::chrono::microseconds(20)) == std::future_status::ready) {
            return;
          }
          if (is_due || !is_patient_) world_.clock.Advance(kStep);
        }
      }) {}

SqlWorld::~SqlWorld() {
  stop_.set_value();
  thread_.join();
}

void SqlWorld::Do(const std::function<void(TxnWorld&)>& action) {
  std::promise<void> done;
  std::future<void> is_done = done.get_future();
  world_.executor.Post([&, done = std::move(done)]() mutable {
    action(world_);
    done.set_value();
  });
  is_done.wait();
}

Process& SqlWorld::AddProcess(const std::string& database, uint64_t cache_bytes) {
  client::ClientOptions options;
  options.timeout = std::chrono::seconds(1);
  client::TxnClient* client = nullptr;
  Do([&](TxnWorld& world) { client = &world.AddClient(options); });
  return *processes_.emplace_back(std::make_unique<Process>(client, database, cache_bytes));
}

void SqlWorld::SpoilNextCommit(const TxnFault& fault) {
  MutexLock lock(world_.mutex);
  world_.fault = [this, fault, victim = uint64_t{0}](const std::string& name) mutable {
    if (name != "Prewrite") return TxnFault();
    const auto& request =
        dynamic_cast<const kvrpcpb::PrewriteRequest&>(*world_.calls.back().request);
    const bool is_first = victim == 0;
    if (is_first) victim = request.start_version();
    if (victim != request.start_version()) return TxnFault();
    return is_first ? fault : TxnFault{.loss = TxnFault::Loss::kRequest};
  };
}

int SqlWorld::TakeCount(const std::string& name) {
  MutexLock lock(world_.mutex);
  const auto calls = std::exchange(world_.calls, {});
  return static_cast<int>(std::ranges::count(calls, name, &client::testing::TxnCall::name));
}

std::vector<std::string> SqlWorld::Keys(const std::string& prefix) {
  auto pairs = observer_.OpenSnapshot()->Scan(client::PrefixRange(prefix), {.key_only = true});
  std::vector<std::string> keys;
  for (client::KeyValue& pair : pairs.value()) keys.push_back(std::move(pair.key));
  return keys;
}

}  // namespace flotilla::sql::testing
