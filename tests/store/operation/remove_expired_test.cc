#include "store/operation/remove_expired.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/check.h"
#include "common/env/random.h"
#include "store/format/command.h"
#include "store/format/value_format.h"
#include "store/peer/region_state_machine.h"
#include "store/region/region_storage.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"
#include "tests/store/kv/direct_region.h"

namespace flotilla::store {
namespace {

using engine::ColumnFamily;

constexpr RegionId kRegion(1);
constexpr uint64_t kVersion = 1;

std::string Stored(std::string_view value, uint64_t expire_at_ms) {
  std::string stored;
  AppendStoredValue(value, expire_at_ms, stored);
  return stored;
}

std::string Put(std::string_view key, std::string_view value, uint64_t expire_at_ms) {
  WriteCommand command(kVersion, 0);
  command.Put(KeyCodec(ApiVersion::kV1), key, value, expire_at_ms);
  return std::move(command).Take();
}
std::string Swap(std::string_view key, std::string_view expected, std::string_view replacement,
                 uint64_t now_ms) {
  return EncodeCompareAndSwap(
      kVersion, {.key = key, .expected = expected, .replacement = replacement, .now_ms = now_ms});
}
std::string Remove(uint64_t until_ms, KeyRange range = {"", ""}) {
  return EncodeRemoveExpired(kVersion, {until_ms, std::move(range)});
}

// A replica that applies a log, flushes, compacts and crashes when the test says so.
class ModelReplica {
 public:
  explicit ModelReplica(const std::vector<std::string>* log) : log_(log) {
    metapb::Region meta;
    meta.set_id(kRegion.value());
    meta.mutable_region_epoch()->set_version(kVersion);
    meta.add_peers()->set_id(kSelf.peer_id.value());
    const auto batch = engine_.NewBatch();
    PutRegionState(*batch, {RegionState::Kind::kNormal, kSelf.peer_id, meta});
    PutApplied(*batch, kRegion, {Term(6), Index(0)});
    CHECK_OK(engine_.Write(*batch));
    CHECK_OK(engine_.Flush());
    Start();
  }

  // False: there is nothing left. The payload is that of the last command.
  bool ApplyNext() {
    if (applied_ == log_->size()) return false;
    DirectContext context(&engine_);
    auto result = machine_->Apply(context, (*log_)[applied_++]);
    CHECK_OK(result.status);
    payload = std::move(result.payload);
    machine_->PersistApplied(context, {Term(6), Index(applied_)});
    context.WriteOut();
    return true;
  }
  void ApplyAll() {
    while (ApplyNext()) {
    }
  }
  void Flush() { CHECK_OK(engine_.Flush()); }
  // `kept`: of the writes since the last flush, as if another one had just ended.
  void Crash(size_t kept = 0) {
    engine_.Crash(kept);
    Start();
  }
  size_t UnflushedWrites() const { return engine_.UnflushedWrites(); }

  // What a hash of the replica is made of.
  std::string Contents() const {
    std::string all;
    const auto it = engine_.NewIterator(ColumnFamily::kDefault);
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      all.append(it->key()).append("=").append(it->value()).append(";");
    }
    return all;
  }

  std::string payload;

 private:
  static constexpr PeerIdentity kSelf{kRegion, PeerId(11), StoreId(1)};

  void Start() {
    const auto loaded = LoadRegion(engine_, kRegion);
    CHECK(loaded.ok() && loaded->has_value());
    applied_ = (*loaded)->applied.index.value();
    machine_ =
        std::make_unique<RegionStateMachine>(kSelf, Region((*loaded)->state.region), &engine_,
                                             nullptr, nullptr, std::make_shared<PublishedPeer>());
  }

  const std::vector<std::string>* const log_;
  env::MemoryFileSystem files_;
  engine::MemoryKvEngine engine_{&files_};
  std::unique_ptr<RegionStateMachine> machine_;
  uint64_t applied_ = 0;
};

// The key expires at 150. A swap at 100 makes it permanent, in memory only; what had expired at 200
// is removed, and that is flushed or not; the process is killed.
TEST(RemoveExpiredTest, ASwapThatMadeAKeyPermanentSucceedsAgainAfterACrash) {
  const std::vector<std::string> log = {
      Put("k", "old", 150), Swap("k", "old", Stored("new", kNeverExpires), 100), Remove(200)};
  for (size_t kept = 0; kept <= 3; ++kept) {
    ModelReplica replica(&log);
    replica.ApplyNext();
    replica.Flush();
    replica.ApplyAll();
    const std::string before = replica.Contents();
    EXPECT_EQ(before, "k=" + Stored("new", kNeverExpires) + ";");
    replica.Crash(std::min(kept, replica.UnflushedWrites()));
    replica.ApplyAll();
    EXPECT_EQ(replica.Contents(), before) << kept << " writes survived";
  }
}

// The other order: the swap finds no key, whatever its own clock says.
TEST(RemoveExpiredTest, ASwapBehindTheRemovalFindsNoKey) {
  const std::vector<std::string> log = {Put("k", "old", 150), Remove(200),
                                        Swap("k", "old", Stored("new", kNeverExpires), 100)};
  ModelReplica replica(&log);
  replica.ApplyAll();
  EXPECT_FALSE(DecodeOutcome(replica.payload)->existed);
  EXPECT_EQ(replica.Contents(), "");
}

TEST(RemoveExpiredTest, OnlyWhatHadExpiredInTheRangeGoes) {
  std::vector<std::string> log;
  std::string left;
  for (int i = 0; i < 400; ++i) {
    const std::string key = "k" + std::to_string(1000 + i);
    // Long runs of expired keys, single ones, and some that expire later or never.
    const uint64_t expiry = i < 100 || i % 3 == 0 ? 200 : i % 3 == 1 ? 201 : kNeverExpires;
    log.push_back(Put(key, "v", expiry));
    const bool is_outside = i < 10 || i >= 390;
    if (is_outside || expiry != 200) left += key + "=" + Stored("v", expiry) + ";";
  }
  log.push_back(Remove(200, {"k1010", "k1390"}));
  ModelReplica replica(&log);
  replica.ApplyAll();
  EXPECT_EQ(replica.Contents(), left);
  EXPECT_EQ(*RemovedKeys(replica.payload), 90u + 96u);
}

class HistoryTest : public ::testing::TestWithParam<uint64_t> {};

// Random writes, swaps with clocks that are off, and removals; replicas that flush and are killed
// at other moments. All hold the same in the end, and at a common entry on the way there.
TEST_P(HistoryTest, ReplicasAgree) {
  env::Random random(GetParam());
  std::vector<std::string> log;
  std::array<std::unique_ptr<ModelReplica>, 3> replicas;
  for (auto& replica : replicas) replica = std::make_unique<ModelReplica>(&log);
  const auto expiry = [&](uint64_t now) {
    return random.Chance(0.3) ? kNeverExpires : now + random.Uniform(100);
  };
  for (uint64_t now = 1000; now < 1600; ++now) {
    const std::string key(1, static_cast<char>('a' + random.Uniform(8)));
    const std::string value(1, static_cast<char>('0' + random.Uniform(2)));
    if (random.Chance(0.4)) {
      log.push_back(Put(key, value, expiry(now)));
    } else if (random.Chance(0.7)) {
      log.push_back(Swap(key, value, Stored(value, expiry(now)), now - random.Uniform(50)));
    } else {
      log.push_back(Remove(now - random.Uniform(20), {key, random.Chance(0.5) ? "" : key + "~"}));
    }
    for (auto& replica : replicas) {
      if (random.Chance(0.5)) replica->ApplyAll();
      if (random.Chance(0.05)) replica->Flush();
      if (random.Chance(0.05)) replica->Crash(random.Uniform(replica->UnflushedWrites() + 1));
    }
    if (!random.Chance(0.1)) continue;
    for (auto& replica : replicas) replica->ApplyAll();
    ASSERT_EQ(replicas[0]->Contents(), replicas[1]->Contents()) << "at entry " << log.size();
    ASSERT_EQ(replicas[0]->Contents(), replicas[2]->Contents()) << "at entry " << log.size();
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, HistoryTest, ::testing::Range<uint64_t>(1, 21));

}  // namespace
}  // namespace flotilla::store
