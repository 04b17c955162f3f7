#include "tests/cluster/chaos/txn_clients.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "client/sdk/txn/engine.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "tests/support/await.h"

namespace flotilla::chaos {
namespace {

constexpr int kTxnConnections = 3;
constexpr int kThreadsPerConnection = 2;
constexpr size_t kMaxTxnRegions = 10;
constexpr std::chrono::seconds kLocksVanish{60};
// For what is tried again and again, and for the last calls of the clients.
constexpr std::chrono::seconds kTxnPatience{120};

client::ClientOptions TxnOptionsOf(const std::vector<std::string>& pds) {
  client::ClientOptions options;
  options.pd_addresses = pds;
  options.timeout = std::chrono::seconds(5);
  options.request_timeout = std::chrono::seconds(2);
  options.connect_timeout = std::chrono::seconds(5);
  return options;
}

absl::Status Persist(const std::function<absl::Status()>& attempt) {
  absl::Status status;
  Await(kTxnPatience, [&] {
    status = attempt();
    return status.ok();
  });
  return status;
}

double SecondsIn(env::Duration duration) { return std::chrono::duration<double>(duration).count(); }

// The result of a commit whose client may not wait for it.
class PendingCommit {
 public:
  void Set(absl::StatusOr<client::CommitResult> result) {
    MutexLock lock(mutex_);
    result_ = std::move(result);
    changed_.NotifyAll();
  }
  std::optional<absl::StatusOr<client::CommitResult>> WaitFor(env::Duration time) {
    MutexLock lock(mutex_);
    if (!result_.has_value()) changed_.WaitFor(mutex_, time);
    return result_;
  }

 private:
  Mutex mutex_;
  CondVar changed_;
  std::optional<absl::StatusOr<client::CommitResult>> result_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

TxnClients::TxnClients(const std::vector<std::string>& pds, uint64_t seed)
    : options_(TxnOptionsOf(pds)),
      random_(env::Random(seed).Fork("transactions")),
      pd_loop_("chaos-txn-pd", &clock_),
      pd_({.endpoints = pds, .fallback_endpoints = {}}, &pd_loop_, &pool_, random_.Fork("pd")),
      observer_(options_) {
  pd_loop_.Start();
}

TxnClients::~TxnClients() {
  Stop();
  pd_loop_.Stop();
}

absl::Status TxnClients::Start() {
  RETURN_IF_ERROR(Persist([this] { return observer_.OpenTransactions(); }));
  regions_ = std::make_unique<client::RegionAdmin>(&observer_.txn_engine().core(), &pd_);
  steering::v1::SetOptionsRequest retention;
  (*retention.mutable_values())["gc.retention"] = "10s";
  // So that a short run collects garbage and sees locks vanish.
  (*retention.mutable_values())["gc.notice"] = "0s";
  (*retention.mutable_values())["gc.lock-grace"] = "2s";
  RETURN_IF_ERROR(
      Persist([&] { return observer_.admin().steering().SetOptions(retention).status(); }));
  RETURN_IF_ERROR(Persist([this] { return workloads_.OpenBank(observer_.transactions()); }));
  for (int i = 0; i < 3; ++i) {
    workloads_.Count("txn split", regions_->Split({TxnWorkloads::AnyBorder(random_)}).status());
  }
  for (int i = 0; i < kTxnConnections; ++i) {
    connections_.push_back(std::make_unique<client::ClusterConnection>(options_));
    client::ClusterConnection* const connection = connections_.back().get();
    RETURN_IF_ERROR(Persist([&] { return connection->OpenTransactions(); }));
    for (int thread = 0; thread < kThreadsPerConnection; ++thread) {
      Repeat(std::chrono::milliseconds(40),
             [this, connection](env::Random& random) { Work(connection->transactions(), random); });
    }
  }
  Repeat(std::chrono::seconds(2), [this](env::Random& random) { Vanish(random); });
  Repeat(std::chrono::seconds(3), [this](env::Random& random) { SplitOrMerge(random); });
  return absl::OkStatus();
}

void TxnClients::Repeat(env::Duration max_pause, std::function<void(env::Random&)> step) {
  ++running_;
  threads_.emplace_back(
      [this, max_pause, step = std::move(step), random = env::Random(random_.Next())]() mutable {
        const auto max = static_cast<uint64_t>(max_pause.count());
        while (!Await(env::Duration(random.Uniform(max)), [this] { return stopping_.load(); })) {
          step(random);
        }
        --running_;
      });
}

void TxnClients::Stop() {
  stopping_ = true;
  const bool ended = Await(kTxnPatience, [this] { return running_ == 0; });
  CHECK(ended) << "a call of a transactional client ignores its timeout";
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
  connections_.clear();
}

void TxnClients::Work(client::TxnClient& client, env::Random& random) {
  if (random.Chance(0.3)) return workloads_.ReadSnapshot(client, random);
  TxnWorkloads::Attempt attempt = workloads_.Prepare(client, random);
  if (!attempt.txn.has_value()) return;
  const absl::StatusOr<client::CommitResult> commit = attempt.txn->Commit();
  workloads_.Record(std::move(attempt), commit);
}

bool TxnClients::Vanish(env::Random& random) {
  PendingCommit pending;
  auto connection = std::make_unique<client::ClusterConnection>(options_);
  if (!connection->OpenTransactions().ok()) return false;
  TxnWorkloads::Attempt attempt = workloads_.Prepare(connection->transactions(), random);
  if (!attempt.txn.has_value()) return false;
  const client::Timestamp start_ts = attempt.txn->start_ts();
  attempt.txn->CommitAsync({}, [&pending](absl::StatusOr<client::CommitResult> result) {
    pending.Set(std::move(result));
  });
  // From 0.25 to 64 ms, to hit every phase on fast and on slow machines.
  pending.WaitFor(std::chrono::microseconds(250 << random.Uniform(9)));
  // From here on the client sends nothing: neither the rest of the commit nor a rollback.
  connection->txn_engine().core().StartClosing();
  attempt.txn.reset();
  connection.reset();
  const auto commit = pending.WaitFor(env::Duration::zero());
  CHECK(commit.has_value()) << "a client was destroyed without ending its commit";
  workloads_.Count("vanished client", commit->status());
  workloads_.Record(std::move(attempt), *commit);

  const auto locks = observer_.transactions().ScanLocks({});
  const auto is_own = [&](const client::LockRecord& lock) { return lock.start_ts == start_ts; };
  if (!locks.ok() || std::none_of(locks->begin(), locks->end(), is_own)) return false;
  workloads_.Count("vanished with locks", absl::OkStatus());
  return true;
}

void TxnClients::SplitOrMerge(env::Random& random) {
  const auto borders = regions_->BordersIn({});
  if (!borders.ok()) return;
  if (borders->size() < 2 || random.Uniform(kMaxTxnRegions) >= borders->size()) {
    const std::string key = TxnWorkloads::AnyBorder(random);
    if (std::find(borders->begin(), borders->end(), key) != borders->end()) return;
    return workloads_.Count("txn split", regions_->Split({key}).status());
  }
  workloads_.Count("txn merge", Merge((*borders)[random.Uniform(borders->size() - 1)]));
}

absl::Status TxnClients::Merge(const std::string& key) {
  ASSIGN_OR_RETURN(const pdpb::Region source, regions_->RegionOf(key));
  steering::v1::StartOperatorRequest request;
  request.set_region_id(source.region().id());
  request.mutable_merge();
  RETURN_IF_ERROR(observer_.admin().steering().Start(request).status());
  bool is_merged = false;
  Await(std::chrono::seconds(10), [&] {
    const auto holder = regions_->RegionOf(key);
    is_merged = holder.ok() && holder->region().id() != source.region().id();
    return is_merged || stopping_;
  });
  return is_merged ? absl::OkStatus() : absl::DeadlineExceededError("the merge is not finished");
}

std::string TxnClients::StopAndAwaitNoLocks() {
  Stop();
  if (!Await(kTxnPatience, [this] { return Vanish(random_); })) {
    workloads_.AddViolation("after the faults, no client gets far enough to leave a lock");
  }
  const env::Instant stopped = clock_.Now();
  size_t max = 0;
  std::string left;
  const bool are_gone = Await(kLocksVanish, [&] {
    const auto locks = observer_.transactions().ScanLocks({});
    if (!locks.ok()) {
      left = " " + locks.status().ToString();
      return false;
    }
    max = std::max(max, locks->size());
    left.clear();
    for (const client::LockRecord& lock : *locks) {
      left += fmt::format(" {} (primary {}, start_ts {}, TTL {} ms)", lock.key, lock.primary,
                          lock.start_ts, lock.ttl.count());
    }
    return locks->empty();
  });
  if (!are_gone) {
    workloads_.AddViolation("locks remain a minute after all clients have stopped:" + left);
    return "";
  }
  return fmt::format("the clients left {} locks; none remained after {:.1f} s\n", max,
                     SecondsIn(clock_.Now() - stopped));
}

std::string TxnClients::ReadAndCheck() {
  const absl::Status read =
      Persist([this] { return workloads_.ReadAndCheck(observer_.transactions()); });
  if (!read.ok()) workloads_.AddViolation("the last snapshot cannot be read: " + read.ToString());
  const auto gc = observer_.admin().gc().Status();
  if (!gc.ok()) return "GC's status is unknown: " + gc.status().ToString() + "\n";
  if (gc->gc_safe_point() <= workloads_.opened_at()) return "GC has not reached the first commit\n";
  return fmt::format(
      "GC has passed the first commit; its safe point is {:.0f} s old\n",
      SecondsIn(client::UnixTimeOf(gc->now()) - client::UnixTimeOf(gc->gc_safe_point())));
}

}  // namespace flotilla::chaos
