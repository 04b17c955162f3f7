// `flotilla region split`: at keys, into parts with as many keys each, or ahead of a load.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "client/cli/admin/region_text.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/sdk/even_split.h"
#include "common/base/status_macros.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::cli {
namespace {

// A new region reports to PD once it has elected a leader.
constexpr double kSplitReportSeconds = 5;

// The keys that cut all words of these letters into equal parts.
absl::StatusOr<std::vector<std::string>> SpellSplitKeys(const std::string& prefix,
                                                        const std::string& letters,
                                                        uint64_t parts) {
  std::set<unsigned char> sorted;
  for (size_t i = 0; i < letters.size(); ++i) {
    const unsigned char first = letters[i];
    const bool is_range = i + 2 < letters.size() && letters[i + 1] == '-' &&
                          absl::ascii_isalnum(first) && absl::ascii_isalnum(letters[i + 2]) &&
                          letters[i] < letters[i + 2];
    if (is_range) i += 2;
    for (int letter = first; letter <= static_cast<unsigned char>(letters[i]); ++letter)
      sorted.insert(static_cast<unsigned char>(letter));
  }
  const std::string digits(sorted.begin(), sorted.end());
  if (digits.size() < 2) return absl::InvalidArgumentError("--alphabet needs two different bytes");
  // With so many words, rounding changes a part by at most an eighth.
  uint64_t words = digits.size();
  while (words % parts != 0 && words < 8 * parts) words *= digits.size();
  std::vector<std::string> keys;
  for (uint64_t part = 1; part < parts; ++part) {
    std::string& key = keys.emplace_back(prefix);
    for (uint64_t rest = part * words / parts, unit = words; rest > 0; rest %= unit) {
      unit /= digits.size();
      key += digits[rest / unit];
    }
  }
  return keys;
}

class SplitCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    auto* words = app.add_option("keys", words_, "Keys at which to split; each starts a region");
    auto* keys = app.add_option("--key", keys_, "The same, for keys that look like a region's id");
    auto* id = app.add_option("--id", id_, "Region to halve, or to split at the given keys");
    app.add_option("--prefix", prefix_, "Cut the keys that begin with this into parts")
        ->excludes(words, keys, id);
    parts_option_ = app.add_option("--parts", parts_,
                                   "Number of parts for --id, --prefix or else the whole keyspace. "
                                   "All keys are read, so "
                                   "that each part gets as many")
                        ->check(CLI::Range(uint64_t{2}, client::kMaxSplitParts))
                        ->capture_default_str()
                        ->excludes(words, keys);
    app.add_option("--alphabet", alphabet_,
                   "Read no keys, but assume that these characters follow the prefix equally often")
        ->excludes(words, keys, id);
    AddExamples(app, {"region split m t", "region split --id 147",
                      "region split --prefix orders/ --parts 16",
                      "region split --prefix users/ --parts 16 --alphabet 0-9a-f"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (words_.empty() && keys_.empty() && !id_ && !prefix_) {
      if (parts_option_->empty()) {
        return Misuse("give keys to split at, --id to halve a region, or --prefix with --parts");
      }
      prefix_ = "";
    }
    for (const auto* texts : {&words_, &keys_}) {
      if (std::ranges::count(*texts, "") > 0)
        return absl::InvalidArgumentError("a split key is empty");
    }
    ASSIGN_OR_RETURN(admin_, context.session.admin());
    ASSIGN_OR_RETURN(regions_, context.regions());
    ASSIGN_OR_RETURN(const std::string note, TellIdFromKey());
    ASSIGN_OR_RETURN(const std::vector<std::string> keys, ChooseKeys(context));
    ASSIGN_OR_RETURN(const std::vector<metapb::Region> parts, regions_->Split(keys));
    Result result = DescribeParts(context, parts);
    result.complaint = note;
    return result;
  }

  // Other commands take a region's id first. Here it has always been a key, so a number is an id
  // only beside --key. Returns a note if it may have been meant as one.
  absl::StatusOr<std::string> TellIdFromKey() {
    uint64_t number = 0;
    if (id_ || words_.empty() || !absl::SimpleAtoi(words_[0], &number) || number == 0 ||
        std::to_string(number) != words_[0]) {
      return "";
    }
    const absl::Status found = admin_->RegionById(RegionId(number)).status();
    if (absl::IsNotFound(found)) return "";
    RETURN_IF_ERROR(found);
    if (words_.size() == 1 && !keys_.empty()) {
      id_ = number;
      words_.clear();
      return "";
    }
    return fmt::format("{0} was taken as a key. To split region {0}, use --id {0}", number);
  }

  absl::StatusOr<std::vector<std::string>> ChooseKeys(CommandContext& context) const {
    const toolkit::ByteForm form = context.console.form;
    if (prefix_) return CutPrefix(context);
    std::vector<std::string> keys;
    for (const auto* texts : {&words_, &keys_}) {
      for (const std::string& text : *texts) {
        ASSIGN_OR_RETURN(keys.emplace_back(), toolkit::FromText(text, form));
      }
    }
    if (!id_) return keys;
    ASSIGN_OR_RETURN(const KeyRange range, RangeOfRegion(context));
    if (keys.empty()) return CutEvenly(context, range, fmt::format("region {}", *id_));
    for (const std::string& key : keys) {
      if (range.Contains(regions_->codec().ToRequestKey(key))) continue;
      return absl::InvalidArgumentError(fmt::format(
          "region {} does not hold the key {}; see `flotilla region key`. Nothing was split", *id_,
          context.console.Text(key)));
    }
    return keys;
  }

  // The request keys of the region that belong to the selected keys.
  absl::StatusOr<KeyRange> RangeOfRegion(const CommandContext& context) const {
    const client::KeyCodec& codec = regions_->codec();
    ASSIGN_OR_RETURN(const pdpb::Region region, admin_->RegionById(RegionId(*id_)));
    KeyRange range = codec.ToRegionRange(codec.WholeRange());
    range.start = std::max(range.start, region.region().start_key());
    const std::string& end = region.region().end_key();
    if (!end.empty() && (range.end.empty() || end < range.end)) range.end = end;
    if (!range.IsEmpty()) return codec.ToRequestBounds(range);
    return absl::InvalidArgumentError(fmt::format(
        "region {} holds no {} keys of keyspace {}; select its keys with --keyspace and "
        "--transactional",
        *id_, context.transactional ? "transactional" : "raw", context.client_options.keyspace));
  }

  absl::StatusOr<std::vector<std::string>> CutPrefix(CommandContext& context) const {
    if (regions_->codec().is_hashed()) {
      return absl::InvalidArgumentError(
          "the keyspace is partitioned by hash, so a prefix lies in all of its regions already");
    }
    ASSIGN_OR_RETURN(const std::string prefix, toolkit::FromText(*prefix_, context.console.form));
    const client::Range range = client::PrefixRange(prefix);
    if (!alphabet_) {
      return CutEvenly(context, regions_->codec().ToRequestRange({range.start, range.end}),
                       "the prefix");
    }
    if (!std::ranges::all_of(*alphabet_, absl::ascii_isascii)) {
      return absl::InvalidArgumentError(
          "--alphabet takes single bytes; write those beyond ASCII as \\xHH, or name the keys");
    }
    ASSIGN_OR_RETURN(const std::string letters,
                     toolkit::FromText(*alphabet_, context.console.form));
    return SpellSplitKeys(prefix, letters, parts_);
  }

  absl::StatusOr<std::vector<std::string>> CutEvenly(CommandContext& context, const KeyRange& range,
                                                     const std::string& what) const {
    ASSIGN_OR_RETURN(const client::RangeSource source, context.range_source());
    StatusLine line(context.console);
    auto keys = client::FindEvenSplit(source, range, parts_, [&line](uint64_t count) {
      line.Show(fmt::format("read {}", toolkit::Counted(count, "key")));
    });
    if (!absl::IsFailedPrecondition(keys.status())) return keys;
    return absl::FailedPreconditionError(
        fmt::format("{} cannot be split: {}. Name the keys, or use --prefix with --alphabet", what,
                    std::string(keys.status().message())));
  }

  Result DescribeParts(CommandContext& context, const std::vector<metapb::Region>& parts) const {
    if (parts.empty()) {
      return {{{"regions", Json::array()}},
              "nothing to split: a region starts at each of these keys\n"};
    }
    // So that the next command finds the parts. The split has succeeded even if this wait fails.
    std::vector<metapb::Region> unknown = parts;
    Patience(kSplitReportSeconds)
        .Await(context, "PD does not know the parts", [&] { return admin_->DropKnown(unknown); })
        .IgnoreError();
    Json list = Json::array();
    toolkit::Table table({">REGION", "START", "END", "STORES"});
    const client::KeyCodec& codec = regions_->codec();
    for (const metapb::Region& part : parts) {
      pdpb::Region region;
      *region.mutable_region() = part;
      list.push_back(RegionToJson(codec, region, context.console));
      table.AddRow({std::to_string(part.id()),
                    BoundaryLabel(codec, part.start_key(), context.console),
                    BoundaryLabel(codec, part.end_key(), context.console), PeersText(region)});
    }
    return {{{"regions", std::move(list)}}, table.Take()};
  }

  std::vector<std::string> words_;
  std::vector<std::string> keys_;
  std::optional<uint64_t> id_;
  std::optional<std::string> prefix_;
  std::optional<std::string> alphabet_;
  uint64_t parts_ = 2;
  const CLI::Option* parts_option_ = nullptr;
  client::Admin* admin_ = nullptr;
  client::RegionAdmin* regions_ = nullptr;
};

}  // namespace

void DeclareSplitCommand(CommandTree& tree, CLI::App& region) {
  tree.Add<SplitCommand>(region, "split", "Split regions at keys, or into equal parts");
}

}  // namespace flotilla::cli
