// `flotilla kv`: single keys and ranges.
#include <spdlog/fmt/fmt.h>

#include <CLI/App.hpp>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/command.h"
#include "client/cli/data/kv_keys.h"
#include "client/cli/data/left_out.h"
#include "client/cli/option_values.h"
#include "common/base/status_macros.h"
#include "common/pdclient/waiter.h"
#include "flotilla/client/scan_iterator.h"

namespace flotilla::cli {
namespace {

// `flotilla kv scan`: a range, page by page, so that memory does not grow with it.

using client::KeyValue;
using client::ScanPager;
using Page = absl::StatusOr<ScanPager::Pairs>;

// How long Ctrl-C may have to wait for an answer.
constexpr std::chrono::milliseconds kInterruptLatency(100);

// Cancelled: the user interrupted it.
Page NextPage(ScanPager& pager, ProcessControl& processes) {
  pdclient::ResultWaiter<Page> page;
  pager.NextPageAsync(page.callback());
  while (!processes.Pause(env::Duration::zero())) {
    if (page.Await(kInterruptLatency)) return page.Wait();
  }
  return absl::CancelledError("interrupted");
}

class ScanCommand final : public Command {
 public:
  void Declare(CLI::App& app) override {
    range_.Declare(app);
    TakeNumberFrom(app.add_option("--limit", limit_, "Maximum number of pairs; 0: all"), 0)
        ->capture_default_str();
    app.add_flag("--reverse", reverse_, "Scan in reverse order, from the end of the range");
    app.add_flag("--keys-only", keys_only_, "Print only the keys");
    DeclareAtOption(app, at_);
    hint_.Declare(app);
  }

  ExitCode Run(CommandContext& context) override {
    const Console& console = context.console;
    if (at_ != 0 && !context.transactional) return cli::Print(console, Misuse(kAtNeedsTxn));
    const auto range = range_.Read(console.form);
    if (!range.ok()) return console.Fail(range.status());
    // Then the JSON is ended properly.
    if (console.json) context.processes.CatchInterrupts();
    const auto view = KeyView::Open(context, {.at = at_});
    if (!view.ok()) return console.Fail(view.status());
    // One extra row is read to detect whether there are more.
    const uint64_t asked = limit_ == 0 ? 0 : limit_ + 1;
    ScanPager pager =
        view->Scan(*range, {.limit = asked, .reverse = reverse_, .key_only = keys_only_});
    JsonList list(&console, "rows");
    uint64_t rows = 0;
    while (true) {
      const Page page = console.json ? NextPage(pager, context.processes) : pager.NextPage();
      if (!page.ok()) return list.Fail(page.status());
      if (page->empty()) break;
      for (const KeyValue& pair : *page) {
        if (limit_ == 0 || rows < limit_) Print(console, pair, list);
        ++rows;
      }
      // A closed pipe or a full disk, which RunCli reports.
      if (!console.CheckOutput().ok()) return ExitCode::kFailed;
    }
    const bool has_more = limit_ > 0 && rows > limit_;
    Json rest = has_more ? Json{{"more", true}} : Json::object();
    view->ReportTimestamp(console, rest);
    if (has_more) {
      console.err << fmt::format("flotilla: there are more rows than --limit {}\n", limit_);
    } else {
      hint_.Report(context, {.heading = "not scanned", .range = *range, .is_quick = true}, rest);
    }
    if (console.json) list.End(std::move(rest));
    return ExitCode::kOk;
  }

 private:
  void Print(const Console& console, const KeyValue& pair, JsonList& list) const {
    if (console.json) {
      Json row = Json::object();
      toolkit::AddBytes(row, "key", pair.key, console.form);
      if (!keys_only_) toolkit::AddBytes(row, "value", pair.value, console.form);
      return list.Append(std::move(row));
    }
    console.out << console.Text(pair.key);
    if (!keys_only_) console.out << '\t' << console.Text(pair.value);
    console.out << '\n';
  }

  RangeArguments range_;
  uint64_t limit_ = 100;
  bool reverse_ = false;
  bool keys_only_ = false;
  client::Timestamp at_ = 0;
  LeftOutHint hint_;
};

using client::RawClient;

// A command whose first argument is a key.
class OneKeyCommand : public ResultCommand {
 public:
  void Declare(CLI::App& app) final {
    app.add_option("key", key_, "Key")->required();
    DeclareRest(app);
  }

 protected:
  virtual void DeclareRest(CLI::App&) {}
  // What is wrong with the arguments; empty: nothing.
  virtual std::string FindMisuse(const CommandContext&) const { return ""; }
  virtual absl::StatusOr<Result> RunWith(const CommandContext& context, const std::string& key) = 0;

  static Json KeyToJson(const Console& console, const std::string& key) {
    Json json = Json::object();
    toolkit::AddBytes(json, "key", key, console.form);
    return json;
  }
  static Result NoSuchKey(const CommandContext& context, const LeftOutHint& hint,
                          const std::string& key, Json json) {
    const Console& console = context.console;
    hint.Report(context,
                {.heading = "the key exists among other keys", .keys = {key}, .is_quick = true},
                json);
    // With --json the answer on standard output says so.
    return {std::move(json), "", ExitCode::kNotFound,
            console.json ? "" : "there is no key " + console.Text(key)};
  }

 private:
  absl::StatusOr<Result> Execute(CommandContext& context) final {
    if (std::string misuse = FindMisuse(context); !misuse.empty()) return Misuse(std::move(misuse));
    ASSIGN_OR_RETURN(const std::string key, toolkit::FromText(key_, context.console.form));
    return RunWith(context, key);
  }

  std::string key_;
};

class GetCommand final : public OneKeyCommand {
  void DeclareRest(CLI::App& app) override {
    app.add_flag("--raw", raw_, "Print the raw bytes of the value, without a line end");
    DeclareAtOption(app, at_);
    hint_.Declare(app);
  }
  std::string FindMisuse(const CommandContext& context) const override {
    if (raw_ && context.console.json) return "--raw and --json exclude each other";
    return at_ != 0 && !context.transactional ? kAtNeedsTxn : "";
  }
  absl::StatusOr<Result> RunWith(const CommandContext& context, const std::string& key) override {
    const Console& console = context.console;
    ASSIGN_OR_RETURN(const KeyView view,
                     KeyView::Open(context, {.at = at_, .is_long_lived = false}));
    ASSIGN_OR_RETURN(const RawClient::Value value, view.Get(key));
    Json json = KeyToJson(console, key);
    json["found"] = value.has_value();
    if (value) toolkit::AddBytes(json, "value", *value, console.form);
    view.AddTimestamp(json);
    if (!value) return NoSuchKey(context, hint_, key, std::move(json));
    return Result{std::move(json), raw_ ? *value : console.Text(*value) + "\n"};
  }

  bool raw_ = false;
  client::Timestamp at_ = 0;
  LeftOutHint hint_;
};

class PutCommand final : public OneKeyCommand {
  void DeclareRest(CLI::App& app) override {
    app.add_option("value", value_, "Value; - reads the bytes of standard input")->required();
    TakeTime(app.add_option("--ttl", ttl_seconds_,
                            "Time until the raw key expires, such as 90s or 5m; 0: never"),
             0, kMaxTtlSeconds, Seconds::kWhole);
  }
  std::string FindMisuse(const CommandContext& context) const override {
    return ttl_seconds_ != 0 && context.transactional ? fmt::format("--ttl: {}", kNoTxnTtl) : "";
  }
  absl::StatusOr<Result> RunWith(const CommandContext& context, const std::string& key) override {
    ASSIGN_OR_RETURN(std::string value, ReadValueArgument(value_, context.console));
    Json json = KeyToJson(context.console, key);
    json["written"] = true;
    if (context.transactional) {
      RETURN_IF_ERROR(WriteInTransaction(context, {}, {{key, std::move(value)}}, json).status());
    } else {
      ASSIGN_OR_RETURN(RawClient* const client, context.session.raw());
      RETURN_IF_ERROR(
          client->Put(key, std::move(value), {.ttl = std::chrono::seconds(ttl_seconds_)}));
    }
    return Result{std::move(json), ""};
  }

  std::string value_;
  int64_t ttl_seconds_ = 0;
};

class CasCommand final : public OneKeyCommand {
  void DeclareRest(CLI::App& app) override {
    app.add_option("value", value_, "Value to write; - reads the bytes of standard input")
        ->required();
    auto* expect = app.add_option("--expect", expected_, "Write only if the key has this value");
    app.add_flag("--absent", absent_, "Write only if the key does not exist")->excludes(expect);
    // Hidden: catches the mistake of passing both the old and the new value.
    app.add_option("surplus", surplus_)->group("");
  }
  std::string FindMisuse(const CommandContext&) const override {
    if (!surplus_.empty()) {
      return "kv cas takes only the new value; pass the old one with --expect, as in `flotilla kv "
             "cas KEY NEW --expect OLD`";
    }
    return expected_ || absent_ ? "" : "kv cas needs --expect OLD or --absent";
  }
  absl::StatusOr<Result> RunWith(const CommandContext& context, const std::string& key) override {
    const Console& console = context.console;
    ASSIGN_OR_RETURN(std::string value, ReadValueArgument(value_, console));
    RawClient::Value expected;
    if (expected_) {
      ASSIGN_OR_RETURN(expected, toolkit::FromText(*expected_, console.form));
    }
    Json json = Json::object();
    client::CasResult result;
    if (context.transactional) {
      ASSIGN_OR_RETURN(
          client::GroupCasResult outcome,
          WriteInTransaction(context, {{key, expected}}, {{key, std::move(value)}}, json));
      result = {outcome.swapped, std::move(outcome.current.front())};
    } else {
      ASSIGN_OR_RETURN(RawClient* const client, context.session.raw());
      ASSIGN_OR_RETURN(result, client->CompareAndSwap(key, expected, std::move(value)));
    }
    json["swapped"] = result.swapped;
    json["found"] = result.previous.has_value();
    if (result.previous) toolkit::AddBytes(json, "previous", *result.previous, console.form);
    if (result.swapped) return Result{std::move(json), "swapped\n"};
    const std::string why = result.previous ? "the key holds " + console.Text(*result.previous)
                                            : "there is no such key";
    return Result{std::move(json), "not swapped: " + why + "\n", ExitCode::kNotSwapped};
  }

  std::string value_;
  std::optional<std::string> expected_;
  bool absent_ = false;
  std::vector<std::string> surplus_;
};

class TtlCommand final : public OneKeyCommand {
  void DeclareRest(CLI::App& app) override { hint_.Declare(app); }
  std::string FindMisuse(const CommandContext& context) const override {
    return context.transactional ? kNoTxnTtl : "";
  }
  absl::StatusOr<Result> RunWith(const CommandContext& context, const std::string& key) override {
    ASSIGN_OR_RETURN(RawClient* const client, context.session.raw());
    ASSIGN_OR_RETURN(const auto ttl, client->GetTtl(key));
    if (!ttl) return NoSuchKey(context, hint_, key, {{"found", false}});
    const int64_t seconds = ttl->count();
    return Result{{{"found", true}, {"ttl_seconds", seconds}},
                  seconds == 0 ? "no end\n" : fmt::format("{} s\n", seconds)};
  }

  LeftOutHint hint_;
};

// In `--prefix $UNSET --transactional` the parser takes the flag for the prefix, and the command
// would work on other keys than the user meant.
void RefuseOptionsAsValues(CLI::App& command) {
  const auto check = [&command](const std::string& text) -> std::string {
    if (!text.starts_with("--")) return "";
    for (const CLI::App* app = &command; app != nullptr; app = app->get_parent()) {
      if (app->get_option_no_throw(text.substr(0, text.find('='))) == nullptr) continue;
      return fmt::format(
          "its value is missing before {}; if that is a key, write \\x2d for its first dash", text);
    }
    return "";
  };
  for (const char* name : {"--start", "--end", "--prefix", "--output", "--expect"}) {
    CLI::Option* const option = command.get_option_no_throw(name);
    if (option != nullptr) option->check(CLI::Validator(check, ""));
  }
}

}  // namespace

void DeclareKvCommands(CommandTree& tree) {
  CLI::App& kv = tree.AddGroup(tree.root(), "kv",
                               "Raw keys and values, or transactional ones with --transactional");
  tree.Add<GetCommand>(kv, "get", "Print a key's value");
  tree.Add<PutCommand>(kv, "put", "Write a key");
  DeclareDeleteCommand(tree, kv);
  tree.Add<ScanCommand>(kv, "scan", "Print the pairs of a range");
  tree.Add<CasCommand>(kv, "cas", "Write a key if it has the expected value (compare and swap)");
  tree.Add<TtlCommand>(kv, "ttl", "Print the remaining time to live of a raw key");
  DeclareGroupCommands(tree, kv);
  DeclareLoadCommand(tree, kv);
  DeclareDumpCommands(tree, kv);
  DeclareShellCommand(tree, kv);
  for (CLI::App* const command : kv.get_subcommands(nullptr)) RefuseOptionsAsValues(*command);
}

}  // namespace flotilla::cli
