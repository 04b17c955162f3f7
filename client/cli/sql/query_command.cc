// `flotilla query`: filters and aggregates keys in the stores.
#include <spdlog/fmt/fmt.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "client/cli/command.h"
#include "client/cli/data/kv_keys.h"
#include "client/cli/data/left_out.h"
#include "client/cli/option_values.h"
#include "client/cli/sql/sql_output.h"
#include "client/query/execution.h"
#include "client/query/sql_list.h"
#include "client/toolkit/sql_json.h"
#include "client/toolkit/table.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

class QueryCommand final : public Command {
 public:
  void Declare(CLI::App& app) override {
    range_.Declare(app);
    AddList(app, "--where", query_.where, "Condition on key, value, size and ttl, in SQL");
    AddList(app, "--select", query_.select, "Expressions to print; default: key, value");
    AddList(app, "--group-by", query_.group_by,
            "Print one row for each value of these expressions");
    app.add_flag("--count", query_.count, "Print the number of keys");
    AddList(app, "--count-distinct", query_.count_distinct,
            "Print the number of different values of each expression");
    AddList(app, "--sum", query_.sum, "Print the sum of each expression");
    AddList(app, "--avg", query_.avg, "Print the average of each expression");
    AddList(app, "--min", query_.min, "Print the least value of each expression");
    AddList(app, "--max", query_.max, "Print the greatest value of each expression");
    AddList(app, "--having", query_.having, "Condition on groups, such as 'count > 1'");
    AddList(app, "--order-by", query_.order_by,
            "Sort by these columns, such as 'count DESC'; default: by group or key");
    limit_option_ = TakeNumberFrom(app.add_option("--limit", limit_, "Maximum number of rows"), 0);
    app.add_option("--map", query_.map,
                   "Your own SELECT over the table kv, which runs on each piece of a region")
        ->type_name("SQL");
    app.add_option("--reduce", query_.reduce,
                   "With --map: a SELECT over the table mapped, the rows of all pieces")
        ->type_name("SQL");
    app.add_flag("--explain", explains_, "Print the map and reduce statements, and run nothing");
    app.add_option("--read-from", read_from_,
                   "Replicas that do the work; learners count as followers")
        ->check(CLI::IsMember({"follower", "leader", "any"}))
        ->capture_default_str();
    app.add_option("--concurrency", query_.concurrency,
                   "Maximum number of pieces at a time; default: two for each store, up to 16")
        ->check(CLI::Range(1, 1024));
    app.add_flag("--csv", is_csv_, "Print rows as CSV");
    DeclareAtOption(app, at_);
    hint_.Declare(app);
    AddExamples(
        app,
        {R"(query --prefix order/ --group-by "value->>'country'" --count --sum "value->>'total'")",
         R"(query --where "value->>'total' > 100" --select "key, value->>'total'" --limit 10)",
         R"x(query --group-by "part(key, '/', 1)" --max 'number(value)' --having 'max > 9')x",
         "query --select key,size --order-by 'size DESC' --limit 5"});
  }

  ExitCode Run(CommandContext& context) override {
    const Console& console = context.console;
    if (is_csv_ && (console.json || explains_))
      return Print(console, Misuse("--csv excludes --json and --explain"));
    if (at_ != 0 && !context.transactional) return Print(console, Misuse(kAtNeedsTxn));
    absl::StatusOr<client::Range> range = range_.Read(console.form);
    if (!range.ok()) return console.Fail(range.status());
    query_.range = *std::move(range);
    if (!limit_option_->empty()) query_.limit = limit_;
    query_.read_from = read_from_ == "leader" ? client::ReadFrom::kLeader
                       : read_from_ == "any"  ? client::ReadFrom::kAnyReplica
                                              : client::ReadFrom::kFollower;
    const auto show = [this](const client::QuerySummary& summary) {
      if (progress_.has_value()) progress_->Update(summary.keys, summary.keys);
      return absl::OkStatus();
    };
    const auto execution = query::Execution::Open(query_, {.check = show});
    if (!execution.ok()) return Print(console, Misuse(WithFlag(execution.status())));
    if (explains_) {
      const query::Plan& plan = (*execution)->plan();
      return Print(console, {{{"map", plan.map}, {"reduce", plan.reduce}},
                             fmt::format("map:    {}\nreduce: {}\n", plan.map, plan.reduce)});
    }
    SqlOutput output(&console, {is_csv_ ? SqlMode::kCsv : SqlMode::kTable});
    const absl::Status status = Execute(context, **execution, output);
    progress_.reset();
    return status.ok() ? ExitCode::kOk : output.Fail(status);
  }

 private:
  // The option may be repeated: conditions must all hold, and lists are joined.
  static void AddList(CLI::App& app, const std::string& name, std::string& list,
                      const std::string& help) {
    const auto join = [&list, is_condition = name == "--where" || name == "--having"](
                          const std::vector<std::string>& texts) {
      list = query::JoinList(texts, is_condition ? " AND " : ", ");
    };
    app.add_option_function<std::vector<std::string>>(name, join, help)
        ->allow_extra_args(false)
        ->type_name("EXPR");
  }

  // The library's message begins with the name of a field, such as group_by.
  static std::string WithFlag(const absl::Status& status) {
    std::string message(status.message());
    if (!absl::IsInvalidArgument(status)) return message;
    std::replace(message.begin(), std::ranges::find(message, ':'), '_', '-');
    return "--" + message;
  }

  absl::Status Execute(CommandContext& context, query::Execution& execution, SqlOutput& output) {
    const Console& console = context.console;
    ASSIGN_OR_RETURN(const KeyView view, KeyView::Open(context, {.at = at_}));
    progress_.emplace(console, context.clock, "read", 0);
    RETURN_IF_ERROR(execution.Map(view.source()));
    const client::QuerySummary& summary = execution.summary();
    progress_->Finish(summary.keys);
    progress_.reset();
    while (true) {
      ASSIGN_OR_RETURN(const bool has_row, execution.Next());
      if (!has_row) break;
      RETURN_IF_ERROR(output.AddRow(execution.row()));
    }
    Json json = toolkit::SummaryToJson(summary, console.form);
    view.AddTimestamp(json);
    // Whether other kinds of keys have the range matters only if this one had none.
    if (summary.keys == 0) {
      hint_.Report(context, {.heading = "not queried", .range = query_.range, .is_quick = true},
                   json);
    }
    output.End(execution.row(), std::move(json));
    if (summary.not_json > 0) {
      console.err << fmt::format("flotilla: left out {} not JSON, such as that of the key {}\n",
                                 toolkit::Counted(summary.not_json, "value") +
                                     (summary.not_json == 1 ? " that is" : " that are"),
                                 console.Text(summary.not_json_key));
    }
    return console.CheckOutput();
  }

  client::Query query_;
  RangeArguments range_;
  uint64_t limit_ = 0;
  const CLI::Option* limit_option_ = nullptr;
  std::string read_from_ = "follower";
  bool explains_ = false;
  bool is_csv_ = false;
  client::Timestamp at_ = 0;
  LeftOutHint hint_;
  std::optional<ProgressBar> progress_;
};

}  // namespace

void DeclareQueryCommand(CommandTree& tree) {
  tree.Add<QueryCommand>(tree.root(), "query",
                         "Filter, group and sum the values of a range in the stores");
}

}  // namespace flotilla::cli
