#include "common/net/frame.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "common/net/stored_entry.h"

namespace flotilla::net {
namespace {

using ::testing::ElementsAre;

Envelope AppendOf(uint64_t region, const std::vector<std::string>& commands) {
  raft::AppendRequest append{.prev = {Term(6), Index(300)}, .commit = Index(299), .entries = {}};
  for (const std::string& command : commands) {
    append.entries.push_back(
        {Term(7), Index(301 + append.entries.size()), raft::EntryType::kNormal, Bytes(command)});
  }
  Envelope envelope;
  envelope.region_id = RegionId(region);
  envelope.epoch = {3, 1 << 20};
  envelope.message = {PeerId(11), PeerId(12), Term(7), append};
  return envelope;
}

raft::AppendRequest& RequestOf(Envelope& envelope) {
  return std::get<raft::AppendRequest>(envelope.message.body);
}

Envelope FrameOf(const std::vector<Envelope>& appends) {
  FrameWriter writer;
  writer.Begin({FrameKind::kAppends, 2, 77});
  for (const Envelope& append : appends) {
    // The writer needs only the term of `last`, which a row without entries has too.
    const raft::Message& message = append.message;
    writer.AddRow({append.region_id, append.epoch, message.from, message.to, {message.term, {}}},
                  RowBody::Of(append));
  }
  return writer.Take(StoreId(1), StoreId(2), appends.front().region_id);
}

TEST(FrameTest, RowsComeBackAsTheyWereAndOutliveTheirFrame) {
  const std::vector<Envelope> appends = {AppendOf(5, {"a", "", std::string(300, 'b')}),
                                         AppendOf(uint64_t{1} << 40, {"c"})};
  std::vector<Envelope> read;
  {
    const Envelope frame = FrameOf(appends);
    EXPECT_EQ(frame.framed_messages, 2);
    FrameReader reader(frame);
    EXPECT_EQ(reader.head().workers, 2);
    EXPECT_EQ(reader.head().id, 77);
    for (Envelope append; reader.Next(append);) read.push_back(append);
    EXPECT_FALSE(reader.is_malformed());
  }
  ASSERT_EQ(read.size(), appends.size());
  for (size_t i = 0; i < read.size(); ++i) {
    EXPECT_EQ(read[i].region_id, appends[i].region_id);
    EXPECT_EQ(read[i].epoch, appends[i].epoch);
    EXPECT_EQ(read[i].from_store, StoreId(1));
    EXPECT_TRUE(read[i].message == appends[i].message);
  }
}

TEST(FrameTest, TheEntriesOfAllRowsLieInOnePieceAsTheLogStoresThem) {
  std::vector<Envelope> appends = {AppendOf(5, {"a", "bb"}), AppendOf(6, {"ccc"})};
  std::string stored;
  for (Envelope& append : appends) {
    for (const raft::Entry& entry : RequestOf(append).entries)
      AppendStored(stored, append.region_id, entry);
  }
  const Envelope frame = FrameOf(appends);
  const size_t start = frame.context.view().find(stored);
  ASSERT_NE(start, std::string::npos);
  const char* next = frame.context.view().data() + start;
  FrameReader reader(frame);
  for (Envelope append; reader.Next(append);) {
    for (const raft::Entry& entry : RequestOf(append).entries) {
      ASSERT_TRUE(entry.follows_checksum);
      EXPECT_EQ(static_cast<const void*>(StoredOf(entry).data()), next);
      next += StoredOf(entry).size();
    }
  }
  EXPECT_EQ(next - frame.context.view().data(), start + stored.size());
}

TEST(FrameTest, AdjacentRowsShareARunAndAllRunsCountAsOneMessage) {
  FrameWriter writer;
  writer.Begin({FrameKind::kAcknowledgement});
  for (const uint64_t row : {0, 1, 2, 4}) writer.AddToRun(9, row);
  writer.AddToRun(10, 5);
  const Envelope frame = writer.Take(StoreId(2), StoreId(1), RegionId(5));
  EXPECT_TRUE(writer.empty());
  EXPECT_EQ(frame.framed_messages, 1);
  FrameReader reader(frame);
  std::vector<std::vector<uint64_t>> runs;
  for (net::Run run; reader.Next(run);) runs.push_back({run.frame, run.first, run.count});
  EXPECT_THAT(runs, ElementsAre(ElementsAre(9, 0, 3), ElementsAre(9, 4, 1), ElementsAre(10, 5, 1)));
}

TEST(FrameTest, OnlySmallAppendsOfCommandsOfTheLeadersTermFitARow) {
  EXPECT_TRUE(FitsRow(AppendOf(5, {std::string(kMaxRowBytes, 'a')})));
  EXPECT_FALSE(FitsRow(AppendOf(5, {std::string(kMaxRowBytes, 'a'), "b"})));
  EXPECT_FALSE(FitsRow(AppendOf(5, {})));
  const std::function<void(Envelope&)> changes[] = {
      [](Envelope& e) { RequestOf(e).entries[0].type = raft::EntryType::kConfChange; },
      [](Envelope& e) { RequestOf(e).entries[0].term = Term(6); },
      [](Envelope& e) { e.disk_full = true; }, [](Envelope& e) { e.context = Bytes("hint"); },
      [](Envelope& e) { e.message.body = raft::Heartbeat{}; }};
  for (const auto& change : changes) {
    Envelope envelope = AppendOf(5, {"a"});
    change(envelope);
    EXPECT_FALSE(FitsRow(envelope)) << &change - changes;
  }
}

TEST(FrameTest, OnlyTheResponseThatARowExpectsAcceptsIt) {
  const Row row(AppendOf(5, {"a", "b"}));
  EXPECT_TRUE(row.IsAcceptedBy(row.Acceptance(StoreId(2), StoreId(1))));
  const std::function<void(Envelope&)> changes[] = {
      [](Envelope& e) { e.message.body = raft::AppendResponse{Index(301)}; },
      [](Envelope& e) {
        e.message.body = raft::AppendRejection{Index(302), {}};
      },
      [](Envelope& e) { ++e.message.term; },
      [](Envelope& e) { ++e.message.from; },
      [](Envelope& e) { ++e.message.to; },
      [](Envelope& e) { ++e.region_id; },
      [](Envelope& e) { e.disk_full = true; }};
  for (const auto& change : changes) {
    Envelope response = row.Acceptance(StoreId(2), StoreId(1));
    change(response);
    EXPECT_FALSE(row.IsAcceptedBy(response)) << &change - changes;
  }
}

TEST(FrameTest, ARowThatIsCutShortOrThatNoLeaderSendsEndsTheFrame) {
  const auto is_refused = [](const Envelope& frame) {
    FrameReader reader(frame);
    Envelope append;
    return !reader.Next(append) && reader.is_malformed();
  };
  const Envelope whole = FrameOf({AppendOf(5, {"abc"})});
  constexpr size_t kHeadBytes = 3;
  for (size_t size = 0; size < whole.context.size(); ++size) {
    Envelope cut = whole;
    cut.context = Bytes(whole.context.view().substr(0, size));
    EXPECT_EQ(is_refused(cut), size != kHeadBytes) << size;
  }
  const std::function<void(Envelope&)> changes[] = {
      [](Envelope& e) { e.message.to = e.message.from; },
      [](Envelope& e) { e.message.from = PeerId(); },
      [](Envelope& e) { RequestOf(e).prev.term = Term(8); },
      [](Envelope& e) { RequestOf(e).prev.index = Index(kMaxRaftNumber); },
      [](Envelope& e) { RequestOf(e).entries.clear(); }};
  for (const auto& change : changes) {
    Envelope append = AppendOf(5, {"a"});
    change(append);
    EXPECT_TRUE(is_refused(FrameOf({append}))) << &change - changes;
  }
}

}  // namespace
}  // namespace flotilla::net
