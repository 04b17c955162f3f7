// Usage, quotas and the audit of a whole cluster, with the client library as the user "owner".
#include <optional>
#include <vector>

#include "absl/strings/str_format.h"
#include "client/sdk/lease_contender.h"
#include "common/errors/errors.h"
#include "pd/api/audit.h"
#include "tests/sim/users/users_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;

class QuotasTest : public UsersClusterTest {
 protected:
  void SetUp() override {
    UsersClusterTest::SetUp();
    ClientNodeOptions options;
    options.library.pd_addresses = {cluster_->pd().front()->host()};
    options.library.keyspace = "own";
    app_.emplace(&cluster_->world(), &cluster_->fabric(), "user-owner", options, env::Random(1));
    CHECK_OK(app_->Connect());
  }
  void TearDown() override {
    Stop();
    app_.reset();
    UsersClusterTest::TearDown();
  }

  void SetQuota(const std::string& text) {
    usage::v1::SetQuotaRequest request;
    CHECK(google::protobuf::TextFormat::ParseFromString("keyspace: 'own' " + text,
                                                        request.mutable_change()));
    CHECK_OK(AskPd<usage::v1::SetQuotaResponse>("flotilla.usage.v1.Usage/SetQuota", request));
    RunFor(seconds(2));
  }
  template <typename Response, typename Request>
  Response AskPdAs(const std::string& user, const char* method, Request request) {
    request.mutable_header()->set_cluster_id(app_->pd().cluster_id().value());
    Response response;
    CHECK_OK(CallAs(user, cluster_->PdLeader()->server(), method, request, &response));
    return response;
  }
  usage::v1::GetUsageResponse Usage(const std::string& user = "owner") {
    return AskPdAs<usage::v1::GetUsageResponse>(user, "flotilla.usage.v1.Usage/GetUsage",
                                                usage::v1::GetUsageRequest());
  }
  std::string AuditLog() {
    RunFor(seconds(2));
    audit::v1::GetEntriesRequest request;
    request.set_with_writes(true);
    const auto log = AskPdAs<audit::v1::GetEntriesResponse>(
        "flotilla-admin", "flotilla.audit.v1.AuditLog/GetEntries", request);
    std::string text;
    for (const audit::v1::Entry& entry : log.entries()) text += pd::AuditText(entry) + "\n";
    return text;
  }

  // Puts a value after the other, each under the next of `keys` keys with this prefix.
  void Write(const std::string& prefix, int keys) {
    if (is_stopping_) return;
    ++busy_;
    app_->raw().PutAsync(absl::StrFormat("%s%06d", prefix, sent_++ % keys), std::string(1000, 'v'),
                         {}, [this, prefix, keys](const absl::Status& status) {
                           --busy_;
                           if (!status.ok()) return refusals_.push_back(status);
                           ++written_;
                           Write(prefix, keys);
                         });
  }
  void Stop() {
    is_stopping_ = true;
    ASSERT_TRUE(RunUntil([this] { return busy_ == 0; }));
    is_stopping_ = false;
  }
  double RateOver(env::Duration time) {
    const int before = written_;
    RunFor(time);
    return (written_ - before) / env::Seconds(time);
  }
  absl::Status DeleteAll() {
    std::optional<absl::Status> outcome;
    app_->raw().DeleteRangeAsync({"a", "z"}, {},
                                 [&](const absl::Status& status) { outcome = status; });
    CHECK(RunUntil([&] { return outcome.has_value(); }));
    return outcome.value_or(absl::OkStatus());
  }

  // As TiDB's DROP TABLE writes its job.
  kvrpcpb::PrewriteResponse PutToFreeSpace() {
    kvrpcpb::PrewriteRequest request = Begin(right_).OnePhase({right_});
    request.mutable_context()->set_disk_full_opt(kvrpcpb::AllowedOnAlmostFull);
    return As("owner", request);
  }

  std::optional<ClientNode> app_;
  int sent_ = 0;
  int written_ = 0;
  int busy_ = 0;
  bool is_stopping_ = false;
  std::vector<absl::Status> refusals_;
};

TEST_F(QuotasTest, ARateHoldsOverThreeStoresAlsoWithoutPd) {
  const std::vector<std::string> prefixes = {"a", "h", "q"};
  const auto raw = [](const std::string& key) { return 'r' + Key(key).substr(1); };
  for (const char* key : {"h", "q"}) Split(raw(key));
  for (size_t i = 0; i < 3; ++i) MoveLeader(raw(prefixes[i]), node(i));
  SetQuota("requests_per_second: 100");
  for (int i = 0; i < 12; ++i) Write(prefixes[i % 4 % 3], 5);
  RunFor(seconds(5));
  EXPECT_NEAR(RateOver(seconds(10)), 100, 10);
  const usage::v1::GetUsageResponse usage = Usage();
  ASSERT_EQ(usage.keyspaces_size(), 1) << "a user sees no other keyspace";
  EXPECT_NEAR(usage.keyspaces(0).users(0).rates().requests(), 100, 10);
  EXPECT_EQ(usage.keyspaces(0).users(0).name(), "owner");
  EXPECT_EQ(Usage("reader").keyspaces(0).users_size(), 0) << "nor other users";
  cluster_->pd().front()->Kill();
  EXPECT_NEAR(RateOver(seconds(10)), 100, 10);
  cluster_->StartPd(*cluster_->pd().front());
  EXPECT_NEAR(RateOver(seconds(10)), 100, 20);
  EXPECT_THAT(refusals_, ::testing::IsEmpty());
}

TEST_F(QuotasTest, ANewLeaderHasAnEqualPartOfTheRateWithoutPd) {
  const std::string key = 'r' + left_.substr(1);
  SetQuota("requests_per_second: 90");
  for (int i = 0; i < 8; ++i) Write("a", 5);
  // The client learns the addresses of both stores.
  for (const size_t leader : {1U, 2U}) {
    MoveLeader(key, node(leader));
    RunFor(seconds(8));
  }
  cluster_->pd().front()->Kill();
  RunFor(seconds(15));
  EXPECT_NEAR(RateOver(seconds(5)), 90, 9);
  MoveLeader(key, node(1));
  EXPECT_NEAR(RateOver(seconds(10)), 30, 3);
  cluster_->StartPd(*cluster_->pd().front());
}

TEST_F(QuotasTest, ASizeIsExceededBySecondsOfWritesAndRecoversByItself) {
  SetQuota("size_bytes: 500000 requests_per_second: 50");
  Write("a", 1'000'000);
  ASSERT_TRUE(RunUntil([this] { return !refusals_.empty(); }));
  EXPECT_TRUE(errors::Is(refusals_[0], errors::kQuotaExceeded)) << refusals_[0];
  EXPECT_TRUE(absl::IsResourceExhausted(refusals_[0])) << refusals_[0];
  EXPECT_GT(written_, 480);
  EXPECT_LT(written_, 500 + 6 * 50);
  const Txn txn = Begin(left_);
  EXPECT_THAT(As("owner", txn.Prewrite({left_})).region_error().message(),
              HasSubstr("QuotaExceeded"));
  kvrpcpb::PrewriteRequest deletion = txn.Prewrite({left_});
  deletion.mutable_mutations(0)->set_op(kvrpcpb::Del);
  deletion.mutable_mutations(0)->clear_value();
  EXPECT_TRUE(IsOk(As("owner", deletion)));
  EXPECT_TRUE(IsOk(As("owner", txn.Commit({left_}, Now()))));
  EXPECT_TRUE(IsOk(PutToFreeSpace()));
  ASSERT_TRUE(DeleteAll().ok());
  RunFor(seconds(8));
  Write("a", 10);
  EXPECT_GT(RateOver(seconds(1)), 0);
}

TEST_F(QuotasTest, ASpentSizeCostsNoLease) {
  std::shared_ptr<client::Lease> lease;
  client::AcquireLease(static_cast<client::Core*>(app_->raw().core()), {"lock", seconds(10), {}},
                       [&](auto acquired) { lease = acquired.value(); });
  ASSERT_TRUE(RunUntil([&] { return lease != nullptr; }));
  SetQuota("size_bytes: 100000 requests_per_second: 50");
  Write("a", 1'000'000);
  ASSERT_TRUE(RunUntil([this] { return !refusals_.empty(); }));
  RunFor(seconds(30));
  EXPECT_GT(lease->Left(), env::Duration::zero());
}

TEST_F(QuotasTest, AFullDiskTakesWhatFreesSpace) {
  Put(left_, "old");
  const auto fill = [this] {
    for (const auto& store : cluster_->stores()) {
      store->disk().files.SetCapacity(store->disk().files.TotalBytes());
    }
    RunFor(seconds(3));
  };
  fill();
  EXPECT_TRUE(As("owner", Begin(left_).Prewrite({left_})).region_error().has_disk_full());
  EXPECT_TRUE(IsOk(PutToFreeSpace()));
  // This takes the reserve too.
  fill();
  EXPECT_TRUE(PutToFreeSpace().region_error().has_disk_full());
  const Txn txn = Begin(left_);
  EXPECT_TRUE(IsOk(As("owner", txn.Lock(left_))));
  kvrpcpb::PrewriteRequest deletion = txn.PessimisticPrewrite({left_});
  deletion.mutable_mutations(0)->set_op(kvrpcpb::Del);
  deletion.mutable_mutations(0)->clear_value();
  EXPECT_TRUE(IsOk(As("owner", deletion)));
  EXPECT_TRUE(IsOk(As("owner", txn.Commit({left_}, Now()))));
  EXPECT_EQ(Read(left_), kAbsent);
  EXPECT_TRUE(IsOk(As("owner", DeleteRange(right_, Key("q")))));
  for (const auto& store : cluster_->stores()) store->disk().Heal();
}

TEST_F(QuotasTest, ReplacingValuesSpendsNoSize) {
  SetQuota("size_bytes: 500000 requests_per_second: 50");
  Write("a", 300);
  RunFor(seconds(30));
  EXPECT_THAT(refusals_, ::testing::IsEmpty());
  EXPECT_NEAR(Usage().keyspaces(0).size().keys(), 300, 0);
}

TEST_F(QuotasTest, ARangeDeletionIsInTheAuditLogBeforeItTakesEffect) {
  Write("a", 1);
  Stop();
  cluster_->pd().front()->Kill();
  EXPECT_FALSE(DeleteAll().ok());
  cluster_->StartPd(*cluster_->pd().front());
  RunFor(seconds(15));
  ASSERT_TRUE(DeleteAll().ok());
  for (const auto& store : cluster_->stores()) Kill(*store);
  EXPECT_THAT(AuditLog(), HasSubstr("delete from keyspace own: raw keys"));
  for (const auto& store : cluster_->stores()) Restart(*store);
}

TEST_F(QuotasTest, TheAuditLogHasRefusalsDeletionsAndAuditedWrites) {
  Write("before", 1);
  Stop();
  SetQuota("audits_writes: true");
  cluster_->pd().front()->Kill();
  Write("a", 1);
  Stop();
  RunFor(seconds(30));
  cluster_->StartPd(*cluster_->pd().front());
  RunFor(seconds(15));
  ASSERT_TRUE(DeleteAll().ok());
  for (int i = 0; i < 3; ++i) As("reader", Begin(left_).Prewrite({left_}));
  const std::string log = AuditLog();
  EXPECT_THAT(log, HasSubstr("write to keyspace own: put \"a000000\""));
  EXPECT_THAT(log, ::testing::Not(HasSubstr("before000000")));
  EXPECT_THAT(log, ::testing::ContainsRegex(
                       "owner at .*: delete from keyspace own: raw keys \"a\" up to \"z\""));
  EXPECT_THAT(log, ::testing::ContainsRegex(
                       "reader at .*: refuse . requests? at store .*lacks the right write"));
}

}  // namespace
}  // namespace flotilla::sim
