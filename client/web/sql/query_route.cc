// POST /query: a map/reduce query. It has threads of its own, so that slow queries delay no other
// kind of request.
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "client/query/execution.h"
#include "client/query/plan.h"
#include "client/query/sql_list.h"
#include "client/toolkit/sql_json.h"
#include "client/web/call.h"
#include "client/web/data/arguments.h"
#include "client/web/sql/routes.h"
#include "client/web/sql/sandbox.h"
#include "common/base/status_macros.h"
#include "common/base/text_input.h"
#include "common/http/workers.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::web {
namespace {

using toolkit::Json;

struct QueryRequest {
  client::Query query;
  toolkit::ByteForm form = toolkit::ByteForm::kLiteral;
  bool is_transactional = false;
  bool explains = false;
  int64_t timeout_seconds = 30;
};

absl::StatusOr<client::ReadFrom> ReadFromIn(const Json& value) {
  if (value == "follower") return client::ReadFrom::kFollower;
  if (value == "leader") return client::ReadFrom::kLeader;
  if (value == "any") return client::ReadFrom::kAnyReplica;
  return absl::InvalidArgumentError("read_from must be follower, leader or any");
}

// `range` receives the members that the data API has as parameters.
absl::Status TakeMember(const std::string& name, const Json& value, QueryRequest& request,
                        http::Parameters& range) {
  constexpr int64_t kMaxTimeoutSeconds = 3600;
  constexpr int64_t kMaxConcurrency = 16;
  if (value.is_string() ? value.get_ref<const std::string&>().empty()
                        : value.is_array() && std::count(value.begin(), value.end(), "") > 0) {
    return query::InField(name,
                          absl::InvalidArgumentError("it is empty; for the default, omit it"));
  }
  client::Query& query = request.query;
  const std::pair<const char*, std::string*> lists[] = {
      {"select", &query.select},     {"group_by", &query.group_by},
      {"order_by", &query.order_by}, {"sum", &query.sum},
      {"avg", &query.avg},           {"min", &query.min},
      {"max", &query.max},           {"count_distinct", &query.count_distinct}};
  for (const auto& [own_name, list] : lists) {
    if (name != own_name) continue;
    ASSIGN_OR_RETURN(const std::vector<std::string> items,
                     toolkit::StringsIn(name, value.is_string() ? Json::array({value}) : value));
    *list = query::JoinList(items);
    return absl::OkStatus();
  }
  if (name == "limit") {
    ASSIGN_OR_RETURN(query.limit, toolkit::IntegerIn(name, value, 0, INT64_MAX));
  } else if (name == "timeout_seconds") {
    ASSIGN_OR_RETURN(request.timeout_seconds,
                     toolkit::IntegerIn(name, value, 1, kMaxTimeoutSeconds));
  } else if (name == "concurrency") {
    ASSIGN_OR_RETURN(query.concurrency, toolkit::IntegerIn(name, value, 1, kMaxConcurrency));
  } else if (name == "read_from") {
    ASSIGN_OR_RETURN(query.read_from, ReadFromIn(value));
  } else if (name == "count" || name == "explain" || name == "transactional") {
    bool& flag = name == "count"     ? query.count
                 : name == "explain" ? request.explains
                                     : request.is_transactional;
    ASSIGN_OR_RETURN(flag, toolkit::BooleanIn(name, value));
  } else {
    std::string& text = name == "where"    ? query.where
                        : name == "having" ? query.having
                        : name == "map"    ? query.map
                        : name == "reduce" ? query.reduce
                                           : range.emplace_back(name, "").second;
    ASSIGN_OR_RETURN(text, toolkit::StringIn(name, value));
  }
  return absl::OkStatus();
}

absl::StatusOr<QueryRequest> ParseQueryRequest(Call& call) {
  RETURN_IF_ERROR(data::ParseArguments(call.query(), {"hex"}).status());
  ASSIGN_OR_RETURN(const std::string text, DecodeText(call.TakeBody()));
  ASSIGN_OR_RETURN(const Json body, toolkit::ParseJson(text));
  RETURN_IF_ERROR(toolkit::CheckObject(body, {"prefix",
                                              "start",
                                              "end",
                                              "transactional",
                                              "where",
                                              "select",
                                              "group_by",
                                              "count",
                                              "sum",
                                              "avg",
                                              "min",
                                              "max",
                                              "order_by",
                                              "limit",
                                              "map",
                                              "reduce",
                                              "read_from",
                                              "concurrency",
                                              "explain",
                                              "timeout_seconds",
                                              "count_distinct",
                                              "having"}));
  QueryRequest request;
  http::Parameters range = call.query();
  for (const auto& member : body.items()) {
    RETURN_IF_ERROR(TakeMember(member.key(), member.value(), request, range));
  }
  ASSIGN_OR_RETURN(const data::Arguments arguments,
                   data::ParseArguments(range, {"hex", "prefix", "start", "end"}));
  request.query.range = arguments.range.value_or(client::Range());
  request.form = arguments.form;
  return request;
}

class QueryService {
 public:
  QueryService(const Services& services, size_t max_result_bytes)
      : clock_(services.clock),
        max_result_bytes_(max_result_bytes),
        pending_(services.metrics->AddGauge("flotilla_web_queries",
                                            "Map/reduce queries that run or wait")),
        vfs_(
            fmt::format("flotilla-query-{}", fmt::ptr(this)), sqlite3_vfs_find(nullptr),
            [](const char*, int) { return nullptr; }, rqlite::Sandbox::kMaxTempFileBytes) {
    sqlite3_hard_heap_limit64(rqlite::Sandbox::kMaxHeapBytes);
    sqlite3_vfs_register(vfs_.get(), /*makeDflt=*/0);
  }
  ~QueryService() {
    Stop();
    sqlite3_vfs_unregister(vfs_.get());
  }

  void Submit(const CallPtr& call) {
    pending_.Increment();
    const bool is_added = workers_.Add(
        [this, call] {
          if (const absl::Status status = Serve(*call); !status.ok()) Refuse(*call, status);
          pending_.Decrement();
        },
        call->team());
    if (is_added) return;
    pending_.Decrement();
    call->Fail(absl::UnavailableError(fmt::format("{} queries are waiting already", kMaxWaiting)));
  }

  void Stop() {
    is_stopping_ = true;
    workers_.Stop();
  }

 private:
  static constexpr int kThreads = 4;
  static constexpr size_t kMaxWaiting = 64;

  static void Refuse(Call& call, const absl::Status& status) {
    ApiError error = ToApiError(status);
    // The same query would reach the limit again, so 429 would mislead.
    if (absl::IsResourceExhausted(status)) error.status = 400;
    if (const auto offset = sql::OffsetOf(status)) {
      error.details.emplace_back("offset", std::to_string(*offset));
    }
    if (const auto field = status.GetPayload(query::kFieldMark)) {
      error.details.emplace_back("member", QuoteJson(std::string(*field)));
    }
    call.Fail(error);
  }

  absl::Status Serve(Call& call) {
    ASSIGN_OR_RETURN(const QueryRequest request, ParseQueryRequest(call));
    const env::Instant deadline = clock_->Now() + std::chrono::seconds(request.timeout_seconds);
    const auto check = [&](const client::QuerySummary&) {
      if (is_stopping_ || call.HasClientLeft())
        return absl::CancelledError("the query was cancelled");
      if (clock_->Now() < deadline) return absl::OkStatus();
      return absl::OutOfRangeError(
          fmt::format("the query has run for its timeout_seconds of {}", request.timeout_seconds));
    };
    ASSIGN_OR_RETURN(const auto execution,
                     query::Execution::Open(request.query, {check, vfs_.get()->zName}));
    if (request.explains) {
      const query::Plan& plan = execution->plan();
      call.RespondJson(toolkit::DumpJson({{"map", plan.map}, {"reduce", plan.reduce}}));
      return absl::OkStatus();
    }
    RETURN_IF_ERROR(check({}));
    std::optional<client::Snapshot> snapshot;
    if (request.is_transactional) {
      ASSIGN_OR_RETURN(client::TxnClient* const client, call.keyspace().transactions);
      ASSIGN_OR_RETURN(snapshot, client->OpenSnapshot());
    }
    RETURN_IF_ERROR(execution->Map(snapshot
                                       ? client::RangeSource::Of(snapshot->handle())
                                       : client::RangeSource::Of(call.keyspace().raw->core())));
    Json rest = toolkit::SummaryToJson(execution->summary(), request.form);
    if (snapshot) rest["timestamp"] = std::to_string(snapshot->timestamp());
    return Respond(call, *execution, rest);
  }

  absl::Status Respond(Call& call, query::Execution& execution, const Json& rest) const {
    const std::vector<std::string>& columns = execution.summary().columns;
    std::string text = R"({"columns":)" + toolkit::DumpJson(columns) + R"(,"rows":[)";
    for (bool is_first = true;; is_first = false) {
      ASSIGN_OR_RETURN(const bool has_row, execution.Next());
      if (!has_row) break;
      text += is_first ? "[" : ",[";
      for (int column = 0; column < std::ssize(columns); ++column) {
        if (column > 0) text += ',';
        text += toolkit::DumpJson(toolkit::JsonValueOf(execution.row(), column));
        if (text.size() <= max_result_bytes_) continue;
        return absl::ResourceExhaustedError(
            fmt::format("the result can have {} MiB: set a limit, or use `flotilla query`",
                        max_result_bytes_ / kMiB));
      }
      text += ']';
    }
    text += "]," + toolkit::DumpJson(rest).substr(1);
    call.RespondJson(std::move(text));
    return absl::OkStatus();
  }

  const env::Clock* const clock_;
  const size_t max_result_bytes_;
  metrics::Gauge& pending_;
  // It limits the size of temporary files.
  sql::Vfs vfs_;
  std::atomic<bool> is_stopping_{false};
  http::Workers workers_{kThreads, kMaxWaiting, http::Workers::Sharing::kByTeam};
};

}  // namespace

void AddQueryRoute(Router& router, const Services& services, size_t max_result_bytes) {
  const auto service = std::make_shared<QueryService>(services, max_result_bytes);
  router.AtStop([service] { service->Stop(); });
  router.Add({.method = "POST",
              .path = "/query",
              .role = Role::kRead,
              .opens_keyspace = true,
              .admits_users = true},
             [service](const CallPtr& call) { service->Submit(call); });
}

}  // namespace flotilla::web
