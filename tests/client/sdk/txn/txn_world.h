// Transactional clients and a cluster in virtual time. The fake cluster routes, the store's own
// commands decide on one memory engine, and every message takes a millisecond. Not thread-safe.
#ifndef FLOTILLA_TESTS_CLIENT_SDK_TXN_TXN_WORLD_H_
#define FLOTILLA_TESTS_CLIENT_SDK_TXN_TXN_WORLD_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/sdk/txn/engine.h"
#include "common/base/check.h"
#include "tests/client/fake/fake_cluster.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"

namespace flotilla::client::testing {

// Other threads may read it.
class SharedManualClock final : public env::Clock {
 public:
  env::Instant Now() const override { return now_.load(); }
  int64_t WallMillis() const override { return 0; }
  void Advance(env::Duration by) { now_.store(Now() + by); }

 private:
  std::atomic<env::Instant> now_{env::Instant()};
};

// What happens to one request.
struct TxnFault {
  enum class Loss { kNone, kRequest, kAnswer, kDelayed };

  // kDelayed: the call fails, and the request arrives with DeliverDelayed.
  Loss loss = Loss::kNone;
  // Replaces the answer, after the request was served unless loss is kRequest.
  std::optional<errorpb::Error> region_error{};
  std::optional<kvrpcpb::KeyError> key_error{};
  // Runs when the request has arrived, and after it was served.
  std::function<void()> before{};
  std::function<void()> after{};
};

struct TxnCall {
  std::string name;
  uint64_t store_id = 0;
  std::shared_ptr<const google::protobuf::Message> request;
};

// What the stores and PD know and do.
struct TxnBackend {
  explicit TxnBackend(const KeyCodec& codec) : cluster(codec, 3), engine(&files) {}

  Timestamp NextTimestamp();

  SharedManualClock clock;
  Executor executor{&clock};
  FakeCluster cluster;
  env::MemoryFileSystem files;
  engine::MemoryKvEngine engine;
  Timestamp last_timestamp = 0;
  Timestamp max_ts = 0;
  // False: one-phase and async commits fall back.
  bool knows_max_ts = true;
  Timestamp safe_ts = 0;
  Timestamp safe_point = 0;
  // The safe point of the other keyspaces, if it is further ahead.
  Timestamp safe_point_elsewhere = 0;
  bool refuses_barriers = false;
  uint64_t max_answer_bytes = UINT64_MAX;
  std::map<std::string, Timestamp> barriers;
  // Requests that were sent, "Tso" and the calls about barriers included.
  std::vector<TxnCall> calls;
  // Asked for every request to a store, by the command's name.
  std::function<TxnFault(const std::string&)> fault;
  std::vector<std::function<void()>> delayed;
  // Of `calls` and the requests in flight, for ServeThreadsUntil.
  Mutex mutex;
  int in_flight = 0;
  int max_in_flight = 0;
};

class TxnWorld : public TxnBackend {
 public:
  explicit TxnWorld(const KeyCodec& codec = KeyCodec::TxnV2(KeyspaceId(7)));
  ~TxnWorld();

  TxnClient& AddClient(const ClientOptions& options = {});
  // From now on nothing that the client sends arrives.
  void Crash(const TxnClient& client);
  txn::Engine& EngineOf(const TxnClient& client);

  // For the next `times` requests of that command, after those of earlier calls.
  void Inject(const std::string& name, const TxnFault& injected, int times = 1);
  void DeliverDelayed();

  // The names of the calls since the last time, separated by spaces.
  std::string TakeCalls();
  template <typename Request>
  std::vector<Request> Sent() const {
    std::vector<Request> requests;
    for (const TxnCall& call : calls) {
      if (auto* request = dynamic_cast<const Request*>(call.request.get())) {
        requests.push_back(*request);
      }
    }
    return requests;
  }
  size_t LockCount() const;

  void RunFor(env::Duration time);
  void RunUntil(const std::function<bool()>& condition);
  // While other threads call the clients, which then must not use the rest of the world.
  void ServeThreadsUntil(const std::function<bool()>& condition);
  // Calls `start(callback)` and runs until it has called back with a T.
  template <typename T, typename Start>
  T Await(Start start) {
    std::optional<T> answer;
    start([&answer](T value) {
      CHECK(!answer.has_value()) << "called back twice";
      answer.emplace(std::move(value));
    });
    RunUntil([&answer] { return answer.has_value(); });
    return *std::move(answer);
  }

 private:
  struct Node;

  Node& NodeOf(const TxnClient& client);

  std::vector<std::unique_ptr<Node>> nodes_;
  std::map<std::string, std::vector<TxnFault>> injected_;
};

}  // namespace flotilla::client::testing

#endif  // FLOTILLA_TESTS_CLIENT_SDK_TXN_TXN_WORLD_H_
