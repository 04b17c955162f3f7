// The shortcut for JSON in stores, against SQLite; and the lists of expressions of a query.
#include <memory>
#include <string>

#include "client/query/plan.h"
#include "common/base/check.h"
#include "store/query/mapper.h"
#include "tests/fuzz/fuzz_target.h"

namespace flotilla::fuzz {
namespace {

class QueryTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override {
    store::Piece piece;
    piece.Add({"key", input});
    const auto rows_of = [&](const char* sql) {
      query::v1::MapResponse response;
      // A malformed object fails the first statement, and the second leaves it out.
      const absl::Status status = mapper_.Run(sql, piece, response);
      if (absl::IsInvalidArgument(status)) {
        CHECK_OK(mapper_.Run("SELECT 1 FROM kv WHERE typeof(value) = 'text' AND json_valid(value)",
                             piece, response = {}));
        CHECK(response.values().empty()) << status;
        return std::string();
      }
      CHECK_OK(status);
      std::string rows;
      for (const query::v1::Value& value : response.values())
        rows += value.ShortDebugString() + ";";
      return rows;
    };
    CHECK(rows_of("SELECT value->>'a', json_extract(value, '$.b') FROM kv") ==
          rows_of("SELECT +value->>'a', json_extract(+value, '$.b') FROM kv "
                  "WHERE typeof(value) = 'text' AND json_valid(value)"));

    client::Query query;
    const size_t cut = std::min(input.find('|'), input.size());
    (input.size() % 2 == 0 ? query.select : query.group_by) = input.substr(0, cut);
    query.order_by = input.substr(std::min(cut + 1, input.size()));
    const absl::Status status = query::MakePlan(query).status();
    CHECK(status.ok() || absl::IsInvalidArgument(status) || absl::IsResourceExhausted(status));
  }

  std::vector<std::string> Seeds() const override {
    return {R"( {"a":-1.5e3,"b":"Zoë\n\u00e9","c":[true,false,null,{}],"a":2} )",
            R"({"b":12345678901234567890,"a":"x"})",
            "value->>'a' AS \"b\"\"\", substr(key, 1, 2) /* , */|1 DESC NULLS LAST, [b] -- c"};
  }

 private:
  env::ManualClock clock_;
  store::Mapper mapper_{{.heap_bytes = 0}, &clock_, nullptr};
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeQueryTarget() { return std::make_unique<QueryTarget>(); }

}  // namespace flotilla::fuzz
