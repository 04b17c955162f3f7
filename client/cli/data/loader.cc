#include "client/cli/data/loader.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "client/cli/data/kv_keys.h"
#include "client/toolkit/table.h"
#include "common/base/checksum.h"
#include "common/base/history_keyspace.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

constexpr size_t kLoadBatchKeys = 256;
constexpr size_t kLoadBatchBytes = 256 * 1024;
// A run ends with the record that reaches this size. Each key of a transaction also has a lock if
// its batch spans two regions.
constexpr size_t kRawRunBytes = 4 << 20;
constexpr size_t kTxnRunBytes = 2 << 20;
constexpr size_t kRecordOverheadBytes = 48;
constexpr size_t kMaxBulkBatches = 4;
// Stores keep larger values outside of tables, where compactions do not copy them.
constexpr size_t kMaxBulkValueBytes = 32 << 10;

}  // namespace

absl::StatusOr<std::unique_ptr<Loader>> Loader::Open(const CommandContext& context,
                                                     size_t batches_in_flight, bool is_large) {
  std::unique_ptr<Loader> loader(new Loader(&context, batches_in_flight));
  if (context.transactional) {
    ASSIGN_OR_RETURN(loader->client_.transactions, context.session.transactions());
  } else {
    ASSIGN_OR_RETURN(loader->client_.raw, context.session.data_sets());
  }
  if (is_large) RETURN_IF_ERROR(loader->OpenBulkClient());
  return loader;
}

absl::Status Loader::OpenBulkClient() {
  ASSIGN_OR_RETURN(client::RegionAdmin* const regions, context_.regions());
  const client::KeyCodec& codec = regions->codec();
  // A ring scatters ascending keys, and raw keys with history get no tables.
  const bool has_history =
      !context_.transactional && codec.is_v2() && HasHistoryBit(codec.keyspace().value());
  if (codec.is_hashed() || has_history) return absl::OkStatus();
  ASSIGN_OR_RETURN(client::KeySets* const key_sets, context_.session.key_sets());
  bulk_client_ = key_sets->OpenForLoading(codec, context_.transactional);
  return absl::OkStatus();
}

Loader::~Loader() {
  MutexLock lock(mutex_);
  AwaitInFlight(0);
}

bool Loader::Add(Record record) {
  const client::TimedPair& pair = record.pair;
  const bool may_be_in_run = bulk_client_ != nullptr && is_fast_enough_ && !was_bulk_refused_ &&
                             pair.value.size() < kMaxBulkValueBytes;
  const bool ends_run = !run_.empty() && (!may_be_in_run || pair.key <= run_.back().pair.key);
  if (ends_run && !SendRunInBatches()) return false;
  if (!may_be_in_run) return AddToBatch(std::move(record));
  run_bytes_ += pair.key.size() + pair.value.size() + kRecordOverheadBytes;
  run_.push_back(std::move(record));
  return run_bytes_ < (context_.transactional ? kTxnRunBytes : kRawRunBytes) || SendRun();
}

void Loader::Append(Record record) {
  batch_.bytes += record.pair.key.size() + record.pair.value.size();
  batch_.key_hashes.push_back(Xxh3(record.pair.key));
  batch_.pairs.push_back(std::move(record.pair));
  batch_.last_line = record.last_line;
}

bool Loader::AddToBatch(Record record) {
  Append(std::move(record));
  return (batch_.pairs.size() < kLoadBatchKeys && batch_.bytes < kLoadBatchBytes) ||
         Send(/*is_bulk=*/false);
}

bool Loader::SendRun() {
  if (!IsRangeOfRunEmpty()) return SendRunInBatches();
  std::vector<Record> run = std::exchange(run_, {});
  run_bytes_ = 0;
  if (!batch_.pairs.empty() && !Send(/*is_bulk=*/false)) return false;
  for (Record& record : run) Append(std::move(record));
  return Send(/*is_bulk=*/true);
}

// If the cluster does not answer, the ordinary batches report that.
bool Loader::IsRangeOfRunEmpty() const {
  const absl::StatusOr<KeyView> view = KeyView::Open(context_, {.is_long_lived = false});
  if (!view.ok()) return false;
  const client::Range range{run_.front().pair.key, run_.back().pair.key};
  const auto present = view->Scan(range, {.limit = 1, .key_only = true}).NextPage();
  return present.ok() && present->empty();
}

bool Loader::SendRunInBatches() {
  bool is_writing = true;
  for (Record& record : run_) is_writing = is_writing && AddToBatch(std::move(record));
  run_.clear();
  run_bytes_ = 0;
  return is_writing;
}

absl::Status Loader::Finish() {
  if (SendRunInBatches() && !batch_.pairs.empty()) Send(/*is_bulk=*/false);
  MutexLock lock(mutex_);
  AwaitInFlight(0);
  return status_.ok() ? status_ : WithProgress(status_, DescribeProgress());
}

uint64_t Loader::records_written() const {
  MutexLock lock(mutex_);
  return records_written_;
}

bool Loader::Send(bool is_bulk) {
  Batch batch = std::exchange(batch_, Batch());
  {
    MutexLock lock(mutex_);
    AwaitInFlight(std::min(batches_in_flight_, is_bulk ? kMaxBulkBatches : SIZE_MAX) - 1);
    for (const uint64_t hash : batch.key_hashes) {
      if (keys_in_flight_.contains(hash)) AwaitInFlight(0);
    }
    if (!status_.ok()) return false;
    ++in_flight_;
    keys_in_flight_.insert(batch.key_hashes.begin(), batch.key_hashes.end());
  }
  batch.first_line = std::exchange(last_sent_line_, batch.last_line) + 1;
  client::TimedPairs pairs = std::exchange(batch.pairs, {});
  auto done = [this, batch = std::move(batch)](const absl::Status& status) {
    OnWritten(batch, status);
  };
  is_bulk ? WriteBulk(std::move(pairs), std::move(done))
          : Write(client_, std::move(pairs), std::move(done));
  return true;
}

void Loader::WriteBulk(client::TimedPairs pairs, client::RawClient::StatusCallback done) {
  const Client bulk = context_.transactional
                          ? Client{.transactions = &bulk_client_->transactions->client()}
                          : Client{.raw = &bulk_client_->raw->client};
  auto maybe_repeat = [this, pairs, done = std::move(done)](const absl::Status& status) mutable {
    const bool may_be_too_large =
        absl::IsInvalidArgument(status) || absl::IsResourceExhausted(status);
    if (!may_be_too_large) return std::move(done)(status);
    // The stores may have a low raft.max-entry or little memory. The ordinary client cuts the batch
    // into requests.
    was_bulk_refused_ = true;
    Write(client_, std::move(pairs), std::move(done));
  };
  Write(bulk, std::move(pairs), std::move(maybe_repeat));
}

void Loader::Write(Client client, client::TimedPairs pairs,
                   client::RawClient::StatusCallback done) {
  if (client.raw != nullptr) {
    // Nothing else is to write these keys while they are loaded.
    return client.raw->BatchPutTimedAsync(std::move(pairs), {.resend_unanswered = true},
                                          std::move(done));
  }
  auto put_all = [pairs = std::move(pairs)](client::Transaction& txn,
                                            client::RawClient::StatusCallback buffered) {
    absl::Status status;
    for (const client::TimedPair& pair : pairs) status.Update(txn.Put(pair.key, pair.value));
    std::move(buffered)(std::move(status));
  };
  client.transactions->RunAsync(
      std::move(put_all), {},
      [done = std::move(done)](const absl::StatusOr<client::CommitResult>& commit) mutable {
        std::move(done)(commit.status());
      });
}

void Loader::OnWritten(const Batch& batch, const absl::Status& status) {
  MutexLock lock(mutex_);
  if (status.ok()) {
    records_written_ += batch.key_hashes.size();
    bytes_written_ += batch.bytes;
    // All bulk batches in flight must pass in half of the timeout.
    const double timeouts =
        env::Seconds(context_.clock.Now() - start_) / env::Seconds(context_.client_options.timeout);
    const double needed = 2 * timeouts * kMaxBulkBatches * kRawRunBytes;
    if (static_cast<double>(bytes_written_) > std::max<double>(needed, kLoadBatchBytes)) {
      is_fast_enough_ = true;
    }
  } else {
    const bool is_undetermined = client::IsUndetermined(status);
    // One undetermined batch makes the result undetermined.
    if (status_.ok() || (is_undetermined && !client::IsUndetermined(status_))) status_ = status;
    // The regions of a raw batch write their parts independently.
    failures_[batch.first_line] = {batch.last_line, is_undetermined || client_.raw != nullptr};
  }
  for (const uint64_t hash : batch.key_hashes) keys_in_flight_.erase(hash);
  --in_flight_;
  // Under the lock: the loader may be destroyed as soon as nothing is in flight.
  answered_.NotifyAll();
}

void Loader::AwaitInFlight(size_t at_most) {
  while (in_flight_ > at_most) answered_.Wait(mutex_);
}

std::string Loader::DescribeProgress() const {
  struct Lines {
    uint64_t first;
    uint64_t last;
    std::string_view outcome;
  };
  std::vector<Lines> spans;
  const auto extend_to = [&spans](uint64_t last, std::string_view outcome) {
    const uint64_t first = spans.empty() ? 1 : spans.back().last + 1;
    if (last < first) return;
    if (spans.empty() || spans.back().outcome != outcome) spans.push_back({first, last, outcome});
    spans.back().last = last;
  };
  for (const auto& [first_line, failure] : failures_) {
    extend_to(first_line - 1, "written");
    extend_to(failure.last_line, failure.may_be_written ? "possibly written" : "not written");
  }
  extend_to(last_sent_line_, "written");
  std::string text = toolkit::Counted(records_written_, "record") + " written before:";
  for (const Lines& span : spans) {
    text += fmt::format(" lines {} to {} {},", span.first, span.last, span.outcome);
  }
  return text + " later lines not written";
}

}  // namespace flotilla::cli
