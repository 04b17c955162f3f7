// The compiled side of flotilla/client/internal/query_boundary.h.
#include "flotilla/client/internal/query_boundary.h"

#include <vector>

#include "client/query/execution.h"
#include "client/sdk/txn/engine.h"
#include "common/base/status_macros.h"

namespace flotilla::client::boundary {
namespace {

using internal::Copy;
using internal::View;

Query QueryOf(const QueryRequest& request) {
  return {.range = {Copy(request.range.key), Copy(request.range.value)},
          .where = Copy(request.where),
          .select = Copy(request.select),
          .group_by = Copy(request.group_by),
          .count = request.count,
          .sum = Copy(request.sum),
          .avg = Copy(request.avg),
          .min = Copy(request.min),
          .max = Copy(request.max),
          .order_by = Copy(request.order_by),
          .limit = request.limit == nullptr ? std::nullopt : std::optional(*request.limit),
          .map = Copy(request.map),
          .reduce = Copy(request.reduce),
          .read_from = static_cast<ReadFrom>(request.read_from),
          .concurrency = request.concurrency,
          .on_progress = nullptr,
          .count_distinct = Copy(request.count_distinct),
          .having = Copy(request.having)};
}

// Returns what `use(report)` returns.
template <typename Use>
auto WithReport(const QuerySummary& summary, Use use) {
  std::vector<Bytes> columns;
  columns.reserve(summary.columns.size());
  for (const std::string& name : summary.columns) columns.push_back(View(name));
  const QueryReport report{columns.data(),
                           columns.size(),
                           summary.keys,
                           summary.bytes,
                           summary.received_bytes,
                           summary.not_json,
                           View(summary.not_json_key)};
  const env::ApplicationCode application;
  return use(&report);
}

QueryCell CellOf(sqlite3_stmt* row, int column) {
  QueryCell cell;
  const int type = sqlite3_column_type(row, column);
  if (type == SQLITE_INTEGER) {
    cell.kind = QueryCell::kInteger;
    cell.integer = sqlite3_column_int64(row, column);
  } else if (type == SQLITE_FLOAT) {
    cell.kind = QueryCell::kReal;
    cell.real = sqlite3_column_double(row, column);
  } else if (type != SQLITE_NULL) {
    cell.kind = type == SQLITE_TEXT ? QueryCell::kText : QueryCell::kBlob;
    const std::string_view bytes = sql::ColumnBytes(row, column);
    cell.bytes = {bytes.data(), bytes.size()};
  }
  return cell;
}

absl::StatusOr<QuerySummary> Serve(const QueryRequest& request, const QueryCallbacks& callbacks,
                                   void* context) {
  const CallGuard* guard = request.snapshot == nullptr ? nullptr : request.snapshot->guard.get();
  if (request.raw != nullptr) guard = request.raw->guard;
  RETURN_IF_ERROR(CallGuard::CheckBlockingCall(guard));
  const absl::Status cancelled = absl::CancelledError("the application has cancelled the query");
  const auto check = [&](const QuerySummary& summary) {
    const auto ask = [&](const auto* report) { return callbacks.on_progress(context, report); };
    return WithReport(summary, ask) ? absl::OkStatus() : cancelled;
  };
  ASSIGN_OR_RETURN(const auto execution, query::Execution::Open(QueryOf(request), {check}));
  RETURN_IF_ERROR(execution->Map(request.raw != nullptr
                                     ? client::RangeSource::Of(request.raw)
                                     : client::RangeSource::Of(request.snapshot)));
  std::vector<QueryCell> cells(execution->summary().columns.size());
  while (true) {
    ASSIGN_OR_RETURN(const bool has_row, execution->Next());
    if (!has_row) return execution->summary();
    for (int i = 0; i < std::ssize(cells); ++i) cells[i] = CellOf(execution->row(), i);
    const env::ApplicationCode application;
    if (!callbacks.on_row(context, cells.data(), cells.size())) return cancelled;
  }
}

}  // namespace

extern "C" void flotilla_client_v2_query(const QueryRequest* request,
                                         const QueryCallbacks* callbacks, void* context) {
  const env::LibraryCode library;
  const absl::StatusOr<QuerySummary> summary = Serve(*request, *callbacks, context);
  TxnAnswer answer;
  if (summary.ok()) {
    return WithReport(*summary,
                      [&](const auto* report) { callbacks->on_end(context, &answer, report); });
  }
  const absl::Status& status = summary.status();
  const std::string error(status.GetPayload(internal::kTxnErrorMark).value_or(absl::Cord()));
  answer.code = static_cast<int32_t>(status.code());
  answer.message = {status.message().data(), status.message().size()};
  answer.error = View(error);
  const env::ApplicationCode application;
  callbacks->on_end(context, &answer, nullptr);
}

}  // namespace flotilla::client::boundary
