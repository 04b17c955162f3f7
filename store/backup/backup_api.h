// The service Backups (proto/flotilla/backup.proto). A store never sees a backup's location, its
// credentials or its key: it returns compressed pieces, and takes rows that it proposes as writes
// or tables.
//
// Thread-safe. Handlers never block.
#ifndef FLOTILLA_STORE_BACKUP_BACKUP_API_H_
#define FLOTILLA_STORE_BACKUP_BACKUP_API_H_

#include "common/metrics/registry.h"
#include "flotilla/backup.pb.h"
#include "store/kv/piece_reader.h"
#include "store/resolve/erasure_check.h"

namespace flotilla::store {

class BackupApi {
 public:
  // All must outlive it.
  struct Parts {
    PieceReader* pieces = nullptr;
    // For the rows of restores.
    ReadExecutor* executor = nullptr;
    ErasureCheck* erasure_check = nullptr;
    metrics::Registry* metrics = nullptr;
    // Of the rows in one request. They exist about four times while they become a table.
    uint64_t max_table_bytes = 0;
  };
  BackupApi(const KvDependencies& store, const KvLimits& limits, const Parts& parts);

  void AddMethods(Methods& methods);
  void Export(const backup::v1::ExportRequest& request, backup::v1::ExportResponse* response,
              Responder done);
  void ChangeFence(const backup::v1::FenceRequest& request, backup::v1::FenceResponse* response,
                   Responder done);
  void Import(const backup::v1::ImportRequest& request, backup::v1::ImportResponse* response,
              Responder done);

 private:
  absl::Status CheckContext(const kvrpcpb::Context& context, bool is_transactional) const;
  // Empty: nothing is to be done. `ranges` are the request's engine keys in the region.
  absl::StatusOr<std::string> FenceCommandFor(const backup::v1::FenceRequest& request,
                                              const Region& region,
                                              const std::vector<KeyRange>& ranges) const;
  void ChangeFenceOf(const RegionViewPtr& view, const backup::v1::FenceRequest& request,
                     backup::v1::FenceResponse* response, Responder done);
  absl::Status CheckWriting(const backup::v1::ImportRequest& request, const Region& region) const;
  absl::StatusOr<std::string> WriteFor(const backup::v1::ImportRequest& request,
                                       const Region& region) const;
  void ImportInto(const RegionView& view, const backup::v1::ImportRequest& request,
                  backup::v1::ImportResponse* response, Responder done);

  const KvDependencies store_;
  const RequestRunner runner_;
  const uint64_t max_entry_bytes_;
  const Parts parts_;
  metrics::Counter& exported_;
  metrics::Counter& imported_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_BACKUP_BACKUP_API_H_
