// POST /raw and POST /txn: a batch, and a transaction.
#include <spdlog/fmt/fmt.h>

#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "client/web/data/batch_run.h"
#include "client/web/data/handlers.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"

namespace flotilla::web::data {
namespace {

void RespondOutcome(Call& call, const Outcome& outcome, toolkit::ByteForm form) {
  const Batch& batch = outcome.batch;
  if (!outcome.is_applied && !batch.otherwise) {
    toolkit::Json failed = batch.FailedToJson(outcome.values, form);
    ApiError error = ToApiError(412, fmt::format("{} of {} conditions failed; nothing was written",
                                                 failed.size(), batch.conditions.size()));
    error.details.emplace_back("failed", toolkit::DumpJson(std::move(failed)));
    return call.Fail(error);
  }
  toolkit::Json json = toolkit::Json::object();
  if (batch.otherwise) json["succeeded"] = outcome.is_applied;
  json["results"] = batch.ResultsToJson(outcome.values, form, outcome.timestamp);
  if (outcome.timestamp != 0) json["timestamp"] = std::to_string(outcome.timestamp);
  call.RespondJson(toolkit::DumpJson(std::move(json)));
}

absl::Status StartBatch(const Request& request, std::string body, toolkit::ByteForm form) {
  const absl::StatusOr<std::string> text = DecodeText(std::move(body));
  if (!text.ok()) return InvalidAt("the body", text.status());
  ASSIGN_OR_RETURN(Batch batch, ParseBatch(*text, request.keys));
  if (!request.call->login().MayTryWrites() && batch.MayWrite()) {
    return absl::PermissionDeniedError(fmt::format(
        "put, delete and delete_range need the role write; the token {} has the role read",
        request.call->caller().name));
  }
  auto done = [request, form, request_bytes = text->size()](absl::StatusOr<Outcome> outcome) {
    if (!outcome.ok()) return request.call->Fail(outcome.status());
    const size_t bytes = request_bytes + outcome->batch.ResponseBytes(outcome->values);
    const bool has_written = outcome->has_written;
    auto respond = [call = request.call, outcome = *std::move(outcome), form] {
      RespondOutcome(*call, outcome, form);
    };
    if (has_written) return request.json_thread->Run(bytes, std::move(respond));
    const absl::Status status = request.json_thread->TryRun(bytes, std::move(respond));
    if (!status.ok()) request.call->Fail(status);
  };
  RunBatch(request.call->keyspace(), request.keys.space, *request.values, std::move(batch),
           std::move(done));
  return absl::OkStatus();
}

}  // namespace

absl::Status PostBatch(const Request& request) {
  ASSIGN_OR_RETURN(const Arguments arguments, ParseArguments(request.call->query(), {"hex"}));
  std::string body = request.call->TakeBody();
  const size_t bytes = body.size();
  return request.json_thread->TryRun(
      bytes, [request, body = std::move(body), form = arguments.form]() mutable {
        const absl::Status status = StartBatch(request, std::move(body), form);
        if (!status.ok()) request.call->Fail(status);
      });
}

}  // namespace flotilla::web::data
