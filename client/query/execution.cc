#include "client/query/execution.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "client/query/text_comparisons.h"
#include "common/base/status_macros.h"
#include "common/sqlite/text_functions.h"
#include "flotilla/client/internal/wait.h"

namespace flotilla::query {
namespace {

// A keyspace that is partitioned by hash has a range of request keys on each arc.
constexpr size_t kArcsPerRequest = 256;

int Bind(sqlite3_stmt* statement, int number, const v1::Value& value) {
  switch (value.kind_case()) {
    case v1::Value::kInteger:
      return sqlite3_bind_int64(statement, number, value.integer());
    case v1::Value::kReal:
      return sqlite3_bind_double(statement, number, value.real());
    case v1::Value::kText:
      return sqlite3_bind_text64(statement, number, value.text().data(), value.text().size(),
                                 SQLITE_STATIC, SQLITE_UTF8);
    case v1::Value::kBlob:
      return sqlite3_bind_blob64(statement, number, value.blob().data(), value.blob().size(),
                                 SQLITE_STATIC);
    default:
      return sqlite3_bind_null(statement, number);
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<Execution>> Execution::Open(const client::Query& query,
                                                           Options options) {
  std::unique_ptr<Execution> self(new Execution());
  ASSIGN_OR_RETURN(self->plan_, MakePlan(query));
  self->range_ = {query.range.start, query.range.end};
  self->stream_options_ = {
      .concurrency = self->plan_.enough_rows.has_value() ? 1 : query.concurrency,
      .read_from = query.read_from,
      .is_costly = true,
      .ranges_per_request = kArcsPerRequest,
      .piece_keys = options.piece_keys};
  self->options_ = std::move(options);
  RETURN_IF_ERROR(self->Prepare());
  if (query.map.empty()) return self;
  // SQLite has accepted both statements, which bounds their size and depth.
  Plan& plan = self->plan_;
  const std::set<std::string> names = OrderedNames(plan.map + "\n;" + plan.reduce);
  for (const std::string& name : plan.columns) {
    if (names.contains(NormalName(name))) plan.ordered[name] = name;
  }
  return self;
}

Execution::~Execution() {
  if (stream_ != nullptr) stream_->Cancel();
}

absl::Status Execution::Prepare() {
  ASSIGN_OR_RETURN(connection_, sql::SelectConnection::Open(
                                    sql::SelectConnection::Storage::kTemporaryFiles, options_.vfs));
  std::vector<std::string> names;
  names.reserve(plan_.columns.size());
  for (const std::string& name : plan_.columns) names.push_back(sql::QuoteName(name));
  // The transaction is never committed. The cache, in KiB, also bounds the memory of a sort.
  const absl::Status created = connection_->Execute(fmt::format(
      "PRAGMA journal_mode=OFF; PRAGMA cache_size=-8192; CREATE TABLE mapped({}); BEGIN",
      fmt::join(names, ",")));
  if (!created.ok()) return InField("map", created);
  names.assign(names.size(), "?");
  ASSIGN_OR_RETURN(insert_, connection_->Prepare(fmt::format("INSERT INTO mapped VALUES({})",
                                                             fmt::join(names, ","))));
  absl::StatusOr<sql::Statement> reduce = connection_->PrepareSelect(plan_.reduce);
  if (!reduce.ok()) return InField("reduce", reduce.status());
  reduce_ = *std::move(reduce);
  for (int column = 0; column < sqlite3_column_count(row()); ++column) {
    summary_.columns.emplace_back(sqlite3_column_name(row(), column));
  }
  return absl::OkStatus();
}

absl::Status Execution::Map(const client::RangeSource& source) {
  if (source.core == nullptr) {
    return absl::FailedPreconditionError("this client or snapshot cannot run queries");
  }
  MapStream& stream = BeginMap(source);
  for (bool needs_more = true; needs_more;) {
    ASSIGN_OR_RETURN(needs_more, Add(client::internal::WaitFor<absl::StatusOr<MapStream::Item>>(
                                     [&stream](auto done) { stream.Next(std::move(done)); })));
  }
  return absl::OkStatus();
}

MapStream& Execution::BeginMap(const client::RangeSource& source) {
  const client::KeyCodec& codec = source.core->codec();
  v1::MapRequest request;
  request.set_key_prefix_bytes(static_cast<uint32_t>(codec.ToRequestKey("").size()));
  request.set_version(source.version);
  request.set_sql(plan_.map);
  std::vector<KeyRange> ranges;
  if (!range_.IsEmpty()) ranges = codec.ToRequestRanges(range_);
  stream_ =
      std::make_shared<MapStream>(source, std::move(ranges), std::move(request), stream_options_);
  return *stream_;
}

absl::Status Execution::Insert(const v1::MapResponse& piece) {
  const int columns = static_cast<int>(plan_.columns.size());
  if (piece.columns() != plan_.columns.size() || piece.values_size() % columns != 0) {
    return absl::DataLossError("a store has returned other columns than the map statement has");
  }
  for (int i = 0; i < piece.values_size(); ++mapped_rows_) {
    for (int number = 1; number <= columns; ++number) {
      const int code = Bind(insert_.get(), number, piece.values(i++));
      if (code != SQLITE_OK) return absl::ResourceExhaustedError(sqlite3_errstr(code));
    }
    const absl::Status status = connection_->Step(insert_.get()).status();
    sqlite3_reset(insert_.get());
    RETURN_IF_ERROR(status);
  }
  return absl::OkStatus();
}

absl::Status Execution::LookForNumbersAsText(const v1::MapResponse& piece) {
  for (const std::string& path : piece.quoted_number_paths()) {
    const auto member = plan_.numeric_members.find(path);
    if (member != plan_.numeric_members.end())
      return InField("having", ComparedAsText(member->second));
  }
  const size_t columns = plan_.columns.size();
  for (size_t column = 0; column < columns; ++column) {
    const auto summed = plan_.not_numbers.find(plan_.columns[column]);
    const bool is_summed = summed != plan_.not_numbers.end();
    if (!is_summed && !plan_.ordered.contains(plan_.columns[column])) continue;
    for (size_t i = column; i < static_cast<size_t>(piece.values_size()); i += columns) {
      const v1::Value& value = piece.values(static_cast<int>(i));
      if (is_summed && value.kind_case() != v1::Value::KIND_NOT_SET) {
        return absl::InvalidArgumentError(fmt::format(
            "{0} is not always a number, such as '{1}': write number({0}) to leave those out",
            summed->second,
            absl::CHexEscape((value.has_text() ? value.text() : value.blob()).substr(0, 40))));
      }
      if (value.kind_case() != v1::Value::kText || value.text().empty()) continue;
      lead_of_numbers_[column] += sql::LooksLikeNumber(value.text()) ? 1 : -1;
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> Execution::Add(const absl::StatusOr<MapStream::Item>& piece) {
  RETURN_IF_ERROR(piece.status());
  if (piece->has_value()) {
    const v1::MapResponse& response = (*piece)->response;
    RETURN_IF_ERROR(Insert(response));
    RETURN_IF_ERROR(LookForNumbersAsText(response));
    summary_.keys += response.keys();
    summary_.bytes += response.bytes();
    summary_.received_bytes += response.ByteSizeLong();
    if (response.not_json() > 0 &&
        (summary_.not_json == 0 || response.not_json_key() < summary_.not_json_key)) {
      summary_.not_json_key = response.not_json_key();
    }
    summary_.not_json += response.not_json();
    if (options_.check) RETURN_IF_ERROR(options_.check(summary_));
    if (mapped_rows_ < plan_.enough_rows.value_or(UINT64_MAX)) return true;
  }
  if (stream_ != nullptr) stream_->Cancel();
  for (const auto& [column, lead] : lead_of_numbers_) {
    if (lead > 0) return ComparedAsText(plan_.ordered.at(plan_.columns[column]));
  }
  if (options_.check) connection_->CheckWith([this] { return options_.check(summary_); });
  return false;
}

absl::StatusOr<bool> Execution::Next() {
  absl::StatusOr<bool> has_row = connection_->Step(row());
  if (absl::IsInvalidArgument(has_row.status()) || absl::IsResourceExhausted(has_row.status())) {
    return InField("reduce", has_row.status());
  }
  return has_row;
}

}  // namespace flotilla::query
