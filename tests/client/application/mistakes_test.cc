// Options at their limits, and what the manual forbids.
#include "flotilla/client/change_stream.h"
#include "flotilla/client/lease_lock.h"
#include "flotilla/client/scan_iterator.h"
#include "tests/client/application/application.h"

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;

class MistakesTest : public ApplicationTest {
 protected:
  static void UseAllCalls(const ClientOptions& options, milliseconds timeout) {
    const auto connection = Must(Connection::Open(options));
    RawClient& raw = *Must(connection->Raw());
    const RawClient::Pairs pairs = {{"a", "1"}, {"b", "2"}, {"c", "3"}};
    ASSERT_TRUE(raw.BatchPut(pairs, {.timeout = timeout}).ok());
    EXPECT_EQ(Must(raw.Scan({}, {.limit = UINT64_MAX, .timeout = timeout})), pairs);
    EXPECT_EQ(Must(raw.ComputeChecksum({}, {timeout})).keys, 3);
    const auto body = [&](Transaction& txn) {
      for (const KeyValue& pair : pairs) txn.Put(pair.key, pair.value).IgnoreError();
      EXPECT_EQ(Must(txn.BatchGetForUpdate({"a", "b", "c"}, {timeout})), pairs);
      return txn.Scan({}, {.timeout = timeout}).status();
    };
    const absl::Status status = Must(connection->Transactions())->Run(body, kPessimistic);
    EXPECT_TRUE(status.ok()) << status;
  }
  template <typename Work>
  void InCallback(RawClient& client, Work work) {
    internal::WaitFor<bool>([&](auto done) {
      client.GetAsync("key", {}, [&, done = std::move(done)](const auto&) mutable {
        work();
        done(true);
      });
    });
  }
};

TEST_F(MistakesTest, OptionsWorkAtTheirMaximum) {
  ClientOptions options = options_;
  options.timeout = options.request_timeout = milliseconds::max();
  options.retry_budget = options.connect_timeout = milliseconds::max();
  options.max_in_flight = options.batch_keys = options.batch_bytes = SIZE_MAX;
  options.batch_parallel = SIZE_MAX;
  options.scan_page_rows = options.threads = UINT32_MAX;
  UseAllCalls(options, milliseconds::max());
  UseAllCalls(options, {});
}

TEST_F(MistakesTest, OptionsWorkAtZeroOrAreRefusedByName) {
  ClientOptions options = options_;
  options.batch_keys = options.batch_bytes = options.batch_parallel = 0;
  options.scan_page_rows = options.threads = 0;
  UseAllCalls(options, {});
  options.retry_budget = {};
  EXPECT_TRUE(Connect(options).ok());
  for (const std::string name :
       {"timeout", "request_timeout", "connect_timeout", "max_in_flight"}) {
    const std::string uri = "flotilla:?" + name + (name == "max_in_flight" ? "=0" : "=0s");
    EXPECT_THAT(Connect(Must(ParseUri(uri, options_))).status(),
                Fails(Code::kInvalidArgument, "::" + name + " is 0"));
  }
}

TEST_F(MistakesTest, AnEmptyNameDoesNotSelectTheDefaultKeyspace) {
  const auto is_refused = Fails(Code::kInvalidArgument, "keyspace is empty");
  EXPECT_THAT(connection_->Raw("").status(), is_refused);
  EXPECT_THAT(connection_->Transactions("").status(), is_refused);
  EXPECT_THAT(connection_->admin().SplitEvenly(KeySet::Raw(""), {}, 2), is_refused);
  ClientOptions options = options_;
  options.keyspace = "";
  EXPECT_THAT(Connect(options).status(), is_refused);
}

TEST_F(MistakesTest, AnErrorOfPdDoesNotRepeatAHugeName) {
  const std::string name(1 << 20, 'x');
  for (const absl::Status& status :
       {connection_->Raw(name).status(), connection_->admin().CreateKeyspace(name)}) {
    EXPECT_FALSE(status.ok());
    EXPECT_LT(status.message().size(), 1000u);
  }
}

TEST_F(MistakesTest, ABlockingCallInACallbackIsRefusedAndHasNoEffect) {
  absl::StatusOr<Transaction> txn = transactions_.Begin();
  const auto other = Must(Connect(options_));
  InCallback(raw_, [&] {
    ScanIterator rows(*txn, {});
    EXPECT_FALSE(rows.Next());
    for (const absl::Status& status :
         {raw_.Put("key", "value"), transactions_.Begin().status(), txn->Get("key").status(),
          rows.status(), admin_.ListStores().status(), connection_->Raw().status(),
          LeaseLock::Acquire(raw_, "key").status(),
          Watch(transactions_, {}, [](const Changes&) { return false; })}) {
      EXPECT_THAT(status, Fails(Code::kFailedPrecondition, "blocking call in a callback"));
    }
    EXPECT_EQ(Must(other->Get("key")), std::nullopt);
  });
  EXPECT_TRUE(txn->Commit().ok());
}

TEST_F(MistakesTest, HandlesThatOutliveTheirClientSaySo) {
  auto connection = Must(Connection::Open(options_));
  Transaction txn = Must(Must(connection->Transactions())->Begin(kPessimistic));
  ASSERT_TRUE(txn.GetForUpdate("key").ok());
  LeaseLock lock = Must(LeaseLock::Acquire(*Must(connection->Raw()), "lock"));
  ChangeStream stream = Must(ChangeStream::Open(*Must(connection->Transactions()), {}));
  connection.reset();
  EXPECT_FALSE(lock.IsHeld());
  for (const absl::Status& status :
       {txn.Put("key", ""), txn.Commit().status(), lock.Release(), stream.Take().status()}) {
    EXPECT_THAT(status, Fails(Code::kFailedPrecondition, "the client was destroyed"));
  }
}

TEST_F(MistakesTest, AClientThatIsDestroyedInItsCallbackSaysSo) {
  auto client = Must(Connect(options_));
  ::testing::internal::CaptureStderr();
  InCallback(*client, [&client] { client.reset(); });
  EXPECT_THAT(::testing::internal::GetCapturedStderr(),
              ::testing::HasSubstr("destroyed in one of its callbacks"));
}

}  // namespace
}  // namespace flotilla::client
