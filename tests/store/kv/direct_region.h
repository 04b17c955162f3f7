// One region that this store leads by a lease, with a replicator that applies at once: handlers of
// requests without Raft, network or threads.
#ifndef FLOTILLA_TESTS_STORE_KV_DIRECT_REGION_H_
#define FLOTILLA_TESTS_STORE_KV_DIRECT_REGION_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "store/peer/region_peer.h"
#include "store/peer/region_state_machine.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"
#include "tests/store/examined_call.h"
#include "tests/store/request_parts.h"
#include "tests/store/run_job.h"

namespace flotilla::store {

class DirectContext final : public multiraft::ApplyContext {
 public:
  explicit DirectContext(engine::KvEngine* engine) : engine_(engine), batch_(engine->NewBatch()) {}
  raft::EntryId at() const override { return {Term(6), Index(10)}; }
  engine::WriteBatch& batch() override { return *batch_; }
  void WriteOut() override {
    CHECK_OK(engine_->Write(*batch_));
    batch_->Clear();
  }

 private:
  engine::KvEngine* const engine_;
  std::unique_ptr<engine::WriteBatch> batch_;
};

// Applies what is proposed at once if the region's peer accepts it, or fails it with `error`.
class DirectReplicator final : public multiraft::Replicator {
 public:
  void Propose(RegionId, multiraft::Proposal proposal) override {
    ++proposals;
    last_own_entry = proposal.own_entry;
    if (while_waiting) while_waiting();
    const absl::Status status = error.ok() ? peer->CheckProposal(proposal) : error;
    if (!status.ok()) return std::move(proposal.callback)(status);
    DirectContext context(engine);
    if (machine->NeedsIngestion(proposal.command)) {
      CHECK(proposal.own_entry);
      ++ingestions;
      machine->Ingest(context.at(), proposal.command);
    }
    auto result = machine->Apply(context, proposal.command);
    context.WriteOut();
    if (!result.status.ok()) return std::move(proposal.callback)(result.status);
    std::move(proposal.callback)(multiraft::Applied{context.at(), std::move(result.payload)});
  }
  void Read(RegionId, multiraft::ReadRequest request) override {
    ++reads;
    if (during_read) during_read();
    std::move(request.callback)(error);
  }

  engine::KvEngine* engine = nullptr;
  RegionStateMachine* machine = nullptr;
  RegionPeer* peer = nullptr;
  absl::Status error;
  int proposals = 0;
  int ingestions = 0;
  int reads = 0;
  std::function<void()> while_waiting;  // Before a proposal has its turn.
  std::function<void()> during_read;    // While the group looks for the index.
  bool last_own_entry = false;
};

class RefusingSplitter final : public RegionSplitter {
 public:
  void Split(RegionViewPtr, std::vector<std::string> split_keys, SplitCallback done) override {
    keys = std::move(split_keys);
    std::move(done)(error);
  }
  std::vector<std::string> keys;
  absl::Status error = absl::UnavailableError("no PD here");
};

// Region 5, ["b", "y") of engine keys, whose only peer is 52 on store 2, in cluster 77.
struct DirectRegion {
  static constexpr uint64_t kRegion = 5;
  static constexpr uint64_t kStore = 2;
  static constexpr uint64_t kPeer = 52;
  static constexpr uint64_t kCluster = 77;
  static constexpr uint64_t kReserve = 1000;

  explicit DirectRegion(ApiVersion version) {
    dependencies.key_executor = &executor;
    dependencies.in_flight = &in_flight;
    UseApi(version);
  }

  // The region begins anew; its data stay.
  void UseApi(ApiVersion version) {
    parts.reset();
    codec = std::make_unique<KeyCodec>(version);
    metapb::Region meta;
    meta.set_id(kRegion);
    meta.set_start_key("b");
    meta.set_end_key("y");
    meta.mutable_region_epoch()->set_conf_ver(1);
    meta.mutable_region_epoch()->set_version(3);
    metapb::Peer* member = meta.add_peers();
    member->set_id(kPeer);
    member->set_store_id(kStore);
    published = std::make_shared<PublishedPeer>();
    published->expiry.raw_keys = codec->RawPartOf({});
    const PeerIdentity self{RegionId(kRegion), PeerId(kPeer), StoreId(kStore)};
    machine = std::make_unique<RegionStateMachine>(self, Region(meta), &engine, nullptr, nullptr,
                                                   published);
    published->leader = kPeer;
    published->term = 6;
    published->lease.Extend(Term(6), clock.Now() + std::chrono::seconds(1));
    const auto view =
        std::make_shared<const RegionView>(RegionView{Region(meta), *member, published});
    index.Put({view});
    of_peer.index = &index;
    of_peer.engine = &engine;
    of_peer.clock = &clock;
    of_peer.room = &room;
    peer = std::make_unique<RegionPeer>(self, view, published, of_peer);
    replicator.engine = &engine;
    replicator.machine = machine.get();
    replicator.peer = peer.get();
    reader = std::make_unique<LocalReader>(StoreId(kStore), &index, &replicator, &clock);
    KvDependencies& on = dependencies;
    on.store_id = StoreId(kStore);
    on.cluster_id = ClusterId(kCluster);
    on.codec = codec.get();
    on.engine = &engine;
    on.clock = &clock;
    on.reader = reader.get();
    on.executor = &executor;
    on.splitter = &splitter;
    on.slow_score = [this] { return slow_score; };
    on.destroy = [this](const kvrpcpb::Context&, std::vector<KeyRange> ranges, rpc::Done done) {
      destroyed = std::move(ranges);
      std::move(done)(absl::OkStatus());
    };
    limits = {.max_entry_bytes = 1 << 20, .max_scan_bytes = max_scan_bytes};
    parts = std::make_unique<RequestParts>(on, &replicator, limits, min_table_bytes);
    dependencies = parts->dependencies;
    api = &parts->kv;
  }

  // A handler needs this call if the request's demand matters, as on a full disk.
  Responder Examined(const auto& request, auto* response, rpc::Done done) const {
    return ExaminedCall(parts->entrance, request, response, std::move(done));
  }

  // What a client that knows the region writes into its requests.
  void FillContext(kvrpcpb::Context* context) const {
    context->set_region_id(kRegion);
    context->mutable_region_epoch()->set_version(3);
    context->mutable_region_epoch()->set_conf_ver(1);
    context->mutable_peer()->set_id(kPeer);
    context->mutable_peer()->set_store_id(kStore);
    if (codec->version() == ApiVersion::kV2) context->set_api_version(kvrpcpb::V2);
  }
  // Writes that add data are refused from now on.
  void FillDisk() {
    files.SetCapacity(files.TotalBytes());
    clock.Advance(disk::DiskReserve::kInterval);
    reserve.RunOnce();
    published->lease.Extend(Term(6), clock.Now() + std::chrono::seconds(1));
  }
  const RegionView& view() const { return *index.All().front(); }

  // Set these two before UseApi.
  uint64_t max_scan_bytes = 4096;
  uint64_t min_table_bytes = 100'000;
  env::MemoryFileSystem files;
  engine::MemoryKvEngine engine{&files};
  env::ManualClock clock;
  metrics::Registry metrics;
  rpc::InFlight in_flight{{}, &metrics};
  // Looks when a test runs it.
  disk::DiskReserve reserve{&files, ".", kReserve, &clock, &metrics};
  DiskRoom room{StoreId(kStore), &reserve, &metrics};
  std::unique_ptr<KeyCodec> codec;
  std::shared_ptr<PublishedPeer> published;
  std::unique_ptr<RegionStateMachine> machine;
  RegionPeerEnvironment of_peer;
  std::unique_ptr<RegionPeer> peer;
  RegionIndex index;
  DirectReplicator replicator;
  DirectExecutor executor;
  RefusingSplitter splitter;
  double slow_score = 1;
  std::unique_ptr<LocalReader> reader;
  KvDependencies dependencies;
  // The engine ranges of the last UnsafeDestroyRange that was accepted.
  std::vector<KeyRange> destroyed;
  KvLimits limits;
  std::unique_ptr<RequestParts> parts;
  KvApi* api = nullptr;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_TESTS_STORE_KV_DIRECT_REGION_H_
