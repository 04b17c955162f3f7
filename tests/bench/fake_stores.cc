// The simulator's fleet in real time, connected to a real PD. Each store has its own connections,
// makes the periodic calls of a real one, and answers health checks. large_cluster.py drives it.
//
// usage: fake_stores PD_ADDRESSES PORT
// Each line of the input is a command with three numbers, and is answered by a line of JSON.
#include <poll.h>

#include <algorithm>
#include <iostream>
#include <thread>

#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/config/option_set.h"
#include "common/pdclient/grpc_pd_client.h"
#include "common/pdclient/waiter.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/rpc/process.h"
#include "common/rpc/server.h"
#include "flotilla/liveness.pb.h"
#include "flotilla/usage.pb.h"
#include "pd/keyspace/hash_ring.h"
#include "pd/keyspace/keyspace_rules.h"
#include "tests/pd/scale/fleet.h"

namespace flotilla::pd {
namespace {

constexpr uint64_t kZones = 3;
constexpr uint64_t kMaxStores = 1000;
constexpr uint32_t kArcs = 4000;
constexpr uint64_t kTicksOfStep = 20;
constexpr uint64_t kTicksOfSecond = 10 * kTicksOfStep;
constexpr size_t kReportsOfTick = 200;

const env::SystemClock kClock;

template <typename T>
T Must(absl::FunctionRef<void(pdclient::Callback<T>)> call) {
  pdclient::Waiter<T> waiter;
  call(waiter.callback());
  absl::StatusOr<T> answer = waiter.Wait();
  CHECK_OK(answer.status());
  return *std::move(answer);
}

struct Mail {
  Mutex mutex;
  std::vector<pdpb::RegionHeartbeatResponse> instructions ABSL_GUARDED_BY(mutex);
  absl::flat_hash_set<uint64_t> reconnected ABSL_GUARDED_BY(mutex);
  std::vector<double> timestamp_ms ABSL_GUARDED_BY(mutex);
};

struct FakeStore final : pdclient::HeartbeatListener {
  FakeStore(uint64_t its_id, const std::string& address,
            const pdclient::GrpcPdClientOptions& options, rpc::EventLoop* loop, Mail* its_mail)
      : id(its_id),
        mail(its_mail),
        pd(options, loop, &pool, env::Random(id)),
        server({.listen_address = address}, &server_loop, &metrics) {
    CHECK_OK(server.Start());
    server_loop.Start();
  }
  void OnInstruction(pdpb::RegionHeartbeatResponse instruction) override {
    MutexLock lock(mail->mutex);
    mail->instructions.push_back(std::move(instruction));
  }
  void OnHeartbeatStreamUp() override {
    MutexLock lock(mail->mutex);
    mail->reconnected.insert(id);
  }
  template <typename Response, typename Request>
  void Tell(const char* method, Request request) {
    if (calls >= 3) return;
    ++calls;
    request.set_store_id(id);
    pd.CallMethod<Request, Response>(
        method, std::move(request), [this]([[maybe_unused]] const auto& answer) {
          --calls;
          if constexpr (std::is_same_v<Response, usage::v1::ReportResponse>) {
            if (answer.ok()) quotas_hash = answer->quotas_hash();
          }
        });
  }

  const uint64_t id;
  Mail* const mail;
  rpc::ChannelPool pool;
  pdclient::GrpcPdClient pd;
  metrics::Registry metrics;
  rpc::GrpcEventLoop server_loop{"health", &kClock};
  rpc::Server server;
  std::atomic<int> calls = 0;
  std::atomic<uint64_t> quotas_hash = 0;
  env::Instant catches_up_until;
};

class FakeCluster {
 public:
  FakeCluster(const pdclient::GrpcPdClientOptions& options, std::string port)
      : options_(options), port_(std::move(port)) {
    loop_.Start();
    client_loop_.Start();
    // The stores have the first ids.
    AllocateIds(kMaxStores);
    fleet_.emplace(pd_.cluster_id().value(), StoreSpeed{.bytes_a_second = 200 * kMiB},
                   [this](uint32_t count) { return AllocateIds(count); });
  }

  std::string Execute(const std::string& command, uint64_t a, uint64_t b, uint64_t c) {
    for (uint64_t i = 0; command == "stores" && i < a; ++i) AddStore();
    for (uint64_t i = 0; command == "keyspaces" && i < a; ++i) AddKeyspace(i < b);
    if (command == "timestamps") std::thread([this] { AskForTimestamps(); }).detach();
    if (command == "regions") AddRegions(a, b * kMiB, c);
    // These two concern the first stores of the first zone.
    std::vector<uint64_t> ids;
    for (uint64_t id = 1; ids.size() < a && id <= stores_.size(); id += kZones) ids.push_back(id);
    if (command == "kill") fleet_->Kill(ids, kClock.Now());
    if (command == "revive") {
      fleet_->Revive(ids, kClock.Now());
      for (const uint64_t id : ids)
        stores_[id - 1].catches_up_until = kClock.Now() + std::chrono::seconds(b);
    }
    if (command != "waits")
      return absl::StrFormat(R"({"copies":%d})", fleet_->ReplicasMadeOn(1, stores_.size()));
    MutexLock lock(mail_.mutex);
    std::vector<double> waits = std::exchange(mail_.timestamp_ms, {});
    if (waits.empty()) return "{}";
    std::ranges::sort(waits);
    return absl::StrFormat(R"({"p99":%f,"max":%f})", waits[waits.size() * 99 / 100], waits.back());
  }

  void Tick(uint64_t tick) {
    if (tick % kTicksOfStep == 0) {
      fleet_->Step(kClock.Now());
      for (const pdpb::StoreStats& stats : fleet_->TakeStoreReports())
        stores_[stats.store_id() - 1].pd.StoreHeartbeat(stats, [](const auto&) {});
    }
    std::vector<pdpb::RegionHeartbeatResponse> instructions;
    absl::flat_hash_set<uint64_t> reconnected;
    {
      MutexLock lock(mail_.mutex);
      instructions.swap(mail_.instructions);
      if (tick % kTicksOfSecond == 0) reconnected.swap(mail_.reconnected);
    }
    if (!reconnected.empty()) fleet_->Reconnect(reconnected);
    for (const auto& instruction : instructions) {
      changing_.insert(instruction.region_id());
      fleet_->Obey(instruction, kClock.Now());
    }
    for (const std::string& bytes : fleet_->TakeRegionReports(kReportsOfTick, kClock.Now())) {
      Fleet::Region report;
      CHECK(report.ParseFromString(bytes));
      FakeStore& store = stores_[report.leader().store_id() - 1];
      const bool is_changing = changing_.contains(report.region().id());
      if (is_changing) {
        store.pd.SendRegionHeartbeat(std::move(report));
      } else {
        store.pd.SendRoutineHeartbeat(std::move(report));
      }
    }
    for (FakeStore& store : stores_) {
      if (fleet_->IsAlive(store.id)) MakePeriodicCalls(store, tick + store.id);
    }
  }

 private:
  uint64_t AllocateIds(uint32_t count) {
    return Must<uint64_t>([&](auto done) { pd_.AllocIds(count, std::move(done)); });
  }

  // One is due every 5 ms, also while an earlier one waits.
  [[noreturn]] void AskForTimestamps() {
    for (;; poll(nullptr, 0, 5)) {
      pd_.GetTimestamps(1, [this, asked = kClock.Now()](const auto& timestamp) {
        const env::Duration wait = timestamp.ok() ? kClock.Now() - asked : options_.call_timeout;
        MutexLock lock(mail_.mutex);
        mail_.timestamp_ms.push_back(1000 * env::Seconds(wait));
      });
    }
  }

  void AddStore() {
    const uint64_t id = stores_.size() + 1;
    metapb::Store meta;
    meta.set_id(id);
    meta.set_address(absl::StrFormat("127.1.%d.%d:%s", id / 200, 1 + id % 200, port_));
    meta.set_git_hash(std::string(config::ProductVersion()));
    for (const auto& [key, value] : {std::pair("zone", (id - 1) % kZones), {"host", id}}) {
      metapb::StoreLabel& label = *meta.add_labels();
      label.set_key(key);
      label.set_value(std::to_string(value));
    }
    metapb::Region first;
    first.set_id(kMaxStores);
    first.add_peers()->set_id(kMaxStores);
    first.mutable_peers(0)->set_store_id(1);
    pdclient::StatusWaiter registered;
    id == 1 ? pd_.Bootstrap(meta, first, registered.callback())
            : pd_.PutStore(meta, registered.callback());
    CHECK_OK(registered.Wait());
    fleet_->AddStore("");
    FakeStore& store = stores_.emplace_back(id, meta.address(), options_, &loop_, &mail_);
    store.pd.SetHeartbeatListener(&store);
    // A real store reports as soon as it has started.
    pdpb::StoreStats stats;
    stats.set_store_id(id);
    store.pd.StoreHeartbeat(stats, [](const auto&) {});
  }

  void AddKeyspace(bool is_hashed) {
    usage::v1::SetQuotaRequest quota;
    quota.mutable_change()->set_keyspace(absl::StrFormat("team-%d", ++keyspaces_));
    quota.mutable_change()->set_size_bytes(1024 * kGiB);
    quota.mutable_change()->set_requests_per_second(1000);
    std::map<std::string, std::string> layout;
    if (is_hashed) layout = {{"partitioning", "hash"}, {"arcs", std::to_string(kArcs)}};
    const KeyspaceId id(Must<keyspacepb::KeyspaceMeta>([&](auto done) {
                          pd_.CreateKeyspace(quota.change().keyspace(), layout, std::move(done));
                        }).id());
    Must<usage::v1::SetQuotaResponse>([&](auto done) {
      pd_.CallMethod<usage::v1::SetQuotaRequest, usage::v1::SetQuotaResponse>(
          "flotilla.usage.v1.Usage/SetQuota", quota, std::move(done));
    });
    for (const std::string& key : KeyspaceBoundaries(id)) starts_.insert(key);
    for (const std::string& key : HashRing{id, is_hashed ? kArcs : 1}.Borders())
      starts_.insert(key);
  }

  // Each store is in so many `sets` of three, or with 0 in as many as possible.
  void AddRegions(uint64_t count, uint64_t bytes, uint64_t sets) {
    while (starts_.size() < count) starts_.insert(absl::StrFormat("k%026d", starts_.size()));
    const uint64_t width = stores_.size() / kZones;
    uint64_t i = 0;
    uint64_t id = 0;
    for (auto start = starts_.begin(); start != starts_.end(); ++i) {
      if (i % 1000 == 0) id = AllocateIds(1000 * (1 + kZones));
      metapb::Region region;
      region.set_id(id++);
      region.mutable_region_epoch()->set_version(2);
      region.set_start_key(*start);
      if (++start != starts_.end()) region.set_end_key(*start);
      const uint64_t round = i / width;
      const uint64_t shift = round / kZones % (sets == 0 ? width : sets);
      for (uint64_t n = 0; n < kZones; ++n) {
        const uint64_t zone = (round + n) % kZones;
        metapb::Peer& peer = *region.add_peers();
        peer.set_id(id++);
        peer.set_store_id(1 + zone + kZones * ((i + zone * shift) % width));
      }
      fleet_->AddRegion(region, bytes);
    }
  }

  void MakePeriodicCalls(FakeStore& store, uint64_t tick) const {
    if (tick % (kTicksOfSecond / 2) == 0) {
      liveness::v1::PingRequest ping;
      ping.mutable_health()->mutable_symptoms()->set_sync_us(500);
      store.Tell<liveness::v1::PingResponse>("flotilla.liveness.v1.Liveness/Ping", ping);
    }
    if (tick % kTicksOfSecond == 30) {
      usage::v1::ReportRequest report;
      report.set_seconds(1);
      report.set_quotas_hash(store.quotas_hash);
      // It leads regions of a tenth of the keyspaces.
      for (auto id = static_cast<uint32_t>(1 + store.id % 10); id <= keyspaces_; id += 10) {
        usage::v1::Size& size = *report.add_sizes();
        size.set_keyspace_id(id);
        size.set_bytes(kGiB);
      }
      store.Tell<usage::v1::ReportResponse>("flotilla.usage.v1.Usage/Report", std::move(report));
    }
    if (tick % kTicksOfSecond != 60) return;
    registry::v1::SyncRequest sync;
    sync.set_is_catching_up(kClock.Now() < store.catches_up_until);
    if (sync.is_catching_up() || (tick / kTicksOfSecond + store.id) % 5 == 0)
      store.Tell<registry::v1::SyncResponse>("flotilla.registry.v1.StoreRegistry/Sync", sync);
  }

  const pdclient::GrpcPdClientOptions options_;
  const std::string port_;
  Mail mail_;
  rpc::GrpcEventLoop loop_{"stores", &kClock};
  rpc::GrpcEventLoop client_loop_{"client", &kClock};
  rpc::ChannelPool pool_;
  pdclient::GrpcPdClient pd_{options_, &client_loop_, &pool_, env::Random(1)};
  std::optional<Fleet> fleet_;
  std::deque<FakeStore> stores_;
  std::set<std::string> starts_ = {""};
  uint32_t keyspaces_ = 0;
  // The regions that have ever had an instruction. Their reports do not wait for others.
  absl::flat_hash_set<uint64_t> changing_;
};

[[noreturn]] void Run(const char* addresses, const char* port) {
  rpc::SetUpProcess();
  CHECK_OK(base::SetLogLevel("error"));
  pdclient::GrpcPdClientOptions options;
  options.endpoints = absl::StrSplit(addresses, ',');
  FakeCluster cluster(options, port);
  env::Instant next = kClock.Now();
  for (uint64_t tick = 0;; ++tick) {
    next = std::max(next + kFleetStep / int{kTicksOfStep}, kClock.Now() - kFleetStep);
    cluster.Tick(tick);
    pollfd input{.fd = 0, .events = POLLIN, .revents = 0};
    if (poll(&input, 1, std::max(0, static_cast<int>(env::Millis(next - kClock.Now())))) <= 0)
      continue;
    std::string command;
    uint64_t a = 0, b = 0, c = 0;
    if (!(std::cin >> command >> a >> b >> c)) std::_Exit(0);
    std::cout << cluster.Execute(command, a, b, c) << std::endl;
  }
}

}  // namespace
}  // namespace flotilla::pd

int main(int argc, char** argv) {
  if (argc == 3) flotilla::pd::Run(argv[1], argv[2]);
  std::cerr << "usage: fake_stores PD_ADDRESSES PORT\n";
  return 2;
}
