// The pairs that clients have sent and not ingested yet, in one file for each upload. A file is a
// sequence of pieces, each of which fits into a log entry. Nothing is synced, and a restart removes
// all files: the client learns that its uuid is unknown, and sends the pairs again.
//
// Thread: that of ImportApi.
#ifndef FLOTILLA_STORE_IMPORT_SPOOLS_H_
#define FLOTILLA_STORE_IMPORT_SPOOLS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/tunable.h"
#include "common/disk/disk_reserve.h"
#include "common/env/clock.h"
#include "common/env/file_system.h"
#include "common/metrics/registry.h"
#include "store/txn/imported_version.h"
#include "tikv/import_sstpb.pb.h"

namespace flotilla::store {

void AppendToPiece(std::string& piece, const txn::ImportedPair& pair);
absl::StatusOr<std::vector<txn::ImportedPair>> ParsePiece(std::string_view piece);

struct Spool {
  enum class State { kWriting, kComplete, kIngesting, kRemoved };

  State state = State::kWriting;
  // Once it is complete, as its client has got it.
  import_sstpb::SSTMeta meta;
  std::string path;
  // Only while it is being written.
  std::unique_ptr<env::WritableFile> file;
  uint64_t bytes = 0;
  // The pieces before this offset are applied, so a repeated request goes on here.
  uint64_t ingested = 0;
  env::Instant used_at;
};

class Spools {
 public:
  static constexpr size_t kMaxSpools = 4096;
  static constexpr env::Duration kLongestUnused = std::chrono::minutes(10);

  // All must outlive it.
  struct Parts {
    env::FileSystem* files = nullptr;
    const disk::DiskReserve* disk = nullptr;
    const env::Clock* clock = nullptr;
    metrics::Registry* metrics = nullptr;
    std::string dir;
    Tunable<uint64_t> max_bytes = 0;
  };
  // Removes the files of an earlier process.
  explicit Spools(Parts parts);

  // These two return ResourceExhausted beyond a limit, and Append Aborted for a removed spool.
  absl::StatusOr<std::shared_ptr<Spool>> Create(const import_sstpb::SSTMeta& meta);
  absl::Status Append(Spool& spool, std::string_view piece);
  // Replaces `piece` by the one at `offset`, and returns the offset behind it.
  absl::StatusOr<uint64_t> ReadPiece(Spool& spool, uint64_t offset, std::string& piece) const;

  // Null: there is none.
  std::shared_ptr<Spool> Find(const std::string& uuid) const;
  // Does nothing the second time.
  void Remove(Spool& spool);
  // Removes those that have expired, and complete ones that this store cannot ingest any more.
  void Sweep(const std::function<bool(const import_sstpb::SSTMeta&)>& is_useless);
  bool empty() const { return spools_.empty(); }

 private:
  const Parts parts_;
  // By uuid.
  std::map<std::string, std::shared_ptr<Spool>> spools_;
  uint64_t created_ = 0;
  uint64_t bytes_ = 0;
  metrics::Gauge& bytes_gauge_;
  metrics::Counter& abandoned_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_IMPORT_SPOOLS_H_
