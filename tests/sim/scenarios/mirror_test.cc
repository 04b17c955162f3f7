// A mirror and its standby, at moments that tests/client/backup cannot observe.
#include "client/backup/mirror.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/backup/fence.h"
#include "tests/sim/node/backup_process.h"
#include "tests/sim/scenarios/txn_cluster.h"
#include "tests/sim/standby.h"

namespace flotilla::sim {
namespace {

using backup::v1::Fence;

class MirrorTest : public TxnClusterTest {
 protected:
  static constexpr char kKeyspace[] = "orders";

  void SetUp() override {
    TxnClusterTest::SetUp();
    standby_ = std::make_unique<Standby>(*cluster_);
    standby_->Start(cluster_->world(), random_);
  }
  void Start(BackupProcess::Command command) {
    process_.reset();
    BackupProcess::Options options{"command" + std::to_string(++commands_), LibraryOptions(),
                                   &location_, std::move(command)};
    options.target = {standby_->pd->host()};
    process_ = std::make_unique<BackupProcess>(&cluster_->world(), &cluster_->fabric(),
                                               std::move(options), env::Random(random_.Next()));
    process_->Heal();
  }
  void Complete(const BackupProcess::Command& command) {
    outcome_.reset();
    Start([this, command](backup::Cluster& source,
                          const backup::Archive& archive) -> backup::StatusTask {
      outcome_ = co_await command(source, archive);
      co_return absl::OkStatus();
    });
    ASSERT_TRUE(RunUntil([&] { return outcome_.has_value(); }));
    ASSERT_EQ(outcome_, absl::OkStatus());
  }
  void CreateKeyspaceWith(const std::string& key) {
    Complete([key](backup::Cluster& source, const backup::Archive&) -> backup::StatusTask {
      backup::v1::KeySet set;
      set.set_keyspace(kKeyspace);
      CO_RETURN_IF_ERROR(co_await source.PrepareKeyspace(set, /*creates=*/true));
      CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys, co_await OpenKeyspace(source, kKeyspace));
      const auto put = [key](client::Transaction& txn, client::TxnClient::StatusCallback done) {
        std::move(done)(txn.Put(key, "v"));
      };
      const auto commit = co_await source.runtime().Await<absl::StatusOr<client::CommitResult>>(
          [&](auto done) { keys.client().transactions->client().RunAsync(put, {}, done); });
      co_return commit.status();
    });
  }
  void StartMirror() {
    options_.scope.keyspace = kKeyspace;
    options_.replaces = true;
    Start([this](backup::Cluster& source, const backup::Archive&) {
      return RunMirror(source, process_->target(), options_, state_);
    });
  }
  bool HasFence(Fence::Phase phase) {
    return std::ranges::any_of(standby_->store->core().index().All(), [phase](const auto& view) {
      return backup::FenceOf(view->region.meta()).phase() == phase;
    });
  }
  Pairs RowsOfStandby() {
    Pairs rows;
    Complete([&](backup::Cluster&, const backup::Archive&) -> backup::StatusTask {
      CO_ASSIGN_OR_RETURN(rows, co_await ScanNow(process_->target(), kKeyspace));
      co_return absl::OkStatus();
    });
    return rows;
  }

  env::Random random_{1};
  SimLocation location_{random_.Fork("location")};
  std::unique_ptr<Standby> standby_;
  backup::MirrorOptions options_;
  backup::MirrorState state_;
  std::optional<absl::Status> outcome_;
  int commands_ = 0;
  // It comes last, because its command uses the other members until it ends.
  std::unique_ptr<BackupProcess> process_;
};

// The second process first continues the old copy, and only then finds that its changes are lost.
TEST_F(MirrorTest, AKeyspaceThatIsCopiedAnewIsFencedAgainstReaders) {
  const auto is_copied = [&] { return HasFence(Fence::STANDBY) && !HasFence(Fence::COPYING); };
  CreateKeyspaceWith("old");
  StartMirror();
  ASSERT_TRUE(RunUntil(is_copied));
  ASSERT_EQ(RowsOfStandby(), (Pairs{{"old", "v"}}));
  DeleteKeyspaceInPd(kKeyspace);
  CreateKeyspaceWith("new");
  StartMirror();
  ASSERT_TRUE(RunUntil([&] { return HasFence(Fence::COPYING); }));
  ASSERT_TRUE(RunUntil(is_copied));
  EXPECT_EQ(RowsOfStandby(), (Pairs{{"new", "v"}}));
}

}  // namespace
}  // namespace flotilla::sim
