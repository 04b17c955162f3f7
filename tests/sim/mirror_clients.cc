#include "tests/sim/mirror_clients.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "tests/sim/erasure_clients.h"
#include "tests/sim/sql_keys.h"
#include "tests/sim/table_clients.h"

namespace flotilla::sim {

using backup::StatusTask;

MirrorClients::MirrorClients(Cluster* cluster, testing::Tallies* tallies,
                             client::ClientOptions library, double promotion_chance)
    : cluster_(*cluster),
      tallies_(*tallies),
      library_(std::move(library)),
      random_(env::Random(cluster->plan().seed).Fork("mirror")),
      location_(random_.Fork("location")),
      standby_(std::make_unique<Standby>(*cluster)) {
  standby_->Start(cluster_.world(), random_);
  options_.replaces = random_.Chance(0.5);
  // Then a commit of a few keys takes several pages.
  options_.batch_bytes = size_t{100} << random_.Uniform(6);
  promote_at_ = random_.Chance(promotion_chance)
                    ? cluster_.world().now() + std::chrono::seconds(random_.Between(5, 20))
                    : env::Instant::max();
  StartMirror();
  BackupProcess::Options options{"standby-user", library_, &location_,
                                 [this](backup::Cluster& source, auto&) { return Watch(source); }};
  options.target = {standby_->pd->host()};
  watcher_ = std::make_unique<BackupProcess>(&cluster_.world(), &cluster_.fabric(),
                                             std::move(options), env::Random(random_.Next()));
}

void MirrorClients::StartMirror() {
  BackupProcess::Options options{fmt::format("mirror{}", ++processes_), library_, &location_,
                                 [this](backup::Cluster& source, auto&) { return Mirror(source); }};
  // An idle mirror takes about a hundred steps a second.
  options.last_step = random_.Uniform(uint64_t{256} << random_.Uniform(5));
  options.target = {standby_->pd->host()};
  mirror_ = std::make_unique<BackupProcess>(&cluster_.world(), &cluster_.fabric(),
                                            std::move(options), env::Random(random_.Next()));
  if (is_finishing_) mirror_->Heal();
}

void MirrorClients::Look() {
  const auto is_ours = [this](const std::string& text) {
    return absl::StrContains(text, "keyspace " + library_.keyspace);
  };
  if (std::ranges::none_of(state_.troubles, is_ours))
    position_ = std::max(position_, state_.position);
  if (is_done_) {
    mirror_.reset();
    watcher_.reset();
    return;
  }
  // With one change in each batch, the mirror is slower than the workloads were.
  if (cluster_.world().now() >= tiny_batches_until_)
    options_.batch_bytes = backup::MirrorOptions().batch_bytes;
  if (mirror_->has_crashed()) {
    mirror_.reset();
    cluster_.Note("the mirror has crashed");
    ++tallies_["mirror crash"].done;
    StartMirror();
  }
  StoreNode& store = *standby_->store;
  if (store.IsUp() && (!store.death().ok() || (!is_finishing_ && random_.Chance(0.0005)))) {
    cluster_.Note("the standby's store crashes");
    store.Kill(testing::CrashMoment::kBetweenSteps);
  }
  if (!store.IsUp()) store.Start(env::Random(random_.Next())).IgnoreError();
}

void MirrorClients::Finish() {
  is_finishing_ = true;
  tiny_batches_until_ = cluster_.world().now() + std::chrono::seconds(20);
  mirror_->Heal();
  watcher_->Heal();
}

std::string MirrorClients::WhoIsBusy() const {
  return is_done_ ? ""
                  : fmt::format("the standby stays at {}; troubles: {}", position_,
                                fmt::join(state_.troubles, "; "));
}

// Like a service, it begins again whatever has ended it.
StatusTask MirrorClients::Mirror(backup::Cluster& source) {
  backup::Cluster& target = mirror_->target();
  while (true) {
    const absl::Status ended = co_await RunMirror(source, target, options_, state_);
    CO_RETURN_IF_ERROR(source.runtime().status());
    cluster_.Note("mirror: " + ended.ToString());
    CO_RETURN_IF_ERROR(co_await source.runtime().Sleep(std::chrono::seconds(1)));
  }
}

StatusTask MirrorClients::Watch(backup::Cluster& source) {
  backup::Cluster& target = watcher_->target();
  while (!is_done_) {
    (co_await LookOnce(source, target)).IgnoreError();
    CO_RETURN_IF_ERROR(
        co_await source.runtime().Sleep(std::chrono::milliseconds(random_.Between(1, 150))));
  }
  co_return absl::OkStatus();
}

StatusTask MirrorClients::LookOnce(backup::Cluster& source, backup::Cluster& target) {
  if (position_ != 0 && !is_promoted_ && cluster_.world().now() >= promote_at_) {
    const std::string name = backup::NameOfMirror(source.id(), options_.scope);
    const auto promoted = co_await Promote(target, name);
    // Another keyspace may still be copied, or an attempt that failed may have done it all.
    const absl::Status& status = promoted.status();
    if (!absl::IsFailedPrecondition(status) && !absl::IsAlreadyExists(status)) {
      CO_RETURN_IF_ERROR(status);
    }
    is_promoted_ = true;
    ++tallies_["promotion"].done;
  }
  if (is_finishing_ && end_ == UINT64_MAX) {
    CO_ASSIGN_OR_RETURN(end_, co_await source.NewTimestamp());
  }
  if (position_ != 0 && cluster_.world().now() < promote_at_ && random_.Chance(0.1)) {
    CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys,
                        co_await OpenKeyspace(target, library_.keyspace));
    const auto put = [](client::Transaction& txn, client::TxnClient::StatusCallback done) {
      std::move(done)(txn.Put("intruder", "1"));
    };
    const auto commit = co_await target.runtime().Await<absl::StatusOr<client::CommitResult>>(
        [&](auto done) { keys.client().transactions->client().RunAsync(put, {}, done); });
    if (commit.ok())
      cluster_.violations().Add("mirror: the standby has taken another client's write");
  }
  const absl::StatusOr<Pairs> erased = co_await ScanNow(target, ErasureClients::kKeyspace);
  if (const std::string key = ErasureClients::FindSplitCommit(erased.value_or(Pairs()));
      !key.empty()) {
    cluster_.violations().Add("mirror: a commit lacks " + key);
  }
  absl::StatusOr<Pairs> table = co_await ScanNow(target, TableClients::kKeyspace);
  if (table.ok() && !table->empty()) {
    if (const absl::Status read = ReadSqlFile(TakeSqlKeys(*table)).status(); !read.ok())
      cluster_.violations().Add("mirror: the standby's database is damaged: " + read.ToString());
    has_seen_index_ |= *table == TableClients::Rows(/*with_index=*/true);
    if (*table != TableClients::Rows(has_seen_index_))
      cluster_.violations().Add("mirror: the standby lacks rows of a table that is being restored");
  }
  Sight sight{position_, is_promoted_, {}};
  CO_ASSIGN_OR_RETURN(sight.rows, co_await ScanNow(target, library_.keyspace));
  is_done_ = is_finishing_ && (is_promoted_ || sight.position >= end_);
  sights_.push_back(std::move(sight));
  ++tallies_["read of the standby"].done;
  co_return absl::OkStatus();
}

void MirrorClients::Check() const {
  std::map<uint64_t, std::map<std::string, testing::SnapshotHistory::Value>> commits;
  for (const auto& [key, versions] : cluster_.transactions().CommittedChanges()) {
    for (const auto& [timestamp, value] : versions) commits[timestamp][key] = value;
  }
  std::map<std::string, std::string> state;
  auto next = commits.begin();
  bool is_frozen = false;
  for (const Sight& sight : sights_) {
    while (sight.rows != Pairs(state.begin(), state.end()) ||
           (next != commits.end() && next->first <= sight.position)) {
      if (next == commits.end() || (is_frozen && sight.rows != (&sight - 1)->rows)) {
        return cluster_.violations().Add(
            fmt::format("mirror: read {} of the standby, after position {}, {}",
                        &sight - sights_.data(), sight.position,
                        is_frozen ? "has changed since the promotion"
                                  : "shows no state of the source from then on"));
      }
      for (const auto& [key, value] : (next++)->second) {
        if (value.has_value()) state[key] = *value;
        if (!value.has_value()) state.erase(key);
      }
    }
    is_frozen = sight.is_promoted;
  }
}

}  // namespace flotilla::sim
