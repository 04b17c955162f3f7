// Paths into JSON documents, such as $.a[last - 1] or $**.b, and what they select.
#ifndef FLOTILLA_STORE_TIDB_VALUE_JSON_PATH_H_
#define FLOTILLA_STORE_TIDB_VALUE_JSON_PATH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/tidb/value/json_view.h"

namespace flotilla::store::tidb {

// Bounds one call of a function whose cost is the product of the sizes of its arguments. A step
// takes about as long as visiting one value.
class JsonBudget {
 public:
  static constexpr size_t kMaxSteps = 100'000'000;

  explicit JsonBudget(Context& context, size_t steps = kMaxSteps)
      : context_(context), limit_(steps) {}

  // False: the request has failed, for this reason or another.
  bool Spend(size_t steps);
  Context& context() const { return context_; }

 private:
  Context& context_;
  const size_t limit_;
  size_t spent_ = 0;
};

struct JsonLeg {
  enum class Form : uint8_t { kMember, kElement, kRange, kAllElements, kDescendants };

  Form form = Form::kMember;
  // For TiDB the name * selects all members, even if it is quoted.
  std::string name = {};
  // Both are included. A negative position counts from the end, where -1 is the last element.
  int64_t first = 0;
  int64_t last = -1;
};

struct JsonPath {
  static constexpr size_t kMaxLegs = 1000;

  // None: the request has failed with TiDB's error.
  static std::optional<JsonPath> Parse(Context& context, std::string_view text);

  std::vector<JsonLeg> legs;
  // It has a wildcard or a range.
  bool is_multiple = false;
};

// Appends the values that `legs` select, each of them once.
void Select(JsonBudget& budget, JsonView document, std::span<const JsonLeg> legs,
            std::vector<JsonView>& matches);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_JSON_PATH_H_
