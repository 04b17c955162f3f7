// A TxnWorld on a thread of its own, because SQLite's calls block.
#ifndef FLOTILLA_TESTS_CLIENT_SQL_SQL_WORLD_H_
#define FLOTILLA_TESTS_CLIENT_SQL_SQL_WORLD_H_

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "client/sql/connection.h"
#include "tests/client/sdk/txn/txn_world.h"

namespace flotilla::sql::testing {

using client::testing::TxnFault;
using client::testing::TxnWorld;

// "1|a;2|b", or "error: " and the message.
std::string Query(Connection& connection, const std::string& sql);

// What a program that uses a database has of its own.
struct Process {
  Process(client::TxnClient* txn_client, const std::string& name, uint64_t cache_bytes)
      : client(txn_client),
        cache(cache_bytes),
        database(std::make_shared<Database>(name, &cache)) {}

  std::unique_ptr<Connection> Connect(DatabaseFile::Options options = {}) const;
  Head head() const { return database->Read(*client)->head(); }

  client::TxnClient* const client;
  PageCache cache;
  const std::shared_ptr<Database> database;
};

class SqlWorld {
 public:
  SqlWorld();
  ~SqlWorld();

  // Its client gives up after a second of virtual time.
  Process& AddProcess(const std::string& database = kDefaultDatabase,
                      uint64_t cache_bytes = PageCache::kDefaultBytes);
  // Runs `action` on the world's thread, and waits for it.
  void Do(const std::function<void(TxnWorld&)>& action);
  // While it is set, time passes only for messages, so a wait for a lock lasts.
  void set_is_patient(bool value) { is_patient_ = value; }
  // All prewrites of the next transaction that commits suffer `fault`, so that it is undetermined.
  void SpoilNextCommit(const TxnFault& fault);
  // The number of requests with this name since the last call.
  int TakeCount(const std::string& name);
  // The keys that begin with `prefix`.
  std::vector<std::string> Keys(const std::string& prefix);

 private:
  TxnWorld world_;
  client::TxnClient& observer_ = world_.AddClient();
  std::vector<std::unique_ptr<Process>> processes_;
  std::atomic<bool> is_patient_{false};
  std::promise<void> stop_;
  std::thread thread_;
};

}  // namespace flotilla::sql::testing

#endif  // FLOTILLA_TESTS_CLIENT_SQL_SQL_WORLD_H_
