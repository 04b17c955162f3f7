// `flotilla kv load`: writes the records of a file.
#include <spdlog/fmt/fmt.h>
#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "client/cli/command.h"
#include "client/cli/data/kv_keys.h"
#include "client/cli/data/loader.h"
#include "client/cli/option_values.h"
#include "client/sdk/data_set.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/range_reader.h"
#include "client/toolkit/record_reader.h"
#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::cli {
namespace {

// Verifies that what was loaded is stored: keeps a hash of the last record of each key and compares
// with the cluster. Its memory grows with the number of keys.
class LoadVerifier {
 public:
  // Before the load: looks whether `range`, where all keys will be, is empty. If it is, the stores
  // compute the checksum later; if not, every pair of the range is read.
  absl::Status Prepare(const CommandContext& context, client::Range range) {
    range_ = std::move(range);
    ASSIGN_OR_RETURN(const KeyView view, KeyView::Open(context, {.is_long_lived = false}));
    ASSIGN_OR_RETURN(const client::RawClient::Pairs pairs,
                     view.Scan(range_, {.limit = 1, .key_only = true}).NextPage());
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
  absl::StatusOr<client::RangeSums> Verify(const CommandContext& context) const {
    ASSIGN_OR_RETURN(const KeyView view, KeyView::Open(context, {}));
    if (!was_empty_ || !expiring_.empty() || view.is_transactional()) return VerifyByReading(view);
    uint64_t hash_sum = 0;
    for (const auto& [key_hash, pair_hash] : pair_hashes_) hash_sum += pair_hash;
    ASSIGN_OR_RETURN(const client::RangeSums stored, view.Sum(range_));
    if (stored.checksum.keys == pair_hashes_.size() && stored.hash_sum == hash_sum) return stored;
    return absl::DataLossError(
        fmt::format("verification failed: loaded {} keys, checksum {:016x}; the cluster holds {} "
                    "keys, checksum {:016x}",
                    pair_hashes_.size(), hash_sum, stored.checksum.keys, stored.hash_sum));
  }

 private:
  absl::StatusOr<client::RangeSums> VerifyByReading(const KeyView& view) const {
    client::RangeSums found;
    size_t expiring_found = 0;
    ASSIGN_OR_RETURN(const std::unique_ptr<toolkit::RangeReader> reader,
                     view.Read(range_, {.order = toolkit::RangeReader::Order::kAny}));
    while (true) {
      ASSIGN_OR_RETURN(const client::TimedPairs pairs, reader->NextPage());
      if (pairs.empty()) break;
      for (const client::TimedPair& pair : pairs) {
        const auto it = pair_hashes_.find(Xxh3(pair.key));
        if (it == pair_hashes_.end()) continue;
        found += view.SumOf(pair);
        if (expiring_.contains(it->first)) ++expiring_found;
        if (PairHash(pair.key, pair.value) != it->second) {
          return absl::DataLossError(
              fmt::format("verification failed: key {} does not hold the loaded value",
                          toolkit::ToText(pair.key)));
        }
      }
    }
    const size_t expired = expiring_.size() - expiring_found;
    const size_t missing = pair_hashes_.size() - found.checksum.keys - expired;
    if (missing == 0) return found;
    return absl::DataLossError(fmt::format("verification failed: {} of {} loaded keys are missing",
                                           missing, pair_hashes_.size()));
  }

  client::Range range_;
  bool was_empty_ = false;
  absl::flat_hash_map<uint64_t, uint64_t> pair_hashes_;  // By the key's hash.
  absl::flat_hash_set<uint64_t> expiring_;               // Hashes of keys with a TTL.
};

// A stream can be read only once, so only this much of it is checked before anything is written.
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

// The records of a file, with the keys that they will have. One that the cluster would refuse is an
// error here, before it is written.
class Source {
 public:
  Source(const CommandContext* context, std::unique_ptr<toolkit::RecordReader> reader,
         std::string prefix, size_t max_key_bytes)
      : context_(*context),
        reader_(std::move(reader)),
        prefix_(std::move(prefix)),
        max_key_bytes_(max_key_bytes) {}

  absl::StatusOr<std::optional<Loader::Record>> Next() {
    ASSIGN_OR_RETURN(std::optional<client::TimedPair> pair, reader_->Next());
    if (!pair) return std::nullopt;
    if (pair->key.empty()) return reader_->Error("the key is empty");
    pair->key.insert(0, prefix_);
    if (pair->key.size() > max_key_bytes_) {
      return reader_->Error(
          fmt::format("the key is {} bytes, the limit is {}", pair->key.size(), max_key_bytes_));
    }
    if (context_.transactional) RETURN_IF_ERROR(CheckTransactional(*pair));
    return std::optional(Loader::Record{*std::move(pair), reader_->line_number()});
  }
  // Reads all that is left, to see whether it can be read.
  absl::Status Check() {
    while (true) {
      ASSIGN_OR_RETURN(const std::optional<Loader::Record> record, Next());
      if (!record) return absl::OkStatus();
    }
  }
  const toolkit::RecordReader& reader() const { return *reader_; }

 private:
  absl::Status CheckTransactional(const client::TimedPair& pair) {
    if (pair.ttl_seconds > 0) {
      return reader_->Error(
          fmt::format("the record has {}, but {}", toolkit::kTtlField, kNoTxnTtl));
    }
    // Only a store knows whether its cluster reserves plain keys that begin with these letters.
    const bool may_be_reserved = context_.client_options.api_version == client::ApiVersion::kV1 &&
                                 (pair.key.front() == 'r' || pair.key.front() == 'x');
    if (!may_be_reserved || std::exchange(has_asked_store_, true)) return absl::OkStatus();
    ASSIGN_OR_RETURN(client::TxnClient* const client, context_.session.transactions());
    const absl::Status status = client->Get(pair.key).status();
    return absl::IsFailedPrecondition(status) ? reader_->Error(FromAbsl(status.message())) : status;
  }

  const CommandContext& context_;
  const std::unique_ptr<toolkit::RecordReader> reader_;
  const std::string prefix_;
  const size_t max_key_bytes_;
  bool has_asked_store_ = false;
};

class LoadCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("file", file_, "File to read; -: standard input")
        ->required()
        ->type_name(kFileType);
    app.add_option("--format", format_,
                   "Format: tsv, jsonl, csv (as written by spreadsheets) or deb822 (as written by "
                   "`apt-cache dumpavail`); default: inferred from the content and the name")
        ->check(CLI::IsMember({"tsv", "jsonl", "csv", "deb822"}));
    key_option_ =
        app.add_option("--key", records_.key_field, "With deb822: the field to use as the key")
            ->capture_default_str();
    auto* header = app.add_flag_callback(
        "--header", [this] { records_.header = toolkit::HeaderRow::kPresent; },
        "With tsv and csv: the first row names the columns");
    app.add_flag_callback(
           "--no-header", [this] { records_.header = toolkit::HeaderRow::kAbsent; },
           "With tsv and csv: every row is a record")
        ->excludes(header);
    app.add_flag("--ignore-extra", records_.ignores_other_columns,
                 "Drop other columns and JSON members than the key, the value and ttl_seconds");
    app.add_option("--encoding", records_.encoding,
                   "Encoding of the file, as listed by `iconv -l`, or bytes to store it unchanged; "
                   "default: UTF-8. A byte-order mark overrides it");
    app.add_option("--prefix", prefix_, "Prefix to add to every key");
    app.add_option("--batches", batches_, "Number of concurrent batches")
        ->check(CLI::Range(1, 1024))
        ->capture_default_str();
    app.add_flag("--verify", verify_, "Compare the stored data with the file at the end");
    AddExamples(app, {"kv load prices.csv --prefix price/ --verify",
                      "kv load backup.jsonl --transactional"});
  }

  struct Outcome {
    uint64_t records = 0;
    uint64_t bytes = 0;
    double seconds = 0;
    toolkit::RecordFormat format = toolkit::RecordFormat::kTsv;
    std::vector<std::string> notes;
    client::RangeSums verified;
    // If not empty, nothing was loaded.
    std::string misuse;
  };

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (!format_.empty()) records_.format = *toolkit::RecordFormatOf(format_);
    records_.form = context.console.form;
    records_.refuses_other_members = !records_.ignores_other_columns;
    Outcome outcome;
    const absl::Status status = Load(context, outcome);
    if (!outcome.misuse.empty()) return Misuse(outcome.misuse);
    for (const std::string& note : outcome.notes)
      context.console.err << "flotilla: " << Origin() << note << '\n';
    RETURN_IF_ERROR(status);
    const double rate = static_cast<double>(outcome.records) / outcome.seconds;
    Result result{
        {{"records", outcome.records},
         {"bytes", outcome.bytes},
         {"seconds", outcome.seconds},
         {"records_per_second", rate},
         {"format", toolkit::RecordFormatName(outcome.format)}},
        fmt::format("loaded {} records, {}, in {:.1f} s ({}/s)\n",
                    toolkit::WithCommas(outcome.records), toolkit::HumanBytes(outcome.bytes),
                    outcome.seconds, toolkit::WithCommas(static_cast<uint64_t>(rate)))};
    if (!outcome.notes.empty()) result.json["notes"] = outcome.notes;
    if (verify_) {
      result.json["verified"] = toolkit::SumsToJson(outcome.verified);
      result.text += fmt::format("verified: {}\n", toolkit::SumsText(outcome.verified));
    }
    return result;
  }

  // Names an option that has no effect on this format; empty: there is none.
  std::string FindMisuse(toolkit::RecordFormat format) const {
    const bool is_stanzas = format == toolkit::RecordFormat::kDeb822;
    const char* option = nullptr;
    if (!is_stanzas && !key_option_->empty()) option = "--key";
    if (is_stanzas || format == toolkit::RecordFormat::kJsonl) {
      if (records_.header == toolkit::HeaderRow::kPresent) option = "--header";
      if (records_.header == toolkit::HeaderRow::kAbsent) option = "--no-header";
    }
    if (is_stanzas && records_.ignores_other_columns) option = "--ignore-extra";
    if (is_stanzas && records_.form == toolkit::ByteForm::kHex && prefix_.empty()) option = "--hex";
    if (option == nullptr) return "";
    return fmt::format(
        "{} does not apply to {}{}", option, toolkit::RecordFormatName(format),
        format_.empty() ? ", the format that was inferred; --format selects another" : "");
  }

  absl::Status Load(CommandContext& context, Outcome& outcome) {
    if (file_ != "-") RETURN_IF_ERROR(CheckReadable(file_));
    ASSIGN_OR_RETURN(const std::string prefix, toolkit::FromText(prefix_, context.console.form));
    ASSIGN_OR_RETURN(client::RegionAdmin* const regions, context.regions());
    const size_t max_key_bytes = client::kMaxKeyBytes - regions->codec().ToRequestKey("").size();
    const auto open = [&](std::istream& in) {
      return Source(&context,
                    format_.empty() ? toolkit::OpenRecordsOfAnyFormat(records_, in, file_)
                                    : toolkit::OpenRecords(records_, in),
                    prefix, max_key_bytes);
    };
    const env::Instant start = context.clock.Now();
    std::ifstream file;
    if (file_ != "-") file.open(file_, std::ios::binary);
    Source source = open(file_ == "-" ? context.console.in : file);
    outcome.format = source.reader().format();
    outcome.misuse = FindMisuse(outcome.format);
    if (!outcome.misuse.empty()) return absl::OkStatus();
    if (FileBytes(file_) > 0) {
      std::ifstream again(file_, std::ios::binary);
      RETURN_IF_ERROR(Name(open(again).Check()));
    }
    LoadVerifier verifier;
    if (verify_) RETURN_IF_ERROR(verifier.Prepare(context, client::PrefixRange(prefix)));
    const absl::Status copied = Copy(context, source, verifier, outcome);
    outcome.seconds = SecondsSince(context.clock, start);
    outcome.notes = source.reader().notes();
    if (format_.empty() &&
        toolkit::RecordFormatOfFile(file_).value_or(outcome.format) != outcome.format) {
      outcome.notes.push_back(
          fmt::format("it was read as {} despite its name; --format selects another format",
                      toolkit::RecordFormatName(outcome.format)));
    }
    RETURN_IF_ERROR(copied);
    if (verify_) {
      ASSIGN_OR_RETURN(outcome.verified, verifier.Verify(context));
    }
    return absl::OkStatus();
  }

  std::string Origin() const { return file_ == "-" ? "" : file_ + ": "; }
  // With the name of the file.
  absl::Status Name(const absl::Status& status) const {
    if (status.ok()) return status;
    return absl::Status(status.code(), Origin() + std::string(status.message()));
  }

  absl::Status Copy(CommandContext& context, Source& source, LoadVerifier& verifier,
                    Outcome& outcome) {
    // What was read and not given to the loader yet.
    std::vector<Loader::Record> head;
    absl::StatusOr<std::optional<Loader::Record>> next = source.Next();
    for (size_t bytes = 0; next.ok() && *next && bytes < kHeadBytes; next = source.Next()) {
      bytes += (*next)->pair.key.size() + (*next)->pair.value.size();
      head.push_back(**std::move(next));
    }
    if (!next.ok()) return Name(next.status());
    ProgressBar progress(context.console, context.clock, "loaded", FileBytes(file_));
    ASSIGN_OR_RETURN(const std::unique_ptr<Loader> loader,
                     Loader::Open(context, batches_, /*is_large=*/next->has_value()));
    bool is_writing = true;
    const auto add = [&](Loader::Record record) {
      if (verify_) verifier.Add(record.pair);
      ++outcome.records;
      outcome.bytes += record.pair.key.size() + record.pair.value.size();
      is_writing = loader->Add(std::move(record));
      progress.Update(source.reader().bytes_read(), loader->records_written());
    };
    for (size_t i = 0; i < head.size() && is_writing; ++i) add(std::move(head[i]));
    head = {};
    for (; is_writing && next.ok() && *next; next = source.Next()) add(**std::move(next));
    // What came before a record that cannot be read is written.
    RETURN_IF_ERROR(loader->Finish());
    if (!next.ok()) {
      return WithProgress(Name(next.status()),
                          toolkit::Counted(outcome.records, "record") + " written before");
    }
    progress.Finish(outcome.records);
    return absl::OkStatus();
  }

  std::string file_;
  std::string format_;  // Empty: it is inferred.
  const CLI::Option* key_option_ = nullptr;
  toolkit::RecordOptions records_;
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
