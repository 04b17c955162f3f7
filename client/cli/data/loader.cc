#include "client/cli/data/loader.h"

#include <spdlog/fmt/fmt.h>

#include <utility>

#include "client/cli/data/kv_keys.h"
#include "client/toolkit/table.h"
#include "common/base/checksum.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

constexpr size_t kLoadBatchKeys = 256;
constexpr size_t kLoadBatchBytes = 256 * 1024;

}  // namespace

absl::StatusOr<std::unique_ptr<Loader>> Loader::Open(const CommandContext& context,
                                                     size_t batches_in_flight) {
  std::unique_ptr<Loader> loader(new Loader(batches_in_flight));
  if (context.transactional) {
    ASSIGN_OR_RETURN(loader->transactions_, context.session.transactions());
  } else {
    ASSIGN_OR_RETURN(loader->raw_, context.session.data_sets());
  }
  return loader;
}

Loader::~Loader() {
  MutexLock lock(mutex_);
  AwaitInFlight(0);
}

bool Loader::Add(Record record) {
  batch_.bytes += record.pair.key.size() + record.pair.value.size();
  batch_.key_hashes.push_back(Xxh3(record.pair.key));
  batch_.pairs.push_back(std::move(record.pair));
  batch_.last_line = record.last_line;
  return (batch_.pairs.size() < kLoadBatchKeys && batch_.bytes < kLoadBatchBytes) || Send();
}

absl::Status Loader::Finish() {
  if (!batch_.pairs.empty()) Send();
  MutexLock lock(mutex_);
  AwaitInFlight(0);
  return status_.ok() ? status_ : WithProgress(status_, DescribeProgress());
}

uint64_t Loader::records_written() const {
  MutexLock lock(mutex_);
  return records_written_;
}

bool Loader::Send() {
  Batch batch = std::exchange(batch_, Batch());
  {
    MutexLock lock(mutex_);
    AwaitInFlight(batches_in_flight_ - 1);
    for (const uint64_t hash : batch.key_hashes) {
      if (keys_in_flight_.contains(hash)) AwaitInFlight(0);
    }
    if (!status_.ok()) return false;
    ++in_flight_;
    keys_in_flight_.insert(batch.key_hashes.begin(), batch.key_hashes.end());
  }
  batch.first_line = std::exchange(last_sent_line_, batch.last_line) + 1;
  client::TimedPairs pairs = std::exchange(batch.pairs, {});
  Write(std::move(pairs),
        [this, batch = std::move(batch)](const absl::Status& status) { OnWritten(batch, status); });
  return true;
}

void Loader::Write(client::TimedPairs pairs, client::RawClient::StatusCallback done) {
  if (raw_ != nullptr) {
    // Nothing else is to write these keys while they are loaded.
    return raw_->BatchPutTimedAsync(std::move(pairs), {.resend_unanswered = true}, std::move(done));
  }
  auto put_all = [pairs = std::move(pairs)](client::Transaction& txn,
                                            client::RawClient::StatusCallback buffered) {
    absl::Status status;
    for (const client::TimedPair& pair : pairs) status.Update(txn.Put(pair.key, pair.value));
    std::move(buffered)(std::move(status));
  };
  transactions_->RunAsync(
      std::move(put_all), {},
      [done = std::move(done)](const absl::StatusOr<client::CommitResult>& commit) mutable {
        std::move(done)(commit.status());
      });
}

void Loader::OnWritten(const Batch& batch, const absl::Status& status) {
  MutexLock lock(mutex_);
  if (status.ok()) {
    records_written_ += batch.key_hashes.size();
  } else {
    const bool is_undetermined = client::IsUndetermined(status);
    // One undetermined batch makes the result undetermined.
    if (status_.ok() || (is_undetermined && !client::IsUndetermined(status_))) status_ = status;
    // The regions of a raw batch write their parts independently.
    failures_[batch.first_line] = {batch.last_line, is_undetermined || raw_ != nullptr};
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
