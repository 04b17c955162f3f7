#include "client/backup/cluster_keys.h"

#include <algorithm>

#include "client/sdk/admin.h"
#include "client/sdk/range/range_stream.h"
#include "common/backup/fence.h"
#include "common/base/history_keyspace.h"
#include "common/base/units.h"
#include "common/errors/errors.h"
#include "flotilla/history.pb.h"

namespace flotilla::backup {
namespace {

using ExportPiece = client::Piece<v1::ExportResponse>;

constexpr client::StoreMethod<v1::ExportRequest, v1::ExportResponse> kExportMethod(
    "flotilla.backup.v1.Backups/Export");
constexpr client::StoreMethod<v1::FenceRequest, v1::FenceResponse> kChangeFenceMethod(
    "flotilla.backup.v1.Backups/ChangeFence");
constexpr client::StoreMethod<v1::ImportRequest, v1::ImportResponse> kImportMethod(
    "flotilla.backup.v1.Backups/Import");
constexpr client::StoreMethod<history::v1::AwaitRequest, history::v1::AwaitResponse>
    kAwaitHistoryMethod("flotilla.history.v1.RegionHistory/Await");

constexpr uint64_t kPieceBytes = 8 * kMiB;
constexpr size_t kImportBytes = 256 * kKiB;
// For fences and sums, which return little.
constexpr client::StreamOptions kSmallPieces{.concurrency = 16};

size_t RequestBytesFor(std::span<const Row> rows, std::string_view frame, ImportLimits limits) {
  // Stores keep larger values outside of tables, where compactions do not copy them.
  constexpr size_t kLargeValueBytes = 32 * kKiB;
  size_t bytes = 0;
  for (const Row& row : rows) bytes += row.value.size();
  if (limits.table_bytes == 0 || bytes / kLargeValueBytes >= rows.size()) return kImportBytes;
  // A table is somewhat larger than the frame, and must fit into an entry.
  const uint64_t fits = limits.entry_bytes / 5 * 3;
  const bool shrinks_enough = !frame.empty() && frame.size() <= fits;
  return std::max(kImportBytes, std::min(limits.table_bytes, shrinks_enough ? UINT64_MAX : fits));
}

}  // namespace

std::vector<KeyRange> PlainRangesBesideKeyspaces() { return {{"", "r"}, {"s", "x"}, {"y", ""}}; }

KeyRange ClusterKeys::ToRequestRange(const KeyRange& range) const {
  const KeyRange whole = codec().WholeRange();
  return {whole.start + range.start, range.end.empty() ? whole.end : whole.start + range.end};
}

KeyRange ClusterKeys::FromRequestRange(const KeyRange& range) const {
  const KeyRange whole = codec().WholeRange();
  return {range.start.substr(whole.start.size()),
          range.end == whole.end ? "" : range.end.substr(whole.start.size())};
}

std::vector<KeyRange> ClusterKeys::RangesOf(const KeyRange& range) const {
  std::vector<KeyRange> ranges = codec().ToRequestRanges(range);
  for (KeyRange& one : ranges) one = FromRequestRange(one);
  return ranges;
}

template <auto kMethod, typename Request, typename Response>
StatusTask ClusterKeys::Walk(const std::vector<KeyRange>& ranges, const Request& request,
                             const client::StreamOptions& options,
                             const OnPiece<Response>& on_piece) const {
  using Stream = client::RangeStream<kMethod>;
  std::vector<KeyRange> request_ranges = ranges;
  for (KeyRange& range : request_ranges) range = ToRequestRange(range);
  const auto stream =
      std::make_shared<Stream>(source_, std::move(request_ranges), request, options);
  const auto next = [&] {
    return runtime_->Await<absl::StatusOr<typename Stream::Item>>(
        [&stream](auto done) { stream->Next(done); });
  };
  const std::function<TaskOr<bool>()> step = [&]() -> TaskOr<bool> {
    CO_ASSIGN_OR_RETURN(typename Stream::Item piece, co_await next());
    if (!piece.has_value()) co_return false;
    piece->range = FromRequestRange(piece->range);
    if (on_piece) CO_RETURN_IF_ERROR(co_await on_piece(*piece));
    co_return true;
  };
  const absl::Status status = co_await runtime_->Repeat(options.concurrency, step);
  if (status.ok()) co_return status;
  // No request may still be under way when the caller takes its next step.
  stream->Cancel();
  const absl::StatusOr<typename Stream::Item> end = co_await next();
  end.IgnoreError();
  co_return status;
}

v1::ExportRequest ClusterKeys::NewExport(uint64_t version, uint64_t max_bytes) const {
  const size_t prefix_bytes = codec().WholeRange().start.size();
  v1::ExportRequest request;
  request.set_key_prefix_bytes(static_cast<uint32_t>(prefix_bytes));
  request.set_arc_bytes(static_cast<uint32_t>(codec().ToRequestKey("").size() - prefix_bytes));
  request.set_version(version);
  request.set_max_bytes(max_bytes);
  return request;
}

v1::ExportRequest ClusterKeys::NewSum(uint64_t timestamp, uint64_t max_bytes) const {
  v1::ExportRequest request = NewExport(is_transactional() ? timestamp : 0, max_bytes);
  request.set_omits_rows(true);
  request.mutable_context()->set_request_source(kRestoreSource);
  return request;
}

StatusTask ClusterKeys::Export(const std::vector<KeyRange>& ranges, uint64_t timestamp,
                               bool has_history, size_t concurrency,
                               const OnPiece<v1::ExportResponse>& on_piece) const {
  v1::ExportRequest request =
      NewExport(is_transactional() || has_history ? timestamp : 0, kPieceBytes);
  if (!is_transactional()) request.set_begun_at(timestamp);
  const client::StreamOptions options{.concurrency = concurrency,
                                      .read_from = client::ReadFrom::kFollower};
  co_return co_await Walk<&kExportMethod>(ranges, request, options, on_piece);
}

StatusTask ClusterKeys::AwaitHistory() const {
  const std::vector<KeyRange> all = {KeyRange()};
  const history::v1::AwaitRequest request;
  const OnPiece<history::v1::AwaitResponse> ignore = nullptr;
  co_return co_await Walk<&kAwaitHistoryMethod>(all, request, kSmallPieces, ignore);
}

std::vector<std::string> ClusterKeys::BordersOf(const std::vector<KeyRange>& ranges) const {
  std::vector<std::string> borders;
  for (const KeyRange& range : ranges) {
    KeyRange keys = codec().is_hashed() ? codec().WholeRange() : ToRequestRange(range);
    borders.push_back(std::move(keys.start));
    borders.push_back(std::move(keys.end));
  }
  std::erase(borders, "");
  return borders;
}

TaskOr<std::vector<metapb::Region>> ClusterKeys::Split(
    std::vector<std::string> request_keys) const {
  client::RegionAdmin regions(source_.core, &source_.core->locator().pd());
  co_return co_await runtime_->Await<absl::StatusOr<std::vector<metapb::Region>>>(
      [&](auto done) { regions.SplitAsync(std::move(request_keys), done); });
}

TaskOr<bool> ClusterKeys::HasRows(const std::vector<KeyRange>& ranges, uint64_t timestamp) const {
  const v1::ExportRequest request = NewSum(timestamp, /*max_bytes=*/1);
  bool has_rows = false;
  const OnPiece<v1::ExportResponse> look = [&](ExportPiece& piece) -> StatusTask {
    has_rows |= piece.response.sums().rows() > 0;
    co_return has_rows ? absl::CancelledError("one row is enough") : absl::OkStatus();
  };
  const absl::Status status = co_await Walk<&kExportMethod>(ranges, request, kSmallPieces, look);
  if (!has_rows) CO_RETURN_IF_ERROR(status);
  co_return has_rows;
}

TaskOr<v1::Sums> ClusterKeys::Sum(const KeyRange& range, uint64_t timestamp,
                                  uint64_t expired_at_ms) const {
  v1::ExportRequest request = NewSum(timestamp, kPieceBytes);
  request.set_expired_at_ms(expired_at_ms);
  v1::Sums sums;
  const OnPiece<v1::ExportResponse> add = [&](ExportPiece& piece) -> StatusTask {
    AddSums(sums, piece.response.sums());
    co_return absl::OkStatus();
  };
  const std::vector<KeyRange> ranges = {range};
  // Several parts are summed side by side already.
  const client::StreamOptions options{.concurrency = 2};
  CO_RETURN_IF_ERROR(co_await Walk<&kExportMethod>(ranges, request, options, add));
  co_return sums;
}

StatusTask ClusterKeys::ChangeFences(const std::vector<KeyRange>& ranges,
                                     const std::optional<v1::Fence>& wanted, v1::Fence::Phase seen,
                                     const OnPiece<v1::FenceResponse>& on_piece) const {
  v1::FenceRequest request;
  request.mutable_context()->set_request_source(kRestoreSource);
  request.set_seen(seen);
  if (wanted.has_value()) *request.mutable_wanted() = *wanted;
  request.set_is_for_region(is_for_regions_);
  request.set_transactional(is_transactional());
  co_return co_await Walk<&kChangeFenceMethod>(ranges, request, kSmallPieces, on_piece);
}

StatusTask ClusterKeys::Import(std::span<const Row> rows, std::string_view frame,
                               const v1::Fence& fence, ImportLimits& limits) const {
  v1::ImportRequest request;
  request.mutable_context()->set_request_source(kRestoreSource);
  *request.mutable_fence() = fence;
  request.set_transactional(is_transactional());
  request.set_key_prefix(codec().WholeRange().start);
  // Raw keys with history get no tables.
  const bool has_history =
      !is_transactional() && codec().is_v2() && HasHistoryBit(codec().keyspace().value());
  size_t max_bytes = has_history ? kImportBytes : RequestBytesFor(rows, frame, limits);
  const size_t all = rows.size();
  size_t count = 0;
  size_t sent_bytes = 0;
  // A large row goes alone, so that its log entry is no larger than the one that wrote it.
  const auto fit = [&](const KeyRange& part, v1::ImportRequest& fitted) {
    constexpr size_t kMaxFramingBytes = 16;
    const KeyRange keys = FromRequestRange(part);
    sent_bytes = 0;
    for (count = 0; count < rows.size() && keys.Contains(rows[count].key); ++count) {
      const size_t more = rows[count].key.size() + rows[count].value.size() + kMaxFramingBytes;
      if (count > 0 && sent_bytes + more > max_bytes) break;
      sent_bytes += more;
    }
    fitted.set_is_compressed(count == all && !frame.empty() && max_bytes > kImportBytes &&
                             sent_bytes <= max_bytes);
    std::string& bytes = *fitted.mutable_rows();
    bytes = fitted.is_compressed() ? frame : "";
    if (fitted.is_compressed()) return;
    bytes.reserve(sent_bytes);
    for (const Row& row : rows.first(count)) PutRow(bytes, row);
  };
  const auto send = [&](auto done) {
    client::PieceCall<&kImportMethod>::Run(
        source_, ToRequestRange({std::string(rows.front().key), ""}), request, fit, done);
  };
  while (!rows.empty()) {
    CO_RETURN_IF_ERROR(runtime_->status());
    const auto sent =
        co_await runtime_->Await<absl::StatusOr<client::Piece<v1::ImportResponse>>>(send);
    if (count > 1 && errors::Is(sent.status(), errors::kRaftEntryTooLarge)) {
      max_bytes = sent_bytes / 2;
      continue;
    }
    const bool is_late =
        absl::IsDeadlineExceeded(sent.status()) || absl::IsUnavailable(sent.status());
    if (is_late && count > 1 && sent_bytes > kImportBytes) {
      limits.table_bytes = 0;
      max_bytes = kImportBytes;
      continue;
    }
    CO_RETURN_IF_ERROR(sent.status());
    rows = rows.subspan(count);
  }
  co_return absl::OkStatus();
}

}  // namespace flotilla::backup
