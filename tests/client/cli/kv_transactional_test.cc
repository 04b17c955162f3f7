// `flotilla kv --transactional`, and what `kv` commands say about the keys that they leave out.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>

#include <future>
#include <sstream>

#include "tests/client/cli/cli_harness.h"
#include "tests/client/sdk/txn/txn_fixture.h"

namespace flotilla::cli {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

// The raw keys of DEFAULT are in raw_, those of any other keyspace in orders_. The transactional
// keys of the world are those of DEFAULT, or the plain ones.
class KvTransactionalTest : public client::testing::TxnFixture {
 protected:
  using Words = std::vector<std::string>;
  using Loss = client::testing::Loss;

  std::unique_ptr<Session> OpenSession(client::ClientOptions options) {
    const bool is_default = std::exchange(options.keyspace, "DEFAULT") == "DEFAULT";
    const bool is_plain = options.api_version == client::ApiVersion::kV1;
    return std::make_unique<testing::FakeSession>(
        &(is_default ? raw_ : orders_).cluster(), options, &raw_.probe(),
        is_default && is_plain == has_plain_keys_ ? &client_ : nullptr);
  }

  // `flotilla kv WORDS`. It blocks, so it gets a thread while this one runs the world.
  testing::CliResult Kv(Words words, const std::string& input = "") {
    words.insert(words.begin(), "kv");
    std::istringstream in(input);
    std::ostringstream out;
    std::ostringstream err;
    const CliEnvironment environment{{in, out, err, is_at_terminal_},
                                     raw_.clock(),
                                     [this](const auto& options) { return OpenSession(options); },
                                     raw_.processes(),
                                     [](const std::string&) { return std::nullopt; }};
    auto code = std::async(std::launch::async, [&] { return RunCli(words, environment); });
    const std::chrono::milliseconds step(1);
    for (bool is_done = false; !is_done; world_.clock.Advance(skips_waits_ ? 50 * step : step)) {
      while (world_.executor.RunOnce()) {
      }
      is_done = code.wait_for(step) == std::future_status::ready;
    }
    Settle();
    return {code.get(), out.str(), err.str()};
  }
  testing::CliResult Txn(Words words, const std::string& input = "") {
    words.emplace_back("--transactional");
    return Kv(std::move(words), input);
  }
  static Json JsonOf(const testing::CliResult& result) {
    return toolkit::ParseJson(result.out).value();
  }
  static std::string Numbered(int count) {
    std::string lines;
    for (int i = 0; i < count; ++i) lines += fmt::format("k{:04}\tv\n", i);
    return lines;
  }
  size_t CountKeys() { return Scan(Open().value()).value().size(); }
  // Prewrites of `key` meet the fault.
  void FailPrewritesOf(const std::string& key, const client::testing::TxnFault& fault) {
    world_.fault = [this, key, fault](const std::string&) {
      const auto* request =
          dynamic_cast<const kvrpcpb::PrewriteRequest*>(world_.calls.back().request.get());
      const bool is_hit = request != nullptr && request->primary_lock().ends_with(key);
      skips_waits_ = skips_waits_ || (is_hit && fault.loss != Loss::kNone);
      return is_hit ? fault : client::testing::TxnFault();
    };
  }
  static client::testing::TxnFault Refusal() {
    kvrpcpb::KeyError error;
    error.set_abort("not today");
    return {.key_error = error};
  }

  testing::CliHarness raw_{client::KeyCodec::V2(KeyspaceId(7), 1, ":")};
  testing::CliHarness orders_;
  bool has_plain_keys_ = false;
  bool is_at_terminal_ = false;
  std::atomic<bool> skips_waits_ = false;
};

TEST_F(KvTransactionalTest, NoCommandTouchesTheRawKeys) {
  Kv({"load", "-"}, "a\traw\nb\traw\nn\traw\n");
  EXPECT_EQ(Txn({"get", "a"}).code, ExitCode::kNotFound);
  EXPECT_TRUE(JsonOf(Txn({"put", "a", "1", "--json"})).at("commit_ts_str").is_string());
  EXPECT_EQ(Txn({"get", "a"}).out, "1\n");
  EXPECT_EQ(Txn({"cas", "a", "2", "--absent"}).out, "not swapped: the key holds 1\n");
  EXPECT_EQ(Txn({"cas", "a", "2", "--expect", "1"}).code, ExitCode::kOk);
  EXPECT_EQ(Txn({"cas", "b", "3", "--absent"}).code, ExitCode::kOk);
  EXPECT_THAT(Txn({"load", "-", "--verify"}, "n\t0\nz\t5\nn\t4\n").out,
              HasSubstr("verified: 2 keys"));
  EXPECT_EQ(Txn({"dump"}).out, "a\t2\nb\t3\nn\t4\nz\t5\n");
  EXPECT_EQ(Txn({"scan", "--reverse", "--limit", "2", "--keys-only"}).out, "z\nn\n");
  EXPECT_EQ(Txn({"group-write", "--expect", "a", "1", "--delete", "z"}).out,
            "not written: a holds 2\n");
  Txn({"group-write", "--expect", "a", "2", "--absent", "q", "--delete", "z", "--put", "y", "6"});
  EXPECT_EQ(Txn({"group-get", "z", "y", "a"}).out, "y\t6\na\t2\n");
  EXPECT_EQ(Txn({"delete", "b", "y"}).code, ExitCode::kOk);
  EXPECT_EQ(Txn({"shell"}, "put c 7\ndelete --prefix n\n").out, "deleted 1 key\n");
  EXPECT_EQ(All(), "a=2 c=7");
  EXPECT_EQ(Txn({"delete", "--all"}).out, "deleted 2 keys\n");
  EXPECT_EQ(All(), "");
  EXPECT_EQ(Kv({"dump"}).out, "a\traw\nb\traw\nn\traw\n");
}

TEST_F(KvTransactionalTest, AConditionOnAnUnwrittenKeyHoldsAtTheCommit) {
  Given({"a"}, "1");
  client::Transaction rival = Writing({"a"}, "2", {}, &other_);
  world_.Inject("Get", {.after = [&] { rival.CommitAsync({}, [](const auto&) {}); }});
  EXPECT_EQ(Txn({"group-write", "--expect", "a", "1", "--put", "b", "x"}).code,
            ExitCode::kNotSwapped);
  EXPECT_EQ(All(), "a=2");
}

TEST_F(KvTransactionalTest, RangesAreReadAtOneProtectedTimestamp) {
  for (const char* command : {"dump", "scan", "checksum"}) {
    Given({"a", "z"}, "old");
    const std::string before = Txn({command}).out;
    client::Transaction rival = Writing({"a", "z"}, "new", {}, &other_);
    client::Timestamp barrier = 0;
    const char* const read = std::string_view(command) == "checksum" ? "TxnChecksum" : "Scan";
    world_.Inject(read, {.before = [&] {
                    for (const auto& [id, timestamp] : world_.barriers) {
                      barrier = std::max(barrier, timestamp);
                    }
                    rival.CommitAsync({}, [](const auto&) {});
                  }});
    const testing::CliResult result = Txn({command});
    EXPECT_EQ(result.out, before);
    EXPECT_EQ(All(), "a=new z=new");
    const std::string at = result.err.substr(result.err.rfind(' ') + 1);
    EXPECT_EQ(result.err, "flotilla: read at timestamp " + at);
    EXPECT_TRUE(barrier != 0 && barrier <= std::stoull(at)) << barrier;
    EXPECT_EQ(Txn({command, "--at", std::to_string(std::stoull(at))}).out, before);
    EXPECT_NE(Txn({command}).out, before);
  }
}

TEST_F(KvTransactionalTest, ATimestampIsReportedAndChecked) {
  const std::string first = std::to_string(Given({"a"}, "1").commit_ts);
  Given({"a"}, "2");
  for (Words words : {Words{"get", "a"}, {"group-get", "a"}, {"scan"}, {"checksum"}}) {
    words.insert(words.end(), {"--at", first, "--json"});
    EXPECT_EQ(JsonOf(Txn(words)).at("timestamp_str"), first);
    EXPECT_EQ(Kv(words).code, ExitCode::kUsage);
  }
  EXPECT_EQ(Txn({"get", "a", "--at", first}).out, "1\n");
  EXPECT_THAT(Txn({"dump", "--at", "9000000000000000000"}).err, HasSubstr("in the future"));
  EXPECT_THAT(Txn({"dump", "--at", "1799157800"}).err, HasSubstr("write @1799157800"));
  EXPECT_EQ(Txn({"dump", "--at", ""}).code, ExitCode::kUsage);
  world_.safe_point = world_.NextTimestamp();
  EXPECT_THAT(Txn({"dump", "--at", "5"}).err, HasSubstr("snapshot too old"));
}

TEST_F(KvTransactionalTest, EqualDataHaveTheChecksumOfRawKeys) {
  Kv({"load", "-"}, "a\t1\nz\t2\n");
  Txn({"load", "-"}, "a\t1\nz\t2\n");
  EXPECT_EQ(Txn({"checksum", "--concurrency", "2"}).out, Kv({"checksum"}).out);
}

TEST_F(KvTransactionalTest, ATimeToLiveIsRefused) {
  for (const Words& words : {Words{"put", "a", "1", "--ttl", "5"},
                             {"ttl", "a"},
                             {"group-write", "--put", "a", "1", "--ttl", "5"}}) {
    const testing::CliResult result = Txn(words);
    EXPECT_EQ(result.code, ExitCode::kUsage);
    EXPECT_THAT(result.err, HasSubstr("transactional keys have no time to live"));
  }
  EXPECT_THAT(Txn({"load", "-"}, "key,value,ttl_seconds\na,1,\nb,2,60\n").err,
              HasSubstr("line 3: the record has ttl_seconds"));
  EXPECT_EQ(All(), "");
  EXPECT_TRUE(raw_.cluster().entries().empty());
}

TEST_F(KvTransactionalTest, ALoadThatFailsSaysWhichLinesWereWritten) {
  FailPrewritesOf("k0256", Refusal());
  const testing::CliResult result = Txn({"load", "-", "--batches", "2"}, Numbered(768));
  EXPECT_EQ(result.code, ExitCode::kFailed);
  // The third batch is sent unless the second has failed by then.
  const bool has_third = CountKeys() == 512;
  EXPECT_THAT(result.err,
              HasSubstr(fmt::format("not today; {} records written before: lines 1 to 256 written, "
                                    "lines 257 to 512 not written,{} later lines not written",
                                    CountKeys(), has_third ? " lines 513 to 768 written," : "")));
}

TEST_F(KvTransactionalTest, ALoadWithALostAnswerIsUndetermined) {
  FailPrewritesOf("k0256", {.loss = Loss::kAnswer});
  const testing::CliResult result = Txn({"load", "-", "--batches", "1"}, Numbered(600));
  EXPECT_EQ(result.code, ExitCode::kUndetermined);
  EXPECT_THAT(result.err, HasSubstr("lines 1 to 256 written, lines 257 to 512 possibly written, "));
}

TEST_F(KvTransactionalTest, ALargeDeletionSaysHowFarItCame) {
  ASSERT_EQ(Txn({"load", "-"}, Numbered(4100)).code, ExitCode::kOk);
  const std::string loaded = std::to_string(world_.NextTimestamp());
  FailPrewritesOf("k4096", Refusal());
  const testing::CliResult refused = Txn({"delete", "--prefix", "k"});
  EXPECT_EQ(refused.code, ExitCode::kFailed);
  EXPECT_THAT(refused.err, HasSubstr("deleted 4,096 keys, up to and including k4095;"));
  EXPECT_EQ(All(), "k4096=v k4097=v k4098=v k4099=v");
  EXPECT_EQ(Txn({"get", "k0000", "--at", loaded}).out, "v\n") << "older snapshots keep the keys";

  raw_.processes().interrupt_after_pauses = 0;
  EXPECT_THAT(Txn({"delete", "--prefix", "k"}).err, HasSubstr("interrupted; no key was deleted"));

  FailPrewritesOf("k4096", {.loss = Loss::kAnswer});
  const testing::CliResult lost = Txn({"delete", "--prefix", "k"});
  EXPECT_EQ(lost.code, ExitCode::kUndetermined);
  EXPECT_THAT(lost.err, HasSubstr("deleted all or none of the 4 keys from k4096 to k4099"));
}

TEST_F(KvTransactionalTest, DeletingAllAsksAboutTheRightKeys) {
  Given({"a"}, "1");
  is_at_terminal_ = true;
  EXPECT_THAT(Txn({"delete", "--all"}, "no\n").err,
              HasSubstr("deletes all transactional keys of the keyspace DEFAULT"));
  EXPECT_EQ(All(), "a=1");
}

TEST_F(KvTransactionalTest, RawCommandsNameTheTransactionalKeysThatTheyLeaveOut) {
  Given({"inode/1"}, "x");
  for (Words words : {Words{"dump", "--output", "/dev/null"},
                      {"checksum"},
                      {"scan", "--prefix", "inode/"},
                      {"delete", "--prefix", "inode/"},
                      {"delete", "--all"},
                      {"delete", "inode/1"},
                      {"get", "inode/1"},
                      {"group-get", "inode/1"},
                      {"ttl", "inode/1"}}) {
    words.emplace_back("--json");
    const testing::CliResult result = Kv(words);
    EXPECT_THAT(result.err,
                HasSubstr("transactional keys of keyspace DEFAULT (use --transactional)"));
    EXPECT_EQ(JsonOf(result)["left_out"].dump(),
              R"([{"api_version":2,"keyspace":"DEFAULT","transactional":true}])")
        << words[0];
    words.emplace_back("--no-hints");
    EXPECT_EQ(Kv(words).err, "");
  }
  EXPECT_EQ(Kv({"dump", "--prefix", "other/"}).err, "");
  EXPECT_EQ(Kv({"get", "inode", "--json"}).out, "{\"key\":\"inode\",\"found\":false}\n");
  EXPECT_EQ(All(), "inode/1=x");
}

TEST_F(KvTransactionalTest, OtherKeyspacesAndPlainKeysAreNamed) {
  has_plain_keys_ = true;
  Given({"plain"}, "x");
  raw_.Run({"keyspace", "create", "orders"});
  EXPECT_EQ(Kv({"dump"}).err,
            "flotilla: not dumped: plain transactional keys of API V1 (use --api-version 1 "
            "--transactional)\n");
  orders_.Run({"kv", "put", "order", "1"});
  raw_.Run({"kv", "put", "mine", "1"});
  EXPECT_THAT(Kv({"get", "order"}).err, HasSubstr("keyspace orders (use --keyspace orders)"));
  EXPECT_EQ(Kv({"dump", "--keyspace", "orders"}).err, "") << "the user has chosen the keyspace";
  const testing::CliResult plain = Txn({"dump", "--api-version", "1"});
  EXPECT_EQ(plain.out, "plain\tx\n");
  EXPECT_THAT(plain.err, AllOf(HasSubstr("raw keys of keyspace DEFAULT (use --api-version 2"),
                               HasSubstr("raw keys of keyspace orders")));
}

TEST_F(KvTransactionalTest, KeysThatCannotBeCheckedAreNamed) {
  world_.Inject("Scan", Refusal());
  const testing::CliResult result = Kv({"checksum", "--json"});
  EXPECT_EQ(result.code, ExitCode::kOk);
  EXPECT_THAT(result.err, HasSubstr("not checked for matching keys: transactional keys of"));
  EXPECT_EQ(JsonOf(result)["not_checked"].size(), 1u);
}

}  // namespace
}  // namespace flotilla::cli
