// GET /export/raw and GET /export/txn: a range of any size as JSON Lines.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/toolkit/range_reader.h"
#include "client/toolkit/record_reader.h"
#include "client/web/data/handlers.h"
#include "common/base/status_macros.h"
#include "common/http/compression.h"
#include "flotilla/client/scan_iterator.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::web::data {
namespace {

constexpr size_t kExportScans = 4;
constexpr size_t kExportBufferBytes = 8 << 20;

client::TimedPair AsRecord(client::TimedPair pair) { return pair; }
client::TimedPair AsRecord(client::KeyValue pair) {
  return {std::move(pair.key), std::move(pair.value)};
}

// Takes the next page only when the socket has taken the previous one.
template <typename Pager>
absl::Status StreamPages(Call& call, http::Response& head, Pager& pager, toolkit::ByteForm form) {
  auto page = pager.NextPage();
  // Until here, an error can still be the status of the response.
  RETURN_IF_ERROR(page.status());
  std::optional<http::Deflater> deflater;
  head.headers.emplace_back("Vary", "Accept-Encoding");
  if (http::TakesGzip(call.request())) {
    deflater.emplace();
    head.headers.emplace_back("Content-Encoding", "gzip");
  }
  const auto write = [&](std::string_view text) {
    return deflater ? call.WriteAndWait(deflater->Add(text)) : call.WriteAndWait(text);
  };
  call.BeginStream(head);
  for (; page.ok() && !page->empty(); page = pager.NextPage()) {
    std::string lines;
    for (auto& pair : *page) {
      lines +=
          toolkit::FormatRecord(toolkit::RecordFormat::kJsonl, AsRecord(std::move(pair)), form);
    }
    if (!write(lines)) return absl::OkStatus();
  }
  if (page.ok()) {
    if (deflater) call.Write(deflater->Finish());
    call.End();
  } else {
    // The line makes a saved file unusable; the abort shows the failure to the HTTP client.
    write(ToApiError(page.status()).ToJson() + '\n');
    call.Abort();
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ExportRecords(const Request& request) {
  Call& call = *request.call;
  ASSIGN_OR_RETURN(const Arguments arguments,
                   ParseArguments(call.query(), {"hex", "prefix", "start", "end"}));
  const client::Range range = arguments.range.value_or(client::Range());
  const Keyspace& keyspace = call.keyspace();
  http::Response head{.body = "", .content_type = "application/jsonl"};
  if (request.keys.space == Space::kTxn) {
    ASSIGN_OR_RETURN(const client::Snapshot snapshot, (*keyspace.transactions)->OpenSnapshot());
    head.headers.emplace_back("Flotilla-Timestamp", std::to_string(snapshot.timestamp()));
    client::ScanPager pager(snapshot, range);
    return StreamPages(call, head, pager, arguments.form);
  }
  ASSIGN_OR_RETURN(std::vector<client::Range> parts,
                   toolkit::CutByRegions(*keyspace.regions, range));
  toolkit::RangeReader reader(keyspace.data_sets, std::move(parts),
                              {.scans = kExportScans, .buffer_bytes = kExportBufferBytes});
  return StreamPages(call, head, reader, arguments.form);
}

}  // namespace flotilla::web::data
