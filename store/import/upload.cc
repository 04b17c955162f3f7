#include "store/import/upload.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>

#include "common/base/status_macros.h"
#include "common/errors/errors.h"

namespace flotilla::store {
namespace {

using errors::kInvalidImport;
using import_sstpb::WriteRequest;
using import_sstpb::WriteResponse;

class Upload final : public rpc::TypedStreamHandler<WriteRequest, WriteResponse>,
                     public std::enable_shared_from_this<Upload> {
 public:
  Upload(UploadParts parts, std::shared_ptr<rpc::StreamControl> control)
      : parts_(std::move(parts)), control_(std::move(control)) {}

  bool ReadyToRead() override { return queued_bytes_.load() < kImportPieceBytes; }
  bool HasOutstanding() override { return owes_response_; }

  void OnHalfClosed() override {
    owes_response_ = true;
    Post(0, [](Upload& self) { return self.Complete(); });
  }
  void OnClosed(const absl::Status& closed) override {
    parts_.post([self = shared_from_this(), closed](const absl::Status& status) {
      if (status.ok() && !closed.ok()) self->Fail(closed);
      self->parts_.on_ended();
    });
  }

 private:
  void OnMessage(WriteRequest* message) override {
    // So that empty messages fill the queue too.
    constexpr uint64_t kMessageBytes = 1024;
    const uint64_t bytes = message->SpaceUsedLong() + kMessageBytes;
    Post(bytes, [request = std::move(*message)](Upload& self) { return self.Add(request); });
  }
  bool Fill(WriteResponse* message) override {
    if (!is_complete_.load() || !std::exchange(owes_response_, false)) return false;
    *message->add_metas() = meta_;
    return true;
  }

  template <typename Step>
  void Post(uint64_t bytes, Step step) {
    queued_bytes_ += bytes;
    parts_.post([self = shared_from_this(), bytes, step = std::move(step)](absl::Status status) {
      if (!status.ok()) return self->control_->Close(std::move(status));
      if (!self->has_failed_) status = step(*self);
      if (!status.ok()) self->Fail(std::move(status));
      self->queued_bytes_ -= bytes;
      self->control_->Wake();
    });
  }

  // The rest runs on the stage.

  void Fail(absl::Status status) {
    has_failed_ = true;
    if (spool_ != nullptr && spool_->state != Spool::State::kIngesting) {
      parts_.spools->Remove(*spool_);
    }
    control_->Close(std::move(status));
  }

  absl::Status Add(const WriteRequest& request) {
    absl::Status foreign;
    rpc::Done refuse = [&foreign](absl::Status status) { foreign = std::move(status); };
    if (!parts_.runner->IsOfCluster(request.context(), refuse)) return foreign;
    if (meta_.uuid().empty() ? !request.has_meta() : !request.has_batch()) {
      return kInvalidImport.Status("the first message has a meta, and each other one a batch");
    }
    if (request.has_meta()) return Begin(request.meta());
    if (request.batch().commit_ts() == 0) return kInvalidImport.Status("a batch has no commit_ts");
    for (const import_sstpb::Pair& pair : request.batch().pairs()) {
      const bool is_deletion = pair.op() == import_sstpb::Pair::Delete;
      if (is_deletion ? !pair.value().empty() : pair.op() != import_sstpb::Pair::Put) {
        return kInvalidImport.Status("a pair is a Put, or a Delete without a value");
      }
      RETURN_IF_ERROR(Add({pair.key(), pair.value(), is_deletion, request.batch().commit_ts()}));
    }
    return absl::OkStatus();
  }

  absl::Status Begin(const import_sstpb::SSTMeta& meta) {
    if (meta.uuid().empty() || meta.uuid().size() > kMaxUuidBytes) {
      return kInvalidImport.Status(fmt::format("a uuid has 1 to {} bytes", kMaxUuidBytes));
    }
    if (!meta.cipher_iv().empty() || (!meta.cf_name().empty() && meta.cf_name() != "write")) {
      return kInvalidImport.Status(
          "pairs are not encrypted, and belong to the column family `write`");
    }
    context_.set_api_version(meta.api_version());
    RETURN_IF_ERROR(parts_.codec->CheckTxnContext(context_));
    declared_ = {meta.range().start(), meta.range().end()};
    if (!declared_.end.empty() && !meta.end_key_exclusive()) declared_.end += '\0';
    meta_.set_uuid(meta.uuid());
    meta_.set_cf_name("write");
    meta_.set_region_id(meta.region_id());
    meta_.mutable_region_epoch()->set_version(meta.region_epoch().version());
    meta_.mutable_region_epoch()->set_conf_ver(meta.region_epoch().conf_ver());
    meta_.set_api_version(meta.api_version());
    if (parts_.cannot_ingest(meta_)) return absl::OkStatus();
    ASSIGN_OR_RETURN(spool_, parts_.spools->Create(meta_));
    return absl::OkStatus();
  }

  absl::Status Add(const txn::ImportedPair& pair) {
    RETURN_IF_ERROR(parts_.codec->CheckTxnKey(context_, pair.key));
    std::string engine_key = parts_.codec->Encode(pair.key);
    if (engine_key <= meta_.range().end() || !declared_.Contains(engine_key)) {
      return kInvalidImport.Status(
          fmt::format("key {} is out of order, or outside the meta's range", QuotedKey(pair.key)));
    }
    const uint64_t bytes = EntryBytesOf(pair);
    if (bytes > parts_.max_entry_bytes) {
      return kInvalidImport.Status(
          fmt::format("key {} needs {} bytes, more than {} (raft.max-entry)", QuotedKey(pair.key),
                      bytes, parts_.max_entry_bytes));
    }
    if (entry_bytes_ + bytes > std::min(kImportPieceBytes, parts_.max_entry_bytes)) {
      RETURN_IF_ERROR(EndPiece());
    }
    if (spool_ != nullptr) AppendToPiece(piece_, pair);
    entry_bytes_ += bytes;
    if (meta_.total_kvs() == 0) meta_.mutable_range()->set_start(engine_key);
    meta_.mutable_range()->set_end(std::move(engine_key));
    meta_.set_total_kvs(meta_.total_kvs() + 1);
    meta_.set_total_bytes(meta_.total_bytes() + pair.key.size() + pair.value.size());
    return absl::OkStatus();
  }

  absl::Status EndPiece() {
    entry_bytes_ = 0;
    if (piece_.empty()) return absl::OkStatus();
    return parts_.spools->Append(*spool_, std::exchange(piece_, {}));
  }

  absl::Status Complete() {
    if (meta_.uuid().empty()) return kInvalidImport.Status("the stream has no meta");
    RETURN_IF_ERROR(EndPiece());
    meta_.set_length(meta_.total_bytes());
    if (spool_ != nullptr && spool_->state == Spool::State::kWriting) {
      spool_->file.reset();
      spool_->meta = meta_;
      spool_->state = Spool::State::kComplete;
    }
    is_complete_ = true;
    return absl::OkStatus();
  }

  const UploadParts parts_;
  const std::shared_ptr<rpc::StreamControl> control_;
  std::atomic<uint64_t> queued_bytes_{0};
  // From then on `meta_` is constant.
  std::atomic<bool> is_complete_{false};
  // The loop thread's.
  bool owes_response_ = false;

  bool has_failed_ = false;
  // For the checks of keys.
  kvrpcpb::Context context_;
  KeyRange declared_;
  // It describes the pairs so far. Its range is from the first to the last engine key.
  import_sstpb::SSTMeta meta_;
  // Null: the pairs are not kept.
  std::shared_ptr<Spool> spool_;
  std::string piece_;
  uint64_t entry_bytes_ = 0;
};

}  // namespace

std::shared_ptr<rpc::StreamHandler> NewUpload(UploadParts parts,
                                              std::shared_ptr<rpc::StreamControl> control) {
  return std::make_shared<Upload>(std::move(parts), std::move(control));
}

}  // namespace flotilla::store
