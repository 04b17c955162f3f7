#include "store/import/duplicates.h"

#include "tests/store/import/importing_store.h"

namespace flotilla::store {
namespace {

class DuplicatesTest : public ImportTest {
 protected:
  using Pages = std::vector<import_sstpb::DuplicateDetectResponse>;

  Pages Search(import_sstpb::DuplicateDetectRequest request = {}) {
    if (!request.has_context()) region_.FillContext(request.mutable_context());
    const auto stream = std::make_shared<RecordedStream>();
    const auto handler = api_->DuplicateDetect(stream);
    handler->OnIncoming(&request);
    Pages pages;
    for (int i = 0; i < 100 && !stream->closed.has_value(); ++i) {
      EXPECT_TRUE(handler->HasOutstanding());
      if (!handler->FillNext(&pages.emplace_back())) pages.pop_back();
    }
    EXPECT_EQ(stream->closed, absl::OkStatus());
    handler->OnClosed(absl::OkStatus());
    return pages;
  }
  // Each key, and the first byte of its value.
  static std::string Text(const Pages& pages) {
    std::string text;
    for (const auto& page : pages) {
      EXPECT_FALSE(page.has_region_error() || page.has_key_error()) << page.DebugString();
      for (const auto& pair : page.pairs()) text += pair.key() + pair.value().substr(0, 1) + " ";
    }
    return text;
  }
};

TEST_F(DuplicatesTest, ItFindsThePutsSinceTheLastDelete) {
  const txn::Timestamp oldest = Now();
  EXPECT_EQ(Import({{"c", "1"}, {"d", "1"}, {"e", "1"}, {"f", "1"}, {"g", "1"}}, Now()), "");
  Commit("c", kvrpcpb::Lock);
  Commit("e", kvrpcpb::Del);
  EXPECT_EQ(Text(Search()), "");
  EXPECT_EQ(Import({{"d", "2"}, {"e", "2"}, {"f", "2"}}, Now()), "");
  Commit("d", kvrpcpb::Lock);
  Commit("f", kvrpcpb::Del);
  EXPECT_EQ(Import({{"g", "0"}}, oldest), "");
  EXPECT_EQ(Text(Search()), "d2 d1 g1 g0 ");
  import_sstpb::DuplicateDetectRequest request;
  request.set_start_key("d");
  request.set_end_key("g");
  request.set_key_only(true);
  EXPECT_EQ(Text(Search(request)), "d d ");
}

TEST_F(DuplicatesTest, ImportsThatOverlapInTimeAreDuplicates) {
  const auto first = Spooled({{"c", "1"}}, Now());
  const auto second = Spooled({{"c", "2"}}, Now());
  EXPECT_EQ(Ingest({first, second}), "");
  EXPECT_EQ(Text(Search()), "c1 c2 ");
}

TEST_F(DuplicatesTest, ItFailsIfGarbageCollectionMayHaveHiddenADuplicate) {
  for (const char* value : {"1", "2"}) EXPECT_EQ(Import({{"c", value}}, Now()), "");
  engine::KvEngine& engine = *region_.dependencies.engine;
  const txn::Garbage garbage = txn::FindGarbage(engine, {}, Now(), /*max_steps=*/0).value();
  const auto batch = engine.NewBatch();
  for (const auto& operation : garbage.writes.operations)
    batch->Delete(operation.cf, operation.key);
  ASSERT_EQ(engine.Write(*batch), absl::OkStatus());
  const Pages pages = Search();
  ASSERT_EQ(pages.size(), 1);
  EXPECT_THAT(pages[0].key_error().message(), ::testing::HasSubstr("may be a duplicate"));
}

TEST_F(DuplicatesTest, VersionsEndWithTheFirstAtMinCommitTs) {
  for (const char* value : {"1", "2"}) EXPECT_EQ(Import({{"c", value}, {"d", value}}, Now()), "");
  import_sstpb::DuplicateDetectRequest request;
  request.set_min_commit_ts(Now());
  EXPECT_EQ(Import({{"d", "3"}}, Now()), "");
  EXPECT_EQ(Text(Search(request)), "d3 d2 ");
}

TEST_F(DuplicatesTest, PagesEndAlsoWithinAKey) {
  for (const char letter : std::string("1234567")) {
    const std::string value(kDuplicatePageBytes / 3, letter);
    EXPECT_EQ(Import({{"c", value}, {"d", value}}, Now()), "");
  }
  const Pages pages = Search();
  EXPECT_EQ(Text(pages), "c7 c6 c5 c4 c3 c2 c1 d7 d6 d5 d4 d3 d2 d1 ");
  for (const auto& page : pages) EXPECT_LE(page.pairs_size(), 3);
}

TEST_F(DuplicatesTest, ItGoesOnAfterAPageWithoutDuplicates) {
  const auto batch = region_.engine.NewBatch();
  const std::string record = txn::EncodeRecord({.start_ts = 1, .commit_ts = 2});
  for (uint64_t i = 0; i < kDuplicatePageKeys; ++i) {
    batch->Put(engine::ColumnFamily::kWrite, region_.codec->Encode("c" + std::to_string(i)),
               record);
  }
  ASSERT_TRUE(region_.engine.Write(*batch).ok());
  for (const char* value : {"1", "2"}) EXPECT_EQ(Import({{"d", value}}, Now()), "");
  const int reads = region_.executor.runs;
  EXPECT_EQ(Text(Search()), "d2 d1 ");
  EXPECT_EQ(region_.executor.runs, reads + 2);
}

TEST_F(DuplicatesTest, AFailureIsNoEmptyAnswer) {
  import_sstpb::DuplicateDetectRequest request;
  request.set_start_key("d");
  request.set_end_key("c");
  EXPECT_THAT(Search(request).at(0).key_error().message(), testing::HasSubstr("InvalidRange"));
  request.clear_end_key();
  region_.FillContext(request.mutable_context());
  request.mutable_context()->mutable_region_epoch()->set_version(2);
  EXPECT_TRUE(Search(request).at(0).region_error().has_epoch_not_match());
  region_.clock.Advance(std::chrono::minutes(1));
  region_.replicator.error = errors::NotLeader(RegionId(DirectRegion::kRegion), nullptr);
  EXPECT_TRUE(Search().at(0).region_error().has_not_leader());
}

}  // namespace
}  // namespace flotilla::store
