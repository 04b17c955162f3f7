#include "store/import/duplicates.h"

#include <atomic>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "tikv/import_sstpb.pb.h"

namespace flotilla::store {
namespace {

using import_sstpb::DuplicateDetectRequest;
using import_sstpb::DuplicateDetectResponse;

// What is left to search.
struct Unsearched {
  // Of engine keys; they ascend.
  std::vector<KeyRange> ranges;
  // If not 0, the start of the first range is a duplicate whose versions from here on were sent.
  txn::Timestamp sent_ts = 0;
};

// Fills in one page from the first range, and takes what it has read from `rest`.
class DuplicatePage final : public RangeJob {
 public:
  DuplicatePage(const RegionSnapshot& snapshot, const DuplicateDetectRequest& request,
                Unsearched& rest, DuplicateDetectResponse& page)
      : snapshot_(snapshot),
        request_(request),
        rest_(rest),
        page_(page),
        reader_(snapshot.TxnReader()),
        keys_(snapshot.Records(engine::ColumnFamily::kWrite, rest.ranges.front())) {}

  absl::Status Step(engine::Budget& budget) override {
    while (bytes_ < kDuplicatePageBytes && (history_ || key_count_ < kDuplicatePageKeys)) {
      ASSIGN_OR_RETURN(const engine::Cursor::Record* const stored,
                       (history_ ? *history_ : keys_).Next(budget));
      if (history_) {
        RETURN_IF_ERROR(stored == nullptr ? EndHistory() : AddOlder(*stored, budget));
      } else if (stored != nullptr) {
        RETURN_IF_ERROR(BeginKey(*stored, budget));
      } else {
        rest_.ranges.erase(rest_.ranges.begin());
        rest_.sent_ts = 0;
        return absl::OkStatus();
      }
    }
    // Only a pair fills a page in the middle of a key, so that key is a duplicate.
    rest_.ranges.front().start = history_ ? key_ : key_ + '\xff';
    rest_.sent_ts = history_ ? page_.pairs().rbegin()->commit_ts() : 0;
    return absl::OkStatus();
  }
  uint64_t held_bytes() const override { return bytes_; }

 private:
  absl::Status BeginKey(const engine::Cursor::Record& stored, engine::Budget& budget) {
    is_duplicate_ =
        key_count_++ == 0 && rest_.sent_ts != 0 && stored.key == rest_.ranges.front().start;
    key_ = stored.key;
    ASSIGN_OR_RETURN(const txn::CommitRecord newest, txn::ParseRecord(key_, stored.value));
    if (newest.older_ts == 0) return absl::OkStatus();
    const txn::Timestamp below = is_duplicate_ ? rest_.sent_ts : newest.commit_ts;
    history_ = snapshot_.Records(engine::ColumnFamily::kDefault,
                                 txn::TaggedRange(key_, txn::Tag::kHistory, below - 1));
    has_older_ = is_duplicate_;
    return is_duplicate_ ? absl::OkStatus() : AddVersion(stored, budget);
  }

  absl::Status AddOlder(const engine::Cursor::Record& stored, engine::Budget& budget) {
    has_older_ = true;
    return AddVersion(stored, budget);
  }

  // The newest record remembers that there were older ones, but not whether they were Puts.
  absl::Status EndHistory() {
    if (has_older_ || first_put_.empty()) return EndKey();
    std::string key;
    RETURN_IF_ERROR(txn::DecodeEngineKey(key_, key));
    return errors::kSnapshotTooOld.Status(
        "garbage collection has removed an earlier version of key ", QuotedKey(key),
        ", which may be a duplicate; remove it, or raise tidb_gc_life_time above the import's "
        "duration");
  }

  absl::Status AddVersion(const engine::Cursor::Record& stored, engine::Budget& budget) {
    ASSIGN_OR_RETURN(const txn::CommitRecord record, txn::ParseRecord(stored.key, stored.value));
    if (record.kind == txn::Kind::kLock) return absl::OkStatus();
    if (record.kind == txn::Kind::kDelete) return EndKey();
    if (!is_duplicate_ && first_put_.empty()) {
      first_put_ = stored.value;
    } else {
      if (!std::exchange(is_duplicate_, true)) {
        ASSIGN_OR_RETURN(const txn::CommitRecord first, txn::ParseRecord(key_, first_put_));
        RETURN_IF_ERROR(AddPair(first, budget));
      }
      RETURN_IF_ERROR(AddPair(record, budget));
    }
    return record.commit_ts <= request_.min_commit_ts() ? EndKey() : absl::OkStatus();
  }

  absl::Status AddPair(const txn::CommitRecord& put, engine::Budget& budget) {
    constexpr uint64_t kPairBytes = 64;
    import_sstpb::KvPair& pair = *page_.add_pairs();
    pair.set_commit_ts(put.commit_ts);
    RETURN_IF_ERROR(txn::DecodeEngineKey(key_, *pair.mutable_key()));
    if (!request_.key_only()) RETURN_IF_ERROR(reader_.ReadValue(key_, put, *pair.mutable_value()));
    budget.Spend(0, pair.value().size());
    bytes_ += kPairBytes + pair.key().size() + pair.value().size();
    return absl::OkStatus();
  }

  absl::Status EndKey() {
    history_.reset();
    first_put_.clear();
    return absl::OkStatus();
  }

  const RegionSnapshot& snapshot_;
  const DuplicateDetectRequest& request_;
  Unsearched& rest_;
  DuplicateDetectResponse& page_;
  const txn::Reader reader_;
  engine::Cursor keys_;
  uint64_t key_count_ = 0;
  uint64_t bytes_ = 0;
  // These describe the last key. It is finished if there is no cursor.
  std::string key_;
  std::optional<engine::Cursor> history_;
  // Its newest Put, which is sent only if a second one is found.
  std::string first_put_;
  bool is_duplicate_ = false;
  bool has_older_ = false;
};

class DuplicateSearch final
    : public rpc::TypedStreamHandler<DuplicateDetectRequest, DuplicateDetectResponse>,
      public std::enable_shared_from_this<DuplicateSearch> {
 public:
  DuplicateSearch(DuplicateSearchParts parts, std::shared_ptr<rpc::StreamControl> control)
      : parts_(std::move(parts)), control_(std::move(control)) {}

  bool ReadyToRead() override { return !request_.has_value(); }
  bool HasOutstanding() override { return request_.has_value(); }
  void OnClosed(const absl::Status& /*status*/) override { parts_.on_ended(); }

 private:
  void OnMessage(DuplicateDetectRequest* message) override {
    request_ = std::move(*message);
    rpc::Done refuse = [this](absl::Status status) { control_->Close(std::move(status)); };
    if (!parts_.runner->IsOfCluster(request_->context(), refuse)) return;
    if (const absl::Status status = FindRanges(); !status.ok()) return OnRead(status);
    ReadPage();
  }

  bool Fill(DuplicateDetectResponse* message) override {
    if (!has_page_.exchange(false)) return false;
    message->Swap(&page_);
    rest_.ranges.empty() ? control_->Close(absl::OkStatus()) : ReadPage();
    return message->ByteSizeLong() != 0;
  }

  absl::Status FindRanges() {
    const kvrpcpb::Context& context = request_->context();
    RETURN_IF_ERROR(parts_.store->codec->CheckTxnContext(context));
    if (!request_->end_key().empty() && request_->start_key() > request_->end_key()) {
      return errors::kInvalidRange.Status("its start lies behind its end");
    }
    TxnRead read;
    ASSIGN_OR_RETURN(read.view, parts_.store->reader->Admit(context, Access::kRead));
    RETURN_IF_ERROR(
        parts_.txn->SetScanRanges(context, request_->start_key(), request_->end_key(), read));
    rest_.ranges = std::move(read.ranges);
    return absl::OkStatus();
  }

  void ReadPage() {
    if (rest_.ranges.empty()) return OnRead(absl::OkStatus());
    const auto serve = [self = shared_from_this()](absl::StatusOr<ReadPermit> permit) {
      if (!permit.ok()) return self->OnRead(permit.status());
      const KvDependencies& store = *self->parts_.store;
      const auto open = [self](RegionSnapshot& snapshot) -> std::unique_ptr<RangeJob> {
        return std::make_unique<DuplicatePage>(snapshot, *self->request_, self->rest_, self->page_);
      };
      ReadRange(
          store.engine, store.executor,
          {*std::move(permit), store.reader->DeadlineOf(self->request_->context()),
           /*is_heavy=*/true, open, [self](const absl::Status& status) { self->OnRead(status); }});
    };
    parts_.store->reader->Read(request_->context(), Access::kRead, serve);
  }

  void OnRead(const absl::Status& status) {
    if (!status.ok()) {
      page_.Clear();
      rest_.ranges.clear();
      if (!ToReplyError(status, page_.mutable_region_error())) {
        page_.clear_region_error();
        page_.mutable_key_error()->set_message(std::string(status.message()));
      }
    }
    has_page_ = true;
    control_->Wake();
  }

  const DuplicateSearchParts parts_;
  const std::shared_ptr<rpc::StreamControl> control_;
  std::optional<DuplicateDetectRequest> request_;
  // These two belong to the read that is under way, and to the loop thread once it has a page.
  Unsearched rest_;
  DuplicateDetectResponse page_;
  std::atomic<bool> has_page_{false};
};

}  // namespace

std::shared_ptr<rpc::StreamHandler> NewDuplicateSearch(
    DuplicateSearchParts parts, std::shared_ptr<rpc::StreamControl> control) {
  return std::make_shared<DuplicateSearch>(std::move(parts), std::move(control));
}

}  // namespace flotilla::store
