// The checksum of transactional keys at a version. ARCHITECTURE.md names it as the example of a job
// over a range.
#include <memory>
#include <utility>
#include <vector>

#include "common/base/status_macros.h"
#include "store/kv/scan.h"
#include "store/kv/txn_api.h"
#include "store/txn/scan.h"

namespace flotilla::store {
namespace {

class TxnChecksumJob final : public RangeJob {
 public:
  TxnChecksumJob(RegionSnapshot& snapshot, std::vector<KeyRange> ranges,
                 const dataset::v1::TxnChecksumRequest& request,
                 dataset::v1::ChecksumResponse* response)
      : cursor_(snapshot.TxnRows(std::move(ranges),
                                 txn::RulesOf(request.context(), request.version()))),
        key_prefix_bytes_(request.key_prefix_bytes()),
        response_(response) {}

  // When the budget is spent, the cursor returns Paused(), and this is called again later.
  absl::Status Step(engine::Budget& budget) override {
    while (true) {
      ASSIGN_OR_RETURN(const txn::Row* const row, cursor_.Next(budget));
      if (row == nullptr) return absl::OkStatus();
      if (row->IsBlocked()) {
        response_->Clear();
        txn::DescribeBlock(cursor_.rules(), *row, response_->mutable_key_error());
        return absl::OkStatus();
      }
      AddToSums(row->key, row->value, key_prefix_bytes_, *response_);
    }
  }

 private:
  txn::Cursor cursor_;
  const size_t key_prefix_bytes_;
  dataset::v1::ChecksumResponse* const response_;
};

}  // namespace

void TxnApi::TxnChecksum(const dataset::v1::TxnChecksumRequest& request,
                         dataset::v1::ChecksumResponse* response, Responder done) {
  const auto prepare = [&](TxnRead& read) -> absl::Status {
    read.version = request.version();
    read.is_heavy = true;
    const kvrpcpb::KeyRange& range = request.range();
    return SetScanRanges(request.context(), range.start_key(), range.end_key(), read);
  };
  const auto open = [&request, response](const TxnRead& read, RegionSnapshot& snapshot) {
    return std::make_unique<TxnChecksumJob>(snapshot, read.ranges, request, response);
  };
  Read(request, response, std::move(done), prepare, open);
}

}  // namespace flotilla::store
