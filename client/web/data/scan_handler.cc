// GET /raw and GET /txn: one page of a scan.
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "client/toolkit/record_reader.h"
#include "client/web/data/cursor.h"
#include "client/web/data/handlers.h"
#include "common/base/status_macros.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::web::data {
namespace {

constexpr size_t kMostPageBytes = 4 << 20;
// What a record costs to format, besides its bytes.
constexpr size_t kRecordOverheadBytes = 64;

// Kept alive by the callback that it waits for.
class PageScan : public std::enable_shared_from_this<PageScan> {
 public:
  PageScan(Request request, Arguments arguments, Cursor cursor)
      : request_(std::move(request)),
        arguments_(std::move(arguments)),
        cursor_(std::move(cursor)) {}

  void Start() {
    if (request_.keys.space == Space::kRaw) {
      return request_.call->keyspace().data_sets->ScanTimedAsync(
          cursor_.rest, options(), /*needs_ttls=*/true, Then(&PageScan::OnPage));
    }
    if (cursor_.timestamp == 0) return OpenSnapshot();
    transactions().CurrentTimestampAsync({}, Then(&PageScan::OnPresent));
  }

 private:
  // A callback that passes a result to `step`, and responds to an error.
  template <typename T>
  client::RawClient::Callback<T> Then(void (PageScan::*step)(T)) {
    return [self = shared_from_this(), step](absl::StatusOr<T> result) {
      if (!result.ok()) return self->request_.call->Fail(result.status());
      (self.get()->*step)(*std::move(result));
    };
  }

  client::TxnClient& transactions() const { return **request_.call->keyspace().transactions; }

  // One record more than the page, to learn whether another page follows.
  client::ScanOptions options() const {
    return {.limit = arguments_.limit + 1,
            .reverse = cursor_.reverse,
            .key_only = arguments_.keys_only,
            .max_bytes = kMostPageBytes};
  }

  // A read in the future would push the commits of all clients beyond the present.
  void OnPresent(client::Timestamp now) {
    if (cursor_.timestamp <= now) return OpenSnapshot();
    request_.call->Fail(absl::InvalidArgumentError(
        "the cursor's snapshot is in the future; it is not from this cluster"));
  }

  void OpenSnapshot() {
    transactions().OpenSnapshotAsync({.timestamp = cursor_.timestamp}, Then(&PageScan::OnSnapshot));
  }

  void OnSnapshot(client::Snapshot opened) {
    cursor_.timestamp = opened.timestamp();
    // Open until the scan ends, for its protection from garbage collection.
    const auto snapshot = std::make_shared<client::Snapshot>(std::move(opened));
    snapshot->ScanAsync(cursor_.rest, options(),
                        [kept = snapshot, next = Then(&PageScan::OnPairs)](
                            absl::StatusOr<client::RawClient::Pairs> pairs) mutable {
                          kept.reset();
                          std::move(next)(std::move(pairs));
                        });
  }

  void OnPairs(client::RawClient::Pairs pairs) {
    client::TimedPairs page;
    page.reserve(pairs.size());
    for (client::KeyValue& pair : pairs)
      page.push_back({std::move(pair.key), std::move(pair.value)});
    OnPage(std::move(page));
  }

  void OnPage(client::TimedPairs page) {
    size_t bytes = 0;
    for (const client::TimedPair& pair : page) bytes += pair.key.size() + pair.value.size();
    bool has_more = page.size() > arguments_.limit || bytes >= kMostPageBytes;
    if (page.size() > arguments_.limit) page.resize(arguments_.limit);
    has_more = has_more && cursor_.Pass(page.back().key);
    const size_t cost = bytes + page.size() * kRecordOverheadBytes;
    request_.json_thread->Run(cost, [self = shared_from_this(), page = std::move(page), has_more] {
      self->Respond(page, has_more);
    });
  }

  void Respond(const client::TimedPairs& page, bool has_more) const {
    std::string body = R"({"items":[)";
    for (const client::TimedPair& pair : page) {
      cli::Json item = cli::RecordToJson(pair, arguments_.form);
      if (arguments_.keys_only) {
        item.erase("value");
        item.erase("value_hex");
      }
      if (&pair != &page.front()) body += ',';
      body += cli::DumpJson(std::move(item));
    }
    body += has_more ? R"(],"cursor":")" + cursor_.Encode() + "\"}\n" : "]}\n";
    request_.call->RespondJson(std::move(body));
  }

  const Request request_;
  const Arguments arguments_;
  Cursor cursor_;
};

}  // namespace

absl::Status ScanKeys(const Request& request) {
  ASSIGN_OR_RETURN(Arguments arguments,
                   ParseArguments(request.call->query(), {"hex", "prefix", "start", "end", "limit",
                                                          "reverse", "keys_only", "cursor"}));
  ASSIGN_OR_RETURN(Cursor cursor,
                   CursorOf(arguments, request.keys.space, request.call->keyspace().name));
  std::make_shared<PageScan>(request, std::move(arguments), std::move(cursor))->Start();
  return absl::OkStatus();
}

}  // namespace flotilla::web::data
