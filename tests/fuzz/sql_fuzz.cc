// What SQL databases store in keys, and the requests of rqlite's API.
#include "client/sql/format.h"
#include "client/web/sql/request.h"
#include "common/base/check.h"
#include "common/http/url.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

class SqlTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    if (const auto head = sql::DecodeHead(input); head.ok()) {
      CHECK(sql::DecodeHead(sql::EncodeHead(*head)).value() == *head);
    }
    if (const auto record = sql::DecodeRecord(input); record.ok()) {
      CHECK(sql::DecodeRecord(sql::EncodeRecord(*record)).value() == *record);
      const std::string empty(sql::kPageBytes, '\0');
      std::string page = empty;
      for (const sql::Record::Change& change : record->changes) sql::ApplyPatch(change.patch, page);
      std::string again = empty;
      sql::ApplyPatch(sql::MakePatch(empty, page), again);
      CHECK(again == page);
    }
    if (const auto scripts = web::rqlite::ParseScripts(input); scripts.ok()) {
      for (const auto& script : *scripts) CHECK(script.sql.find('\0') == std::string::npos);
    }
    if (const auto options = web::rqlite::ParseOptions(http::ParseQuery(input)); options.ok()) {
      CHECK(options->timeout.count() > 0 && options->timeout <= web::rqlite::kMaxTimeout);
    }
  }

  std::vector<std::string> Seeds() const override {
    return {sql::EncodeHead({9, 8, 7, 4096, 6, 5, 1}),
            sql::EncodeRecord({1, 2, {{3, "\x08\x01z"}, {5, ""}}}),
            R"(["SELECT 1", ["SELECT ?, :a", 1.5, "x'00ff'", [0, 255], null, {"a": true}]])",
            "transaction&level=none&freshness=1.5s&db_timeout=1m30s&timeout=5ms"};
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeSqlTarget() { return std::make_unique<SqlTarget>(); }

}  // namespace flotilla::fuzz
