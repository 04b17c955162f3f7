#include "client/query/plan.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/query/sql_list.h"
#include "client/query/text_comparisons.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "common/sqlite/select_connection.h"

namespace flotilla::query {
namespace {

using Texts = std::vector<std::string>;

absl::Status Wrong(std::string_view field, std::string_view what) {
  return InField(field, absl::InvalidArgumentError(ToAbsl(what)));
}

// Begins with `keyword`; empty without items.
std::string Clause(std::string_view keyword, const Texts& items) {
  return items.empty() ? "" : fmt::format("{}{}", keyword, fmt::join(items, ", "));
}

class Planner {
 public:
  Planner(const client::Query& query, sql::SelectConnection* checker)
      : query_(query), checker_(checker) {}

  absl::StatusOr<Plan> Make() {
    ASSIGN_OR_RETURN(const Items where, Read("where", query_.where));
    if (where.size() > 1) return Wrong("where", "join conditions with AND or OR, not with commas");
    from_ = where.empty() ? " FROM kv" : fmt::format(" FROM kv WHERE ({})", where[0].expression);
    if (query_.limit.has_value()) {
      limit_ = fmt::format(" LIMIT {}", std::min<uint64_t>(*query_.limit, INT64_MAX));
    }
    const bool has_groups = query_.count || !(query_.group_by + query_.sum + query_.avg +
                                              query_.min + query_.max + query_.count_distinct)
                                                 .empty();
    if (!has_groups && !query_.having.empty()) {
      return Wrong("having", "it chooses among groups; a condition on keys belongs into where");
    }
    ASSIGN_OR_RETURN(Plan plan, has_groups ? MakeForGroups() : MakeForRows());
    plan.ordered = std::move(ordered_);
    for (const TextComparison& comparison : FindTextComparisons(having_)) {
      if (comparison.path.empty()) return InField("having", ComparedAsText(comparison.operand));
      plan.numeric_members[comparison.path] = comparison.operand;
    }
    return plan;
  }

 private:
  using Items = std::vector<Item>;
  struct Column {
    std::string name;
    // In the reduce statement.
    std::string expression;
    // By which order_by can refer to it, besides its name; as in Item::normal.
    Texts spellings;
    // The user's expression, if the column has one of its values.
    std::string source = {};
  };

  // A condition of the check fails for aggregates, and its table has no name that a subquery could
  // use. Both would see one piece only, and so give wrong results. Text gets single quotes.
  absl::Status Check(std::string_view field, Item& item) const {
    constexpr std::string_view kBefore = "SELECT 1 FROM pairs AS kv WHERE (";
    if (item.expression.empty()) return Wrong(field, "an item of the list is empty");
    if (item.has_collation) return Wrong(field, "COLLATE is not available; use lower()");
    if (item.has_quoted_column) {
      return Wrong(field, "write a column without quotes, and such a text in single quotes");
    }
    item.expression = WithSingleQuotes(item.expression, /*everywhere=*/true);
    const std::string statement = fmt::format("{}{})", kBefore, item.expression);
    absl::Status status = checker_->PrepareSelect(statement).status();
    if (status.ok()) status = CheckComparisons(statement);
    if (status.ok() && !item.has_column && field.ends_with("_by")) {
      return Wrong(field, fmt::format("{} is the same for all keys", item.expression));
    }
    if (status.ok()) return status;
    std::string message(status.message());
    if (message.starts_with("misuse of") || message == "no such table: kv") {
      message += "; an expression sees one pair, and count, sum, avg, min and max aggregate them";
    }
    const ptrdiff_t offset = sql::OffsetOf(status).value_or(0) - std::ssize(kBefore);
    if (offset == std::ssize(item.expression)) message = "the expression is incomplete";
    return sql::WithOffset(Wrong(field, message), item.offset + std::max<ptrdiff_t>(offset, 0));
  }

  absl::StatusOr<Items> Read(std::string_view field, std::string_view list) const {
    Items items;
    for (Item& item : SplitList(list, field == "where" ? Suffix::kNone : Suffix::kName)) {
      if (field == "select" && item.expression == "*") {
        items.push_back({"key", "key", "KEY"});
        items.push_back({"value", "value", "VALUE"});
        continue;
      }
      RETURN_IF_ERROR(Check(field, item));
      items.push_back(item);
    }
    if (items.empty() && !list.empty()) return Wrong(field, "it has no expression");
    return items;
  }

  // Returns the name of a new column of `list`.
  static std::string Add(Texts& list, char letter, std::string_view expression) {
    std::string name = fmt::format("{}{}", letter, list.size() + 1);
    list.push_back(fmt::format("{} AS {}", expression, name));
    return name;
  }

  // The position of the column that an item of order_by names, from 1; 0: none.
  absl::StatusOr<size_t> PositionOf(const Item& item, std::string_view field = "order_by") const {
    if (int64_t number = 0; absl::SimpleAtoi(item.expression, &number)) {
      if (number > 0 && number <= std::ssize(columns_)) return number;
      return Wrong(field, fmt::format("there are columns 1 to {}", columns_.size()));
    }
    const std::string wanted = Unquoted(item.expression);
    for (size_t i = 0; i < columns_.size(); ++i) {
      if (absl::EqualsIgnoreCase(columns_[i].name, wanted)) return i + 1;
    }
    size_t found = 0;
    for (size_t i = 0; i < columns_.size(); ++i) {
      if (std::ranges::count(columns_[i].spellings, item.normal) == 0) continue;
      if (found != 0) return Wrong(field, fmt::format("{} means several columns", wanted));
      found = i + 1;
    }
    return found;
  }

  void NoteOrder(size_t position) {
    const Column& column = columns_[position - 1];
    if (!column.source.empty()) ordered_[column.expression] = column.source;
  }

  std::string Reduce(std::string_view rest, std::string_view from = "mapped") const {
    Texts list;
    for (const Column& column : columns_) {
      list.push_back(absl::StrCat(column.expression, " AS ", sql::QuoteName(column.name)));
    }
    return fmt::format("{} FROM {}{}{}", Clause("SELECT ", list), from, rest, limit_);
  }

  std::string ColumnNames() const {
    Texts names;
    for (const Column& column : columns_) names.push_back(column.name);
    return Clause("", names);
  }

  // The longest run of `tokens` that names a column: its length, and the column's position.
  absl::StatusOr<std::pair<size_t, size_t>> FindColumn(std::span<std::string_view> tokens) const {
    std::pair<size_t, size_t> found;
    Item item;
    size_t longest = 0;
    for (const Column& column : columns_) {
      longest = std::max(longest, column.name.size() + 2);
      for (const std::string& text : column.spellings) longest = std::max(longest, text.size());
    }
    for (size_t i = 0; i < tokens.size() && item.normal.size() < longest; ++i) {
      item.normal += NormalOf(tokens[i]);
      item.expression += tokens[i];
      const bool is_call = i + 1 < tokens.size() && tokens[i + 1] == "(";
      // A number is no position here, and text in single quotes is no name.
      const bool is_literal =
          std::string_view("'+-0123456789").find(item.normal[0]) != item.normal.npos;
      if (is_call || is_literal) continue;
      ASSIGN_OR_RETURN(const size_t position, PositionOf(item, "having"));
      if (position != 0) found = {i + 1, position};
    }
    return found;
  }

  // The condition stands outside the statement that has the groups. An aggregate of its own is then
  // an error, where it would otherwise count the rows of pieces.
  absl::StatusOr<std::string> ReduceWithHaving(const std::string& group_by,
                                               const std::string& order_by) {
    const std::string text = WithSingleQuotes(query_.having, /*everywhere=*/false);
    std::vector<std::string_view> tokens = TokensOf(text);
    std::string condition;
    for (size_t i = 0; i < tokens.size();) {
      ASSIGN_OR_RETURN(const auto column, FindColumn(std::span(tokens).subspan(i)));
      // Operators of two characters, and numbers with a point, are several tokens.
      if (i > 0 && tokens[i - 1].end() != tokens[i].begin()) condition += ' ';
      condition += column.first == 0 ? WithSingleQuotes(tokens[i], /*everywhere=*/true)
                                     : fmt::format("(own.h{})", column.second);
      const bool has_source = column.first != 0 && !columns_[column.second - 1].source.empty();
      having_ += column.first == 0 ? std::string(tokens[i]) + ' '
                 : has_source      ? columns_[column.second - 1].source + ' '
                                   : "0 ";
      i += std::max<size_t>(column.first, 1);
    }
    Texts inner, dummies;
    for (Column& column : columns_) {
      column.expression = Add(inner, 'h', column.expression);
      Add(dummies, 'h', "1");
    }
    const std::string where = fmt::format("own WHERE ({})", condition);
    const absl::Status status =
        checker_
            ->PrepareSelect(fmt::format("SELECT 1 FROM ({}) {}", Clause("SELECT ", dummies), where))
            .status();
    if (!status.ok()) {
      return Wrong("having", fmt::format("{}; it can use the columns {}",
                                         FromAbsl(status.message()), ColumnNames()));
    }
    return Reduce(order_by,
                  fmt::format("({} FROM mapped{}) {}", Clause("SELECT ", inner), group_by, where));
  }

  absl::StatusOr<Plan> MakeForRows() {
    ASSIGN_OR_RETURN(const Items items,
                     Read("select", query_.select.empty() ? std::string_view("*") : query_.select));
    Texts mapped;
    for (const Item& item : items) {
      columns_.push_back(
          {item.name, Add(mapped, 'c', item.expression), {item.normal}, item.expression});
    }
    Texts order;
    for (Item& item : SplitList(query_.order_by, Suffix::kDirection)) {
      ASSIGN_OR_RETURN(size_t position, PositionOf(item));
      if (position == 0) {
        RETURN_IF_ERROR(Check("order_by", item));
        ordered_[Add(mapped, 'c', item.expression)] = item.expression;
        position = mapped.size();
      } else {
        NoteOrder(position);
      }
      order.push_back(fmt::format("c{}{}", position, item.direction));
    }
    // A piece is in the order of its keys already. Ties are decided by the key.
    const auto key = std::ranges::find(items, "KEY", &Item::normal);
    const std::string key_column =
        key == items.end() ? Add(mapped, 'c', "key") : fmt::format("c{}", key - items.begin() + 1);
    // In the reduce, a name without its table would mean a column of the result.
    const auto order_by = [&](const std::string& table) {
      Texts terms;
      for (const std::string& term : order) terms.push_back(table + term);
      // SQLite would sort all text before all blobs.
      terms.push_back(fmt::format("CAST({}{} AS BLOB)", table, key_column));
      return Clause(" ORDER BY ", terms);
    };
    Plan plan{Clause("SELECT ", mapped) + from_, Reduce(order_by("mapped."))};
    if (!limit_.empty()) plan.map += (order.empty() ? "" : order_by("")) + limit_;
    if (order.empty()) plan.enough_rows = query_.limit;
    return plan;
  }

  absl::Status AddAggregates(std::string_view function, std::string_view list, Texts& inputs,
                             Texts& mapped) {
    ASSIGN_OR_RETURN(const Items items, Read(function, list));
    const auto call = [](std::string_view name, std::string_view argument) {
      return fmt::format("{}({})", name, argument);
    };
    const std::string upper = absl::AsciiStrToUpper(ToAbsl(function));
    for (const Item& item : items) {
      const std::string input = Add(inputs, 'x', item.expression);
      std::string total;
      if (function == "avg") {
        total = call("total", Add(mapped, 'c', call("total", input)));
        total += " / " + call("sum", Add(mapped, 'c', call("count", input)));
      } else {
        const std::string partial = Add(mapped, 'c', call(function, input));
        if (function != "sum") ordered_[partial] = item.expression;
        total = call(function, partial);
      }
      if (function == "sum" || function == "avg") summed_.emplace_back(input, item.expression);
      columns_.push_back({item.has_alias ? item.name : call(function, item.name),
                          total,
                          {upper, call(upper, item.normal)},
                          function == "min" || function == "max" ? item.expression : ""});
    }
    return absl::OkStatus();
  }

  // A piece cannot count them, so it also groups by these, and the client counts.
  absl::Status AddDistinctCounts(Texts& inputs, Texts& mapped, Texts& map_groups) {
    ASSIGN_OR_RETURN(const Items items, Read("count_distinct", query_.count_distinct));
    for (const Item& item : items) {
      const std::string name = Add(mapped, 'c', Add(inputs, 'x', item.expression));
      map_groups.push_back(std::to_string(mapped.size()));
      columns_.push_back(
          {item.has_alias ? item.name : fmt::format("distinct({})", item.name),
           fmt::format("count(DISTINCT {})", name),
           {"DISTINCT", "COUNT_DISTINCT", fmt::format("COUNT(DISTINCT{})", item.normal)}});
    }
    return absl::OkStatus();
  }

  absl::StatusOr<Plan> MakeForGroups() {
    if (!query_.select.empty()) {
      return Wrong("select", "with groups or aggregates, these are the columns of the result");
    }
    ASSIGN_OR_RETURN(const Items items, Read("group_by", query_.group_by));
    Texts inputs, mapped, groups;
    for (const Item& item : items) {
      const std::string name = Add(mapped, 'c', Add(inputs, 'x', item.expression));
      columns_.push_back({item.name, name, {item.normal}, item.expression});
      groups.push_back(std::to_string(columns_.size()));
    }
    if (query_.count) {
      const std::string total = fmt::format("ifnull(sum({}), 0)", Add(mapped, 'c', "count(*)"));
      columns_.push_back({"count", total, {"COUNT(*)", "COUNT()"}});
    }
    Texts map_groups = groups;
    RETURN_IF_ERROR(AddDistinctCounts(inputs, mapped, map_groups));
    RETURN_IF_ERROR(AddAggregates("sum", query_.sum, inputs, mapped));
    RETURN_IF_ERROR(AddAggregates("avg", query_.avg, inputs, mapped));
    RETURN_IF_ERROR(AddAggregates("min", query_.min, inputs, mapped));
    RETURN_IF_ERROR(AddAggregates("max", query_.max, inputs, mapped));
    // SQLite would add 12 for the text '12,5', and 0 for 'n/a'. Only text and blobs are >= ''.
    std::map<std::string, std::string> not_numbers;
    for (const auto& [input, expression] : summed_) {
      const std::string least =
          fmt::format("min(iif({0} >= '' AND number({0}) IS NULL, {0}, NULL))", input);
      not_numbers[Add(mapped, 'c', least)] = expression;
    }
    Texts order;
    for (const Item& item : SplitList(query_.order_by, Suffix::kDirection)) {
      ASSIGN_OR_RETURN(const size_t position, PositionOf(item));
      if (position == 0) {
        return sql::WithOffset(
            Wrong("order_by", "it must name one of the columns " + ColumnNames()), item.offset);
      }
      order.push_back(fmt::format("{}{}", position, item.direction));
      NoteOrder(position);
    }
    order.insert(order.end(), groups.begin(), groups.end());
    // The LIMIT keeps SQLite from merging the two statements, after which it would sort whole
    // values.
    const std::string from =
        inputs.empty() ? from_
                       : fmt::format(" FROM ({}{} LIMIT -1)", Clause("SELECT ", inputs), from_);
    const std::string group_by = Clause(" GROUP BY ", groups),
                      order_by = Clause(" ORDER BY ", order);
    Plan plan{Clause("SELECT ", mapped) + from + Clause(" GROUP BY ", map_groups),
              Reduce(group_by + order_by)};
    plan.not_numbers = std::move(not_numbers);
    if (!query_.having.empty()) {
      ASSIGN_OR_RETURN(plan.reduce, ReduceWithHaving(group_by, order_by));
    }
    return plan;
  }

  const client::Query& query_;
  sql::SelectConnection* const checker_;
  std::string from_;
  std::string limit_;
  std::vector<Column> columns_;
  std::map<std::string, std::string> ordered_;
  // The inputs of sums and averages, each with the user's expression.
  std::vector<std::pair<std::string, std::string>> summed_;
  // The condition on groups, with the user's expressions in place of the columns that pass one on.
  std::string having_;
};

absl::StatusOr<Plan> ChooseStatements(const client::Query& query, sql::SelectConnection& checker) {
  if (query.map.empty()) {
    if (!query.reduce.empty()) return Wrong("reduce", "it needs a map statement");
    RETURN_IF_ERROR(checker.Execute(absl::StrCat("CREATE TABLE pairs", sql::kKvColumns)));
    ASSIGN_OR_RETURN(Plan plan, Planner(query, &checker).Make());
    RETURN_IF_ERROR(checker.Execute("DROP TABLE pairs"));
    return plan;
  }
  const bool has_parts =
      query.count || query.limit.has_value() ||
      !absl::StrCat(query.where, query.select, query.group_by, query.sum, query.avg, query.min,
                    query.max, query.order_by, query.count_distinct, query.having)
           .empty();
  if (has_parts) {
    return Wrong("map", "conditions, columns, groups, order and limit belong into the statements");
  }
  return Plan{WithSingleQuotes(query.map, /*everywhere=*/false),
              query.reduce.empty() ? "SELECT * FROM mapped"
                                   : WithSingleQuotes(query.reduce, /*everywhere=*/false)};
}

}  // namespace

absl::Status InField(std::string_view field, const absl::Status& status) {
  absl::Status placed =
      errors::Reworded(status, fmt::format("{}: {}", field, FromAbsl(status.message())));
  placed.SetPayload(kFieldMark, absl::Cord(ToAbsl(field)));
  return placed;
}

absl::StatusOr<Plan> MakePlan(const client::Query& query) {
  if (!query.range.end.empty() && query.range.start > query.range.end) {
    return Wrong("start", "the range's start is greater than its end");
  }
  ASSIGN_OR_RETURN(const auto checker,
                   sql::SelectConnection::Open(sql::SelectConnection::Storage::kMemory));
  ASSIGN_OR_RETURN(Plan plan, ChooseStatements(query, *checker));
  RETURN_IF_ERROR(checker->Execute(absl::StrCat("CREATE TABLE kv", sql::kKvColumns)));
  const absl::StatusOr<sql::Statement> map = checker->PrepareSelect(plan.map);
  if (!map.ok()) return InField("map", map.status());
  for (int column = 0; column < sqlite3_column_count(map->get()); ++column) {
    plan.columns.emplace_back(sqlite3_column_name(map->get(), column));
  }
  if (absl::Status status = CheckComparisons(plan.map); !status.ok()) return InField("map", status);
  std::erase_if(plan.ordered, [](const auto& column) { return AsksForText(column.second); });
  plan.map = WithNumericComparisons(plan.map);
  return plan;
}

}  // namespace flotilla::query
