// The service ImportSST (proto/tikv/import_sstpb.proto), with which TiDB builds indexes and loads
// files. Write spools the pairs (upload.h), and Ingest proposes them piece by piece as commits
// (txn::ImportVersion), which become tables where the range is empty. It is not atomic, but
// repeating it is harmless.
//
// Thread: its own, for the files. The handlers are thread-safe, and never block.
#ifndef FLOTILLA_STORE_IMPORT_IMPORT_API_H_
#define FLOTILLA_STORE_IMPORT_IMPORT_API_H_

#include <atomic>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "common/env/inbox.h"
#include "common/env/stage.h"
#include "common/rpc/method_binder.h"
#include "store/import/spools.h"
#include "store/kv/txn_api.h"
#include "tikv/import_sstpb.pb.h"

namespace flotilla::store {

class ImportApi final : public env::Stage {
 public:
  // Of each kind: uploads, ingestions and searches for duplicates. Each holds about a piece.
  static constexpr int kMaxCalls = 128;

  // All must outlive it.
  struct Parts {
    const TxnApi* txn = nullptr;
    TxnScheduler* scheduler = nullptr;
    const RegionIndex* index = nullptr;
    Spools::Parts spools;
  };
  ImportApi(const KvDependencies& store, const KvLimits& limits, const Parts& parts);

  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }
  void Bind(rpc::MethodBinder& binder);
  // Fails all calls, and later ones. REQUIRES: no stage runs any more.
  void Stop();

  void SwitchMode(const import_sstpb::SwitchModeRequest& request,
                  import_sstpb::SwitchModeResponse* response, rpc::Done done);
  void Ingest(const import_sstpb::IngestRequest& request, import_sstpb::IngestResponse* response,
              rpc::Done done);
  void MultiIngest(const import_sstpb::MultiIngestRequest& request,
                   import_sstpb::IngestResponse* response, rpc::Done done);
  std::shared_ptr<rpc::StreamHandler> Write(std::shared_ptr<rpc::StreamControl> control);
  std::shared_ptr<rpc::StreamHandler> DuplicateDetect(std::shared_ptr<rpc::StreamControl> control);

  std::string_view name() const override { return "import"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override;

 private:
  struct Ingestion;
  using IngestionPtr = std::shared_ptr<Ingestion>;

  // Calls `work` on this stage with OK, or at once with an error if the store is stopping.
  void Post(rpc::Done work);
  // The region has another leader or a later version.
  bool CannotIngest(const import_sstpb::SSTMeta& meta) const;

  // The steps of an ingestion, in order.
  void Begin(const kvrpcpb::Context& context, std::vector<const import_sstpb::SSTMeta*> metas,
             import_sstpb::IngestResponse* response, rpc::Done done);
  absl::Status ClaimSpools(Ingestion& ingestion);
  void GoOn(const IngestionPtr& ingestion, absl::Status status);
  // Returns the offset behind them.
  absl::StatusOr<uint64_t> ReadPieces(Ingestion& ingestion);
  absl::Status ProposePiece(const IngestionPtr& ingestion);
  void Finish(Ingestion& ingestion, const absl::Status& status);

  const KvDependencies store_;
  const KvLimits limits_;
  const Parts parts_;
  const RequestRunner runner_;
  // Each call has a bounded amount of work here.
  env::Inbox<rpc::Done> inbox_{SIZE_MAX};
  std::atomic<bool> is_stopped_{false};
  Spools spools_;
  env::Instant next_sweep_;
  // The calls under way.
  std::atomic<int> uploads_{0};
  std::atomic<int> searches_{0};
  std::atomic<int> ingestions_{0};
  metrics::Counter& ingested_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_IMPORT_IMPORT_API_H_
