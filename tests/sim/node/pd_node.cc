#include "tests/sim/node/pd_node.h"

#include <utility>

#include "common/base/check.h"
#include "flotilla/steering.pb.h"
#include "pd/founding/founding.h"
#include "pd/service/forwarding.h"

namespace flotilla::sim {
namespace {

constexpr char kPdDataDir[] = "pd";

// Plans shorten times beyond the limits of the options, which PD could then not describe. Backups
// need only the options that were set through the API, and the random runs set none.
struct UnsetOptions {
  void Get(const steering::v1::GetOptionsRequest& /*request*/,
           steering::v1::GetOptionsResponse* /*response*/, rpc::Done done) {
    std::move(done)(absl::OkStatus());
  }
};

}  // namespace

struct PdNode::Running {
  Running(const PdNode& node, env::Random random)
      : process(node.host(), node.clock_, node.place_.world, node.place_.fabric,
                [&node] { node.place_.network->Mute(node.raft_id(), true); }),
        crash(random.Fork("crash")) {}

  Process process;
  const env::Random crash;
  std::shared_ptr<pd::Founding> founding;
  std::unique_ptr<pd::Replica> replica;
  std::unique_ptr<pd::PdService> service;
  UnsetOptions options;
  bool has_joined = false;
};

PdNode::PdNode(const Place& place, const PdNodeOptions& options, std::vector<pd::Member> members,
               size_t number, const ClockError& clock)
    : place_(place),
      options_(options),
      members_(members, members[number].name),
      clock_(clock),
      disk_(std::make_unique<Disk>(options.disk)) {}

PdNode::~PdNode() {
  if (IsUp()) Kill();
}

void PdNode::Start(env::Random random) {
  CHECK(!IsUp());
  running_ = std::make_unique<Running>(*this, random);
  Process& process = running_->process;
  disk_->engine.SetFailStop(&process);
  pd::ReplicaDependencies dependencies;
  dependencies.clock = &process.scheduler;
  dependencies.random = random;
  dependencies.scheduler = &process.scheduler;
  CHECK_OK(disk_->log.status());
  dependencies.log_engine = &disk_->log.engine();
  dependencies.kv_engine = &disk_->engine;
  dependencies.transport = place_.network->TransportOf(raft_id());
  dependencies.metrics = &process.metrics;
  dependencies.fail_stop = &process;
  pd::ReplicaOptions options = options_.replica;
  // The priority is for the first member only.
  if (host() != members_.all().front().address) options.host.leader_priority = 0;
  auto replica = pd::Replica::Open(options, std::move(dependencies), members_);
  CHECK_OK(replica.status());
  running_->replica = *std::move(replica);
  pd::PdService::Parts parts;
  parts.clock = &running_->replica->clock();
  parts.members = &running_->replica->members();
  parts.membership = &running_->replica->membership();
  parts.leadership = &running_->replica->leadership();
  parts.store = &running_->replica->store();
  parts.keys = &running_->replica->keys();
  parts.metrics = &process.metrics;
  if (options_.has_users) {
    parts.users = &process.users.emplace(&process.scheduler, &process.metrics);
    process.server.Guard(tls::Role::kPd, parts.users);
    parts.roles = process.server.policy();
  }
  running_->service = std::make_unique<pd::PdService>(parts);
  if (options_.has_users) running_->service->AddStages(process.scheduler);
  pd::MakeForwarder({&process.loop, &process.pool, &process.metrics}, running_->replica.get())
      ->Bind(process.server);
  running_->service->Bind(process.server);
  process.server.Bind({"flotilla.steering.v1.Steering/GetOptions", auth::kAllRoles},
                      &UnsetOptions::Get, &running_->options);
  StartFounding(random.Fork("founding"));
  place_.fabric->Serve(host(), &process.server);
  place_.network->SetHandler(raft_id(),
                             [replica = running_->replica.get()](net::Envelope envelope) {
                               replica->Step(std::move(envelope));
                             });
}

void PdNode::StartFounding(env::Random random) {
  Process& process = running_->process;
  CHECK_OK(disk_->files.CreateDir(kPdDataDir));
  pd::Founding::Parts parts;
  parts.members = &members_;
  parts.files = &disk_->files;
  parts.dir = kPdDataDir;
  parts.loop = &process.loop;
  parts.pool = &process.pool;
  auto founding = pd::Founding::Open(std::move(parts), /*holds_data=*/false, random);
  CHECK_OK(founding.status());
  running_->founding = *std::move(founding);
  running_->founding->Bind(process.server);
  running_->founding->Begin([running = running_.get()](absl::Status status) {
    if (!status.ok()) return running->process.OnDiskFailure(status);
    CHECK_OK(running->replica->Join());
    running->has_joined = true;
  });
}

void PdNode::Kill() {
  CHECK(IsUp());
  place_.network->SetHandler(raft_id(), nullptr);
  place_.network->Mute(raft_id(), true);
  running_->process.scheduler.Stop();
  running_->process.loop.Stop();
  // What still waits in the replica is answered into the void, with all that it points to.
  running_->replica.reset();
  const env::Random crash = running_->crash;
  running_.reset();
  disk_->Crash(crash);
  place_.network->Mute(raft_id(), false);
}

void PdNode::SetWallSkew(int64_t ms) {
  clock_.wall_skew_ms = ms;
  if (IsUp()) scheduler().SetWallSkew(ms);
}

testing::SimScheduler& PdNode::scheduler() { return running_->process.scheduler; }

const absl::Status& PdNode::death() const { return running_->process.death; }

bool PdNode::HasJoined() const { return running_->has_joined; }

std::unique_ptr<Disk> PdNode::ExchangeDisk(std::unique_ptr<Disk> disk) {
  CHECK(!IsUp());
  return std::exchange(disk_, std::move(disk));
}

const SimServer& PdNode::server() const { return running_->process.server; }

pd::Replica& PdNode::replica() { return *running_->replica; }

std::shared_ptr<pd::LeaderState> PdNode::Leading() {
  return IsUp() && death().ok() ? replica().leadership().Current() : nullptr;
}

}  // namespace flotilla::sim
