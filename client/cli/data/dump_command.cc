// `flotilla kv dump` and `kv checksum`: what reads all pairs of a range.
#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "client/cli/command.h"
#include "client/cli/data/kv_keys.h"
#include "client/cli/data/left_out.h"
#include "client/cli/data/output_file.h"
#include "client/cli/option_values.h"
#include "client/toolkit/range_reader.h"
#include "client/toolkit/record_lines.h"
#include "client/toolkit/record_reader.h"
#include "client/toolkit/table.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

class DumpCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    range_.Declare(app);
    app.add_option("--concurrency", scans_, "Number of regions read concurrently")
        ->check(CLI::Range(1, 1024))
        ->capture_default_str();
    app.add_option("--format", format_name_,
                   "Format: tsv or jsonl; default: as the extension of --output says, else tsv")
        ->check(CLI::IsMember({"tsv", "jsonl"}));
    app.add_option("--output", output_,
                   "Output file, replaced once the dump is complete; default: standard output")
        ->type_name(kFileType);
    DeclareAtOption(app, at_);
    hint_.Declare(app);
    AddExamples(app, {"kv dump --transactional --format jsonl --output backup.jsonl"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    if (at_ != 0 && !context.transactional) return Misuse(kAtNeedsTxn);
    if (output_ == "-" || output_ == "/dev/stdout") output_.clear();
    if (console.json && output_.empty()) {
      if (format_name_ == "tsv") {
        return Misuse(
            "--json prints the records as jsonl; for --format tsv, name an --output file");
      }
      format_name_ = "jsonl";
    }
    format_ = !format_name_.empty()
                  ? *toolkit::RecordFormatOf(format_name_)
                  : toolkit::RecordFormatOfFile(output_).value_or(toolkit::RecordFormat::kTsv);
    if (format_ == toolkit::RecordFormat::kCsv) {
      return Misuse(
          "a dump cannot be csv: pass --format tsv or jsonl, or use `flotilla query --csv`");
    }
    ASSIGN_OR_RETURN(const client::Range range, range_.Read(console.form));
    ASSIGN_OR_RETURN(const KeyView view, KeyView::Open(context, {.at = at_}));
    RETURN_IF_ERROR(Dump(context, view, range));
    Json json{{"records", records_}, {"file", output_}};
    view.ReportTimestamp(console, json);
    hint_.Report(context, {.heading = "not dumped", .range = range}, json);
    Result result;
    if (!output_.empty()) {
      result.json = std::move(json);
      result.text =
          fmt::format("dumped {} records to {}\n", toolkit::WithCommas(records_), output_);
    }
    return result;
  }

  absl::Status Dump(CommandContext& context, const KeyView& view, const client::Range& range) {
    const Console& console = context.console;
    uint64_t total = 0;
    if (console.shows_progress() && !view.is_transactional()) {
      // The stores do the counting, but it is a full scan: only if the progress bar is shown.
      ASSIGN_OR_RETURN(const client::RangeSums sums, view.Sum(range));
      total = sums.checksum.keys;
    }
    ASSIGN_OR_RETURN(const std::unique_ptr<toolkit::RangeReader> reader,
                     view.Read(range, {.scans = scans_}));
    ProgressBar progress(console, context.clock, "dumped", total);
    std::unique_ptr<OutputFile> file;
    if (!output_.empty()) {
      ASSIGN_OR_RETURN(file, OutputFile::Open(output_));
    }
    while (true) {
      ASSIGN_OR_RETURN(client::TimedPairs pairs, reader->NextPage());
      if (pairs.empty()) break;
      if (records_ == 0 && pairs.size() == 1) {
        // How the first record is written depends on whether it is the only one.
        ASSIGN_OR_RETURN(client::TimedPairs next, reader->NextPage());
        std::move(next.begin(), next.end(), std::back_inserter(pairs));
      }
      RETURN_IF_ERROR(Write(console, pairs, file.get()));
      progress.Update(records_, records_);
    }
    if (file != nullptr) RETURN_IF_ERROR(file->Commit());
    progress.Finish(records_);
    return absl::OkStatus();
  }

  // Without escapes, a field of tsv ends at a tab or with the line.
  bool CanWrite(const Console& console, const client::TimedPair& pair) const {
    if (console.form != toolkit::ByteForm::kLiteral || format_ != toolkit::RecordFormat::kTsv)
      return true;
    const std::string text = '\t' + pair.value;
    std::string_view line = text;
    return toolkit::TakeTtlField(line).empty() &&
           pair.key.find_first_of("\t\r\n") == pair.key.npos &&
           pair.value.find_first_of("\r\n") == pair.value.npos;
  }

  // `file`: null for standard output.
  absl::Status Write(const Console& console, const client::TimedPairs& pairs, OutputFile* file) {
    std::string text;
    for (const client::TimedPair& pair : pairs) {
      if (!CanWrite(console, pair)) {
        return absl::InvalidArgumentError(fmt::format(
            "the pair of key {} has a tab or a line end, which tsv cannot hold with --literal",
            toolkit::ToField(pair.key, toolkit::ByteForm::kEscaped)));
      }
      const bool is_first = records_ == 0 && text.empty() && pairs.size() > 1;
      text += (is_first ? toolkit::FormatFirstRecord : toolkit::FormatRecord)(format_, pair,
                                                                              console.form);
    }
    records_ += pairs.size();
    if (file != nullptr) return file->Write(text);
    console.out << text;
    return console.CheckOutput();
  }

  RangeArguments range_;
  size_t scans_ = 8;
  std::string format_name_;
  toolkit::RecordFormat format_ = toolkit::RecordFormat::kTsv;
  std::string output_;
  client::Timestamp at_ = 0;
  LeftOutHint hint_;
  uint64_t records_ = 0;
};

class ChecksumCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    range_.Declare(app);
    scans_option_ =
        app.add_option("--concurrency", scans_,
                       "With --read or --transactional: number of regions read concurrently")
            ->check(CLI::Range(1, 1024))
            ->capture_default_str();
    app.add_flag("--read", read_,
                 "Read all pairs and compute the checksum locally instead of in the stores");
    DeclareAtOption(app, at_);
    hint_.Declare(app);
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (at_ != 0 && !context.transactional) return Misuse(kAtNeedsTxn);
    if (!read_ && !context.transactional && !scans_option_->empty())
      return Misuse("--concurrency needs --read or --transactional");
    ASSIGN_OR_RETURN(const client::Range range, range_.Read(context.console.form));
    ASSIGN_OR_RETURN(const KeyView view, KeyView::Open(context, {.at = at_}));
    ASSIGN_OR_RETURN(const client::RangeSums sums,
                     read_ ? view.ReadAndSum(range, scans_) : view.Sum(range, scans_));
    Json json = toolkit::SumsToJson(sums);
    view.ReportTimestamp(context.console, json);
    hint_.Report(context, {.heading = "not counted", .range = range}, json);
    return Result{std::move(json), toolkit::SumsText(sums) + "\n"};
  }

  RangeArguments range_;
  size_t scans_ = 8;
  const CLI::Option* scans_option_ = nullptr;
  client::Timestamp at_ = 0;
  LeftOutHint hint_;
  bool read_ = false;
};

}  // namespace

void DeclareDumpCommands(CommandTree& tree, CLI::App& kv) {
  tree.Add<DumpCommand>(kv, "dump", "Write the pairs of a range to a file or to standard output");
  tree.Add<ChecksumCommand>(kv, "checksum",
                            "Print the number of pairs, the size and the checksum of a range");
}

}  // namespace flotilla::cli
