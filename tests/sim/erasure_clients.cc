#include "tests/sim/erasure_clients.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "client/backup/restore.h"
#include "client/backup/restore_fences.h"
#include "client/sdk/txn/committer.h"

namespace flotilla::sim {
namespace {

namespace txn = client::txn;
using backup::StatusTask;

// The keys of the range begin with the second prefix.
constexpr char kBefore[] = "a/", kInside[] = "m/", kInsideEnd[] = "m0", kBehind[] = "z/";

bool HasKey(const Pairs& rows, const std::string& key) {
  return std::ranges::binary_search(rows, key, {}, &Pairs::value_type::first);
}

// The primary key of a transaction is its first.
txn::CommitPlan PlanWith(const txn::TxnIdentity& identity, const std::vector<std::string>& keys,
                         const std::string& value) {
  const auto owner = std::make_shared<std::pair<txn::TxnIdentity, txn::WriteBuffer>>(
      identity, txn::WriteBuffer(UINT64_MAX));
  for (const std::string& key : keys) CHECK_OK(owner->second.Set(key, value, false));
  txn::CommitPlan plan{&owner->first, {}, owner};
  for (const txn::WriteBuffer::Item& item : owner->second.items()) plan.items.push_back(&item);
  return plan;
}

backup::TaskOr<Pairs> ExportAll(const backup::ClusterKeys& keys, uint64_t timestamp) {
  Pairs pairs;
  const backup::ClusterKeys::OnPiece<backup::v1::ExportResponse> add =
      [&](auto& piece) -> StatusTask {
    if (piece.response.rows().empty()) co_return absl::OkStatus();
    const std::string bytes = backup::Decompress(piece.response.rows()).value();
    const std::vector<backup::Row> rows = backup::DecodeRows(bytes).value();
    for (const backup::Row& row : rows) pairs.emplace_back(row.key, row.value);
    co_return absl::OkStatus();
  };
  const std::vector<KeyRange> all(1);
  CO_RETURN_IF_ERROR(co_await keys.Export(all, timestamp, /*has_history=*/false, 2, add));
  std::ranges::sort(pairs);
  co_return pairs;
}

}  // namespace

std::string ErasureClients::FindSplitCommit(const Pairs& rows) {
  for (const auto& [key, value] : rows) {
    const std::string name = key.substr(2);
    if (!HasKey(rows, kBehind + name)) return kBehind + name;
    if (value == "3 keys" && !HasKey(rows, kBefore + name)) return kBefore + name;
  }
  return "";
}

ErasureClients::ErasureClients(Cluster* cluster, testing::Tallies* tallies,
                               client::ClientOptions library)
    : cluster_(*cluster),
      tallies_(*tallies),
      library_(std::move(library)),
      random_(env::Random(cluster->plan().seed).Fork("erasures")),
      location_(random_.Fork("location")) {
  // BackupClients has the faults of locations.
  location_.Heal();
  clients_.push_back(Start("crosser", &ErasureClients::Write));
  clients_.push_back(Start("onlooker", &ErasureClients::Read));
  Look();
}

std::unique_ptr<BackupProcess> ErasureClients::Start(const char* name, Step step,
                                                     uint64_t last_step) {
  BackupProcess::Options options{fmt::format("{}{}", name, ++names_), library_, &location_,
                                 std::bind_front(&ErasureClients::Repeat, this, step), last_step};
  return std::make_unique<BackupProcess>(&cluster_.world(), &cluster_.fabric(), std::move(options),
                                         env::Random(random_.Next()));
}

void ErasureClients::Look() {
  if (is_done_) {
    clients_.clear();
    operator_.reset();
  } else if (operator_ == nullptr || operator_->has_crashed()) {
    operator_.reset();
    operator_ = Start("eraser", &ErasureClients::Operate,
                      random_.Uniform(uint64_t{64} << random_.Uniform(5)));
    if (is_finishing_) operator_->Heal();
  }
}

void ErasureClients::Finish() {
  is_finishing_ = true;
  operator_->Heal();
}

std::string ErasureClients::WhoIsBusy() const {
  return is_done_              ? ""
         : has_operator_ended_ ? "the erased keyspace cannot be read"
                               : "an erasure does not end; " + last_failure_;
}

StatusTask ErasureClients::Repeat(Step step, backup::Cluster& cluster,
                                  const backup::Archive& archive) {
  while (!is_done_) {
    const absl::Status status = co_await (this->*step)(cluster, archive);
    CO_RETURN_IF_ERROR(cluster.runtime().status());
    if (!status.ok() && step == &ErasureClients::Operate)
      cluster_.Note(last_failure_ = "erasing: " + status.ToString());
    CO_RETURN_IF_ERROR(
        co_await cluster.runtime().Sleep(std::chrono::milliseconds(random_.Between(1, 500))));
  }
  co_return absl::OkStatus();
}

StatusTask ErasureClients::Write(backup::Cluster& cluster, const backup::Archive&) {
  if (is_finishing_) co_return absl::OkStatus();
  backup::Runtime& runtime = cluster.runtime();
  CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys, co_await OpenKeyspace(cluster, kKeyspace));
  txn::Services* const services = &keys.client().transactions->services();
  const std::string name = fmt::format("{:04}", ++names_);
  std::vector<std::string> written = {kBefore + name, kInside + name, kBehind + name};
  if (random_.Chance(0.6)) written.erase(written.begin());
  for (std::string& key : written) key = keys.codec().ToRequestKey(key);
  const std::string value = fmt::format("{} keys", written.size());
  txn::TxnIdentity identity{.began = services->Now(), .primary = written.front()};
  CO_ASSIGN_OR_RETURN(identity.start_ts, co_await cluster.NewTimestamp());
  txn::CommitPlan plan = PlanWith(identity, written, value);
  if (random_.Chance(0.7)) {
    const txn::PrewriteOptions options{.min_commit_ts = identity.start_ts + 1};
    const txn::Prewritten prewritten = co_await runtime.Await<txn::Prewritten>([&](auto done) {
      txn::Prewrite(services, plan, options, services->BackgroundBudget(), done);
    });
    CO_RETURN_IF_ERROR(prewritten.status);
    CO_RETURN_IF_ERROR(co_await runtime.Sleep(std::chrono::milliseconds(random_.Uniform(500))));
    identity.options.commit_mode = client::CommitMode::kTwoPhase;
    plan = PlanWith(identity, {identity.primary}, value);
  }
  CO_ASSIGN_OR_RETURN(const client::CommitResult result,
                      co_await runtime.Await<absl::StatusOr<client::CommitResult>>(
                          [&](auto done) { txn::CommitTransaction(services, plan, {}, done); }));
  commits_.push_back({keys.codec().keyspace().value(), result.commit_ts, name});
  ++tallies_["commit across an erased range"].done;
  co_return absl::OkStatus();
}

StatusTask ErasureClients::Read(backup::Cluster& cluster, const backup::Archive&) {
  backup::Runtime& runtime = cluster.runtime();
  const bool is_last = has_operator_ended_;
  CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys, co_await OpenKeyspace(cluster, kKeyspace));
  CO_ASSIGN_OR_RETURN(const client::Snapshot snapshot, co_await OpenSnapshot(runtime, keys));
  CO_ASSIGN_OR_RETURN(const Pairs first, co_await ScanAll(runtime, snapshot));
  sights_.push_back({keys.codec().keyspace().value(), snapshot.timestamp(), first});
  CO_RETURN_IF_ERROR(co_await runtime.Sleep(std::chrono::milliseconds(random_.Uniform(1000))));
  const bool exports = random_.Chance(0.5);
  backup::TaskOr<Pairs> read =
      exports ? ExportAll(keys, snapshot.timestamp()) : ScanAll(runtime, snapshot);
  CO_ASSIGN_OR_RETURN(const Pairs second, co_await std::move(read));
  if (first != second) {
    cluster_.violations().Add(fmt::format("erasure: {} at {} has {} rows, but the snapshot had {}",
                                          exports ? "a backup" : "a scan", snapshot.timestamp(),
                                          second.size(), first.size()));
  }
  is_done_ = is_last;
  co_return absl::OkStatus();
}

StatusTask ErasureClients::Operate(backup::Cluster& cluster, const backup::Archive& archive) {
  if (has_operator_ended_) co_return absl::OkStatus();
  const absl::StatusOr<backup::ClusterKeys> keys = co_await OpenKeyspace(cluster, kKeyspace);
  if (absl::IsNotFound(keys.status())) {
    // A deletion that has failed may have taken effect. The old rows would split their commits in
    // the new keyspace.
    if (restore_.has_value()) abandoned_.insert(backup_.value().summary.id());
    restore_.reset();
    backup_.reset();
    backup::v1::KeySet set;
    set.set_keyspace(kKeyspace);
    co_return co_await cluster.PrepareKeyspace(set, /*creates=*/true);
  }
  CO_RETURN_IF_ERROR(keys.status());
  if (!is_finishing_ && random_.Chance(restore_.has_value() ? 0.2 : 0.03)) {
    // The fences of an unfinished restore must go with it.
    keyspace::v1::DeleteKeyspaceRequest request;
    request.set_name(kKeyspace);
    const auto deleted = co_await cluster.CallPd<keyspace::v1::DeleteKeyspaceResponse>(
        "flotilla.keyspace.v1.KeyspaceAdmin/DeleteKeyspace", request);
    CO_RETURN_IF_ERROR(deleted.status());
    if (restore_.has_value()) abandoned_.insert(backup_.value().summary.id());
    restore_.reset();
    backup_.reset();
    ++tallies_["keyspace deletion"].done;
    co_return absl::OkStatus();
  }
  if (restore_.has_value() && random_.Chance(0.3)) co_return co_await EndRestores(cluster);
  if (restore_.has_value() || (!is_finishing_ && random_.Chance(0.4)))
    co_return co_await Restore(cluster, archive);
  if (!is_finishing_) co_return co_await Delete(cluster, *keys);
  CO_ASSIGN_OR_RETURN(const std::vector<backup::Fenced> all, co_await backup::ListFenced(cluster));
  for (const backup::Fenced& one : all) {
    if (abandoned_.contains(one.fence.backup_id()))
      co_return absl::UnavailableError("a deleted keyspace is still fenced");
  }
  has_operator_ended_ = true;
  co_return absl::OkStatus();
}

StatusTask ErasureClients::Delete(backup::Cluster& cluster, const backup::ClusterKeys& keys) {
  CO_ASSIGN_OR_RETURN(const uint64_t began, co_await cluster.NewTimestamp());
  CO_RETURN_IF_ERROR(cluster.runtime().status());
  const size_t number = erasures_.size();
  erasures_.push_back({began});
  const bool destroys = random_.Chance(0.5);
  if (destroys) {
    using Response = kvrpcpb::UnsafeDestroyRangeResponse;
    kvrpcpb::UnsafeDestroyRangeRequest request;
    request.mutable_context()->set_api_version(kvrpcpb::V2);
    request.mutable_context()->set_keyspace_id(keys.codec().keyspace().value());
    request.set_start_key(keys.codec().ToRequestKey(kInside));
    request.set_end_key(keys.codec().ToRequestKey(kInsideEnd));
    Process& process = operator_->process();
    const std::string host = cluster_.stores()[random_.Uniform(cluster_.stores().size())]->host();
    CO_ASSIGN_OR_RETURN(const Response response,
                        co_await cluster.runtime().Await<absl::StatusOr<Response>>([&](auto done) {
                          rpc::CallUnary<Response>(&process.loop, process.pool.Get(host),
                                                   "tikvpb.Tikv/UnsafeDestroyRange", request, {},
                                                   done);
                        }));
    if (!response.error().empty()) co_return absl::UnavailableError(response.error());
  } else {
    const client::Range range{kInside, kInsideEnd};
    CO_RETURN_IF_ERROR(co_await cluster.runtime().Await<absl::Status>([&](auto done) {
      keys.client().transactions->client().DeleteRangeAsync(range, {}, done);
    }));
  }
  CO_ASSIGN_OR_RETURN(const uint64_t ended, co_await cluster.NewTimestamp());
  erasures_[number].ended = ended;
  ++tallies_[destroys ? "destroyed range" : "deleted range"].done;
  co_return absl::OkStatus();
}

StatusTask ErasureClients::Restore(backup::Cluster& cluster, const backup::Archive& archive) {
  backup::Progress progress;
  if (!backup_.has_value()) {
    backup::CreateOptions options;
    options.scope.keyspace = kKeyspace;
    CO_ASSIGN_OR_RETURN(backup_, co_await CreateBackup(cluster, archive, options, progress));
    co_return absl::OkStatus();
  }
  if (!restore_.has_value()) {
    CO_ASSIGN_OR_RETURN(const uint64_t began, co_await cluster.NewTimestamp());
    restore_ = erasures_.size();
    erasures_.push_back({began, UINT64_MAX, backup_->summary.timestamp()});
  }
  backup::Original original = backup::Original::Of(archive, *backup_);
  backup::RestoreOptions options;
  options.keyspace = kKeyspace;
  options.prefix = kInside;
  options.replaces = true;
  const auto restored = co_await backup::Restore(cluster, original, options, progress);
  CO_RETURN_IF_ERROR(restored.status());
  CO_ASSIGN_OR_RETURN(const uint64_t ended, co_await cluster.NewTimestamp());
  erasures_[restore_.value()].ended = ended;
  restore_.reset();
  backup_.reset();
  ++tallies_["restored prefix"].done;
  co_return absl::OkStatus();
}

// As if the location were lost. The restore is repeated afterwards, because PD may not have known
// all its fences yet.
StatusTask ErasureClients::EndRestores(backup::Cluster& cluster) {
  CO_ASSIGN_OR_RETURN(const std::vector<backup::Fenced> all, co_await backup::ListFenced(cluster));
  for (const backup::Fenced& one : all) {
    if (one.fence.backup_id() != backup_.value().summary.id()) continue;
    const auto outcome = co_await backup::EndRestore(cluster, one);
    CO_RETURN_IF_ERROR(outcome.status());
    ++tallies_["restore ended without its backup"].done;
  }
  co_return absl::OkStatus();
}

void ErasureClients::Check() const {
  for (const Sight& sight : sights_) {
    if (const std::string key = FindSplitCommit(sight.rows); !key.empty()) {
      return cluster_.violations().Add(
          fmt::format("erasure: a commit lacks {} at {}", key, sight.timestamp));
    }
    for (const Commit& commit : commits_) {
      if (commit.keyspace == sight.keyspace && commit.timestamp <= sight.timestamp)
        CheckCommit(commit, sight);
      if (!cluster_.violations().empty()) return;
    }
  }
}

void ErasureClients::CheckCommit(const Commit& commit, const Sight& sight) const {
  bool may_be_erased = false, is_erased = false, may_be_restored = false;
  for (const Erasure& erasure : erasures_) {
    if (erasure.began > sight.timestamp || erasure.ended < commit.timestamp) continue;
    may_be_erased = true;
    is_erased |= erasure.began > commit.timestamp && erasure.ended < sight.timestamp;
    may_be_restored |= erasure.restores >= commit.timestamp;
  }
  const bool has_inside = HasKey(sight.rows, kInside + commit.name);
  const char* const fault = !HasKey(sight.rows, kBehind + commit.name) ? "is lost"
                            : !has_inside && !may_be_erased ? "has lost its key in the range"
                            : has_inside && is_erased && !may_be_restored
                                ? "has returned into the range"
                                : nullptr;
  if (fault == nullptr) return;
  cluster_.violations().Add(fmt::format("erasure: commit {} of {} {} at {}", commit.name,
                                        commit.timestamp, fault, sight.timestamp));
}

}  // namespace flotilla::sim
