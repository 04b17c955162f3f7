// `flotilla operator`: what PD is about to change in regions, and what it changed.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <string>
#include <utility>

#include "client/cli/admin/region_text.h"
#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/table.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::cli {
namespace {

using steering::v1::GetOperatorsRequest;
using steering::v1::GetOperatorsResponse;
using steering::v1::Operator;
using Operators = google::protobuf::RepeatedPtrField<Operator>;

absl::StatusOr<GetOperatorsResponse> AskForOperators(CommandContext& context,
                                                     GetOperatorsRequest request) {
  ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
  return admin->steering().Operators(std::move(request));
}

Json OperatorsToJson(const Operators& operators) {
  Json list = Json::array();
  for (const Operator& op : operators) list.push_back(toolkit::OperatorToJson(op));
  return {{"operators", std::move(list)}};
}

// The operators' times are by PD's clock, which may differ from the one here.
std::string AgeText(int64_t since_ms, int64_t now_ms) {
  return toolkit::HumanSeconds(std::max<int64_t>(0, now_ms - since_ms) / 1000);
}

// 0: all regions.
std::string OfRegion(uint64_t region) {
  return region == 0 ? "" : fmt::format(" of region {}", region);
}

class OperatorListCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    TakeNumberFrom(app.add_option("--region", region_, "Only operators of this region"), 1);
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    GetOperatorsRequest request;
    request.set_region_id(region_);
    ASSIGN_OR_RETURN(const GetOperatorsResponse found,
                     AskForOperators(context, std::move(request)));
    toolkit::Table table({">ID", ">REGION", "WHAT", "PRIORITY", ">SINCE", "PROGRESS"});
    for (const Operator& op : found.running()) {
      table.AddRow({std::to_string(op.id()), std::to_string(op.region_id()), op.desc(),
                    op.priority(), AgeText(op.began_at_ms(), found.now_ms()),
                    toolkit::ProgressText(op)});
    }
    return Result{
        OperatorsToJson(found.running()),
        found.running().empty()
            ? FormatLine("no operators{} are running; `flotilla scheduler why NAME` prints why",
                         OfRegion(region_))
            : table.Take()};
  }

  uint64_t region_ = 0;
};

class OperatorHistoryCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    TakeNumberFrom(app.add_option("--region", region_, "Only operators of this region"), 1);
    TakeNumberFrom(app.add_option("--limit", limit_, "Maximum number of operators"), 1)
        ->capture_default_str();
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    GetOperatorsRequest request;
    request.set_region_id(region_);
    // One extra operator shows whether there are more.
    request.set_history(std::max(limit_, limit_ + 1));
    ASSIGN_OR_RETURN(GetOperatorsResponse found, AskForOperators(context, std::move(request)));
    const bool has_more = static_cast<uint32_t>(found.ended_size()) > limit_;
    if (has_more) found.mutable_ended()->RemoveLast();
    toolkit::Table table({">ID", ">REGION", "WHAT", ">ENDED", ">TOOK", "OUTCOME"});
    for (const Operator& op : found.ended()) {
      std::string outcome(client::StatusText(op.status()));
      if (!op.end_reason().empty()) outcome += ": " + op.end_reason();
      table.AddRow({std::to_string(op.id()), std::to_string(op.region_id()), op.desc(),
                    AgeText(op.ended_at_ms(), found.now_ms()) + " ago",
                    AgeText(op.began_at_ms(), op.ended_at_ms()), std::move(outcome)});
    }
    Result result{OperatorsToJson(found.ended()), table.Take()};
    if (found.ended().empty()) {
      result.text =
          FormatLine("no operators{} have finished under this PD leader", OfRegion(region_));
    }
    if (has_more) NoteLimit(result, limit_);
    return result;
  }

  uint64_t region_ = 0;
  uint32_t limit_ = 20;
};

// The one operator that `id` names, whether it is under way or ended.
absl::StatusOr<Operator> FindOperator(CommandContext& context, uint64_t id) {
  GetOperatorsRequest request;
  request.set_operator_id(id);
  request.set_history(1);
  ASSIGN_OR_RETURN(const GetOperatorsResponse found, AskForOperators(context, std::move(request)));
  for (const Operators* operators : {&found.running(), &found.ended()}) {
    for (const Operator& op : *operators) {
      if (op.id() == id) return op;
    }
  }
  return absl::NotFoundError(fmt::format(
      "the PD leader has no operator {}; operator ids restart after a leader change", id));
}

class OperatorShowCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("id", id_, "Id of the operator, as in `flotilla operator list`")->required();
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    ASSIGN_OR_RETURN(const Operator op, FindOperator(context, id_));
    std::string text = FormatLine("operator {}: {} of region {}, {}{}", op.id(), op.desc(),
                                  op.region_id(), client::StatusText(op.status()),
                                  op.end_reason().empty() ? "" : ": " + op.end_reason());
    if (!op.reason().empty()) text += FormatLine("because {}", op.reason());
    for (int i = 0; i < op.steps_size(); ++i) {
      const bool is_done = i < static_cast<int>(op.steps_done());
      text += FormatLine("{}{}", is_done ? "  done  " : "        ", op.steps(i));
    }
    return Result{toolkit::OperatorToJson(op), std::move(text)};
  }

  uint64_t id_ = 0;
};

class OperatorCancelCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    auto* id = app.add_option("id", id_, "Id of the operator, as in `flotilla operator list`");
    app.add_option("--region", region_, "Cancel the operator of this region")->excludes(id);
    AddExamples(app, {"operator cancel 12", "operator cancel --region 7"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    if (id_ == 0 && region_ == 0) {
      return absl::InvalidArgumentError("specify an operator id or --region");
    }
    uint64_t region = region_;
    if (id_ != 0) {
      ASSIGN_OR_RETURN(const Operator op, FindOperator(context, id_));
      if (op.status() != pdpb::RUNNING) {
        return absl::FailedPreconditionError(
            fmt::format("operator {} has ended: {}", id_, client::StatusText(op.status())));
      }
      region = op.region_id();
    }
    ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
    ASSIGN_OR_RETURN(const Operator op, admin->steering().Cancel(RegionId(region)));
    return Result{
        toolkit::OperatorToJson(op),
        FormatLine("cancelled {} of region {}; {} of {} completed, not rolled back", op.desc(),
                   op.region_id(), op.steps_done(), toolkit::Counted(op.steps_size(), "step"))};
  }

  uint64_t id_ = 0;
  uint64_t region_ = 0;
};

}  // namespace

void DeclareOperatorCommands(CommandTree& tree) {
  CLI::App& group = tree.AddGroup(tree.root(), "operator", "PD's operators, which change regions");
  tree.Add<OperatorListCommand>(group, "list", "List the running operators");
  tree.Add<OperatorShowCommand>(group, "show", "Show an operator with its steps");
  tree.Add<OperatorCancelCommand>(group, "cancel",
                                  "Cancel an operator; completed steps are not undone");
  tree.Add<OperatorHistoryCommand>(group, "history", "List recently finished operators");
}

}  // namespace flotilla::cli
