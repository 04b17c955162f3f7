#include "tests/check/snapshot_history.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <iterator>

namespace flotilla::testing {
namespace {

constexpr int kTimestampCounterBits = 18;

std::string ShownValue(const SnapshotHistory::Value& value) {
  constexpr size_t kMaxShown = 16;
  return value.has_value() ? fmt::format("\"{}\"", value->substr(0, kMaxShown)) : "nothing";
}

std::string ShownPairs(const SnapshotHistory::Pairs& pairs) {
  std::string text;
  for (const auto& [key, value] : pairs) text += fmt::format(" {}={}", key, ShownValue(value));
  return "{" + text + " }";
}

bool IsInRange(const SnapshotHistory::Range& range, const std::string& key) {
  return range.start <= key && (range.end.empty() || key < range.end);
}

}  // namespace

SnapshotHistory::Id SnapshotHistory::Begin() {
  txns_.push_back({.began = ++now_, .floor = highest_acknowledged_});
  return txns_.size() - 1;
}

void SnapshotHistory::OnTimestamp(Id id, Timestamp timestamp, bool is_present) {
  Txn& txn = txns_[id];
  txn.start_ts = timestamp;
  if (!is_present || timestamp >= txn.floor) return;
  violations_->Add(
      fmt::format("real time: transaction {} began after the commit at {} was "
                  "acknowledged, and does not see it",
                  timestamp, txn.floor));
}

void SnapshotHistory::OnGet(Id id, const std::string& key, const Value& value) {
  OnScan(id, {key, key + '\0'}, value.has_value() ? Pairs{{key, *value}} : Pairs());
}

void SnapshotHistory::OnScan(Id id, Range range, Pairs pairs) {
  Read read{std::move(range), std::move(pairs), {}};
  for (const auto& [key, intent] : txns_[id].intents) {
    if (intent.visible && IsInRange(read.range, key)) read.own[key] = *intent.visible;
  }
  txns_[id].reads.push_back(std::move(read));
}

void SnapshotHistory::OnNewest(Id id, const std::string& key, Value value) {
  newest_reads_.push_back({key, std::move(value), txns_[id].began, ++now_});
}

void SnapshotHistory::OnLockedGet(Id id, const std::string& key, const Value& value) {
  const auto [at, is_first] = txns_[id].intents.try_emplace(key);
  if (!is_first) return OnGet(id, key, value);
  at->second.visible.emplace(value);
  at->second.replaces.emplace(value);
  at->second.is_locked_late = true;
  OnNewest(id, key, value);
}

void SnapshotHistory::OnLock(Id id, const std::string& key) { txns_[id].intents.try_emplace(key); }

void SnapshotHistory::OnWrite(Id id, const std::string& key, Value value, bool is_insert) {
  Intent& intent = txns_[id].intents[key];
  if (is_insert && !intent.visible) intent.replaces.emplace(std::nullopt);
  intent.kind = value.has_value() ? Kind::kPut : Kind::kDelete;
  intent.visible.emplace(std::move(value));
}

void SnapshotHistory::BeginCommit(Id id, bool is_ordered) {
  txns_[id].commit_began = ++now_;
  if (is_ordered) txns_[id].floor = highest_acknowledged_;
}

void SnapshotHistory::OnCommitted(Id id, Timestamp commit_ts) {
  txns_[id].acknowledged = ++now_;
  txns_[id].commit_ts = commit_ts;
  highest_acknowledged_ = std::max(highest_acknowledged_, commit_ts);
}

void SnapshotHistory::OnFailed(Id id) { txns_[id].has_failed = true; }

void SnapshotHistory::OnRecord(const std::string& key, Kind kind, Timestamp start_ts,
                               Timestamp commit_ts) {
  std::vector<Record>& records = records_[start_ts];
  Record record(key, kind, commit_ts);
  // Every replica writes it.
  if (std::find(records.begin(), records.end(), record) == records.end()) {
    records.push_back(std::move(record));
  }
}

void SnapshotHistory::CheckBlocking(Id id, std::chrono::milliseconds age,
                                    std::chrono::milliseconds lock_ttl, Timestamp next_commit_ts) {
  const Timestamp start_ts = txns_[id].start_ts;
  const int64_t blocked_ms = static_cast<int64_t>(next_commit_ts >> kTimestampCounterBits) -
                             static_cast<int64_t>(start_ts >> kTimestampCounterBits) - age.count();
  if (blocked_ms <= (lock_ttl + kBlockingMargin).count()) return;
  violations_->Add(
      fmt::format("blocking: the crashed transaction {} blocked a writer for {} ms; its TTL is {} "
                  "ms, the margin {} ms",
                  start_ts, blocked_ms, lock_ttl.count(), kBlockingMargin.count()));
}

void SnapshotHistory::Check() {
  versions_.clear();
  auto unclaimed = records_;
  for (const Txn& txn : txns_) {
    if (txn.commit_began == kNever) continue;
    CheckAtomic(txn, unclaimed[txn.start_ts]);
    unclaimed.erase(txn.start_ts);
  }
  for (const auto& [start_ts, records] : unclaimed) {
    violations_->Add(fmt::format("atomicity: transaction {} never asked to commit, but wrote {}",
                                 start_ts, std::get<std::string>(records.front())));
  }
  for (const auto& [key, versions] : versions_) CheckWriters(key, versions);
  for (const Txn& txn : txns_) {
    for (const Read& read : txn.reads) CheckRead(txn, read);
  }
  for (const NewestRead& read : newest_reads_) CheckNewest(read);
}

SnapshotHistory::Changes SnapshotHistory::CommittedChanges() const {
  Changes changes;
  for (const auto& [key, versions] : versions_) {
    for (const auto& [timestamp, version] : versions) {
      if (version.intent->kind != Kind::kLock) changes[key][timestamp] = *version.intent->visible;
    }
  }
  return changes;
}

void SnapshotHistory::CheckAtomic(const Txn& txn, const std::vector<Record>& records) {
  const auto report = [&](const std::string& what) {
    violations_->Add(fmt::format("atomicity: transaction {} {}", txn.start_ts, what));
  };
  if (records.empty()) {
    if (txn.acknowledged != kNever && !txn.intents.empty()) report("was acknowledged and is lost");
    return;
  }
  const Timestamp commit_ts = std::get<Timestamp>(records.front());
  if (txn.has_failed) report(fmt::format("failed, but committed at {}", commit_ts));
  if (txn.acknowledged != kNever && txn.commit_ts != commit_ts) {
    report(fmt::format("was acknowledged at {}, but committed at {}", txn.commit_ts, commit_ts));
  }
  if (commit_ts <= txn.start_ts || commit_ts < txn.floor) {
    violations_->Add(
        fmt::format("real time: transaction {} committed at {}, before its start or "
                    "the acknowledged commit at {}",
                    txn.start_ts, commit_ts, txn.floor));
  }
  for (const auto& [key, kind, at] : records) {
    const auto intent = txn.intents.find(key);
    if (intent == txn.intents.end() || intent->second.kind != kind) {
      report(fmt::format("has a record {} on {} that it did not ask for", static_cast<char>(kind),
                         key));
      continue;
    }
    if (at != commit_ts) report(fmt::format("committed at {}, but {} at {}", commit_ts, key, at));
    const auto [other, is_new] = versions_[key].try_emplace(at, Version{&txn, &intent->second});
    if (is_new) continue;
    violations_->Add(fmt::format("isolation: transactions {} and {} both committed {} at {}",
                                 other->second.writer->start_ts, txn.start_ts, key, at));
  }
  for (const auto& intent : txn.intents) {
    const auto is_its = [&](const Record& record) { return std::get<0>(record) == intent.first; };
    if (std::any_of(records.begin(), records.end(), is_its)) continue;
    report(fmt::format("committed at {}, but not on {}", commit_ts, intent.first));
  }
}

void SnapshotHistory::CheckWriters(const std::string& key, const Versions& versions) {
  Timestamp previous = 0;
  Value value;
  for (const auto& [commit_ts, version] : versions) {
    const Intent& intent = *version.intent;
    const Timestamp start_ts = version.writer->start_ts;
    if (previous > start_ts && !intent.is_locked_late) {
      violations_->Add(
          fmt::format("isolation: transaction {} committed {} at {}, over a "
                      "concurrent commit at {}",
                      start_ts, key, commit_ts, previous));
    }
    if (intent.replaces && *intent.replaces != value) {
      violations_->Add(fmt::format("isolation: transaction {} required {} in {}, but replaced {}",
                                   start_ts, ShownValue(*intent.replaces), key, ShownValue(value)));
    }
    previous = commit_ts;
    if (intent.kind != Kind::kLock) value = *intent.visible;
  }
}

SnapshotHistory::Value SnapshotHistory::ValueAt(const Versions& versions, Timestamp timestamp) {
  for (auto at = std::make_reverse_iterator(versions.upper_bound(timestamp)); at != versions.rend();
       ++at) {
    if (at->second.intent->kind != Kind::kLock) return *at->second.intent->visible;
  }
  return std::nullopt;
}

void SnapshotHistory::CheckRead(const Txn& txn, const Read& read) {
  const Range& range = read.range;
  std::map<std::string, Value> state = read.own;
  for (auto at = versions_.lower_bound(range.start);
       at != versions_.end() && IsInRange(range, at->first); ++at) {
    state.try_emplace(at->first, ValueAt(at->second, txn.start_ts));
  }
  Pairs expected;
  for (const auto& [key, value] : state) {
    if (value.has_value()) expected.emplace_back(key, *value);
  }
  if (range.reverse) std::reverse(expected.begin(), expected.end());
  if (range.limit != 0 && expected.size() > range.limit) expected.resize(range.limit);
  if (expected == read.pairs) return;
  violations_->Add(fmt::format("isolation: a read at {} from {} returned {}, the commits give {}",
                               txn.start_ts, range.start, ShownPairs(read.pairs),
                               ShownPairs(expected)));
}

// From the newest version back to the first that was acknowledged before the read began.
void SnapshotHistory::CheckNewest(const NewestRead& read) {
  const Versions& versions = versions_[read.key];
  Value acknowledged;
  for (auto at = versions.rbegin(); at != versions.rend(); ++at) {
    const auto& [writer, intent] = at->second;
    if (intent->kind == Kind::kLock) continue;
    if (writer->commit_began < read.ended && *intent->visible == read.value) return;
    if (writer->acknowledged > read.began) continue;
    acknowledged = *intent->visible;
    break;
  }
  if (acknowledged == read.value) return;
  violations_->Add(
      fmt::format("real time: the newest value of {} was read as {}, after {} was "
                  "acknowledged",
                  read.key, ShownValue(read.value), ShownValue(acknowledged)));
}

}  // namespace flotilla::testing
