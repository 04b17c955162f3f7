#include "tests/cluster/chaos/txn_workloads.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fstream>
#include <map>
#include <sstream>
#include <utility>

#include "common/base/status_macros.h"

namespace flotilla::chaos {
namespace {

using testing::AppendTxn;

constexpr uint64_t kAccounts = 24;
constexpr int64_t kFirstBalance = 100;
constexpr int64_t kBankTotal = kFirstBalance * static_cast<int64_t>(kAccounts);
constexpr uint32_t kListsInUse = 12;
constexpr uint32_t kAppendsPerList = 32;
// By client::CommitMode and client::ReadFrom.
constexpr std::array<const char*, 4> kCommitModeNames = {"auto", "2pc", "async", "1pc"};
constexpr std::array<const char*, 3> kReplicaNames = {"leader", "follower", "any"};

std::string AccountKey(uint64_t account) { return fmt::format("bank/{:02}", account); }
// The lists in use lie far apart, so that they can be in different regions.
std::string ListKey(uint32_t list) {
  return fmt::format("list/{:02}/{}", list % kListsInUse, list);
}

int64_t BalanceIn(const std::string& value) { return std::strtoll(value.c_str(), nullptr, 10); }

AppendTxn::List ElementsIn(const std::string& value) {
  AppendTxn::List list;
  std::istringstream words(value);
  for (uint32_t element = 0; words >> element;) list.push_back(element);
  return list;
}

absl::Status SetBalance(client::Transaction& txn, const std::string& key, int64_t balance,
                        env::Random& random) {
  if (balance == 0) return txn.Delete(key);
  // Long values are stored apart from their commit records.
  return txn.Put(key, std::to_string(balance) + std::string(random.Chance(0.3) ? 600 : 0, ' '));
}

// The accounts are locked in any order, so there are deadlocks.
absl::Status Transfer(client::Transaction& txn, bool locks_reads, env::Random& random) {
  const uint64_t first = random.Uniform(kAccounts);
  const std::string from = AccountKey(first);
  const uint64_t distance = random.Chance(0.3) ? 1 : random.Between(1, kAccounts - 1);
  const std::string to = AccountKey((first + distance) % kAccounts);
  ASSIGN_OR_RETURN(const auto source, locks_reads ? txn.GetForUpdate(from) : txn.Get(from));
  ASSIGN_OR_RETURN(const auto target, locks_reads ? txn.GetForUpdate(to) : txn.Get(to));
  const int64_t balance = BalanceIn(source.value_or(""));
  const int64_t amount = std::min(balance, static_cast<int64_t>(random.Between(1, 60)));
  RETURN_IF_ERROR(SetBalance(txn, from, balance - amount, random));
  return SetBalance(txn, to, BalanceIn(target.value_or("")) + amount, random);
}

absl::Status ReadLists(const client::Snapshot& snapshot, uint32_t first, uint32_t end,
                       AppendTxn* record) {
  std::vector<std::string> keys;
  for (uint32_t list = first; list < end; ++list) keys.push_back(ListKey(list));
  ASSIGN_OR_RETURN(const auto pairs, snapshot.BatchGet(keys));
  std::map<std::string, std::string> values;
  for (const client::KeyValue& pair : pairs) values[pair.key] = pair.value;
  for (uint32_t list = first; list < end; ++list) {
    record->steps.push_back(AppendTxn::Step::Read(list, ElementsIn(values[ListKey(list)])));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status TxnWorkloads::OpenBank(client::TxnClient& client) {
  client::CommitResult result;
  const auto open = [](client::Transaction& txn) -> absl::Status {
    for (uint64_t account = 0; account < kAccounts; ++account) {
      RETURN_IF_ERROR(txn.Put(AccountKey(account), std::to_string(kFirstBalance)));
    }
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(client.Run(open, {}, &result));
  opened_at_ = result.commit_ts;
  return absl::OkStatus();
}

std::string TxnWorkloads::AnyBorder(env::Random& random) {
  if (random.Chance(0.5)) return AccountKey(random.Uniform(kAccounts));
  return fmt::format("list/{:02}", random.Uniform(kListsInUse));
}

TxnWorkloads::Attempt TxnWorkloads::Prepare(client::TxnClient& client, env::Random& random) {
  const bool is_pessimistic = random.Chance(0.5);
  const bool is_transfer = random.Chance(0.5);
  // All reads or none: a pessimistic locking read is newer than the snapshot, and a mixture of
  // both is not snapshot isolation.
  const bool locks_reads = random.Chance(is_pessimistic ? 0.7 : 0.2);
  client::TxnOptions options;
  if (is_pessimistic) options.mode = client::TxnMode::kPessimistic;
  options.commit_mode = static_cast<client::CommitMode>(random.Uniform(kCommitModeNames.size()));
  options.causal_consistency = random.Chance(0.2);
  options.lock_wait_timeout = std::chrono::seconds(2);
  // With the short one, readers also roll back transactions that are only slow.
  if (random.Chance(0.7)) options.lock_ttl = std::chrono::milliseconds(300);

  Attempt attempt;
  attempt.name = fmt::format("{} {}", is_transfer ? "transfer" : "append",
                             is_pessimistic ? "pessimistic" : "optimistic");
  attempt.record.began = ++events_;
  absl::StatusOr<client::Transaction> txn = client.Begin(options);
  absl::Status status = txn.status();
  if (status.ok()) {
    attempt.record.note = fmt::format("{}{}, start_ts {}", attempt.name,
                                      locks_reads ? " for update" : "", txn->start_ts());
    status = is_transfer ? Transfer(*txn, locks_reads, random)
                         : Append(*txn, locks_reads, random, &attempt.record);
  }
  if (!status.ok()) {
    Record(std::move(attempt), status);
    return {};
  }
  attempt.txn = *std::move(txn);
  return attempt;
}

absl::Status TxnWorkloads::Append(client::Transaction& txn, bool locks_reads, env::Random& random,
                                  AppendTxn* record) {
  const uint32_t first = elements_ / kAppendsPerList;
  for (uint64_t left = random.Between(1, 4); left > 0; --left) {
    const uint32_t list = first + static_cast<uint32_t>(random.Uniform(kListsInUse));
    const std::string key = ListKey(list);
    ASSIGN_OR_RETURN(const auto found, locks_reads ? txn.GetForUpdate(key) : txn.Get(key));
    const std::string value = found.value_or("");
    record->steps.push_back(AppendTxn::Step::Read(list, ElementsIn(value)));
    if (left > 1 && random.Chance(0.4)) continue;
    const uint32_t element = ++elements_;
    record->steps.push_back(AppendTxn::Step::Append(list, element));
    RETURN_IF_ERROR(txn.Put(key, fmt::format("{} {}", value, element)));
  }
  return absl::OkStatus();
}

void TxnWorkloads::Record(Attempt attempt, const absl::StatusOr<client::CommitResult>& commit) {
  Count(attempt.name, commit.status());
  if (commit.ok()) {
    const char* const mode = kCommitModeNames.at(static_cast<size_t>(commit->mode));
    Count(fmt::format("commit {}", mode), absl::OkStatus());
    attempt.record.note += fmt::format(", {} at {}", mode, commit->commit_ts);
  } else if (client::IsDeadlock(commit.status())) {
    Count("deadlock", commit.status());
  }
  Remember(std::move(attempt.record), commit.status());
}

void TxnWorkloads::Remember(AppendTxn record, const absl::Status& status) {
  if (record.steps.empty()) return;
  record.ended = ++events_;
  if (!status.ok()) {
    record.outcome =
        client::IsUndetermined(status) ? AppendTxn::Outcome::kUnknown : AppendTxn::Outcome::kFailed;
    record.note += ", " + status.ToString(absl::StatusToStringMode::kWithNoExtraData);
  }
  MutexLock lock(mutex_);
  history_.push_back(std::move(record));
}

void TxnWorkloads::ReadSnapshot(client::TxnClient& client, env::Random& random) {
  client::SnapshotOptions options;
  const uint64_t replica = random.Uniform(kReplicaNames.size());
  options.read_from = static_cast<client::ReadFrom>(replica);
  AppendTxn record;
  record.is_stale = random.Chance(options.read_from == client::ReadFrom::kAnyReplica ? 0.8 : 0.2);
  if (record.is_stale) {
    // Some are older than the retention: they may be refused, but must not be wrong.
    options.staleness =
        std::chrono::milliseconds(random.Between(1, random.Chance(0.8) ? 4'000 : 20'000));
  }
  const std::string name =
      fmt::format("{} {}", record.is_stale ? "stale" : "snapshot", kReplicaNames.at(replica));
  record.began = ++events_;
  const absl::StatusOr<client::Snapshot> snapshot = client.OpenSnapshot(options);
  if (!snapshot.ok()) return Count(name, snapshot.status());
  if (snapshot->timestamp() < opened_at_) return;
  if (random.Chance(0.6)) return Count(name, Audit(*snapshot, name, random));
  record.note = fmt::format("{} at {}", name, snapshot->timestamp());
  const uint32_t in_use = elements_ / kAppendsPerList;
  const uint32_t first = record.is_stale ? in_use - std::min(in_use, kListsInUse) : in_use;
  const absl::Status status = ReadLists(*snapshot, first, in_use + kListsInUse, &record);
  Count(name, status);
  Remember(std::move(record), status);
}

absl::Status TxnWorkloads::Audit(const client::Snapshot& snapshot, const std::string& how,
                                 env::Random& random) {
  std::vector<std::string> keys;
  for (uint64_t account = 0; account < kAccounts; ++account) keys.push_back(AccountKey(account));
  client::ScanOptions scan;
  scan.reverse = random.Chance(0.5);
  const bool scans = random.Chance(0.6);
  ASSIGN_OR_RETURN(const auto pairs,
                   scans ? snapshot.Scan({"bank/", "bank0"}, scan) : snapshot.BatchGet(keys));
  int64_t sum = 0;
  std::string balances;
  for (const client::KeyValue& pair : pairs) {
    sum += BalanceIn(pair.value);
    balances += fmt::format(" {}={}", pair.key, BalanceIn(pair.value));
  }
  Count("sum of balances", absl::OkStatus());
  if (sum != kBankTotal) {
    AddViolation(fmt::format("the balances at {} ({}, {}) add up to {} instead of {}:{}",
                             snapshot.timestamp(), how, scans ? "scan" : "batch get", sum,
                             kBankTotal, balances));
  }
  return absl::OkStatus();
}

absl::Status TxnWorkloads::ReadAndCheck(client::TxnClient& client) {
  AppendTxn record;
  record.note = "last read";
  record.began = ++events_;
  ASSIGN_OR_RETURN(const client::Snapshot snapshot, client.OpenSnapshot());
  env::Random random(record.began);
  RETURN_IF_ERROR(Audit(snapshot, record.note, random));
  RETURN_IF_ERROR(ReadLists(snapshot, 0, elements_ / kAppendsPerList + kListsInUse, &record));
  Remember(std::move(record), absl::OkStatus());
  MutexLock lock(mutex_);
  testing::CheckAppendHistory(history_, &violations_);
  tallies_["checked for cycles"].done = history_.size();
  return absl::OkStatus();
}

void TxnWorkloads::Count(const std::string& name, const absl::Status& status) {
  // No fault explains these.
  if (absl::IsDataLoss(status) || absl::IsInternal(status)) {
    AddViolation(fmt::format("{} fails with {}", name, status.ToString()));
  }
  MutexLock lock(mutex_);
  testing::Tally& tally = tallies_[name];
  ++(status.ok() ? tally.done : client::IsUndetermined(status) ? tally.unknown : tally.refused);
}

void TxnWorkloads::AddViolation(std::string what) {
  MutexLock lock(mutex_);
  violations_.Add(std::move(what));
}

std::vector<std::string> TxnWorkloads::violations() const {
  MutexLock lock(mutex_);
  return violations_.all();
}

testing::Tallies TxnWorkloads::tallies() const {
  MutexLock lock(mutex_);
  return tallies_;
}

void TxnWorkloads::WriteHistory(const std::string& file) const {
  std::ofstream out(file);
  MutexLock lock(mutex_);
  for (size_t i = 0; i < history_.size(); ++i) {
    out << 'T' << i << ' ' << history_[i].Describe() << '\n';
  }
}

}  // namespace flotilla::chaos
