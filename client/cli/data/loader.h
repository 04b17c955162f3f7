// Writes many records in parallel: cuts them into batches and keeps a bounded number of batches in
// flight. A batch of transactional keys is one transaction.
//
// In a large input, each long run of ascending keys whose range is empty goes in one bulk batch,
// which the stores turn into tables. That begins once ordinary batches have shown that the
// connection is fast enough for it.
//
// Two records of one key are written in the order in which they came: a batch that holds a key
// which is in flight waits for it. Add and Finish are called by one thread; answers come on the
// client's.
#ifndef FLOTILLA_CLIENT_CLI_DATA_LOADER_H_
#define FLOTILLA_CLIENT_CLI_DATA_LOADER_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "client/cli/command.h"
#include "client/sdk/key_sets.h"
#include "common/base/mutex.h"

namespace flotilla::cli {

class Loader {
 public:
  struct Record {
    client::TimedPair pair;
    uint64_t last_line = 0;  // The input line on which the record ends.
  };

  // `context` must outlive it.
  static absl::StatusOr<std::unique_ptr<Loader>> Open(const CommandContext& context,
                                                      size_t batches_in_flight, bool is_large);
  // Waits for what is in flight.
  ~Loader();

  // Waits while too much is in flight. False: a batch has failed, and nothing more is written.
  bool Add(Record record);
  // Writes what is left and waits for all. An error says which lines were written.
  absl::Status Finish();
  // Counts the records in the batches that were written.
  uint64_t records_written() const;

 private:
  struct Batch {
    client::TimedPairs pairs;
    std::vector<uint64_t> key_hashes;
    size_t bytes = 0;
    uint64_t first_line = 0;
    uint64_t last_line = 0;
  };
  struct Failure {
    uint64_t last_line = 0;
    bool may_be_written = false;
  };

  // One of the two is set.
  struct Client {
    client::DataSetClient* raw = nullptr;
    client::TxnClient* transactions = nullptr;
  };

  Loader(const CommandContext* context, size_t batches_in_flight)
      : context_(*context), batches_in_flight_(batches_in_flight) {}

  absl::Status OpenBulkClient();
  void Append(Record record);
  bool AddToBatch(Record record);
  bool SendRun();
  bool IsRangeOfRunEmpty() const;
  bool SendRunInBatches();
  bool Send(bool is_bulk);
  void WriteBulk(client::TimedPairs pairs, client::RawClient::StatusCallback done);
  static void Write(Client client, client::TimedPairs pairs,
                    client::RawClient::StatusCallback done);
  void OnWritten(const Batch& batch, const absl::Status& status);
  void AwaitInFlight(size_t at_most) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::string DescribeProgress() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const CommandContext& context_;
  Client client_;
  std::shared_ptr<client::KeySetClient> bulk_client_;
  std::atomic<bool> is_fast_enough_{false};
  std::atomic<bool> was_bulk_refused_{false};
  const env::Instant start_ = context_.clock.Now();
  // The records of the next bulk batch, and about their size in a log entry.
  std::vector<Record> run_;
  size_t run_bytes_ = 0;
  const size_t batches_in_flight_;
  Batch batch_;
  uint64_t last_sent_line_ = 0;

  mutable Mutex mutex_;
  CondVar answered_;
  size_t in_flight_ ABSL_GUARDED_BY(mutex_) = 0;
  // Hashes of the keys in flight: a collision costs a wait, nothing else.
  absl::flat_hash_set<uint64_t> keys_in_flight_ ABSL_GUARDED_BY(mutex_);
  uint64_t records_written_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t bytes_written_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, Failure> failures_ ABSL_GUARDED_BY(mutex_);  // By first line.
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_DATA_LOADER_H_
