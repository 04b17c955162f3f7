#include "store/import/spools.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/checksum.h"
#include "common/base/coding.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"

namespace flotilla::store {
namespace {

// In a file, a piece follows its length and its checksum.
constexpr size_t kPieceHeaderBytes = 16;

absl::Status DamagedSpool(const Spool& spool) {
  return absl::InternalError(
      fmt::format("{} is damaged at offset {}; write its pairs again", spool.path, spool.ingested));
}

}  // namespace

void AppendToPiece(std::string& piece, const txn::ImportedPair& pair) {
  PutLengthPrefixed(piece, pair.key);
  PutLengthPrefixed(piece, pair.value);
  PutVarint64(piece, pair.is_deletion ? 1 : 0);
  PutBigEndian64(piece, pair.timestamp);
}

absl::StatusOr<std::vector<txn::ImportedPair>> ParsePiece(std::string_view piece) {
  std::vector<txn::ImportedPair> pairs;
  while (!piece.empty()) {
    txn::ImportedPair& pair = pairs.emplace_back();
    uint64_t is_deletion = 0;
    if (!GetLengthPrefixed(piece, pair.key) || !GetLengthPrefixed(piece, pair.value) ||
        !GetVarint64(piece, is_deletion) || !GetBigEndian64(piece, pair.timestamp)) {
      return absl::InternalError("a malformed piece of an import");
    }
    pair.is_deletion = is_deletion != 0;
  }
  return pairs;
}

Spools::Spools(Parts parts)
    : parts_(std::move(parts)),
      bytes_gauge_(parts_.metrics->AddGauge("flotilla_store_import_spooled_bytes",
                                            "Disk space of imported pairs that await ingestion")),
      abandoned_(parts_.metrics->AddCounter(
          "flotilla_store_import_abandoned_total",
          "Uploads of pairs that were removed because they expired or their region changed")) {
  if (!parts_.files->Exists(parts_.dir)) return;
  const absl::Status status = parts_.files->RemoveAll(parts_.dir);
  if (!status.ok()) LOG_WARN("import: could not remove old files: {}", status.ToString());
}

absl::StatusOr<std::shared_ptr<Spool>> Spools::Create(const import_sstpb::SSTMeta& meta) {
  if (spools_.contains(meta.uuid())) {
    return absl::AlreadyExistsError(errors::kInvalidImport.Text("another upload has this uuid"));
  }
  if (spools_.size() >= kMaxSpools) {
    return absl::ResourceExhaustedError(
        fmt::format("{} uploads await ingestion, which is the limit", kMaxSpools));
  }
  auto spool = std::make_shared<Spool>();
  spool->meta = meta;
  spool->path = fmt::format("{}/{}.pairs", parts_.dir, ++created_);
  spool->used_at = parts_.clock->Now();
  RETURN_IF_ERROR(parts_.files->CreateDir(parts_.dir));
  ASSIGN_OR_RETURN(spool->file, parts_.files->NewWritableFile(spool->path));
  spools_.emplace(meta.uuid(), spool);
  return spool;
}

absl::Status Spools::Append(Spool& spool, std::string_view piece) {
  if (spool.state != Spool::State::kWriting) return absl::AbortedError("the upload has expired");
  const uint64_t bytes = kPieceHeaderBytes + piece.size();
  // TiDB would repeat this upload for ever if the error said that the store is busy.
  if (spool.bytes + bytes > *parts_.max_bytes) {
    return absl::FailedPreconditionError(fmt::format(
        "one upload exceeds {} bytes; raise import.max-bytes above the size of a region",
        *parts_.max_bytes));
  }
  if (bytes_ + bytes > *parts_.max_bytes) {
    return absl::ResourceExhaustedError(fmt::format(
        "the pairs that await ingestion exceed {} bytes (import.max-bytes)", *parts_.max_bytes));
  }
  if (parts_.disk->level() != disk::DiskLevel::kRoomy) {
    return absl::ResourceExhaustedError("the store's disk is full");
  }
  spool.bytes += bytes;
  spool.used_at = parts_.clock->Now();
  bytes_ += bytes;
  bytes_gauge_.Set(static_cast<double>(bytes_));
  std::string header;
  PutBigEndian64(header, piece.size());
  PutBigEndian64(header, Xxh3(piece));
  RETURN_IF_ERROR(spool.file->Append(header));
  return spool.file->Append(piece);
}

absl::StatusOr<uint64_t> Spools::ReadPiece(Spool& spool, uint64_t offset,
                                           std::string& piece) const {
  spool.used_at = parts_.clock->Now();
  ASSIGN_OR_RETURN(const auto file, parts_.files->NewReadableFile(spool.path));
  RETURN_IF_ERROR(file->ReadAt(offset, kPieceHeaderBytes, piece));
  std::string_view header = piece;
  const uint64_t start = offset + kPieceHeaderBytes;
  uint64_t size = 0;
  uint64_t checksum = 0;
  if (!GetBigEndian64(header, size) || !GetBigEndian64(header, checksum) ||
      size > spool.bytes - start) {
    return DamagedSpool(spool);
  }
  RETURN_IF_ERROR(file->ReadAt(start, size, piece));
  if (Xxh3(piece) != checksum) return DamagedSpool(spool);
  return start + size;
}

std::shared_ptr<Spool> Spools::Find(const std::string& uuid) const {
  const auto found = spools_.find(uuid);
  return found == spools_.end() ? nullptr : found->second;
}

void Spools::Remove(Spool& spool) {
  if (std::exchange(spool.state, Spool::State::kRemoved) == Spool::State::kRemoved) return;
  spool.file.reset();
  const absl::Status status = parts_.files->Remove(spool.path);
  if (!status.ok()) LOG_WARN("import: could not remove a file: {}", status.ToString());
  bytes_ -= spool.bytes;
  bytes_gauge_.Set(static_cast<double>(bytes_));
  spools_.erase(spools_.find(spool.meta.uuid()));
}

void Spools::Sweep(const std::function<bool(const import_sstpb::SSTMeta&)>& is_useless) {
  const env::Instant now = parts_.clock->Now();
  std::vector<std::shared_ptr<Spool>> abandoned;
  for (const auto& [uuid, spool] : spools_) {
    if (spool->state == Spool::State::kIngesting) continue;
    if (now - spool->used_at >= kLongestUnused ||
        (spool->state == Spool::State::kComplete && is_useless(spool->meta))) {
      abandoned.push_back(spool);
    }
  }
  for (const auto& spool : abandoned) Remove(*spool);
  abandoned_.Increment(static_cast<double>(abandoned.size()));
}

}  // namespace flotilla::store
