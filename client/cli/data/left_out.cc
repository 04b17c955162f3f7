#include "client/cli/data/left_out.h"

#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <chrono>
#include <memory>

#include "client/toolkit/table.h"
#include "common/base/bytes.h"
#include "common/base/key_range.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::cli {
namespace {

constexpr std::chrono::milliseconds kQuickSearch = std::chrono::seconds(3);
// Each takes a connection of its own.
constexpr size_t kMaxSearchedKeyspaces = 32;

// The raw or the transactional keys of a keyspace.
struct KeySet {
  std::string keyspace;  // Empty: the plain keys of API V1.
  bool is_transactional = false;

  std::string Name() const {
    if (keyspace.empty()) return "plain transactional keys of API V1";
    return fmt::format("{} keys of keyspace {}", is_transactional ? "transactional" : "raw",
                       keyspace);
  }
  // How the command line that uses `options` has to change to select it.
  std::string Selection(const client::ClientOptions& options, bool was_transactional) const {
    std::string flags;
    if (keyspace.empty()) {
      flags = " --api-version 1";
    } else if (options.api_version == client::ApiVersion::kV1) {
      flags = " --api-version 2 --keyspace " + keyspace;
    } else if (keyspace != options.keyspace) {
      flags = " --keyspace " + keyspace;
    }
    if (is_transactional) return "use" + flags + " --transactional";
    if (!was_transactional) return "use" + flags;
    return flags.empty() ? "omit --transactional" : "use" + flags + " and omit --transactional";
  }
};

// In a cluster of API V2, keys that begin with 'r' or 'x' belong to keyspaces. Skipping them also
// saves a request to each of their regions.
std::vector<KeyRange> PlainKeyRanges() { return {{"", "r"}, {"s", "x"}, {"y", ""}}; }

// Searches one key set after the other, all within one time limit.
class LeftOutSearch {
 public:
  LeftOutSearch(const CommandContext* context, const LeftOutHint::Query* query)
      : context_(*context),
        query_(*query),
        deadline_(context->clock.Now() +
                  (query->is_quick ? std::min(kQuickSearch, context->client_options.timeout)
                                   : context->client_options.timeout)) {}

  void Run() {
    const client::ClientOptions& options = context_.client_options;
    const bool is_plain = options.api_version == client::ApiVersion::kV1;
    // A cluster that serves plain raw keys has no others.
    if (is_plain && !context_.transactional) return;
    if (!is_plain) Search(context_.session, {options.keyspace, !context_.transactional});
    if (!query_.includes_other_keyspaces) return;
    if (!is_plain && options.keyspace != client::ClientOptions().keyspace) return;
    if (!is_plain) Search(*Connect(""), {"", true});
    const absl::Status status = SearchKeyspaces(is_plain ? "" : options.keyspace);
    if (!status.ok()) AddUnchecked("other keyspaces", status);
  }

  const std::vector<KeySet>& found() const { return found_; }
  const std::vector<std::string>& unchecked() const { return unchecked_; }

 private:
  std::chrono::milliseconds TimeLeft() const {
    // Zero would stand for the client's default.
    return std::max(std::chrono::ceil<std::chrono::milliseconds>(deadline_ - context_.clock.Now()),
                    std::chrono::milliseconds(1));
  }

  std::unique_ptr<Session> Connect(const std::string& keyspace) const {
    client::ClientOptions options = context_.client_options;
    options.api_version = keyspace.empty() ? client::ApiVersion::kV1 : client::ApiVersion::kV2;
    if (!keyspace.empty()) options.keyspace = keyspace;
    return context_.open_session(options);
  }

  absl::Status SearchKeyspaces(const std::string& except) {
    ASSIGN_OR_RETURN(client::Admin* const admin, context_.session.admin());
    ASSIGN_OR_RETURN(std::vector<keyspacepb::KeyspaceMeta> keyspaces, admin->Keyspaces());
    std::erase_if(keyspaces, [&except](const keyspacepb::KeyspaceMeta& keyspace) {
      return keyspace.name() == except || keyspace.state() != keyspacepb::ENABLED;
    });
    for (size_t i = 0; i < keyspaces.size() && has_keyspaces_; ++i) {
      if (i == kMaxSearchedKeyspaces || context_.clock.Now() >= deadline_) {
        unchecked_.push_back(toolkit::Counted(keyspaces.size() - i, "further keyspace") +
                             " (see `flotilla keyspace list`)");
        break;
      }
      const std::unique_ptr<Session> session = Connect(keyspaces[i].name());
      Search(*session, {keyspaces[i].name(), false});
      Search(*session, {keyspaces[i].name(), true});
    }
    return absl::OkStatus();
  }

  void Search(Session& session, const KeySet& set) {
    const absl::StatusOr<bool> has_keys = HasKeys(session, set);
    if (has_keys.ok()) {
      if (*has_keys) found_.push_back(set);
    } else if (errors::Is(has_keys.status(), errors::kApiVersionNotMatched)) {
      // PD lists keyspaces also if the stores serve API V1.
      has_keyspaces_ = false;
    } else {
      AddUnchecked(set.Name(), has_keys.status());
    }
  }

  void AddUnchecked(const std::string& name, const absl::Status& why) {
    unchecked_.push_back(fmt::format("{} ({})", name, FromAbsl(why.message())));
  }

  absl::StatusOr<bool> HasKeys(Session& session, const KeySet& set) const {
    ASSIGN_OR_RETURN(client::RawClient* const raw, session.raw());
    if (!set.is_transactional) return HasKeysIn(*raw, {KeyRange()});
    const absl::StatusOr<client::TxnClient*> client = session.transactions();
    // The keyspace is open, so it is one that is partitioned by hash and has only raw keys.
    if (!client.ok()) return false;
    ASSIGN_OR_RETURN(const client::Snapshot snapshot, (*client)->OpenSnapshot());
    return HasKeysIn(snapshot, set.keyspace.empty() ? PlainKeyRanges() : std::vector{KeyRange()});
  }

  template <typename Reader>
  absl::StatusOr<bool> HasKeysIn(Reader& reader, const std::vector<KeyRange>& ranges) const {
    for (const KeyRange& range : ranges) {
      std::vector<std::string> keys = query_.keys;
      std::erase_if(keys, [&range](const std::string& key) { return !range.Contains(key); });
      const KeyRange part = Intersection(range, {query_.range.start, query_.range.end});
      if (query_.keys.empty() ? part.IsEmpty() : keys.empty()) continue;
      const client::ScanOptions first{.limit = 1, .key_only = true, .timeout = TimeLeft()};
      ASSIGN_OR_RETURN(const client::RawClient::Pairs pairs,
                       keys.empty() ? reader.Scan({part.start, part.end}, first)
                                    : reader.BatchGet(keys, {TimeLeft()}));
      if (!pairs.empty()) return true;
    }
    return false;
  }

  const CommandContext& context_;
  const LeftOutHint::Query& query_;
  const env::Instant deadline_;
  bool has_keyspaces_ = true;
  std::vector<KeySet> found_;
  std::vector<std::string> unchecked_;
};

}  // namespace

void LeftOutHint::Declare(CLI::App& app) {
  app.add_flag("--no-hints", is_off_,
               "Do not look for matching keys of the other kind or in other keyspaces");
}

void LeftOutHint::Report(const CommandContext& context, const Query& query, Json& json) const {
  if (is_off_) return;
  LeftOutSearch search(&context, &query);
  search.Run();
  for (const KeySet& set : search.found()) {
    context.console.err << fmt::format(
        "flotilla: {}: {} ({})\n", query.heading, set.Name(),
        set.Selection(context.client_options, context.transactional));
    json["left_out"].push_back({{"api_version", set.keyspace.empty() ? 1 : 2},
                                {"keyspace", set.keyspace.empty() ? Json() : Json(set.keyspace)},
                                {"transactional", set.is_transactional}});
  }
  for (const std::string& what : search.unchecked()) {
    context.console.err << "flotilla: not checked for matching keys: " << what << '\n';
    json["not_checked"].push_back(what);
  }
}

}  // namespace flotilla::cli
