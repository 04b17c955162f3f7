#include "store/config/store_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/config/cpu_budget.h"
#include "store/config/log_budget.h"
#include "store/core_options.h"
#include "store/directory/bootstrap.h"

namespace flotilla::store {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class StoreConfigTest : public ::testing::Test {
 protected:
  StoreConfigTest() { AddOptions(options_, config_); }

  std::string Read(const std::string& toml) {
    absl::Status status = options_.ParseToml("pd = 'h'\n" + toml, "store.toml");
    if (status.ok()) status = options_.Check();
    return std::string(status.message());
  }

  StoreCoreOptions BoundOptions() const {
    LiveOptions live(config_.live);
    StoreCoreOptions options = CoreOptionsOf(config_);
    BindLiveOptions(live, options);
    return options;
  }

  StoreConfig config_;
  config::OptionSet options_{"flotilla-store", "A store."};
};

TEST_F(StoreConfigTest, LabelsHaveNoSpacesAround) {
  EXPECT_EQ(Read("labels = 'zone = east, host=a b'"), "");
  EXPECT_THAT(config_.labels, ElementsAre("zone=east", "host=a b"));
  for (const char* label : {"zone", "=east", " = east"}) {
    EXPECT_THAT(Read(std::string("labels = ['") + label + "']"), HasSubstr("is not key=value"));
  }
}

TEST_F(StoreConfigTest, AnAdvertisedHostHasThePortOfTheStore) {
  EXPECT_EQ(Read("insecure = true\nlisten = '0.0.0.0:20161'\nadvertise = 'node-1'"), "");
  EXPECT_EQ(config_.advertised.address, "node-1:20161");
}

TEST_F(StoreConfigTest, DerivedSettingsFollowALiveOption) {
  LiveOptions live(config_.live);
  StoreCoreOptions options;
  BindLiveOptions(live, options);
  live.Apply({{"region-split-size", "400MiB"}});
  EXPECT_EQ(*options.split.region_bytes, 400 * kMiB);
  EXPECT_EQ(*options.peer.check_after_bytes, 50 * kMiB);
  EXPECT_EQ(*options.host.max_log_bytes, 300 * kMiB);
}

TEST_F(StoreConfigTest, WritesUnderWayFitIntoASmallReserve) {
  EXPECT_EQ(Read("[raft]\nmax-queues = '512MiB'\n[memory]\nbudget = '8GiB'"), "");
  const uint64_t usual = CoreOptionsOf(config_).writes.max_bytes;
  config_.storage.reserve_bytes = 16 << 20;
  EXPECT_EQ(CoreOptionsOf(config_).writes.max_bytes, 4 << 20);
  config_.storage.reserve_bytes = 0;
  EXPECT_EQ(CoreOptionsOf(config_).writes.max_bytes, usual);
}

TEST_F(StoreConfigTest, AMemtableThatCannotFillIsNamedWithTheRemedy) {
  EXPECT_EQ(Read("[memory]\nbudget = '32GiB'"), "");
  EXPECT_THAT(options_.Warnings(), ElementsAre());
  EXPECT_EQ(Read("[storage]\nmemtable = '512MiB'"), "");
  EXPECT_THAT(options_.Warnings(),
              ElementsAre(HasSubstr("after 128 MiB of log; to use it, set storage.reserve to 2048 "
                                    "MiB and raft.max-total-log to 768 MiB")));
  EXPECT_EQ(Read("[storage]\nreserve = '2048MiB'\n[raft]\nmax-total-log = '768MiB'"), "");
  EXPECT_THAT(options_.Warnings(), ElementsAre());
}

TEST_F(StoreConfigTest, ManyWorkersLeaveRoomForOneBusyRegion) {
  EXPECT_EQ(Read("[raft]\nworkers = 16\napply-workers = 16\nmax-queues = '128MiB'"), "");
  const StoreCoreOptions options = CoreOptionsOf(config_);
  EXPECT_GE(options.host.max_received_bytes, options.host.max_entry_bytes);
  EXPECT_GT(options.host.max_apply_queue_bytes, options.writes.max_bytes);
}

TEST_F(StoreConfigTest, LogsGrowInSmallSegmentsUnlessTheirSizeIsSet) {
  EXPECT_EQ(Read("[memory]\nbudget = '2GiB'"), "");
  multiraft::HostConfig host = BoundOptions().host;
  EXPECT_EQ(*host.max_log_bytes, 108 * kMiB);
  EXPECT_EQ(host.max_total_log_bytes, 192 * kMiB);
  EXPECT_EQ(host.max_grown_log_bytes, 2 * kGiB);
  EXPECT_EQ(LogOptionsOf(config_).segment_bytes, 8 * kMiB);
  EXPECT_EQ(Read("[raft]\nmax-log = '2MiB'\nmax-total-log = '6MiB'"), "");
  host = BoundOptions().host;
  EXPECT_EQ(*host.max_log_bytes, 2 * kMiB);
  EXPECT_EQ(host.max_total_log_bytes, 6 * kMiB);
  EXPECT_EQ(host.max_grown_log_bytes, 0);
  EXPECT_THAT(Read("[raft]\nmax-total-log = '1MiB'"), HasSubstr("at least 4 MiB"));
}

TEST_F(StoreConfigTest, TwoCoresHaveOneThreadOfEachKind) {
  EXPECT_EQ(Read("[cpu]\nbudget = 2\n[memory]\nbudget = '8GiB'"), "");
  const StoreCoreOptions options = CoreOptionsOf(config_);
  EXPECT_EQ(config::RpcThreadsFor(2), 1);
  EXPECT_EQ(options.host.raft_workers, 1);
  EXPECT_EQ(options.host.apply_workers, 1);
  EXPECT_EQ(options.reads.scans.cores, 1);
  EXPECT_EQ(options.reads.plans.cores, 1);
  EXPECT_EQ(options.reads.piece_threads, 1);
  EXPECT_EQ(DataOptionsOf(config_).background_jobs, 2);
  EXPECT_EQ(DataOptionsOf(config_).memtable_bytes, 16 * kMiB);
}

TEST_F(StoreConfigTest, ThreadsFollowTheCpuBudgetUnlessTheirNumberIsSet) {
  EXPECT_EQ(Read("[cpu]\nbudget = 16\n[memory]\nbudget = '32GiB'\n[raft]\napply-workers = 7"), "");
  const StoreCoreOptions options = CoreOptionsOf(config_);
  EXPECT_EQ(config::RpcThreadsFor(16), 12);
  EXPECT_EQ(options.host.raft_workers, 4);
  EXPECT_EQ(options.host.apply_workers, 7);
  EXPECT_EQ(options.reads.keys.threads, 256);
  EXPECT_EQ(options.reads.plans.cores, 8);
  EXPECT_EQ(options.reads.piece_threads, 8);
  EXPECT_EQ(DataOptionsOf(config_).background_jobs, 8);
  EXPECT_EQ(DataOptionsOf(config_).max_memtable_bytes, 128 * kMiB);
}

TEST_F(StoreConfigTest, AFlushFitsIntoTheReserve) {
  EXPECT_EQ(Read("[memory]\nbudget = '8GiB'"), "");
  EXPECT_EQ(BoundOptions().host.max_replay_bytes, 128 * kMiB);
  EXPECT_EQ(Read("[memory]\nbudget = '8GiB'\n[storage]\nreserve = '128MiB'"), "");
  EXPECT_EQ(BoundOptions().host.max_replay_bytes, 32 * kMiB);
}

TEST_F(StoreConfigTest, LittleMemoryLimitsLongReadsAndTheirAnswers) {
  EXPECT_EQ(Read("[cpu]\nbudget = 96\n[memory]\nbudget = '512MiB'\n[coprocessor]\nworkers = 12"),
            "");
  const StoreCoreOptions options = CoreOptionsOf(config_);
  EXPECT_EQ(options.reads.scans.cores, 1);
  EXPECT_EQ(options.reads.plans.cores, 12);
  EXPECT_EQ(options.reads.large_waits, 5);
  EXPECT_EQ(options.kv.max_scan_bytes, 128 * kMiB);
}

TEST_F(StoreConfigTest, TheLargestRegionFitsIntoOneScanWithTheRecommendedMemory) {
  EXPECT_EQ(Read("[memory]\nbudget = '1GiB'"), "");
  const StoreCoreOptions options = BoundOptions();
  const uint64_t size = *options.split.region_bytes;
  const auto unsplit = static_cast<uint64_t>(SplitLimits::kSlack * static_cast<double>(size));
  EXPECT_LE(unsplit + SplitLimits::StepOf(size), options.kv.max_scan_bytes);
}

TEST_F(StoreConfigTest, TransactionalIsAFormOfApiVersion1) {
  EXPECT_THAT(Read("transactional = true"), HasSubstr("requires api-version 1"));
  EXPECT_EQ(Read("transactional = true\napi-version = 1"), "");
  EXPECT_EQ(ApiVersionOf(config_), ApiVersion::kV1Transactional);
}

}  // namespace
}  // namespace flotilla::store
