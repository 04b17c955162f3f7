// A backup log is continued from a segment without `gaps_since`, whose writer has not followed
// disabled keyspaces.
#include <spdlog/fmt/fmt.h>

#include <functional>
#include <vector>

#include "client/backup/log_files.h"
#include "client/backup/log_writer.h"
#include "tests/sim/node/backup_process.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

// Returns the number of backups after the log has caught up.
backup::TaskOr<size_t> CatchUpLog(backup::Cluster& cluster, const backup::Archive& archive) {
  backup::LogControl control{.on_written = [](const auto&) {}, .must_stop = true};
  const backup::Scope everything;
  CO_RETURN_IF_ERROR(co_await backup::KeepLog(cluster, archive, everything, control));
  co_return archive.List().value().size();
}

void StripLastSegment(const backup::Archive& archive, bool drops_a_set) {
  const backup::SegmentName name = backup::ListLogs(archive).value().back().segments.back();
  backup::Segment segment = backup::ReadSegment(archive, name).value();
  segment.header.clear_gaps_since();
  if (drops_a_set) segment.body.mutable_sets()->RemoveLast();
  EXPECT_EQ(
      archive.location().Put(fmt::format("{}/{:010}-{}.changes", name.log, name.number, name.after),
                             backup::EncodeSegment(segment, archive.cipher()),
                             backup::Location::IfExists::kReplace),
      absl::OkStatus());
}

backup::StatusTask CountBackupsOfLog(std::vector<absl::StatusOr<size_t>>* counts,
                                     backup::Cluster& cluster, const backup::Archive& archive) {
  counts->push_back(co_await CatchUpLog(cluster, archive));
  for (const bool drops_a_set : {false, true}) {
    StripLastSegment(archive, drops_a_set);
    counts->push_back(co_await CatchUpLog(cluster, archive));
  }
  co_return absl::OkStatus();
}

class StoredLogTest : public TxnClusterTest {};

TEST_F(StoredLogTest, AKeyspaceThatItsLastSegmentLacksGetsABackup) {
  SimLocation location{env::Random(1)};
  location.Heal();
  client::ClientOptions library;
  library.pd_addresses = {cluster_->pd().front()->host()};
  std::vector<absl::StatusOr<size_t>> counts;
  BackupProcess process(&cluster_->world(), &cluster_->fabric(),
                        {"log", library, &location, std::bind_front(CountBackupsOfLog, &counts)},
                        env::Random(1));
  process.Heal();
  for (size_t runs = 1; runs <= 3; ++runs) {
    ASSERT_TRUE(RunUntil([&] { return counts.size() >= runs; }));
    ASSERT_EQ(counts[runs - 1].status(), absl::OkStatus());
  }
  EXPECT_EQ(*counts[0], 1u);
  EXPECT_EQ(*counts[1], 1u) << "the segment has all keyspaces";
  EXPECT_EQ(*counts[2], 2u);
}

}  // namespace
}  // namespace flotilla::sim
