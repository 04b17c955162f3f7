#include "store/import/import_api.h"

#include <random>

#include "store/feed/feed_api.h"
#include "tests/store/import/importing_store.h"

namespace flotilla::store {
namespace {

using ::testing::HasSubstr;

// They fill three pieces.
std::map<std::string, std::string> LargePairs() {
  std::map<std::string, std::string> pairs;
  for (const char* key : {"c", "d", "e", "f", "g"}) pairs[key] = std::string(400'000, *key);
  return pairs;
}

TEST_F(ImportTest, PairsAreReadableOnceTheyAreIngested) {
  const std::string long_value(1000, 'v');
  const auto first = Spooled({{"c", "1"}, {"d", long_value}}, Now());
  const auto second = Spooled({{"e", "3"}}, Now());
  EXPECT_EQ(first.total_kvs(), 2u);
  EXPECT_EQ(first.range().end(), region_.codec->Encode("d"));
  EXPECT_EQ(Get("c"), "");
  EXPECT_EQ(Ingest({first, second}), "");
  EXPECT_EQ(Get("c") + Get("d") + Get("e"), "1" + long_value + "3");
  EXPECT_EQ(Files(), 0u);
  import_sstpb::IngestRequest single;
  *single.mutable_sst() = Spooled({{"c", ""}}, Now());
  EXPECT_FALSE(Call(api_.get(), &ImportApi::Ingest, single).has_error());
  EXPECT_EQ(Get("c"), "");
  EXPECT_EQ(Ingest({}), "");
}

TEST_F(ImportTest, ASnapshotThatWasReadDoesNotChange) {
  const txn::Timestamp commit_ts = Now();
  const txn::Timestamp snapshot = Now();
  EXPECT_EQ(Get("c", snapshot), "");
  EXPECT_EQ(Import({{"c", "1"}}, commit_ts), "");
  EXPECT_EQ(Get("c", snapshot), "");
  EXPECT_EQ(Get("c", Now()), "1");
}

TEST_F(ImportTest, AFeedThatHasPassedTheCommitTsGetsThePairs) {
  FeedApi feeds(region_.dependencies,
                {&txns_.api, &region_.index, &txns_.safe_points, &region_.metrics, {}});
  const txn::Timestamp commit_ts = Now();
  feed::v1::ReadRequest request;
  request.set_transactional(true);
  request.set_max_bytes(1 << 20);
  request.set_after(Now());
  EXPECT_EQ(Import({{"c", "1"}}, commit_ts), "");
  request.set_version(Now());
  const auto response = Call(&feeds, &FeedApi::Read, request);
  ASSERT_EQ(response.events_size(), 1) << response.DebugString();
  EXPECT_EQ(response.events(0).key() + response.events(0).value(), "c1");
}

TEST_F(ImportTest, TheWriteWithTheLatestTimestampWins) {
  constexpr unsigned kSeed = 37;
  std::mt19937 random(kSeed);
  for (int round = 0; round < 100; ++round) {
    SCOPED_TRACE(testing::Message() << "seed " << kSeed << ", round " << round);
    const std::string key = "k" + std::to_string(round);
    const auto any_value = [&] {
      return std::string(random() % 3 * 200, static_cast<char>('a' + random() % 26));
    };
    // What reads must return, by their version.
    std::map<txn::Timestamp, std::string> expected{{Now(), ""}};
    const auto transact = [&] {
      bool has_written = false;
      for (auto count = random() % 3; count > 0; --count) {
        const std::string value = any_value();
        if (random() % 3 == 0) {
          Commit(key, kvrpcpb::Lock);
          continue;
        }
        Commit(key, value.empty() ? kvrpcpb::Del : kvrpcpb::Put, value);
        expected[Now()] = value;
        has_written = true;
      }
      return has_written;
    };
    transact();
    const txn::Timestamp commit_ts = Now();
    const std::string value = any_value();
    const bool is_hidden = transact();
    ASSERT_EQ(Import({{key, value}}, commit_ts), "");
    expected[is_hidden ? commit_ts + 1 : Now()] = value;
    transact();
    const int proposals = region_.replicator.proposals;
    ASSERT_EQ(Import({{key, value}}, commit_ts), "");
    EXPECT_EQ(region_.replicator.proposals, proposals) << "a repetition writes nothing";
    for (const auto& [version, then] : expected) ASSERT_EQ(Get(key, version), then);
    EXPECT_EQ(Get(key), expected.rbegin()->second);
  }
}

TEST_F(ImportTest, NoVersionIsReplaced) {
  const txn::Timestamp commit_ts = Now();
  EXPECT_EQ(Import({{"c", "1"}}, commit_ts), "");
  EXPECT_THAT(Import({{"c", "2"}}, commit_ts), HasSubstr("another value"));
  const txn::Timestamp start_ts = Prewrite("d", kvrpcpb::Put, "1");
  const txn::Timestamp later = Now();
  Commit("d", start_ts, later + 1);
  EXPECT_THAT(Import({{"d", "2"}}, later), HasSubstr("ImportConflict"));
  EXPECT_THAT(Import({{"d", "2"}}, Now() + (uint64_t{60'000} << 18)), HasSubstr("is not before"));
  EXPECT_EQ(Get("c") + Get("d"), "11");
}

TEST_F(ImportTest, AfterALockTheIngestionGoesOnWhereItStopped) {
  const auto meta = Spooled(LargePairs(), Now());
  const txn::Timestamp start_ts = Prewrite("g", kvrpcpb::Put, "later");
  EXPECT_THAT(Ingest({meta}), HasSubstr("server_is_busy"));
  EXPECT_EQ(Get("f"), LargePairs()["f"]);
  Commit("g", start_ts, Now());
  const int timestamps = txns_.pd.calls;
  EXPECT_EQ(Ingest({meta}), "");
  EXPECT_EQ(txns_.pd.calls, timestamps + 1);
  EXPECT_EQ(Get("g"), "later");
}

TEST_F(ImportTest, ItFailsUnlessAllPiecesAreApplied) {
  const txn::Timestamp commit_ts = Now();
  region_.replicator.while_waiting = [this] {
    if (region_.replicator.proposals == 3) region_.replicator.error = errors::Undetermined("lost");
  };
  EXPECT_THAT(Import(LargePairs(), commit_ts), HasSubstr("lost"));
  EXPECT_EQ(Files(), 0u);
  region_.replicator.error = absl::OkStatus();
  EXPECT_EQ(Get("g"), "");
  EXPECT_EQ(Import(LargePairs(), commit_ts), "");
  for (const auto& [key, value] : LargePairs()) EXPECT_TRUE(Get(key) == value) << key;
}

TEST_F(ImportTest, ManySmallPairsWithOldVersionsFitIntoEntries) {
  Pairs pairs;
  for (int i = 0; i < 3000; ++i) pairs["k" + std::to_string(i)] = std::string(255, 'v');
  EXPECT_EQ(Import(pairs, Now()), "");
  EXPECT_EQ(Import(pairs, Now()), "");
  EXPECT_GT(region_.replicator.proposals, 2);
}

TEST_F(ImportTest, PiecesAreJoinedIntoTablesWhereNoKeysAre) {
  Pairs pairs;
  // With their older versions, joined pieces of these are too large for an entry.
  for (int i = 0; i < 9000; ++i) pairs["k" + std::to_string(i)] = std::string(255, 'v');
  EXPECT_EQ(Import(pairs, Now()), "");
  EXPECT_GT(region_.replicator.ingestions, 0);
  for (auto& [key, value] : pairs) value = "2";
  const int ingestions = region_.replicator.ingestions;
  EXPECT_EQ(Import(pairs, Now()), "");
  EXPECT_EQ(region_.replicator.ingestions, ingestions);
  for (const char* key : {"k0", "k4500", "k999"}) EXPECT_EQ(Get(key), "2");
}

TEST_F(ImportTest, OnlyWhatWasWrittenForThisRegionIsIngested) {
  const auto meta = Spooled({{"c", "1"}}, Now());
  auto other = meta;
  other.set_uuid("other");
  EXPECT_THAT(Ingest({meta, other}), HasSubstr("UnknownUpload"));
  other = meta;
  other.set_total_kvs(2);
  EXPECT_THAT(Ingest({other}), HasSubstr("InvalidImport"));
  EXPECT_THAT(Import({{"c", "1"}, {"z", "1"}}, Now()), HasSubstr("key_not_in_region"));
  EXPECT_THAT(Import({{"a", "1"}, {"c", "1"}}, Now()), HasSubstr("key_not_in_region"));
  Requests ahead = RequestsFor({{"c", "1"}}, Now());
  ahead[0].mutable_meta()->mutable_region_epoch()->set_version(4);
  EXPECT_THAT(Ingest({Write(ahead).value()}), HasSubstr("epoch_not_match"));
  import_sstpb::IngestRequest stale;
  *stale.mutable_sst() = meta;
  region_.FillContext(stale.mutable_context());
  stale.mutable_context()->mutable_region_epoch()->set_version(2);
  EXPECT_TRUE(Call(api_.get(), &ImportApi::Ingest, stale).error().has_epoch_not_match());
  EXPECT_EQ(Get("c"), "");
  EXPECT_EQ(Ingest({meta}), "");
  EXPECT_THAT(Ingest({meta}), HasSubstr("UnknownUpload"));
}

TEST_F(ImportTest, BadUploadsAreRefusedAndLeaveNothing) {
  const auto refusal = [this](void (*spoil)(Requests&)) {
    Requests requests = RequestsFor({{"c", "1"}, {"d", "2"}}, Now());
    spoil(requests);
    const absl::Status status = Write(requests).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
    EXPECT_EQ(Files(), 0u);
    return status.ToString();
  };
#define FLOTILLA_REFUSES(SPOIL, TEXT) \
  EXPECT_THAT(refusal([](Requests& r) { SPOIL; }), HasSubstr(TEXT))
  FLOTILLA_REFUSES(r.clear(), "no meta");
  FLOTILLA_REFUSES(r.erase(r.begin()), "first message");
  FLOTILLA_REFUSES(r.push_back(r[0]), "first message");
  FLOTILLA_REFUSES(r.push_back(r[1]), "out of order");
  FLOTILLA_REFUSES(r[0].mutable_context()->set_cluster_id(1), "cluster id mismatch");
  FLOTILLA_REFUSES(r[0].mutable_meta()->clear_uuid(), "uuid");
  FLOTILLA_REFUSES(r[0].mutable_meta()->set_cf_name("lock"), "column family");
  FLOTILLA_REFUSES(r[0].mutable_meta()->set_api_version(kvrpcpb::V2), "ApiVersionNotMatched");
  FLOTILLA_REFUSES(r[0].mutable_meta()->mutable_range()->set_end("cz"), "outside");
  FLOTILLA_REFUSES(r[1].mutable_batch()->clear_commit_ts(), "commit_ts");
  FLOTILLA_REFUSES(r[1].mutable_batch()->mutable_pairs(0)->clear_key(), "KeyIsEmpty");
  FLOTILLA_REFUSES(r[1].mutable_batch()->mutable_pairs(0)->set_op(import_sstpb::Pair::Delete),
                   "without a value");
  FLOTILLA_REFUSES(r[1].mutable_batch()->mutable_pairs(1)->mutable_value()->resize(1 << 20),
                   "raft.max-entry");
#undef FLOTILLA_REFUSES
}

TEST_F(ImportTest, AnUploadThatCanNeverFitIsNotToBeRepeated) {
  std::map<std::string, std::string> pairs;
  for (int i = 0; i < 22; ++i) pairs["c" + std::to_string(i)] = std::string(400'000, 'v');
  const absl::Status status = Write(RequestsFor(pairs, Now())).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
  EXPECT_THAT(status.ToString(), HasSubstr("raise import.max-bytes"));
}

TEST_F(ImportTest, SpoolsHaveAQuotaAndExpire) {
  const auto oldest = Spooled(LargePairs(), Now());
  for (int i = 0; i < 3; ++i) Spooled(LargePairs(), Now());
  const absl::Status status = Write(RequestsFor(LargePairs(), Now())).status();
  EXPECT_TRUE(absl::IsResourceExhausted(status));
  EXPECT_THAT(status.ToString(), HasSubstr("import.max-bytes"));
  Pass(Spools::kLongestUnused / 2);
  EXPECT_EQ(Files(), 4u);
  Pass(Spools::kLongestUnused / 2);
  EXPECT_EQ(Files(), 0u);
  EXPECT_FALSE(api_->next_deadline().has_value());
  EXPECT_THAT(Ingest({oldest}), HasSubstr("UnknownUpload"));
  EXPECT_EQ(Import(LargePairs(), Now()), "");
}

TEST_F(ImportTest, AFullDiskTakesNoPairs) {
  const auto meta = Spooled({{"c", "1"}}, Now());
  region_.FillDisk();
  EXPECT_TRUE(absl::IsResourceExhausted(Write(RequestsFor({{"d", "1"}}, Now())).status()));
  EXPECT_THAT(Ingest({meta}), HasSubstr("disk_full"));
}

TEST_F(ImportTest, FollowersAndRestartedStoresKeepNothing) {
  const auto before = Spooled({{"c", "1"}}, Now());
  region_.published->leader = DirectRegion::kPeer + 1;
  Pass(std::chrono::seconds(5));
  const auto meanwhile = Spooled({{"c", "1"}}, Now());
  EXPECT_EQ(Files(), 0u);
  EXPECT_THAT(Ingest({meanwhile}), HasSubstr("not_leader"));
  region_.published->leader = DirectRegion::kPeer;
  const auto after = Spooled({{"c", "1"}}, Now());
  EXPECT_THAT(Ingest({before}), HasSubstr("UnknownUpload"));
  EXPECT_THAT(Ingest({meanwhile}), HasSubstr("UnknownUpload"));
  Restart();
  EXPECT_EQ(Files(), 0u);
  EXPECT_THAT(Ingest({after}), HasSubstr("UnknownUpload"));
}

TEST_F(ImportTest, ADamagedFileIsNotIngested) {
  for (const uint64_t offset : {0, 7, 8, 19}) {
    Restart();
    const auto meta = Spooled({{"c", "1"}}, Now());
    region_.files.Corrupt("import/1.pairs", offset);
    EXPECT_THAT(Ingest({meta}), HasSubstr("damaged"));
  }
  EXPECT_EQ(Get("c"), "");
}

TEST_F(ImportTest, AnUploadIsReadAsFastAsItIsSpooledAndGoesWithItsClient) {
  const auto handler = api_->Write(std::make_shared<RecordedStream>());
  Requests requests = RequestsFor(LargePairs(), Now());
  const import_sstpb::SSTMeta meta = requests[0].meta();
  for (auto& request : requests) handler->OnIncoming(&request);
  EXPECT_FALSE(handler->ReadyToRead());
  Pass();
  EXPECT_TRUE(handler->ReadyToRead());
  EXPECT_THAT(Ingest({meta}), HasSubstr("UnknownUpload"));
  EXPECT_EQ(Files(), 1u);
  handler->OnHalfClosed();
  handler->OnClosed(absl::CancelledError("the client disconnected"));
  Pass();
  EXPECT_EQ(Files(), 0u);
}

TEST_F(ImportTest, UploadsAreLimited) {
  std::vector<std::shared_ptr<rpc::StreamHandler>> handlers;
  const auto stream = std::make_shared<RecordedStream>();
  for (int i = 0; i < ImportApi::kMaxCalls; ++i) handlers.push_back(api_->Write(stream));
  EXPECT_FALSE(stream->closed.has_value());
  EXPECT_FALSE(api_->Write(stream)->ReadyToRead());
  EXPECT_TRUE(absl::IsResourceExhausted(stream->closed.value_or(absl::OkStatus())));
  handlers.back()->OnClosed(absl::CancelledError("the client disconnected"));
  EXPECT_EQ(Import({{"c", "1"}}, Now()), "");
}

TEST_F(ImportTest, AStoppingStoreAnswersItsIngestions) {
  import_sstpb::IngestRequest request;
  region_.FillContext(request.mutable_context());
  *request.mutable_sst() = Spooled(LargePairs(), Now());
  import_sstpb::IngestResponse response;
  Pass();
  api_->Ingest(request, &response, [](const absl::Status&) {});
  Pass();
  api_->Stop();
  txns_.scheduler.Stop();
  EXPECT_THAT(response.error().message(), HasSubstr("stopping"));
}

}  // namespace
}  // namespace flotilla::store
