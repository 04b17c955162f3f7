// The groups of objects that store.cc puts together, in the order in which they need each other.
#ifndef FLOTILLA_STORE_STORE_PARTS_H_
#define FLOTILLA_STORE_STORE_PARTS_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/base/release.h"
#include "common/config/cpu_budget.h"
#include "common/diagnostics/debug_service.h"
#include "common/disk/disk_reserve.h"
#include "common/encryption/keeper.h"
#include "common/engine/compaction_reserve.h"
#include "common/engine/options_updater.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/space_reclaimer.h"
#include "common/env/clock.h"
#include "common/env/fail_stop.h"
#include "common/env/posix_file_system.h"
#include "common/env/random.h"
#include "common/env/thread_scheduler.h"
#include "common/http/server.h"
#include "common/jwt/jwt.h"
#include "common/pdclient/grpc_pd_client.h"
#include "common/raftlog/segment_log_engine.h"
#include "common/rpc/channel.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/rpc/server.h"
#include "common/tls/guard.h"
#include "common/transport/grpc_transport.h"
#include "common/transport/raft_receiver.h"
#include "store/admission/client_latency.h"
#include "store/admission/pacer.h"
#include "store/config/paced_scrub.h"
#include "store/core_options.h"
#include "store/directory/bootstrap.h"
#include "store/directory/file_writer.h"
#include "store/directory/pd_address_book.h"
#include "store/service/forwarding.h"
#include "store/service/inspection_api.h"
#include "store/snapshot/grpc_snapshot.h"
#include "store/store_core.h"

namespace flotilla::store {

// What outlives all else: time, files, network.
struct Foundation {
  explicit Foundation(const StoreConfig& config)
      : fail_stop(config.data_dir, !config.log.file.empty()),
        random(env::Random::SystemSeed()),
        loop("rpc", &clock, rpc::GrpcEventLoop::Priority::kBeforeWorkers),
        further_loops(loop, config::RpcThreadsFor(config.cpu.budget_cores)),
        guard(config.security, tls::Role::kStore, &metrics),
        users(guard.access == nullptr
                  ? nullptr
                  : std::make_unique<auth::Directory>(&clock, &metrics, jwt::Read)),
        pool({.identity = guard.identity}),
        pd(PdOptions(config, &metrics), &loop, &pool, random.Fork("pd")) {}

  static pdclient::GrpcPdClientOptions PdOptions(const StoreConfig& config,
                                                 metrics::Registry* metrics) {
    pdclient::GrpcPdClientOptions options;
    options.endpoints = config.pd;
    options.fallback_endpoints = PdAddressBook::Read(env::PosixFileSystem(), config.data_dir);
    options.metrics = metrics;
    options.takes_detours = true;
    return options;
  }
  // A store that was frozen or cut off during a full stop may still run its old program. It would
  // skip the entries that it does not know, so it gets no message until it has registered again.
  rpc::AddressResolver Resolver(Release cluster_version) {
    return [=, this](StoreId id, absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) {
      pd.GetStore(id, [=, done = std::move(done)](absl::StatusOr<metapb::Store> store) mutable {
        if (!store.ok()) return std::move(done)(std::move(store).status());
        if (const auto release = Release::Parse(store->git_hash());
            release.has_value() && *release < cluster_version) {
          return std::move(done)(absl::UnavailableError("it has not been upgraded"));
        }
        std::move(done)(store->address());
      });
    };
  }

  env::SystemClock clock;
  env::PosixFileSystem files;
  env::ExitOnDiskFailure fail_stop;
  metrics::Registry metrics;
  env::Random random;
  rpc::GrpcEventLoop loop;
  rpc::FurtherLoops further_loops;
  const tls::Guard guard;
  // Null without TLS.
  const std::unique_ptr<auth::Directory> users;
  rpc::ChannelPool pool;
  pdclient::GrpcPdClient pd;
};

// The data directory.
struct Storage {
  Pacer::AreClientsWell AreClientsWell() const {
    return [latency = client_latency.get()] { return latency->IsUsual(); };
  }

  std::unique_ptr<env::FileLock> lock;
  std::unique_ptr<encryption::KeyStore> keys;
  std::unique_ptr<FileWriter> writer;
  // The writer's thread, which PD's copy needs before the other stages run.
  std::unique_ptr<env::ThreadScheduler> writer_thread;
  StoreIdentity identity;
  uint64_t generation = 0;
  std::optional<engine::CompactionReserve> compaction_reserve;
  std::unique_ptr<disk::DiskReserve> disk;
  std::unique_ptr<ClientLatency> client_latency;
  std::unique_ptr<WorkPace> export_pace;
  std::unique_ptr<WorkPace> check_pace;
  std::unique_ptr<engine::RocksKvEngine> engine;
  std::unique_ptr<engine::SpaceReclaimer> reclaimer;
  std::optional<PacedScrub> scrub;
  std::optional<engine::OptionsUpdater> options_updater;
  std::unique_ptr<raftlog::SegmentLogEngine> log_engine;
  std::unique_ptr<encryption::Keeper> keeper;
};

// The stages' threads, and the transport to other stores. Destroyed when no stage runs any more.
struct Exchange {
  Exchange(Foundation& base, const StoreIdentity& identity, const StoreConfig& config,
           Release cluster_version, net::UnreachableHandler on_unreachable)
      : scheduler(&base.clock),
        connector({identity.store_id, identity.cluster_id}, &base.loop, &base.pool,
                  base.Resolver(cluster_version)),
        transport({.store_id = identity.store_id,
                   .cluster_id = identity.cluster_id,
                   .backoff = {},
                   .replication_streams = config.raft.workers,
                   .further_loops = base.further_loops.all<rpc::EventLoop>(),
                   .zone = CompressionZone(config)},
                  &base.loop, &base.pool, base.Resolver(cluster_version), std::move(on_unreachable),
                  &base.metrics) {}

  env::ThreadScheduler scheduler;
  GrpcSnapshotConnector connector;
  rpc::GrpcTransport transport;
};

// The servers for clients, other stores and administrators.
struct Serving {
  Serving(const StoreConfig& config, Foundation& base, StoreCore* core)
      : raft_receiver(
            core->identity().store_id, core->identity().cluster_id,
            [core](net::Envelope envelope) { core->OnEnvelope(std::move(envelope)); },
            &base.metrics, &core->host().gates().requests),
        inspection(&core->index(), &core->host(), &base.metrics, &base.clock, ApiVersionOf(config),
                   core->entrance().methods()),
        forwarder(MakeForwarder({.loop = &base.loop,
                                 .pool = &base.pool,
                                 .metrics = &base.metrics,
                                 .is_enabled = config.server.forwarding},
                                config.advertised.address, &base.pd)),
        server(ServerOptionsOf(config, base.guard, base.users.get(), &core->in_flight(),
                               base.further_loops),
               &base.loop, &base.metrics),
        http({.listen_address = config.status_address,
              .guard = base.guard,
              .users = base.users.get(),
              .registry = &base.metrics,
              .host_names = {config.listen, config.advertise, config.status_address}}) {}

  rpc::RaftReceiver raft_receiver;
  InspectionApi inspection;
  std::optional<diagnostics::DebugService> debug;
  const std::shared_ptr<rpc::Forwarder> forwarder;
  rpc::Server server;
  http::Server http;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_STORE_PARTS_H_
