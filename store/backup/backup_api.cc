#include "store/backup/backup_api.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "common/backup/fence.h"
#include "common/backup/rows.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/env/process.h"
#include "common/errors/errors.h"
#include "store/operation/fence.h"
#include "store/request/method.h"
#include "store/txn/imported_version.h"

namespace flotilla::store {
namespace {

class ExportSink final : public PieceSink {
 public:
  ExportSink(const backup::v1::ExportRequest& request, backup::v1::ExportResponse* response,
             metrics::Counter* exported)
      : request_(request), response_(response), exported_(exported) {}

  bool Add(std::string_view key, const RawCursor::Row& stored) override {
    constexpr uint64_t kMaxPieceBytes = 16 * kMiB;
    // So that pieces of tiny rows take no longer than others.
    constexpr uint64_t kMinRowBytes = 32;
    if (stored.expire_at_ms != 0 && stored.expire_at_ms <= request_.expired_at_ms()) return true;
    const backup::Row row{key, stored.value, stored.expire_at_ms};
    backup::AddRow(sums_, row, request_.arc_bytes());
    largest_bytes_ = std::max(largest_bytes_, key.size() + stored.value.size());
    if (!request_.omits_rows()) backup::PutRow(rows_, row);
    return std::max(sums_.bytes(), kMinRowBytes * sums_.rows()) <
           std::min(request_.max_bytes(), kMaxPieceBytes);
  }
  absl::Status Finish() override {
    *response_->mutable_sums() = sums_;
    response_->set_largest_row_bytes(largest_bytes_);
    if (!rows_.empty()) response_->set_rows(backup::Compress(rows_, &env::ShareCore));
    exported_->Increment(static_cast<double>(rows_.size()));
    return absl::OkStatus();
  }
  uint64_t held_bytes() const override { return rows_.size(); }

 private:
  const backup::v1::ExportRequest& request_;
  backup::v1::ExportResponse* const response_;
  metrics::Counter* const exported_;
  backup::v1::Sums sums_;
  std::string rows_;
  size_t largest_bytes_ = 0;
};

// The engine keys of the request in the region.
absl::StatusOr<std::vector<KeyRange>> RangesOf(const KeyCodec& codec,
                                               const backup::v1::FenceRequest& request,
                                               const Region& region) {
  const std::string& start = request.range().start_key();
  const std::string& end = request.range().end_key();
  std::vector<KeyRange> ranges;
  if (request.is_for_region()) {
    const backup::v1::Fence fence = backup::FenceOf(region.meta());
    if (backup::IsOfMirror(fence.phase())) ranges = {region.range()};
    for (const kvrpcpb::KeyRange& one : fence.covered()) {
      ranges.push_back({one.start_key(), one.end_key()});
    }
  } else if (request.transactional()) {
    ASSIGN_OR_RETURN(ranges, TxnRangesToDelete(codec, request.context(), start, end));
  } else {
    RETURN_IF_ERROR(codec.CheckRawRange(request.context(), start, end));
    ranges = {codec.EncodeRange(start, end)};
  }
  for (KeyRange& range : ranges) range = region.Clip(range);
  std::erase_if(ranges, [](const KeyRange& range) { return range.IsEmpty(); });
  return ranges;
}

// False: it covers the range already.
bool Cover(backup::v1::Fence& fence, const KeyRange& range) {
  for (const kvrpcpb::KeyRange& one : fence.covered()) {
    if (Intersection({one.start_key(), one.end_key()}, range) == range) return false;
  }
  kvrpcpb::KeyRange& added = *fence.add_covered();
  added.set_start_key(range.start);
  added.set_end_key(range.end);
  return true;
}

}  // namespace

BackupApi::BackupApi(const KvDependencies& store, const KvLimits& limits, const Parts& parts)
    : store_(store),
      runner_(store, limits),
      max_entry_bytes_(limits.max_entry_bytes),
      parts_(parts),
      exported_(parts.metrics->AddCounter("flotilla_store_backup_bytes_total",
                                          "Rows exported for backups, before compression")),
      imported_(parts.metrics->AddCounter("flotilla_store_restore_bytes_total",
                                          "Rows that this store has proposed for restores")) {}

void BackupApi::AddMethods(Methods& methods) {
  const auto audit_fence = [](const backup::v1::FenceRequest& request, AuditedRequest& audit) {
    using backup::v1::Fence;
    const Fence& fence = request.wanted();
    if (fence.phase() == Fence::COPYING)
      audit.Destroy("mirror into", "from cluster", fence.backup_id());
    if (fence.phase() == Fence::CLEARING || fence.phase() == Fence::WRITING) {
      audit.Destroy("restore into", "from backup", fence.backup_id());
    }
  };
  methods.Add(&BackupApi::Export, this,
              {"flotilla.backup.v1.Backups/Export", kApplications | auth::kPdMembers,
               WorkClass::kCopy, ItsRange<auth::kRead>});
  methods.Add(&BackupApi::ChangeFence, this,
              {.name = "flotilla.backup.v1.Backups/ChangeFence",
               .callers = auth::kAdmins,
               .work = WorkClass::kControl,
               .keys = ItsRange<auth::kOwner>,
               .audit = audit_fence,
               .destroys = [](auto& request, auto&) {
                 return request.has_wanted() && !request.range().start_key().empty();
               }});
  methods.Add(&BackupApi::Import, this,
              {.name = "flotilla.backup.v1.Backups/Import",
               .callers = auth::kAdmins,
               .work = WorkClass::kControl,
               .adds_data = Always});
}

void BackupApi::Export(const backup::v1::ExportRequest& request,
                       backup::v1::ExportResponse* response, Responder done) {
  parts_.pieces->Read(request, response, std::move(done), [this, &request, response] {
    return std::make_unique<ExportSink>(request, response, &exported_);
  });
}

absl::Status BackupApi::CheckContext(const kvrpcpb::Context& context, bool is_transactional) const {
  return is_transactional ? store_.codec->CheckTxnContext(context)
                          : store_.codec->CheckContext(context);
}

absl::StatusOr<std::string> BackupApi::FenceCommandFor(const backup::v1::FenceRequest& request,
                                                       const Region& region,
                                                       const std::vector<KeyRange>& ranges) const {
  constexpr size_t kMaxFenceBytes = 256;
  constexpr int kMaxCoveredRanges = 64;
  const backup::v1::Fence& wanted = request.wanted();
  if (!request.has_wanted()) return "";
  if (wanted.ByteSizeLong() > kMaxFenceBytes ||
      (wanted.phase() == wanted.WRITING &&
       (wanted.start_ts() == 0 || wanted.start_ts() >= wanted.commit_ts()))) {
    return errors::kInvalidFence.Status("it is too large, or lacks its timestamps");
  }
  const backup::v1::Fence present = backup::FenceOf(region.meta());
  ASSIGN_OR_RETURN(bool changes, CheckFenceChange(present, request));
  if (changes && backup::IsOfMirror(wanted.phase()) && !region.is_fenced() &&
      ranges != std::vector{region.range()}) {
    return errors::kInvalidFence.Status("the region also has keys that are not the mirror's");
  }
  FenceCommand command{wanted, {}};
  *command.fence.mutable_covered() = present.covered();
  if (wanted.phase() == wanted.CLEARING) command.cleared = ranges;
  if (wanted.phase() == wanted.CHECKING && present.phase() <= wanted.CHECKING) {
    for (const KeyRange& range : ranges) changes |= Cover(command.fence, range);
  }
  if (!changes) return "";
  if (command.fence.covered_size() > kMaxCoveredRanges) {
    return absl::UnavailableError("PD has yet to cut the region into keyspaces and arcs");
  }
  return EncodeFence(region.version(), command);
}

void BackupApi::ChangeFence(const backup::v1::FenceRequest& request,
                            backup::v1::FenceResponse* response, Responder done) {
  if (!runner_.IsOfCluster(request.context(), done)) return;
  if (absl::Status status = CheckContext(request.context(), request.transactional());
      !status.ok() && !request.is_for_region()) {
    return Reply(status, response, std::move(done));
  }
  // The permit shows that the view has the newest fence, also if nothing is proposed.
  auto serve = [this, &request, response,
                done = std::move(done)](const absl::StatusOr<ReadPermit>& permit) mutable {
    if (!permit.ok()) return Reply(permit.status(), response, std::move(done));
    ChangeFenceOf(permit->view, request, response, std::move(done));
  };
  store_.reader->Read(request.context(), Access::kAny, std::move(serve));
}

void BackupApi::ChangeFenceOf(const RegionViewPtr& view, const backup::v1::FenceRequest& request,
                              backup::v1::FenceResponse* response, Responder done) {
  *response->mutable_fence() = backup::FenceOf(view->region.meta());
  response->set_max_entry_bytes(max_entry_bytes_);
  response->set_max_table_bytes(parts_.max_table_bytes);
  absl::StatusOr<std::vector<KeyRange>> ranges = RangesOf(*store_.codec, request, view->region);
  if (!ranges.ok()) return Reply(ranges.status(), response, std::move(done));
  absl::StatusOr<std::string> command = FenceCommandFor(request, view->region, *ranges);
  if (!command.ok()) return Reply(command.status(), response, std::move(done));
  // A fence refuses new locks, so the check need not exclude the region's commands.
  const backup::v1::Fence::Phase from = response->fence().phase();
  const backup::v1::Fence::Phase to = request.wanted().phase();
  const bool awaits_locks = from == backup::v1::Fence::CHECKING
                                ? to == from || to == backup::v1::Fence::CLEARING
                                : backup::IsOfMirror(to) && command->empty();
  auto change = [this, view, &request, response, command = *std::move(command),
                 done = std::move(done)](const absl::Status& status) mutable {
    if (!status.ok() || command.empty()) {
      return Reply(WithoutDataLoss(status), response, std::move(done));
    }
    multiraft::Proposal proposal;
    proposal.command = std::move(command);
    runner_.Propose(request.context(), *view, std::move(proposal), response, std::move(done),
                    [&request, response](const multiraft::Applied&) {
                      *response->mutable_fence() = request.wanted();
                    });
  };
  if (!awaits_locks) return change(absl::OkStatus());
  parts_.erasure_check->Check(*std::move(ranges), std::move(change));
}

absl::Status BackupApi::CheckWriting(const backup::v1::ImportRequest& request,
                                     const Region& region) const {
  RETURN_IF_ERROR(CheckContext(request.context(), request.transactional()));
  const backup::v1::Fence fence = backup::FenceOf(region.meta());
  if (fence.phase() != fence.WRITING || fence.restore_id() != request.fence().restore_id() ||
      fence.commit_ts() != request.fence().commit_ts()) {
    return errors::kFenceChanged.Status(
        "another process has finished, cancelled or begun again this restore");
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> BackupApi::WriteFor(const backup::v1::ImportRequest& request,
                                                const Region& region) const {
  absl::StatusOr<std::string> plain = "";
  if (request.is_compressed()) {
    // The client has the limit of another store. After this error it sends fewer rows.
    if (const uint64_t size = backup::DecompressedBytes(request.rows());
        size > parts_.max_table_bytes) {
      return errors::RaftEntryTooLarge(region.id(), size, parts_.max_table_bytes);
    }
    plain = backup::Decompress(request.rows());
    if (!plain.ok()) return absl::InvalidArgumentError(plain.status().message());
  }
  const std::string& bytes = request.is_compressed() ? *plain : request.rows();
  const absl::StatusOr<std::vector<backup::Row>> rows = backup::DecodeRows(bytes);
  if (!rows.ok()) return absl::InvalidArgumentError(rows.status().message());
  const backup::v1::Fence fence = backup::FenceOf(region.meta());
  const KeyCodec& codec = *store_.codec;
  WriteCommand command(region.version(), bytes.size() + bytes.size() / 2);
  std::string key, engine_key;
  for (const backup::Row& row : *rows) {
    key.assign(request.key_prefix()).append(row.key);
    if (row.is_deleted || row.expire_at_ms > (request.transactional() ? 0 : INT64_MAX)) {
      return errors::kInvalidRow.Status("it is a deletion, or cannot have this expiry");
    }
    if (request.transactional()) {
      RETURN_IF_ERROR(codec.CheckTxnKey(request.context(), key));
      engine_key.clear();
      codec.Encode(key, engine_key);
      RETURN_IF_ERROR(region.CheckKey(engine_key));
      // The fence has cleared the range.
      txn::RestoreVersion(engine_key, row.value, fence.start_ts(), fence.commit_ts(),
                          [&command](auto... record) { command.Put(record...); });
    } else {
      RETURN_IF_ERROR(codec.CheckRawKey(request.context(), key));
      RETURN_IF_ERROR(region.CheckKey(command.Put(codec, key, row.value, row.expire_at_ms)));
    }
    // Tiny rows with a long prefix grow without such a bound.
    if (command.ByteSize() > 2 * max_entry_bytes_) {
      return errors::RaftEntryTooLarge(region.id(), command.ByteSize(), max_entry_bytes_);
    }
    env::ShareCore(row.value.size());
  }
  imported_.Increment(static_cast<double>(bytes.size()));
  return std::move(command).Take();
}

void BackupApi::Import(const backup::v1::ImportRequest& request,
                       backup::v1::ImportResponse* response, Responder done) {
  if (!runner_.IsOfCluster(request.context(), done)) return;
  // Without a permit, the view may have an older fence than the client has set.
  auto serve = [this, &request, response,
                done = std::move(done)](const absl::StatusOr<ReadPermit>& permit) mutable {
    if (!permit.ok()) return Reply(permit.status(), response, std::move(done));
    if (absl::Status status = CheckWriting(request, permit->view->region); !status.ok()) {
      return Reply(status, response, std::move(done));
    }
    parts_.executor->Run(store_.reader->DeadlineOf(request.context()), nullptr,
                         [this, view = permit->view, &request, response,
                          done = std::move(done)](const absl::Status& status) mutable {
                           if (!status.ok()) return Reply(status, response, std::move(done));
                           ImportInto(*view, request, response, std::move(done));
                         });
  };
  store_.reader->Read(request.context(), Access::kAny, std::move(serve));
}

// It takes one turn, so that the rows of only one request for each thread are decompressed.
void BackupApi::ImportInto(const RegionView& view, const backup::v1::ImportRequest& request,
                           backup::v1::ImportResponse* response, Responder done) {
  absl::StatusOr<std::string> write = WriteFor(request, view.region);
  if (!write.ok()) return Reply(write.status(), response, std::move(done));
  multiraft::Proposal proposal;
  proposal.command = *std::move(write);
  const bool has_history =
      !request.transactional() && view.region.history().Records(/*has_bit=*/false);
  if (!has_history && store_.tables->Wants(proposal.command, /*is_bulk=*/true)) {
    proposal.command = store_.tables->ConvertNow(std::move(proposal.command));
    proposal.own_entry = true;
  }
  runner_.Propose(request.context(), view, std::move(proposal), response, std::move(done),
                  [](const multiraft::Applied&) {});
}

}  // namespace flotilla::store
