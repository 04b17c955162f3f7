#include "store/expiry/expiry_sweeper.h"

#include <gtest/gtest.h>

#include <string>

#include "common/base/check.h"
#include "store/format/command.h"
#include "store/format/value_format.h"
#include "tests/store/fake_pd.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

using engine::ColumnFamily;
using std::chrono::seconds;

class PdWithTime final : public FakePd {
 public:
  explicit PdWithTime(const env::Clock* clock) : clock_(clock) {}
  void GetTimestamps(uint32_t, pdclient::Callback<pdclient::Timestamp> done) override {
    if (!down.ok()) return std::move(done)(down);
    const auto millis = static_cast<pdclient::Timestamp>(clock_->WallMillis() - behind_ms);
    std::move(done)(millis << pdclient::kTimestampLogicalBits);
  }
  int64_t behind_ms = 0;

 private:
  const env::Clock* const clock_;
};

class ExpirySweeperTest : public ::testing::Test {
 protected:
  explicit ExpirySweeperTest(ApiVersion api = ApiVersion::kV1) : region_(api) {}

  // `ttl` 0: for ever.
  void Put(int first, int last, seconds ttl) {
    const uint64_t expiry = ttl == seconds(0)
                                ? kNeverExpires
                                : static_cast<uint64_t>(region_.clock.WallMillis() +
                                                        ttl / std::chrono::milliseconds(1));
    WriteCommand command(3, 0);
    for (int i = first; i < last; ++i) {
      command.Put(*region_.codec, "k" + std::to_string(100'000 + i), std::string(100, 'v'), expiry);
    }
    multiraft::Proposal proposal;
    proposal.command = std::move(command).Take();
    proposal.epoch_version = 3;
    proposal.callback = [](const auto& applied) { CHECK_OK(applied.status()); };
    region_.replicator.Propose(RegionId(DirectRegion::kRegion), std::move(proposal));
    region_.replicator.proposals = 0;
  }
  // Runs the stage whenever it wants to.
  void Run(seconds time) {
    const env::Instant end = region_.clock.Now() + time;
    while (region_.clock.Now() < end) {
      while (sweeper_.RunOnce()) {
      }
      region_.clock.Advance(std::chrono::milliseconds(100));
    }
  }
  int Keys() const {
    int keys = 0;
    const auto it = region_.engine.NewIterator(ColumnFamily::kDefault);
    for (it->SeekToFirst(); it->Valid(); it->Next()) ++keys;
    return keys;
  }
  double Read() {
    return region_.metrics
        .AddCounter("flotilla_expired_keys_read_bytes_total", "Bytes read to find expired keys")
        .Value();
  }

  DirectRegion region_;
  PdWithTime pd_{&region_.clock};
  ExpirySweeper sweeper_{{.index = &region_.index,
                          .engine = &region_.engine,
                          .replicator = &region_.replicator,
                          .pd = &pd_,
                          .background = {&region_.clock, &region_.metrics},
                          .codec = region_.codec.get()}};
};

TEST_F(ExpirySweeperTest, RemovesWhatHasExpiredSoonAfter) {
  Put(0, 20'000, seconds(30));
  Put(20'000, 30'000, seconds(0));
  Run(seconds(20));
  EXPECT_EQ(Keys(), 30'000);
  Run(seconds(80));
  EXPECT_EQ(Keys(), 10'000);
  EXPECT_EQ(region_.engine.UnflushedBytes(), 0u) << "scans would pass what is deleted";
  EXPECT_TRUE(region_.replicator.last_own_entry);
}

TEST_F(ExpirySweeperTest, RemovesAMillionRowsWithinTwoMinutes) {
  constexpr int kRows = 1'000'000;
  constexpr int kBatch = 10'000;
  for (int first = 0; first < kRows; first += kBatch) Put(first, first + kBatch, seconds(1));
  Put(kRows, kRows + 10, seconds(0));
  ASSERT_EQ(Keys(), kRows + 10);
  Run(seconds(120));
  EXPECT_EQ(Keys(), 10);
}

TEST_F(ExpirySweeperTest, FindsWhatWasWrittenAfterASweep) {
  Run(seconds(10));
  Put(0, 1000, seconds(100));
  Run(seconds(90));
  EXPECT_EQ(Keys(), 1000);
  Run(seconds(40));
  EXPECT_EQ(Keys(), 0);
}

TEST_F(ExpirySweeperTest, LeavesAFewAmongMany) {
  Put(0, 20'000, seconds(0));
  Put(500, 600, seconds(1));
  Run(seconds(100));
  EXPECT_EQ(Keys(), 20'000);
  EXPECT_EQ(region_.replicator.proposals, 0);
}

TEST_F(ExpirySweeperTest, ReadsARegionWithoutExpiringKeysOnce) {
  Put(0, 20'000, seconds(0));
  Run(seconds(10));
  const double read = Read();
  EXPECT_GT(read, 2e6);
  Put(0, 20'000, seconds(0));
  Run(seconds(200));
  EXPECT_EQ(Read(), read);
}

TEST_F(ExpirySweeperTest, TriesAgainWhatFailed) {
  Put(0, 1000, seconds(1));
  region_.clock.Advance(seconds(10));
  region_.replicator.error = absl::UnavailableError("no leader");
  Run(seconds(30));
  EXPECT_EQ(Keys(), 1000);
  EXPECT_EQ(region_.replicator.proposals, 1);
  region_.replicator.error = absl::OkStatus();
  Run(seconds(100));
  EXPECT_EQ(Keys(), 0);
}

TEST_F(ExpirySweeperTest, ABadClockRemovesNothingTooEarly) {
  Put(0, 1000, seconds(1800));
  pd_.behind_ms = 3'600'000;
  region_.clock.SetWallMillis(region_.clock.WallMillis() + pd_.behind_ms);
  Run(seconds(1700));
  EXPECT_EQ(Keys(), 1000);
  pd_.down = absl::UnavailableError("no leader");
  Run(seconds(1000));
  EXPECT_EQ(Keys(), 1000) << "without PD nothing is certain";
  pd_.down = absl::OkStatus();
  Run(seconds(100));
  EXPECT_EQ(Keys(), 0);
}

TEST_F(ExpirySweeperTest, LeavesRegionsToTheirLeaders) {
  Put(0, 1000, seconds(1));
  region_.published->leader = DirectRegion::kPeer + 1;
  Run(seconds(100));
  EXPECT_EQ(region_.replicator.proposals, 0);
}

class MixedKeysSweeperTest : public ExpirySweeperTest {
 protected:
  MixedKeysSweeperTest() : ExpirySweeperTest(ApiVersion::kV2) {}

  void Apply(const std::string& key, const std::string& stored) {
    WriteCommand command(3, 0);
    command.Put(ColumnFamily::kDefault, key, stored);
    DirectContext context(&region_.engine);
    CHECK_OK(region_.machine->Apply(context, std::move(command).Take()).status);
    context.WriteOut();
  }
};

TEST_F(MixedKeysSweeperTest, TransactionalRecordsAreNoRawValues) {
  std::string expired;
  AppendStoredValue("v", 1, expired);
  for (const std::string key : {"meta", "table", "x001key"}) {
    Apply(region_.codec->Encode(key) + "version1", expired);
    Apply(region_.codec->Encode(key) + "version2", "no raw value ends like this");
  }
  EXPECT_EQ(region_.published->expiry.written.load(), 0u);
  Apply(region_.codec->Encode("r001key"), expired);
  EXPECT_EQ(region_.published->expiry.written.load(), 1u);
  Run(seconds(20));
  EXPECT_EQ(Keys(), 6);
}

}  // namespace
}  // namespace flotilla::store
