// `flotilla kv load`: writes the records of a file.
#include <spdlog/fmt/fmt.h>
#include <sys/stat.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <cstdint>
#include <fstream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/data_set.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/range_reader.h"
#include "client/toolkit/record_reader.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/mutex.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/pdclient/waiter.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::cli {
namespace {

// Writes many records in parallel: cuts them into batches and keeps a bounded number of batches in
// flight.
//
// Two records of one key are written in the order in which they came: a batch that holds a key
// which is in flight waits for it. Add and Finish are called by one thread; answers come on the
// client's.
class Loader {
 public:
  // `client` must outlive it.
  Loader(client::DataSetClient* client, size_t batches_in_flight)
      : client_(client), batches_in_flight_(batches_in_flight) {}
  // Waits for what is in flight.
  ~Loader() {
    MutexLock lock(mutex_);
    AwaitInFlight(0);
  }

  // Waits while too much is in flight. An error is the first that a batch met: nothing more is
  // written then.
  absl::Status Add(client::TimedPair pair) {
    batch_.bytes += pair.key.size() + pair.value.size();
    batch_.key_hashes.push_back(Xxh3(pair.key));
    batch_.pairs.push_back(std::move(pair));
    if (batch_.pairs.size() < kBatchKeys && batch_.bytes < kBatchBytes) return absl::OkStatus();
    return Send();
  }

  // Writes what is left and waits for all.
  absl::Status Finish() {
    if (!batch_.pairs.empty()) RETURN_IF_ERROR(Send());
    MutexLock lock(mutex_);
    AwaitInFlight(0);
    return status_;
  }

  // Of batches that were written.
  uint64_t records_written() const {
    MutexLock lock(mutex_);
    return records_written_;
  }

 private:
  static constexpr size_t kBatchKeys = 256;
  static constexpr size_t kBatchBytes = 256 * 1024;

  struct Batch {
    client::TimedPairs pairs;
    std::vector<uint64_t> key_hashes;
    size_t bytes = 0;
  };

  absl::Status Send() {
    Batch batch = std::exchange(batch_, Batch());
    {
      MutexLock lock(mutex_);
      AwaitInFlight(batches_in_flight_ - 1);
      for (const uint64_t hash : batch.key_hashes) {
        if (keys_in_flight_.contains(hash)) AwaitInFlight(0);
      }
      if (!status_.ok()) return status_;
      ++in_flight_;
      keys_in_flight_.insert(batch.key_hashes.begin(), batch.key_hashes.end());
    }
    // Nothing else is to write these keys while they are loaded.
    client_->BatchPutTimedAsync(std::move(batch.pairs), {.resend_unanswered = true},
                                [this, hashes = std::move(batch.key_hashes)](absl::Status status) {
                                  OnWritten(hashes, std::move(status));
                                });
    return absl::OkStatus();
  }

  void OnWritten(const std::vector<uint64_t>& key_hashes, absl::Status status) {
    MutexLock lock(mutex_);
    if (status.ok()) {
      records_written_ += key_hashes.size();
    } else {
      status_.Update(std::move(status));
    }
    for (const uint64_t hash : key_hashes) keys_in_flight_.erase(hash);
    --in_flight_;
    // Under the lock: the loader may be destroyed as soon as nothing is in flight.
    answered_.NotifyAll();
  }

  void AwaitInFlight(size_t at_most) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    while (in_flight_ > at_most) answered_.Wait(mutex_);
  }

  client::DataSetClient* const client_;
  const size_t batches_in_flight_;
  Batch batch_;

  mutable Mutex mutex_;
  CondVar answered_;
  size_t in_flight_ ABSL_GUARDED_BY(mutex_) = 0;
  // Hashes of the keys in flight: a collision costs a wait, nothing else.
  absl::flat_hash_set<uint64_t> keys_in_flight_ ABSL_GUARDED_BY(mutex_);
  uint64_t records_written_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
};

// Verifies that what was loaded is stored: keeps a hash of the last record of each key and compares
// with the cluster. Its memory grows with the number of keys.
class LoadVerifier {
 public:
  // `client` and `regions` must outlive it.
  LoadVerifier(client::DataSetClient* client, client::RegionAdmin* regions)
      : client_(client), regions_(regions) {}

  // Before the load: looks whether `range`, where all keys will be, is empty. If it is, the stores
  // compute the checksum later; if not, every pair of the range is read.
  absl::Status Prepare(client::Range range) {
    range_ = std::move(range);
    pdclient::Waiter<client::TimedPairs> first;
    client_->ScanTimedAsync(range_, {.limit = 1, .key_only = true}, /*needs_ttls=*/false,
                            first.callback());
    ASSIGN_OR_RETURN(const client::TimedPairs pairs, first.Wait());
    was_empty_ = pairs.empty();
    return absl::OkStatus();
  }

  void Add(const client::TimedPair& pair) {
    const uint64_t key_hash = Xxh3(pair.key);
    pair_hashes_[key_hash] = PairHash(pair.key, pair.value);
    if (pair.ttl_seconds > 0) {
      expiring_.insert(key_hash);
    } else if (!expiring_.empty()) {
      expiring_.erase(key_hash);
    }
  }

  // After the load. DataLoss, saying what differs, when the cluster holds other data; else the sums
  // of what was loaded, without pairs that have expired since.
  absl::StatusOr<client::RangeSums> Verify() const {
    if (!was_empty_ || !expiring_.empty()) return VerifyByReading();
    uint64_t hash_sum = 0;
    for (const auto& [key_hash, pair_hash] : pair_hashes_) hash_sum += pair_hash;
    ASSIGN_OR_RETURN(const client::RangeSums stored, SumRange(*client_, *regions_, range_));
    if (stored.checksum.keys == pair_hashes_.size() && stored.hash_sum == hash_sum) return stored;
    return absl::DataLossError(
        fmt::format("verification failed: loaded {} keys, checksum {:016x}; the cluster holds {} "
                    "keys, checksum {:016x}",
                    pair_hashes_.size(), hash_sum, stored.checksum.keys, stored.hash_sum));
  }

 private:
  absl::StatusOr<client::RangeSums> VerifyByReading() const {
    client::RangeSums found;
    size_t expiring_found = 0;
    ASSIGN_OR_RETURN(std::vector<client::Range> parts, CutByRegions(*regions_, range_));
    RangeReader reader(client_, std::move(parts), {.order = RangeReader::Order::kAny});
    while (true) {
      ASSIGN_OR_RETURN(const client::TimedPairs pairs, reader.NextPage());
      if (pairs.empty()) break;
      for (const client::TimedPair& pair : pairs) {
        const auto it = pair_hashes_.find(Xxh3(pair.key));
        if (it == pair_hashes_.end()) continue;
        found += client_->SumOf(pair.key, pair.value);
        if (expiring_.contains(it->first)) ++expiring_found;
        if (PairHash(pair.key, pair.value) != it->second) {
          return absl::DataLossError(fmt::format(
              "verification failed: key {} does not hold the loaded value", ToText(pair.key)));
        }
      }
    }
    const size_t expired = expiring_.size() - expiring_found;
    const size_t missing = pair_hashes_.size() - found.checksum.keys - expired;
    if (missing == 0) return found;
    return absl::DataLossError(fmt::format("verification failed: {} of {} loaded keys are missing",
                                           missing, pair_hashes_.size()));
  }

  client::DataSetClient* const client_;
  client::RegionAdmin* const regions_;
  client::Range range_;
  bool was_empty_ = false;
  absl::flat_hash_map<uint64_t, uint64_t> pair_hashes_;  // By the key's hash.
  absl::flat_hash_set<uint64_t> expiring_;               // Hashes of keys with a TTL.
};

// Of a stream, which can be read only once: so much is looked at before anything is written.
constexpr size_t kHeadBytes = 8 << 20;

// 0 when it is no regular file.
uint64_t FileBytes(const std::string& path) {
  struct stat info {};
  if (path == "-" || stat(path.c_str(), &info) != 0 || !S_ISREG(info.st_mode)) return 0;
  return static_cast<uint64_t>(info.st_size);
}

double SecondsSince(const env::Clock& clock, env::Instant start) {
  return std::max(std::chrono::duration<double>(clock.Now() - start).count(), 1e-6);
}

// The records of a file, with the keys that they will have.
class Source {
 public:
  Source(std::unique_ptr<RecordReader> reader, std::string prefix, size_t max_key_bytes)
      : reader_(std::move(reader)), prefix_(std::move(prefix)), max_key_bytes_(max_key_bytes) {}

  absl::StatusOr<std::optional<client::TimedPair>> Next() {
    ASSIGN_OR_RETURN(std::optional<client::TimedPair> pair, reader_->Next());
    if (!pair) return pair;
    if (pair->key.empty()) return reader_->Error("the key is empty");
    pair->key.insert(0, prefix_);
    if (pair->key.size() > max_key_bytes_) {
      return reader_->Error(
          fmt::format("the key is {} bytes, the limit is {}", pair->key.size(), max_key_bytes_));
    }
    return pair;
  }
  // Reads all that is left, to see whether it can be read.
  absl::Status Check() {
    while (true) {
      ASSIGN_OR_RETURN(const std::optional<client::TimedPair> pair, Next());
      if (!pair) return absl::OkStatus();
    }
  }
  uint64_t bytes_read() const { return reader_->bytes_read(); }

 private:
  const std::unique_ptr<RecordReader> reader_;
  const std::string prefix_;
  const size_t max_key_bytes_;
};

class LoadCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("file", file_, "File to read; -: standard input")
        ->required()
        ->type_name(kFileType);
    format_option_ = app.add_option("--format", format_,
                                    "Format: tsv, jsonl, csv (as written by spreadsheets) or "
                                    "deb822 (as written by `apt-cache dumpavail`)")
                         ->check(CLI::IsMember({"tsv", "jsonl", "csv", "deb822"}))
                         ->capture_default_str();
    app.add_option("--key", records_.key_field, "With --format deb822: the field to use as the key")
        ->capture_default_str();
    app.add_option("--encoding", records_.encoding,
                   "Encoding of the file, as listed by `iconv -l`, or bytes to store it unchanged; "
                   "default: UTF-8, or UTF-16 if the file has its byte-order mark");
    app.add_option("--prefix", prefix_, "Prefix to add to every key");
    app.add_option("--batches", batches_, "Number of concurrent batches")
        ->check(CLI::Range(1, 1024))
        ->capture_default_str();
    app.add_flag("--verify", verify_, "Compare the stored data with the file at the end");
  }

  struct Outcome {
    uint64_t records = 0;
    uint64_t bytes = 0;
    double seconds = 0;
    client::RangeSums verified;
  };

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    records_.format = *RecordFormatOf(format_);
    records_.form = context.console.form;
    records_.refuses_quotes = format_option_->count() == 0;
    ASSIGN_OR_RETURN(const Outcome outcome, Load(context));
    const double rate = static_cast<double>(outcome.records) / outcome.seconds;
    Result result{{{"records", outcome.records},
                   {"bytes", outcome.bytes},
                   {"seconds", outcome.seconds},
                   {"records_per_second", rate}},
                  fmt::format("loaded {} records, {}, in {:.1f} s ({}/s)\n",
                              WithCommas(outcome.records), HumanBytes(outcome.bytes),
                              outcome.seconds, WithCommas(static_cast<uint64_t>(rate)))};
    if (verify_) {
      result.json["verified"] = SumsToJson(outcome.verified);
      result.text += fmt::format("verified: {}\n", SumsText(outcome.verified));
    }
    return result;
  }

  absl::StatusOr<Outcome> Load(CommandContext& context) {
    if (file_ != "-") RETURN_IF_ERROR(CheckReadable(file_));
    ASSIGN_OR_RETURN(const std::string prefix, FromText(prefix_, context.console.form));
    ASSIGN_OR_RETURN(client::DataSetClient* const client, context.session.data_sets());
    ASSIGN_OR_RETURN(client::RegionAdmin* const regions, context.session.regions());
    const size_t max_key_bytes = client::kMaxKeyBytes - regions->codec().ToRequestKey("").size();
    const auto open = [&](std::istream& in) {
      return Source(OpenRecords(records_, in), prefix, max_key_bytes);
    };
    if (FileBytes(file_) > 0) {
      std::ifstream file(file_, std::ios::binary);
      RETURN_IF_ERROR(Name(open(file).Check()));
    }
    std::ifstream file;
    if (file_ != "-") file.open(file_, std::ios::binary);
    Source source = open(file_ == "-" ? context.console.in : file);
    LoadVerifier verifier(client, regions);
    if (verify_) RETURN_IF_ERROR(verifier.Prepare(client::PrefixRange(prefix)));
    const env::Instant start = context.clock.Now();
    Outcome outcome;
    RETURN_IF_ERROR(Copy(context, source, client, verifier, outcome));
    outcome.seconds = SecondsSince(context.clock, start);
    if (verify_) {
      ASSIGN_OR_RETURN(outcome.verified, verifier.Verify());
    }
    return outcome;
  }

  // With the name of the file.
  absl::Status Name(const absl::Status& status) const {
    if (status.ok() || file_ == "-") return status;
    return absl::Status(status.code(), fmt::format("{}: {}", file_, FromAbsl(status.message())));
  }

  absl::Status Copy(CommandContext& context, Source& source, client::DataSetClient* client,
                    LoadVerifier& verifier, Outcome& outcome) {
    // What was read and not given to the loader yet.
    client::TimedPairs head;
    absl::StatusOr<std::optional<client::TimedPair>> pair = source.Next();
    for (size_t bytes = 0; pair.ok() && *pair && bytes < kHeadBytes; pair = source.Next()) {
      bytes += (*pair)->key.size() + (*pair)->value.size();
      head.push_back(**std::move(pair));
    }
    if (!pair.ok()) return Name(pair.status());
    ProgressBar progress(context.console, context.clock, "loaded", FileBytes(file_));
    Loader loader(client, batches_);
    absl::Status status;
    const auto add = [&](client::TimedPair one) {
      if (verify_) verifier.Add(one);
      ++outcome.records;
      outcome.bytes += one.key.size() + one.value.size();
      status = loader.Add(std::move(one));
      progress.Update(source.bytes_read(), loader.records_written());
    };
    for (size_t i = 0; i < head.size() && status.ok(); ++i) add(std::move(head[i]));
    head = {};
    for (; status.ok() && pair.ok() && *pair; pair = source.Next()) add(**std::move(pair));
    // What came before a record that cannot be read is written.
    status.Update(loader.Finish());
    if (status.ok()) status = Name(pair.status());
    if (status.ok()) {
      progress.Finish(outcome.records);
      return status;
    }
    return absl::Status(status.code(),
                        fmt::format("{}; {} written before", FromAbsl(status.message()),
                                    Counted(loader.records_written(), "record")));
  }

  std::string file_;
  std::string format_ = "tsv";
  CLI::Option* format_option_ = nullptr;
  RecordOptions records_;
  std::string prefix_;
  size_t batches_ = 16;
  bool verify_ = false;
};

}  // namespace

void DeclareLoadCommand(CommandTree& tree, CLI::App& kv) {
  tree.Add<LoadCommand>(
      kv, "load", "Load the records of a file; no other client may write their keys meanwhile");
}

}  // namespace flotilla::cli
