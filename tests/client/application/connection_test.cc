// Connection, AdminClient and TestCluster.
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "flotilla/client/prefix_range.h"
#include "tests/client/application/application.h"

namespace flotilla::client {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;
using ::testing::Not;

using ConnectionTest = ApplicationTest;

TEST_F(ConnectionTest, KeyspacesAndKindsOfKeysAreApartAndShareOneSetOfMetrics) {
  RawClient& other = *Must(connection_->Raw("DEFAULT"));
  EXPECT_EQ(Must(connection_->Raw(options_.keyspace)), &raw_);
  ASSERT_TRUE(raw_.Put(options_.keyspace, "raw").ok());
  ASSERT_TRUE(
      transactions_.Run([&](Transaction& txn) { return txn.Put(options_.keyspace, "txn"); }).ok());
  EXPECT_EQ(Must(other.Get(options_.keyspace)), std::nullopt);
  EXPECT_EQ(Must(raw_.Get(options_.keyspace)), "raw");
  EXPECT_EQ(Must(transactions_.Get(options_.keyspace)), "txn");
  EXPECT_THAT(connection_->Raw("missing").status(), Fails(Code::kNotFound, "missing"));
  std::set<std::string> series;
  const std::string metrics = connection_->MetricsText();
  for (const absl::string_view line : absl::StrSplit(metrics, '\n', absl::SkipEmpty())) {
    EXPECT_TRUE(series.emplace(line[0] == '#' ? line : line.substr(0, line.rfind(' '))).second)
        << line;
  }
  EXPECT_THAT(metrics, HasSubstr("flotilla_client_txn_"));
}

TEST_F(ConnectionTest, AKeyspaceThatIsCreatedAgainIsOpenedAgain) {
  ASSERT_TRUE(raw_.Put("key", "old").ok());
  ASSERT_TRUE(admin_.DeleteKeyspace(options_.keyspace).ok());
  ASSERT_TRUE(admin_.CreateKeyspace(options_.keyspace, {.arcs = 2, .group_separator = ":"}).ok());
  EXPECT_EQ(Must(Must(connection_->Raw())->Get("key")), std::nullopt);
  EXPECT_THAT(connection_->Transactions().status(), Fails(Code::kFailedPrecondition, "by hash"));
  const KeyspaceInfo created = Must(admin_.ListKeyspaces()).back();
  EXPECT_EQ(std::tie(created.name, created.arcs, created.group_separator, created.is_enabled),
            std::tuple(options_.keyspace, 2, ":", true));
  EXPECT_THAT(admin_.CreateKeyspace("one", {.arcs = 1}), Fails(Code::kInvalidArgument, "arcs"));
}

TEST_F(ConnectionTest, TheHookSeesEachOperationWithItsOutcome) {
  std::vector<std::string> spans;
  const auto hook = [&](const OperationInfo& info) -> OperationEnd {
    EXPECT_EQ(info.keyspace, options_.keyspace);
    const std::string span = absl::StrCat(std::string(info.name), " ", std::string(info.key), " ",
                                          info.key_count, info.start_ts == 0 ? "" : " in txn");
    return [&spans, span](const absl::Status& status) {
      spans.push_back(status.ok() ? span : span + " failed");
    };
  };
  const auto traced = Must(Connection::Open(options_, hook));
  RawClient& raw = *Must(traced->Raw());
  EXPECT_TRUE(raw.BatchPut({{"a", "1"}, {"b", "2"}}).ok());
  EXPECT_FALSE(raw.Get("").ok());
  EXPECT_TRUE(Must(raw.CompareAndDelete("a", "1")).swapped);
  const auto copy = [](Transaction& txn) { return txn.Put("b", Must(txn.Get("a")).value_or("")); };
  EXPECT_TRUE(Must(traced->Transactions())->Run(copy).ok());
  EXPECT_THAT(spans, ElementsAre("batch_put a 2", "get  1 failed", "compare_and_delete a 1",
                                 "txn.begin  0", "txn.get a 1 in txn", "txn.commit  0 in txn"));
}

TEST_F(ConnectionTest, ARangeIsSplitEvenlyAndAPartIsMoved) {
  const auto fill = [](Transaction& txn) {
    for (int i = 1000; i < 6000; ++i) txn.Put(absl::StrCat("job/", i), "").IgnoreError();
    return absl::OkStatus();
  };
  ASSERT_TRUE(transactions_.Run(fill).ok());
  const KeySet keys = KeySet::Transactional();
  ASSERT_TRUE(admin_.SplitEvenly(keys, PrefixRange("job/"), 2).ok());
  ASSERT_TRUE(admin_.Split(keys, {"job/5000"}).ok());
  const std::vector<RegionInfo> regions = Must(admin_.ListRegions(keys, PrefixRange("job/")));
  ASSERT_EQ(regions.size(), 3);
  EXPECT_EQ(regions[1].range.start, "job/3500");
  EXPECT_EQ(regions[1].range.end, "job/5000");
  EXPECT_THAT(admin_.SplitEvenly(KeySet::Raw(), {}), Fails(Code::kFailedPrecondition, "too few"));
  EXPECT_THAT(admin_.Split(keys, {""}), Fails(Code::kInvalidArgument, "empty"));
  EXPECT_THAT(admin_.Move(1 << 30, 1, 2), Fails(Code::kNotFound, ""));
  EXPECT_EQ(Must(admin_.ListStores()).size(), 4);
}

TEST(AdminClientTest, MovesLeadersAndReplicasAndScatters) {
  const auto cluster =
      Must(testing::TestCluster::Start({.stores = 2, .programs = FLOTILLA_BIN_DIR}));
  const auto connection = Must(Connection::Open(cluster->uri()));
  const AdminClient admin = connection->admin();
  const auto region = [&] { return Must(admin.ListRegions(KeySet::Raw())).front(); };
  const std::vector<StoreInfo> stores = Must(admin.ListStores());
  const uint64_t other = stores[0].id + stores[1].id - region().leader_store;
  // PD refuses until it has made the second replica.
  absl::Status status = absl::UnknownError("");
  for (int i = 0; i < 3000 && !status.ok(); ++i, poll(nullptr, 0, 10)) {
    status = admin.TransferLeader(region().id, other);
  }
  ASSERT_TRUE(status.ok()) << status;
  EXPECT_EQ(region().leader_store, other);
  EXPECT_FALSE(admin.Move(region().id, stores[0].id, stores[1].id).ok());
  EXPECT_TRUE(admin.Scatter({region().id}).ok());
  EXPECT_FALSE(admin.Scatter({1 << 30}).ok());
}

TEST_F(ConnectionTest, FeedsAreCreatedListedAndDeleted) {
  const auto is_listed = Contains(Field(&FeedInfo::name, options_.keyspace));
  ASSERT_TRUE(admin_.CreateFeed(options_.keyspace).ok());
  EXPECT_THAT(admin_.CreateFeed(options_.keyspace), Fails(Code::kAlreadyExists, "exists"));
  EXPECT_THAT(admin_.CreateFeed("a b"), Fails(Code::kInvalidArgument, "name"));
  EXPECT_THAT(Must(admin_.ListFeeds()), is_listed);
  ASSERT_TRUE(admin_.DeleteFeed(options_.keyspace).ok());
  EXPECT_THAT(Must(admin_.ListFeeds()), Not(is_listed));
}

TEST(TestClusterTest, SaysWhyItDoesNotStart) {
  const std::string path = std::getenv("PATH");
  setenv("PATH", "/usr/bin:/bin", 1);
  EXPECT_THAT(testing::TestCluster::Start({.programs = "/nowhere"}).status(),
              Fails(absl::StatusCode::kUnavailable, "not found"));
  setenv("PATH", path.c_str(), 1);
}

}  // namespace
}  // namespace flotilla::client
