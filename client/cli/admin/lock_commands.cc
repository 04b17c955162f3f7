// `flotilla lock`: the locks of transactions, the requests that wait for them, and resolving them.
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <CLI/App.hpp>
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/command.h"
#include "client/cli/option_values.h"
#include "client/toolkit/gc_notes.h"
#include "client/toolkit/table.h"
#include "client/toolkit/tidb_keys.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::cli {
namespace {

using client::LockRecord;
using client::Timestamp;
using client::WriteKind;
using toolkit::WriteKindName;

// A command holds its locks and waiters in memory, so their numbers are limited.
constexpr uint64_t kMaxLocks = 100'000;
constexpr uint64_t kMaxWaiters = 10'000;

std::string LockTimeText(int64_t ms) {
  return ms < 60'000 ? fmt::format("{:.1f} s", static_cast<double>(ms) / 1000)
                     : toolkit::HumanSeconds(ms / 1000);
}

Json LockToJson(const Console& console, const LockRecord& lock, Timestamp now) {
  Json json = Json::object();
  toolkit::AddBytes(json, "key", lock.key, console.form);
  toolkit::AddUint64(json, "transaction", lock.start_ts);
  json["age_ms"] = toolkit::AgeMillis(lock.start_ts, now);
  json["ttl_ms"] = lock.ttl.count();
  json["kind"] = WriteKindName(lock.kind);
  json["async_commit"] = lock.is_async_commit;
  toolkit::AddBytes(json, "primary", lock.primary, console.form);
  return json;
}

std::string LockTable(const Console& console, const std::vector<LockRecord>& locks, Timestamp now) {
  toolkit::Table table({"KEY", ">TRANSACTION", ">AGE", ">TTL", "KIND", "PRIMARY"});
  for (const LockRecord& lock : locks) {
    table.AddRow({toolkit::KeyText(lock.key, console.form), std::to_string(lock.start_ts),
                  LockTimeText(toolkit::AgeMillis(lock.start_ts, now)),
                  LockTimeText(lock.ttl.count()),
                  WriteKindName(lock.kind) + (lock.is_async_commit ? " (async)" : ""),
                  toolkit::KeyText(lock.primary, console.form)});
  }
  return table.Take();
}

struct LockWaiter {
  std::string key;
  Timestamp waiter = 0;
  Timestamp holder = 0;
  uint64_t waited_ms = 0;
  uint64_t store = 0;
};

// By key, and in the order in which they are served; up to `limit` of each store. Stores that do
// not answer are named in `result`.
absl::StatusOr<std::vector<LockWaiter>> FindLockWaiters(CommandContext& context,
                                                        const client::Range& range, uint64_t limit,
                                                        Result& result) {
  ASSIGN_OR_RETURN(client::Admin* const admin, context.session.admin());
  ASSIGN_OR_RETURN(client::RegionAdmin* const regions, context.session.regions());
  ASSIGN_OR_RETURN(const std::vector<metapb::Store> stores, admin->Stores());
  const client::KeyCodec codec = regions->codec().is_v2()
                                     ? client::KeyCodec::TxnV2(regions->codec().keyspace())
                                     : client::KeyCodec::TxnV1();
  const KeyRange request_range = codec.ToRequestRange({range.start, range.end});
  txn::v1::ListWaitersRequest request;
  request.mutable_range()->set_start_key(request_range.start);
  request.mutable_range()->set_end_key(request_range.end);
  request.set_limit(static_cast<uint32_t>(std::min(limit, kMaxWaiters)));
  std::vector<LockWaiter> waiters;
  std::vector<uint64_t> silent;
  for (const metapb::Store& store : stores) {
    const auto response = context.session.probe().ListWaiters(store.address(), request);
    if (!response.ok()) {
      silent.push_back(store.id());
      continue;
    }
    if (static_cast<uint64_t>(response->waiters_size()) >= kMaxWaiters) {
      result.json["more"] = true;
      context.console.err << fmt::format(
          "flotilla: only the first {} waiters of store {} are listed\n",
          toolkit::WithCommas(kMaxWaiters), store.id());
    }
    for (const deadlock::WaitForEntry& entry : response->waiters()) {
      waiters.push_back({std::string(codec.ToUserKey(entry.key()).value_or(entry.key())),
                         entry.txn(), entry.wait_for_txn(), entry.wait_time(), store.id()});
    }
  }
  result.json["stores_not_answering"] = silent;
  if (!silent.empty()) {
    result.complaint =
        fmt::format("waiters may be missing: no answer from store {}", fmt::join(silent, ", "));
  }
  std::stable_sort(waiters.begin(), waiters.end(),
                   [](const LockWaiter& a, const LockWaiter& b) { return a.key < b.key; });
  return waiters;
}

void DescribeLockWaiters(const Console& console, const std::vector<LockWaiter>& waiters,
                         Result& result) {
  Json list = Json::array();
  toolkit::Table table({"KEY", ">WAITER", ">HOLDER", ">WAITED", ">STORE"});
  for (const LockWaiter& one : waiters) {
    Json json = Json::object();
    toolkit::AddUint64(json, "transaction", one.waiter);
    toolkit::AddUint64(json, "holder", one.holder);
    json["waited_ms"] = one.waited_ms;
    json["store"] = one.store;
    toolkit::AddBytes(json, "key", one.key, console.form);
    list.push_back(std::move(json));
    table.AddRow({toolkit::KeyText(one.key, console.form), std::to_string(one.waiter),
                  std::to_string(one.holder), LockTimeText(static_cast<int64_t>(one.waited_ms)),
                  std::to_string(one.store)});
  }
  result.json["waiters"] = std::move(list);
  if (!waiters.empty()) result.text += "\n" + table.Take();
}

// Without it, a result about the default keyspace looks like one about the cluster.
void NoteLockScope(const CommandContext& context, Result& result) {
  const client::ClientOptions& options = context.client_options;
  if (options.api_version == client::ApiVersion::kV1) return;
  result.json["keyspace"] = options.keyspace;
  if (context.console.json || options.keyspace != client::ClientOptions().keyspace) return;
  context.console.err << fmt::format(
      "flotilla: this covers keyspace {} only; --keyspace selects another, --api-version 1 plain "
      "keys\n",
      options.keyspace);
}

class LockListCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    range_.Declare(app);
    app.add_option("--limit", limit_, "Maximum number of locks, and of waiters")
        ->check(CLI::Range(uint64_t{1}, kMaxLocks))
        ->capture_default_str();
    AddExamples(app, {"lock list", "lock list --prefix account/"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    ASSIGN_OR_RETURN(const client::Range range, range_.Read(console.form));
    ASSIGN_OR_RETURN(client::TxnClient* const client, context.session.transactions());
    ASSIGN_OR_RETURN(std::vector<LockRecord> locks, client->ScanLocks(range, limit_ + 1));
    ASSIGN_OR_RETURN(const Timestamp now, client->CurrentTimestamp());
    Result result{{{"locks", Json::array()}}, ""};
    ASSIGN_OR_RETURN(std::vector<LockWaiter> waiters,
                     FindLockWaiters(context, range, limit_ + 1, result));
    const bool has_more = locks.size() > limit_ || waiters.size() > limit_;
    if (locks.size() > limit_) locks.resize(limit_);
    if (waiters.size() > limit_) waiters.resize(limit_);
    for (const LockRecord& lock : locks)
      result.json["locks"].push_back(LockToJson(console, lock, now));
    result.text = locks.empty() ? "there are no locks\n" : LockTable(console, locks, now);
    DescribeLockWaiters(console, waiters, result);
    if (has_more) NoteLimit(result, limit_);
    NoteLockScope(context, result);
    return result;
  }

  RangeArguments range_;
  uint64_t limit_ = 100;
};

// A store returns all versions of a key or none.
bool HasTooManyVersions(const absl::Status& status) {
  return errors::Is(status, errors::kAnswerTooLarge);
}

// From the records of the primary key. CheckTxnStatus would roll an expired transaction back.
absl::Status DescribeLockOwner(client::TxnClient& client, const LockRecord& lock, Timestamp now,
                               Result& result) {
  const auto describe = [&](const char* state, const std::string& text) {
    result.json["lock"]["state"] = state;
    result.text += fmt::format("\ntransaction {} {}\n", lock.start_ts, text);
    return absl::OkStatus();
  };
  absl::StatusOr<client::KeyHistory> history = client.GetHistory(lock.primary);
  if (HasTooManyVersions(history.status())) {
    return describe("unknown", "has a primary key with too many versions to look up its state");
  }
  ASSIGN_OR_RETURN(const client::KeyHistory primary, std::move(history));
  for (const client::KeyVersion& version : primary.versions) {
    if (version.start_ts != lock.start_ts) continue;
    if (version.kind == WriteKind::kRollback) {
      return describe("rolled_back", "was rolled back; resolving removes this lock");
    }
    toolkit::AddUint64(result.json["lock"], "commit_ts", version.commit_ts);
    return describe("committed", fmt::format("committed at {}; this lock is not resolved yet",
                                             version.commit_ts));
  }
  // Only the primary key's TTL is renewed.
  const bool has_primary = primary.lock && primary.lock->start_ts == lock.start_ts;
  const LockRecord& deciding = has_primary ? *primary.lock : lock;
  const int64_t left_ms = deciding.ttl.count() - toolkit::AgeMillis(deciding.start_ts, now);
  if (left_ms >= 0) {
    return describe("running",
                    fmt::format("is running; it expires in {} unless its client renews it",
                                LockTimeText(left_ms)));
  }
  return describe("expired", fmt::format("expired {} ago; resolving {}", LockTimeText(-left_ms),
                                         has_primary && deciding.is_async_commit
                                             ? "commits it if all its keys were prewritten"
                                             : "rolls it back"));
}

class LockShowCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("key", key_, "Transactional key")->required();
    app.add_option("--limit", limit_, "Maximum number of versions, newest first; 0: all")
        ->capture_default_str();
    AddExamples(app, {"lock show account/7"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    ASSIGN_OR_RETURN(const std::string key, toolkit::FromText(key_, console.form));
    ASSIGN_OR_RETURN(client::TxnClient* const client, context.session.transactions());
    absl::StatusOr<client::KeyHistory> found = client->GetHistory(key);
    const bool has_too_many = HasTooManyVersions(found.status());
    if (has_too_many) {
      ASSIGN_OR_RETURN(const auto locks, client->ScanLocks({key, key + '\0'}));
      found = client::KeyHistory();
      if (!locks.empty()) found->lock = locks.front();
    }
    ASSIGN_OR_RETURN(const client::KeyHistory history, std::move(found));
    if (!history.lock && history.versions.empty() && !has_too_many) {
      return absl::NotFoundError(fmt::format("the transactional key {} has no lock and no versions",
                                             toolkit::ToText(key)));
    }
    Result result{Json::object(), "the key is not locked\n"};
    toolkit::AddBytes(result.json, "key", key, console.form);
    result.json["lock"] = nullptr;
    if (history.lock) {
      ASSIGN_OR_RETURN(const Timestamp now, client->CurrentTimestamp());
      result.json["lock"] = LockToJson(console, *history.lock, now);
      result.text = LockTable(console, {*history.lock}, now);
      RETURN_IF_ERROR(DescribeLockOwner(*client, *history.lock, now, result));
    }
    ASSIGN_OR_RETURN(const std::vector<LockWaiter> waiters,
                     FindLockWaiters(context, {key, key + '\0'}, kMaxWaiters, result));
    DescribeLockWaiters(console, waiters, result);
    if (has_too_many) {
      result.json["versions"] = Json::array();
      result.json["more"] = true;
      result.text += "\nthe versions are not listed: they exceed storage.max-scan\n";
    } else {
      DescribeVersions(console, history.versions, result);
    }
    return result;
  }

  void DescribeVersions(const Console& console, const std::vector<client::KeyVersion>& versions,
                        Result& result) const {
    constexpr size_t kShownBytes = 60;
    const size_t count = limit_ == 0 ? versions.size() : std::min<size_t>(limit_, versions.size());
    Json list = Json::array();
    toolkit::Table table({">COMMITTED AT", "TIME (UTC)", ">TRANSACTION", "KIND", "VALUE"});
    for (size_t i = 0; i < count; ++i) {
      const client::KeyVersion& version = versions[i];
      const std::string& value = version.value;
      const bool is_commit = version.kind != WriteKind::kRollback;
      Json json{{"kind", WriteKindName(version.kind)}};
      toolkit::AddUint64(json, "transaction", version.start_ts);
      if (is_commit) toolkit::AddUint64(json, "commit_ts", version.commit_ts);
      if (version.kind == WriteKind::kPut) toolkit::AddBytes(json, "value", value, console.form);
      list.push_back(std::move(json));
      table.AddRow(
          {is_commit ? std::to_string(version.commit_ts) : "-",
           toolkit::UtcText(
               client::UnixTimeOf(is_commit ? version.commit_ts : version.start_ts).count()),
           std::to_string(version.start_ts), WriteKindName(version.kind),
           console.Text(value.substr(0, kShownBytes)) +
               (value.size() > kShownBytes
                    ? fmt::format("... ({})", toolkit::HumanBytes(value.size()))
                    : "")});
    }
    result.json["versions"] = std::move(list);
    result.text += versions.empty() ? "\nthe key has no versions\n" : "\n" + table.Take();
    if (count == versions.size()) return;
    result.json["more"] = true;
    result.text +=
        fmt::format("and {}\n", toolkit::Counted(versions.size() - count, "older version"));
  }

  std::string key_;
  uint64_t limit_ = 10;
};

class LockResolveCommand final : public ResultCommand {
  void Declare(CLI::App& app) override {
    app.add_option("keys", keys_, "Keys whose locks are resolved")->check(NotEmpty());
    range_.Declare(app);
    app.add_flag("--all", all_, "Resolve the locks of the whole keyspace");
    TakeNumberFrom(app.add_option("--transaction", transaction_,
                                  "Only the locks of this transaction, as in `flotilla lock list`"),
                   1);
    app.add_flag("--force", force_,
                 "Also roll back transactions that are still running; asks for confirmation");
    app.add_flag("--yes", yes_, "Do not ask");
    AddExamples(app, {"lock resolve --all", "lock resolve account/7 --force"});
  }

  absl::StatusOr<Result> Execute(CommandContext& context) override {
    const Console& console = context.console;
    const int selections = !keys_.empty() + range_.is_given() + all_;
    if (selections > 1 || (selections == 0 && transaction_ == 0)) {
      return Misuse("lock resolve needs one of keys, a range and --all, or --transaction");
    }
    ASSIGN_OR_RETURN(client::TxnClient* const client, context.session.transactions());
    ASSIGN_OR_RETURN(const std::vector<LockRecord> locks, Select(console, *client));
    if (force_ && !locks.empty()) {
      std::set<Timestamp> owners;
      for (const LockRecord& lock : locks) owners.insert(lock.start_ts);
      RETURN_IF_ERROR(Confirm(
          console, yes_,
          fmt::format("This resolves {} of {}; those that are still running are rolled back.",
                      toolkit::Counted(locks.size(), "lock"),
                      toolkit::Counted(owners.size(), "transaction"))));
    }
    return Resolve(context, *client, locks);
  }

  // Stops after kMaxLocks.
  absl::StatusOr<std::vector<LockRecord>> Select(const Console& console,
                                                 client::TxnClient& client) const {
    constexpr uint64_t kPage = 1000;
    std::vector<client::Range> ranges;
    for (const std::string& text : std::set<std::string>(keys_.begin(), keys_.end())) {
      ASSIGN_OR_RETURN(const std::string key, toolkit::FromText(text, console.form));
      ranges.push_back({key, key + '\0'});
    }
    if (ranges.empty()) {
      ASSIGN_OR_RETURN(ranges.emplace_back(), range_.Read(console.form));
    }
    std::vector<LockRecord> locks;
    for (client::Range& range : ranges) {
      while (locks.size() < kMaxLocks) {
        ASSIGN_OR_RETURN(const std::vector<LockRecord> page, client.ScanLocks(range, kPage));
        for (const LockRecord& lock : page) {
          if (transaction_ == 0 || lock.start_ts == transaction_) locks.push_back(lock);
        }
        if (page.size() < kPage) break;
        range.start = page.back().key + '\0';
      }
    }
    return locks;
  }

  absl::StatusOr<Result> Resolve(CommandContext& context, client::TxnClient& client,
                                 const std::vector<LockRecord>& locks) const {
    const Console& console = context.console;
    const auto when = force_ ? client::ResolveWhen::kAlways : client::ResolveWhen::kExpired;
    ProgressBar progress(console, context.clock, "locks", locks.size());
    toolkit::Table table({"KEY", ">TRANSACTION", "OUTCOME"});
    Json list = Json::array();
    size_t running = 0;
    for (const LockRecord& lock : locks) {
      ASSIGN_OR_RETURN(const client::LockResolution resolution, client.ResolveLock(lock, when));
      // A pessimistic lock has no write to commit.
      const bool is_committed =
          resolution.commit_ts != 0 && lock.kind != WriteKind::kPessimisticLock;
      const std::string outcome = !resolution.is_resolved ? "running"
                                  : is_committed          ? "committed"
                                                          : "removed";
      running += resolution.is_resolved ? 0 : 1;
      Json json{{"outcome", outcome}};
      toolkit::AddUint64(json, "transaction", lock.start_ts);
      toolkit::AddBytes(json, "key", lock.key, console.form);
      if (is_committed) toolkit::AddUint64(json, "commit_ts", resolution.commit_ts);
      list.push_back(std::move(json));
      table.AddRow(
          {toolkit::KeyText(lock.key, console.form), std::to_string(lock.start_ts), outcome});
      progress.Update(list.size(), list.size());
    }
    Result result{
        {{"locks", std::move(list)}, {"resolved", locks.size() - running}, {"running", running}},
        locks.empty() ? "there are no such locks\n" : table.Take()};
    if (running > 0) {
      result.code = ExitCode::kConflict;
      result.complaint = fmt::format("left {} of running transactions; --force rolls them back",
                                     toolkit::Counted(running, "lock"));
    }
    if (locks.size() >= kMaxLocks) {
      result.json["more"] = true;
      if (running == 0) result.code = ExitCode::kUnavailable;
      result.complaint += fmt::format("{}stopped after {} locks; run it again for the rest",
                                      running == 0 ? "" : "; ", toolkit::WithCommas(locks.size()));
    }
    if (keys_.empty()) NoteLockScope(context, result);
    return result;
  }

  std::vector<std::string> keys_;
  RangeArguments range_;
  Timestamp transaction_ = 0;
  bool all_ = false;
  bool force_ = false;
  bool yes_ = false;
};

}  // namespace

void DeclareLockCommands(CommandTree& tree) {
  CLI::App& lock = tree.AddGroup(tree.root(), "lock", "Locks of transactions");
  tree.Add<LockListCommand>(lock, "list", "List the locks and the requests that wait for them");
  tree.Add<LockShowCommand>(lock, "show",
                            "Show a key's lock, the state of its transaction, and its versions");
  tree.Add<LockResolveCommand>(
      lock, "resolve", "Commit or remove the locks of transactions that have ended or expired");
}

}  // namespace flotilla::cli
