// GET /raw and GET /txn: one page of a scan.
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "client/sdk/txn/revisions.h"
#include "client/toolkit/record_reader.h"
#include "client/web/data/cursor.h"
#include "client/web/data/handlers.h"
#include "common/base/status_macros.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::web::data {
namespace {

constexpr size_t kMaxPageBytes = 4 << 20;
// What a record costs to format, besides its bytes.
constexpr size_t kRecordOverheadBytes = 64;
// Stores limit a read by rows, not by bytes: so a page starts with a few rows, and their size
// determines further reads.
constexpr uint64_t kFirstRows = 16;
constexpr uint64_t kMaxRowGrowth = 8;

// Kept alive by the callback that it waits for.
class PageScan : public std::enable_shared_from_this<PageScan> {
 public:
  PageScan(Request request, Arguments arguments, Cursor cursor)
      : request_(std::move(request)),
        arguments_(std::move(arguments)),
        cursor_(std::move(cursor)),
        share_(*request_.values) {}

  void Start() {
    if (request_.keys.space == Space::kRaw) return Read();
    if (cursor_.timestamp == 0) return OpenSnapshot();
    transactions().CurrentTimestampAsync({}, Then(&PageScan::OnPresent));
  }

 private:
  // A callback that passes a result to `step`, and responds to an error.
  template <typename T>
  client::RawClient::Callback<T> Then(void (PageScan::*step)(T)) {
    return [self = shared_from_this(), step](absl::StatusOr<T> result) {
      if (!result.ok()) return self->request_.call->Fail(result.status());
      (self.get()->*step)(*std::move(result));
    };
  }

  client::TxnClient& transactions() const { return **request_.call->keyspace().transactions; }

  // A read in the future would push the commits of all clients beyond the present.
  void OnPresent(client::Timestamp now) {
    if (cursor_.timestamp <= now) return OpenSnapshot();
    request_.call->Fail(absl::InvalidArgumentError(
        "the cursor's snapshot is in the future; it is not from this cluster"));
  }

  void OpenSnapshot() {
    transactions().OpenSnapshotAsync({.timestamp = cursor_.timestamp}, Then(&PageScan::OnSnapshot));
  }

  void OnSnapshot(client::Snapshot opened) {
    cursor_.timestamp = opened.timestamp();
    snapshot_.emplace(std::move(opened));
    Read();
  }

  // Up to one record more than the page, to learn whether another page follows.
  void Read() {
    const uint64_t fitting = (kMaxPageBytes - bytes_) * page_.size() / std::max<size_t>(bytes_, 1);
    asked_ = page_.empty() ? kFirstRows : std::min(fitting + 1, page_.size() * kMaxRowGrowth);
    asked_ = std::min(asked_, arguments_.limit + 1 - page_.size());
    const client::ScanOptions options{.limit = asked_,
                                      .reverse = cursor_.reverse,
                                      .key_only = arguments_.keys_only,
                                      .max_bytes = kMaxPageBytes - bytes_};
    if (snapshot_) return snapshot_->ScanAsync(cursor_.rest, options, Then(&PageScan::OnPairs));
    request_.call->keyspace().data_sets->ScanTimedAsync(cursor_.rest, options,
                                                        Then(&PageScan::OnRows));
  }

  void OnPairs(client::RawClient::Pairs pairs) {
    client::TimedPairs rows;
    rows.reserve(pairs.size());
    for (client::KeyValue& pair : pairs) {
      rows.push_back({std::move(pair.key), std::move(pair.value)});
    }
    OnRows(std::move(rows));
  }

  void OnRows(client::TimedPairs rows) {
    for (client::TimedPair& row : rows) {
      if (page_.size() == arguments_.limit) return End(/*has_more=*/true);
      bytes_ += row.key.size() + row.value.size();
      if (!cursor_.Pass(page_.emplace_back(std::move(row)).key)) return End(/*has_more=*/false);
    }
    if (bytes_ >= kMaxPageBytes) return End(/*has_more=*/true);
    if (rows.size() < asked_) return End(/*has_more=*/false);
    if (HoldPage()) Read();
  }

  size_t PageCost() const { return bytes_ + page_.size() * kRecordOverheadBytes; }

  // False: there is no room for it, and the request has failed.
  bool HoldPage() {
    const absl::Status status = share_.Resize(PageCost());
    if (!status.ok()) request_.call->Fail(status);
    return status.ok();
  }

  void End(bool has_more) {
    has_more_ = has_more;
    if (!HoldPage()) return;
    ReadRevisions();
  }

  // The protocol has commit timestamps only for gets.
  void ReadRevisions() {
    constexpr size_t kKeysPerGet = 256;
    // With keys_only the sizes of the values are unknown.
    const size_t count = arguments_.keys_only ? kFirstRows : kKeysPerGet;
    std::vector<std::string> keys;
    for (; arguments_.revisions && revised_ < page_.size() && keys.size() < count; ++revised_) {
      keys.push_back(page_[revised_].key);
    }
    if (keys.empty()) return Format();
    client::txn::ReadRevised(transactions(), cursor_.timestamp, keys, Then(&PageScan::OnRevisions));
  }

  void OnRevisions(client::txn::RevisedPairs read) {
    revisions_.merge(read.revisions);
    ReadRevisions();
  }

  void Format() {
    snapshot_.reset();
    const absl::Status status =
        request_.json_thread->TryRun(PageCost(), [self = shared_from_this()] { self->Respond(); });
    if (!status.ok()) request_.call->Fail(status);
  }

  void Respond() const {
    std::string body = R"({"items":[)";
    for (const client::TimedPair& pair : page_) {
      toolkit::Json item = toolkit::RecordToJson(pair, arguments_.form);
      if (arguments_.keys_only) {
        item.erase("value");
        item.erase("value_hex");
      }
      if (const auto found = revisions_.find(pair.key); found != revisions_.end()) {
        item["revision"] = std::to_string(found->second);
      }
      if (&pair != &page_.front()) body += ',';
      body += toolkit::DumpJson(std::move(item));
    }
    body += has_more_ ? R"(],"cursor":")" + cursor_.Encode() + "\"}\n" : "]}\n";
    request_.call->RespondJson(std::move(body));
  }

  const Request request_;
  const Arguments arguments_;
  // After the records of page_.
  Cursor cursor_;
  std::optional<client::Snapshot> snapshot_;
  MemoryBudget::Share share_;
  client::TimedPairs page_;
  size_t bytes_ = 0;
  // Rows of the read in flight.
  uint64_t asked_ = 0;
  bool has_more_ = false;
  // Of the first `revised_` records.
  client::txn::Revisions revisions_;
  size_t revised_ = 0;
};

}  // namespace

absl::Status ScanKeys(const Request& request) {
  ASSIGN_OR_RETURN(
      Arguments arguments,
      ParseArguments(request.call->query(), {"hex", "prefix", "start", "end", "limit", "reverse",
                                             "keys_only", "cursor", "revisions"}));
  if (arguments.revisions && request.keys.space == Space::kRaw) {
    return absl::InvalidArgumentError("only transactional keys have revisions");
  }
  ASSIGN_OR_RETURN(Cursor cursor,
                   CursorOf(arguments, request.keys.space, request.call->keyspace().name));
  std::make_shared<PageScan>(request, std::move(arguments), std::move(cursor))->Start();
  return absl::OkStatus();
}

}  // namespace flotilla::web::data
