// What the command line tool reads: JSON, escaped and hexadecimal bytes, shell lines, times, and
// the records of `kv load` in each format. The client's URIs and composite keys are here too.
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <sstream>

#include "client/cli/admin/placement_rule_text.h"
#include "client/toolkit/byte_text.h"
#include "client/toolkit/json.h"
#include "client/toolkit/record_reader.h"
#include "client/toolkit/text_lines.h"
#include "client/toolkit/time_text.h"
#include "common/base/check.h"
#include "flotilla/client/composite_key.h"
#include "flotilla/client/txn_types.h"
#include "flotilla/client/uri.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

void ReadPlacementRules(std::string_view text) {
  const auto rules = cli::ParseRules(text);
  if (!rules.ok()) return;
  for (const steering::v1::PlacementRule& rule : *rules) {
    const auto again = cli::RuleFromJson(cli::RuleToJson(rule));
    CHECK_OK(again.status()) << rule.ShortDebugString();
    CHECK(again->SerializeAsString() == rule.SerializeAsString()) << rule.ShortDebugString();
  }
}

void ReadJson(std::string_view text) {
  const auto json = toolkit::ParseJson(text);
  if (!json.ok()) return;
  const std::string dumped = toolkit::DumpJson(*json);
  const auto again = toolkit::ParseJson(dumped);
  CHECK_OK(again.status()) << dumped;
  CHECK(toolkit::DumpJson(*again) == dumped) << dumped;
  CHECK_OK(toolkit::ParseJson(toolkit::DumpJson(*json, /*indent=*/2)).status());
  toolkit::TakeBytes(*json, "key").status().IgnoreError();
  ReadPlacementRules(text);
}

void ReadTime(std::string_view text) {
  constexpr int64_t kNowMs = 1'800'000'000'000;
  const absl::TimeZone zone = absl::FixedTimeZone(5 * 3600);
  const auto timestamp = toolkit::ParseTime(text, kNowMs, zone);
  if (!timestamp.ok()) return;
  const auto again = toolkit::ParseTime(toolkit::TimestampText(*timestamp), kNowMs, zone);
  CHECK_OK(again.status()) << *timestamp;
  CHECK_EQ(client::UnixTimeOf(*again).count(), client::UnixTimeOf(*timestamp).count());
}

void ReadCompositeKey(std::string_view text) {
  const auto back = client::DecodeKey<std::string, int>(client::EncodeKey(text, -1));
  CHECK_OK(back.status());
  CHECK(std::get<0>(*back) == text);
  const auto parts = client::DecodeKey<std::string, int64_t>(text);
  if (parts.ok()) CHECK(client::EncodeKey(std::get<0>(*parts), std::get<1>(*parts)) == text);
}

void ReadBytes(std::string_view text) {
  for (const auto form : {toolkit::ByteForm::kEscaped, toolkit::ByteForm::kHex}) {
    toolkit::FromText(text, form).status().IgnoreError();
    const auto back = toolkit::FromText(toolkit::ToText(text, form), form);
    CHECK_OK(back.status());
    CHECK(*back == text);
    toolkit::Json object = toolkit::Json::object();
    toolkit::AddBytes(object, "name", text, form);
    const auto json = toolkit::ParseJson(toolkit::DumpJson(object));
    CHECK_OK(json.status());
    const auto taken = toolkit::TakeBytes(*json, "name");
    CHECK_OK(taken.status());
    CHECK(*taken == text);
  }
  toolkit::SplitWords(text).status().IgnoreError();
  ReadTime(text);
  client::ParseUri(text).status().IgnoreError();
  ReadCompositeKey(text);
}

// `format` none: it is inferred.
void ReadRecords(std::optional<toolkit::RecordFormat> format, toolkit::ByteForm form,
                 std::string_view text) {
  std::istringstream in{std::string(text)};
  const auto reader = format ? toolkit::OpenRecords({.format = *format, .form = form}, in)
                             : toolkit::OpenRecordsOfAnyFormat({.form = form}, in, "");
  std::map<std::string, client::TimedPair> pairs;
  while (true) {
    const auto record = reader->Next();
    if (!record.ok()) return;
    if (!record->has_value()) break;
    if (!(*record)->key.empty()) pairs[(*record)->key] = {(*record)->key, (*record)->value};
  }
  CHECK_LE(reader->bytes_read(), text.size());
  // A dump of the pairs is recognized, and read as the same pairs.
  for (const auto dumped : {toolkit::RecordFormat::kTsv, toolkit::RecordFormat::kJsonl}) {
    std::string written;
    for (const auto& [key, pair] : pairs) {
      const bool is_first = written.empty() && pairs.size() > 1;
      written +=
          (is_first ? toolkit::FormatFirstRecord : toolkit::FormatRecord)(dumped, pair, form);
    }
    std::istringstream again{written};
    const auto second = toolkit::OpenRecordsOfAnyFormat({.form = form}, again, "");
    for (const auto& [key, pair] : pairs) {
      const auto record = second->Next();
      CHECK_OK(record.status()) << written;
      CHECK(*record == pair) << written;
    }
  }
}

class CliTextTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    FuzzInput in(input);
    const uint64_t what = in.Below(7);
    if (what == 0) return ReadJson(in.Rest());
    if (what == 1) return ReadBytes(in.Rest());
    const auto form = in.Bool() ? toolkit::ByteForm::kHex : toolkit::ByteForm::kEscaped;
    const std::optional<toolkit::RecordFormat> formats[] = {
        toolkit::RecordFormat::kTsv, toolkit::RecordFormat::kJsonl, toolkit::RecordFormat::kDeb822,
        toolkit::RecordFormat::kCsv, std::nullopt};
    ReadRecords(formats[what - 2], form, in.Rest());
  }
  std::vector<std::string> Seeds() const override {
    const std::string zero(1, '\0');
    return {zero + R"({"a": [1, -2, 3.5e10, true, null], "b": {"c": "\u00e9\ud83d\ude00\n"}})",
            zero + "18446744073709551615",
            "\1\\x00\\n'two words' \"three\"",
            "\1" + std::string("\0\xff\xc3\xa9", 4),
            "\1 2027-01-05T14:03:20.5+01:00",
            "\1 14:03 UTC",
            "\1 1 hour 30 min ago",
            "\1@1800000000",
            "\1flotilla://a,b:1/k%41?timeout=5s&threads=2&transport=unary",
            "\1" + client::EncodeKey("a" + zero, 7),
            "\1 471352118345138178",
            "\2" + zero + "key\\t\tvalue\nsecond\t\n",
            "\2\1"
            "6b\t76\n",
            "\3" + zero + "{\"key\":\"k\",\"value_hex\":\"00ff\"}\n",
            "\4" + zero + "Package: a\nVersion: 1\n more\n\nPackage: b\n",
            "\5" + zero + "value;key;ttl_seconds\r\n\"a\"\"\nb\";k;60\r\n",
            "\6" + zero + "key\tvalue\t\nkey\tvalue\nz\t\"x\"\n"};
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeCliTextTarget() { return std::make_unique<CliTextTarget>(); }

}  // namespace flotilla::fuzz
