// What the HTTP API for data parses: batches, imports, lists of ETags, query parameters and
// cursors.
#include <nlohmann/json.hpp>
#include <sstream>

#include "absl/strings/escaping.h"
#include "client/toolkit/record_reader.h"
#include "client/web/data/batch.h"
#include "client/web/data/cursor.h"
#include "common/base/check.h"
#include "common/base/checksum.h"
#include "common/http/url.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

namespace data = web::data;

void ReadBatch(std::string_view text) {
  const auto batch = data::ParseBatch(text, {data::Space::kTxn, 100});
  if (!batch.ok()) return;
  const toolkit::Json json = toolkit::ParseJson(text).value();
  CHECK_EQ(batch->operations.size(), json.value("operations", toolkit::Json::array()).size());
  CHECK_EQ(batch->conditions.size(), json.value("conditions", toolkit::Json::array()).size());
  data::Values values;
  for (const std::string& key : batch->KeysToRead()) values[key] = {key, 1};
  const data::Operations* const branch = batch->Branch(values);
  CHECK_LE(batch->Writes(values).size(), values.size() + (branch == nullptr ? 0 : branch->size()));
  CHECK_EQ(batch->ResultsToJson(values, toolkit::ByteForm::kLiteral).size(),
           branch == nullptr ? 0 : branch->size());
  CHECK(batch->MayWrite() || batch->Writes(values).empty());
  CHECK_EQ(batch->FailedToJson(values, toolkit::ByteForm::kHex).size(),
           batch->Failed(values).size());
}

void ReadScan(std::string_view query) {
  const http::Parameters parameters = http::ParseQuery(query);
  auto arguments = data::ParseArguments(
      parameters, {"hex", "ttl", "format", "prefix", "start", "end", "limit", "reverse", "cursor",
                   "revisions", "after", "contents", "old_values", "order"});
  if (!arguments.ok()) return;
  const auto cursor = data::CursorOf(*arguments, data::Space::kRaw, "DEFAULT");
  if (!cursor.ok()) return;
  arguments->cursor = cursor->Encode();
  CHECK(data::CursorOf(*arguments, data::Space::kRaw, "DEFAULT").value().Encode() ==
        arguments->cursor);
  CHECK(!data::CursorOf(*arguments, data::Space::kTxn, "DEFAULT").ok());
}

void ReadImport(std::string_view text) {
  std::istringstream in{std::string(text)};
  const auto reader = toolkit::OpenRecords({.format = toolkit::RecordFormat::kJsonl,
                                            .refuses_other_members = true,
                                            .offers_encodings = false},
                                           in);
  while (reader->Next().value_or(std::nullopt).has_value()) continue;
}

class DataApiTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    FuzzInput in(input);
    const uint64_t what = in.Below(5);
    if (what == 0) return ReadBatch(in.Rest());
    if (what == 1) return ReadScan(in.Rest());
    // With a valid checksum, which mutations would not find.
    if (what == 2) return ReadScan("cursor=" + absl::WebSafeBase64Escape(Seal("c1", in.Rest())));
    if (what == 4) return ReadImport(in.Rest());
    const auto list = data::ParseTagList("If-Match", in.Rest());
    CHECK(!list.ok() || list->is_any == list->tags.empty());
  }
  std::vector<std::string> Seeds() const override {
    return {std::string(1, '\0') +
                R"({"conditions": [{"key": "a", "value": [1.10, {"b": "]"}]},
                {"key_hex": "ff", "exists": true}, {"key": "c", "etag": "1f"}],
                "operations": [{"op": "get", "key": "a"}, {"op": "put", "key": "a", "value": 5},
                {"op": "delete", "key": "c"}]})",
            std::string(1, '\0') + R"({"conditions": [{"key": "a", "revision": "2"}],
                "operations": [{"op": "scan", "start_hex": "00", "end": "c", "limit": 1}],
                "else": [{"op": "get", "key": "ab"}, {"op": "put", "key": "ac", "value": ""},
                {"op": "scan"}, {"op": "delete_range", "prefix": "a"}]})",
            "\1after=5&contents&old_values=0&order=key&revisions",
            "\4{\"key\":\"a\",\"value\":[1,{\"b\":2}],\"ttl_seconds\":5}\n \t\n",
            "\1hex&prefix=61&start=6162&end=62&limit=5&reverse=true&ttl=1h30m&format=json",
            "\2" + std::string(16, 'h') + "\5\1\1ab",
            "\3\"a\", W/\"b\", c"};
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeDataApiTarget() { return std::make_unique<DataApiTarget>(); }

}  // namespace flotilla::fuzz
